//! Maintenance tasks on one node: anti-entropy repair (`manual`), scrubbing (`scrub`) and emptying the
//! quarantine (`quarantine_drop`). It also repairs corrupt rows that other modules find, by issuing a get.
//!
//! Tasks are not persisted. A restart cancels them, and triggers anti-entropy anyway.
//!
//! - Pending puts that the node coordinates on the row end with an unknown outcome, since the replacement may lack them.
//! - A corrupt hint blocks no others. It needs one more owner, because its recipient may be among those read. It is dropped
//!   unread only if an administrator accepts the loss.
//! - A transfer (P14) that meets a corrupt row on the new owner waits for its repair, because a read error can be
//!   transient.
//! - A mark for a corrupt row is dropped, since it is not a replica.
//! - If every other owner is lost or has no record, the row is deleted, since it would block writes and transfers forever.
//!   Unless N-W+1 intact owners show that it held no acknowledged write, that happens only when the partition moves,
//!   because a read error can be transient. The node then logs the key and raises `data-loss`.

mod manual;
mod quarantine_drop;
mod scrub;

use std::collections::BTreeMap;

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId, RequestId};
use dynamo_types::key::Key;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::repair::{Scope, Task, TaskKind};
use dynamo_types::wire::rpc::{Request, Verb};

use crate::context::Context;
use crate::ids::CallId;
use crate::interface::exchange::{RepairRequest, Report};
use crate::interface::pending::RepairStep;
use crate::record::row::Row;
use crate::store::{Outcome, StoreFailure};
use crate::time::{Instant, Now, Timestamp};
use crate::view::View;

use manual::ManualRepair;
use quarantine_drop::QuarantineDrop;
use scrub::Scrub;

/// The minimum interval between repair attempts for one corrupt row.
const REPAIR_RETRY_MS: u64 = 3_000;

/// The running or most recent maintenance tasks.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    manual: Option<ManualRepair>,
    scrub: Option<Scrub>,
    quarantine_drop: BTreeMap<CallId, QuarantineDrop>,
    /// Corrupt rows that other modules found, and the time of the last repair attempt.
    reported: BTreeMap<Row, Instant>,
    /// The id of the latest scrub.
    last_scrub_id: u64,
}

impl Repairs {
    /// Deletes quarantined records, and responds when that is durable.
    pub(crate) fn drop_quarantined(
        &mut self,
        cx: &mut Context<'_>,
        call: CallId,
        keys: Vec<(BucketId, Key)>,
    ) {
        self.quarantine_drop.extend(QuarantineDrop::begin(cx, call, keys).map(|task| (call, task)));
    }

