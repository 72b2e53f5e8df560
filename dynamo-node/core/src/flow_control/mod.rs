//! Flow control for bulk transfers between nodes: their bandwidth, window and timeouts.

pub(crate) mod backoff;
pub(crate) mod in_transit;
pub(crate) mod rate_limit;
