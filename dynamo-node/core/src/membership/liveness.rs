//! The failure detector. Its verdicts (up, suspect, down) are local: they are not gossiped (Dynamo §4.8.3)
//! and never change the ring.
//!
//! A peer becomes suspect when a probe outlasts its link's timeout (`timeouts`). Time during which this node
//! was paused does not count. A flapping peer must respond for a while before it is marked up.
//!
//! Requests fail over sooner, once a peer is *unresponsive*. That timeout follows the worst recent delay of the peer's
//! responses and of this node's own timers, so a busy cluster waits longer than a quiet one.

use std::collections::BTreeMap;

use shared::id::{Boot, NodeId};
use shared::wire::status::Liveness;

use super::Distances;
use super::timeouts::{PeakDelay, Timeouts, failover_after_ms};
use crate::config::Config;
use crate::context::Context;
use crate::effect::Notice;
use crate::message::Body;
use crate::state::VersionId;
use crate::time::Instant;

/// The number of flaps at which damping starts.
const FLAP_THRESHOLD: u32 = 3;

/// How long a flapping node must respond before it is marked up. Doubles with each further flap.
const STABLE_MS: u64 = 500;

const STABLE_MAX_MS: u64 = 8_000;

/// The flap count drops by one after this long without a flap.
const FLAP_DECAY_MS: u64 = 20_000;

/// Within this time of a request, near peers are probed this many times as often. Every node then notices a failure at
/// about the same time, which the handover of a partition needs.
const ACTIVE_MS: u64 = 2_000;
const ACTIVE_SPEEDUP: u64 = 6;

#[derive(Debug)]
struct PeerState {
    last_seen: Instant,
    /// When the oldest unanswered probe was sent.
    unanswered_since: Option<Instant>,
    /// When it was last probed.
    last_probe: Instant,
    timeouts: Timeouts,
    /// The delay of its responses to probes, without the distance.
    delay: PeakDelay,
    /// Whether its probe has outlasted the failover timeout.
    is_overdue: bool,
    round_trip_ms: u64,
    liveness: Liveness,
    since: Instant,
    /// The number of recent transitions from up.
    flaps: u32,
    /// When the flap count last changed.
    last_flap: Instant,
    /// Since when the peer has responded continuously while not marked up.
    stable_since: Option<Instant>,
    version_id: Option<VersionId>,
    boot: Boot,
    /// The drain flag of its last message.
    is_draining: bool,
}

/// The failure detector's state for all peers.
#[derive(Debug, Default)]
pub(crate) struct LivenessTable {
    peers: BTreeMap<NodeId, PeerState>,
    last_tick: Option<Instant>,
    next_tick: Option<Instant>,
    /// How late this node's ticks are.
    own_delay: PeakDelay,
    jitter_ms: u64,
    active_until: Instant,
}

/// The peers whose state got worse in one tick.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    pub(crate) unresponsive: Vec<NodeId>,
    pub(crate) down: Vec<NodeId>,
}

/// A snapshot of one peer's state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PeerSnapshot {
    pub(crate) node: NodeId,
    pub(crate) liveness: Liveness,
    pub(crate) since: Instant,
    pub(crate) version_id: Option<VersionId>,
    pub(crate) boot: Boot,
}

