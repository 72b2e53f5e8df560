//! A shard runs the gets and puts of some partitions, optionally on its own thread.
//!
//! It mutates only itself and reads the rest of the node. Updates for the node go into a report, which the
//! node applies before its next input. So running shards in parallel is equivalent to running them in
//! sequence.

use std::collections::{BTreeMap, VecDeque};

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::rpc::Request;
use dynamo_types::wire::status::Counters;

use super::held::{HeldRequest, HeldRequests};
use super::{Caller, Context, Coordinator, Effects, Failure, Node, Now, view};
use crate::context::{Background, Deferred};
use crate::coordinator::deadline::{deduct_transit, left_ms};
use crate::coordinator::timing::micros_between;
use crate::entropy::Entropy;
use crate::fence::Access;
use crate::ids::{CallId, Ids, ShardId, Ticket};
use crate::interface::input::{Input, Intake};
use crate::interface::message::{Body, Envelope};
use crate::interface::pending::{Pending, PendingTable, ReplicaStep};
use crate::metadata_sync::acceptor;
use crate::record::row::Row;
use crate::replica;
use crate::store::{Outcome, StoreFailure};
use crate::time::Instant;
use crate::view::View;

/// The operations in flight for a subset of the partitions.
#[derive(Debug)]
pub struct Shard {
    pub(super) coordinator: Coordinator,
    pub(super) pending: PendingTable,
    pub(super) held: HeldRequests,
    ids: Ids,
    local_messages: VecDeque<Body>,
    report: Report,
}

/// A shard's updates that the node has not applied yet.
#[derive(Debug, Default)]
struct Report {
    is_new: bool,
    counters: Counters,
    corrupt_rows: Vec<Row>,
    deferred: Deferred,
    /// When each member was last seen.
    last_seen: BTreeMap<NodeId, Instant>,
    /// The latencies of requests and of their store operations, in microseconds.
    latencies: Vec<u64>,
    /// Whether a put may have left a hint that the last count missed.
    recounts_hints: bool,
}

impl Shard {
    pub(super) fn new(incarnation: u64, id: ShardId) -> Self {
        Self {
            coordinator: Coordinator::default(),
            pending: PendingTable::default(),
            held: HeldRequests::default(),
            ids: Ids::for_shard(incarnation, id),
            local_messages: VecDeque::new(),
            report: Report::default(),
        }
    }

    /// When the shard needs its next [`Input::Tick`].
    pub fn deadline(&self) -> Option<Instant> {
        self.coordinator.deadline()
    }

    /// Whether the shard's report needs prompt handling by the node.
    pub fn needs_attention(&self) -> bool {
        !self.report.corrupt_rows.is_empty()
    }

    /// Handles a tick, or an input that [`Input::shard`] assigns to this shard. An input that needs exclusive
    /// access to the node is returned unchanged, for [`Node::handle`].
    pub fn handle(
        &mut self,
        node: &Node,
        entropy: &mut Entropy,
        now: Now,
        input: Input,
        effects: &mut Effects,
    ) -> Option<Input> {
        let mut scope = ShardScope { shard: self, node, entropy, now, effects };
        match input {
            Input::Client(call, request) => scope.client(call, request, Intake::Limited),
            Input::Request(call, request, intake) => scope.client(call, request, intake),
            Input::Peer(envelope) if node.is_routine(&envelope) => {
                let Envelope { from, body, .. } = envelope;
                scope.shard.report.last_seen.insert(from, now.monotonic);
                scope.on_message(from, body);
            }
            Input::Applied(ticket, outcome) => scope.applied(ticket, outcome),
            Input::Synced(ticket, durability) => scope.synced(ticket, durability),
            Input::Tick => scope.run(|coordinator, cx, view| {
                if let Some(view) = view {
                    coordinator.tick(cx, view);
                }
            }),
            input => return Some(input),
        }
        None
    }
}

/// A shard with everything that it borrows to handle one input.
pub(super) struct ShardScope<'a> {
    shard: &'a mut Shard,
    node: &'a Node,
    entropy: &'a mut Entropy,
    now: Now,
    effects: &'a mut Effects,
}

