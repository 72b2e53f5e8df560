//! The order of writes, despite takeovers, delays and retries.

pub(crate) mod duplicates;
pub(crate) mod fencing;
pub(crate) mod late_writes;
pub(crate) mod one_order;
pub(crate) mod pauses;
pub(crate) mod resending;