impl LivenessTable {
    /// Sets the peers to monitor. A new one is suspect until it sends a message.
    pub(crate) fn watch(&mut self, nodes: impl Iterator<Item = NodeId>, now: Instant) {
        let nodes: std::collections::BTreeSet<NodeId> = nodes.collect();
        self.peers.retain(|node, _| nodes.contains(node));
        for node in nodes {
            self.peers.entry(node).or_insert_with(|| PeerState {
                last_seen: now,
                unanswered_since: Some(now),
                last_probe: Instant(0),
                timeouts: Timeouts::default(),
                delay: PeakDelay::default(),
                is_overdue: false,
                round_trip_ms: 0,
                liveness: Liveness::Suspect,
                since: now,
                flaps: 0,
                last_flap: now,
                stable_since: None,
                version_id: None,
                boot: Boot::default(),
                is_draining: false,
            });
        }
    }

    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.liveness == Liveness::Up)
    }

    /// Whether a peer is up or suspect.
    pub(crate) fn is_not_down(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.liveness != Liveness::Down)
    }

    /// Whether a node is connected, even if it flaps, and answers probes within the failover timeout.
    pub(crate) fn is_responsive(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(PeerState::is_responsive)
    }

    /// What recent delays add to the timeouts of requests.
    pub(crate) fn jitter_ms(&self) -> u64 {
        self.jitter_ms
    }

    /// Notes that this node is serving requests.
    pub(crate) fn on_request(&mut self, now: Instant) {
        self.active_until = now.plus_ms(ACTIVE_MS);
    }

    /// Whether a peer has never been seen, but has not had enough time to connect.
    pub(crate) fn is_expected(&self, cx: &Context<'_>, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            peer.boot == Boot::default()
                && cx.now.monotonic.since_ms(peer.last_seen) < cx.config.suspect_after_ms
        })
    }

    /// The peers that are up.
    pub(crate) fn up(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.peers.iter().filter(|(_, peer)| peer.liveness == Liveness::Up).map(|(&node, _)| node)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = PeerSnapshot> + '_ {
        self.peers.iter().map(|(&node, peer)| PeerSnapshot {
            node,
            liveness: peer.liveness,
            since: peer.since,
            version_id: peer.version_id,
            boot: peer.boot,
        })
    }

    pub(crate) fn set_draining(&mut self, node: NodeId, is_draining: bool) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.is_draining = is_draining;
        }
    }

    pub(crate) fn is_draining(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.is_draining)
    }

    /// The metadata version in a peer's last message.
    pub(crate) fn version_id_of(&self, node: NodeId) -> Option<VersionId> {
        self.peers.get(&node)?.version_id
    }

    /// A peer's highest known boot number, or zero.
    pub(crate) fn boot_of(&self, node: NodeId) -> Boot {
        self.peers.get(&node).map(|peer| peer.boot).unwrap_or_default()
    }

    /// Records a message from a peer. Returns true if this marks it up.
    pub(crate) fn on_message(
        &mut self,
        node: NodeId,
        boot: Boot,
        version_id: Option<VersionId>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(peer) = self.peers.get_mut(&node) else { return false };
        peer.version_id = version_id;
        peer.boot = peer.boot.max(boot);
        peer.on_message(node, cx)
    }

    /// Whether a message with this header would change only the peer's last-seen time.
    pub(crate) fn is_known(
        &self,
        node: NodeId,
        boot: Boot,
        version_id: Option<VersionId>,
        is_draining: bool,
    ) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            let is_healthy = peer.liveness == Liveness::Up && peer.unanswered_since.is_none();
            is_healthy && (peer.boot, peer.version_id, peer.is_draining) == (boot, version_id, is_draining)
        })
    }

    /// Updates only a peer's last-seen time.
    pub(crate) fn touch(&mut self, node: NodeId, at: Instant) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.last_seen = peer.last_seen.max(at);
        }
    }

    /// Marks a disconnected peer suspect, and makes its next probe due.
    pub(crate) fn on_disconnected(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if let Some(peer) = self.peers.get_mut(&node)
            && peer.liveness == Liveness::Up
        {
            peer.set_liveness(node, Liveness::Suspect, cx);
            peer.last_probe = Instant(0);
        }
    }

    /// Probes a newly connected peer.
    pub(crate) fn on_connected(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.probe(node, cx);
        }
    }

    /// Applies timeouts and probes silent peers.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, distances: &Distances) -> Failures {
        let (now, config) = (cx.now.monotonic, cx.config);
        self.own_delay.record(now, self.next_tick.map_or(0, |due| now.since_ms(due)));
        self.discount_local_pause(now, config);
        let speedup = if now < self.active_until { ACTIVE_SPEEDUP } else { 1 };
        let mut failures = Failures::default();
        for (&node, peer) in &mut self.peers {
            peer.round_trip_ms = distances.round_trip_ms(node);
            if peer.check_timeouts(node, cx) && peer.liveness == Liveness::Down {
                failures.down.push(node);
            }
        }
        self.send_probes(cx, speedup);
        let mut next_tick = now.plus_ms((config.ping_interval_ms / speedup).max(1));
        let mut peak_ms = self.own_delay.ms();
        for (&node, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.is_responsive()) {
            peer.delay.record(now, 0);
            peak_ms = peak_ms.max(peer.delay.ms());
            let timeout_ms =
                failover_after_ms(config, peer.round_trip_ms, peer.delay.ms().max(self.own_delay.ms()));
            match peer.unanswered_since.map(|since| since.plus_ms(timeout_ms)) {
                Some(due) if due <= now => {
                    peer.is_overdue = true;
                    failures.unresponsive.push(node);
                }
                Some(due) => next_tick = next_tick.min(due),
                None => {}
            }
        }
        (self.next_tick, self.jitter_ms) = (Some(next_tick), (2 * peak_ms).min(config.forward_after_ms));
        failures
    }

    /// When the table needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.next_tick.filter(|_| !self.peers.is_empty())
    }

    /// Probes silent peers, preferring those least recently seen or probed. In a large cluster, frequent rounds are
    /// smaller.
    fn send_probes(&mut self, cx: &mut Context<'_>, speedup: u64) {
        let (now, interval_ms) = (cx.now.monotonic, cx.config.ping_interval_ms);
        let probes_max = if speedup > 1 { cx.config.probes_max.div_ceil(4) } else { cx.config.probes_max };
        let last = |peer: &PeerState| peer.last_seen.max(peer.last_probe);
        let is_due = |peer: &PeerState| {
            let is_watched = peer.round_trip_ms == 0 && peer.is_responsive();
            now.since_ms(last(peer)) >= if is_watched { interval_ms / speedup } else { interval_ms }
        };
        let mut due: Vec<(Instant, NodeId)> = self
            .peers
            .iter()
            .filter(|(_, peer)| is_due(peer))
            .map(|(&node, peer)| (last(peer), node))
            .collect();
        if due.len() > probes_max {
            due.select_nth_unstable(probes_max);
            due.truncate(probes_max);
        }
        due.sort();
        for (_, node) in due {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.probe(node, cx);
            }
        }
    }

    /// Discounts the time during which this node was paused, so that peers are not blamed for it.
    fn discount_local_pause(&mut self, now: Instant, config: &Config) {
        let before = self.last_tick.replace(now).unwrap_or(now);
        let paused_ms = now.since_ms(before).saturating_sub(config.ping_interval_ms);
        if paused_ms > config.ping_interval_ms {
            for peer in self.peers.values_mut() {
                peer.unanswered_since = peer
                    .unanswered_since
                    .map(|unanswered_since| unanswered_since.plus_ms(paused_ms).min(now));
                peer.stable_since = None;
            }
        }
    }
}

