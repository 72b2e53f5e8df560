//! `latency`: reports request latency from the nodes' metric history.

mod heat;
mod report;

use std::collections::BTreeMap;

use clap::ValueEnum;
use dynamo_ops::explain::{self, Explanation};
use dynamo_ops::observe::WAITING_NODE_TIMEOUT;
use dynamo_ops::poll;
use dynamo_ops::verdict::{Reason, Verdicts};
use dynamo_ops::zones::{Observation, Topology};
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::evidence::Evidence;
use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::telemetry::{Resolution, Sample, Since, Start};
use futures_util::future::join_all;

use crate::prelude::*;
use crate::units::duration;

/// The default timeout for one page of a node's metric history.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// How long nodes keep one-second samples. Older history has a resolution of ten seconds.
const FINE_RETENTION: Duration = Duration::from_mins(15);

/// Show latency percentiles by rank and replica, and a heat map.
///
/// The first lines give the share of writes and of reads that succeeded within 300 ms, as in dynamo-top, whose
/// period is --since 1m. It is counted at the node that the client called, and failures and refusals are misses.
///
/// Times are measured at the coordinator, from the start of the request. Rank 1 is the first replica to
/// respond; the rank marked `quorum` completes a request at the cluster's default R or W. DECIDED shows how
/// often a replica's response completed the quorum. NET P50 and NET P99, in -o wide, are a replica's times without
/// the round trip between zones. The slowest replica is chosen by them.
///
/// Nodes keep 15 minutes of history at 1s resolution and 6 hours at 10s; the latter overstates latency by at
/// most 1/32. Exits 3 if a member does not respond.
#[derive(Debug, Args)]
pub(super) struct Latency {
    /// How far to look back.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    since: Duration,
    /// Only requests that these nodes coordinated [default: all].
    #[arg(long, value_name = "NODE", num_args = 1..)]
    node: Vec<Name>,
    /// Show only one breakdown.
    #[arg(long, value_name = "WHAT")]
    by: Option<By>,
}

/// How requests are divided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum By {
    /// By coordinator node.
    Coordinator,
    /// By responding replica.
    Replica,
    /// By order of response.
    Rank,
}

/// The metric history collected from the nodes.
struct History {
    quorum: Quorum,
    from_ms: u64,
    to_ms: u64,
    resolution: Resolution,
    /// Samples by coordinator.
    nodes: Vec<(NodeView, Vec<Sample>)>,
    names: BTreeMap<NodeId, String>,
    topology: Topology,
    verdicts: Verdicts,
    /// Why requests are late or fail at present.
    explanations: Vec<Explanation>,
}

impl Subcommand for Latency {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl latency",
        "dynamo-ctl latency --since 1h --by replica",
        "dynamo-ctl latency --node node-2 --watch",
        "dynamo-ctl latency --jq '.items[] | select(.by == \"all\") | {operation, p99_us}'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let timeout = app.global.timeout.unwrap_or(QUERY_TIMEOUT);
        let members = Members::find_within(app, timeout).await?;
        let mut nodes: Vec<NodeView> = if self.node.is_empty() {
            members.members().cloned().collect()
        } else {
            let known = self.node.iter().map(|name| members.member(name).cloned());
            known.collect::<Result<_, Problem>>()?
        };
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        let resolution = if self.since <= FINE_RETENTION { Resolution::Second } else { Resolution::Ten };
        let to_ms = now_ms();
        let from_ms = to_ms.saturating_sub(in_ms(self.since));
        let since = Since { resolution, start: Start::Time(from_ms) };
        let response = members.observer().memory_of_each(&poll::each(&nodes, timeout), since).await;
        let mut silent = Vec::new();
        let mut histories = Vec::new();
        for (node, response) in nodes.into_iter().zip(response) {
            match response {
                Ok(samples) => histories.push((node, samples)),
                Err(error) => silent.push((node.name.to_string(), Problem::from(error))),
            }
        }
        let names = members.view.nodes.iter().map(|node| (node.node, node.name.to_string())).collect();
        let quorum = members.view.quorum;
        let topology = topology(&members, histories.iter().map(|(node, _)| node)).await;
        let mut verdicts = verdicts(&members, &histories, self.since).await;
        silent.iter().for_each(|(name, _)| verdicts.doubt(name, Reason::Silent));
        let explanations = explanations(&members).await;
        // The heat maps begin with the first sample, so that the time before the nodes started is no gap.
        let first_ms = histories.iter().filter_map(|(_, samples)| Some(samples.first()?.wall_ms)).min();
        let from_ms = first_ms.map_or(from_ms, |first_ms| first_ms.clamp(from_ms, to_ms));
        let history = History {
            quorum,
            from_ms,
            to_ms,
            resolution,
            nodes: histories,
            names,
            topology,
            verdicts,
            explanations,
        };
        report::print(&mut app.output, &history, self.by, &silent)?;
        let Some((first, problem)) = silent.first() else { return Ok(Exit::Ok) };
        let error = format!("latency data from {first} is missing");
        let missing = Problem::new(Exit::Partly, "members-missing", error).because(problem.why());
        Err(missing.with_hint("run `dynamo-ctl status` to see which nodes are down").into())
    }
}

