//! The messages between the coordinator of a scan and the other members (rule P16).

use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::protocol::InfoSince;
use serde::{Deserialize, Serialize};

use super::ReadValidity;
use crate::ids::OpId;
use crate::record::Summary;
use crate::record::row::Row;
use crate::store::{ScanEntry, ScanFilter};

/// Asks for the rows in a token range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanRead {
    /// The coordinator's operation.
    pub op: OpId,
    pub filter: ScanFilter,
    pub detail: ScanDetail,
    pub first: Token,
    /// Inclusive.
    pub last: Token,
    pub source: ScanSource,
    /// The read may stop after this many live keys, or this many hints of any kind.
    pub limit: u32,
    /// Only objects in these ascending, inclusive ranges of Merkle leaves; empty means all.
    pub leaves: Vec<(u32, u32)>,
    /// The keys whose summaries were not enough, in ascending order. They are sent as for [`ScanDetail::Keys`].
    pub disputed: Vec<Token>,
}

/// How much a member sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanDetail {
    /// Records with every value emptied.
    Keys,
    /// Like `Keys`, in batches as short as those of the owner that sends the values.
    Versions,
    /// Whole records.
    Values,
    /// The Merkle root of each partition instead of its objects. Hints are sent as for `Keys`.
    Roots,
    /// Summaries instead of objects. Hints are sent as for `Keys`.
    Summaries,
    /// Like `Roots`, with the Merkle leaves.
    Leaves,
}

/// Which rows a [`ScanRead`] wants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanSource {
    /// The hints that the node keeps for others.
    Hints,
    /// The objects of these partitions, in ring order, each with its placement epoch (rule P14).
    Objects(Vec<(PartitionId, u64)>),
}

impl ScanSource {
    /// The partitions that the node is asked for as an owner.
    pub(crate) fn partitions(&self) -> &[(PartitionId, u64)] {
        match self {
            Self::Hints => &[],
            Self::Objects(partitions) => partitions,
        }
    }
}

/// The answer to a [`ScanRead`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ScanBatch {
    /// The rows in token order, including deleted and expired ones.
    pub entries: Vec<ScanEntry>,
    /// The last token that the batch covers.
    pub until: Token,
    /// The node's status in each partition that it was asked for.
    pub partitions: Vec<ReplicaStatus>,
    /// The rows that are not among the entries, in token order.
    pub summaries: Vec<(Row, Summary)>,
    /// The shortened Merkle leaves that are not zero, in order.
    pub leaves: Vec<(u32, u64)>,
}

/// Decides whether an owner's answer counts in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    pub partition: PartitionId,
    /// The replica's worst status during the read (rule P7).
    pub validity: ReadValidity,
    /// The purge epoch before the read (rule P9).
    pub purge_epoch: u64,
    /// The Merkle root, if it was requested.
    pub root: Option<u128>,
    /// With the root: how many of the scanned keys have a value, if the store's counters tell that.
    #[serde(with = "InfoSince::<8>")]
    pub keys: Option<u64>,
}
