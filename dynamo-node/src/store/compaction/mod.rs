//! Background threads that decide when to flush and compact.

mod deletions;
pub(super) mod maintenance;
pub(super) mod reclaim;
pub(super) mod scheduler;