impl ShardScope<'_> {
    /// Runs a coordinator or replica handler, then delivers the messages that it sent to this node.
    #[inline]
    pub(super) fn run(&mut self, handler: impl FnOnce(&mut Coordinator, &mut Context<'_>, Option<View<'_>>)) {
        let Shard { coordinator, pending, ids, local_messages, report, .. } = &mut *self.shard;
        let node = self.node;
        report.is_new = true;
        let mut cx = Context {
            now: self.now,
            cluster_time: node.cluster_time(self.now),
            me: &node.me,
            boot: node.boot,
            version_id: node.base.map(|base| base.version_id),
            farthest_ms: node.members.farthest_ms(),
            quorum_rtt_ms: node.members.quorum_rtt_ms(),
            has_local_quorums: node.metadata.as_ref().is_some_and(|metadata| metadata.state.local_quorums),
            cluster_protocol: node.metadata.as_ref().map_or_default(|metadata| metadata.state.protocol),
            is_draining: node.members.is_draining(node.me.node),
            config: &node.config,
            ids,
            entropy: self.entropy,
            pending,
            background: Background::Deferred(&mut report.deferred),
            counters: &mut report.counters,
            effects: self.effects,
            local_messages,
            corrupt_rows: &mut report.corrupt_rows,
        };
        let view = view!(node);
        let mut mark = cx.mark();
        handler(coordinator, &mut cx, view);
        while let Some(view) = view {
            coordinator.pass_turns(&mut cx, view);
            coordinator.release_answered(&cx, mark);
            mark = cx.mark();
            if coordinator.admit_next(&mut cx, view) {
                continue;
            }
            let Some(body) = cx.local_messages.pop_front() else { break };
            let body = match body {
                Body::AskVersion(op) => {
                    Body::Version((op, acceptor::known_version(&node.durable_state, view.base)))
                }
                body => body,
            };
            on_message(coordinator, &mut cx, view, node.me.node, body);
        }
        while let Some(took_us) = self.shard.coordinator.answered_us.pop() {
            self.record_latency(took_us);
        }
    }

    fn client(&mut self, call: CallId, request: Request, intake: Intake) {
        if self.node.is_checking_membership() && self.shard.held.accepts(&self.node.config, &request) {
            self.shard.held.push(HeldRequest { call, request, intake, arrived: self.now.monotonic });
        } else {
            self.begin(call, request, intake);
        }
    }

    /// Begins or refuses the held requests that are due. Their timeouts have run in the meantime.
    pub(super) fn resume_held(&mut self) {
        for mut held in self.shard.held.take_due(self.now.monotonic, self.node.is_checking_membership()) {
            let deadline = held.arrived.plus_ms(held.request.timeout_ms.into());
            self.run(|_, cx, view| {
                held.request.shorten_to(view.map_or(0, |view| left_ms(cx, view, held.arrived, deadline)));
            });
            self.begin(held.call, held.request, held.intake);
        }
    }

    fn begin(&mut self, call: CallId, request: Request, intake: Intake) {
        let caller = Caller::Client(call);
        let node = self.node;
        self.run(|coordinator, cx, view| {
            let Some(view) = view else {
                let failure = match node.upgrade_refusal() {
                    Some(reason) => Failure::AwaitingUpgrade { reason },
                    None if node.has_left => Failure::Left { node: cx.name() },
                    None => Failure::Waiting { node: cx.name() },
                };
                return cx.answer(caller, 0, Err(failure));
            };
            coordinator.begin(cx, view, caller, request, intake);
        });
    }

    /// Handles a member's request for a row, or its response to one of this shard's operations.
    pub(super) fn on_message(&mut self, from: NodeId, body: Body) {
        self.run(|coordinator, cx, view| {
            if let Some(view) = view {
                on_message(coordinator, cx, view, from, body);
            }
        });
    }

    fn applied(&mut self, ticket: Ticket, outcome: Outcome) {
        // The acknowledgement reports it after the sync.
        if let Outcome::Row(write_result) = &outcome
            && let Some(Pending::Replica(ReplicaStep::Store { outranked_by, replaced, .. })) =
                self.shard.pending.get_mut(ticket)
        {
            *outranked_by = write_result.outranked_by;
            let record = write_result.record.as_ref();
            replaced.take_if(|put| record.is_none_or(|record| !record.superseded.contains(*put)));
        }
        let is_read = matches!(outcome, Outcome::Query(_));
        // A write stays pending until it is synced, and reports its duration then.
        let (pending, disk_us) = if is_read {
            self.take_pending(ticket)
        } else {
            (self.shard.pending.get_mut(ticket).cloned(), 0)
        };
        let node = self.node;
        // A put may have stored a hint after the last count.
        self.shard.report.recounts_hints |= !is_read
            && matches!(pending, Some(Pending::Coordinator(_)))
            && view!(node).is_some_and(|view| view.state().is_leaving(node.me.node));
        self.run(|coordinator, cx, view| match (pending, view) {
            (Some(Pending::Coordinator(op)), Some(view)) => coordinator.applied(cx, view, op, outcome),
            (Some(Pending::Acceptor(step)), Some(view)) => {
                let vote = replica::acceptor::applied(cx, view, &step, outcome, disk_us);
                if let Some(Pending::Acceptor(step)) = cx.pending.get_mut(ticket) {
                    step.unsynced = vote;
                }
            }
            (Some(Pending::Scan(step)), Some(view)) => replica::scan::applied(cx, view, step, outcome),
            (Some(Pending::Replica(step)), Some(view)) => replica::applied(cx, view, &step, outcome, disk_us),
            _ => {}
        });
    }

    fn synced(&mut self, ticket: Ticket, durability: Durability) {
        let (pending, disk_us) = self.take_pending(ticket);
        let access = pending.as_ref().and_then(Access::of_write);
        self.run(|coordinator, cx, view| match (pending, view) {
            (_, Some(view))
                if let Some(access) = access
                    && let Some(rejection) = coordinator.promises.rejection(cx, view, access) =>
            {
                cx.send(access.coordinator, rejection);
            }
            (Some(Pending::Coordinator(op)), Some(view)) => coordinator.synced(cx, view, op, durability),
            (Some(Pending::Acceptor(step)), Some(view)) => {
                replica::acceptor::synced(cx, view, *step, disk_us);
            }
            (Some(Pending::Replica(step)), Some(view)) => {
                replica::synced(cx, view, &step, durability, disk_us);
            }
            _ => {}
        });
    }

    /// Handles a failed store operation. Returns whether it was still pending.
    pub(super) fn failed(&mut self, ticket: Ticket, failure: StoreFailure) -> bool {
        let (Some(pending), disk_us) = self.take_pending(ticket) else { return false };
        self.run(|coordinator, cx, view| match (pending, view) {
            (Pending::Coordinator(op), Some(view)) => coordinator.failed(cx, view, op, failure),
            (Pending::Acceptor(step), _) => replica::acceptor::failed(cx, &step, failure, disk_us),
            (Pending::Scan(step), _) => replica::scan::failed(cx, &step, &failure),
            (Pending::Replica(step), view) => {
                if let (ReplicaStep::Read { row, .. }, StoreFailure::Corrupt(_), Some(view)) =
                    (&step, &failure, view)
                {
                    coordinator.damaged(cx, view, row);
                }
                replica::failed(cx, &step, &failure, disk_us);
            }
            _ => {}
        });
        true
    }

    /// Whether a store operation is another node's write to this one as an owner.
    pub(super) fn is_replication(&mut self, ticket: Ticket) -> bool {
        let pending = self.shard.pending.get_mut(ticket);
        matches!(pending, Some(Pending::Replica(ReplicaStep::Store { fallback_for: None, .. })))
    }

    /// Removes a finished store operation, records its latency, and returns its continuation and its duration in microseconds.
    fn take_pending(&mut self, ticket: Ticket) -> (Option<Pending>, u32) {
        let Some((pending, since)) = self.shard.pending.remove(ticket) else { return (None, 0) };
        let is_poll = match pending {
            Pending::Coordinator(op) => self.shard.coordinator.is_poll(op),
            Pending::Replica(ReplicaStep::Read { is_poll, .. }) => is_poll,
            _ => false,
        };
        if !is_poll {
            self.record_latency(self.now.monotonic.0.saturating_sub(since.0));
        }
        (Some(pending), micros_between(since, self.now.monotonic))
    }

    /// Records a latency sample for admission control.
    fn record_latency(&mut self, took_us: u64) {
        self.shard.report.latencies.push(took_us);
    }
}

