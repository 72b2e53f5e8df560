//! `health`: which partitions have a quorum, and which would have one if nodes were lost.

mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use dynamo_client::health::{Demand, PartitionHealth, Presence, is_cut_off, partitions};
use dynamo_client::{Answers, ClientError, census};
use shared::id::{Name, NodeId};
use shared::map::ClusterMap;
use shared::token::PartitionId;
use shared::wire::cluster::{NodeView, RingView};
use shared::wire::look::{Liveness, NodeStatus};

use crate::app::App;
use crate::command::place::unknown_bucket;
use crate::exit::Exit;
use crate::members::Members;
use crate::problem::{Problem, Stop};
use crate::verb::{Effect, Verb};

/// How long one node may take to answer before it counts as down, unless --timeout says otherwise.
const PATIENCE: Duration = Duration::from_secs(2);

/// Count the partitions that have a quorum for reads and writes.
///
/// This asks every member, and counts one that does not answer as down. A read needs R of a partition's owners. A write
/// needs W, and fallbacks count unless the bucket is strict.
///
/// Exits 0 if every partition has all its owners, 10 if some are missing but every partition is served, 11 if reads or
/// writes fail in any.
///
/// --if-lost assumes that these nodes are gone too, and shows which partitions would still be served and which would have no
/// copy left.
#[derive(Debug, Args)]
pub(super) struct Health {
    /// Answers that a read waits for [default: the bucket's, else the cluster's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..))]
    r: Option<u8>,
    /// Replicas that a write waits for [default: the bucket's, else the cluster's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..))]
    w: Option<u8>,
    /// Use this bucket's settings [default: the cluster's].
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    /// As if these nodes were lost too.
    #[arg(long, value_name = "NODE,...", value_delimiter = ',')]
    if_lost: Vec<Name>,
}

/// What is known of the cluster, and what is asked of it.
struct Question {
    demand: Demand,
    bucket: Option<Name>,
    nodes: Vec<NodeFacts>,
    ring: RingView,
    /// Whether it is about what would be, and not what is.
    is_supposed: bool,
}

/// A member.
struct NodeFacts {
    view: NodeView,
    presence: Presence,
    /// Whether it is only supposed to be lost.
    is_lost: bool,
    /// Partitions in which its "not found" does not count, though what else it answers does.
    uncompared: u32,
    /// Partitions that it lost what it held of, and is not refilled in yet.
    lacking: BTreeSet<PartitionId>,
    /// Why it takes no writes, though it answers.
    refuses_writes: Option<String>,
    /// Why it does not answer.
    error: Option<String>,
}

impl Verb for Health {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl health",
        "dynamo-ctl health --r 1 --w 3",
        "dynamo-ctl health --bucket default",
        "dynamo-ctl health --if-lost node-2,node-3",
        "dynamo-ctl health --until '.missing_owners == 0' --timeout 10m",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let within = app.global.timeout.unwrap_or(PATIENCE);
        let members = Members::find_within(app, within).await?;
        let lost: Vec<NodeId> =
            self.if_lost.iter().map(|name| Ok(members.member(name)?.node)).collect::<Result<_, Problem>>()?;
        let mut nodes: Vec<NodeView> = members.with_lost().cloned().collect();
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        let asked = census::each(&nodes, within);
        let (map, ring, answers) =
            tokio::join!(members.map(), members.ring(), members.observer().status_of_each(&asked));
        let demand = self.demand(&map?)?;
        let question = Question {
            demand,
            bucket: self.bucket.clone(),
            nodes: facts(nodes, &answers, &lost),
            ring: ring?,
            is_supposed: !lost.is_empty(),
        };
        let document = report::document(&question, &question.partitions());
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
        let quorum = map.quorum.with(r, w).map_err(|wrong| Problem::usage(wrong.to_string()))?;
        let strict = bucket.and_then(|bucket| bucket.strict).unwrap_or(map.strict);
        Ok(Demand { r: quorum.r(), w: quorum.w(), strict })
    }
}

/// Why a node is down that answers all the same.
pub(super) const CUT_OFF: &str = "it answers here, and the other members do not hear it";

