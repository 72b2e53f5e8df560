//! The state machine of a ring change, partition by partition (rule P14).
//!
//! Steps are pure and only go forwards. So does cancellation: partitions not yet handed over stay, and the
//! others move back by the usual steps.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, OperationId, PlanId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{Phase, RingChange};
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::{Author, Change};
use serde::{Deserialize, Serialize};

use super::{CHANGES_KEPT, ClusterState, FORMER_LISTS_KEPT, Member, OPERATIONS_KEPT, Status, packed};
use crate::ring::Ring;

/// A partition that is moving or queued to move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moving {
    /// The target replica list.
    pub next: Vec<NodeId>,
    /// [`Phase::Old`] until the move starts.
    pub phase: Phase,
}

/// A ring change in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transition {
    pub operation: OperationId,
    pub plan: PlanId,
    /// The staged changes that the plan applies.
    pub changes: Vec<Change>,
    /// The administrator who committed it.
    pub author: Author,
    /// The committing node's wall time, in milliseconds since the Unix epoch.
    pub started_ms: u64,
    /// The members before the change.
    pub origin: BTreeMap<NodeId, Member>,
    /// The members after the change.
    pub target: BTreeMap<NodeId, Member>,
    /// Whether the operator has accepted losing the writes that only lost members hold.
    pub accepts_loss: bool,
    pub is_cancelled: bool,
    /// The moves that have not finished.
    #[serde(with = "packed")]
    pub moves: BTreeMap<PartitionId, Moving>,
    /// The partitions that have finished moving, with their original lists.
    #[serde(with = "packed")]
    pub settled: BTreeMap<PartitionId, Vec<NodeId>>,
    /// The total number of planned moves.
    pub partitions: u32,
    /// Nodes that must drop old copies, each with the version that required it.
    pub dropping: BTreeMap<NodeId, u64>,
}

/// A committed plan, from which a [`Transition`] starts.
#[derive(Debug, Clone)]
pub struct PlannedChange {
    pub operation: OperationId,
    pub plan: PlanId,
    pub changes: Vec<Change>,
    pub author: Author,
    /// The committing node's wall time, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The members after the change.
    pub target: BTreeMap<NodeId, Member>,
    /// The target ring.
    pub ring: Ring,
    /// The target replication factor.
    pub replicas: u8,
    pub replicas_moved: u32,
    /// Whether the operator accepts losing the writes that only lost members hold.
    pub accepts_loss: bool,
    /// Members that are replaced or removed.
    pub lost: BTreeSet<NodeId>,
}

/// The rebalance coordinator's knowledge of the participants.
pub struct Participants<'a> {
    /// Whether a new owner has completed its transfer in the partition's current placement version.
    pub is_filled: &'a dyn Fn(PartitionId, NodeId) -> bool,
    /// The newest version that a node is known to have stored, or zero.
    pub version_of: &'a dyn Fn(NodeId) -> u64,
    /// A node's remaining cleanup, according to a report from this version or later.
    pub cleanup: &'a dyn Fn(NodeId, u64) -> Cleanup,
    pub is_down: &'a dyn Fn(NodeId) -> bool,
    /// The wall time, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// The data that a node has yet to hand over or drop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    Done,
    /// Only old copies that are waiting for owners that are down.
    AwaitingOwners,
    /// Acknowledged hints that too few other nodes can accept.
    UndeliverableHints,
    /// Old copies or hints, or the node has not reported.
    Pending,
}

impl ClusterState {
    /// Starts a ring change. `self` is the next version.
    pub fn begin(&mut self, change: PlannedChange) {
        let origin = self.members.clone();
        let mut moves = BTreeMap::new();
        let mut before = Vec::new();
        for partition in self.partitions.iter() {
            let old = self.ring.owners(partition);
            let new = change.ring.owners(partition);
            if old != new {
                moves.insert(partition, Moving { next: new.to_vec(), phase: Phase::Old });
                before.push((partition, old.to_vec()));
            }
        }
        let mut dropping = BTreeMap::new();
        for (&node, member) in &change.target {
            let joins = !origin.contains_key(&node);
            let status = if joins { Status::Joining } else { Status::Active };
            self.members.insert(node, Member { status, ..member.clone() });
        }
        for (&node, member) in &mut self.members {
            if change.lost.contains(&node) {
                member.status = Status::Lost;
            } else if !change.target.contains_key(&node) {
                member.status = Status::Leaving;
                dropping.insert(node, self.version);
            }
        }
        self.forget_dismissals();
        self.staged.clear();
        if let Some(rebalance) = self.reassignments.drain(..).rfind(|staged| !staged.change.load.is_empty()) {
            self.load = rebalance.change.load;
        }
        self.begin_resize(change.operation, change.replicas);
        self.ring_version = self.version;
        self.push_history(RingChange {
            ring_version: self.version,
            at_ms: change.wall_ms,
            author: change.author.name.clone(),
            operation: Some(change.operation),
            changes: change.changes.clone(),
            replicas_moved: change.replicas_moved,
            before,
        });
        self.transition = Some(Transition {
            operation: change.operation,
            plan: change.plan,
            changes: change.changes,
            author: change.author,
            started_ms: change.wall_ms,
            origin,
            target: change.target,
            accepts_loss: change.accepts_loss,
            is_cancelled: false,
            partitions: u32::try_from(moves.len()).unwrap_or(u32::MAX),
            moves,
            settled: BTreeMap::new(),
            dropping,
        });
    }

