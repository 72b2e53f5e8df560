//! Maintenance tasks on one node: anti-entropy repair (`comparing`), scrubbing (`verifying`) and emptying the
//! quarantine (`forgetting`). It also repairs corrupt rows that other modules find, by issuing a get.
//!
//! Tasks are not persisted. A restart cancels them, and triggers anti-entropy anyway.

mod comparing;
mod forgetting;
mod verifying;

use std::collections::BTreeMap;

use shared::error::Failure;
use shared::id::{NodeId, RequestId};
use shared::wire::admin::{Admin, Done};
use shared::wire::client::Get;
use shared::wire::repair::{Scope, Task, TaskKind};
use shared::wire::rpc::{Request, Verb};

use crate::comparison::{Demand, Report};
use crate::context::Context;
use crate::effect::Reply;
use crate::ids::CallId;
use crate::pending::RepairStep;
use crate::row::Row;
use crate::store::{Outcome, StoreFailure};
use crate::time::{Instant, Now, Timestamp};
use crate::view::View;

use comparing::Comparing;
use forgetting::Forgetting;
use verifying::Verifying;

/// The minimum interval between repair attempts for one corrupt row.
const MET_AGAIN_MS: u64 = 3_000;

/// The running or most recent maintenance tasks.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    comparing: Option<Comparing>,
    verifying: Option<Verifying>,
    forgetting: BTreeMap<CallId, Forgetting>,
    /// Corrupt rows that other modules found, and the time of the last repair attempt.
    met: BTreeMap<Row, Instant>,
    /// The id of the latest scrub.
    verified: u64,
}

impl Repairs {
    /// Whether this module handles the request.
    pub(crate) fn is_asked_for(admin: &Admin) -> bool {
        matches!(admin, Admin::Repair(_) | Admin::Verify(_) | Admin::DropQuarantined { .. })
    }

    /// Handles an administrator's request.
    pub(crate) fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, call: CallId, admin: Admin) {
        let begun = match admin {
            Admin::Repair(scope) => self.begin_repair(cx, view, scope),
            Admin::Verify(scope) => self.begin_verify(cx, view, scope),
            Admin::DropQuarantined { keys } => {
                let forgetting = Forgetting::begin(cx, call, keys);
                self.forgetting.extend(forgetting.map(|forgetting| (call, forgetting)));
                return;
            }
            _ => Err(Failure::Malformed {
                reason: "internal error: the request reached the wrong handler".to_owned(),
            }),
        };
        cx.reply(call, Reply::Admin(begun.map(|()| Done::Begun)));
    }

    /// Advances all tasks, and returns the exchanges to start. `is_free` says whether one may start with a
    /// peer.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_free: impl Fn(NodeId) -> bool,
    ) -> Vec<Demand> {
        if let Some(verifying) = &mut self.verifying {
            verifying.tick(cx, view);
        }
        let comparing = self.comparing.as_mut();
        comparing.map(|comparing| comparing.go_on(cx, view, is_free)).unwrap_or_default()
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.verifying.as_ref().and_then(Verifying::deadline)
    }

    /// Records the progress of requested exchanges.
    pub(crate) fn report(&mut self, view: View<'_>, peer: NodeId, report: &Report) {
        if let Some(comparing) = &mut self.comparing {
            comparing.report(view, peer, report);
        }
    }

    /// Returns internal gets that repair corrupt rows: those from a scrub, and those that other modules
    /// found. The latter are rate-limited, since one row may be hit very often.
    pub(crate) fn refills(&mut self, now: Now, met: Vec<Row>) -> Vec<Request> {
        let mut damaged = self.verifying.as_mut().map(Verifying::take_damaged).unwrap_or_default();
        // Fast path: this runs after every input.
        if damaged.is_empty() && met.is_empty() && self.met.is_empty() {
            return Vec::new();
        }
        self.met.retain(|_, asked| now.monotonic < asked.plus_ms(MET_AGAIN_MS));
        for row in met {
            if !self.met.contains_key(&row) {
                self.met.insert(row.clone(), now.monotonic);
                damaged.push(row);
            }
        }
        damaged.into_iter().map(|row| refill(now, &row)).collect()
    }

    /// The last task of each kind, the newest first.
    pub(crate) fn tasks(&self) -> Vec<Task> {
        let comparing = self.comparing.as_ref().map(Comparing::task);
        let verifying = self.verifying.as_ref().map(Verifying::task);
        let mut tasks: Vec<Task> = comparing.into_iter().chain(verifying).cloned().collect();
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
        if let Some(verifying) = self.verifying_for(step) {
            verifying.applied(cx, view, outcome);
        }
    }

    pub(crate) fn synced(&mut self, cx: &mut Context<'_>, view: View<'_>, step: &RepairStep) {
        match (step, self.verifying_for(step)) {
            (&RepairStep::Forget { call }, _) => self.forgot(cx, call, None),
            (RepairStep::Mend { .. }, Some(verifying)) => verifying.leaf_done(cx, view),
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
        match (step, self.verifying_for(step), view) {
            (&RepairStep::Forget { call }, ..) => self.forgot(cx, call, Some(failure)),
            (RepairStep::Mend { .. }, Some(verifying), Some(view)) => verifying.leaf_done(cx, view),
            (RepairStep::Page { .. }, Some(verifying), _) => verifying.failed(cx, failure),
            _ => {}
        }
    }

    fn begin_repair(&mut self, cx: &Context<'_>, view: View<'_>, scope: Scope) -> Result<(), Failure> {
        check(view, scope)?;
        refuse_second(self.comparing.as_ref().map(Comparing::task))?;
        self.comparing = Some(Comparing::begin(cx, view, scope)?);
        Ok(())
    }

    fn begin_verify(&mut self, cx: &Context<'_>, view: View<'_>, scope: Scope) -> Result<(), Failure> {
        check(view, scope)?;
        refuse_second(self.verifying.as_ref().map(Verifying::task))?;
        self.verified += 1;
        self.verifying = Some(Verifying::begin(cx, view, scope, self.verified)?);
        Ok(())
    }

    fn verifying_for(&mut self, step: &RepairStep) -> Option<&mut Verifying> {
        let (RepairStep::Page { task } | RepairStep::Mend { task } | RepairStep::Refilled { task }) = *step
        else {
            return None;
        };
        self.verifying.as_mut().filter(|verifying| verifying.is(task))
    }

    fn forgot(&mut self, cx: &mut Context<'_>, call: CallId, failure: Option<&StoreFailure>) {
        let forgetting = self.forgetting.get_mut(&call);
        if forgetting.is_some_and(|forgetting| forgetting.done(cx, failure)) {
            self.forgetting.remove(&call);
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

fn refuse_second(task: Option<&Task>) -> Result<(), Failure> {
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
