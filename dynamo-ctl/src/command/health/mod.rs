//! `health`: which partitions have a quorum, and which would have one if nodes were lost.

mod report;

use std::collections::BTreeMap;

use dynamo_ops::findings::Check;
use dynamo_ops::health::sites::Sites;
use dynamo_ops::health::{Demand, PartitionHealth, Quorums};
use dynamo_types::wire::cluster::RingView;
use dynamo_types::wire::risk::LossRisk;

use crate::cluster::buckets::unknown_bucket;
use crate::cluster::health::{NodeFacts, facts, partition_health};
use crate::cluster::survey::{STATUS_TIMEOUT, Survey, outline};
use crate::members::lookup;
use crate::prelude::*;

/// Count the partitions that have a quorum for reads and writes.
///
/// Shows the findings of `doctor` first. A node counts as down when its peers cannot reach it. A read needs R
/// of a partition's replicas. A write needs W, including fallback nodes (sloppy quorum) unless the bucket is
/// strict. With replicas per zone, this must hold in every zone that has a node up.
///
/// Exits 0 if every partition is fully replicated, 10 if some replicas are down, reject writes or are behind
/// another site but every partition is available, and 11 if reads or writes fail in any partition.
///
/// --if-lost simulates losing more nodes or whole zones, and shows which partitions would stay available,
/// which would have no replica left, and from when acknowledged writes could be lost, in which case removing the
/// nodes needs --force. If a node and a zone have the same name, it means the node.
#[derive(Debug, Args)]
pub(super) struct Health {
    /// Read quorum [default: the bucket's, else the cluster's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..))]
    r: Option<u8>,
    /// Write quorum [default: the bucket's, else the cluster's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..))]
    w: Option<u8>,
    /// Use this bucket's settings [default: the cluster's].
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    /// Simulate the loss of these nodes or zones.
    #[arg(long, value_name = "NODE_OR_ZONE,...", value_delimiter = ',')]
    if_lost: Vec<NodeRef>,
}

/// The cluster state and the quorums to evaluate it against.
struct Scenario {
    demand: Demand,
    quorums: Quorums,
    sites: Sites,
    bucket: Option<Name>,
    nodes: Vec<NodeFacts>,
    ring: RingView,
    /// The sides already exchange nothing, although they may not yet have marked each other as down.
    is_diverged: bool,
    /// The hints that other sites hold for each live node that is behind.
    backlog: BTreeMap<NodeId, u64>,
    /// The acknowledged writes that the simulated losses would put at risk.
    risk: Option<LossRisk>,
}

impl Subcommand for Health {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Degraded]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl health",
        "dynamo-ctl health --r 1 --w 3",
        "dynamo-ctl health --bucket default",
        "dynamo-ctl health --if-lost node-2,node-3",
        "dynamo-ctl health --until '.missing_owners == 0' --timeout 10m",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let timeout = app.global.timeout.unwrap_or(STATUS_TIMEOUT);
        let members = Members::find_within(app, timeout).await?;
        let mut lost = Vec::new();
        for name in &self.if_lost {
            lost.extend(lookup::node_or_zone(&members.view.nodes, name)?.iter().map(|node| node.node));
        }
        let survey = Survey::take(app, &members).await?;
        let scenario = Scenario {
            demand: self.demand(&survey.map)?,
            quorums: survey.snapshot.quorums(),
            sites: survey.snapshot.sites(),
            bucket: self.bucket.clone(),
            nodes: facts(&survey, &lost),
            is_diverged: survey.findings.iter().any(|finding| finding.code == Check::Diverged),
            backlog: backlog(&survey),
            risk: if lost.is_empty() { None } else { members.fetch(&Query::LossRisk(lost)).await? },
            ring: RingView { ring_version: members.view.ring_version, partitions: survey.snapshot.ring },
        };
        let mut document = report::document(&scenario, &scenario.partitions());
        document.lines.splice(..0, outline(&survey.findings));
        document.head.findings = survey.findings.into_iter().map(|finding| finding.what).collect();
        app.output.document(&document)?;
        Ok(document.head.exit())
    }
}

impl Health {
    fn demand(&self, map: &ClusterMap) -> Result<Demand, Problem> {
        let bucket = match &self.bucket {
            Some(name) => Some(map.bucket_named(name).ok_or_else(|| unknown_bucket(map, name))?.1),
            None => None,
        };
        let r = self.r.or_else(|| bucket.and_then(|bucket| bucket.r));
        let w = self.w.or_else(|| bucket.and_then(|bucket| bucket.w));
        let quorum = map.quorum.with(r, w).map_err(|cause| Problem::usage(cause.to_string()))?;
        let strict = bucket.and_then(|bucket| bucket.strict).unwrap_or(map.strict);
        Ok(Demand { r: quorum.r(), w: quorum.w(), strict })
    }
}

/// A late acknowledgement leaves a hint for a moment, which is no backlog.
const BACKLOG_AGE_MIN_MS: u64 = 5_000;

fn backlog(survey: &Survey) -> BTreeMap<NodeId, u64> {
    let reports = || {
        survey.snapshot.nodes.iter().filter_map(|member| Some((member.node, member.observed.as_ref().ok()?)))
    };
    let behind = reports().filter_map(|(node, own)| {
        let links = reports().flat_map(|(_, report)| &report.peers).filter(|link| {
            link.node == node
                && link.remote_site.is_some()
                && (own.awaited_hints.is_some() || link.hinted_ms >= BACKLOG_AGE_MIN_MS)
        });
        let hints: u64 = links.map(|link| link.hints).sum();
        (hints > 0).then_some((node, hints))
    });
    behind.collect()
}

impl Scenario {
    fn partitions(&self) -> Vec<PartitionHealth> {
        partition_health(&self.ring, &self.nodes, &self.sites, self.quorums, self.demand)
    }

    fn name_of(&self, node: NodeId) -> String {
        let known = self.nodes.iter().find(|known| known.view.node == node);
        known.map_or_else(|| node.to_string(), |known| known.view.name.to_string())
    }
}
