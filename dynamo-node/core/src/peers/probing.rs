//! Sends and answers the probes from which `liveness` and `responses` reach their verdicts.

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;

use super::Members;
use super::responses::Subject;
use crate::context::Context;
use crate::interface::effect::Service;
use crate::interface::message::{Body, ProbeReply};
use crate::metadata::ClusterState;
use crate::ring::phase::majority_of;
use crate::time::{Instant, LONG_PAUSE_MS};

/// Within this time of a request, near peers are probed this many times as often. Every node then notices a failure at
/// about the same time, which the handover of a partition needs.
const ACTIVE_MS: u64 = 3_000;
const ACTIVE_SPEEDUP: u64 = 6;

/// Peers that do not fit into one of those rounds are spread over this many.
const ROTATION_ROUNDS: usize = 4;

/// When to probe and to judge.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    next_round: Instant,
    next_tick: Option<Instant>,
    active_until: Instant,
    /// The end of this node's last long pause.
    resumed: Instant,
    /// When this node was last paused, or out of touch with most of its site.
    pub(super) cut_off: Instant,
    /// When its peers last avoided it for being slow.
    avoided: Instant,
}

impl Schedule {
    /// Notes that this node is serving requests.
    pub(crate) fn on_request(&mut self, now: Instant) {
        self.active_until = now.plus_ms(ACTIVE_MS);
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.next_tick
    }

    /// Whether this node has had a long pause since then. A shard may ask before the node's own timer has fired.
    pub(crate) fn has_paused_since(&self, since: Instant, now: Instant) -> bool {
        since < self.resumed || (since < now && self.overdue_ms(now) >= LONG_PAUSE_MS)
    }

    /// Whether this node has been paused, cut off or avoided since then, so that others may have taken its place.
    pub(crate) fn was_impaired_since(&self, cx: &Context<'_>, since: Instant) -> bool {
        since <= self.cut_off.max(self.avoided)
            || self.overdue_ms(cx.now.monotonic) > cx.config.ping_interval_ms
    }

    /// How late the next tick is.
    pub(crate) fn overdue_ms(&self, now: Instant) -> u64 {
        self.next_tick.map_or(0, |due| now.since_ms(due))
    }
}

/// The peers whose state got worse in one tick.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    pub(crate) unresponsive: Vec<NodeId>,
    pub(crate) down: Vec<NodeId>,
}

