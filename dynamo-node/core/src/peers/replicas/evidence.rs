//! The repairs that a replica has completed, and whether they suffice to trust it again (rules P7 and P17).
//!
//! Peers need not have caught up themselves, so a cluster recovers from a full outage unaided.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use crate::metadata::ClusterState;
use crate::time::Instant;

/// How much of a peer's replica an exchange has fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Coverage {
    /// Every record.
    Complete,
    /// All but the records that the peer has lost or could not read. A later exchange may find them repaired.
    Gaps { retry_at: Instant },
}

/// The repairs from one peer.
#[derive(Debug, Clone, Copy)]
struct Repair {
    /// `None` once a ring change has outdated it.
    coverage: Option<Coverage>,
    /// The peer's metadata version before the last one.
    version: u64,
}

/// One replica, as its node sees it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Subject<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) me: NodeId,
    pub(super) partition: PartitionId,
    pub(super) has_lost_data: bool,
    #[cfg(feature = "flaws")]
    pub(super) flaws: crate::flaws::Flaws,
}

/// What a replica has learned since it was last trusted.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    repairs: BTreeMap<NodeId, Repair>,
    /// Whether any repair was complete, even one from a node that is no longer an owner.
    pub(super) had_intact_source: bool,
    /// Whether another owner in this site has lost data too, so that only other sites may have some writes.
    pub(super) is_lost_in_site: bool,
}

impl Evidence {
    pub(super) fn record(&mut self, peer: NodeId, coverage: Coverage, version: u64) {
        let coverage =
            if self.coverage(peer) == Some(Coverage::Complete) { Coverage::Complete } else { coverage };
        self.had_intact_source |= coverage == Coverage::Complete;
        self.repairs.insert(peer, Repair { coverage: Some(coverage), version });
    }

    /// Stops counting the repairs from these peers towards catch-up.
    pub(super) fn outdate(&mut self, is_outdated: impl Fn(NodeId) -> bool) {
        for (&peer, repair) in &mut self.repairs {
            if is_outdated(peer) {
                repair.coverage = None;
            }
        }
    }

    /// The peers whose repairs count towards catch-up.
    pub(super) fn peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.repairs.iter().filter(|(_, repair)| repair.coverage.is_some()).map(|(&peer, _)| peer)
    }

    fn coverage(&self, peer: NodeId) -> Option<Coverage> {
        self.repairs.get(&peer)?.coverage
    }

    /// Whether catch-up needs another exchange with this peer.
    pub(super) fn needs_writes_of(&self, subject: Subject<'_>, peer: NodeId, now: Instant) -> bool {
        let is_due = match self.coverage(peer) {
            None => true,
            Some(Coverage::Gaps { retry_at }) => now >= retry_at,
            Some(Coverage::Complete) => false,
        };
        is_due && self.sources(subject).contains(&peer) && !self.has_all_writes(subject)
    }

    /// Whether the replica has caught up, apart from hints.
    ///
    /// An exchange with gaps does not count, unless every other owner is lost or has sent what it can read. Waiting
    /// longer would deadlock, because a corrupt record is repaired only from intact owners.
    pub(super) fn has_all_writes(&self, subject: Subject<'_>) -> bool {
        let Subject { state, me, .. } = subject;
        let sources = self.sources(subject);
        let has_answered = |node: NodeId| self.coverage(node).is_some() || state.is_lost(node);
        if self.needs_all_sites(subject) {
            return sources.iter().all(|&node| node == me || has_answered(node));
        }
        let owners =
            if flaw!(subject, counts_remote_exchanges) { state.quorum.n().into() } else { sources.len() };
        let complete =
            sources.iter().filter(|&&node| self.coverage(node) == Some(Coverage::Complete)).count();
        let answered = sources.iter().filter(|&&node| has_answered(node)).count();
        complete >= needed(subject, owners) || answered + 1 >= owners
    }

    /// Whether a repair from this peer began under the partition's present placement. The peer then refuses rounds of
    /// earlier ones. Gaps are accepted: one key that a second owner has lost must not block its partition forever.
    pub(super) fn has_votes_of(&self, peer: NodeId, epoch: u64) -> bool {
        self.repairs.get(&peer).is_some_and(|repair| repair.version >= epoch)
    }

    /// Whether the replica has every vote that a proposer may still count.
    ///
    /// A proposer stores its motion before it asks others, so a repair from all owners brings such votes back. The
    /// holders' checks of this incarnation would have revealed a later placement.
    pub(super) fn has_all_votes(&self, subject: Subject<'_>, is_checked_by: impl Fn(NodeId) -> bool) -> bool {
        let Subject { state, me, partition, .. } = subject;
        let placed = state.placed(partition);
        let counts = |node: &&NodeId| **node != me && !state.is_lost(**node);
        placed.readers().iter().filter(counts).all(|&owner| self.has_votes_of(owner, placed.epoch))
            && placed.lists().flatten().filter(counts).all(|&holder| is_checked_by(holder))
    }

    /// The owners that count for catch-up. A site's own writes are all that its reads must see (rule P20).
    fn sources<'a>(&self, subject: Subject<'a>) -> &'a [NodeId] {
        let readers = subject.state.placed(subject.partition).readers();
        let is_flawed = flaw!(subject, catches_up_globally) || flaw!(subject, counts_remote_exchanges);
        if is_flawed || self.needs_all_sites(subject) {
            return readers;
        }
        subject.state.in_site_of(subject.me, readers)
    }

    /// Whether this site may have lost every copy of a write.
    fn needs_all_sites(&self, Subject { state, has_lost_data, .. }: Subject<'_>) -> bool {
        state.local_quorums
            && has_lost_data
            && (self.is_lost_in_site || state.quorum.n() == 1)
            && state.has_sites()
    }
}

/// The number of other owners from which a partition must be repaired.
///
/// An acknowledged write is on W owners. If an intact node missed it, W of the N-1 others have it, so any N-W of them
/// include one. A node that lost data may have been among the W, and needs one more. It also needs at least two, since
/// a single peer may be an undetected restored copy.
fn needed(Subject { state, partition, has_lost_data, .. }: Subject<'_>, owners: usize) -> usize {
    let written = state.min_write_quorum(state.placed(partition).readers());
    let others_without_it = owners.saturating_sub(usize::from(written));
    let needed = if has_lost_data { (others_without_it + 1).max(2) } else { others_without_it };
    needed.min(owners.saturating_sub(1))
}
