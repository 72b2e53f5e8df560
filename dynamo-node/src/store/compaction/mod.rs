//! Background threads that decide when to flush and compact.

pub(super) mod maintenance;
pub(super) mod reclaim;
pub(super) mod scheduler;