    /// Starts cancelling the ring change. `self` is the next version.
    pub fn cancel(&mut self, operation: OperationId) -> Result<(), Failure> {
        let conflict = |reason: String| Err(Failure::Conflict { reason });
        let Some(transition) = &mut self.transition else {
            return conflict(format!("operation {operation} is not in progress; nothing was changed"));
        };
        if transition.operation != operation {
            let other = transition.operation;
            return conflict(format!(
                "operation {operation} is not in progress (operation {other} is); nothing was changed"
            ));
        }
        if transition.is_cancelled {
            return conflict(format!("operation {operation} is already being cancelled"));
        }
        if let Some(lost) = self.members.values().find(|member| member.status == Status::Lost) {
            let reason = format!(
                "operation {operation} cannot be cancelled, because {} was declared lost and cannot return; nothing was \
                 changed: if the operation is stalled, `op show {operation}` names the way out",
                lost.name
            );
            return Err(Failure::Refused { reason });
        }
        transition.is_cancelled = true;
        // Joiners may hold acknowledged hints, which they must hand off before they are dismissed.
        let joiners = self.members.iter().filter(|(_, member)| member.status == Status::Joining);
        transition.dropping.extend(joiners.map(|(&node, _)| (node, self.version)));
        Ok(())
    }

    /// Takes all steps that are due, and returns whether there were any. `self` is the next version.
    pub fn advance(&mut self, participants: &Participants<'_>) -> bool {
        let Some(mut transition) = self.transition.take() else { return false };
        let mut has_changed = self.settle(&mut transition, participants);
        if transition.is_cancelled {
            has_changed |= self.roll_back(&mut transition, participants);
        }
        has_changed |= self.hand_over(&mut transition, participants);
        has_changed |= self.start_moves(&mut transition, participants);
        let before = transition.dropping.len();
        // Wait for a leaving node even if it is down, since it may hold the only copy of a write. A node that
        // stays only has a surplus copy, which it can drop later.
        let is_cancelled = transition.is_cancelled;
        let target = &transition.target;
        let is_leaving = |node: &NodeId| !is_cancelled && !target.contains_key(node);
        transition.dropping.retain(|&node, &mut since| match (participants.cleanup)(node, since) {
            Cleanup::Done => false,
            Cleanup::AwaitingOwners => {
                is_leaving(&node) || self.may_hold_last_copy(node, participants.is_down)
            }
            // Wait until other nodes can accept the hints. A cancelled operation ends anyway, and their
            // holder stays a member.
            Cleanup::UndeliverableHints => true,
            Cleanup::Pending => {
                is_leaving(&node)
                    || !(participants.is_down)(node)
                    || (is_cancelled && self.is_leaving_joiner(node))
            }
        });
        has_changed |= transition.dropping.len() != before;
        let stays = |(&node, &since): (&NodeId, &u64)| {
            is_cancelled && (participants.cleanup)(node, since) == Cleanup::UndeliverableHints
        };
        let is_absent = |node: NodeId| is_cancelled && self.may_dismiss_unseen(node, participants.is_down);
        if transition.moves.is_empty()
            && transition.dropping.iter().all(|entry| stays(entry) || is_absent(*entry.0))
        {
            let absent = transition.dropping.extract_if(.., |&node, since| !stays((&node, since)));
            let absent = absent.map(|(node, _)| node).collect();
            self.finish(&transition, absent, participants.wall_ms);
            return true;
        }
        self.transition = Some(transition);
        has_changed
    }

