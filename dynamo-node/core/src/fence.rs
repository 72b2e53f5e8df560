//! Keeps a former coordinator from reading and writing (rule P19).
//!
//! A takeover fences each key when the new coordinator first uses it. The former one can finish its writes of all other
//! keys, so a takeover after a brief stall seldom leaves an unknown outcome.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, Epoch, Fenced, Replicate, ReplicateEncoded, Turn};
use crate::interface::pending::{Pending, ReplicaStep};
use crate::time::Instant;
use crate::view::View;

/// This long after a takeover, or after this many keys, the whole partition is fenced.
const BY_KEY_MS: u64 = 2_000;
const BY_KEY_MAX: usize = 4_096;

/// An epoch and its coordinator.
type Rank = (Epoch, NodeId);

/// A read, write or vote under an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Access {
    pub(crate) coordinator: NodeId,
    pub(crate) op: OpId,
    pub(crate) token: Token,
    pub(crate) epoch: Epoch,
}

impl Access {
    /// `None` unless the message has an epoch.
    pub(crate) fn of_request(coordinator: NodeId, body: &Body) -> Option<Self> {
        let (op, row, fence) = match body {
            Body::Replicate(Replicate { op, row, fence, .. })
            | Body::ReplicateEncoded(ReplicateEncoded { op, row, fence, .. })
            | Body::Read { op, row, fence, .. } => (op, row, fence),
            Body::AskVote(request) => (&request.op, &request.row, &request.fence),
            _ => return None,
        };
        Some(Self { coordinator, op: *op, token: row.token(), epoch: (*fence)? })
    }

    /// `None` unless a write or vote with an epoch waits for this store operation.
    pub(crate) fn of_write(pending: &Pending) -> Option<Self> {
        let (to, op, row, fence) = match pending {
            Pending::Replica(ReplicaStep::Store { to, op, row, fence, .. }) => (to, op, row, fence),
            Pending::Acceptor(step) => (&step.to, &step.op, &step.row, &step.fence),
            _ => return None,
        };
        Some(Self { coordinator: *to, op: *op, token: row.token(), epoch: (*fence)? })
    }

    fn rank(self) -> Rank {
        (self.epoch, self.coordinator)
    }

    fn fenced(self, successor: Option<(u64, NodeId)>) -> Body {
        Body::Fenced(Fenced { op: self.op, token: self.token, successor })
    }
}

/// What this replica has promised for one partition.
#[derive(Debug)]
struct Promise {
    highest: Rank,
    promised_at: Instant,
    /// Anything lower is rejected.
    floor: Rank,
    /// The keys that were used under a higher epoch than the floor.
    keys: BTreeMap<Token, Rank>,
    /// The coordinators of all epochs from the floor on.
    coordinators: BTreeSet<NodeId>,
}

impl Promise {
    fn new() -> Self {
        let lowest = (Epoch::default(), NodeId(0));
        Self {
            highest: lowest,
            promised_at: Instant::default(),
            floor: lowest,
            keys: BTreeMap::new(),
            coordinators: BTreeSet::new(),
        }
    }

    fn raise(&mut self, rank: Rank, now: Instant) {
        if rank > self.highest {
            self.highest = rank;
            self.promised_at = now;
            self.coordinators.insert(rank.1);
        }
    }

    fn record(&mut self, access: Access, now: Instant) {
        let rank = access.rank();
        if rank == self.floor {
            return;
        }
        self.raise(rank, now);
        let is_settled = now.since_ms(self.promised_at) >= BY_KEY_MS && rank == self.highest;
        if is_settled || self.keys.len() >= BY_KEY_MAX {
            self.floor = self.highest;
            self.keys.clear();
            self.coordinators.retain(|&node| node == self.highest.1);
        } else {
            self.keys.insert(access.token, rank);
        }
    }
}

/// The promises of one shard.
#[derive(Debug, Default)]
pub(crate) struct Promises(BTreeMap<PartitionId, Promise>);

impl Promises {
    /// The number of the highest epoch that was promised, or zero.
    pub(crate) fn highest(&self, partition: PartitionId) -> u64 {
        self.0.get(&partition).map_or(0, |promise| promise.highest.0.number)
    }

    /// Promises an epoch unless a higher one is known. The sender repeats its request until this node shares its era.
    pub(crate) fn prepare(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        (token, epoch): (Token, Epoch),
    ) {
        if view.members.eras.current() != Some(epoch.era) {
            return;
        }
        let promise = self.0.entry(view.state().partitions.of(token)).or_insert_with(Promise::new);
        promise.raise((epoch, from), cx.now.monotonic);
        let (Epoch { number, .. }, coordinator) = promise.highest;
        let predecessors = promise.coordinators.iter().copied().filter(|&node| node != from).collect();
        cx.send(from, Body::Turn(Turn::Promise { token, number, coordinator, predecessors }));
    }

    /// Records an access before it goes to the store, or returns its rejection. A higher epoch needs no promise first.
    pub(crate) fn admit(&mut self, cx: &Context<'_>, view: View<'_>, access: Access) -> Option<Body> {
        let rejection = self.rejection(cx, view, access);
        if rejection.is_none() {
            let promise = self.0.entry(view.state().partitions.of(access.token)).or_insert_with(Promise::new);
            promise.record(access, cx.now.monotonic);
        }
        rejection
    }

    /// A write is checked again before it is acknowledged, because a successor's read may have passed it in the store.
    pub(crate) fn rejection(&self, cx: &Context<'_>, view: View<'_>, access: Access) -> Option<Body> {
        if flaw!(cx.config, ignores_epochs) {
            return None;
        }
        let eras = &view.members.eras;
        if eras.has_ended(access.epoch.era) && !flaw!(cx.config, forgets_epochs) {
            return Some(access.fenced(None));
        }
        if !eras.is_stored(access.epoch.era) {
            return Some(Body::WrongPlacement { op: access.op });
        }
        let promise = self.0.get(&view.state().partitions.of(access.token))?;
        let needed = promise.keys.get(&access.token).unwrap_or(&promise.floor);
        (access.rank() < *needed).then(|| access.fenced(Some((needed.0.number, needed.1))))
    }
}
