//! The storage usage that a node gossips for planning. It is not part of the cluster metadata.

use dynamo_types::wire::protocol::InfoSince;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Load {
    /// Bytes of records held as an owner.
    pub stored_bytes: u64,
    /// Bytes free on the disk.
    pub free_bytes: u64,
    /// The low-water mark: with fewer bytes free, the node refuses writes.
    #[serde(with = "InfoSince::<8>")]
    pub free_bytes_min: u64,
}
