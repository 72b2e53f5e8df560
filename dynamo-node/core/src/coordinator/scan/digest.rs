//! Digests, by which a backup finds what has not changed. In these scans, the only rows are hints.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, leaf_ends, leaf_of};
use dynamo_types::wire::scan::{Digest, LeafDigests};

use super::merge::{Merged, status};
use super::round::{Reply, Round};
use crate::interface::message::ReplicaStatus;
use crate::store::TokenRange;

fn statuses(
    round: &Round,
    merged: &Merged<'_>,
    partition: PartitionId,
) -> impl Iterator<Item = ReplicaStatus> {
    merged.current.iter().filter_map(move |node| status(round.replies.get(node)?, partition))
}

/// The partition's digest, if the owners have the same root and no hint was reported. Every member must have answered.
pub(super) fn of_partition(round: &Round, merged: &Merged<'_>, partition: PartitionId) -> Option<Digest> {
    let statuses = || statuses(round, merged, partition);
    let root = statuses().next()?.root?;
    let reap_epoch = statuses().map(|status| status.purge_epoch).max()?;
    let agree = statuses().all(|status| status.root == Some(root));
    (agree && merged.rows(round.reads_at).next().is_none()).then(|| Digest::new(partition, root, reap_epoch))
}

/// The number of keys in a partition that has a digest. Owners count after they read the root, so they can still differ.
pub(super) fn key_count(round: &Round, merged: &Merged<'_>, partition: PartitionId) -> Option<u64> {
    let keys = statuses(round, merged, partition).next()?.keys?;
    statuses(round, merged, partition).all(|status| status.keys == Some(keys)).then_some(keys)
}

/// The digests of the leaves that lie wholly in a range of one partition.
pub(super) fn of_leaves(
    round: &Round,
    merged: &Merged<'_>,
    (partition, range): (PartitionId, TokenRange),
    has_all_members: bool,
) -> Option<LeafDigests> {
    let first = leaf_of(range.first);
    let last = leaf_of(range.last);
    let first = first + u32::from(leaf_ends(first).0 < range.first);
    let last = last.checked_sub(u32::from(leaf_ends(last).1 > range.last)).filter(|&last| first <= last)?;
    let sent = |node: &NodeId| {
        let Some(Reply::Batch(batch)) = round.replies.get(node) else { return [].as_slice() };
        let start = batch.leaves.partition_point(|&(leaf, _)| leaf < first);
        batch.leaves.get(start..batch.leaves.partition_point(|&(leaf, _)| leaf <= last)).unwrap_or_default()
    };
    let mut copies: Vec<(u32, u64)> = merged.current.iter().flat_map(sent).copied().collect();
    copies.sort_by_key(|&(leaf, _)| leaf);
    let agreed = copies.chunk_by(|left, right| left.0 == right.0).filter_map(|copies| {
        let &(leaf, digest) = copies.first()?;
        let agree = copies.len() == merged.current.len() && copies.iter().all(|copy| copy.1 == digest);
        Some((leaf, agree.then_some(digest)))
    });
    let mut digests: BTreeMap<u32, Option<u64>> = agreed.collect();
    let hinted = merged.rows(round.reads_at).map(|(row, _)| leaf_of(row.token()));
    digests.extend(hinted.filter(|leaf| (first..=last).contains(leaf)).map(|leaf| (leaf, None)));

    let mut leaves = LeafDigests::default();
    leaves.first = first;
    leaves.last = last;
    leaves.has_all_members = has_all_members;
    leaves.reap_epoch = statuses(round, merged, partition).map(|status| status.purge_epoch).max()?;
    leaves.digests = digests.into_iter().collect();
    Some(leaves)
}