/// In how many partitions reads or writes fail, as the cluster's settings have it and by what these nodes answer.
pub(super) fn unserved(
    map: &ClusterMap,
    ring: &RingView,
    nodes: &[NodeView],
    answers: &Answers<NodeStatus>,
) -> usize {
    let demand = Demand { r: map.quorum.r(), w: map.quorum.w(), strict: map.strict };
    let health = judged(ring, &facts(nodes.to_vec(), answers, &[]), demand);
    health.iter().filter(|partition| partition.is_unavailable()).count()
}

/// How these see others, by whom they see.
pub(super) fn views<'a>(told: impl Iterator<Item = &'a NodeStatus>) -> BTreeMap<NodeId, Vec<Liveness>> {
    let mut views: BTreeMap<NodeId, Vec<Liveness>> = BTreeMap::new();
    for peer in told.flat_map(|status| &status.peers) {
        views.entry(peer.node).or_default().push(peer.liveness);
    }
    views
}

/// What is known of nodes by their answers, which stand in the same order.
fn facts(nodes: Vec<NodeView>, answers: &Answers<NodeStatus>, lost: &[NodeId]) -> Vec<NodeFacts> {
    let seen = views(answers.iter().filter_map(|(_, answer)| answer.as_ref().ok()));
    let one = |(view, (_, answer)): (NodeView, &(_, Result<NodeStatus, ClientError>))| {
        let is_lost = lost.contains(&view.node);
        match answer {
            Ok(_) if is_cut_off(seen.get(&view.node).into_iter().flatten().copied()) => {
                NodeFacts::down(view, is_lost, Some(CUT_OFF.to_owned()))
            }
            Ok(status) => NodeFacts {
                presence: if is_lost { Presence::Down } else { presence(status) },
                is_lost,
                uncompared: uncompared(status),
                lacking: status.lacking.iter().copied().collect(),
                refuses_writes: status.store.refuses_writes.clone().filter(|_| !is_lost),
                error: None,
                view,
            },
            Err(error) => {
                let error = error.cause().unwrap_or_else(|| error.to_string());
                NodeFacts::down(view, is_lost, Some(error))
            }
        }
    };
    nodes.into_iter().zip(answers).map(one).collect()
}

fn judged(ring: &RingView, nodes: &[NodeFacts], demand: Demand) -> Vec<PartitionHealth> {
    let members: Vec<NodeId> = nodes.iter().map(|node| node.view.node).collect();
    let known = |node: NodeId| nodes.iter().find(|known| known.view.node == node);
    let presence = |node: NodeId| known(node).map_or(Presence::Down, |known| known.presence);
    let lacks = |node: NodeId, partition: PartitionId| {
        known(node).is_some_and(|known| known.lacking.contains(&partition))
    };
    partitions(&ring.partitions, &members, presence, lacks, demand)
}

impl Question {
    fn partitions(&self) -> Vec<PartitionHealth> {
        judged(&self.ring, &self.nodes, self.demand)
    }

    fn name_of(&self, node: NodeId) -> String {
        let known = self.nodes.iter().find(|known| known.view.node == node);
        known.map_or_else(|| node.to_string(), |known| known.view.name.to_string())
    }
}

impl NodeFacts {
    fn down(view: NodeView, is_lost: bool, error: Option<String>) -> Self {
        let lacking = BTreeSet::new();
        Self { view, presence: Presence::Down, is_lost, uncompared: 0, lacking, refuses_writes: None, error }
    }
}

fn uncompared(status: &NodeStatus) -> u32 {
    let lacking = u32::try_from(status.lacking.len()).unwrap_or(u32::MAX);
    status.partitions_owned.saturating_sub(status.partitions_compared).saturating_sub(lacking)
}

fn presence(status: &NodeStatus) -> Presence {
    match (&status.whoami.state_version, &status.store.refuses_writes) {
        (None, _) => Presence::Down,
        (Some(_), Some(_)) => Presence::Full,
        (Some(_), None) => Presence::Up,
    }
}
