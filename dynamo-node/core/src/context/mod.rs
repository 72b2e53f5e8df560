//! What a module can use while handling one input: the time, id generators and the effect queue.

mod outputs;
pub(crate) mod pacing;

use std::collections::VecDeque;

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::protocol::Protocol;
use dynamo_types::wire::rpc::{Answer, Response};
use dynamo_types::wire::status::Counters;

pub(crate) use self::outputs::Mark;
use self::pacing::{Admission, Priority, Throttle};
use crate::config::Config;
use crate::durable::NodeIdentity;
use crate::entropy::Entropy;
use crate::ids::{CallId, Ids, OpId};
use crate::interface::effect::{Effect, Effects, Notice, Reply};
use crate::interface::measure::Measure;
use crate::interface::message::{Body, Envelope};
use crate::interface::pending::{Pending, PendingTable, PurgeStep};
use crate::metadata::VersionId;
use crate::record::row::Row;
use crate::store::{Raise, RowOp, StoreOp, StoreQuery, Ticket};
use crate::time::{Now, Timestamp};

/// The origin of an operation, which receives its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    /// A client of this node.
    Client(CallId),
    /// A peer that forwarded its client's request.
    Node(NodeId, OpId),
    /// An internal get that runs only for its read repair.
    Internal,
    /// A round of convergent updates on this node, which collects the result itself.
    Round,
}

/// The destination of background work, which no request waits for.
pub(crate) enum Background<'a> {
    /// With exclusive access to the node, work goes through admission control.
    Admitted(&'a mut Admission),
    /// In a shard, work is passed to the node, which receives its completions.
    Deferred(&'a mut Deferred),
}

/// The background work that a shard passes to the node.
#[derive(Debug, Default)]
pub(crate) struct Deferred {
    /// Store operations whose completions go to modules outside the shard.
    pub(crate) work: Vec<(Ticket, Pending)>,
    /// Whether a read has failed because an owner has not caught up.
    pub(crate) is_urgent: bool,
    /// The size of the hints that peers have delivered, for the transfer limit.
    pub(crate) received_bytes: u64,
}

/// Changes whenever this node submits a hint to its store. A count from an earlier generation may have missed one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct HintGeneration(u64);

/// The state and outputs that every handler borrows for the duration of one input. One input may advance many requests,
/// so nothing here belongs to a single one.
pub(crate) struct Context<'a> {
    pub(crate) now: Now,
    /// The wall time for requests: this node's clock, unless most members disagree with it.
    pub(crate) cluster_time: Timestamp,
    pub(crate) me: &'a NodeIdentity,
    pub(crate) boot: Boot,
    /// This node's current metadata version.
    pub(crate) version_id: Option<VersionId>,
    /// The round-trip time to the farthest member; zero on a LAN.
    pub(crate) farthest_ms: u64,
    /// The same, without the members that local quorums leave out.
    pub(crate) quorum_rtt_ms: u64,
    pub(crate) has_local_quorums: bool,
    /// The protocol that every member supports.
    pub(crate) cluster_protocol: Protocol,
    pub(crate) is_draining: bool,
    pub(crate) config: &'a Config,
    pub(crate) ids: &'a mut Ids,
    pub(crate) entropy: &'a mut Entropy,
    pub(crate) pending: &'a mut PendingTable,
    pub(crate) background: Background<'a>,
    pub(crate) counters: &'a mut Counters,
    pub(crate) effects: &'a mut Effects,
    /// Messages from this node to itself. They are delivered after the current input.
    pub(crate) local_messages: &'a mut VecDeque<Body>,
    /// Corrupt rows found in the local store. Their repair starts after the current input.
    pub(crate) corrupt_rows: &'a mut Vec<Row>,
}

