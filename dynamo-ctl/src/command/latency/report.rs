//! Prints latency percentiles and heat maps.

use std::collections::BTreeMap;

use dynamo_ops::verdict::{Standing, Verdicts};
use dynamo_types::wire::telemetry::{AnswerSample, Histogram, OperationSample, PeerSample, Sample};

use super::heat::{HeatMap, heat};
use super::{By, History};
use crate::output::terminal_columns;
use crate::prelude::*;
use crate::units::millis_truncated;

/// The heat map's width without a terminal.
const WIDTH: usize = 80;

/// Terminal columns reserved for the heat map's labels and margins.
const MARGIN: usize = 10;

#[derive(Debug, Serialize)]
struct LatencyHead {
    from: String,
    to: String,
    /// The sample resolution.
    resolution_seconds: u64,
    /// The length of the longest history of any coordinator.
    remembered_seconds: u64,
    coordinators: Vec<String>,
    /// Members that did not respond.
    silent: Vec<String>,
    heat: HeatMaps,
    /// How many requests succeeded within 300 ms.
    verdict: Verdicts,
}

#[derive(Debug, Serialize)]
struct HeatMaps {
    get: HeatMap,
    put: HeatMap,
}

/// Latency statistics for one group of requests or responses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct LatencyRow {
    /// `get` or `put`; deletes are puts.
    operation: &'static str,
    /// `all`, `coordinator`, `rank` or `replica`.
    by: &'static str,
    /// The node name or rank; empty for `all`.
    name: String,
    count: u64,
    /// Requests that failed without effect; null in rank and replica rows.
    failed: Option<u64>,
    /// Requests with an unknown outcome.
    unknown: Option<u64>,
    p50_us: Option<u32>,
    p90_us: Option<u32>,
    p99_us: Option<u32>,
    p999_us: Option<u32>,
    max_us: Option<u32>,
    /// In a rank row: whether this rank completes the quorum.
    is_quorum: bool,
    /// In a replica row: how often its response completed the quorum.
    decided: Option<u64>,
    /// `decided` in thousandths of the total over all replicas.
    decided_permille: Option<u64>,
    /// In a replica row: percentiles without the round trip between zones. Responses from an unknown distance
    /// are excluded.
    net_p50_us: Option<u32>,
    net_p99_us: Option<u32>,
}

impl LatencyRow {
    fn new(operation: &'static str, by: &'static str, name: String, times: &Histogram) -> Self {
        let quantile = |of_million| times.quantile_us(of_million);
        Self {
            operation,
            by,
            name,
            count: times.count(),
            p50_us: quantile(500_000),
            p90_us: quantile(900_000),
            p99_us: quantile(990_000),
            p999_us: quantile(999_000),
            max_us: times.max_us(),
            ..Self::default()
        }
    }

    fn of_requests(operation: &'static str, by: &'static str, name: String, of: &OperationSample) -> Self {
        Self {
            failed: Some(of.failed),
            unknown: Some(of.unknown),
            ..Self::new(operation, by, name, &of.latencies)
        }
    }
}

/// A request type, with its quorum and accessors for its part of a sample.
struct Operation {
    name: &'static str,
    needed: u8,
    of: fn(&Sample) -> &OperationSample,
    of_peer: fn(&PeerSample) -> &AnswerSample,
}

pub(super) fn print(
    output: &mut Output,
    history: &History,
    by: Option<By>,
    silent: &[(String, Problem)],
) -> Result<(), Stop> {
    let operations = operations(history);
    let items: Vec<LatencyRow> =
        operations.iter().flat_map(|operation| rows(history, operation, by)).collect();
    let width = terminal_columns().map_or(WIDTH, |columns| columns.saturating_sub(MARGIN));
    let heats = HeatMaps {
        get: heat(history, |sample| &sample.gets, width),
        put: heat(history, |sample| &sample.puts, width),
    };
    let mut lines = vec![history.describe()];
    for (name, verdict) in [("writes", &history.verdicts.writes), ("reads", &history.verdicts.reads)] {
        match verdict.standing() {
            Standing::Idle => {}
            Standing::Met => lines.push(format!("{name}: {verdict}")),
            Standing::Uncertain | Standing::Missed => lines.push(format!("! {name}: {verdict}")),
        }
    }
    for explanation in &history.explanations {
        lines.push(format!("! {explanation}"));
        lines.push(format!("  dynamo-ctl {}", explanation.cause.command));
    }
    lines.extend(silent.iter().map(|(name, _)| format!("! {name} is unreachable")));
    lines.extend(operations.iter().filter_map(|operation| describe(operation, &items)));
    if items.iter().all(|row| row.count == 0) {
        lines.push("no requests in this period".to_owned());
    }
    let is_shown = by.is_none() && !output.shape.no_headers;
    let below = if is_shown {
        let gets = heats.get.lines("gets by time and latency");
        gets.into_iter().chain(heats.put.lines("puts and deletes by time and latency")).collect()
    } else {
        Vec::new()
    };
    let head = LatencyHead {
        from: format_timestamp(history.from_ms),
        to: format_timestamp(history.to_ms),
        resolution_seconds: history.resolution.seconds(),
        remembered_seconds: history.seconds(),
        coordinators: history.nodes.iter().map(|(node, _)| node.name.to_string()).collect(),
        silent: silent.iter().map(|(name, _)| name.clone()).collect(),
        heat: heats,
        verdict: history.verdicts.clone(),
    };
    Ok(output.document_with_footer(&Document { kind: "latency", head, lines, items }, &below)?)
}

