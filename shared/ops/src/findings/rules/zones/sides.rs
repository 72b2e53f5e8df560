//! Divides the zones into groups that can reach each other.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::status::Liveness;

use crate::findings::{ClusterSnapshot, Diagnosis, Member, Observed};
use crate::format::abbreviate;

/// Zones that fall silent within this time of each other are one finding.
const SIMULTANEOUS_MS: u64 = 10_000;

/// Zones that are connected, or that are all silent.
#[derive(Default)]
pub(super) struct Side<'a> {
    pub(super) zones: BTreeSet<&'a str>,
    pub(super) nodes: Vec<&'a Member>,
}

/// A cluster with more than one side.
pub(super) struct Split<'a> {
    /// Of the sides that respond, the one with the most voters.
    pub(super) main: Side<'a>,
    /// The other sides that respond.
    pub(super) isolated: Vec<Side<'a>>,
    /// The zones that neither this host nor any other zone reaches, grouped by when they fell silent.
    pub(super) silent: Vec<Side<'a>>,
}

/// The nodes of the isolated sides that respond.
pub(in crate::findings) fn isolated(snapshot: &ClusterSnapshot) -> BTreeSet<NodeId> {
    let sides = Split::of(snapshot).map_or_default(|split| split.isolated);
    sides
        .iter()
        .flat_map(|side| &side.nodes)
        .filter(|node| node.observed.is_ok())
        .map(|node| node.node)
        .collect()
}

impl<'a> Split<'a> {
    pub(super) fn of(snapshot: &'a ClusterSnapshot) -> Option<Self> {
        let members: Vec<_> = snapshot.zoned().map(|(node, zone)| (node, zone.as_str())).collect();
        // Each zone starts as its own side. One working link joins two sides.
        let mut labels: BTreeMap<NodeId, &str> =
            members.iter().map(|(node, zone)| (node.node, *zone)).collect();
        for (node, report) in snapshot.responding() {
            for peer in report.peers.iter().filter(|peer| peer.liveness == Liveness::Up) {
                if let Some((&own, &other)) = labels.get(&node.node).zip(labels.get(&peer.node))
                    && own != other
                {
                    labels.values_mut().filter(|label| **label == other).for_each(|label| *label = own);
                }
            }
        }
        let mut sides = BTreeMap::<&str, Side<'a>>::new();
        for (node, zone) in members {
            let side = sides.entry(labels.get(&node.node)?).or_default();
            side.zones.insert(zone);
            side.nodes.push(node);
        }
        let (mut isolated, silent): (Vec<_>, Vec<_>) = sides.into_values().partition(Side::responds);
        isolated.sort_by_key(|side| (Reverse(side.voters()), side.zones.first().copied()));
        let main = (!isolated.is_empty()).then(|| isolated.remove(0))?;
        // A node without metadata reports no peers, which is no evidence of a cut.
        let is_missed = |side: &Side<'_>| main.views_of(side).next().is_some();
        isolated.retain(is_missed);
        let is_lost =
            |side: &Side<'_>| is_missed(side) && side.nodes.iter().all(|node| node.observed.is_err());
        let silent = main.group_by_time(silent.into_iter().filter(is_lost).collect());
        (!silent.is_empty() || !isolated.is_empty()).then_some(Self { main, isolated, silent })
    }
}

impl Side<'_> {
    fn reports(&self) -> impl Iterator<Item = &Observed> {
        self.nodes
            .iter()
            .filter_map(|node| node.observed.as_deref().ok())
            .filter(|report| report.state_version.is_some())
    }

    /// What the nodes of this side report about those of another.
    fn views_of(&self, other: &Side<'_>) -> impl Iterator<Item = &PeerLink> {
        self.reports().flat_map(|report| &report.peers).filter(|peer| other.contains(peer.node))
    }

    /// Joins the sides that this one lost at about the same time, which suggests a common cause.
    fn group_by_time<'a>(&self, mut lost: Vec<Side<'a>>) -> Vec<Side<'a>> {
        let lost_ms = |side: &Side<'_>| self.last_heard_ms(side).unwrap_or(0);
        lost.sort_by_key(lost_ms);
        let mut groups: Vec<Side<'a>> = Vec::new();
        for side in lost {
            match groups.last_mut() {
                Some(group) if lost_ms(group).abs_diff(lost_ms(&side)) <= SIMULTANEOUS_MS => {
                    group.zones.extend(side.zones);
                    group.nodes.extend(side.nodes);
                }
                _ => groups.push(side),
            }
        }
        groups
    }

    pub(super) fn responds(&self) -> bool {
        self.reports().next().is_some()
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|member| member.node == node)
    }

    pub(super) fn is_subject_of(&self, finding: &Diagnosis) -> bool {
        self.nodes.iter().any(|node| finding.node.as_deref() == Some(node.name.as_str()))
    }

    pub(super) fn voters(&self) -> usize {
        self.nodes.iter().filter(|node| node.is_voter()).count()
    }

    pub(super) fn hints_for(&self, other: &Side<'_>) -> u64 {
        self.views_of(other).map(|peer| peer.hints).fold(0, u64::saturating_add)
    }

    /// When this side last heard any node of the other.
    pub(super) fn last_heard_ms(&self, other: &Side<'_>) -> Option<u64> {
        let heard = other.nodes.iter().flat_map(|node| {
            let by_peers = self.reports().filter_map(|report| Some(report.absentee(node.node)?.heard_ms));
            by_peers.chain(node.background.heard_ms)
        });
        heard.max()
    }

    pub(super) fn zone_names(&self) -> Vec<String> {
        self.zones.iter().map(ToString::to_string).collect()
    }

    pub(super) fn node_names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.to_string()).collect()
    }

    pub(super) fn verb(&self) -> &'static str {
        if self.zones.len() == 1 { "is" } else { "are" }
    }
}

impl fmt::Display for Side<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_zones(&self.zone_names()))
    }
}

/// `zone a` or `zones a and b`. Names such as `zone-1` need no noun.
pub(super) fn format_zones(names: &[String]) -> String {
    let (noun, list) = match names {
        [one] => ("zone", one.clone()),
        [one, other] => ("zones", format!("{one} and {other}")),
        _ => ("zones", abbreviate(names)),
    };
    if names.iter().all(|name| name.starts_with("zone")) { list } else { format!("{noun} {list}") }
}
