//! Gives all writes of a key one order (rule P19).
//!
//! | module | purpose |
//! |---|---|
//! | `candidates` | chooses a key's coordinator |
//! | `puts` | takes a put through both its rounds |
//! | `queue` | makes puts, updates and scripts take turns on a key |
//! | `claim` | keeps two nodes from coordinating a partition at once |
//!
//! Every wait is bounded. After a timeout writes run concurrently, and merge by rules P5, P17 and P18.

mod candidates;
mod claim;
mod puts;
mod queue;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::token::PartitionId;

use self::candidates::has_majority;
pub(super) use self::candidates::other_coordinators;
use self::claim::{Grants, handover_ms};
pub(super) use self::puts::row_of_put;
use self::queue::{Kept, KeyQueue, Kind, Queued, Write};
use super::deadline::left_ms;
use super::dispatch::Holds;
use super::update::Waiter;
use super::{Coordinator, refuse};
use crate::context::Context;
use crate::interface::message::Turn;
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

/// How often timeouts and liveness are checked while anything waits.
pub(super) const POLL_MS: u64 = 25;

/// How many completed puts a shard remembers.
const COMPLETED_MAX: usize = 1_024;

/// The queues and grants of one shard.
#[derive(Debug, Default)]
pub(super) struct Order {
    keys: BTreeMap<Row, KeyQueue>,
    grants: BTreeMap<PartitionId, Grants>,
    /// The partitions with an open claim.
    contested: BTreeSet<PartitionId>,
    /// The keys whose turn may pass on once the current input is handled.
    pub(super) changed: Vec<Row>,
    /// The latest puts that succeeded.
    completed: VecDeque<RequestId>,
    /// The requests in all queues.
    pub(super) waiting: usize,
    pub(super) poll_at: Option<Instant>,
}

impl Order {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Whether the key's turn is kept for the second round of this put.
    pub(super) fn awaits(&self, row: &Row, put: RequestId) -> bool {
        self.keys.get(row).is_some_and(|key| key.outranked.iter().any(|(id, _)| *id == put))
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

    fn grants_of(&mut self, partition: PartitionId) -> &mut Grants {
        self.grants.entry(partition).or_insert_with(|| Grants::new(partition))
    }

    fn may_coordinate(&mut self, cx: &Context<'_>, view: View<'_>, row: &Row) -> bool {
        !needs_grants(view, row)
            || flaw!(cx.config, skips_handover)
            || self.grants_of(view.partition_of(row)).is_held(cx, view)
    }

    fn poll_soon(&mut self, cx: &Context<'_>) {
        self.poll_at.get_or_insert(cx.now.monotonic.plus_ms(POLL_MS));
    }
}

/// In a converted bucket, the grants exclude plain writes by members that have yet to learn of the conversion.
fn needs_grants(view: View<'_>, row: &Row) -> bool {
    let state = view.state();
    let bucket = row.bucket();
    state.is_ordered(bucket) || state.is_converted(bucket) || state.has_local_conditions(bucket)
}

fn rows_in<'a, T>(
    rows: &'a BTreeMap<Row, T>,
    view: View<'_>,
    partition: PartitionId,
) -> impl Iterator<Item = (&'a Row, &'a T)> {
    let arc = view.arc(partition);
    rows.range(Row::first_at(arc.first)..).take_while(move |(row, _)| row.token() <= arc.last)
}

impl Coordinator {
    /// Starts or queues an update, or any request in a linearizable bucket.
    pub(super) fn order_update(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, waiter: Waiter) {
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
        let may_start = if has_turn {
            self.order.may_coordinate(cx, view, &row)
        } else {
            kind == Kind::Update && self.is_free(cx, view, &row, kind)
        };
        if may_start {
            self.enqueue(cx, view, row, [waiter].into());
        } else {
            let deadline = waiter.deadline;
            self.wait(cx, view, row, (Write::Update(Box::new(waiter)), kind), deadline);
        }
    }