    /// Finishes the handed-over moves in which enough old owners reject the joint phase, so that no read can
    /// use the old list.
    fn settle(&mut self, transition: &mut Transition, participants: &Participants<'_>) -> bool {
        let mut settled = Vec::new();
        for (&partition, moving) in
            transition.moves.iter().filter(|(_, moving)| moving.phase == Phase::Handover)
        {
            let placed = self.placed_by(partition, self.epochs.get(&partition), Some(moving));
            if self.has_fence(Some(transition), placed.current, |node| {
                (participants.version_of)(node) >= placed.epoch
            }) {
                settled.push(partition);
            }
        }
        for &partition in &settled {
            let Some(moving) = transition.moves.remove(&partition) else { continue };
            let before = self.ring.replace(partition, moving.next.clone());
            self.epochs.insert(partition, self.version);
            self.ring_version = self.version;
            for node in before.iter().filter(|node| !moving.next.contains(node)) {
                if !self.is_lost(*node) {
                    transition.dropping.insert(*node, self.version);
                }
            }
            let first = transition.settled.entry(partition).or_insert_with(|| before.clone());
            if transition.is_cancelled && *first == moving.next {
                transition.settled.remove(&partition);
            }
        }
        !settled.is_empty()
    }

    /// Switches reads to the new list wherever all new owners have completed their transfers.
    fn hand_over(&mut self, transition: &mut Transition, participants: &Participants<'_>) -> bool {
        let mut has_changed = false;
        for (&partition, moving) in &mut transition.moves {
            let current = self.ring.owners(partition);
            let resizes = self.is_resize(current, &moving.next);
            let is_complete = |node: &NodeId| {
                (current.contains(node) && !resizes) || (participants.is_filled)(partition, *node)
            };
            if moving.phase == Phase::Joint && moving.next.iter().all(is_complete) {
                moving.phase = Phase::Handover;
                self.epochs.insert(partition, self.version);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Advances a cancellation. Partitions not yet handed over stay in place. The others move back, unless a
    /// node that the move needs is down.
    fn roll_back(&mut self, transition: &mut Transition, participants: &Participants<'_>) -> bool {
        let is_up = |node: NodeId| !(participants.is_down)(node);
        let must_stay = |(partition, first): &(&PartitionId, &Vec<NodeId>)| {
            let owners = self.ring.owners(**partition);
            // An incomplete site must not be left behind: its nodes would vote.
            if owners.iter().any(|&node| self.is_in_new_site(Some(transition), node)) {
                return false;
            }
            let resizes = self.is_resize(owners, first);
            !first.iter().all(|node| is_up(*node) || (!resizes && owners.contains(node)))
                || !self.has_fence(Some(transition), owners, is_up)
        };
        let given_up: Vec<PartitionId> =
            transition.settled.iter().filter(must_stay).map(|(&partition, _)| partition).collect();
        let mut has_changed = !given_up.is_empty();
        transition.settled.retain(|partition, _| given_up.binary_search(partition).is_err());
        let goes_back = |partition: &PartitionId, moving: &Moving| {
            transition.settled.get(partition).is_some_and(|first| *first == moving.next)
        };
        let stays: Vec<PartitionId> = transition
            .moves
            .iter()
            .filter(|(partition, moving)| moving.phase != Phase::Handover && !goes_back(partition, moving))
            .map(|(&partition, _)| partition)
            .collect();
        for partition in stays {
            let Some(moving) = transition.moves.remove(&partition) else { continue };
            if moving.phase == Phase::Joint {
                self.epochs.insert(partition, self.version);
                let current = self.ring.owners(partition);
                let joiners = moving.next.iter().filter(|node| !current.contains(node));
                transition.dropping.extend(joiners.map(|&node| (node, self.version)));
            }
            has_changed = true;
        }
        for (&partition, first) in &transition.settled {
            transition.moves.entry(partition).or_insert_with(|| {
                has_changed = true;
                Moving { next: first.clone(), phase: Phase::Old }
            });
        }
        has_changed
    }

    fn start_moves(&mut self, transition: &mut Transition, participants: &Participants<'_>) -> bool {
        let active = transition.moves.values().filter(|moving| moving.phase != Phase::Old).count();
        let free_slots = (self.limits.partitions_at_once.max(1) as usize).saturating_sub(active);
        if self.limits.is_paused {
            return false;
        }
        let mut has_changed = false;
        let waiting = transition.moves.iter_mut().filter(|(_, moving)| moving.phase == Phase::Old);
        for (&partition, moving) in waiting.take(free_slots) {
            // A resize may need joiners for its quorum, and they ignore writes until they have stored a version.
            let is_ready =
                |node: &NodeId| (participants.version_of)(*node) > 0 || (participants.is_down)(*node);
            if self.is_resize(self.ring.owners(partition), &moving.next) && !moving.next.iter().all(is_ready)
            {
                continue;
            }
            moving.phase = Phase::Joint;
            self.epochs.insert(partition, self.version);
            has_changed = true;
        }
        has_changed
    }

    /// `absent` are the joiners that are dismissed before they have delivered their copies.
    fn finish(&mut self, transition: &Transition, absent: Vec<NodeId>, wall_ms: u64) {
        let mut after = if transition.is_cancelled { &transition.origin } else { &transition.target }.clone();
        if transition.is_cancelled {
            // A joiner stays if it owns partitions that could not move back, or holds hints that no other
            // node could accept.
            let lists = self.ring.lists();
            let holds = |node: NodeId| {
                transition.dropping.contains_key(&node) || lists.iter().any(|list| list.contains(&node))
            };
            for (&node, member) in &transition.target {
                if !after.contains_key(&node) && holds(node) {
                    after.insert(node, member.clone());
                }
            }
        } else {
            // The joiners of a superseded operation are only dismissed.
            let members = self.members.iter().filter(|(_, member)| member.status != Status::Joining);
            for (&node, member) in members.filter(|(node, _)| !after.contains_key(node)) {
                self.left.insert(node, member.name.clone());
            }
        }
        let active =
            |(&node, member): (&NodeId, &Member)| (node, Member { status: Status::Active, ..member.clone() });
        self.members = after.iter().map(active).collect();
        self.ring_version = self.version;
        if transition.is_cancelled {
            let is_membership_unchanged = self.members.keys().eq(transition.origin.keys());
            self.trim_cancelled_history(transition.operation, is_membership_unchanged);
        }
        let mut operation = transition.describe();
        let hint_holders: Vec<String> = transition.dropping.keys().map(|&node| self.name_of(node)).collect();
        if !hint_holders.is_empty() {
            operation.stalled = Some(format!(
                "{} remains a member: it holds hints for unreachable nodes, and too few others could \
                 take them; stage `node leave` once those nodes are back or removed",
                hint_holders.join(", ")
            ));
        }
        operation.dropping = absent;
        operation.ended_ms = Some(wall_ms);
        operation.state =
            if transition.is_cancelled { OperationState::Cancelled } else { OperationState::Done };
        self.operations.insert(0, operation);
        self.operations.truncate(OPERATIONS_KEPT);
        self.end_resize(transition.operation, transition.is_cancelled);
    }

    /// Trims a cancelled operation's history entry to the partitions that stayed moved, and removes it if
    /// nothing changed. If its former lists were already discarded, only the membership decides.
    pub(super) fn trim_cancelled_history(&mut self, operation: OperationId, is_membership_unchanged: bool) {
        let ring = &self.ring;
        self.history.retain_mut(|change| {
            if change.operation != Some(operation) {
                return true;
            }
            if change.before.is_empty() {
                return !is_membership_unchanged;
            }
            change.before.retain(|(partition, before)| ring.owners(*partition) != before);
            let gained = |(partition, before): &(PartitionId, Vec<NodeId>)| {
                ring.owners(*partition).iter().filter(|owner| !before.contains(owner)).count()
            };
            change.replicas_moved =
                u32::try_from(change.before.iter().map(gained).sum::<usize>()).unwrap_or(u32::MAX);
            !change.before.is_empty() || !is_membership_unchanged
        });
    }

    /// Adopts a ring that differs only in the order of its lists, without an operation. `self` is the next version.
    pub(crate) fn reorder(&mut self, ring: Ring, author: &Author, at_ms: u64) {
        let changed = self.partitions.iter().filter(|&at| self.ring.owners(at) != ring.owners(at));
        let before = changed.map(|at| (at, self.ring.owners(at).to_vec())).collect();
        self.ring = ring;
        self.ring_version = self.version;
        self.push_history(RingChange {
            ring_version: self.version,
            at_ms,
            author: author.name.clone(),
            operation: None,
            changes: Vec::new(),
            replicas_moved: 0,
            before,
        });
    }

    fn push_history(&mut self, change: RingChange) {
        self.history.insert(0, change);
        self.history.truncate(CHANGES_KEPT);
        let mut lists = 0;
        for change in &mut self.history {
            lists += change.before.len();
            if lists > FORMER_LISTS_KEPT {
                change.before.clear();
            }
        }
    }
}

impl Transition {
    /// The summary shown to operators.
    pub fn describe(&self) -> Operation {
        let in_phase = |phase| {
            let count = self.moves.values().filter(|moving| moving.phase == phase).count();
            u32::try_from(count).unwrap_or(u32::MAX)
        };
        Operation {
            id: self.operation,
            plan: self.plan,
            changes: self.changes.clone(),
            author: self.author.clone(),
            started_ms: self.started_ms,
            ended_ms: None,
            state: if self.is_cancelled { OperationState::Cancelling } else { OperationState::Running },
            partitions: self.partitions,
            waiting: in_phase(Phase::Old),
            joint: in_phase(Phase::Joint),
            handed_over: in_phase(Phase::Handover),
            settled: u32::try_from(self.settled.len()).unwrap_or(u32::MAX),
            dropping: self.dropping.keys().copied().collect(),
            stalled: None,
        }
    }
}
