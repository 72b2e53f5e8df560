//! Merges the scan responses for one partition, and decides which of them count.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::id::NodeId;
use shared::token::{PartitionId, Token};
use shared::wire::scan::Digest;
use smallvec::SmallVec;

use super::round::{Reply, Round};
use crate::message::{ReadValidity, ReplicaStatus};
use crate::record::{Content, Record, Sibling};
use crate::row::Row;
use crate::store::{ScanEntry, TokenRange};
use crate::time::Timestamp;

/// The hints that members reported, each member's in token order.
pub(super) type Hints = Vec<(NodeId, Vec<ScanEntry>)>;

/// The merged responses for one row.
#[derive(Debug, Default)]
pub(super) struct Versions {
    record: Option<Arc<Record>>,
    /// The records that came with their values.
    whole: SmallVec<[Arc<Record>; 1]>,
    /// An owner before protocol 3 has listed the key.
    is_listed: bool,
    /// A node whose copy is corrupt.
    corrupt_at: Option<NodeId>,
    /// How many of the counted owners have a corrupt copy.
    corrupt_votes: usize,
}

impl Versions {
    /// The merged record with its values; `None` if one of them was not sent.
    pub(super) fn with_values(&self) -> Option<Record> {
        let mut record = Record::clone(self.record.as_ref()?);
        for (dot, sibling) in &self.record.as_ref()?.siblings {
            if matches!(sibling.content, Content::Value(_)) {
                let mut sent = self.whole.iter().filter_map(|whole| whole.siblings.get(dot));
                let sent = sent.find(|sent| matches!(sent.content, Content::Value(_)))?;
                record.siblings.insert(*dot, Sibling { content: sent.content.clone(), ..sibling.clone() });
            }
        }
        Some(record)
    }

    fn add(&mut self, node: NodeId, entry: &ScanEntry, counts: bool, has_values: bool) {
        self.whole.extend(entry.record.as_ref().filter(|_| has_values).cloned());
        match (&mut self.record, &entry.record) {
            (_, None) => {
                self.corrupt_at = Some(node);
                self.corrupt_votes += usize::from(counts);
            }
            (None, Some(record)) => self.record = Some(Arc::clone(record)),
            (Some(merged), Some(record)) if merged != record => _ = Arc::make_mut(merged).merge(record),
            (Some(_), Some(_)) => {}
        }
    }
}

/// The merged answers for a range within one partition.
#[derive(Debug, Default)]
pub(super) struct Merged<'a> {
    pub(super) rows: BTreeMap<&'a Row, Versions>,
    /// The owners whose answers count.
    pub(super) counted: Vec<NodeId>,
    /// How many of them sent no versions.
    unversioned: usize,
    /// How many owners responded but do not count.
    pub(super) uncompared: u8,
}

impl<'a> Merged<'a> {
    /// `has_all_hints`: every member that might keep a hint has reported.
    pub(super) fn of(
        round: &'a Round,
        hints: &'a Hints,
        has_all_hints: bool,
        owners: &[NodeId],
        (partition, range): (PartitionId, TokenRange),
    ) -> Self {
        let status_of = |node: &NodeId| status(round.replies.get(node)?, partition);
        let hinted = || {
            hints.iter().flat_map(|(node, entries)| {
                within(entries, range, token_of).iter().map(|entry| (*node, entry))
            })
        };
        let stamps = owners.iter().filter_map(status_of).map(|status| status.purge_epoch);
        let newest =
            stamps.chain(hinted().filter_map(|(_, entry)| entry.hint_purge_epoch)).max().unwrap_or(0);
        // Rule P9: a store that is further behind was restored from a copy, and may hold keys that were deleted since.
        let is_current = |purge_epoch: u64| purge_epoch >= newest.saturating_sub(1);
        // In this case, catching up would add nothing that is not already in the merge.
        let has_everything = has_all_hints
            && owners.iter().all(|node| status_of(node).is_some_and(|status| is_current(status.purge_epoch)));

        let mut merged = Self::default();
        for &node in owners {
            match (round.replies.get(&node), status_of(&node)) {
                (Some(Reply::Batch(batch)), Some(status)) if is_current(status.purge_epoch) => {
                    let counts = status.validity == ReadValidity::CaughtUp
                        || (status.validity == ReadValidity::CatchingUp && has_everything);
                    merged.counted.extend(counts.then_some(node));
                    merged.uncompared += u8::from(!counts);
                    let has_values = round.value_sources.contains(&node);
                    for entry in within(&batch.entries, range, token_of) {
                        merged.rows.entry(&entry.row).or_default().add(node, entry, counts, has_values);
                    }
                }
                (Some(Reply::Keys { rows, .. }), _) => {
                    merged.counted.push(node);
                    merged.unversioned += 1;
                    for row in within(rows, range, Row::token) {
                        merged.rows.entry(row).or_default().is_listed = true;
                    }
                }
                (Some(Reply::Batch(_) | Reply::CatchingUp), _) => merged.uncompared += 1,
                (Some(Reply::Failed(_)) | None, _) => {}
            }
        }
        for (node, entry) in hinted().filter(|(_, entry)| entry.hint_purge_epoch.is_some_and(is_current)) {
            // A scan of records reads every hint with its values.
            merged.rows.entry(&entry.row).or_default().add(node, entry, false, true);
        }
        merged
    }

    /// The partition's digest, if every owner counts and has the same root, and no hint was reported.
    pub(super) fn digest(&self, round: &Round, owners: &[NodeId], partition: PartitionId) -> Option<Digest> {
        let statuses = || owners.iter().filter_map(|node| status(round.replies.get(node)?, partition));
        let (root, reap_epoch) =
            (statuses().next()?.root?, statuses().map(|status| status.purge_epoch).max()?);
        let agree = self.counted == owners && statuses().all(|status| status.root == Some(root));
        (agree && self.rows.is_empty()).then(|| Digest::new(partition, root, reap_epoch))
    }

    /// Whether a row has a live value according to `needed` owners. If a corrupt copy prevents a decision,
    /// the error is its node.
    pub(super) fn is_live(
        &self,
        versions: &Versions,
        needed: usize,
        wall: Timestamp,
    ) -> Result<bool, NodeId> {
        let intact = self.counted.len().saturating_sub(versions.corrupt_votes);
        let is_known = versions.record.is_some() || versions.is_listed;
        if let Some(node) = versions.corrupt_at.filter(|_| intact < needed || !is_known) {
            return Err(node);
        }
        // A key without versions may be newer than a tombstone. Only a quorum of versions overrules it.
        let is_overruled = versions.record.is_some() && intact >= needed + self.unversioned;
        Ok(versions.record.as_ref().is_some_and(|record| record.is_visible(wall))
            || (versions.is_listed && !is_overruled))
    }
}

fn status(reply: &Reply, partition: PartitionId) -> Option<ReplicaStatus> {
    let Reply::Batch(batch) = reply else { return None };
    let at = batch.partitions.binary_search_by_key(&partition, |status| status.partition).ok()?;
    batch.partitions.get(at).copied()
}

fn token_of(entry: &ScanEntry) -> Token {
    entry.row.token()
}

fn within<T>(sorted: &[T], range: TokenRange, token: fn(&T) -> Token) -> &[T] {
    let start = sorted.partition_point(|item| token(item) < range.first);
    sorted.get(start..sorted.partition_point(|item| token(item) <= range.last)).unwrap_or_default()
}
