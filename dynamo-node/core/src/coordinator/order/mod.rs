//! Gives all writes of a key one order (rule P19).
//!
//! | module | purpose |
//! |---|---|
//! | `candidates` | chooses a key's coordinator |
//! | `puts` | takes a put through both its rounds |
//! | `queue` | makes puts, updates and scripts take turns on a key |
//! | `tenure` | takes one partition over from its earlier coordinators |
//! | `handover` | drives those takeovers |
//!
//! The replicas' half of the rule is `fence`.

mod candidates;
mod handover;
mod puts;
mod queue;
mod tenure;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::token::PartitionId;

pub(super) use self::candidates::other_coordinators;
use self::candidates::{gives_up_order, has_majority};
use self::handover::{epoch_of, is_fenced};
use self::puts::put_gives_up_order;
pub(super) use self::puts::row_of_put;
use self::queue::{Kept, KeyQueue, Kind, Queued, Write};
use self::tenure::{Permit, Tenure};
use super::deadline::left_ms;
use super::dispatch::Holds;
use super::update::{Mandate, Waiter, unavailable};
use super::{Coordinator, refuse};
use crate::context::Context;
use crate::interface::message::Epoch;
use crate::record::STAMP_AGE_MAX_MS;
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

/// How often timeouts and liveness are checked while anything waits.
pub(super) const POLL_MS: u64 = 25;

/// How many completed puts a shard remembers.
const COMPLETED_MAX: usize = 1_024;

/// The queues and tenures of one shard.
#[derive(Debug, Default)]
pub(super) struct Order {
    keys: BTreeMap<Row, KeyQueue>,
    tenures: BTreeMap<PartitionId, Tenure>,
    /// The partitions with a takeover under way.
    contested: BTreeSet<PartitionId>,
    /// The keys whose turn may pass on once the current input is handled.
    pub(super) changed: Vec<Row>,
    /// The latest puts that succeeded.
    completed: VecDeque<RequestId>,
    /// The latest forwarded puts that need a second round, and where.
    keepers: VecDeque<(RequestId, NodeId)>,
    /// The requests in all queues.
    pub(super) waiting: usize,
    pub(super) poll_at: Option<Instant>,
}

impl Order {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(super) fn put_started(&mut self, row: Row) {
        self.keys.entry(row).or_default().running_puts += 1;
    }

    pub(super) fn put_aborted(&mut self, row: Row) {
        if let Some(key) = self.keys.get_mut(&row) {
            key.running_puts = key.running_puts.saturating_sub(1);
        }
        self.changed.push(row);
    }

    /// Fails all waiting requests.
    pub(super) fn abandon(&self, cx: &mut Context<'_>, failure: &Failure) {
        for queued in self.keys.values().flat_map(|key| &key.waiting) {
            cx.answer(queued.caller(), 0, Err(failure.clone()));
        }
    }

    fn remember_completed(&mut self, put: RequestId) {
        self.completed.truncate(COMPLETED_MAX - 1);
        self.completed.push_front(put);
    }

    fn poll_soon(&mut self, cx: &Context<'_>) {
        self.poll_at.get_or_insert(cx.now.monotonic.plus_ms(POLL_MS));
    }
}

/// In a converted bucket, the takeover waits for the plain writes of members that have yet to learn of the conversion.
fn needs_tenure(view: View<'_>, row: &Row) -> bool {
    let state = view.state();
    let bucket = row.bucket();
    state.is_ordered(bucket) || state.is_converted(bucket) || state.has_local_conditions(bucket)
}

fn rows_in<'a, T>(
    rows: &'a BTreeMap<Row, T>,
    view: View<'_>,
    partition: PartitionId,
) -> impl Iterator<Item = (&'a Row, &'a T)> + Clone {
    let arc = view.arc(partition);
    rows.range(Row::first_at(arc.first)..).take_while(move |(row, _)| row.token() <= arc.last)
}