    /// Whether a new request may start at once.
    fn is_free(&mut self, cx: &Context<'_>, view: View<'_>, row: &Row, kind: Kind) -> bool {
        let idle = KeyQueue::default();
        let key = self.order.keys.get(row).unwrap_or(&idle);
        key.waiting.is_empty()
            && key.admits(kind, self.updates.turn_of(row).is_some())
            && self.order.may_coordinate(cx, view, row)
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
                if self.order.may_coordinate(cx, view, &row) {
                    self.next_turn(cx, view, &row);
                } else {
                    self.order.grants_of(partition).claim(cx);
                    self.order.contested.insert(partition);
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
    fn next_turn(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &Row) {
        let has_updates = self.updates.turn_of(row).is_some();
        let Some(key) = self.order.keys.get_mut(row) else { return };
        let next = key.waiting.front().map(|next| (next.kind, next.caller()));
        let is_linearizable = view.state().is_linearizable(row.bucket());
        let runs_as = |kind| if kind == Kind::Put && is_linearizable { Kind::Update } else { kind };
        let Some((kind, caller)) = next.filter(|&(kind, _)| key.admits(runs_as(kind), has_updates)) else {
            return;
        };
        if let Kind::Reserve(number) = kind {
            key.reservation = Some((number, Kept { since: cx.now.monotonic, caller }));
        }
        let batch = key.take(|queued| queued.kind == kind);
        self.start_queued(cx, view, row, batch);
    }

    fn start_queued(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &Row, batch: VecDeque<Queued>) {
        self.order.waiting -= batch.len();
        self.order.changed.push(row.clone());
        // The bucket may have been converted while they waited.
        let is_linearizable = view.state().is_linearizable(row.bucket());
        let mut updates = VecDeque::new();
        for queued in batch {
            let left_ms = left_ms(cx, view, queued.since, queued.deadline);
            match queued.write {
                _ if left_ms == 0 => refuse(cx, view, queued.caller(), BusyCause::Late),
                Write::Put(caller, mut request) => {
                    request.timeout_ms = left_ms;
                    if is_linearizable {
                        match Waiter::new(cx, view, caller, row, *request) {
                            Ok(waiter) => updates.push_back(waiter),
                            Err(failure) => cx.answer(caller, view.state().version, Err(failure)),
                        }
                    } else {
                        let holds = Holds { is_limited: false, turn: Some(row.clone()) };
                        self.coordinate(cx, view, caller, *request, holds);
                    }
                }
                Write::Update(mut waiter) => {
                    waiter.is_convergent &= !is_linearizable;
                    updates.push_back(*waiter);
                }
            }
        }
        self.enqueue(cx, view, row.clone(), updates);
    }

    pub(super) fn on_turn_message(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, turn: Turn) {
        let partition = view.state().partitions.of(turn.token());
        match turn {
            Turn::Claim { ticket, .. } => self.order.grants_of(partition).claimed_by(from, ticket),
            Turn::Grant { ticket, .. } => self.order.grants_of(partition).granted_by(view, from, ticket),
            Turn::Completed { row, put } => {
                self.order.remember_completed(put);
                if self.order.keys.get_mut(&row).is_some_and(|key| key.complete(put)) {
                    self.order.changed.push(row);
                }
            }
        }
        self.hand_over(cx, view, partition);
    }

    pub(super) fn hand_over_all(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        for partition in self.order.contested.clone() {
            self.hand_over(cx, view, partition);
        }
    }

    /// Advances the claims on a partition. One that succeeds gives each key a turn, however many others are waiting.
    fn hand_over(&mut self, cx: &mut Context<'_>, view: View<'_>, partition: PartitionId) {
        let grants = self.order.grants_of(partition);
        if grants.is_wanted(cx.me.node) && (grants.is_overdue(cx) || !self.is_writing(view, partition)) {
            self.order.grants_of(partition).grant(cx, view);
        }
        if self.order.grants_of(partition).pursue(cx, view) {
            let rows: Vec<Row> =
                rows_in(&self.order.keys, view, partition).map(|(row, _)| row.clone()).collect();
            rows.iter().for_each(|row| self.next_turn(cx, view, row));
        }
        if self.order.grants_of(partition).is_settled() {
            self.order.contested.remove(&partition);
        } else {
            self.order.contested.insert(partition);
            self.order.poll_soon(cx);
        }
    }

    /// Whether a write is running that the next coordinator could miss.
    fn is_writing(&self, view: View<'_>, partition: PartitionId) -> bool {
        rows_in(&self.order.keys, view, partition).any(|(_, key)| key.has_puts())
            || rows_in(&self.updates.turns, view, partition).any(|(row, _)| needs_grants(view, row))
    }

    /// Applies the timeouts. A put that cannot get its turn runs without it, so that the key stays writable.
    pub(super) fn poll_order(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        if self.order.poll_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        self.hand_over_all(cx, view);
        let mut overdue = Vec::new();
        let handover_ms = handover_ms(view);
        // Under a fault, any turn may depend on the impaired node, and a put's latency comes before its order.
        let wait_max_ms = if view.members.has_impaired_neighbour() {
            handover_ms + cx.config.reroute_after_ms / 3
        } else {
            cx.config.retry_after_ms
        };
        for (row, key) in self.order.keys.iter_mut().filter(|(_, key)| key.needs_polling()) {
            key.expire(cx, view);
            let wait_max_ms = if has_majority(cx, view, row) { wait_max_ms } else { 0 };
            let grants = self.order.grants.get(&view.partition_of(row));
            let held_up_since = grants.and_then(|grants| grants.held_up_since(cx, view));
            let is_overdue = |queued: &Queued| {
                let is_urgent = held_up_since.is_some() || queued.has_failed_over();
                // The lagging node's handover time began with the claim, and this put has waited for it already.
                let since = match held_up_since {
                    Some(claimed) if queued.has_failed_over() => claimed.min(queued.since),
                    _ => queued.since,
                };
                let wait_ms = if is_urgent { handover_ms.min(wait_max_ms) } else { wait_max_ms };
                now >= queued.deadline || (queued.kind == Kind::Put && now.since_ms(since) >= wait_ms)
            };
            overdue.push((row.clone(), key.take(is_overdue)));
        }
        overdue.into_iter().for_each(|(row, batch)| self.start_queued(cx, view, &row, batch));
    }
}
