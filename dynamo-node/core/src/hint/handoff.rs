//! Delivers the hints for one node in pages, and deletes them once acknowledged.
//!
//! If the target no longer owns the key, or this node is leaving and cannot wait, the record goes to all
//! current owners and needs W durable acknowledgements (rule P8). A leaving node uses fallbacks for
//! unreachable owners, as a put does.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::level::Durability;
use shared::token::Partitions;
use shared::wire::Protocol;
use smallvec::smallvec;

use super::discard::Discard;
use crate::context::Context;
use crate::ids::OpId;
use crate::in_transit::InTransit;
use crate::message::{Body, Replicate, ReplicateEncoded};
use crate::pending::{HandoffStep, Pending};
use crate::record::{Encoded, RecordHash};
use crate::ring::preference::{PreferenceList, Target};
use crate::row::Row;
use crate::store::{Hint, OpKind, Query};
use crate::tally::{Tallies, Verdict};
use crate::time::{Instant, Now};
use crate::view::View;

/// How many pages may be on their way, so that reading, sending and syncing overlap. A distant link adds what it
/// holds, up to the maximum.
const PAGES_IN_FLIGHT: usize = 4;
const PAGES_IN_FLIGHT_MAX: usize = 64;

/// No further page is read while so many bytes are unconfirmed. The maximum is the window of a QUIC stream.
const BYTES_IN_FLIGHT: usize = 2 << 20;
const BYTES_IN_FLIGHT_MAX: usize = 8 << 20;

/// One record on its way.
#[derive(Debug)]
struct Delivery {
    row: Row,
    hash: RecordHash,
    bytes: usize,
    tallies: Tallies,
    /// Who was sent it to keep it for another, and for whom.
    wards: BTreeMap<NodeId, NodeId>,
    is_rerouted: bool,
}

/// Where a record is to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Route {
    /// To the owner that it was kept for.
    Home,
    /// To whoever owns the row now.
    PresentOwners,
    /// Nowhere yet: its owner is away.
    Stays,
}

/// What becomes of a record.
#[derive(Debug)]
enum Destined {
    /// These have to sync it, and then it is forgotten.
    For(Vec<Target>, Tallies),
    /// Nobody wants it.
    Forgotten,
    /// It stays here.
    Stays,
}

/// One delivery under way.
#[derive(Debug)]
pub(super) struct Handoff {
    owner: NodeId,
    partitions: Partitions,
    /// Read on after this row: a queue that is taken from its front keeps a cursor, or it walks over its own deletions.
    cursor: Option<Row>,
    /// Sent, not yet confirmed.
    sent: BTreeMap<OpId, Delivery>,
    /// How many bytes their values have.
    pub(super) bytes_sent: usize,
    records_in_transit: InTransit,
    bytes_in_transit: InTransit,
    /// Confirmed, or not to be read, and not yet forgotten.
    forgetting: BTreeSet<Row>,
    /// Those that could not be read, and are not known to be gone.
    unreadable: BTreeSet<Row>,
    is_reading: bool,
    /// Nothing was kept after the cursor when it was last read.
    pub(super) is_at_end: bool,
    /// Whether something was sent that was read too early, and has to go once more.
    pub(super) met_outdated: bool,
    /// How many were confirmed.
    pub(super) delivered: u64,
    /// How many stay although this node is to go, since too few others could take them.
    pub(super) untaken: u64,
    /// When anything last moved.
    pub(super) moved: Instant,
    /// `Some`: what is kept is given up, rather than brought home.
    discard: Option<Discard>,
}

impl Handoff {
    /// Begins by reading the first page.
    pub(super) fn new(
        owner: NodeId,
        partitions: Partitions,
        discard: Option<Discard>,
        cx: &mut Context<'_>,
    ) -> Self {
        let mut handoff = Self {
            owner,
            partitions,
            cursor: None,
            sent: BTreeMap::new(),
            bytes_sent: 0,
            records_in_transit: InTransit::default(),
            bytes_in_transit: InTransit::default(),
            forgetting: BTreeSet::new(),
            unreadable: BTreeSet::new(),
            is_reading: false,
            is_at_end: false,
            met_outdated: false,
            delivered: 0,
            untaken: 0,
            moved: cx.now.monotonic,
            discard,
        };
        handoff.read_on(cx);
        handoff
    }

    /// Reads the next page.
    pub(super) fn read_on(&mut self, cx: &mut Context<'_>) {
        self.is_reading = true;
        let (owner, after, limit) =
            (self.owner, self.cursor.clone(), cx.page_records(cx.config.handoff_window));
        let query = Query::Hints { owner, after, limit, partitions: self.partitions };
        cx.query(query, Pending::Handoff(HandoffStep::Page { owner: self.owner }));
    }