impl PeerState {
    fn is_responsive(&self) -> bool {
        (self.liveness == Liveness::Up || self.stable_since.is_some()) && !self.is_overdue
    }

    fn probe(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.last_probe = cx.now.monotonic;
        self.unanswered_since = self.unanswered_since.or(Some(cx.now.monotonic));
        cx.send(node, Body::Ping);
    }

    fn on_message(&mut self, node: NodeId, cx: &mut Context<'_>) -> bool {
        let now = cx.now.monotonic;
        if let Some(unanswered_since) = self.unanswered_since.take()
            && self.liveness == Liveness::Up
        {
            self.timeouts.record_round_trip(now.0.saturating_sub(unanswered_since.0));
            self.delay.record(now, now.since_ms(unanswered_since).saturating_sub(self.round_trip_ms));
        }
        (self.last_seen, self.is_overdue) = (now, false);
        if self.liveness == Liveness::Up {
            return false;
        }
        let stable_since = *self.stable_since.get_or_insert(now);
        if now.since_ms(stable_since) < self.required_stable_ms() {
            // A suspect peer receives requests, but is not relied on.
            self.set_liveness(node, Liveness::Suspect, cx);
            return false;
        }
        self.set_liveness(node, Liveness::Up, cx)
    }

    fn required_stable_ms(&self) -> u64 {
        let beyond = self.flaps.saturating_sub(FLAP_THRESHOLD).min(8);
        if self.flaps < FLAP_THRESHOLD { 0 } else { (STABLE_MS << beyond).min(STABLE_MAX_MS) }
    }

    fn check_timeouts(&mut self, node: NodeId, cx: &mut Context<'_>) -> bool {
        let now = cx.now.monotonic;
        if self.flaps > 0 && now.since_ms(self.last_flap) >= FLAP_DECAY_MS {
            self.flaps -= 1;
            self.last_flap = now;
        }
        // No response can come sooner than a round trip.
        let silent_ms = self
            .unanswered_since
            .map_or(0, |unanswered_since| now.since_ms(unanswered_since))
            .saturating_sub(self.round_trip_ms);
        let suspect_after_ms = self.timeouts.suspect_after_ms(cx.config);
        let liveness = match self.liveness {
            _ if silent_ms >= cx.config.down_after_ms.max(suspect_after_ms) => Liveness::Down,
            Liveness::Up if silent_ms >= suspect_after_ms => Liveness::Suspect,
            unchanged => unchanged,
        };
        if liveness != Liveness::Up && silent_ms >= suspect_after_ms {
            self.stable_since = None;
        }
        self.set_liveness(node, liveness, cx)
    }

    fn set_liveness(&mut self, node: NodeId, liveness: Liveness, cx: &mut Context<'_>) -> bool {
        let has_changed = self.liveness != liveness;
        if has_changed {
            if self.liveness == Liveness::Up {
                self.flaps += 1;
                self.last_flap = cx.now.monotonic;
                self.stable_since = None;
            }
            self.liveness = liveness;
            self.since = cx.now.monotonic;
            cx.publish(Notice::Liveness { node, liveness });
        }
        has_changed
    }
}
