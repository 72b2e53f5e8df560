//! Keeps the state of this node's replica of each partition (rules P7 and P17).
//!
//! `state` has the transitions. `placement` raises the events of a start and of a ring change, and `catch_up` those
//! that the `evidence` of repairs allows.

mod catch_up;
mod evidence;
mod peer_reports;
mod placement;
mod refusals;
mod state;

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use self::catch_up::Rebuild;
use self::evidence::{Evidence, Subject};
use self::peer_reports::PeerReports;
pub(crate) use self::placement::Start;
use self::refusals::Refusals;
use self::state::{Event, ReplicaState};
use crate::context::Context;
use crate::interface::message::ReadValidity;
use crate::metadata::ClusterState;
use crate::metadata::invariants::Invariant;
use crate::ring::phase::majority_of;
use crate::time::Instant;

/// The replicas of this incarnation.
#[derive(Debug)]
pub(crate) struct Replicas {
    me: NodeId,
    /// By partition. Empty before the node has metadata.
    states: Vec<ReplicaState>,
    /// The number of replicas in each state, so that requests need no scan.
    counts: [u32; ReplicaState::COUNT],
    /// For exactly the replicas that are behind or lack votes.
    evidence: BTreeMap<PartitionId, Evidence>,
    /// The replicas to evaluate again. This avoids scanning a large ring after each exchange.
    changed: BTreeSet<PartitionId>,
    /// Whether the last evaluation had to wait for hints.
    awaited_hints: bool,
    pub(crate) peers: PeerReports,
    refusals: Refusals,
    /// Whether the whole store has lost data in this incarnation, so that any doubt means a loss.
    has_lost_store: bool,
    /// Whether this incarnation started without metadata. It may have been wiped even if it owns nothing in the first
    /// version that it receives.
    began_empty: bool,
    /// Rises with every loss, which invalidates this node's running consensus rounds.
    losses: u64,
    rebuild: Rebuild,
    #[cfg(feature = "flaws")]
    pub(crate) flaws: crate::flaws::Flaws,
}

impl Replicas {
    pub(crate) fn new(me: NodeId) -> Self {
        Self {
            me,
            states: Vec::new(),
            counts: [0; ReplicaState::COUNT],
            evidence: BTreeMap::new(),
            changed: BTreeSet::new(),
            awaited_hints: false,
            peers: PeerReports::default(),
            refusals: Refusals::None,
            has_lost_store: false,
            began_empty: false,
            losses: 0,
            rebuild: Rebuild::default(),
            #[cfg(feature = "flaws")]
            flaws: crate::flaws::Flaws::default(),
        }
    }

    pub(crate) fn state(&self, partition: PartitionId) -> ReplicaState {
        self.states.get(partition.0 as usize).copied().unwrap_or_default()
    }

    /// Which of a replica's responses count, if it serves reads.
    pub(crate) fn validity(&self, partition: PartitionId) -> ReadValidity {
        let validity = self.state(partition).validity();
        if self.has_refused_writes() { validity.max(ReadValidity::CatchingUp) } else { validity }
    }

    /// Records that the store had no space for a write that another node has stored.
    pub(crate) fn refuse_write(&mut self, now: Instant) {
        self.refusals = Refusals::Recent(now);
    }

    /// Whether a reachable member may still hold hints for such writes.
    pub(crate) fn has_refused_writes(&self) -> bool {
        self.refusals != Refusals::None
    }

    pub(crate) fn settle_refusals(&mut self, cx: &Context<'_>, reachable: impl Iterator<Item = NodeId>) {
        self.refusals.tick(cx, &mut self.peers, reachable);
    }

    /// The only function that changes a replica's state.
    fn apply(&mut self, partition: PartitionId, event: Event) {
        let Some(slot) = self.states.get_mut(partition.0 as usize) else { return };
        let before = *slot;
        let after = before.after(event);
        *slot = after;
        if let Some(count) = self.counts.get_mut(before as usize) {
            *count = count.saturating_sub(1);
        }
        if let Some(count) = self.counts.get_mut(after as usize) {
            *count += 1;
        }
        if matches!(event, Event::LoseData | Event::Quarantine) {
            self.losses += 1;
            self.evidence.remove(&partition);
        }
        if !after.is_behind() && !after.lacks_votes() {
            self.evidence.remove(&partition);
            return;
        }
        let evidence = self.evidence.entry(partition).or_default();
        if event == Event::Doubt {
            evidence.outdate(|_| true);
        }
        self.changed.insert(partition);
    }

    fn count(&self, states: &[ReplicaState]) -> u32 {
        states.iter().filter_map(|&state| self.counts.get(state as usize)).sum()
    }