    /// Whether nothing is awaited.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_reading && self.sent.is_empty() && self.forgetting.is_empty()
    }

    /// Whether to read the next page now.
    pub(super) fn has_space(&mut self, cx: &Context<'_>) -> bool {
        let (now, in_flight) = (cx.now.monotonic, self.sent.len() + self.forgetting.len());
        let before_page = |pages: usize| cx.config.handoff_window.saturating_mul(pages - 1);
        let (local, max) = (before_page(PAGES_IN_FLIGHT), before_page(PAGES_IN_FLIGHT_MAX));
        !self.is_reading
            && !self.is_at_end
            && self.bytes_sent < self.bytes_in_transit.window(now, BYTES_IN_FLIGHT, BYTES_IN_FLIGHT_MAX)
            && in_flight <= self.records_in_transit.window(now, local, max)
    }

    /// Delivers a page.
    pub(super) fn page(&mut self, cx: &mut Context<'_>, view: View<'_>, hints: Vec<Hint>) {
        self.is_reading = false;
        self.moved = cx.now.monotonic;
        self.is_at_end = hints.is_empty();
        self.cursor = hints.last().map(|(row, ..)| row.clone()).or(self.cursor.take());
        for (row, record, stamped) in hints {
            let Some(record) = record else {
                self.pass_over(cx, view, row);
                continue;
            };
            let (targets, tallies) = match self.destined(cx, view, &row) {
                Destined::Forgotten => {
                    self.forget(cx, view, row, record.hash());
                    continue;
                }
                Destined::Stays => continue,
                Destined::For(targets, tallies) => (targets, tallies),
            };
            let bytes = record.value_bytes();
            self.bytes_sent += bytes;
            let is_rerouted = targets != [as_owner(self.owner)];
            let wards = targets.iter().filter_map(|target| Some((target.node, target.stands_in_for?)));
            let wards = wards.collect();
            let epoch = view.placed(&row).epoch;
            let op = cx.ids.operation();
            let (encoded, durability) = (Encoded::of(&record), Durability::Synced);
            let hash = encoded.hash();
            self.sent.insert(op, Delivery { row: row.clone(), hash, bytes, tallies, wards, is_rerouted });
            // This spares the owner encoding and hashing it. Release 0.1 takes no record in this form.
            if !is_rerouted && self.owner != cx.me.node && view.state().protocol > Protocol::FIRST {
                let replicate = ReplicateEncoded { op, row, epoch, encoded, durability, stamped };
                cx.send(self.owner, Body::ReplicateEncoded(replicate));
                continue;
            }
            let replicate = Replicate {
                op,
                row,
                epoch,
                record,
                stands_in_for: None,
                durability,
                refills: false,
                stamped,
            };
            for Target { node, stands_in_for } in targets {
                self.send(cx, view, node, Replicate { stands_in_for, ..replicate.clone() });
            }
        }
    }

    /// What cannot be read cannot go home, and is refilled from the owners. A mark goes all the same; a record stays until then, unless
    /// its loss is accepted.
    fn pass_over(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row) {
        cx.damaged.push(row.clone());
        self.unreadable.insert(row.clone());
        let accepts_loss = view.is_retired(&row) || self.discard.as_ref().is_some_and(Discard::accepts_loss);
        self.forget_by(cx, view, row, OpKind::ForgetUnreadable { owner: self.owner, accepts_loss });
    }

    /// What becomes of one row.
    fn destined(&mut self, cx: &Context<'_>, view: View<'_>, row: &Row) -> Destined {
        if view.is_retired(row) {
            // Its bucket was deleted: there is nobody to take it in.
            return Destined::Forgotten;
        }
        if let Some(discard) = &mut self.discard {
            if discard.accepts_loss() {
                return Destined::Forgotten;
            }
            let confirmers = discard.confirmers(view, row);
            return confirmers.map_or(Destined::Stays, |(nodes, tallies)| {
                Destined::For(nodes.into_iter().map(as_owner).collect(), tallies)
            });
        }
        let leaves = view.state().is_leaving(cx.me.node);
        let (mut tallies, targets) = match route(cx, view, row, self.owner) {
            Route::Stays => return Destined::Stays,
            Route::Home => (Tallies::new(&[smallvec![self.owner]], |_| 1, false), vec![as_owner(self.owner)]),
            Route::PresentOwners if cx.config.flaws.forgets_hints_of_leavers => return Destined::Forgotten,
            Route::PresentOwners => {
                let (state, list) = (view.state(), view.preference_list(row));
                let needed = |list: &[NodeId]| state.handoff_quorum(list, row.bucket());
                let targets = if leaves {
                    takers(view, &list, cx.me.node)
                } else {
                    list.holders.iter().copied().map(as_owner).collect()
                };
                (Tallies::new(&list.lists, needed, false), targets)
            }
        };
        for target in &targets {
            tallies.await_node(target.node, target.stands_in_for.unwrap_or(target.node));
        }
        if leaves && tallies.verdict() == Verdict::Lost {
            self.untaken += 1;
            return Destined::Stays;
        }
        Destined::For(targets, tallies)
    }

    fn send(&self, cx: &mut Context<'_>, view: View<'_>, target: NodeId, replicate: Replicate) {
        if target == cx.me.node {
            let Replicate { op, row, record, stamped, .. } = replicate;
            let merge = view.synced(row, OpKind::Merge { record, stamped });
            return cx.lane(merge, Pending::Handoff(HandoffStep::Merge { owner: self.owner, op }));
        }
        cx.send(target, Body::Replicate(replicate));
    }

    /// What was sent was read too early for a reaping: it is found again by the next delivery. Gives its row.
    pub(super) fn outdated(&mut self, now: Instant, op: OpId) -> Option<Row> {
        self.moved = now;
        if self.discard.is_some() {
            // It counts as left.
            return self.sent.get(&op).map(|delivery| delivery.row.clone());
        }
        self.met_outdated = true;
        self.take_sent(op).map(|delivery| delivery.row)
    }

    fn take_sent(&mut self, op: OpId) -> Option<Delivery> {
        self.sent.remove(&op).inspect(|delivery| self.bytes_sent -= delivery.bytes)
    }

    /// Whether an operation is one of this delivery.
    pub(super) fn is_delivering(&self, op: OpId) -> bool {
        self.sent.contains_key(&op)
    }

    /// A node has synced it: when enough have, it is forgotten here, if it is still what was sent (rule P8).
    pub(super) fn confirmed(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, op: OpId) {
        let Some(delivery) = self.sent.get_mut(&op) else { return };
        self.moved = cx.now.monotonic;
        delivery.tallies.count(from, delivery.wards.get(&from).copied().unwrap_or(from));
        if delivery.tallies.verdict() != Verdict::Reached {
            return;
        }
        if let Some(Delivery { row, hash, bytes, is_rerouted, .. }) = self.take_sent(op) {
            let round_trip_ms = view.members.round_trip_ms(from);
            self.records_in_transit.completed(self.moved, round_trip_ms, 1);
            self.bytes_in_transit.completed(self.moved, round_trip_ms, bytes);
            self.delivered += 1;
            cx.counters.hints_rerouted += u64::from(is_rerouted);
            self.forget(cx, view, row, hash);
        }
    }

    /// The store has dealt with it: it was forgotten, or something newer stays.
    pub(super) fn forgotten(&mut self, row: &Row, is_gone: bool) {
        self.forgetting.remove(row);
        if is_gone {
            self.unreadable.remove(row);
        }
        if let Some(discard) = self.discard.as_mut().filter(|_| is_gone) {
            discard.forgot();
        }
    }

    /// What is given up, if that is what this is.
    pub(super) fn discard(&self) -> Option<&Discard> {
        self.discard.as_ref()
    }

    /// It is over. `reason`: why it is before everything was looked at.
    pub(super) fn into_given_up(self, now: Now, reason: Option<&str>) -> Option<Discard> {
        let left = self.sent.len() + self.forgetting.union(&self.unreadable).count();
        let unreadable = "some hints are corrupt and can only be dropped by accepting their loss";
        let reason = reason.or((!self.unreadable.is_empty()).then_some(unreadable));
        self.discard.map(|mut discard| {
            discard.end(now, left, reason);
            discard
        })
    }

    fn forget(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, hash: RecordHash) {
        self.forget_by(cx, view, row, OpKind::ForgetIf { owner: self.owner, hash });
    }

    fn forget_by(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, kind: OpKind) {
        self.forgetting.insert(row.clone());
        let owner = self.owner;
        cx.lane(view.synced(row.clone(), kind), Pending::Handoff(HandoffStep::Forget { owner, row }));
    }
}

/// A node that is to take a record as its owner.
fn as_owner(node: NodeId) -> Target {
    Target { node, stands_in_for: None }
}

/// Who can take a record from a node that leaves: the owners, and for each that is down somebody who keeps it for that one.
fn takers(view: View<'_>, list: &PreferenceList, me: NodeId) -> Vec<Target> {
    let (state, members) = (view.state(), view.members);
    let takes = |node: NodeId| {
        let is_owner = list.holders.contains(&node);
        members.is_not_down(node)
            && (is_owner || node != me && members.is_up(node) && !state.is_leaving(node))
    };
    list.sloppy_targets(&list.holders, &state.ring, takes, |node| members.is_draining(node))
}

fn route(cx: &Context<'_>, view: View<'_>, row: &Row, owner: NodeId) -> Route {
    let state = view.state();
    let is_holder = view.is_holder(row, owner) && !state.is_lost(owner);
    if is_holder && view.members.is_up(owner) {
        return Route::Home;
    }
    // Who leaves keeps what is for an owner that is away as long as it can: while it holds the row itself.
    let cannot_keep = state.is_leaving(cx.me.node) && !view.is_holder(row, cx.me.node);
    if !is_holder || cannot_keep { Route::PresentOwners } else { Route::Stays }
}
