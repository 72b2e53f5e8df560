//! The failure detector. Its verdicts (up, suspect, down) are local: they are not gossiped (Dynamo §4.8.3)
//! and never change the ring.
//!
//! A peer becomes suspect when a probe outlasts its link's timeout (`timeouts`). Time during which this node
//! was paused does not count. A flapping peer must respond for a while before it is marked up.

use std::collections::BTreeMap;

use shared::id::{Boot, NodeId};
use shared::wire::look::Liveness;

use super::Distances;
use super::timeouts::Timeouts;
use crate::config::Config;
use crate::context::Context;
use crate::effect::Notice;
use crate::message::Body;
use crate::state::Edition;
use crate::time::Instant;

/// The number of flaps at which damping starts.
const FLAPS_FREE: u32 = 3;

/// How long a flapping node must respond before it is marked up. Doubles with each further flap.
const STEADY_MS: u64 = 500;

const STEADY_MAX_MS: u64 = 8_000;

/// The flap count drops by one after this long without a flap.
const FLAP_FORGOTTEN_MS: u64 = 20_000;

#[derive(Debug)]
struct Observed {
    heard: Instant,
    /// When the oldest unanswered probe was sent.
    asked: Option<Instant>,
    /// When it was last probed.
    pinged: Instant,
    timeouts: Timeouts,
    liveness: Liveness,
    since: Instant,
    /// The number of recent transitions from up.
    flaps: u32,
    /// When the flap count last changed.
    fell: Instant,
    /// Since when the peer has responded continuously while not marked up.
    steady_since: Option<Instant>,
    edition: Option<Edition>,
    boot: Boot,
    /// The drain flag of its last message.
    is_draining: bool,
}

/// The failure detector's state for all peers.
#[derive(Debug, Default)]
pub(crate) struct LivenessTable {
    peers: BTreeMap<NodeId, Observed>,
    looked: Option<Instant>,
}

/// A snapshot of one peer's state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Seen {
    pub(crate) node: NodeId,
    pub(crate) liveness: Liveness,
    pub(crate) since: Instant,
    pub(crate) edition: Option<Edition>,
    pub(crate) boot: Boot,
}

impl LivenessTable {
    /// Sets the peers to monitor. A new one is suspect until it sends a message.
    pub(crate) fn watch(&mut self, nodes: impl Iterator<Item = NodeId>, now: Instant) {
        let nodes: std::collections::BTreeSet<NodeId> = nodes.collect();
        self.peers.retain(|node, _| nodes.contains(node));
        for node in nodes {
            self.peers.entry(node).or_insert_with(|| Observed {
                heard: now,
                asked: Some(now),
                pinged: Instant(0),
                timeouts: Timeouts::default(),
                liveness: Liveness::Suspect,
                since: now,
                flaps: 0,
                fell: now,
                steady_since: None,
                edition: None,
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

    /// Whether a node is connected, even if it flaps, and has left no probe unanswered for this long.
    pub(crate) fn responds_within(&self, node: NodeId, now: Instant, limit_ms: u64) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            (peer.liveness == Liveness::Up || peer.steady_since.is_some())
                && peer.asked.is_none_or(|asked| now.since_ms(asked) < limit_ms)
        })
    }

    /// Whether a peer has never been seen, but has not had enough time to connect.
    pub(crate) fn is_expected(&self, cx: &Context<'_>, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            peer.boot == Boot::default() && cx.now.monotonic.since_ms(peer.heard) < cx.config.suspect_after_ms
        })
    }

    /// The peers that are up.
    pub(crate) fn up(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.peers.iter().filter(|(_, peer)| peer.liveness == Liveness::Up).map(|(&node, _)| node)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Seen> + '_ {
        self.peers.iter().map(|(&node, peer)| Seen {
            node,
            liveness: peer.liveness,
            since: peer.since,
            edition: peer.edition,
            boot: peer.boot,
        })
    }

    pub(crate) fn drains(&mut self, node: NodeId, is_draining: bool) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.is_draining = is_draining;
        }
    }

    pub(crate) fn is_draining(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.is_draining)
    }

    /// The metadata version in a peer's last message.
    pub(crate) fn edition_of(&self, node: NodeId) -> Option<Edition> {
        self.peers.get(&node)?.edition
    }

    /// A peer's highest known boot number, or zero.
    pub(crate) fn boot_of(&self, node: NodeId) -> Boot {
        self.peers.get(&node).map(|peer| peer.boot).unwrap_or_default()
    }

    /// Records a message from a peer. Returns true if this marks it up.
    pub(crate) fn heard(
        &mut self,
        node: NodeId,
        boot: Boot,
        edition: Option<Edition>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(peer) = self.peers.get_mut(&node) else { return false };
        peer.edition = edition;
        peer.boot = peer.boot.max(boot);
        peer.heard(node, cx)
    }

    /// Whether a message with this header would change only the peer's last-seen time.
    pub(crate) fn is_known(
        &self,
        node: NodeId,
        boot: Boot,
        edition: Option<Edition>,
        is_draining: bool,
    ) -> bool {
        self.peers.get(&node).is_some_and(|peer| {
            let is_calm = peer.liveness == Liveness::Up && peer.asked.is_none();
            is_calm && (peer.boot, peer.edition, peer.is_draining) == (boot, edition, is_draining)
        })
    }

    /// Updates only a peer's last-seen time.
    pub(crate) fn heard_again(&mut self, node: NodeId, at: Instant) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.heard = peer.heard.max(at);
        }
    }

    /// Marks a disconnected peer suspect, and makes its next probe due.
    pub(crate) fn unlinked(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if let Some(peer) = self.peers.get_mut(&node)
            && peer.liveness == Liveness::Up
        {
            peer.turn(node, Liveness::Suspect, cx);
            peer.pinged = Instant(0);
        }
    }

    /// Probes a newly connected peer.
    pub(crate) fn linked(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.probe(node, cx);
        }
    }

    /// Applies timeouts and probes silent peers. Returns those newly marked down.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, distances: &Distances) -> Vec<NodeId> {
        self.forgive_own_sleep(cx.now.monotonic, cx.config);
        let mut downed = Vec::new();
        for (&node, peer) in &mut self.peers {
            if peer.judge(node, distances.round_trip_ms(node), cx) && peer.liveness == Liveness::Down {
                downed.push(node);
            }
        }
        self.probe_some(cx);
        downed
    }

    /// When the table needs its next tick.
    pub(crate) fn deadline(&self, config: &Config) -> Option<Instant> {
        let looked = self.looked?;
        (!self.peers.is_empty()).then(|| looked.plus_ms(config.ping_interval_ms))
    }

    /// Probes up to `probes_max` peers, preferring those least recently seen or probed.
    fn probe_some(&mut self, cx: &mut Context<'_>) {
        let (now, interval_ms) = (cx.now.monotonic, cx.config.ping_interval_ms);
        let last = |peer: &Observed| peer.heard.max(peer.pinged);
        let mut due: Vec<(Instant, NodeId)> = self
            .peers
            .iter()
            .filter(|(_, peer)| now.since_ms(last(peer)) >= interval_ms)
            .map(|(&node, peer)| (last(peer), node))
            .collect();
        if due.len() > cx.config.probes_max {
            due.select_nth_unstable(cx.config.probes_max);
            due.truncate(cx.config.probes_max);
        }
        due.sort();
        for (_, node) in due {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.probe(node, cx);
            }
        }
    }

    /// Discounts the time during which this node was paused, so that peers are not blamed for it.
    fn forgive_own_sleep(&mut self, now: Instant, config: &Config) {
        let before = self.looked.replace(now).unwrap_or(now);
        let slept_ms = now.since_ms(before).saturating_sub(config.ping_interval_ms);
        if slept_ms > config.ping_interval_ms {
            for peer in self.peers.values_mut() {
                peer.asked = peer.asked.map(|asked| asked.plus_ms(slept_ms).min(now));
                peer.steady_since = None;
            }
        }
    }
}

