//! The output of `health`: a summary, and partitions grouped by state.

use std::collections::BTreeMap;

use dynamo_ops::health::{PartitionHealth, Presence, Service};
use dynamo_types::wire::risk::LossRisk;

use super::Scenario;
use crate::cluster::health::voters;
use crate::prelude::*;
use crate::schema::replication::per_zone;
use crate::staging::report::writes_at_risk;

/// Maximum partition numbers listed in one row.
const NAMED_MAX: usize = 8;

/// The cluster-wide summary.
#[derive(Debug, Serialize)]
pub(super) struct HealthHead {
    /// `healthy`, `degraded` or `unavailable`.
    health: &'static str,
    n: usize,
    r: u8,
    w: u8,
    strict: bool,
    /// Null if the cluster's settings apply.
    bucket: Option<String>,
    partitions: usize,
    /// Fully replicated partitions.
    whole: usize,
    /// Partitions with a read quorum of owners.
    readable: usize,
    /// Partitions with a write quorum of owners.
    writable: usize,
    /// Partitions that accept writes only with a sloppy quorum.
    writable_by_fallbacks: usize,
    /// Partitions with a majority of their owners, which conditional writes need.
    with_majority: usize,
    /// Whether the cluster metadata can be changed.
    metadata_majority: bool,
    /// Partition counts by quorum, for quorums that differ from the cluster's while N changes or is mixed.
    other_quorums: BTreeMap<String, usize>,
    /// Partitions in which reads or writes fail.
    unavailable: usize,
    /// Partitions with no live owner.
    without_copy: usize,
    /// The minimum number of live owners of any partition; with sites, in one of them.
    live_owners_least: usize,
    /// Unreachable owners, summed over all partitions.
    missing_owners: usize,
    nodes_up: usize,
    nodes_down: Vec<Down>,
    /// Nodes whose loss is simulated.
    if_lost: Vec<String>,
    /// By node, the number of partitions in which its "not found" does not count yet.
    uncompared: BTreeMap<String, u32>,
    /// By node, the number of partitions that it is rebuilding after data loss. None of its responses count
    /// there.
    refilling: BTreeMap<String, u32>,
    /// Live nodes that reject writes, with the reason.
    refusing_writes: BTreeMap<String, String>,
    zones: Vec<Zone>,
    /// By node, the writes that other sites have yet to deliver to it.
    backlog: BTreeMap<String, u64>,
    /// The findings of `doctor`, in the same order.
    pub(super) findings: Vec<String>,
    /// With `--if-lost`, the nodes that may hold every copy of an acknowledged write. Empty if none can be lost.
    sole_holders: Vec<String>,
    /// The partitions and the periods of those writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    risk: Option<LossRisk>,
}

#[derive(Debug, Serialize)]
struct Down {
    node: String,
    zone: String,
    error: String,
}

/// Availability within one zone.
#[derive(Debug, Serialize)]
struct Zone {
    name: String,
    nodes: usize,
    nodes_up: usize,
    /// Partitions with a live owner in this zone.
    partitions_live: usize,
}

impl HealthHead {
    /// The exit status for the overall health.
    pub(super) fn exit(&self) -> Exit {
        match self.health {
            "healthy" => Exit::Ok,
            "degraded" => Exit::Degraded,
            _ => Exit::Unavailable,
        }
    }
}

/// Partitions in the same state.
#[derive(Debug, Serialize)]
pub(super) struct Group {
    partitions: usize,
    live_owners: usize,
    /// `owners`, or `none`.
    reads: &'static str,
    /// `owners`, `fallbacks` or `none`.
    writes: &'static str,
    missing: Vec<String>,
    /// Live owners that are rebuilding their replica.
    refilling: Vec<String>,
    /// Live owners that reject writes.
    refusing_writes: Vec<String>,
    /// The partition numbers.
    numbers: Vec<u32>,
}

pub(super) fn document(scenario: &Scenario, all: &[PartitionHealth]) -> Document<HealthHead, Group> {
    let head = head(scenario, all);
    let items = groups(scenario, all);
    let lines = lines(&head, per_zone(scenario.sites.are_several()));
    Document { kind: "health", head, lines, items }
}