impl Coordinator {
    /// Starts or queues an update, or any request in a linearizable bucket.
    pub(super) fn order_update(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, waiter: Waiter) {
        if waiter.may_write() {
            self.recent_writes.write_began(&row, waiter.arrival());
        }
        if let Some(update) = waiter.update() {
            self.recent_writes.update_began(&row, update, waiter.arrival());
        }
        let (reservation, is_read) = waiter.update().map_or((None, false), |update| {
            (update.reservation, update.operations.is_empty() && update.returns_contents)
        });
        let kind = match reservation {
            Some(number) if is_read => Kind::Reserve(number),
            _ => Kind::Update,
        };
        let has_turn =
            self.order.keys.get_mut(&row).is_some_and(|key| {
                key.reservation.take_if(|(number, _)| Some(*number) == reservation).is_some()
            });
        if has_turn {
            self.order.changed.push(row.clone());
        }
        if is_fenced(view, &row) && gives_up_order(cx, view, &row, waiter.settings) {
            return self.start_updates(cx, view, &row, [waiter].into(), None);
        }
        let permit = self.permit(cx, view, &row);
        if permit.allows(kind, cx.now.monotonic)
            && (has_turn || (kind == Kind::Update && self.is_free(&row, kind)))
        {
            self.start_updates(cx, view, &row, [waiter].into(), epoch_of(view, &row, permit.number()));
        } else {
            let deadline = waiter.deadline;
            self.wait(cx, view, row, (Write::Update(Box::new(waiter)), kind), deadline);
        }
    }

    fn start_updates(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: &Row,
        mut waiters: VecDeque<Waiter>,
        fence: Option<Epoch>,
    ) {
        if fence.is_none() && is_fenced(view, row) {
            let exact;
            (exact, waiters) = waiters.into_iter().partition(Waiter::is_exact);
            exact.into_iter().for_each(|waiter| waiter.fail(cx, view, row, &unavailable(view)));
        }
        let retried_since = Instant(cx.now.monotonic.0.saturating_sub(STAMP_AGE_MAX_MS * 1_000));
        for waiter in &mut waiters {
            waiter.mandate = Mandate {
                is_new: !self.order.is_held_since(view, row, retried_since),
                fence,
                forced_at: self.order.forced_at(view, row),
                is_unbroken: self.order.is_held_since(view, row, waiter.arrival().cutoff())
                    && !self.recent_writes.has_later_write(row, waiter.arrival()),
                is_last: self.recent_writes.is_last(row, waiter.arrival()),
            };
        }
        self.enqueue(cx, view, row.clone(), waiters);
    }

    /// Whether a new request need not wait for the key's turn.
    fn is_free(&self, row: &Row, kind: Kind) -> bool {
        let idle = KeyQueue::default();
        let key = self.order.keys.get(row).unwrap_or(&idle);
        key.waiting.is_empty() && key.admits(kind, self.updates.turn_of(row).is_some())
    }

    fn wait(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: Row,
        (write, kind): (Write, Kind),
        deadline: Instant,
    ) {
        let queued = Queued { write, kind, since: cx.now.monotonic, deadline };
        if self.order.waiting >= cx.config.shard_operations_max() {
            return refuse(cx, view, queued.caller(), BusyCause::Requests);
        }
        self.order.waiting += 1;
        self.order.keys.entry(row.clone()).or_default().waiting.push_back(queued);
        self.order.changed.push(row);
    }

    /// Passes on the turns that have ended. It runs after each input, so that no turn begins while another is starting.
    pub(crate) fn pass_turns(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        while let Some(row) = self.order.changed.pop() {
            let partition = view.partition_of(&row);
            if self.order.keys.get(&row).is_some_and(|key| !key.waiting.is_empty()) {
                match self.permit(cx, view, &row) {
                    Permit::Nothing => self.take_over(cx, view, partition),
                    permit => self.next_turn(cx, view, &row, permit),
                }
            }
            if self.order.contested.contains(&partition) {
                self.hand_over(cx, view, partition);
            }
            match self.order.keys.get(&row) {
                Some(key) if key.needs_polling() => self.order.poll_soon(cx),
                Some(key) if !key.has_puts() => _ = self.order.keys.remove(&row),
                _ => {}
            }
        }
    }

