//! One request at its coordinator, from its checks to its response.
//!
//! A write with an unknown outcome may take effect later. Nothing is promised after accepted data loss, a metadata
//! override, an undetectable disk rollback, or when two owners lose a key at once. If no node that had a partition's purge
//! epoch survives, even a key that was purged before can repeat an old ETag. The age of a resent put is judged by its
//! client's clock. On a hot key, a slow clock therefore causes unknown outcomes. A fast clock, or a step back of cluster
//! time, can let a very late retry through. A lease does not stop a paused holder.

use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::RequestId;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::conditional::RoundEvent;
use dynamo_types::wire::rpc::{Answer, LATE_MS, Request, Stamping, Verb};
use dynamo_types::wire::trace::Traced;
use dynamo_types::wire::update::{Operation, Update};

use super::{convergent, trace};
use crate::context::{Caller, Context};
use crate::coordinator::intake::{RequestIdentity, check_length, write_of};
use crate::coordinator::overtaking::Arrival;
use crate::coordinator::settings::{Overrides, Settings};
use crate::coordinator::stopwatch::Stopwatch;
use crate::coordinator::timing::with_merged_items;
use crate::interface::measure::{Decision, Kind, Measure};
use crate::interface::message::Epoch;
use crate::record::row::Row;
use crate::record::update::{self, Environment};
use crate::record::{Ballot, Late, Write};
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// A request ends up to this much early, so that its client still learns that nothing was written.
const TRACE_RETURN_MAX_MS: u64 = 100;

#[derive(Debug)]
pub(super) enum Task {
    Get,
    Put(Box<Write>),
    Update(Update),
}

/// A request's response if a certain proposal is decided.
#[derive(Debug, Clone)]
pub(super) struct Evaluated {
    pub(super) result: Result<Answer, Failure>,
    pub(super) writes: bool,
}

/// Under which tenure a request runs (rule P19).
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::coordinator) struct Mandate {
    pub(in crate::coordinator) fence: Option<Epoch>,
    /// When this node took the key from a coordinator that had failed.
    pub(in crate::coordinator) forced_at: Option<Instant>,
    /// Whether this node has coordinated all writes that could have overtaken the request.
    pub(in crate::coordinator) is_unbroken: bool,
    /// Whether no later write has reached this node.
    pub(in crate::coordinator) is_last: bool,
    /// Whether the tenure is so new that a put of the former coordinator may still be retried.
    pub(in crate::coordinator) is_new: bool,
}

/// Who may have written a key while a request waited, and the time by the clock that dates such writes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Writers {
    ThisNode(Timestamp),
    Any(Timestamp),
}

/// A request that waits for a decision.
#[derive(Debug)]
pub(in crate::coordinator) struct Waiter {
    pub(in crate::coordinator) caller: Caller,
    pub(super) identity: RequestIdentity,
    pub(super) task: Task,
    pub(in crate::coordinator) settings: Settings,
    /// Set when it gets its turn.
    pub(in crate::coordinator) mandate: Mandate,
    pub(in crate::coordinator) deadline: Instant,
    /// The proposals that contain it. Another proposer may complete any of them.
    pub(super) attempts: Vec<(Ballot, Evaluated)>,
    /// Whether it runs without consensus.
    pub(in crate::coordinator) is_convergent: bool,
    /// Its place in the convergent batch that the store is applying, and then its result.
    pub(super) slot: Option<usize>,
    pub(super) applied: Option<Evaluated>,
    pub(super) reads_collections: bool,
    pub(super) was_queued: bool,
    pub(super) retries: u32,
    /// `None` unless it is traced.
    pub(super) events: Option<Vec<RoundEvent>>,
    pub(super) stopwatch: Stopwatch,
}

/// Whether a write is correct whatever was read.
fn is_blind(operation: &Operation) -> bool {
    operation.is_addition() || matches!(operation, Operation::Set { expiry: Some(_), .. })
}

/// Whether a plain write begins by copying the value or its TTL. If consensus wrote that, as for a lock, the copy needs
/// consensus too, or it could undo a concurrent decision.
pub(in crate::coordinator) fn copies_value(update: &Update) -> bool {
    let first = update.operations.iter().find(|operation| operation.may_write());
    update.allows_resets
        && matches!(
            first,
            Some(Operation::Expire(..) | Operation::GetAndExpire(_) | Operation::Set { expiry: None, .. })
        )
}

