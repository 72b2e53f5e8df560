//! What the host provides to a node.

pub(crate) mod data_disk;
pub(super) mod describe;
pub(crate) mod mounts;
pub(crate) mod resources;
