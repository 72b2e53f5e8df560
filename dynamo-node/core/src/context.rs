//! What a module can use while handling one input: the time, id generators and the effect queue.

use std::collections::VecDeque;

use shared::error::Failure;
use shared::id::{Boot, NodeId};
use shared::wire::look::Counters;
use shared::wire::rpc::{Answer, Response};

use crate::admission::{Admission, Priority, Throttle};
use crate::config::Config;
use crate::durable::Me;
use crate::effect::{Effect, Effects, Notice, Reply};
use crate::entropy::Entropy;
use crate::ids::{CallId, Ids, OpId};
use crate::measure::Measure;
use crate::message::{Body, Envelope};
use crate::pending::{Pending, PendingTable, ReapStep};
use crate::row::Row;
use crate::state::Edition;
use crate::store::{LaneOp, Query, Raise, StoreOp, Ticket};
use crate::time::{Instant, Now, Timestamp};

/// Who asked for an operation, and is to be answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    /// A client of this node.
    Client(CallId),
    /// Another node, for a client of its own.
    Node(NodeId, OpId),
    /// Nobody: a get that is made for the sake of what it repairs.
    Nobody,
    /// A round of convergent updates on this node, which collects the result itself.
    Round,
}

/// Where work goes that no request waits for.
pub(crate) enum Background<'a> {
    /// In the node's own turn: it waits for its share of the store.
    Admitted(&'a mut Admission),
    /// In a shard's turn: the node is told of it, and hears of its completions.
    HandedOver(&'a mut HandedOver),
}

/// What a shard leaves to the node's background work.
#[derive(Debug, Default)]
pub(crate) struct HandedOver {
    /// Work of the store whose completions go to other modules.
    pub(crate) work: Vec<(Ticket, Pending)>,
    /// Whether a read has failed because an owner has not caught up.
    pub(crate) is_urgent: bool,
}

/// What a module has at hand.
pub(crate) struct Context<'a> {
    pub(crate) now: Now,
    /// The wall clock that requests go by: this node's, unless most members disagree with it.
    pub(crate) cluster_time: Timestamp,
    pub(crate) me: &'a Me,
    pub(crate) boot: Boot,
    /// The version that is in force here.
    pub(crate) edition: Option<Edition>,
    /// The round-trip time to the farthest member; zero on a LAN.
    pub(crate) farthest_ms: u64,
    /// Whether this node leaves its work to others.
    pub(crate) is_draining: bool,
    pub(crate) config: &'a Config,
    pub(crate) ids: &'a mut Ids,
    pub(crate) entropy: &'a mut Entropy,
    pub(crate) pending: &'a mut PendingTable,
    pub(crate) background: Background<'a>,
    pub(crate) counters: &'a mut Counters,
    pub(crate) effects: &'a mut Effects,
    /// What this node says to itself: heard when the input is dealt with.
    pub(crate) own: &'a mut VecDeque<Body>,
    /// Rows that were met here and cannot be read: they are refilled when the input is dealt with.
    pub(crate) damaged: &'a mut Vec<Row>,
    /// How long the store took for the request's work that has just completed, in microseconds.
    pub(crate) disk_us: u32,
    /// While a write is woken: the nodes whose last acknowledgement was for an earlier write, and when that came.
    pub(crate) earlier_acknowledgements: Vec<(NodeId, Instant)>,
    pub(crate) timing: crate::measure::Observed,
}

