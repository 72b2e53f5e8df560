//! Groups members by zone, and sums the round-trip time, traffic and replication backlog between zones.

use std::collections::BTreeMap;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::repair::ComparisonPurpose;
use dynamo_types::wire::rpc::FAR_RTT_US;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Histogram, StateSample};
use serde::Serialize;

/// One member's input to a [`Topology`].
#[derive(Debug, Clone)]
pub struct Observation<'a> {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: &'a Name,
    /// The node's zone.
    pub zone: &'a Name,
    /// Whether it serves requests.
    pub is_up: bool,
    /// Its links. Old recordings have none.
    pub links: &'a [PeerLink],
    /// The state in its latest telemetry sample.
    pub state: Option<&'a StateSample>,
}

impl<'a> Observation<'a> {
    /// A member that has reported nothing.
    pub fn new(node: NodeId, name: &'a Name, zone: &'a Name) -> Self {
        Self { node, name, zone, is_up: false, links: &[], state: None }
    }
}

/// The zones of a cluster and the links between them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Topology {
    /// Sorted by name.
    pub zones: Vec<Zone>,
    /// One for each direction, sorted by zone. A zone in which no node reports has no outgoing links.
    pub links: Vec<ZoneLink>,
    /// Indexes into `zones`.
    #[serde(skip)]
    zone_of: BTreeMap<NodeId, usize>,
    #[serde(skip)]
    distances_us: BTreeMap<(usize, usize), u64>,
    #[serde(skip)]
    rtts_us: BTreeMap<(usize, usize), u64>,
}

/// One zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Zone {
    /// The zone name.
    pub name: String,
    /// The names of its members.
    pub nodes: Vec<String>,
    /// The number of members that serve requests.
    pub nodes_up: usize,
    /// Pending hints for the zone's members, summed over all nodes.
    pub hints: u64,
}

/// One direction between two zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ZoneLink {
    /// The sending zone.
    pub from: String,
    /// The receiving zone.
    pub to: String,
    /// How the nodes of `from` see those of `to`.
    pub state: LinkState,
    /// The median of the current round-trip times, in microseconds.
    pub rtt_us: Option<u64>,
    /// The lowest recent round-trip time, in microseconds.
    pub base_rtt_us: Option<u64>,
    /// UDP payload sent per second.
    pub sent_bytes_per_second: Option<u64>,
    /// Hints that nodes of `from` hold for nodes of `to`.
    pub hints: u64,
    /// The longest time for which one of those queues has not been empty.
    pub hints_age_ms: Option<u64>,
    /// Partitions that restarted or new replicas in `to` have yet to synchronize with `from`.
    pub catch_up_partitions: u64,
    /// The longest that a request has recently waited to be sent, in microseconds.
    pub queue_us: Option<u64>,
    /// The packets lost in the last 30 seconds, in thousandths.
    pub loss_permille: Option<u64>,
}

/// How many of the connections between two zones work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkState {
    /// No connection works.
    Down,
    /// Some connections work.
    Partial,
    /// All connections work.
    Up,
}

impl LinkState {
    /// Its name in output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Partial => "partial",
            Self::Up => "up",
        }
    }
}

/// The sums for one [`ZoneLink`].
#[derive(Default)]
struct Totals {
    pairs: usize,
    pairs_down: usize,
    rtts_us: Vec<u64>,
    base_rtt_us: Option<u64>,
    sent_bytes_per_second: Option<u64>,
    hints: u64,
    hints_age_ms: Option<u64>,
    catch_up_partitions: u64,
    queue_us: Option<u64>,
    packets_sent: u64,
    packets_lost: u64,
}