fn on_message(coordinator: &mut Coordinator, cx: &mut Context<'_>, view: View<'_>, from: NodeId, body: Body) {
    if let Some(access) = Access::of_request(from, &body)
        && let Some(rejection) = coordinator.promises.admit(cx, view, access)
    {
        return cx.send(from, rejection);
    }
    match body {
        Body::Replicate(message) => replica::store(cx, view, from, message),
        Body::ReplicateEncoded(message) => replica::store_encoded(cx, view, from, message),
        Body::Read { op, row, epoch, known, is_poll, wants_digest, known_leaf, .. } => {
            replica::read(
                cx,
                view,
                from,
                replica::ReadRequest { op, row, epoch, known, is_poll, wants_digest, known_leaf },
            );
        }
        Body::AskVote(request) => replica::acceptor::ask(cx, view, from, *request),
        Body::Scan(message) => replica::scan::read(cx, view, from, *message),
        Body::Forward { op, mut request, sent_us } => {
            deduct_transit(cx, view, from, sent_us, &mut request);
            coordinator.begin(cx, view, Caller::Node(from, op), *request, Intake::Limited);
        }
        body => coordinator.on_message(cx, view, from, body),
    }
}

impl Node {
    /// Takes the shards out so that they can run in parallel. They must be returned before the node handles
    /// another input.
    pub fn lend_shards(&mut self) -> Vec<Shard> {
        std::mem::take(&mut self.shards)
    }