    /// Advances all tasks, and returns the exchanges to start. `is_free` says whether one may start with a
    /// peer.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_free: impl Fn(NodeId) -> bool,
    ) -> Vec<RepairRequest> {
        if let Some(scrub) = &mut self.scrub {
            scrub.tick(cx, view);
        }
        let manual = self.manual.as_mut();
        manual.map_or_default(|manual| manual.advance(cx, view, is_free))
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.scrub.as_ref().and_then(Scrub::deadline)
    }

    /// Records the progress of requested exchanges.
    pub(crate) fn report(&mut self, view: View<'_>, peer: NodeId, report: &Report) {
        if let Some(manual) = &mut self.manual {
            manual.report(view, peer, report);
        }
    }

    /// Returns internal gets that repair corrupt rows: those from a scrub, and those that other modules
    /// found. The latter are rate-limited, since one row may be hit very often.
    pub(crate) fn refills(&mut self, now: Now, reported: Vec<Row>) -> Vec<Request> {
        let mut damaged = self.scrub.as_mut().map_or_default(Scrub::take_corrupt);
        // Fast path: this runs after every input.
        if damaged.is_empty() && reported.is_empty() && self.reported.is_empty() {
            return Vec::new();
        }
        self.reported.retain(|_, asked| now.monotonic < asked.plus_ms(REPAIR_RETRY_MS));
        for row in reported {
            if !self.reported.contains_key(&row) {
                self.reported.insert(row.clone(), now.monotonic);
                damaged.push(row);
            }
        }
        damaged.into_iter().map(|row| refill(now, &row)).collect()
    }

    /// The last task of each kind, the newest first.
    pub(crate) fn tasks(&self) -> Vec<Task> {
        let manual = self.manual.as_ref().map(ManualRepair::task);
        let scrub = self.scrub.as_ref().map(Scrub::task);
        let mut tasks: Vec<Task> = manual.into_iter().chain(scrub).cloned().collect();
        tasks.sort_by_key(|task| std::cmp::Reverse(task.started_ms));
        tasks
    }

    /// Handles a completed store operation.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: &RepairStep,
        outcome: Outcome,
    ) {
        if let Some(scrub) = self.scrub_for(step) {
            scrub.applied(cx, view, outcome);
        }
    }

    pub(crate) fn synced(&mut self, cx: &mut Context<'_>, view: View<'_>, step: &RepairStep) {
        match (step, self.scrub_for(step)) {
            (&RepairStep::Delete { call }, _) => self.on_deleted(cx, call, None),
            (RepairStep::Leaf { .. }, Some(scrub)) => scrub.leaf_done(cx, view),
            _ => {}
        }
    }

    /// Handles a store failure.
    pub(crate) fn failed(
        &mut self,
        cx: &mut Context<'_>,
        view: Option<View<'_>>,
        step: &RepairStep,
        failure: &StoreFailure,
    ) {
        match (step, self.scrub_for(step), view) {
            (&RepairStep::Delete { call }, ..) => self.on_deleted(cx, call, Some(failure)),
            (RepairStep::Leaf { .. }, Some(scrub), Some(view)) => scrub.leaf_done(cx, view),
            (RepairStep::Page { .. }, Some(scrub), _) => scrub.failed(cx, failure),
            _ => {}
        }
    }

    pub(crate) fn begin_repair(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        scope: Scope,
    ) -> Result<(), Failure> {
        check(view, scope)?;
        check_not_running(self.manual.as_ref().map(ManualRepair::task))?;
        self.manual = Some(ManualRepair::begin(cx, view, scope)?);
        Ok(())
    }

    pub(crate) fn begin_verify(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        scope: Scope,
    ) -> Result<(), Failure> {
        check(view, scope)?;
        check_not_running(self.scrub.as_ref().map(Scrub::task))?;
        self.last_scrub_id += 1;
        self.scrub = Some(Scrub::begin(cx, view, scope, self.last_scrub_id)?);
        Ok(())
    }

    fn scrub_for(&mut self, step: &RepairStep) -> Option<&mut Scrub> {
        let (RepairStep::Page { task } | RepairStep::Leaf { task } | RepairStep::CheckRepaired { task }) =
            *step
        else {
            return None;
        };
        self.scrub.as_mut().filter(|scrub| scrub.has_id(task))
    }

    fn on_deleted(&mut self, cx: &mut Context<'_>, call: CallId, failure: Option<&StoreFailure>) {
        let quarantine_drop = self.quarantine_drop.get_mut(&call);
        if quarantine_drop.is_some_and(|quarantine_drop| quarantine_drop.done(cx, failure)) {
            self.quarantine_drop.remove(&call);
        }
    }
}

/// Checks that the scope's partition, bucket and peer exist.
fn check(view: View<'_>, scope: Scope) -> Result<(), Failure> {
    let state = view.state();
    let partitions = state.partitions.count();
    if let Some(partition) = scope.partition.filter(|partition| partition.0 >= partitions) {
        let reason = format!("there is no partition {partition}; the ring has {partitions}");
        return Err(Failure::Refused { reason });
    }
    if scope.bucket.is_some_and(|bucket| !state.buckets.contains_key(&bucket)) {
        return Err(Failure::UnknownBucket);
    }
    if let Some(peer) = scope.peer.filter(|peer| !state.members.contains_key(peer)) {
        return Err(Failure::Refused { reason: format!("there is no member {peer}") });
    }
    Ok(())
}

fn check_not_running(task: Option<&Task>) -> Result<(), Failure> {
    let Some(task) = task.filter(|task| task.ended_ms.is_none()) else { return Ok(()) };
    let what = match task.kind {
        TaskKind::Repair => "a repair",
        TaskKind::Verify => "a verification",
    };
    let reason = format!("{what} is already running on this node: {} of {} done", task.done, task.total);
    Err(Failure::Conflict { reason })
}

fn new_task(kind: TaskKind, scope: Scope, wall: Timestamp, total: usize) -> Task {
    Task {
        kind,
        scope,
        started_ms: wall.0,
        ended_ms: None,
        total: u32::try_from(total).unwrap_or(u32::MAX),
        done: 0,
        records: 0,
        bytes: 0,
        damaged: 0,
        refilled: 0,
        leaves_mended: 0,
        stalled: None,
    }
}

fn refill(now: Now, row: &Row) -> Request {
    let get = Get { bucket: row.bucket(), key: row.key().clone(), r: None, strict: Some(true) };
    Request::new(RequestId(0), now.wall.0, 2_000, Verb::Get(get))
}