impl Context<'_> {
    /// Says something to another node, or to itself.
    pub(crate) fn send(&mut self, to: NodeId, body: Body) {
        if to == self.me.node {
            return self.own.push_back(body);
        }
        let (from, boot, edition) = (self.me.node, self.boot, self.edition);
        let envelope = Envelope { from, boot, to, edition, is_draining: self.is_draining, body };
        self.timing.has_sent = true;
        self.effects.push(Effect::Send(envelope));
    }

    /// Gives something to the store; its completions go to the module that waits.
    pub(crate) fn store(&mut self, op: StoreOp, pending: Pending) {
        let value_bytes = if let StoreOp::Lane(op) = &op { op.kind.value_bytes() } else { 0 };
        let ticket = self.ticket(pending, value_bytes);
        self.effects.push(Effect::Store(ticket, op));
    }

    /// Gives a read to the store. If no client waits for it, and it reads rows, it waits for its turn.
    pub(crate) fn query(&mut self, query: Query, pending: Pending) {
        let is_short = matches!(query, Query::Roots { .. } | Query::Sums { .. } | Query::HintedOwners);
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
        if !pending.is_of_shard()
            && let Background::HandedOver(handed_over) = &mut self.background
        {
            let ticket = self.ids.ticket_for_node();
            handed_over.work.push((ticket, pending));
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
            Background::HandedOver(_) => Throttle::NONE,
        }
    }

    /// The share of time that background work may use, in percent.
    pub(crate) fn background_percent(&self) -> u8 {
        self.throttle().percent
    }

    /// How many records background work may read at once, of so many that it wants.
    pub(crate) fn page_records(&self, wanted: usize) -> usize {
        match &self.background {
            Background::Admitted(admission) => admission.page_records(wanted),
            Background::HandedOver(_) => wanted,
        }
    }

    /// Background work sends or changes so many records that it has read.
    pub(crate) fn charge(&mut self, records: usize) {
        if let Background::Admitted(admission) = &mut self.background {
            admission.charge(self.now.monotonic, records);
        }
    }

    /// Gives a read-merge-write of one row to the store.
    pub(crate) fn lane(&mut self, op: LaneOp, pending: Pending) {
        self.store(StoreOp::Lane(op), pending);
    }

    /// Follows another store to its reap epoch, if this one is one behind; finds out if it is further.
    pub(crate) fn follow_epoch(&mut self, raise: Raise) {
        let step = ReapStep::Follow { partition: raise.partition, heard: raise.to };
        self.store(StoreOp::Raise(raise), Pending::Reap(step));
    }

    /// Answers a client's request, here or at the node that forwarded it.
    pub(crate) fn answer(&mut self, caller: Caller, state_version: u64, result: Result<Answer, Failure>) {
        if let Err(failure) = &result
            && caller != Caller::Nobody
        {
            self.count_failure(failure);
        }
        let is_busy = matches!(result, Err(Failure::Busy { .. }));
        let mut response = Response::new(state_version, result);
        response.wall_ms = Some(self.cluster_time.0);
        (response.timing, self.timing.has_answered) = (self.timing.so_far, true);
        response.farthest_rtt_ms = u32::try_from(self.farthest_ms).unwrap_or(u32::MAX);
        response.is_draining = self.is_draining;
        response.retry_after_ms = is_busy.then_some(self.config.overload_after_ms);
        match caller {
            Caller::Client(call) => self.reply(call, Reply::Client(response)),
            Caller::Node(node, op) => self.send(node, Body::Forwarded { op, response: Box::new(response) }),
            Caller::Nobody | Caller::Round => {}
        }
    }

    /// Counts a failure that a client is told.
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
            && let Background::HandedOver(handed_over) = &mut self.background
        {
            handed_over.is_urgent = true;
        }
    }

    /// Answers a call.
    pub(crate) fn reply(&mut self, call: CallId, reply: Reply) {
        self.effects.push(Effect::Reply(call, reply));
    }

    /// Tells whoever watches.
    pub(crate) fn publish(&mut self, notice: Notice) {
        self.effects.push(Effect::Publish(notice));
    }

    /// Has something counted.
    pub(crate) fn measure(&mut self, measure: Measure) {
        self.effects.push(Effect::Measure(measure));
    }

    /// This node's name, for failures.
    pub(crate) fn name(&self) -> String {
        self.me.name.to_string()
    }
}
