//! Cluster time: the median of the members' wall clocks, so that one wrong clock neither hides values nor misdates writes (rule P5).
//!
//! Peers' clocks are kept as offsets from this node's monotonic clock. They stay valid when its wall clock jumps, and during a partition.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use super::LivenessTable;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::Body;
use crate::time::{Instant, Now, Timestamp};

/// A clock this close to the median is not corrected. A sample with a longer round trip is discarded.
const TOLERANCE_MS: u64 = 1_000;

/// How many peers are sampled in one gossip interval.
const SAMPLES_PER_ROUND: usize = 2;

#[derive(Debug, Default)]
struct Peer {
    asked_at: Instant,
    awaited: Option<OpId>,
    offset_ms: Option<i64>,
}

/// What is known of the other members' wall clocks.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    peers: BTreeMap<NodeId, Peer>,
    /// The offsets between which this node's clock would be a median. `None`: too few peers are known to outvote it.
    median_range: Option<(i64, i64)>,
    own_offset_ms: i64,
    next_round: Instant,
}

impl Clocks {
    /// The cluster time.
    pub(crate) fn read(&self, now: Now) -> Timestamp {
        let Some((low, high)) = self.median_range else { return now.wall };
        let own = offset_ms(now.wall, now.monotonic);
        let correction = own.clamp(low, high).saturating_sub(own);
        if correction.unsigned_abs() <= TOLERANCE_MS {
            return now.wall;
        }
        Timestamp(now.wall.0.saturating_add_signed(correction))
    }

    /// Samples the peers that have waited longest. After a jump of this node's clock it samples all, since theirs may have jumped too.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, liveness: &LivenessTable) {
        let own = offset_ms(cx.now.wall, cx.now.monotonic);
        let has_jumped = std::mem::replace(&mut self.own_offset_ms, own).abs_diff(own) > TOLERANCE_MS;
        if cx.now.monotonic < self.next_round && !has_jumped {
            return;
        }
        self.next_round = cx.now.monotonic.plus_ms(cx.config.gossip_interval_ms);
        let mut nodes: Vec<NodeId> = liveness.up().collect();
        if !has_jumped {
            nodes.sort_by_key(|node| self.peers.get(node).map(|peer| peer.asked_at));
            nodes.truncate(SAMPLES_PER_ROUND);
        }
        nodes.into_iter().for_each(|node| self.ask(cx, node));
    }

    pub(crate) fn ask(&mut self, cx: &mut Context<'_>, node: NodeId) {
        let peer = self.peers.entry(node).or_default();
        let op = cx.ids.operation();
        peer.asked_at = cx.now.monotonic;
        peer.awaited = Some(op);
        cx.send(node, Body::AskClock(op));
    }

    pub(crate) fn on_message(&mut self, cx: &Context<'_>, from: NodeId, op: OpId, wall: Timestamp) {
        let Some(peer) = self.peers.get_mut(&from).filter(|peer| peer.awaited == Some(op)) else { return };
        peer.awaited = None;
        let round_trip_ms = cx.now.monotonic.since_ms(peer.asked_at);
        if round_trip_ms <= TOLERANCE_MS && !flaw!(cx.config, trusts_own_clock) {
            peer.offset_ms = Some(offset_ms(wall, peer.asked_at.plus_ms(round_trip_ms / 2)));
            self.update_median();
        }
    }

    /// Forgets the clocks of former members.
    pub(crate) fn retain(&mut self, is_member: impl Fn(&NodeId) -> bool) {
        self.peers.retain(|node, _| is_member(node));
        self.update_median();
    }

    fn update_median(&mut self) {
        let mut offsets: Vec<i64> = self.peers.values().filter_map(|peer| peer.offset_ms).collect();
        offsets.sort_unstable();
        // Up to this many peers can be on one side without forming a majority of all clocks.
        let half = offsets.len().div_ceil(2);
        self.median_range = offsets.iter().rev().nth(half).copied().zip(offsets.get(half).copied());
    }
}

fn offset_ms(wall: Timestamp, monotonic: Instant) -> i64 {
    wall.0.checked_signed_diff(monotonic.0 / 1_000).unwrap_or(i64::MAX)
}