    /// Starts the oldest waiting request if it may run, and with it all of its kind.
    fn next_turn(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &Row, permit: Permit) {
        let has_updates = self.updates.turn_of(row).is_some();
        let Some(key) = self.order.keys.get_mut(row) else { return };
        let next = key
            .waiting
            .iter()
            .find(|next| permit.allows(next.kind, next.since))
            .map(|next| (next.kind, next.caller()));
        let is_linearizable = view.state().is_linearizable(row.bucket());
        let runs_as = |kind| if kind == Kind::Put && is_linearizable { Kind::Update } else { kind };
        let Some((kind, caller)) = next.filter(|&(kind, _)| key.admits(runs_as(kind), has_updates)) else {
            return;
        };
        if let Kind::Reserve(number) = kind {
            key.reservation = Some((number, Kept { since: cx.now.monotonic, caller }));
        }
        let batch = match permit {
            Permit::Puts(_) => key.take(|queued| queued.kind == kind),
            Permit::QueuedBy(_, at) => key.take_turn(kind, at),
            _ => key.take_turn(kind, Instant(u64::MAX)),
        };
        self.start_queued(cx, view, row, batch, epoch_of(view, row, permit.number()));
    }

    fn start_queued(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: &Row,
        batch: VecDeque<Queued>,
        fence: Option<Epoch>,
    ) {
        self.order.waiting -= batch.len();
        self.order.changed.push(row.clone());
        // The bucket may have been converted while they waited.
        let is_linearizable = view.state().is_linearizable(row.bucket());
        let mut updates = VecDeque::new();
        for queued in batch {
            let left_ms = left_ms(cx, view, queued.since, queued.deadline);
            match queued.write {
                _ if left_ms == 0 && !has_majority(cx, view, view.partition_of(row)) => {
                    cx.answer(queued.caller(), view.state().version, Err(unavailable(view)));
                }
                _ if left_ms == 0 => refuse(cx, view, queued.caller(), BusyCause::Late),
                Write::Put(caller, mut request) => {
                    request.shorten_to(left_ms);
                    if is_linearizable {
                        match Waiter::new(cx, view, caller, row, *request) {
                            Ok(waiter) => updates.push_back(waiter),
                            Err(failure) => cx.answer(caller, view.state().version, Err(failure)),
                        }
                    } else {
                        let holds =
                            Holds { is_limited: false, turn: Some(row.clone()), fence, previous: None };
                        self.coordinate(cx, view, caller, *request, holds);
                    }
                }
                Write::Update(mut waiter) => {
                    waiter.is_convergent &= !is_linearizable;
                    updates.push_back(*waiter);
                }
            }
        }
        self.start_updates(cx, view, row, updates, fence);
    }

    /// Applies the timeouts, and starts the writes that have lost their majority, so that the key stays writable.
    pub(super) fn poll_order(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        if self.order.poll_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        self.hand_over_all(cx, view);
        let mut unordered = Vec::new();
        let mut blocked = Vec::new();
        for (row, key) in self.order.keys.iter_mut().filter(|(_, key)| key.needs_polling()) {
            key.expire(
                cx,
                view,
                is_fenced(view, row) && self.order.contested.contains(&view.partition_of(row)),
            );
            let is_overdue = |next: &Queued| {
                next.kind == Kind::Put && now.since_ms(next.since) >= cx.config.retry_after_ms
            };
            if key.waiting.front().is_some_and(is_overdue) {
                blocked.push(row.clone());
            }
            let leaves_queue = |queued: &Queued| match &queued.write {
                _ if now >= queued.deadline => true,
                Write::Put(_, request) => put_gives_up_order(cx, view, row, request),
                Write::Update(waiter) => {
                    is_fenced(view, row) && gives_up_order(cx, view, row, waiter.settings)
                }
            };
            unordered.push((row.clone(), key.take(leaves_queue)));
        }
        unordered.into_iter().for_each(|(row, batch)| self.start_queued(cx, view, &row, batch, None));
        blocked.iter().for_each(|row| self.abort_updates(cx, view, row));
    }

    /// Ends the updates that have kept a put waiting for too long. Running beside them would break the order.
    fn abort_updates(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &Row) {
        if let Some(operation) = self.updates.turn_of(row).and_then(|op| self.remove(cx, op)) {
            operation.end(cx, view.state().version, &unavailable(view));
        }
    }
}
