//! Records adopted metadata versions and acknowledged writes, for the checks in `world/ring_checks`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dynamo_core::ids::CallId;
use dynamo_core::metadata::{ClusterMetadata, VersionId};
use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::version::{Dot, VectorClock};
use dynamo_types::id::{NodeId, OperationId};
use dynamo_types::token::PartitionId;

/// A version of the cluster metadata.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Version {
    pub(crate) hash: u128,
    /// The operation that is running in this version.
    pub(crate) operation: Option<OperationId>,
    /// When the first node adopted it.
    pub(crate) at_us: u64,
}

/// A write that W owners have acknowledged as synced.
#[derive(Debug, Clone)]
pub(crate) struct Acknowledged {
    pub(crate) row: Row,
    pub(crate) site: usize,
    /// The dots assigned to its request. Any of them identifies the write.
    pub(crate) dots: Vec<Dot>,
    pub(crate) began_us: u64,
    /// The simulated time of the acknowledgement.
    pub(crate) at_us: u64,
}

/// The simulator's record of metadata versions, acknowledgements and purges. Times are simulated
/// microseconds.
#[derive(Debug, Default)]
pub struct Registry {
    pub(crate) versions: BTreeMap<VersionId, Version>,
    pub(crate) newest: Option<Arc<ClusterMetadata>>,
    /// Every version in the order of its adoption.
    pub(crate) states: Vec<Arc<ClusterMetadata>>,
    /// The versions that some node has begun to store.
    pub(crate) written: BTreeSet<VersionId>,
    /// The clocks of the records and hints that each member had synced when others were destroyed.
    pub(crate) surviving: Vec<(usize, Row, VectorClock)>,
    /// Former members, and those declared lost.
    pub(crate) former: BTreeSet<NodeId>,
    /// When each operation was first seen running.
    pub(crate) begun: BTreeMap<OperationId, u64>,
    /// Operations that were seen to have ended.
    pub(crate) ended: BTreeSet<OperationId>,
    /// When each moving partition entered the joint phase.
    pub(crate) joint_since: BTreeMap<PartitionId, u64>,
    /// When each node was last marked down.
    pub(crate) marked_down_us: BTreeMap<NodeId, u64>,
    /// The pairs of an observer and a node that it currently considers down.
    pub(crate) down_pairs: BTreeSet<(NodeId, NodeId)>,
    pub(crate) acknowledged: Vec<Acknowledged>,
    /// The clock entries of each row that any node has purged, alone or with their record.
    pub(crate) purged: BTreeMap<Row, VectorClock>,
    /// The commands whose outcome is unknown, each with the machine and incarnation that has to log it.
    pub(crate) unknown: BTreeMap<CallId, (usize, u64)>,
    /// The machines that were turned off for good, because their metadata had diverged.
    pub(crate) retired: BTreeSet<usize>,
}

impl Registry {
    /// Whether any node has purged this write.
    pub(crate) fn was_purged(&self, row: &Row, dot: Dot) -> bool {
        self.purged.get(row).is_some_and(|purged| purged.contains(dot))
    }

    /// Whether every write of a record has been purged, so that its owners need no longer have a row.
    pub(crate) fn is_purged(&self, row: &Row, record: &Record) -> bool {
        !record.clock.is_empty() && record.clock.iter().all(|dot| self.was_purged(row, dot))
    }

    /// Whether `ours` covers `theirs`, ignoring purged writes.
    pub(crate) fn descends(&self, row: &Row, ours: &VectorClock, theirs: &VectorClock) -> bool {
        theirs.iter().all(|dot| ours.contains(dot) || self.was_purged(row, dot))
    }

    /// Whether a version with this number, of any lineage, runs this operation.
    pub(crate) fn has_run(&self, version: u64, operation: OperationId) -> bool {
        self.versions.iter().any(|(id, known)| id.version == version && known.operation == Some(operation))
    }
}
