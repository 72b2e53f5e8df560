//! One attempt of a get: whom it asks, and what they have answered. A change of placement or a restored store starts another.

use std::sync::Arc;

use super::Targets;
use super::digests::Digests;
use crate::collections::small::{NodeMap, NodeSet};
use crate::record::{Record, RecordHash};
use crate::tally::Tally;
use crate::time::Instant;

#[derive(Debug)]
pub(super) struct Attempt {
    /// The remote owners and fallbacks to query.
    pub(super) others: Targets,
    /// When to query them without waiting for the local read. `None`: already done.
    pub(super) remote_reads_at: Option<Instant>,
    pub(super) tally: Tally,
    /// How many responses did not count towards R (rule P7).
    pub(super) uncompared: u8,
    /// The hash of each responding replica's record. `None`: not found.
    pub(super) answers: NodeMap<Option<RecordHash>>,
    /// Owners that failed to read the row.
    pub(super) unreadable: NodeSet,
    /// Owners without data loss that have responded, with or without a record.
    pub(super) intact_owners: NodeSet,
    /// Replicas that have responded, and may lack writes because their disks were full.
    pub(super) refusing: NodeSet,
    /// The hash of the local record, once it is part of `merged`.
    pub(super) known: Option<RecordHash>,
    /// Its Merkle leaf, if the record came from disk.
    pub(super) known_leaf: Option<u64>,
    pub(super) digests: Digests,
    /// The merge of all responses.
    pub(super) merged: Option<Arc<Record>>,
    /// The oldest purge epoch of those responses, which is the epoch of the merge.
    pub(super) purge_epoch: Option<u64>,
    /// The nodes that reported a placement mismatch or had no memory, and when to retry them.
    pub(super) misplaced: NodeSet,
    pub(super) retry_at: Option<Instant>,
}

impl Attempt {
    pub(super) fn new(needed: u8) -> Self {
        Self {
            others: Targets::new(),
            remote_reads_at: None,
            tally: Tally::new(needed),
            uncompared: 0,
            answers: NodeMap::default(),
            unreadable: NodeSet::default(),
            intact_owners: NodeSet::default(),
            refusing: NodeSet::default(),
            known: None,
            known_leaf: None,
            digests: Digests::default(),
            merged: None,
            purge_epoch: None,
            misplaced: NodeSet::default(),
            retry_at: None,
        }
    }
}