impl Context<'_> {
    /// Must be called for the hints that a store operation adds, since the release of a leaving node depends on it.
    pub(crate) fn note_hints(&mut self, count: usize) {
        self.counters.hints_kept += count as u64;
    }

    /// The node's generation. In a shard it means nothing, because shards count separately until they report.
    pub(crate) fn hint_generation(&self) -> HintGeneration {
        HintGeneration(self.counters.hints_kept)
    }

    /// Sends a message. One addressed to this node is queued locally.
    pub(crate) fn send(&mut self, to: NodeId, body: Body) {
        if to == self.me.node {
            return self.local_messages.push_back(body);
        }
        let from = self.me.node;
        let boot = self.boot;
        let version_id = self.version_id;
        let envelope = Envelope { from, boot, to, version_id, is_draining: self.is_draining, body };
        self.effects.push(Effect::Send(envelope));
    }

    /// Submits a store operation. `pending` identifies the module that receives its completions.
    pub(crate) fn store(&mut self, op: StoreOp, pending: Pending) {
        let value_bytes = if let StoreOp::Row(op) = &op { op.kind.value_bytes() } else { 0 };
        let ticket = self.ticket(pending, value_bytes);
        self.effects.push(Effect::Store(ticket, op));
    }

    /// Submits a read. Background reads of rows go through admission control.
    pub(crate) fn query(&mut self, query: StoreQuery, pending: Pending) {
        let is_short =
            matches!(query, StoreQuery::Roots { .. } | StoreQuery::Sums { .. } | StoreQuery::HintedOwners);
        match &mut self.background {
            Background::Admitted(admission) if pending.is_background() && !is_short => {
                let priority = match pending {
                    Pending::Sweep(_) | Pending::Repair(_) | Pending::Retire(_) => Priority::Maintenance,
                    _ => Priority::Redundancy,
                };
                let ticket = self.ids.ticket();
                self.pending.insert(ticket, pending, self.now.monotonic, 0);
                admission.ask(self.now.monotonic, ticket, query, priority);
            }
            _ => self.store(StoreOp::Query(query), pending),
        }
    }

    fn ticket(&mut self, pending: Pending, value_bytes: usize) -> Ticket {
        if !pending.belongs_to_shard()
            && let Background::Deferred(deferred) = &mut self.background
        {
            let ticket = self.ids.ticket_for_node();
            deferred.work.push((ticket, pending));
            return ticket;
        }
        let ticket = self.ids.ticket();
        self.pending.insert(ticket, pending, self.now.monotonic, value_bytes);
        ticket
    }

    /// The state of admission control. Shards do no background work.
    pub(crate) fn throttle(&self) -> Throttle {
        match &self.background {
            Background::Admitted(admission) => admission.throttle(),
            Background::Deferred(_) => Throttle::NONE,
        }
    }

    /// The share of time that background work may use, in percent.
    pub(crate) fn background_percent(&self) -> u8 {
        self.throttle().percent
    }

    /// Limits a background page of `wanted` records to what admission control allows.
    pub(crate) fn page_records(&self, wanted: usize) -> usize {
        match &self.background {
            Background::Admitted(admission) => admission.page_records(wanted),
            Background::Deferred(_) => wanted,
        }
    }

    /// Charges admission control for records that background work sends or changes.
    pub(crate) fn charge(&mut self, records: usize) {
        if let Background::Admitted(admission) = &mut self.background {
            admission.charge(self.now.monotonic, records);
        }
    }

    /// Charges the transfer limit for a record that a peer has sent, unless a request waits for it.
    pub(crate) fn charge_received(&mut self, op: OpId, bytes: usize) {
        if let Background::Deferred(deferred) = &mut self.background
            && op.is_background()
        {
            deferred.received_bytes += bytes as u64;
        }
    }

    /// Submits a read-merge-write of one row.
    pub(crate) fn update_row(&mut self, op: RowOp, pending: Pending) {
        self.store(StoreOp::Row(op), pending);
    }

    /// Advances the local purge epoch to a peer's. The store reports a failure if it is more than one behind.
    pub(crate) fn follow_epoch(&mut self, raise: Raise) {
        let step = PurgeStep::Follow { partition: raise.partition, heard: raise.to };
        self.store(StoreOp::Raise(raise), Pending::Purge(step));
    }

    /// Responds with only a result.
    pub(crate) fn answer(&mut self, caller: Caller, state_version: u64, result: Result<Answer, Failure>) {
        self.respond(caller, Response::new(state_version, result));
    }

    /// Adds this node's state to a response, and sends it to the client or to the node that forwarded the request.
    pub(crate) fn respond(&mut self, caller: Caller, mut response: Response) {
        if let Err(failure) = &response.result
            && caller != Caller::Internal
        {
            self.count_failure(failure);
        }
        let is_busy = matches!(response.result, Err(Failure::Busy { .. }));
        response.wall_ms = Some(self.cluster_time.0);
        response.farthest_rtt_ms = u32::try_from(self.farthest_ms).unwrap_or(u32::MAX);
        response.is_draining = self.is_draining;
        response.has_local_quorums = self.has_local_quorums;
        response.cluster_protocol = self.cluster_protocol;
        response.retry_after_ms = is_busy.then_some(self.config.overload_after_ms);
        match caller {
            Caller::Client(call) => self.reply(call, Reply::Client(response)),
            Caller::Node(node, op) => self.send(node, Body::Forwarded { op, response: Box::new(response) }),
            Caller::Internal | Caller::Round => {}
        }
    }

    /// Counts a failure that is returned to a client.
    pub(crate) fn count_failure(&mut self, failure: &Failure) {
        self.counters.failures += 1;
        let is_refusal = matches!(
            failure,
            Failure::Malformed { .. }
                | Failure::UnknownBucket
                | Failure::ValueTooLong { .. }
                | Failure::BadQuorum { .. }
                | Failure::ContextForged
                | Failure::ContextForeign
                | Failure::Conflict { .. }
        );
        self.counters.refused_requests += u64::from(is_refusal);
        if let Failure::QuorumNotMet { uncompared: 1.., .. } | Failure::DeadlinePassed { uncompared: 1.., .. } =
            failure
            && let Background::Deferred(deferred) = &mut self.background
        {
            deferred.is_urgent = true;
        }
    }

    pub(crate) fn reply(&mut self, call: CallId, reply: Reply) {
        self.effects.push(Effect::Reply(call, reply));
    }

    /// Emits an event for the log.
    pub(crate) fn publish(&mut self, notice: Notice) {
        self.effects.push(Effect::Publish(notice));
    }

    /// Reports a bug unless an invariant holds. The caller continues either way.
    pub(crate) fn check(&mut self, invariant: &str, holds: bool) {
        if !holds {
            self.publish(Notice::violated(invariant));
        }
    }

    /// Emits a metric event.
    pub(crate) fn measure(&mut self, measure: Measure) {
        self.effects.push(Effect::Measure(measure));
    }

    /// This node's name, for error messages.
    pub(crate) fn name(&self) -> String {
        self.me.name.to_string()
    }

    /// The failure of a request that this node is too busy for. Nothing was written.
    pub(crate) fn busy(&self, cause: BusyCause) -> Failure {
        Failure::busy(self.me.name.as_str(), cause)
    }
}
