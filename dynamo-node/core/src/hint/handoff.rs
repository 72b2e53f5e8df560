//! Delivers the hints for one node in pages, and deletes them once acknowledged.
//!
//! If the target no longer owns the key, or this node is leaving and cannot wait, the record goes to all
//! current owners and needs W durable acknowledgements (rule P8). A leaving member needs one for every
//! owner, and uses fallbacks for unreachable owners, as a put does.
//!
//! - A handoff to another site starts with a few hints in flight, and sends more while acknowledgements are prompt. Small
//!   hints skip that, unless the cluster has local quorums.
//! - Unconfirmed pages are resent with a doubling timeout, so that large records eventually cross a slow link. A change of
//!   their placement resends them at once.
//! - A leaving member deletes a hint only when every owner, or a fallback for it, has synced the record. So a leave reduces
//!   the copies of no write. It would have to wait for a down owner anyway, to hand over its old copies.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::Partitions;

use super::discard::Discard;
use super::slow_start::SlowStart;
use crate::context::Context;
use crate::flow_control::in_transit::InTransit;
use crate::flow_control::rate_limit::TokenBucket;
use crate::ids::OpId;
use crate::interface::message::{Body, Replicate, ReplicateEncoded};
use crate::interface::pending::{HandoffStep, Pending};
use crate::record::row::Row;
use crate::record::{Encoded, RecordHash};
use crate::ring::Nodes;
use crate::ring::preference::{PreferenceList, Target};
use crate::store::{Hint, OpKind, StoreQuery};
use crate::tally::{Tallies, Verdict};
use crate::time::{Instant, Now};
use crate::view::View;

/// The pages in flight, so that reading, sending and syncing overlap. A far link widens the window, up to the
/// maximum.
const PAGES_IN_FLIGHT: usize = 4;
const PAGES_IN_FLIGHT_MAX: usize = 64;

/// No further page is read while this many bytes are unacknowledged. The maximum is the window of a QUIC
/// stream.
const BYTES_IN_FLIGHT: usize = 2 << 20;
const BYTES_IN_FLIGHT_MAX: usize = 8 << 20;

/// A full window of such hints crosses a slow link in time, so they need no slow start.
const SMALL_HINT_BYTES: u64 = 1_024;

/// One hint in flight.
#[derive(Debug)]
struct Delivery {
    row: Row,
    /// The placement version under which it was sent.
    epoch: u64,
    hash: RecordHash,
    bytes: usize,
    tallies: Tallies,
    /// The fallbacks among the targets, and the owner that each covers.
    fallbacks: BTreeMap<NodeId, NodeId>,
    is_rerouted: bool,
    sent_at: Instant,
}

/// Where to send a hint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Route {
    /// To the owner that it was stored for.
    Owner,
    /// To the row's current owners.
    CurrentOwners,
    /// Nowhere yet, because its owner is unreachable.
    Keep,
}

/// What to do with a hint.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "only returned, never stored; the size depends on the features")]
enum Disposition {
    /// Send it, and delete it once enough targets have synced it.
    Send(Vec<Target>, Tallies),
    /// Delete it without sending it.
    Delete,
    Keep,
}

/// One pass over the hints for one owner.
#[derive(Debug)]
pub(super) struct Handoff {
    owner: NodeId,
    partitions: Partitions,
    /// The row to resume after. Reading from the front each time would scan the tombstones of delivered
    /// hints.
    cursor: Option<Row>,
    /// Sent but not yet acknowledged.
    sent: BTreeMap<OpId, Delivery>,
    /// The nodes to which this pass has rerouted hints.
    targets: BTreeSet<NodeId>,
    /// The total value size of `sent`.
    pub(super) bytes_sent: usize,
    records_in_transit: InTransit,
    bytes_in_transit: InTransit,
    /// Set if the hints could overfill the link to another site.
    slow_start: Option<SlowStart>,
    /// This node's share of the transfer limit.
    rate_limit: TokenBucket,
    /// What was sent for each hint of the last page, on average.
    hint_bytes: Option<u64>,
    /// Hints whose deletion is pending in the store.
    deleting: BTreeSet<Row>,
    /// Unreadable hints that have not been deleted.
    unreadable: BTreeSet<Row>,
    is_reading: bool,
    /// Whether the last read found no hints after the cursor.
    pub(super) is_at_end: bool,
    /// Whether a hint was rejected for its purge epoch, so that another pass is needed.
    pub(super) needs_another_pass: bool,
    /// The number of acknowledged hints.
    pub(super) delivered: u64,
    /// The number of hints that this leaving node must keep, because too few nodes can take them.
    pub(super) undeliverable: u64,
    /// The number of hints that the owner need not wait for: it no longer holds their rows, and too many of the current
    /// owners are down. `None` unless the owner is waiting to hear that this node has no more hints for it.
    pub(super) stranded: Option<u64>,
    /// The time of the last progress.
    pub(super) last_progress_at: Instant,
    /// Set if the hints are being dropped instead of delivered.
    discard: Option<Discard>,
}