impl Topology {
    /// Summarizes the members.
    pub fn of(members: &[Observation<'_>]) -> Self {
        let mut by_zone = BTreeMap::<&Name, Vec<&Observation<'_>>>::new();
        members.iter().for_each(|member| by_zone.entry(member.zone).or_default().push(member));
        let mut topology = Self::default();
        for (index, (name, members)) in by_zone.into_iter().enumerate() {
            topology.zone_of.extend(members.iter().map(|member| (member.node, index)));
            topology.zones.push(Zone {
                name: name.to_string(),
                nodes: members.iter().map(|member| member.name.to_string()).collect(),
                nodes_up: members.iter().filter(|member| member.is_up).count(),
                hints: 0,
            });
        }
        let mut totals = BTreeMap::new();
        members.iter().for_each(|member| topology.count(member, &mut totals));
        for (ends, totals) in totals {
            topology.add_link(ends, totals);
        }
        topology
    }

    fn count(&self, member: &Observation<'_>, totals: &mut BTreeMap<(usize, usize), Totals>) {
        let index = |node| self.zone_of.get(&node).copied();
        let Some(own) = index(member.node) else { return };
        if member.state.is_none() && member.links.is_empty() {
            return;
        }
        for (other, zone) in self.zones.iter().enumerate() {
            totals.entry((own, other)).or_default().pairs += zone.nodes.len();
        }
        for (other, link) in member.links.iter().filter_map(|link| Some((index(link.node)?, link))) {
            totals.entry((own, other)).or_default().add(link);
        }
        let Some(state) = member.state else { return };
        for (other, peer) in state.noted.iter().filter_map(|peer| Some((index(peer.node)?, peer))) {
            let totals = totals.entry((own, other)).or_default();
            totals.pairs_down += usize::from(peer.liveness == Liveness::Down);
            totals.hints = totals.hints.saturating_add(peer.hints);
            totals.hints_age_ms = totals.hints_age_ms.max((peer.hints > 0).then_some(peer.hints_ms));
        }
        for comparison in &state.comparisons {
            if let (ComparisonPurpose::CatchUp | ComparisonPurpose::Fill, Some(source)) =
                (comparison.purpose, index(comparison.peer))
            {
                totals.entry((source, own)).or_default().catch_up_partitions +=
                    u64::from(comparison.partitions);
            }
        }
    }

    fn add_link(&mut self, (from, to): (usize, usize), mut totals: Totals) {
        if let Some(zone) = self.zones.get_mut(to) {
            zone.hints = zone.hints.saturating_add(totals.hints);
        }
        if from == to || totals.pairs == 0 {
            return;
        }
        let Some((source, target)) = self.zones.get(from).zip(self.zones.get(to)) else { return };
        if let Some(us) = totals.base_rtt_us {
            let distance = self.distances_us.entry((from.min(to), from.max(to))).or_insert(us);
            *distance = us.min(*distance);
        }
        let state = match totals.pairs_down {
            0 => LinkState::Up,
            down if down < totals.pairs => LinkState::Partial,
            _ => LinkState::Down,
        };
        totals.rtts_us.sort_unstable();
        let median_us = totals.rtts_us.get(totals.rtts_us.len() / 2).copied();
        let rtt_us = if state == LinkState::Down { None } else { median_us };
        self.rtts_us.extend(rtt_us.map(|us| ((from, to), us)));
        self.links.push(ZoneLink {
            from: source.name.clone(),
            to: target.name.clone(),
            state,
            rtt_us,
            base_rtt_us: totals.base_rtt_us,
            sent_bytes_per_second: totals.sent_bytes_per_second,
            hints: totals.hints,
            hints_age_ms: totals.hints_age_ms,
            catch_up_partitions: totals.catch_up_partitions,
            queue_us: totals.queue_us,
            loss_permille: totals
                .packets_lost
                .saturating_mul(1000)
                .checked_div(totals.packets_sent)
                .map(|share| share.min(1000)),
        });
    }

    /// The zone of a member.
    pub fn zone_of(&self, node: NodeId) -> Option<&Zone> {
        self.zones.get(*self.zone_of.get(&node)?)
    }

    /// The round trip between the zones of two nodes, in microseconds: zero within a zone, and `None` if it
    /// has not been measured. It is the best of all their links, so one node's slow link is not distance.
    pub fn distance_us(&self, one: NodeId, other: NodeId) -> Option<u64> {
        match self.zone_of.get(&one).zip(self.zone_of.get(&other)) {
            Some((one, other)) if one != other => {
                self.distances_us.get(&(*one.min(other), *one.max(other))).copied()
            }
            _ => Some(0),
        }
    }

    /// The current round-trip time between two nodes' zones, minus their base distance.
    pub(crate) fn queueing_us(&self, from: NodeId, to: NodeId) -> Option<u64> {
        let rtt_us = self.rtts_us.get(&(*self.zone_of.get(&from)?, *self.zone_of.get(&to)?))?;
        Some(rtt_us.saturating_sub(self.distance_us(from, to)?))
    }

    /// The longest distance between two zones, in microseconds; zero if the cluster is on one site.
    pub fn diameter_us(&self) -> u64 {
        self.distances_us.values().copied().filter(|us| *us >= FAR_RTT_US).max().unwrap_or(0)
    }

    /// A replica's response times at a coordinator, less the distance between them.
    pub fn without_distance(
        &self,
        coordinator: NodeId,
        replica: NodeId,
        times: &Histogram,
    ) -> Option<Histogram> {
        let distance_us = u32::try_from(self.distance_us(coordinator, replica)?).ok()?;
        let mut buckets = BTreeMap::<u32, u64>::new();
        for &(us, count) in times.buckets() {
            let sum = buckets.entry(us.saturating_sub(distance_us)).or_default();
            *sum = sum.saturating_add(count);
        }
        Histogram::new(buckets.into_iter().collect()).ok()
    }

    /// The links, with those that are down or behind first. For output that has space for only a few.
    pub fn links_by_urgency(&self) -> Vec<&ZoneLink> {
        let mut links: Vec<&ZoneLink> = self.links.iter().collect();
        links.sort_by_key(|link| (link.state, link.hints == 0 && link.catch_up_partitions == 0));
        links
    }
}

impl Totals {
    fn add(&mut self, link: &PeerLink) {
        self.rtts_us.extend(link.rtt_us);
        self.queue_us = self.queue_us.max(link.queue.map(|queue| queue.delay_us));
        self.packets_sent = self.packets_sent.saturating_add(link.recent.sent);
        self.packets_lost = self.packets_lost.saturating_add(link.recent.lost);
        self.base_rtt_us = self.base_rtt_us.into_iter().chain(link.base_rtt_us.or(link.rtt_us)).min();
        self.sent_bytes_per_second =
            Some(self.sent_bytes_per_second.unwrap_or(0).saturating_add(link.sent_bytes_per_second));
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::repair::Comparison;
    use dynamo_types::wire::telemetry::OtherSample;

    use super::*;

    /// Nodes 0 and 1 are in zone a, 2 and 3 in b, and 4 in c. Node 4 is down.
    fn topology(has_links: bool) -> Topology {
        let names = ["a", "a", "b", "b", "c"].map(|name| name.parse::<Name>().unwrap());
        let links = |from: u64| -> Vec<PeerLink> {
            let link = |to: u64| {
                let mut link = PeerLink::new(NodeId(to), String::new());
                let us = if from / 2 == to / 2 { 200 } else { 80_000 + 1_000 * (from + to) };
                link.base_rtt_us = Some(us);
                link.rtt_us = Some(us + 500);
                link.sent_bytes_per_second = 100;
                link
            };
            (0..5).filter(|to| has_links && *to != from).map(link).collect()
        };
        let down = OtherSample {
            node: NodeId(4),
            liveness: Liveness::Down,
            since_ms: 9_000,
            hints: 7,
            hints_ms: 9_000,
            state_version: None,
        };
        let comparison = |purpose| Comparison { peer: NodeId(2), purpose, partitions: 5, age_ms: 0 };
        let comparisons = [ComparisonPurpose::CatchUp, ComparisonPurpose::Verify].map(comparison).into();
        let state = StateSample { noted: vec![down], comparisons, ..StateSample::default() };
        let links = [0, 1, 2, 3].map(links);
        let mut members: Vec<_> =
            (0..).zip(&names).map(|(node, name)| Observation::new(NodeId(node), name, name)).collect();
        for (member, links) in members.iter_mut().zip(&links) {
            member.is_up = true;
            member.links = links;
            member.state = Some(&state);
        }
        Topology::of(&members)
    }

    #[test]
    fn links_and_backlog_add_up_by_zone() {
        let topology = topology(true);
        let zones: Vec<_> =
            topology.zones.iter().map(|zone| (&*zone.name, zone.nodes_up, zone.hints)).collect();
        assert_eq!(zones, [("a", 2, 0), ("b", 2, 0), ("c", 0, 28)]);
        let [a_c, b_c, b_a, a_b] = topology.links_by_urgency()[..] else { panic!("{topology:?}") };
        assert_eq!([&a_c.to, &b_c.from, &b_a.to, &a_b.to], ["c", "b", "a", "b"]);
        assert_eq!(
            (a_c.state, a_c.rtt_us, a_c.hints, a_c.hints_age_ms),
            (LinkState::Down, None, 14, Some(9_000))
        );
        assert_eq!(
            (a_b.rtt_us, a_b.base_rtt_us, a_b.sent_bytes_per_second),
            (Some(83_500), Some(82_000), Some(400))
        );
        assert_eq!((b_a.catch_up_partitions, a_b.catch_up_partitions), (10, 0));
    }

    #[test]
    fn distance_is_the_best_link_between_two_zones() {
        let topology = topology(true);
        let distance = |one, other| topology.distance_us(NodeId(one), NodeId(other));
        assert_eq!([distance(0, 1), distance(1, 3), distance(4, 0)], [Some(0), Some(82_000), Some(84_000)]);
        let times = Histogram::new(vec![(81_000, 1), (82_000, 2), (90_000, 4)]).unwrap();
        let net = topology.without_distance(NodeId(0), NodeId(2), &times).unwrap();
        assert_eq!(net.buckets(), [(0, 3), (8_000, 4)]);
    }

    #[test]
    fn older_nodes_report_a_backlog_but_no_distance() {
        let topology = topology(false);
        let link = topology.links_by_urgency()[0];
        assert_eq!((link.hints, link.base_rtt_us, link.sent_bytes_per_second), (14, None, None));
        assert_eq!((topology.distance_us(NodeId(0), NodeId(2)), topology.diameter_us()), (None, 0));
    }
}