fn head(scenario: &Scenario, all: &[PartitionHealth]) -> HealthHead {
    let of = |is: &dyn Fn(&PartitionHealth) -> bool| all.iter().filter(|partition| is(partition)).count();
    let whole = of(&|partition| {
        partition.is_whole() && !partition.owners.iter().any(|owner| scenario.backlog.contains_key(owner))
    });
    let unavailable = of(&PartitionHealth::is_unavailable);
    let nodes = &scenario.nodes;
    let down =
        nodes.iter().filter(|node| node.presence == Presence::Down && !node.is_lost).map(|node| Down {
            node: node.view.name.to_string(),
            zone: node.view.zone.to_string(),
            error: node
                .error
                .clone()
                .unwrap_or_else(|| "it has an empty store and no cluster metadata".to_owned()),
        });
    let lost = nodes.iter().filter(|node| node.is_lost);
    let cluster = scenario.quorums.cluster();
    let mut other_quorums = BTreeMap::new();
    let local: Vec<_> = all.iter().map(|partition| scenario.sites.weakest(partition)).collect();
    for quorum in
        local.iter().map(|partition| scenario.quorums.of(&partition.owners)).filter(|own| *own != cluster)
    {
        *other_quorums.entry(quorum.to_string()).or_default() += 1;
    }
    let longest = local.iter().map(|partition| partition.owners.len()).max().unwrap_or(0);
    let (voters_up, voters) = voters(nodes);
    HealthHead {
        health: match (unavailable, whole) {
            (0, whole)
                if whole == all.len()
                    && !scenario.is_diverged
                    && all.iter().all(|partition| partition.full.is_empty()) =>
            {
                "healthy"
            }
            (0, _) => "degraded",
            _ => "unavailable",
        },
        n: if other_quorums.is_empty() { longest } else { cluster.n().into() },
        r: scenario.demand.r,
        w: scenario.demand.w,
        strict: scenario.demand.strict,
        bucket: scenario.bucket.as_ref().map(ToString::to_string),
        partitions: all.len(),
        whole,
        backlog: scenario.backlog.iter().map(|(&node, &hints)| (scenario.name_of(node), hints)).collect(),
        readable: of(&|partition| partition.reads == Service::Owners),
        writable: of(&|partition| partition.writes == Service::Owners),
        writable_by_fallbacks: of(&|partition| partition.writes == Service::Fallbacks),
        with_majority: of(&|partition| scenario.sites.has_majority(partition)),
        metadata_majority: voters_up * 2 > voters,
        other_quorums,
        unavailable,
        without_copy: of(&|partition| partition.live() == 0),
        live_owners_least: local.iter().map(PartitionHealth::live).min().unwrap_or(0),
        missing_owners: all.iter().map(|partition| partition.missing.len()).sum(),
        nodes_up: nodes.iter().filter(|node| node.presence != Presence::Down).count(),
        nodes_down: down.collect(),
        if_lost: lost.map(|node| node.view.name.to_string()).collect(),
        uncompared: nodes
            .iter()
            .filter(|node| node.uncompared > 0)
            .map(|node| (node.view.name.to_string(), node.uncompared))
            .collect(),
        refilling: nodes
            .iter()
            .filter(|node| !node.lacking.is_empty())
            .map(|node| (node.view.name.to_string(), u32::try_from(node.lacking.len()).unwrap_or(u32::MAX)))
            .collect(),
        refusing_writes: nodes
            .iter()
            .filter_map(|node| Some((node.view.name.to_string(), node.refuses_writes.clone()?)))
            .collect(),
        zones: zones(scenario, all),
        findings: Vec::new(),
        sole_holders: scenario.risk.as_ref().map_or_default(|risk| risk.holders.clone()),
        risk: scenario.risk.clone(),
    }
}

fn zones(scenario: &Scenario, all: &[PartitionHealth]) -> Vec<Zone> {
    let mut zones: BTreeMap<&str, Vec<&crate::cluster::health::NodeFacts>> = BTreeMap::new();
    for node in &scenario.nodes {
        zones.entry(node.view.zone.as_str()).or_default().push(node);
    }
    let zone = |(zone, nodes): (&str, Vec<&crate::cluster::health::NodeFacts>)| {
        let up: Vec<NodeId> =
            nodes.iter().filter(|node| node.presence != Presence::Down).map(|node| node.view.node).collect();
        let is_live = |partition: &&PartitionHealth| partition.owners.iter().any(|owner| up.contains(owner));
        Zone {
            name: zone.to_owned(),
            nodes: nodes.len(),
            nodes_up: up.len(),
            partitions_live: all.iter().filter(is_live).count(),
        }
    };
    zones.into_iter().map(zone).collect()
}