impl Handoff {
    /// Begins by reading the first page.
    pub(super) fn new(owner: NodeId, view: View<'_>, discard: Option<Discard>, cx: &mut Context<'_>) -> Self {
        let mut handoff = Self {
            owner,
            partitions: view.state().partitions,
            cursor: None,
            sent: BTreeMap::new(),
            targets: BTreeSet::new(),
            bytes_sent: 0,
            records_in_transit: InTransit::default(),
            bytes_in_transit: InTransit::default(),
            slow_start: (view.members.is_far(owner) && view.members.is_up(owner)).then(SlowStart::default),
            rate_limit: TokenBucket::default(),
            hint_bytes: None,
            deleting: BTreeSet::new(),
            unreadable: BTreeSet::new(),
            is_reading: false,
            is_at_end: false,
            needs_another_pass: false,
            delivered: 0,
            undeliverable: 0,
            stranded: None,
            last_progress_at: cx.now.monotonic,
            discard,
        };
        handoff.read_next_page(cx, view);
        handoff
    }

    /// This node's share of the transfer limit, which every other member may be using for the same owner. Zero for none.
    fn bytes_per_second(&self, view: View<'_>) -> u64 {
        let senders = view.members.liveness.up().filter(|&peer| peer != self.owner).count() as u64 + 1;
        if self.discard.is_some() { 0 } else { view.state().limits.bytes_per_second.div_ceil(senders) }
    }

    pub(super) fn read_next_page(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.is_reading = true;
        let owner = self.owner;
        let after = self.cursor.clone();
        let mut limit = cx.page_records(cx.config.handoff_window).min(self.slow_start_space());
        if let rate @ 1.. = self.bytes_per_second(view) {
            // Half a second's worth. The first page shows how large hints are.
            let fitting = self.hint_bytes.map_or(1, |bytes| rate / 2 / bytes.max(1));
            limit = limit.min(usize::try_from(fitting).unwrap_or(usize::MAX)).max(1);
        }
        let query = StoreQuery::Hints { owner, after, limit, partitions: self.partitions };
        cx.query(query, Pending::Handoff(HandoffStep::Page { owner: self.owner }));
    }

    fn slow_start_space(&self) -> usize {
        self.slow_start.as_ref().map_or(usize::MAX, |window| window.space(self.sent.len()))
    }

