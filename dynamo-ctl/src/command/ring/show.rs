//! `ring show`: shows ownership and moving partitions.

use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::cluster::{PartitionView, Phase, RingView, Status};

use crate::command::ring::strip::strip;
use crate::members::name_of;
use crate::output::Format;
use crate::prelude::*;
use crate::schema::node::NodeForm;
use crate::schema::replication::ReplicationForm;
use crate::units::percent;

/// Show each node's share of the ring, and the replicas moving in and out.
///
/// PRIMARY counts the partitions for which the node is first in the preference list. OWNED is the share of
/// partitions that it replicates, and TARGET its ideal share by weight. The busiest partitions of the last minute are
/// listed above the table, each with its hottest key. During a rebalance, a map of the token space appears there too.
///
/// -o wide and machine output list partitions instead, each with its current owners, which serve reads, and
/// its next owners.
#[derive(Debug, Args)]
pub(super) struct RingShow {}

impl Subcommand for RingShow {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl ring show",
        "dynamo-ctl ring show -o wide",
        "dynamo-ctl ring show -o json | jq '.items[] | select(.next)'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let ring = members.ring().await?;
        let replication = ReplicationForm::new(&members.replication().await?, &members.view);
        let mut busiest = Vec::new();
        if app.output.format() == Format::Table && app.check_may_monitor().is_ok() {
            busiest = super::busiest::fetch(&members, &ring).await;
        }
        print(&mut app.output, &members.view, &ring, &replication, busiest)?;
        Ok(Exit::Ok)
    }
}

fn print(
    output: &mut Output,
    view: &ClusterView,
    ring: &RingView,
    replication: &ReplicationForm,
    busiest: Vec<String>,
) -> Result<(), Stop> {
    let nodes: Vec<ShareRow> = view
        .nodes
        .iter()
        .filter(|node| !matches!(node.status, Status::Waiting | Status::Left))
        .map(|node| ShareRow::new(node, view, ring))
        .collect();
    let moving = ring.partitions.iter().filter(|partition| partition.next.is_some()).count();
    let ring_version = ring.ring_version;
    let total = ring.partitions.len();
    let moves = if moving == 0 { "no partitions".to_owned() } else { count(moving as u64, "partition") };
    let mut lines = vec![format!("ring version {ring_version}  {}  Q={total}  {moves} moving", view.quorum)];
    lines.extend(replication.lines());
    let head = RingHead { ring_version, partitions: total, moving, nodes };
    let whole = Document { kind: "ring", head, lines, items: partitions(view, ring) };
    if output.format() == Format::Table {
        output.set_condition_input(&whole)?;
        let Document { head: RingHead { nodes, .. }, mut lines, .. } = whole;
        lines.extend(busiest);
        lines.extend(strip(&ring.partitions));
        output.document(&Document { kind: "ring", head: (), lines, items: nodes })?;
    } else {
        output.document(&whole)?;
    }
    Ok(())
}

/// Machine-readable summary of the ring.
#[derive(Debug, Serialize)]
struct RingHead {
    ring_version: u64,
    partitions: usize,
    moving: usize,
    nodes: Vec<ShareRow>,
}

/// One node's share of the ring.
#[derive(Debug, Serialize)]
struct ShareRow {
    name: String,
    id: String,
    zone: String,
    status: Status,
    weight: u32,
    replicas_first: usize,
    replicas: usize,
    owned_permille: u64,
    ideal_millireplicas: u64,
    /// Replicas that the node will receive.
    replicas_in: usize,
    /// Replicas that the node will hand off.
    replicas_out: usize,
    #[serde(skip)]
    target: String,
}

