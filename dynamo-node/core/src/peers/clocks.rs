//! Cluster time: the median of the members' wall clocks, so that one wrong clock neither hides values nor misdates writes (rule P5).
//!
//! Peers' clocks are kept as offsets from this node's monotonic clock. They stay valid when its wall clock jumps, and during a partition.
//!
//! After a start, a node holds requests for up to three seconds, until a peer's clock agrees with its own or two outvote
//! it. If its only peer disagrees, it takes that peer's cluster time, provided that the peer has made such a comparison. A
//! node without peers serves by its own clock, but erases nothing as expired until it has compared.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use super::LivenessTable;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, ComparedTime};
use crate::metadata::ClusterState;
use crate::time::{Instant, Now, Timestamp};
use crate::version::WAIT_MAX_MS;

/// A clock this close to the median is not corrected, so two nodes stay within the margin of late writes (rule P22).
const TOLERANCE_MS: u64 = 50;

/// Two clocks this close agree. A sample with a longer round trip is discarded.
const AGREEMENT_MS: u64 = 1_000;

/// How many peers are sampled in one gossip interval.
const SAMPLES_PER_ROUND: usize = 2;

#[derive(Debug, Default)]
struct Peer {
    asked_at: Instant,
    awaited: Option<OpId>,
    offset_ms: Option<i64>,
    /// How wrong that offset may be: half of its round trip.
    error_ms: u64,
    /// An upper bound on the offset of its cluster time, so that a slow reply does not suggest a slow clock.
    cluster_offset_ms: Option<i64>,
}

/// What supports this node's cluster time since its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Basis {
    #[default]
    OwnClock,
    /// The only known peer disagrees, and has compared its clock with others. This is the offset of its cluster time.
    Borrowed(i64),
    /// A peer has agreed, or enough are known to outvote this node.
    Compared,
}

/// What is known of the other members' wall clocks.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    peers: BTreeMap<NodeId, Peer>,
    /// The offsets between which this node's clock would be a median. `None`: too few peers are known to outvote it.
    median_range: Option<(i64, i64)>,
    /// The errors of the samples cannot move the median by more.
    median_error_ms: u64,
    basis: Basis,
    own_offset_ms: i64,
    next_round: Instant,
}

impl Clocks {
    /// The cluster time.
    pub(crate) fn read(&self, now: Now) -> Timestamp {
        let (low, high) = match (self.median_range, self.basis) {
            (Some(range), _) => range,
            (None, Basis::Borrowed(offset_ms)) => (offset_ms, offset_ms),
            (None, _) => return now.wall,
        };
        let own = offset_ms(now.wall, now.monotonic);
        let correction = own.clamp(low, high).saturating_sub(own);
        if correction.unsigned_abs() <= TOLERANCE_MS + self.median_error_ms {
            return now.wall;
        }
        Timestamp(now.wall.0.saturating_add_signed(correction))
    }

    /// The earliest cluster time of any member that may have written during a request's wait.
    pub(crate) fn earliest(&self, now: Now) -> Timestamp {
        let recent = self.peers.values().filter(|peer| now.monotonic.since_ms(peer.asked_at) <= WAIT_MAX_MS);
        let offsets = recent.filter_map(|peer| peer.cluster_offset_ms);
        let times = offsets.map(|offset| Timestamp((now.monotonic.0 / 1_000).saturating_add_signed(offset)));
        times.fold(self.read(now), Timestamp::min)
    }

    /// Whether the cluster time rests on more than this node's clock, unless there is no other.
    pub(crate) fn are_compared(&self, state: &ClusterState) -> bool {
        self.basis != Basis::OwnClock || state.members.len() == 1
    }

    /// A borrowed time is not lent on, or two nodes could keep each other on it.
    pub(crate) fn compared_time(&self, now: Now) -> ComparedTime {
        ComparedTime((self.basis == Basis::Compared).then(|| self.read(now)))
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

    pub(crate) fn on_message(
        &mut self,
        cx: &Context<'_>,
        from: NodeId,
        op: OpId,
        wall: Timestamp,
        compared: ComparedTime,
    ) {
        let Some(peer) = self.peers.get_mut(&from).filter(|peer| peer.awaited == Some(op)) else {
            return;
        };
        peer.awaited = None;
        let round_trip_ms = cx.now.monotonic.since_ms(peer.asked_at);
        if flaw!(cx.config, trusts_own_clock) {
            self.basis = Basis::Compared;
            return;
        }
        if round_trip_ms > AGREEMENT_MS {
            return;
        }
        peer.error_ms = round_trip_ms / 2;
        let read_at = peer.asked_at.plus_ms(peer.error_ms);
        let offset = offset_ms(wall, read_at);
        peer.offset_ms = Some(offset);
        peer.cluster_offset_ms = compared.0.map(|time| offset_ms(time, peer.asked_at));
        self.update_median();
        let agrees = offset.abs_diff(offset_ms(cx.now.wall, cx.now.monotonic)) <= AGREEMENT_MS;
        if agrees || self.median_range.is_some() {
            self.basis = Basis::Compared;
        } else if self.basis != Basis::Compared
            && let Some(cluster_time) = compared.0
        {
            self.basis = Basis::Borrowed(offset_ms(cluster_time, read_at));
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
        let mut errors: Vec<u64> = self.peers.values().map(|peer| peer.error_ms).collect();
        errors.sort_unstable();
        self.median_error_ms = errors.iter().rev().nth(half).copied().unwrap_or(0);
    }
}

fn offset_ms(wall: Timestamp, monotonic: Instant) -> i64 {
    wall.0.checked_signed_diff(monotonic.0 / 1_000).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_corrected_only_by_more_than_its_samples_can_be_wrong() {
        let now = Now { monotonic: Instant(0), wall: Timestamp(10_000) };
        for (errors_ms, expected) in [([0, 0], 10_200), ([0, 200], 10_200), ([200, 200], 10_000)] {
            let mut clocks = Clocks::default();
            for (node, error_ms) in (1..).zip(errors_ms) {
                let peer = Peer { offset_ms: Some(10_200), error_ms, ..Peer::default() };
                clocks.peers.insert(NodeId(node), peer);
            }
            clocks.update_median();
            assert_eq!(clocks.read(now), Timestamp(expected), "{errors_ms:?}");
        }
    }
}