impl Waiter {
    /// Validates a request.
    pub(in crate::coordinator) fn new(
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: &Row,
        request: Request,
    ) -> Result<Self, Failure> {
        let state = view.state();
        let quorums = convergent(view, &request.verb);
        let mut settings = match quorums {
            Some(quorums) => Settings::of_convergent(state, row.bucket(), quorums)?,
            None => Settings::of(state, row.bucket(), Overrides::default())?,
        };
        let identity = RequestIdentity { is_resent: false, ..RequestIdentity::of(cx, &request) };
        let events = matches!(request.verb, Verb::Trace(_) | Verb::TraceUpdate(_)).then(Vec::new);
        let (task, kind) = match request.verb {
            Verb::Update(update) | Verb::TraceUpdate(update) => {
                update::check(&update, settings.value_bytes_max)?;
                let kind = if update.may_write() { Kind::Put } else { Kind::Get };
                (Task::Update(update), kind)
            }
            Verb::Put(put) | Verb::Trace(Traced::Put(put)) => {
                check_length(
                    put.value.as_ref().map_or(0, dynamo_types::key::Value::len),
                    settings.value_bytes_max,
                )?;
                let write = write_of(cx, view, row, view.placed(row).readers(), identity, &put, settings)?;
                settings.time_to_live_ms = put.time_to_live_ms.or(settings.time_to_live_ms);
                (Task::Put(Box::new(write)), Kind::Put)
            }
            _ => (Task::Get, Kind::Get),
        };
        match kind {
            Kind::Get => cx.counters.gets += 1,
            Kind::Put => cx.counters.puts += 1,
        }
        let timeout_ms = u64::from(request.timeout_ms).min(cx.config.request_timeout_max_ms);
        let deadline = cx.now.monotonic.plus_ms(timeout_ms - TRACE_RETURN_MAX_MS.min(timeout_ms / 10));
        let attempts = Vec::new();
        let stopwatch = Stopwatch::start(cx, kind, view.partition_of(row));
        Ok(Self {
            caller,
            identity,
            task,
            settings,
            mandate: Mandate::default(),
            deadline,
            attempts,
            is_convergent: quorums.is_some(),
            slot: None,
            applied: None,
            reads_collections: request.options.reads_collections,
            was_queued: false,
            retries: 0,
            events,
            stopwatch,
        })
    }

    /// A read whose only purpose is to complete an unfinished round.
    pub(super) fn internal_read(cx: &mut Context<'_>, view: View<'_>, row: &Row) -> Result<Self, Failure> {
        let get = Get { bucket: row.bucket(), key: row.key().clone(), r: None, strict: None };
        let request = Request::new(RequestId(0), cx.cluster_time.0, 5_000, Verb::Get(get));
        Self::new(cx, view, Caller::Internal, row, request)
    }

    /// The original time of a version that a restore or a TTL change writes again.
    pub(super) fn backdated_ms(&self) -> Option<u64> {
        if let Stamping::Backdated(origin) = self.identity.stamping { Some(origin.wall_ms) } else { None }
    }

    pub(super) fn is_blind_put(&self) -> bool {
        matches!(&self.task, Task::Put(write) if write.circumstances.blind) && self.backdated_ms().is_none()
    }

    /// Whether it is an untraced update with a precondition.
    pub(super) fn is_swap(&self) -> bool {
        self.events.is_none()
            && matches!(&self.task, Task::Update(update) if !update.preconditions.is_empty())
    }

    pub(in crate::coordinator) fn update(&self) -> Option<&Update> {
        if let Task::Update(update) = &self.task { Some(update) } else { None }
    }

    pub(in crate::coordinator) fn may_write(&self) -> bool {
        match &self.task {
            Task::Get => false,
            Task::Put(_) => true,
            Task::Update(update) => update.may_write(),
        }
    }

    pub(in crate::coordinator) fn arrival(&self) -> Arrival {
        self.identity.arrival
    }

    /// Whether its response is worthless outside the key's order.
    pub(in crate::coordinator) fn is_exact(&self) -> bool {
        !self.is_convergent || self.settings.needs_majority
    }

    /// `None` unless it is late (rule P22).
    pub(super) fn late(&self, cx: &Context<'_>, view: View<'_>, writers: Writers) -> Option<Late> {
        if !self.arrival().is_late(cx) {
            return None;
        }
        let now = match writers {
            Writers::ThisNode(now) => now,
            // An addition stays writable beside a wrong clock.
            Writers::Any(now) if self.is_convergent && !self.needs_read() => now,
            // A later write must not seem earlier because its coordinator's clock is behind.
            Writers::Any(now) => now.min(view.members.clocks.earliest(cx.now)),
        };
        let mut late = self.arrival().late(cx, now)?;
        // A later removal by this node would have kept the request from its turn.
        late.has_no_removals = matches!(writers, Writers::ThisNode(_));
        late.is_last = self.mandate.is_last;
        Some(late)
    }

    /// Whether a convergent update fails if its read does. A removal would miss earlier additions, which then return.
    pub(super) fn needs_read(&self) -> bool {
        let has = |kind: fn(&Operation) -> bool| {
            self.update().is_some_and(|update| update.operations.iter().any(kind))
        };
        self.settings.strict
            || self.settings.needs_majority
            || has(|operation| operation.is_removal() || (operation.is_plain_write() && !is_blind(operation)))
            || !has(is_blind)
    }