impl Members {
    /// Probes and judges the peers. `disk_ms` is the delay of the local store.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        disk_ms: u64,
        awaited: impl Iterator<Item = NodeId>,
    ) -> Failures {
        let now = cx.now.monotonic;
        self.backlogs.tick(now);
        let down = self.liveness.tick(cx, &self.distances);
        if self.schedule.next_tick.is_some_and(|due| now < due) {
            return Failures { down, unresponsive: Vec::new() };
        }
        self.record_own_delay(cx);
        if now >= self.schedule.next_round {
            self.send_probes(cx, state, awaited);
            self.responses.on_disk_delay(self.me, now, disk_ms);
        }
        let subjects = state.members.iter().map(|(&node, member)| Subject {
            node,
            site: self.is_far(node).then_some(&member.zone),
            is_remote: self.is_remote(node),
            round_trip_ms: self.round_trip_ms(node),
            is_reachable: node == self.me || self.liveness.is_reachable(node),
        });
        let subjects: Vec<_> = subjects.collect();
        let (unresponsive, again) = self.responses.judge(cx, &subjects);
        self.schedule.next_tick = Some(again.min(self.schedule.next_round));
        self.apply_distances();
        let site = state.members.keys().filter(|&&node| !self.is_remote(node));
        let responsive = site.clone().filter(|&&node| self.is_responsive(node)).count();
        if responsive < majority_of(site.count()) {
            self.schedule.cut_off = now;
        }
        if self.responses.is_avoided {
            self.schedule.avoided = now;
        }
        Failures { unresponsive, down }
    }

    fn record_own_delay(&mut self, cx: &Context<'_>) {
        let now = cx.now.monotonic;
        let delay_ms = self.schedule.overdue_ms(cx.now.monotonic);
        self.responses.on_own_delay(self.me, now, delay_ms, delay_ms > cx.config.ping_interval_ms);
        if delay_ms > cx.config.ping_interval_ms {
            self.schedule.cut_off = now;
        }
        if delay_ms >= LONG_PAUSE_MS {
            self.schedule.resumed = now;
        }
    }

    /// The age of the oldest store operation, without a pause of this node. Zero only while the store is idle.
    pub(crate) fn disk_delay_ms(&self, now: Instant, oldest: Option<Instant>) -> u64 {
        let age_ms = oldest.map(|since| now.since_ms(since.max(self.responses.resumed)));
        age_ms.map_or(0, |age_ms| age_ms.saturating_sub(self.schedule.overdue_ms(now)).max(1))
    }

    /// Whether this node has recently been stopped or starved. Only the part of a pause after the next timer is seen.
    pub(crate) fn is_pausing(&self, cx: &Context<'_>) -> bool {
        self.responses.peak_delay_ms(self.me).max(self.schedule.overdue_ms(cx.now.monotonic))
            > cx.config.reroute_after_ms
    }

    /// Probes the peers that have waited longest. In a large cluster, frequent rounds are smaller.
    fn send_probes(
        &mut self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        awaited: impl Iterator<Item = NodeId>,
    ) {
        let now = cx.now.monotonic;
        let interval_ms = cx.config.ping_interval_ms;
        let (round_ms, probes_max) = if now < self.schedule.active_until {
            let peers = state.members.len().saturating_sub(1);
            let most = cx.config.probes_max.div_ceil(4);
            let probes = if peers <= most {
                most
            } else {
                peers.div_ceil(ROTATION_ROUNDS).clamp(most.div_ceil(2), most)
            };
            (interval_ms / ACTIVE_SPEEDUP, probes)
        } else {
            (interval_ms, cx.config.probes_max)
        };
        // Where all nodes are slow, frequent probes would add to the load and detect nothing sooner.
        let pause_ms = (2 * self.responses.usual_near_ms).min(cx.config.suspect_after_ms);
        self.schedule.next_round = now.plus_ms(round_ms.max(pause_ms).min(interval_ms).max(1));
        let is_due = |&(last, node): &(Instant, NodeId)| {
            let is_watched = !self.is_far(node) && self.is_responsive(node);
            let is_talking = self.liveness.silence_ms(node, now) < interval_ms;
            now.since_ms(last) >= if is_watched && is_talking { pause_ms } else { interval_ms }
        };
        let mut due: Vec<_> = self.liveness.last_probes().filter(is_due).collect();
        due.sort_unstable();
        let mut later = due.split_off(probes_max.min(due.len()));
        // A request cannot wait for its silent coordinator's turn in the rotation.
        later.retain(|&(_, node)| self.liveness.silence_ms(node, now) >= round_ms / 4);
        let awaited: BTreeSet<NodeId> = awaited.take_while(|_| !later.is_empty()).collect();
        due.extend(later.into_iter().filter(|(_, node)| awaited.contains(node)));
        due.into_iter().for_each(|(_, node)| self.probe(cx, node));
    }

    fn probe(&mut self, cx: &mut Context<'_>, node: NodeId) {
        let now = cx.now.monotonic;
        if self.liveness.on_probe_sent(node, now) {
            self.responses.on_probe_sent(node, now);
            cx.send(node, Body::Probe(now.0));
        }
    }

    pub(crate) fn on_connected(&mut self, cx: &mut Context<'_>, node: NodeId) {
        self.responses.on_connection_changed(node);
        self.probe(cx, node);
    }

    pub(crate) fn on_disconnected(&mut self, cx: &mut Context<'_>, node: NodeId) {
        self.responses.on_connection_changed(node);
        self.liveness.on_disconnected(node, cx);
    }

    pub(crate) fn on_probe(&self, cx: &mut Context<'_>, from: NodeId, sent_us: u64, disk_ms: u64) {
        let reply = ProbeReply {
            sent_us,
            answered_us: cx.now.monotonic.0,
            disk_ms,
            queue_ms: self.queueing_ms(from),
            outlier: self.responses.worst_outlier,
            lacks_votes: self.without_votes.contains(&self.me),
            is_checking: self.service != Service::Serving,
            integrity: self.integrity_of(self.me),
            era: self.eras.highest(),
            hints: self.sync.hints_of(self.me, cx.now.monotonic),
        };
        cx.send(from, Body::ProbeReply(reply));
    }

    pub(crate) fn on_probe_reply(&mut self, cx: &Context<'_>, from: NodeId, reply: ProbeReply) {
        self.record_own_delay(cx);
        self.set_lacks_votes(from, reply.lacks_votes);
        self.integrity.insert(from, reply.integrity);
        self.eras.learn(reply.era);
        let now = cx.now.monotonic;
        let sent = Instant(reply.sent_us);
        let ProbeReply { disk_ms, queue_ms, .. } = reply;
        // Probes overtake queued values. Between sites, a queue is no fault of the node.
        let queue_ms = if self.is_far(from) { 0 } else { queue_ms.max(self.queueing_ms(from)) };
        let Some(is_notable) = self.responses.on_reply(from, now, sent, (self.round_trip_ms(from), queue_ms))
        else {
            return;
        };
        if let Some(summary) = reply.hints {
            self.sync.record_hints(from, summary, sent);
        }
        self.send_times.record(from, sent, now, reply.answered_us);
        self.responses.on_outlier_report(from, reply.outlier);
        if self.responses.on_disk_delay(from, now, disk_ms) || is_notable {
            self.schedule.next_tick = Some(now);
        }
    }
}