/// A node that has stopped responding is judged by the samples that it sent.
async fn verdicts(members: &Members, histories: &[(NodeView, Vec<Sample>)], since: Duration) -> Verdicts {
    let query = Query::Service { seconds: since.as_secs().try_into().unwrap_or(u32::MAX) };
    let asked = histories.iter().map(|(node, _)| members.observer().fetch(node.address, &query));
    let mut verdicts = Verdicts::default();
    for ((node, samples), report) in histories.iter().zip(join_all(asked).await) {
        verdicts.add(node.name.as_str(), &report.unwrap_or_else(|_| ServiceReport::of_samples(samples)));
    }
    let waiting = members.view.nodes.iter().filter(|node| node.status == Status::Waiting);
    let impatient = members.observer().clone().with_timeout(WAITING_NODE_TIMEOUT);
    let asked = waiting.clone().map(|node| impatient.fetch::<ServiceReport>(node.address, &query));
    for (node, report) in waiting.zip(join_all(asked).await) {
        report.iter().for_each(|report| verdicts.add(node.name.as_str(), report));
    }
    verdicts
}

async fn explanations(members: &Members) -> Vec<Explanation> {
    let reports = members.ask_responsive::<Evidence>(&Query::Evidence(())).await;
    let witnesses = explain::witnesses(&reports);
    explain::lateness(&witnesses).into_iter().chain(explain::failure(&witnesses)).collect()
}

/// The distances between zones, as these coordinators measure them.
async fn topology(members: &Members, coordinators: impl Iterator<Item = &NodeView>) -> Topology {
    let has_zones = |node: &&NodeView| members.members().any(|other| other.zone != node.zone);
    let ask = async |node: &NodeView| {
        let report: NodeReport = members.observer().fetch(node.address, &Query::Node).await.ok()?;
        Some((node.node, report.peers))
    };
    let links: BTreeMap<_, _> =
        join_all(coordinators.filter(has_zones).map(ask)).await.into_iter().flatten().collect();
    let mut observed: Vec<_> =
        members.members().map(|node| Observation::new(node.node, &node.name, &node.zone)).collect();
    for member in &mut observed {
        member.links = links.get(&member.node).map_or(&[], Vec::as_slice);
    }
    Topology::of(&observed)
}

impl History {
    fn name_of(&self, node: NodeId) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    /// Sums the samples of one coordinator.
    fn sum(samples: &[Sample]) -> Sample {
        let mut sum = Sample::default();
        samples.iter().for_each(|sample| sum.absorb(sample));
        sum
    }

    /// The length of the longest history of any node.
    fn seconds(&self) -> u64 {
        let of = |samples: &Vec<Sample>| samples.iter().map(|sample| u64::from(sample.seconds)).sum();
        self.nodes.iter().map(|(_, samples)| of(samples)).max().unwrap_or(0)
    }

    fn describe(&self) -> String {
        let nodes = count(self.nodes.len() as u64, "coordinator");
        let seconds = format_duration(self.seconds() * 1000);
        format!("{seconds} of history from {nodes}")
    }
}
