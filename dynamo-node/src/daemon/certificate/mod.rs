//! The node's and the gateway's certificates while the node runs.

pub(crate) mod expiry;
pub(crate) mod files;
pub(crate) mod renewal;