fn operations(history: &History) -> [Operation; 2] {
    [
        Operation {
            name: "get",
            needed: history.quorum.r(),
            of: |sample| &sample.gets,
            of_peer: |peer| &peer.gets,
        },
        Operation {
            name: "put",
            needed: history.quorum.w(),
            of: |sample| &sample.puts,
            of_peer: |peer| &peer.puts,
        },
    ]
}

fn rows(history: &History, operation: &Operation, by: Option<By>) -> Vec<LatencyRow> {
    let sums: Vec<(String, Sample)> =
        history.nodes.iter().map(|(node, samples)| (node.name.to_string(), History::sum(samples))).collect();
    let mut all = Sample::default();
    sums.iter().for_each(|(_, sum)| all.absorb(sum));
    let whole = (operation.of)(&all);
    let mut rows = vec![LatencyRow::of_requests(operation.name, "all", String::new(), whole)];
    let wants = |what| by.is_none_or(|by| by == what);
    if by == Some(By::Coordinator) {
        let coordinators = sums.iter().map(|(name, sum)| {
            LatencyRow::of_requests(operation.name, "coordinator", name.clone(), (operation.of)(sum))
        });
        rows.extend(coordinators);
    }
    if wants(By::Rank) {
        let ranks = whole.ranks.iter().enumerate().filter(|(_, times)| !times.is_empty());
        rows.extend(ranks.map(|(index, times)| LatencyRow {
            is_quorum: index + 1 == usize::from(operation.needed),
            ..LatencyRow::new(operation.name, "rank", (index + 1).to_string(), times)
        }));
    }
    if wants(By::Replica) {
        let mut net = BTreeMap::<NodeId, Histogram>::new();
        for ((coordinator, _), (_, sum)) in history.nodes.iter().zip(&sums) {
            for peer in &sum.peers {
                let times = &(operation.of_peer)(peer).latencies;
                if let Some(times) = history.topology.without_distance(coordinator.node, peer.node, times) {
                    net.entry(peer.node).or_default().absorb(&times);
                }
            }
        }
        rows.extend(replicas(history, operation, &all.peers, &net));
    }
    rows
}

fn replicas(
    history: &History,
    operation: &Operation,
    peers: &[PeerSample],
    net: &BTreeMap<NodeId, Histogram>,
) -> Vec<LatencyRow> {
    let decided: u64 = peers.iter().map(|peer| (operation.of_peer)(peer).decided).sum();
    let row = |(node, answers): (NodeId, &AnswerSample)| LatencyRow {
        decided: Some(answers.decided),
        decided_permille: (answers.decided * 1000).checked_div(decided),
        net_p50_us: net.get(&node).and_then(|times| times.quantile_us(500_000)),
        net_p99_us: net.get(&node).and_then(|times| times.quantile_us(990_000)),
        ..LatencyRow::new(operation.name, "replica", history.name_of(node), &answers.latencies)
    };
    let answered = peers.iter().map(|peer| (peer.node, (operation.of_peer)(peer)));
    let mut rows: Vec<LatencyRow> =
        answered.filter(|(_, answers)| !answers.latencies.is_empty()).map(row).collect();
    rows.sort_by(|one, other| one.name.cmp(&other.name));
    rows
}

/// Names the replica that completes the most quorums, and the slowest one.
fn describe(operation: &Operation, rows: &[LatencyRow]) -> Option<String> {
    let replicas =
        || rows.iter().filter(|row| row.operation == operation.name && row.by == "replica" && row.count > 0);
    let deciding = replicas().max_by_key(|row| row.decided)?;
    let slowest = replicas().max_by_key(|row| row.net_p99_us)?;
    let net = if slowest.net_p99_us == slowest.p99_us { "" } else { " without the round trip between zones" };
    Some(format!(
        "{}s: {} completes {} of quorums, {} is the slowest replica (p99 {}{net})",
        operation.name,
        deciding.name,
        units::percent(deciding.decided_permille.unwrap_or(0)),
        slowest.name,
        millis_truncated(slowest.net_p99_us)
    ))
}

