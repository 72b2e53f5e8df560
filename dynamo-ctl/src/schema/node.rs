//! The output schema of a member, former member or pending node.

use dynamo_types::wire::cluster::{ClusterView, NodeView, Status};
use dynamo_types::wire::status::Liveness;
use serde::Serialize;

use crate::members::lookup;
use crate::output::{Cell, Column, Item, cell, or_dash};
use crate::text::variant_name;
use crate::units::percent;
use crate::units::{format_bytes, format_duration};

/// A node, as one member sees it.
#[derive(Debug, Clone, Serialize)]
pub struct NodeForm {
    pub name: String,
    pub id: String,
    /// Null if the node has left.
    pub address: Option<String>,
    /// Null if the node has left.
    pub zone: Option<String>,
    pub weight: u32,
    pub status: Status,
    /// Null if the failure detector does not track the node.
    pub liveness: Option<Liveness>,
    pub since_ms: u64,
    pub replicas: u32,
    pub first_replicas: u32,
    pub ideal_millireplicas: u64,
    pub state_version: Option<u64>,
    pub boot: Option<u64>,
    pub draining: bool,
    pub stored_bytes: Option<u64>,
    pub disk_free_bytes: Option<u64>,
    /// The staged changes that affect this node.
    pub staged: Vec<String>,
    /// Those of the whole ring.
    #[serde(skip)]
    pub partitions: u32,
    /// The node's name, or its id if the name is ambiguous.
    #[serde(skip)]
    pub typed: String,
}

impl NodeForm {
    pub fn new(node: &NodeView, view: &ClusterView) -> Self {
        let staged = view.staged.iter().filter(|staged| lookup::is_about(&staged.change, node));
        let is_known = node.status != Status::Left;
        Self {
            name: node.name.to_string(),
            id: node.node.to_string(),
            address: is_known.then(|| node.address.to_string()),
            zone: is_known.then(|| node.zone.to_string()),
            weight: node.weight,
            status: node.status,
            // The responding member reports no liveness for itself, but is evidently up.
            liveness: node.liveness.or_else(|| is_member(node.status).then_some(Liveness::Up)),
            since_ms: node.since_ms,
            replicas: node.replicas,
            first_replicas: node.first_replicas,
            ideal_millireplicas: node.ideal_millireplicas,
            state_version: node.state_version,
            boot: node.boot.map(|boot| boot.0),
            draining: node.is_draining,
            stored_bytes: node.stored_bytes,
            disk_free_bytes: node.disk_free_bytes,
            staged: staged.map(|staged| staged.change.to_string()).collect(),
            partitions: view.partitions,
            typed: lookup::unique_name(&view.nodes, node),
        }
    }

    /// The node's liveness according to the responding member, with the duration if it is suspect or down.
    pub fn seen(&self) -> Cell {
        let since = format_duration(self.since_ms);
        match self.liveness {
            Some(Liveness::Up) if self.draining => cell("up, draining").warning(),
            Some(Liveness::Up) => cell("up").good(),
            Some(Liveness::Suspect) => cell(format!("suspect {since}")).warning(),
            Some(Liveness::Down) => cell(format!("down {since}")).bad(),
            None => cell("-"),
        }
    }

    /// The share of partitions that the node replicates.
    pub fn owned(&self) -> String {
        percent(u64::from(self.replicas) * 1000 / u64::from(self.partitions.max(1)))
    }

    /// Its ideal share by weight.
    pub fn target(&self) -> String {
        percent(self.ideal_millireplicas / u64::from(self.partitions.max(1)))
    }
}

fn is_member(status: Status) -> bool {
    matches!(status, Status::Joining | Status::Active | Status::Leaving | Status::Lost)
}

impl Item for NodeForm {
    const KIND: &str = "node";
    const OPTIONAL: &[&str] = &["TARGET", "WEIGHT", "OWNED", "STORED"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ADDRESS", |row| or_dash(row.address.as_ref())),
        Column::new("ZONE", |row| or_dash(row.zone.as_ref())),
        Column::new("STATUS", |row| cell(variant_name(&row.status)).warning_if(row.status != Status::Active)),
        Column::new("SEEN", Self::seen),
        Column::new("WEIGHT", |row| cell(row.weight).dash_if(!is_member(row.status))),
        Column::new("OWNED", |row| cell(row.owned()).dash_if(!is_member(row.status))),
        Column::new("TARGET", |row| cell(row.target()).dash_if(!is_member(row.status))),
        Column::new("STORED", |row| or_dash(row.stored_bytes.map(format_bytes))),
        Column::new("STAGED", |row| cell(row.staged.join(", ")).dash_if(row.staged.is_empty())),
        Column::wide("REPLICAS", |row| cell(row.replicas).dash_if(!is_member(row.status))),
        Column::wide("PRIMARY", |row: &Self| cell(row.first_replicas).dash_if(!is_member(row.status))),
        Column::wide("DISK FREE", |row| or_dash(row.disk_free_bytes.map(format_bytes))),
        Column::wide("METADATA", |row: &Self| or_dash(row.state_version)),
        Column::wide("BOOT", |row| or_dash(row.boot)),
        Column::wide("ID", |row| cell(&row.id)),
    ];

    fn name(&self) -> String {
        self.typed.clone()
    }
}