impl Observed {
    fn probe(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.pinged = cx.now.monotonic;
        self.asked = self.asked.or(Some(cx.now.monotonic));
        cx.send(node, Body::Ping);
    }

    fn heard(&mut self, node: NodeId, cx: &mut Context<'_>) -> bool {
        let now = cx.now.monotonic;
        if let Some(asked) = self.asked.take()
            && self.liveness == Liveness::Up
        {
            self.timeouts.answered_after(now.0.saturating_sub(asked.0));
        }
        self.heard = now;
        if self.liveness == Liveness::Up {
            return false;
        }
        let steady_since = *self.steady_since.get_or_insert(now);
        if now.since_ms(steady_since) < self.must_be_steady_ms() {
            // A suspect peer receives requests, but is not relied on.
            self.turn(node, Liveness::Suspect, cx);
            return false;
        }
        self.turn(node, Liveness::Up, cx)
    }

    fn must_be_steady_ms(&self) -> u64 {
        let beyond = self.flaps.saturating_sub(FLAPS_FREE).min(8);
        if self.flaps < FLAPS_FREE { 0 } else { (STEADY_MS << beyond).min(STEADY_MAX_MS) }
    }

    fn judge(&mut self, node: NodeId, round_trip_ms: u64, cx: &mut Context<'_>) -> bool {
        let now = cx.now.monotonic;
        if self.flaps > 0 && now.since_ms(self.fell) >= FLAP_FORGOTTEN_MS {
            self.flaps -= 1;
            self.fell = now;
        }
        // No response can come sooner than a round trip.
        let silent_ms = self.asked.map_or(0, |asked| now.since_ms(asked)).saturating_sub(round_trip_ms);
        let suspect_after_ms = self.timeouts.suspect_after_ms(cx.config);
        let liveness = match self.liveness {
            _ if silent_ms >= cx.config.down_after_ms.max(suspect_after_ms) => Liveness::Down,
            Liveness::Up if silent_ms >= suspect_after_ms => Liveness::Suspect,
            unchanged => unchanged,
        };
        if liveness != Liveness::Up && silent_ms >= suspect_after_ms {
            self.steady_since = None;
        }
        self.turn(node, liveness, cx)
    }

    fn turn(&mut self, node: NodeId, liveness: Liveness, cx: &mut Context<'_>) -> bool {
        let turned = self.liveness != liveness;
        if turned {
            if self.liveness == Liveness::Up {
                self.flaps += 1;
                self.fell = cx.now.monotonic;
                self.steady_since = None;
            }
            self.liveness = liveness;
            self.since = cx.now.monotonic;
            cx.publish(Notice::Liveness { node, liveness });
        }
        turned
    }
}
