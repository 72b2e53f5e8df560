//! The lines of `status` about zones and the links between them.

use dynamo_ops::zones::{Topology, Zone, ZoneLink};

use crate::prelude::*;
use crate::text::aligned;

const ZONES_SHOWN: usize = 5;

/// All the links of three zones.
const LINKS_SHOWN: usize = 6;

const HEADINGS: [&str; 11] =
    ["FROM", "TO", "LINK", "RTT", "MIN RTT", "QUEUE", "LOSS", "SENT", "HINTS", "OLDEST", "CATCH-UP"];

/// How many nodes are up in each zone. Zones with missing nodes come first.
pub(super) fn summary(topology: &Topology) -> Option<String> {
    let mut zones: Vec<&Zone> = topology.zones.iter().collect();
    zones.sort_by_key(|zone| zone.nodes_up == zone.nodes.len());
    let zones: Vec<String> =
        zones.iter().map(|zone| format!("{} {}/{} up", zone.name, zone.nodes_up, zone.nodes.len())).collect();
    (zones.len() > 1).then(|| format!("zones: {}", join_truncated(&zones, ZONES_SHOWN)))
}

/// How far each site is behind: the hints that the other sites hold for it.
pub(super) fn lag(topology: &Topology) -> String {
    let describe = |zone: &Zone| {
        let inbound = || topology.links.iter().filter(|link| link.to == zone.name);
        let lag = match inbound().filter_map(|link| link.hints_age_ms).max() {
            Some(age_ms) => {
                format!(
                    "{} ({})",
                    count(inbound().map(|link| link.hints).sum(), "hint"),
                    format_duration(age_ms)
                )
            }
            None if inbound().count() + 1 < topology.zones.len() => "unknown".to_owned(),
            None => "none".to_owned(),
        };
        format!("{} {lag}", zone.name)
    };
    format!("lag: {}", topology.zones.iter().map(describe).collect::<Vec<_>>().join(", "))
}

/// The table of links, after an empty line.
pub(super) fn links(topology: &Topology, is_wide: bool) -> Vec<String> {
    let all = topology.links.len();
    let shown = if is_wide || all <= LINKS_SHOWN {
        topology.links.iter().collect()
    } else {
        topology.links_by_urgency().into_iter().take(LINKS_SHOWN).collect::<Vec<_>>()
    };
    if shown.is_empty() {
        return Vec::new();
    }
    let mut rows = vec![HEADINGS.map(str::to_owned).to_vec()];
    rows.extend(shown.iter().copied().map(row));
    let more = (shown.len() < all).then(|| format!("{} more links; use -o wide", all - shown.len()));
    [String::new()].into_iter().chain(aligned(&rows)).chain(more).collect()
}

fn row(link: &ZoneLink) -> Vec<String> {
    let known = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let time = |us: Option<u64>| known(us.and_then(|us| u32::try_from(us).ok()).map(units::micros_short));
    vec![
        link.from.clone(),
        link.to.clone(),
        link.state.as_str().to_owned(),
        time(link.rtt_us),
        time(link.base_rtt_us),
        known(link.queue_us.map(|us| format!("{}ms", us / 1_000))),
        known(link.loss_permille.map(|share| format!("{}.{}%", share / 10, share % 10))),
        known(link.sent_bytes_per_second.map(|rate| format!("{}/s", format_bytes(rate)))),
        link.hints.to_string(),
        known(link.hints_age_ms.map(format_duration)),
        link.catch_up_partitions.to_string(),
    ]
}

#[cfg(test)]
mod tests {
    use dynamo_ops::zones::Observation;
    use dynamo_types::wire::status::Liveness;
    use dynamo_types::wire::telemetry::{OtherSample, StateSample};

    use super::*;

    /// One node in each zone, without measurements of its links. The last is down if there are several.
    fn topology(zones: u64) -> Topology {
        let names: Vec<Name> = (1..=zones).map(|zone| format!("z{zone}").parse().unwrap()).collect();
        let down = OtherSample {
            node: NodeId(zones),
            liveness: Liveness::Down,
            since_ms: 0,
            hints: 12,
            hints_ms: 61_000,
            state_version: None,
        };
        let state = StateSample { noted: vec![down], ..StateSample::default() };
        let member = |(node, name)| {
            let mut member = Observation::new(NodeId(node), name, name);
            member.is_up = node < zones.max(2);
            member.state = member.is_up.then_some(&state);
            member
        };
        Topology::of(&(1..).zip(&names).map(member).collect::<Vec<_>>())
    }

    #[test]
    fn one_zone_adds_nothing_and_many_show_their_problems_first() {
        assert_eq!((summary(&topology(1)), links(&topology(1), true)), (None, Vec::new()));
        let many = topology(9);
        assert_eq!(
            summary(&many).unwrap(),
            "zones: z9 0/1 up, z1 1/1 up, z2 1/1 up, z3 1/1 up, z4 1/1 up and 4 more"
        );
        let lines = links(&many, false);
        assert_eq!(lines[2], "z1    z9  down  -    -        -      -     -     12     1m1s    0");
        assert_eq!((lines.len(), &*lines[8]), (9, "58 more links; use -o wide"));
        assert_eq!(links(&many, true).len(), 2 + 64);
    }
}