impl Item for LatencyRow {
    const KIND: &str = "latency-row";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("OPERATION", |row| cell(row.operation)),
        Column::new("BY", |row| cell(row.by)),
        Column::new("", |row| match (row.by, row.is_quorum) {
            ("rank", true) => cell(format!("{} quorum", row.name)),
            _ => cell(&row.name),
        }),
        Column::new("COUNT", |row| cell(row.count)),
        Column::new("FAILED", |row| {
            let failed = row.failed.map(|failed| failed.saturating_add(row.unknown.unwrap_or(0)));
            or_dash(failed).warning_if(failed.is_some_and(|failed| failed > 0))
        }),
        Column::new("P50", |row| cell(millis_truncated(row.p50_us))),
        Column::new("P90", |row| cell(millis_truncated(row.p90_us))),
        Column::new("P99", |row| cell(millis_truncated(row.p99_us))),
        Column::new("P99.9", |row| cell(millis_truncated(row.p999_us))),
        Column::new("MAX", |row| cell(millis_truncated(row.max_us))),
        Column::new("DECIDED", |row| or_dash(row.decided_permille.map(units::percent))),
        Column::wide("NET P50", |row| cell(millis_truncated(row.net_p50_us))),
        Column::wide("NET P99", |row| cell(millis_truncated(row.net_p99_us))),
    ];

    fn name(&self) -> String {
        format!("{}/{}/{}", self.operation, self.by, self.name)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use dynamo_ops::zones::{Observation, Topology};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::wire::node::PeerLink;
    use dynamo_types::wire::telemetry::Resolution;

    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::sample as cluster;

    /// A one-second sample with the given `(latency_us, count)` gets.
    pub(in crate::command::latency) fn sample(second: u64, gets: &[(u32, u64)]) -> Sample {
        let latencies = Histogram::new(gets.to_vec()).unwrap();
        let mut sample = Sample {
            sequence: second + 1,
            wall_ms: cluster::NOON_MS + second * 1000,
            seconds: 1,
            ..Sample::default()
        };
        sample.gets.done = latencies.count();
        sample.gets.ranks = vec![latencies.clone(), latencies.clone()];
        sample.gets.latencies = latencies.clone();
        let gets = AnswerSample { latencies, decided: 3 };
        sample.peers = vec![PeerSample { node: NodeId(2), gets, puts: AnswerSample::default() }];
        sample
    }

    pub(in crate::command::latency) fn history() -> History {
        let view = cluster::view();
        History {
            explanations: Vec::new(),
            quorum: Quorum::DEFAULT,
            from_ms: cluster::NOON_MS,
            to_ms: cluster::NOON_MS + 4_000,
            resolution: Resolution::Second,
            nodes: vec![
                (view.nodes[0].clone(), vec![sample(0, &[(1_000, 90), (9_000, 10)])]),
                (view.nodes[1].clone(), vec![sample(1, &[(2_000, 100)])]),
            ],
            names: view.nodes.iter().map(|node| (node.node, node.name.to_string())).collect(),
            topology: Topology::default(),
            verdicts: Verdicts::default(),
        }
    }

    #[test]
    fn a_distant_replica_is_not_the_slowest() {
        let mut history = history();
        let far = AnswerSample { latencies: Histogram::new(vec![(81_000, 100)]).unwrap(), decided: 0 };
        history.nodes[0].1[0].peers.push(PeerSample {
            node: NodeId(3),
            gets: far,
            puts: AnswerSample::default(),
        });
        let mut links = [PeerLink::new(NodeId(3), String::new())];
        links[0].base_rtt_us = Some(80_000);
        let [a, b] = ["a", "b"].map(|zone| zone.parse::<Name>().unwrap());
        let mut members =
            [(1, &a), (2, &a), (3, &b)].map(|(node, zone)| Observation::new(NodeId(node), zone, zone));
        members[0].links = &links;
        history.topology = Topology::of(&members);
        let [gets, _] = operations(&history);
        let rows = rows(&history, &gets, Some(By::Replica));
        assert_eq!((rows[2].p99_us, rows[2].net_p99_us), (Some(81_000), Some(1_000)));
        assert!(describe(&gets, &rows).unwrap().ends_with("node-2 is the slowest replica (p99 9.00ms)"));
    }

    #[test]
    fn requests_are_summed_and_broken_down() {
        let history = history();
        let operations = operations(&history);
        let all = rows(&history, &operations[0], None);
        let gist: Vec<(&str, &str, u64, Option<u32>)> =
            all.iter().map(|row| (row.by, row.name.as_str(), row.count, row.p50_us)).collect();
        assert_eq!(
            gist,
            [
                ("all", "", 200, Some(2_000)),
                ("rank", "1", 200, Some(2_000)),
                ("rank", "2", 200, Some(2_000)),
                ("replica", "node-2", 200, Some(2_000)),
            ]
        );
        assert!(all[2].is_quorum && !all[1].is_quorum);
        assert_eq!(
            (all[3].decided, all[3].decided_permille, all[3].p99_us),
            (Some(6), Some(1000), Some(9_000))
        );
        let by = rows(&history, &operations[0], Some(By::Coordinator));
        assert_eq!(by.iter().map(|row| row.name.as_str()).collect::<Vec<_>>(), ["", "node-1", "node-2"]);
        assert_eq!(by[1].p99_us, Some(9_000));
    }

    #[test]
    fn people_get_a_table_and_a_heat_map() {
        let (mut output, out, _) = captured(Some(Format::Table), false);
        print(&mut output, &history(), None, &[]).unwrap();
        insta::assert_snapshot!(out.text());
    }
}