    /// The replicas in this state, which must be one that has evidence.
    fn in_state(&self, state: ReplicaState) -> impl Iterator<Item = (PartitionId, &Evidence)> {
        let all = self.evidence.iter().map(|(&partition, evidence)| (partition, evidence));
        all.filter(move |&(partition, _)| self.state(partition) == state)
    }

    fn subject<'a>(&self, state: &'a ClusterState, partition: PartitionId) -> Subject<'a> {
        Subject {
            state,
            me: self.me,
            partition,
            has_lost_data: self.state(partition) == ReplicaState::Rebuilding,
            #[cfg(feature = "flaws")]
            flaws: self.flaws,
        }
    }

    /// Records that the store has lost records of a partition.
    pub(crate) fn lose_data(&mut self, partition: PartitionId) {
        self.begin_rebuild(partition, Event::LoseData);
    }

    /// Records that a partition is two purge epochs behind. Returns whether it has to be rebuilt.
    pub(crate) fn quarantine(&mut self, partition: PartitionId) -> bool {
        self.begin_rebuild(partition, Event::Quarantine);
        self.state(partition) == ReplicaState::Rebuilding
    }

    fn begin_rebuild(&mut self, partition: PartitionId, event: Event) {
        if !self.lacks_data() {
            self.rebuild = Rebuild::default();
        }
        self.apply(partition, event);
    }

    /// Whether any replica has yet to catch up.
    pub(crate) fn is_behind(&self) -> bool {
        self.count(&[ReplicaState::Stale, ReplicaState::Rebuilding]) > 0
    }

    /// Whether the store has lost acknowledged data and is not yet rebuilt.
    pub(crate) fn lacks_data(&self) -> bool {
        self.count(&[ReplicaState::Rebuilding]) > 0
    }

    /// Whether votes may be lost in any partition.
    pub(crate) fn lacks_votes(&self) -> bool {
        self.without_votes() > 0
    }

    /// The members that have not responded since the whole store lost data.
    pub(super) fn unheard_since_loss(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.has_lost_store.then(|| self.peers.unchecked()).into_iter().flatten()
    }

    /// The number of partitions in which votes may be lost.
    pub(super) fn without_votes(&self) -> u32 {
        use ReplicaState::{Abstaining, Damaged, Quarantining, Rebuilding};
        self.count(&[Quarantining, Damaged, Rebuilding, Abstaining])
    }

    pub(crate) fn losses(&self) -> u64 {
        self.losses
    }

    /// The partitions that have lost data and are not yet rebuilt.
    pub(crate) fn lacking(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.in_state(ReplicaState::Rebuilding).map(|(partition, _)| partition)
    }

    /// The number of partitions for which this node serves reads.
    pub(crate) fn served(&self) -> u32 {
        use ReplicaState::{Abstaining, Current, Rebuilding, Stale};
        self.count(&[Stale, Rebuilding, Abstaining, Current])
    }

    /// The number of those that have caught up.
    pub(crate) fn caught_up(&self) -> u32 {
        if self.has_refused_writes() {
            0
        } else {
            self.count(&[ReplicaState::Abstaining, ReplicaState::Current])
        }
    }

    /// Whether this node still has every vote that it has cast in a partition, as far as reachable owners can tell.
    pub(crate) fn may_vote(
        &self,
        state: &ClusterState,
        partition: PartitionId,
        is_down: impl Fn(NodeId) -> bool,
    ) -> bool {
        let owners = state.ring.owners(partition);
        let unchecked = || owners.iter().copied().filter(|&owner| !self.peers.is_checked_by(state, owner));
        let has_one_repair =
            || self.evidence.get(&partition).is_some_and(|evidence| evidence.peers().next().is_some());
        (!self.state(partition).lacks_votes() || (flaw!(self, votes_after_one_peer) && has_one_repair()))
            && unchecked().all(is_down)
            && owners.len() - unchecked().count() >= majority_of(owners.len())
    }

    pub(crate) fn invariants(&self, state: &ClusterState) -> [Invariant; 2] {
        let follow_placement = state.all_placed().all(|(partition, placed)| {
            let replica = self.state(partition);
            replica.serves_reads() == placed.readers().contains(&self.me)
                && (replica != ReplicaState::Absent) == placed.is_holder(self.me)
        });
        let are_owners = self.evidence.iter().all(|(&partition, evidence)| {
            evidence.peers().all(|peer| peer != self.me && state.placed(partition).readers().contains(&peer))
        });
        [
            ("each replica's state follows its placement (P7)", follow_placement),
            ("only other owners count for catch-up (P7)", are_owners),
        ]
    }
}