    /// Whether no read, acknowledgement or deletion is outstanding.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_reading && self.sent.is_empty() && self.deleting.is_empty()
    }

    /// Whether to read the next page now.
    pub(super) fn has_space(&mut self, cx: &Context<'_>, view: View<'_>) -> bool {
        let bytes_per_second = self.bytes_per_second(view);
        let now = cx.now.monotonic;
        let in_flight = self.sent.len() + self.deleting.len();
        let before_page = |pages: usize| cx.config.handoff_window.saturating_mul(pages - 1);
        let local = before_page(PAGES_IN_FLIGHT);
        let max = before_page(PAGES_IN_FLIGHT_MAX);
        !self.is_reading
            && !self.is_at_end
            && self.slow_start_space() > 0
            && self.bytes_sent < self.bytes_in_transit.window(now, BYTES_IN_FLIGHT, BYTES_IN_FLIGHT_MAX)
            && in_flight <= self.records_in_transit.window(now, local, max)
            && self.rate_limit.may_request(now, bytes_per_second)
    }

    /// Delivers a page.
    pub(super) fn page(&mut self, cx: &mut Context<'_>, view: View<'_>, hints: Vec<Hint>) {
        self.is_reading = false;
        self.last_progress_at = cx.now.monotonic;
        self.is_at_end = hints.is_empty();
        self.cursor = hints.last().map(|(row, ..)| row.clone()).or(self.cursor.take());
        let count = hints.len() as u64;
        let mut page_bytes = 0;
        for (row, record, purge_epoch) in hints {
            let Some(record) = record else {
                self.skip_unreadable(cx, view, row);
                continue;
            };
            let (targets, tallies) = match self.disposition(cx, view, &row) {
                Disposition::Delete => {
                    self.forget(cx, view, row, record.hash());
                    continue;
                }
                Disposition::Keep => continue,
                Disposition::Send(targets, tallies) => (targets, tallies),
            };
            let bytes = record.value_bytes();
            self.bytes_sent += bytes;
            let is_rerouted = targets != [as_owner(self.owner)];
            let fallbacks = targets.iter().filter_map(|target| Some((target.node, target.fallback_for?)));
            let fallbacks = fallbacks.collect();
            let epoch = view.placed(&row).epoch;
            let op = cx.ids.operation();
            let encoded = Encoded::of(&record);
            let durability = Durability::Synced;
            let hash = encoded.hash();
            page_bytes += encoded.bytes().len() as u64;
            self.sent.insert(
                op,
                Delivery {
                    row: row.clone(),
                    epoch,
                    hash,
                    bytes,
                    tallies,
                    fallbacks,
                    is_rerouted,
                    sent_at: cx.now.monotonic,
                },
            );
            // This saves the owner from encoding and hashing the record.
            if !is_rerouted && self.owner != cx.me.node {
                let replicate =
                    ReplicateEncoded { op, row, epoch, encoded, durability, purge_epoch, fence: None };
                cx.send(self.owner, Body::ReplicateEncoded(replicate));
                continue;
            }
            let replicate = Replicate {
                op,
                row,
                epoch,
                record,
                fallback_for: None,
                durability,
                refills: false,
                purge_epoch,
                fence: None,
                resent: None,
            };
            for Target { node, fallback_for } in targets {
                self.targets.insert(node);
                self.send(cx, view, node, Replicate { fallback_for, ..replicate.clone() });
            }
        }
        self.rate_limit.spend(page_bytes);
        self.hint_bytes = page_bytes.checked_div(count);
        // With local quorums, a backlog has every write of a site, so even small hints add up.
        if self.hint_bytes.is_some_and(|bytes| bytes <= SMALL_HINT_BYTES)
            && !view.members.is_remote(self.owner)
        {
            self.slow_start = None;
        }
    }

    /// Skips an unreadable hint, and has it repaired from the owners. A mark is deleted anyway. A full hint
    /// is kept until the repair, unless its loss is accepted.
    fn skip_unreadable(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row) {
        cx.corrupt_rows.push(row.clone());
        self.unreadable.insert(row.clone());
        let accepts_loss = view.is_retired(&row) || self.discard.as_ref().is_some_and(Discard::accepts_loss);
        self.submit_delete(cx, view, row, OpKind::DeleteCorruptHint { owner: self.owner, accepts_loss });
    }

    fn disposition(&mut self, cx: &Context<'_>, view: View<'_>, row: &Row) -> Disposition {
        if view.is_retired(row) {
            // The bucket was deleted.
            return Disposition::Delete;
        }
        if let Some(discard) = &mut self.discard {
            if discard.accepts_loss() {
                return Disposition::Delete;
            }
            let confirmers = discard.confirmers(view, row);
            return confirmers.map_or(Disposition::Keep, |(nodes, tallies)| {
                Disposition::Send(nodes.into_iter().map(as_owner).collect(), tallies)
            });
        }
        let leaves = view.state().is_leaving(cx.me.node);
        let (mut tallies, targets) = match route(cx, view, row, self.owner) {
            Route::Keep => return Disposition::Keep,
            Route::Owner => (Tallies::new(&[Nodes::from([self.owner])], |_| 1), vec![as_owner(self.owner)]),
            Route::CurrentOwners if flaw!(cx.config, forgets_hints_of_leavers) => return Disposition::Delete,
            Route::CurrentOwners => {
                let state = view.state();
                let list = if flaw!(cx.config, reroutes_to_any_site) {
                    view.whole_list(row)
                } else {
                    view.handoff_list(row)
                };
                // A cancelled operation must not wait for a down owner, but a leave does so anyway.
                let keeps_all_copies = leaves && !state.is_joining(cx.me.node);
                let needed = |list: &[NodeId]| {
                    let owners = list.iter().filter(|&&owner| keeps_all_copies && !state.is_lost(owner));
                    let owners = u8::try_from(owners.count()).unwrap_or(u8::MAX);
                    state.handoff_quorum(list, row.bucket()).max(owners)
                };
                let mut targets = if leaves {
                    leaver_targets(view, &list, cx.me.node)
                } else {
                    list.holders.iter().copied().map(as_owner).collect()
                };
                targets.extend(
                    list.remote.iter().copied().filter(|&node| view.members.is_up(node)).map(as_owner),
                );
                (Tallies::new(&list.lists, needed), targets)
            }
        };
        for target in &targets {
            tallies.await_node(target.node, target.fallback_for.unwrap_or(target.node));
        }
        let is_undeliverable = leaves && tallies.verdict() == Verdict::Lost;
        // Sending it would stall this pass, and with it the owner's catch-up. A later pass sends it.
        let is_stranded = self.stranded.is_some()
            && !view.is_holder(row, self.owner)
            && !can_reach_quorum(view, &targets, &tallies)
            && !flaw!(cx.config, awaits_stranded_hints);
        self.undeliverable += u64::from(is_undeliverable);
        self.stranded = self.stranded.map(|count| count + u64::from(is_stranded));
        if is_undeliverable || is_stranded { Disposition::Keep } else { Disposition::Send(targets, tallies) }
    }

    fn send(&self, cx: &mut Context<'_>, view: View<'_>, target: NodeId, replicate: Replicate) {
        if target == cx.me.node {
            let Replicate { op, row, record, purge_epoch, .. } = replicate;
            let merge = view.synced(row, OpKind::Merge { record, purge_epoch });
            return cx.update_row(merge, Pending::Handoff(HandoffStep::Merge { owner: self.owner, op }));
        }
        cx.send(target, Body::Replicate(replicate));
    }

    /// Handles a hint that was rejected for its purge epoch, and returns its row. The next pass resends it.
    pub(super) fn outdated(&mut self, now: Instant, op: OpId) -> Option<Row> {
        self.last_progress_at = now;
        if self.discard.is_some() {
            // Leave it in `sent`, so that it is reported as remaining.
            return self.sent.get(&op).map(|delivery| delivery.row.clone());
        }
        self.needs_another_pass = true;
        self.take_sent(op).map(|delivery| delivery.row)
    }

    /// Leaves the hints to the next pass that no longer have the right targets. They would be rejected or ignored, and
    /// this pass would wait for its timeout.
    pub(super) fn metadata_changed(&mut self, view: View<'_>) {
        if self.discard.is_some() {
            return;
        }
        self.stranded = self.stranded.and(Some(0));
        let is_misrouted = |delivery: &Delivery| {
            view.placed(&delivery.row).epoch != delivery.epoch
                || (!delivery.is_rerouted && view.state().is_lost(self.owner))
        };
        let misrouted = self.sent.iter().filter(|(_, delivery)| is_misrouted(delivery));
        for op in misrouted.map(|(&op, _)| op).collect::<Vec<_>>() {
            self.take_sent(op);
            self.needs_another_pass = true;
        }
    }

    fn take_sent(&mut self, op: OpId) -> Option<Delivery> {
        self.sent.remove(&op).inspect(|delivery| self.bytes_sent -= delivery.bytes)
    }

    /// Whether this handoff uses the link to a node.
    pub(super) fn sends_to(&self, node: NodeId) -> bool {
        node == self.owner || self.targets.contains(&node)
    }

    /// Whether `op` belongs to this handoff.
    pub(super) fn is_delivering(&self, op: OpId) -> bool {
        self.sent.contains_key(&op)
    }

    /// Counts an acknowledgement. At the quorum, deletes the hint unless it has changed since it was sent
    /// (rule P8).
    pub(super) fn confirmed(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, op: OpId) {
        let Some(delivery) = self.sent.get_mut(&op) else { return };
        self.last_progress_at = cx.now.monotonic;
        delivery.tallies.count(from, delivery.fallbacks.get(&from).copied().unwrap_or(from));
        if delivery.tallies.verdict() != Verdict::Reached {
            return;
        }
        if let Some(Delivery { row, hash, bytes, is_rerouted, sent_at, .. }) = self.take_sent(op) {
            if let Some(window) = &mut self.slow_start {
                window.acknowledged(cx.now.monotonic.since_ms(sent_at), self.sent.len());
            }
            let round_trip_ms = view.members.round_trip_ms(from);
            self.records_in_transit.completed(self.last_progress_at, round_trip_ms, 1);
            self.bytes_in_transit.completed(self.last_progress_at, round_trip_ms, bytes);
            self.delivered += 1;
            cx.counters.hints_rerouted += u64::from(is_rerouted);
            self.forget(cx, view, row, hash);
        }
    }

    /// Handles a completed conditional delete. `is_gone` is false if the hint was kept.
    pub(super) fn forgotten(&mut self, row: &Row, is_gone: bool) {
        self.deleting.remove(row);
        if is_gone {
            self.unreadable.remove(row);
        }
        if is_gone && let Some(discard) = &mut self.discard {
            discard.forgot();
        }
    }

    pub(super) fn discard(&self) -> Option<&Discard> {
        self.discard.as_ref()
    }

    /// Ends the handoff, and returns the result if it was a drop. `reason` explains an early end.
    pub(super) fn finish(self, now: Now, reason: Option<&str>) -> Option<Discard> {
        let left = self.sent.len() + self.deleting.union(&self.unreadable).count();
        let unreadable = "some hints are corrupt and can only be dropped by accepting their loss";
        let reason = reason.or((!self.unreadable.is_empty()).then_some(unreadable));
        self.discard.map(|mut discard| {
            discard.end(now, left, reason);
            discard
        })
    }

    fn forget(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, hash: RecordHash) {
        self.submit_delete(cx, view, row, OpKind::DeleteHint { owner: self.owner, hash });
    }

    fn submit_delete(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, kind: OpKind) {
        self.deleting.insert(row.clone());
        let owner = self.owner;
        cx.update_row(view.synced(row.clone(), kind), Pending::Handoff(HandoffStep::Delete { owner, row }));
    }
}