/// Groups partitions by state, with the fewest live owners first.
fn groups(scenario: &Scenario, all: &[PartitionHealth]) -> Vec<Group> {
    type GroupKey = ([Vec<String>; 3], Service, Service);
    let names = |nodes: &[NodeId]| {
        let mut names: Vec<String> = nodes.iter().map(|&node| scenario.name_of(node)).collect();
        names.sort_unstable();
        names
    };
    let mut groups: BTreeMap<GroupKey, Vec<&PartitionHealth>> = BTreeMap::new();
    for partition in all {
        let absent = [&partition.missing, &partition.lacking, &partition.full].map(|nodes| names(nodes));
        groups.entry((absent, partition.reads, partition.writes)).or_default().push(partition);
    }
    let group = |((absent, reads, writes), partitions): (GroupKey, Vec<&PartitionHealth>)| {
        let [missing, refilling, refusing_writes] = absent;
        Group {
            partitions: partitions.len(),
            live_owners: partitions
                .iter()
                .map(|partition| scenario.sites.weakest(partition).live())
                .min()
                .unwrap_or(0),
            reads: service_label(reads),
            writes: service_label(writes),
            missing,
            refilling,
            refusing_writes,
            numbers: partitions.iter().map(|partition| partition.partition.0).collect(),
        }
    };
    let mut groups: Vec<Group> = groups.into_iter().map(group).collect();
    groups.sort_by_key(|group| group.live_owners);
    groups
}

fn service_label(service: Service) -> &'static str {
    match service {
        Service::Owners => "owners",
        Service::Fallbacks => "fallbacks",
        Service::Refused => "none",
    }
}

fn lines(head: &HealthHead, scope: &str) -> Vec<String> {
    let HealthHead { r, w, n, partitions, .. } = head;
    let bucket = head.bucket.as_ref().map_or_else(String::new, |bucket| format!("bucket {bucket}  "));
    let strict = if head.strict { "  strict" } else { "" };
    let mut lines =
        vec![format!("{}  {bucket}N={n} R={r} W={w}{scope}{strict}  Q={partitions}", head.health)];
    let others = head.other_quorums.iter();
    lines.extend(others.map(|(quorum, some)| format!("{some} of {partitions} partitions have {quorum}")));
    if !head.if_lost.is_empty() {
        lines.push(format!("if {} were lost:", head.if_lost.join(", ")));
    }
    let of =
        |some: usize| if some == *partitions { "all".to_owned() } else { format!("{some} of {partitions}") };
    let fallbacks = match head.writable_by_fallbacks {
        0 => String::new(),
        some => format!(" and {some} more with fallbacks"),
    };
    lines.push(format!(
        "reads: {} partitions   writes: {}{fallbacks}   fully replicated: {}",
        of(head.readable),
        of(head.writable),
        of(head.whole)
    ));
    if head.uncompared.len() > head.n.saturating_sub(head.r.into()) {
        let nodes: Vec<&String> = head.uncompared.keys().collect();
        lines.push(format!(
            "! reads of absent keys can fail until these catch up: {}",
            join_truncated(&nodes, 6)
        ));
    }
    if !head.backlog.is_empty() {
        let nodes: Vec<&String> = head.backlog.keys().collect();
        let hints = count(head.backlog.values().sum(), "write");
        lines.push(format!("! other sites have yet to deliver {hints} to {}", join_truncated(&nodes, 6)));
    }
    if head.without_copy > 0 {
        let partitions = count(head.without_copy as u64, "partition");
        lines.push(if head.if_lost.is_empty() {
            format!("! no live replica for {partitions}")
        } else {
            format!("! {partitions} would have no live replica")
        });
    }
    if let Some(risk) = &head.risk {
        lines.extend(writes_at_risk(risk));
    } else if !head.if_lost.is_empty() {
        lines.push("no acknowledged write would be lost".to_owned());
    }
    if head.zones.len() > 1 {
        let metadata = if head.metadata_majority { "available" } else { "no majority" };
        lines.push(format!(
            "conditional writes: {} partitions   metadata changes: {metadata}",
            of(head.with_majority)
        ));
        let zone = |zone: &Zone| {
            let partitions = count(zone.partitions_live as u64, "partition");
            format!("{} {}/{} up, {partitions}", zone.name, zone.nodes_up, zone.nodes)
        };
        lines.push(format!("zones: {}", head.zones.iter().map(zone).collect::<Vec<_>>().join("   ")));
    }
    lines
}

impl Group {
    fn served_by(service: &str) -> Cell {
        match service {
            "owners" => cell(service).good(),
            "fallbacks" => cell(service).warning(),
            _ => cell(service).bad(),
        }
    }
}

