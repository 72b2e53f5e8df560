//! Cleans up a partition that has moved away (rule P14). All current owners first run anti-entropy against
//! this copy, since it may hold a write that no other old owner received.
//!
//! - The verification of an old copy starts with a sync barrier, or a queued write could land after it and be deleted. It
//!   does not wait for the former owner to rebuild its other partitions, which may need a node that is down.
//! - An owner without space lists the records of an old copy that it lacks, and the former owner keeps those as hints for
//!   it. The copy is then deleted, so a join frees space even if every member is full. A leaving node passes such hints to
//!   a fallback (P8).

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, Transfer};
use crate::interface::pending::Pending;
use crate::record::row::Row;
use crate::ring::phase::Placed;
use crate::store::{StoreOp, StoreQuery, Sweep, Swept};
use crate::time::Instant;
use crate::view::View;

/// The resend interval for owners that have not confirmed.
const RESEND_MS: u64 = 1_000;

/// An owner that has not confirmed after this long may be unable to.
const OVERDUE_MS: u64 = 15_000;

/// Deleting this many rows costs about as much as transferring one record.
const ROWS_PER_RECORD: u64 = 4;

#[derive(Debug)]
pub(super) struct OldCopy {
    epoch: u64,
    barrier: Barrier,
    asked: BTreeMap<OpId, NodeId>,
    first_asked_at: Option<Instant>,
    asked_at: Option<Instant>,
    verified: BTreeSet<NodeId>,
    pub(super) stage: CopyState,
    /// The next deletion step, while it waits for admission.
    waiting: Option<Sweep>,
    pub(super) rows: u64,
    pub(super) bytes: u64,
    pub(super) since: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyState {
    /// The current owners are repairing from it.
    Verifying,
    Dropping,
    Gone,
}

/// A write that is still queued in the store would land after the verification, and be deleted unseen. So a
/// sync barrier comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Barrier {
    Due,
    Submitted,
    Passed,
}

impl OldCopy {
    pub(super) fn new(epoch: u64, now: Instant) -> Self {
        Self {
            epoch,
            barrier: Barrier::Due,
            asked: BTreeMap::new(),
            first_asked_at: None,
            asked_at: None,
            verified: BTreeSet::new(),
            stage: CopyState::Verifying,
            waiting: None,
            rows: 0,
            bytes: 0,
            since: now,
        }
    }

    /// Asks the remaining owners to verify, and starts the deletion once all have.
    pub(super) fn advance(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        placed: &Placed<'_>,
    ) {
        if placed.epoch != self.epoch {
            // The owners have changed, so verification starts over.
            let stage = self.stage;
            let waiting = self.waiting.take();
            let rows = self.rows;
            let bytes = self.bytes;
            *self = Self { stage, waiting, rows, bytes, ..Self::new(placed.epoch, cx.now.monotonic) };
        }
        if self.stage != CopyState::Verifying {
            return;
        }
        if self.barrier == Barrier::Due {
            self.barrier = Barrier::Submitted;
            let barrier = StoreOp::Barrier { partition, first: view.arc(partition).first };
            cx.store(barrier, Pending::OldCopyBarrier { partition, epoch: self.epoch });
        }
        if self.barrier != Barrier::Passed {
            return;
        }
        let owners = placed.holders();
        let is_verified = owners.iter().all(|owner| self.verified.contains(owner));
        if is_verified || flaw!(cx.config, drops_early) {
            self.stage = CopyState::Dropping;
            self.since = cx.now.monotonic;
            return self.step(cx, view, partition, None);
        }
        let now = cx.now.monotonic;
        if self.asked_at.is_some_and(|asked| now < asked.plus_ms(RESEND_MS)) {
            return;
        }
        self.first_asked_at.get_or_insert(now);
        self.asked_at = Some(now);
        for owner in owners.into_iter().filter(|owner| !self.verified.contains(owner)) {
            let asked = self.asked.iter().find(|(_, asked)| **asked == owner).map(|(&op, _)| op);
            let op = asked.unwrap_or_else(|| cx.ids.operation());
            self.asked.insert(op, owner);
            cx.send(owner, Body::Transfer(Transfer::Verify { op, partition }));
        }
    }

    /// The owners that should have confirmed by now.
    pub(super) fn overdue_owners(&self, now: Instant) -> impl Iterator<Item = NodeId> {
        let is_overdue = self.first_asked_at.is_some_and(|at| now.since_ms(at) >= OVERDUE_MS);
        self.asked.values().copied().filter(move |owner| is_overdue && !self.verified.contains(owner))
    }

    /// Handles the end of the barrier that was submitted under `epoch`. A failed one is repeated.
    pub(super) fn barrier_ended(&mut self, epoch: u64, has_passed: bool) {
        if epoch == self.epoch && self.barrier == Barrier::Submitted {
            self.barrier = if has_passed { Barrier::Passed } else { Barrier::Due };
        }
    }

    /// Records an owner's confirmation. Returns whether it was for this copy.
    pub(super) fn verified(&mut self, from: NodeId, op: OpId) -> bool {
        let was_asked = self.asked.get(&op) == Some(&from);
        if was_asked {
            self.verified.insert(from);
        }
        was_asked
    }

    /// Continues after a deletion step.
    pub(super) fn swept(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        swept: Swept,
    ) {
        self.rows += swept.rows;
        self.bytes += swept.bytes;
        cx.counters.swept_records += swept.rows;
        cx.charge(usize::try_from(swept.rows / ROWS_PER_RECORD).unwrap_or_default());
        if swept.more {
            self.step(cx, view, partition, swept.next);
        } else {
            self.stage = CopyState::Gone;
        }
    }

    /// Resets after a store failure, so that the next tick retries.
    pub(super) fn failed(&mut self, now: Instant) {
        self.stage = CopyState::Verifying;
        self.waiting = None;
        self.asked_at = Some(now);
    }

    /// Submits the deletion step that was waiting for admission.
    pub(super) fn has_turn(&mut self, cx: &mut Context<'_>) {
        if let Some(sweep) = self.waiting.take() {
            let pending = Pending::Sweep(sweep.partition);
            cx.store(StoreOp::Sweep(sweep), pending);
        }
    }

    fn step(&mut self, cx: &mut Context<'_>, view: View<'_>, partition: PartitionId, after: Option<Row>) {
        let rows_max = cx.page_records(cx.config.sweep_rows);
        self.waiting = Some(Sweep { partition, arc: view.arc(partition), after, rows_max });
        // Queue an empty read for admission instead of the sweep: by the time it runs, this node may hold the
        // partition again.
        cx.query(StoreQuery::Epochs { partitions: Vec::new() }, Pending::Sweep(partition));
    }
}
