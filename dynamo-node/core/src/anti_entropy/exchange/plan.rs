//! What an exchange begins with: its subject and its timeouts.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::PartitionId;

use crate::interface::exchange::{ExchangeRequest, Purpose};

/// Response timeouts.
#[derive(Debug, Clone, Copy)]
pub(in crate::anti_entropy) struct Timeouts {
    pub(in crate::anti_entropy) wait_ms: u64,
    /// How many times backoff has doubled `wait_ms`.
    pub(in crate::anti_entropy) doublings: u32,
}

/// The parameters of an exchange.
#[derive(Debug, Clone)]
pub(in crate::anti_entropy) struct Plan {
    pub(in crate::anti_entropy) peer: NodeId,
    pub(in crate::anti_entropy) purpose: Purpose,
    pub(in crate::anti_entropy) partitions: Vec<PartitionId>,
    /// Set if another module requested the exchange, which then covers one partition.
    pub(in crate::anti_entropy) request: Option<ExchangeRequest>,
    pub(in crate::anti_entropy) bucket: Option<BucketId>,
}
