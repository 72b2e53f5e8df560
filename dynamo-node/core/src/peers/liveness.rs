//! The failure detector. Its verdicts (up, suspect, down) are local: they are not gossiped (Dynamo §4.8.3)
//! and never change the ring.
//!
//! A peer becomes suspect when a probe outlasts its link's timeout (`timeouts`). Time during which this node
//! was paused does not count. A flapping peer must respond for a while before it is marked up.
//!
//! Any message shows that a peer is up. Whether requests wait for it is decided sooner, in `responses`.

use std::collections::BTreeMap;

use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::status::Liveness;

use super::Distances;
use super::timeouts::Timeouts;
use crate::config::Config;
use crate::context::Context;
use crate::interface::effect::Notice;
use crate::metadata::VersionId;
use crate::time::Instant;

/// The number of flaps at which damping starts.
const FLAP_THRESHOLD: u32 = 3;

/// How long a flapping node must respond before it is marked up. Doubles with each further flap.
const STABLE_MS: u64 = 500;

const STABLE_MAX_MS: u64 = 8_000;

/// The flap count drops by one after this long without a flap.
const FLAP_DECAY_MS: u64 = 20_000;

#[derive(Debug)]
struct PeerState {
    last_seen: Instant,
    /// When the oldest unanswered probe was sent.
    unanswered_since: Option<Instant>,
    /// When it was last probed.
    last_probe: Instant,
    timeouts: Timeouts,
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
    /// Whether it has announced a drain.
    is_draining: bool,
}

/// The failure detector's state for all peers.
#[derive(Debug, Default)]
pub(crate) struct LivenessTable {
    peers: BTreeMap<NodeId, PeerState>,
    last_tick: Option<Instant>,
    /// When a known peer was last heard again after none had been reachable.
    reconnected: Option<Instant>,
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

    pub(crate) fn watches(&self, node: NodeId) -> bool {
        self.peers.contains_key(&node)
    }

    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.liveness == Liveness::Up)
    }

    /// Whether a peer is up or suspect.
    pub(crate) fn is_not_down(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.liveness != Liveness::Down)
    }

    /// Whether a node's messages arrive, even if it flaps.
    pub(crate) fn is_reachable(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.liveness == Liveness::Up || peer.stable_since.is_some())
    }

    /// Whether a peer has never been seen, but has not had enough time to connect.
    pub(crate) fn is_expected(&self, cx: &Context<'_>, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            peer.boot == Boot::default()
                && cx.now.monotonic.since_ms(peer.last_seen) < cx.config.suspect_after_ms
        })
    }

    /// `None` if this incarnation has never heard from the peer.
    pub(crate) fn last_response(&self, node: NodeId) -> Option<Instant> {
        self.peers.get(&node).filter(|peer| peer.boot != Boot::default()).map(|peer| peer.last_seen)
    }

    /// Whether this node has only just regained its first peer, so that the others may be about to respond too.
    pub(crate) fn is_reconnecting(&self, cx: &Context<'_>) -> bool {
        self.reconnected.is_some_and(|at| cx.now.monotonic.since_ms(at) < cx.config.reroute_after_ms)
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
        self.peers.get(&node).map_or_default(|peer| peer.boot)
    }

    /// Records a message from a peer. Returns true if this marks it up.
    pub(crate) fn on_message(
        &mut self,
        node: NodeId,
        boot: Boot,
        version_id: Option<VersionId>,
        cx: &mut Context<'_>,
    ) -> bool {
        if !self.is_reachable(node)
            && self.boot_of(node) != Boot::default()
            && self.peers.keys().all(|&peer| !self.is_reachable(peer))
        {
            self.reconnected = Some(cx.now.monotonic);
        }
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
            peer.liveness == Liveness::Up
                && (peer.boot, peer.version_id, peer.is_draining) == (boot, version_id, is_draining)
        })
    }

    /// Updates only a peer's last-seen time.
    pub(crate) fn touch(&mut self, node: NodeId, at: Instant) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.last_seen = peer.last_seen.max(at);
            peer.unanswered_since.take_if(|since| *since <= at);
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

    /// Returns false if the node is not monitored.
    pub(super) fn on_probe_sent(&mut self, node: NodeId, now: Instant) -> bool {
        let Some(peer) = self.peers.get_mut(&node) else { return false };
        peer.last_probe = now;
        peer.unanswered_since = peer.unanswered_since.or(Some(now));
        true
    }

    pub(super) fn silence_ms(&self, node: NodeId, now: Instant) -> u64 {
        self.peers.get(&node).map_or(0, |peer| now.since_ms(peer.last_seen))
    }

    pub(super) fn last_probes(&self) -> impl Iterator<Item = (Instant, NodeId)> + '_ {
        self.peers.iter().map(|(&node, peer)| (peer.last_probe, node))
    }

    /// Applies the timeouts, and returns the peers that are newly down.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>, distances: &Distances) -> Vec<NodeId> {
        self.discount_local_pause(cx.now.monotonic, cx.config);
        let mut down = Vec::new();
        for (&node, peer) in &mut self.peers {
            peer.round_trip_ms = distances.round_trip_ms(node);
            if peer.check_timeouts(node, cx) && peer.liveness == Liveness::Down {
                down.push(node);
            }
        }
        down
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
    fn on_message(&mut self, node: NodeId, cx: &mut Context<'_>) -> bool {
        let now = cx.now.monotonic;
        if let Some(unanswered_since) = self.unanswered_since.take()
            && self.liveness == Liveness::Up
        {
            self.timeouts.record_round_trip(now.0.saturating_sub(unanswered_since.0));
        }
        self.last_seen = now;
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
