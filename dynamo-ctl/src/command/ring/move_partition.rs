//! `ring move`: stages other owners for one partition.

use clap::ArgGroup;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::balance::{Assignment, LoadReport, Reassignment};
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::status::Liveness;

use crate::args::data_args::Place;
use crate::cluster::buckets::unknown_bucket;
use crate::prelude::*;
use crate::schema::change::StagedForm;
use crate::staging::{reassignment_base, stage_all};

/// Stage the move of one partition.
///
/// --to takes the place of --from among the partition's owners. If it is already an owner, the two swap places,
/// which changes the primary without moving data. Exits 9 if the replicas would span too few zones. With
/// replicas per zone, both nodes must be in one zone, and each zone has its own primary.
///
/// No data moves until `plan commit`. The partition is not pinned: a later plan may move it again.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("which").required(true))]
pub(super) struct RingMove {
    /// The partition's number.
    #[arg(value_name = "PARTITION", group = "which")]
    partition: Option<u32>,
    /// The partition of this token: 32 hexadecimal digits, as `ring owners` prints it.
    #[arg(long, value_name = "HEX", group = "which", value_parser = token)]
    token: Option<Token>,
    /// The partition of this key.
    #[arg(long, value_name = "KEY", group = "which")]
    key: Option<OsString>,
    /// The owner that gives up its place [default: the primary].
    #[arg(long, value_name = "NODE")]
    from: Option<NodeRef>,
    /// The member that takes it.
    #[arg(long, value_name = "NODE")]
    to: NodeRef,
    #[command(flatten)]
    place: Place,
    /// Only show the plan.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

fn token(text: &str) -> Result<Token, &'static str> {
    let token = u128::from_str_radix(text, 16).ok().map(Token);
    token.filter(|token| token.to_string().eq_ignore_ascii_case(text)).ok_or("expected 32 hexadecimal digits")
}

impl Subcommand for RingMove {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl ring move 17 --from node-1 --to node-3",
        "dynamo-ctl ring move --key cart:42 --bucket carts --to node-2 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let base = reassignment_base(&members).await?;
        let partition = self.partition(&base.map)?;
        let Some(list @ [primary, ..]) = base.lists.get(partition.0 as usize).map(Vec::as_slice) else {
            return Err(Problem::usage(format!("there is no partition {partition}; nothing was staged"))
                .with_hint(format!("partitions are numbered from 0 to {}", base.map.partitions.count() - 1))
                .into());
        };
        let to = members.member(&self.to)?.node;
        let sites = members.sites().await?;
        let primary = list.iter().find(|&&owner| sites.of(owner) == sites.of(to)).unwrap_or(primary);
        let from =
            self.from.as_ref().map_or(Ok(*primary), |name| members.member(name).map(|node| node.node))?;
        if let Some(site) = sites.of(from).filter(|&site| Some(site) != sites.of(to)) {
            let from = members.name_of(from);
            let to = &self.to;
            return Err(Problem::refused(format!(
                "{from} is in zone {site}, and {to} is not; nothing was staged"
            ))
            .with_hint(
                "with replicas per zone, a replica moves only within its zone: see `dynamo-ctl node list`",
            )
            .into());
        }
        if from == to || !list.contains(&from) {
            let state = if list.contains(&from) { "already has that place in" } else { "does not own" };
            let error =
                format!("{} {state} partition {partition}; nothing was staged", members.name_of(from));
            let owners = join_truncated(&base.names(list), list.len());
            return Err(Problem::new(Exit::Conflict, "conflict", error)
                .with_hint(format!("its owners are {owners}, with the primary first"))
                .into());
        }
        let swap = |&node: &NodeId| match node {
            _ if node == from => to,
            _ if node == to => from,
            _ => node,
        };
        let owners = base.names(&list.iter().map(swap).collect::<Vec<_>>());
        let bytes = size(&members, &base.map, partition).await;
        let change = Reassignment { lists: vec![Assignment { partition, owners, bytes }], load: Vec::new() };
        stage_all(app, &members, PlanQuery::reassigning(change), self.dry_run).await
    }
}

impl RingMove {
    fn partition(&self, map: &ClusterMap) -> Result<PartitionId, Problem> {
        if let Some(key) = &self.key {
            let bucket = &self.place.bucket;
            let (id, _) = map.bucket_named(bucket).ok_or_else(|| unknown_bucket(map, bucket))?;
            return Ok(map.partitions.of(Token::of(id, &self.place.key(key)?)));
        }
        Ok(self.token.map_or(PartitionId(self.partition.unwrap_or(0)), |token| map.partitions.of(token)))
    }
}

/// The size of the partition's largest reachable replica.
async fn size(members: &Members, map: &ClusterMap, partition: PartitionId) -> Option<u64> {
    let owners = members.members().filter(|node| map.owners(partition).contains(&node.node));
    let owners: Vec<_> =
        owners.filter(|node| node.liveness != Some(Liveness::Down)).map(|node| node.address).collect();
    let reports = members.observer().fetch_all::<LoadReport>(&owners, &Query::Load { seconds: 0 }).await;
    let sizes = reports.into_iter().filter_map(|(_, report)| report.ok()).flat_map(|report| report.sizes);
    sizes.filter(|(of, _)| *of == partition).map(|(_, bytes)| bytes).max()
}