impl Item for Group {
    const KIND: &str = "partitions";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("PARTITIONS", |row| cell(row.partitions)),
        Column::new("LIVE REPLICAS", |row: &Self| cell(row.live_owners)),
        Column::new("READS", |row| Self::served_by(row.reads)),
        Column::new("WRITES", |row| Self::served_by(row.writes)),
        Column::new("MISSING", |row| {
            let refilling = row.refilling.iter().map(|node| format!("{node} (rebuilding)"));
            let refusing = row.refusing_writes.iter().map(|node| format!("{node} (rejecting writes)"));
            let missing: Vec<String> = row.missing.iter().cloned().chain(refilling).chain(refusing).collect();
            cell(missing.join(", ")).dash_if(missing.is_empty())
        }),
        Column::wide("NUMBERS", |row| cell(join_truncated(&row.numbers, NAMED_MAX))),
    ];

    fn name(&self) -> String {
        self.numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::risk::Period;
    use std::collections::BTreeSet;

    use dynamo_ops::health::sites::Sites;
    use dynamo_ops::health::{Demand, Quorums};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::wire::cluster::Status;

    use super::*;
    use crate::cluster::health::NodeFacts;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::sample;

    fn scenario(down: &[u64], lost: &[u64]) -> Scenario {
        let view = sample::view();
        let node = |number: u64| {
            let is_lost = lost.contains(&number);
            let is_down = is_lost || down.contains(&number);
            NodeFacts {
                view: view.nodes[usize::try_from(number).unwrap() - 1].clone(),
                presence: if is_down { Presence::Down } else { Presence::Up },
                is_lost,
                uncompared: u32::from(number == 1),
                lacking: BTreeSet::new(),
                lacks_votes: false,
                refuses_writes: None,
                error: down.contains(&number).then(|| "no answer".to_owned()),
            }
        };
        Scenario {
            is_diverged: false,
            backlog: BTreeMap::new(),
            risk: (!lost.is_empty()).then(|| LossRisk {
                holders: lost.iter().map(|number| format!("node-{number}")).collect(),
                periods: vec![Period {
                    partitions: vec![PartitionId(0)],
                    since_ms: None,
                    needs_fallback: false,
                }],
                hints: 3,
                last_response_ms: None,
            }),
            demand: Demand { r: 2, w: 2, strict: false },
            quorums: Quorums::new(Quorum::DEFAULT, 4),
            sites: Sites::default(),
            bucket: None,
            nodes: (1..=4).map(node).collect(),
            ring: sample::ring(),
        }
    }

    fn render(down: &[u64], lost: &[u64]) -> (Exit, String) {
        let scenario = scenario(down, lost);
        let document = document(&scenario, &scenario.partitions());
        let (mut output, out, _) = captured(Some(Format::Wide), false);
        output.document(&document).unwrap();
        (document.head.exit(), out.text())
    }

    #[test]
    fn too_many_nodes_that_are_behind_fail_reads_of_absent_keys() {
        let mut scenario = scenario(&[], &[]);
        let warns = |scenario: &Scenario| {
            document(scenario, &scenario.partitions()).lines.iter().any(|line| line.contains("absent keys"))
        };
        assert!(!warns(&scenario));
        scenario.nodes[1].uncompared = 1;
        assert!(warns(&scenario));
    }

    #[test]
    fn a_cluster_is_healthy_degraded_or_unavailable() {
        assert_eq!(render(&[], &[]).0, Exit::Ok);
        let (exit, degraded) = render(&[3], &[]);
        assert_eq!(exit, Exit::Degraded);
        insta::assert_snapshot!(degraded);
        assert_eq!(render(&[2, 3], &[]).0, Exit::Unavailable);
    }

    #[test]
    fn wiped_voters_do_not_count_while_a_joiner_is_down() {
        let voters_up = |down: &[u64], wiped: usize| {
            let mut scenario = scenario(down, &[]);
            scenario.nodes.iter_mut().for_each(|node| node.view.status = Status::Active);
            scenario.nodes[3].view.status = Status::Joining;
            scenario.nodes.iter_mut().take(wiped).for_each(|node| node.lacks_votes = true);
            voters(&scenario.nodes).0
        };
        assert_eq!(voters_up(&[4], 2), 1);
        assert_eq!(voters_up(&[4], 1), 3);
        assert_eq!(voters_up(&[], 2), 3);
    }

    #[test]
    fn whose_disks_are_full_are_named() {
        let mut scenario = scenario(&[], &[]);
        for node in &mut scenario.nodes {
            node.presence = Presence::Full;
            node.refuses_writes = Some("1.0GiB are free, and 2.0GiB are wanted".into());
        }
        let document = document(&scenario, &scenario.partitions());
        let (mut output, out, _) = captured(Some(Format::Wide), false);
        output.document(&document).unwrap();
        assert_eq!(document.head.exit(), Exit::Unavailable);
        insta::assert_snapshot!(out.text());
    }

    #[test]
    fn what_would_survive_is_told_by_partition_and_zone() {
        let (exit, lost) = render(&[3], &[1, 2]);
        assert_eq!(exit, Exit::Unavailable);
        insta::assert_snapshot!(lost);
    }
}