impl ShareRow {
    fn new(node: &NodeView, view: &ClusterView, ring: &RingView) -> Self {
        let id = node.node;
        let count = |holds: &dyn Fn(&PartitionView) -> bool| {
            ring.partitions.iter().filter(|partition| holds(partition)).count()
        };
        let is_next =
            |partition: &PartitionView| partition.next.as_ref().is_some_and(|next| next.contains(&id));
        let replicas = count(&|partition| partition.owners.contains(&id));
        Self {
            name: node.name.to_string(),
            id: id.to_string(),
            zone: node.zone.to_string(),
            status: node.status,
            weight: node.weight,
            replicas_first: node.first_replicas as usize,
            replicas,
            owned_permille: replicas as u64 * 1000 / (ring.partitions.len() as u64).max(1),
            ideal_millireplicas: node.ideal_millireplicas,
            replicas_in: count(&|partition| is_next(partition) && !partition.owners.contains(&id)),
            replicas_out: count(&|partition| {
                partition.next.is_some() && !is_next(partition) && partition.owners.contains(&id)
            }),
            target: NodeForm::new(node, view).target(),
        }
    }
}

impl Item for ShareRow {
    const KIND: &str = "node";
    const OPTIONAL: &[&str] = &["TARGET", "PRIMARY", "WEIGHT"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ZONE", |row| cell(&row.zone)),
        Column::new("STATUS", |row| cell(variant_name(&row.status)).warning_if(row.status != Status::Active)),
        Column::new("WEIGHT", |row| cell(row.weight)),
        Column::new("PRIMARY", |row: &Self| cell(row.replicas_first)),
        Column::new("REPLICAS", |row| cell(row.replicas)),
        Column::new("OWNED", |row| cell(percent(row.owned_permille))),
        Column::new("TARGET", |row| cell(&row.target)),
        Column::new("IN", |row| cell(row.replicas_in).dash_if(row.replicas_in == 0)),
        Column::new("OUT", |row| cell(row.replicas_out).dash_if(row.replicas_out == 0)),
    ];
}

#[derive(Debug, Serialize)]
struct PartitionRow {
    partition: u32,
    first_token: Option<String>,
    owners: Vec<String>,
    /// The next owners; null if the partition is not moving.
    next: Option<Vec<String>>,
    phase: Phase,
}

fn partitions(view: &ClusterView, ring: &RingView) -> Vec<PartitionRow> {
    let named = |nodes: &[NodeId]| nodes.iter().map(|node| name_of(view, *node)).collect();
    let all = u32::try_from(ring.partitions.len()).ok().and_then(|count| Partitions::new(count).ok());
    let numbered = ring.partitions.iter().zip(0..);
    numbered
        .map(|(partition, number)| PartitionRow {
            partition: number,
            first_token: all.map(|all| all.first_token(PartitionId(number)).to_string()),
            owners: named(&partition.owners),
            next: partition.next.as_deref().map(named),
            phase: partition.phase,
        })
        .collect()
}

impl Item for PartitionRow {
    const KIND: &str = "partition";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("PARTITION", |row| cell(row.partition)),
        Column::new("FIRST TOKEN", |row| or_dash(row.first_token.as_ref())),
        Column::new("PHASE", |row| cell(variant_name(&row.phase)).warning_if(row.next.is_some())),
        Column::new("OWNERS", |row| cell(row.owners.join(" "))),
        Column::new("NEXT", |row| or_dash(row.next.as_ref().map(|next| next.join(" ")))),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::tests::captured;
    use crate::schema::sample;

    fn printed(format: Format) -> String {
        let (mut output, out, _) = captured(Some(format), false);
        let replication = ReplicationForm::new(&sample::replication(), &sample::view());
        print(&mut output, &sample::view(), &sample::ring(), &replication, Vec::new()).unwrap();
        out.text()
    }

    #[test]
    fn the_ring_is_a_line_a_node_or_a_line_a_partition() {
        insta::assert_snapshot!(printed(Format::Table) + "\n" + &printed(Format::Wide));
    }

    #[test]
    fn json_lists_partitions_and_nodes() {
        let json: serde_json::Value = serde_json::from_str(&printed(Format::Json)).unwrap();
        assert_eq!(json["items"][1]["next"][2], "node-4");
        assert_eq!(json["items"][1]["first_token"], "20000000000000000000000000000000");
        assert_eq!(json["nodes"][2]["replicas_out"], 1);
    }
}