    /// Returns the shards taken by [`Self::lend_shards`], in the same order.
    pub fn return_shards(&mut self, shards: Vec<Shard>) {
        assert_eq!(shards.len(), self.config.shards.get(), "every shard comes back");
        self.shards = shards;
    }

    /// Passes an input to its shard. Returns it if it has no shard, or needs exclusive access to the node.
    pub(super) fn dispatch_to_shard(
        &mut self,
        now: Now,
        input: Input,
        effects: &mut Effects,
    ) -> Option<Input> {
        let Some(id) = input.shard(self.config.shards) else { return Some(input) };
        let mut shards = self.lend_shards();
        let mut entropy = self.entropy.clone();
        let remaining = match shards.get_mut(id.index()) {
            Some(shard) => shard.handle(self, &mut entropy, now, input, effects),
            None => Some(input),
        };
        self.shards = shards;
        self.entropy = entropy;
        remaining
    }

    /// Runs `work` in one shard, then applies the shards' reports.
    pub(super) fn in_shard(
        &mut self,
        id: ShardId,
        now: Now,
        effects: &mut Effects,
        work: impl FnOnce(ShardScope<'_>),
    ) {
        let mut shards = self.lend_shards();
        let mut entropy = self.entropy.clone();
        if let Some(shard) = shards.get_mut(id.index()) {
            work(ShardScope { shard, node: self, entropy: &mut entropy, now, effects });
        }
        self.shards = shards;
        self.entropy = entropy;
        self.take_reports(now);
    }

    /// Calls a handler on every shard's coordinator, if this node is a member.
    pub(super) fn for_each_coordinator(
        &mut self,
        now: Now,
        effects: &mut Effects,
        handler: &dyn Fn(&mut Coordinator, &mut Context<'_>, View<'_>),
    ) {
        for id in self.config.shards.ids() {
            self.in_shard(id, now, effects, |mut scope| {
                scope.run(|coordinator, cx, view| {
                    view.into_iter().for_each(|view| handler(coordinator, cx, view));
                });
            });
        }
    }

    /// Applies and clears the shards' reports.
    pub(super) fn take_reports(&mut self, now: Now) {
        for report in self.shards.iter_mut().map(|shard| &mut shard.report).filter(|report| report.is_new) {
            let Report { is_new, counters, corrupt_rows, deferred, last_seen, latencies, recounts_hints } =
                report;
            *is_new = false;
            self.counters = self.counters.plus(&std::mem::take(counters));
            self.corrupt_rows.append(corrupt_rows);
            if std::mem::take(&mut deferred.is_urgent) {
                self.admission.lift_throttle(now.monotonic);
            }
            for (ticket, pending) in deferred.work.drain(..) {
                self.pending.insert(ticket, pending, now.monotonic, 0);
            }
            last_seen.iter().for_each(|(&node, &at)| self.members.liveness.touch(node, at));
            last_seen.clear();
            if !latencies.is_empty() {
                self.members.schedule.on_request(now.monotonic);
            }
            self.anti_entropy.charge(std::mem::take(&mut deferred.received_bytes));
            latencies.drain(..).for_each(|took| self.admission.answered(took));
            if std::mem::take(recounts_hints) {
                self.hints.recount();
            }
        }
    }

    /// Whether a shard can handle a message alone: its sender is a live member at the same metadata version,
    /// and its header has not changed.
    fn is_routine(&self, envelope: &Envelope) -> bool {
        let Envelope { from, boot, to, version_id, is_draining, .. } = *envelope;
        to == self.me.node
            && !self.has_left
            && self.base.is_some_and(|base| version_id == Some(base.version_id))
            && !self.members.diverged.contains(&from)
            && self.members.liveness.is_known(from, boot, version_id, is_draining)
    }
}