    pub(super) fn takeover(&self, cx: &Context<'_>) -> Option<Timestamp> {
        Some(Timestamp(cx.cluster_time.0.saturating_sub(cx.now.monotonic.since_ms(self.mandate.forced_at?))))
    }

    /// Whether it may run before another request. That must not end up overtaken in its own queue (rule P22).
    pub(super) fn may_pass(&self, other: Option<&Self>) -> bool {
        other.is_none_or(|other| self.arrival().instant() <= other.arrival().instant().plus_ms(LATE_MS / 2))
    }

    /// Moves the late requests of a batch to its front, where they cannot undo the others.
    pub(super) fn sort_late_first(cx: &Context<'_>, batch: &mut [Self]) {
        if batch.iter().any(|waiter| waiter.arrival().is_late(cx)) {
            let is_overtaken = |waiter: &Self, newest: Instant| waiter.arrival().cutoff() < newest;
            let newest = batch.iter().map(|waiter| waiter.arrival().instant()).max().unwrap_or_default();
            batch.sort_by_key(
                |waiter| if is_overtaken(waiter, newest) { waiter.arrival().instant() } else { newest },
            );
        }
    }

    /// The default TTL for the written value.
    pub(super) fn ttl_ms(&self) -> Option<u64> {
        self.settings.time_to_live_ms.filter(|&ttl_ms| ttl_ms > 0)
    }

    pub(super) fn environment(&self, view: View<'_>, row: &Row, now: Timestamp) -> Environment {
        Environment {
            now_ms: now.0,
            default_ttl_ms: self.ttl_ms(),
            value_bytes_max: self.settings.value_bytes_max,
            collection_limits: view.state().collection_limits_of(row.bucket()),
            allows_collections: view.state().allows_collections(row.bucket()),
        }
    }

    pub(super) fn may_have_written(&self) -> bool {
        let mut evaluated = self.attempts.iter().map(|(_, evaluated)| evaluated).chain(&self.applied);
        self.slot.is_some() || evaluated.any(|evaluated| evaluated.writes)
    }

    /// The caller, and the failure to report if `failure` aborts the request.
    pub(super) fn ending(&self, failure: &Failure) -> (Caller, Failure) {
        let failure = match *failure {
            _ if !self.may_write() || !self.may_have_written() => failure.clone(),
            Failure::QuorumNotMet { needed, reached, .. } => Failure::OutcomeUnknown { needed, reached },
            _ => Failure::OutcomeUnknown { needed: self.settings.quorums.nominal().n() / 2 + 1, reached: 0 },
        };
        (self.caller, failure)
    }

    pub(in crate::coordinator) fn fail(
        self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: &Row,
        failure: &Failure,
    ) {
        let result = Err(self.ending(failure).1);
        self.answer(cx, view, row, Evaluated { result, writes: false }, 0);
    }

    pub(super) fn answer(
        self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: &Row,
        evaluated: Evaluated,
        merged_items: usize,
    ) {
        if self.caller == Caller::Internal {
            return;
        }
        self.measure(cx, row, &evaluated);
        let quorum = self.settings.quorums.for_list(view.state(), view.placed(row).readers());
        let needed = if self.is_convergent { quorum.w() } else { quorum.n() / 2 + 1 };
        let result = match self.events {
            Some(events) => Ok(trace::answer(cx, view, row, (&self.task, needed), events, evaluated.result)),
            None => evaluated.result,
        };
        cx.respond(self.caller, with_merged_items(view.state().version, result, merged_items));
    }

    fn measure(&self, cx: &mut Context<'_>, row: &Row, evaluated: &Evaluated) {
        let decision = match (&evaluated.result, &self.task) {
            (Err(failure), _) if failure.outcome() == Outcome::Unknown => Decision::Unknown,
            (Err(_), _) => Decision::Failed,
            (_, Task::Put(_)) => Decision::Applied,
            _ if evaluated.writes => Decision::Applied,
            (_, Task::Update(update)) if update.may_write() => Decision::NotMet,
            _ => Decision::Read,
        };
        let bytes = match (&self.task, &evaluated.result) {
            (Task::Put(write), _) => write.content.value_bytes(),
            (Task::Update(update), _) => update.value_bytes(),
            (_, Ok(Answer::Got(got))) => got
                .siblings
                .iter()
                .flat_map(|sibling| &sibling.value)
                .map(dynamo_types::key::Value::len)
                .sum(),
            _ => 0,
        };
        self.stopwatch.answered(cx, row, bytes, evaluated.result.as_ref());
        if self.is_convergent && self.update().is_some_and(Update::may_converge) {
            return;
        }
        let after_us = cx.now.monotonic.0.saturating_sub(self.stopwatch.began.0);
        cx.measure(Measure::Conditional {
            bucket: row.bucket(),
            decision,
            was_queued: self.was_queued,
            retries: self.retries,
            after_us,
        });
    }
}