fn as_owner(node: NodeId) -> Target {
    Target { node, fallback_for: None }
}

/// Whether the targets that are not down make a quorum.
fn can_reach_quorum(view: View<'_>, targets: &[Target], tallies: &Tallies) -> bool {
    let mut tallies = tallies.clone();
    for target in targets {
        if view.members.is_not_down(target.node) && !view.state().is_lost(target.node) {
            tallies.count(target.node, target.fallback_for.unwrap_or(target.node));
        }
    }
    tallies.verdict() == Verdict::Reached
}

/// The targets for a leaving node's hint: the owners, with a fallback for each that is down or full.
fn leaver_targets(view: View<'_>, list: &PreferenceList, me: NodeId) -> Vec<Target> {
    let state = view.state();
    let members = view.members;
    let takes = |node: NodeId| {
        let is_owner = list.holders.contains(&node);
        members.is_not_down(node)
            && !members.is_disk_full(node)
            && (is_owner
                || node != me && members.is_up(node) && !members.is_remote(node) && !state.is_leaving(node))
    };
    let mut targets =
        list.sloppy_targets(&list.holders, &state.ring, takes, |owner, node| view.fallback_rank(owner, node));
    // A full owner still confirms a record that it has.
    let is_full = |&owner: &NodeId| members.is_not_down(owner) && members.is_disk_full(owner);
    targets.extend(list.holders.iter().copied().filter(is_full).map(as_owner));
    targets
}

fn route(cx: &Context<'_>, view: View<'_>, row: &Row, owner: NodeId) -> Route {
    let state = view.state();
    let is_holder = view.is_holder(row, owner) && !state.is_lost(owner);
    // A leaving node keeps hints for an unreachable or full owner as long as it holds the row itself.
    let cannot_keep = state.is_leaving(cx.me.node) && !view.is_holder(row, cx.me.node);
    if is_holder && view.members.is_up(owner) && !(cannot_keep && view.members.is_disk_full(owner)) {
        return Route::Owner;
    }
    if !is_holder || cannot_keep { Route::CurrentOwners } else { Route::Keep }
}
