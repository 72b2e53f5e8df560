//! The resources of nodes, and their links to each other.

use dynamo_types::wire::node::PeerLink;
use serde::Serialize;

use crate::model::maintenance::natural;
use crate::model::nodes::Nodes;
use crate::model::scene::Scene;

/// One node. Without a report, only what its telemetry samples hold is known.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NodeDetail {
    pub name: String,
    /// When it reported, in Unix milliseconds.
    pub at_ms: Option<u64>,
    /// Why it does not respond.
    pub error: Option<String>,
    /// Time since it started.
    pub uptime_ms: Option<u64>,
    /// The size of its store.
    pub disk_used_bytes: Option<u64>,
    /// Free space on that file system.
    pub disk_free_bytes: Option<u64>,
    /// Resident memory.
    pub resident_bytes: Option<u64>,
    /// The limit of its cgroup, or else the machine's memory.
    pub memory_limit_bytes: Option<u64>,
    /// Open file descriptors.
    pub descriptors_open: Option<u64>,
    /// The limit on them.
    pub descriptors_limit: Option<u64>,
    /// Level 0 tables and sealed memtables.
    pub compaction_backlog: Option<u64>,
    /// Client connections by protocol.
    pub ports: Vec<PortRow>,
    /// Its links, those with problems first.
    pub peers: Vec<PeerRow>,
}

/// The client connections of one protocol.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PortRow {
    /// `quic`, `http` or `redis`.
    pub protocol: &'static str,
    /// Open connections.
    pub open: u64,
    /// The limit on them.
    pub max: Option<u64>,
}

/// The link to one peer.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PeerRow {
    pub name: String,
    /// `ok`, `lossy`, `mtu-black-hole` or `unreachable`.
    pub state: &'static str,
    /// The smoothed round-trip time.
    pub rtt_us: Option<u64>,
    /// The share of packets lost in the last 30 seconds.
    pub loss_share: Option<f64>,
    /// The largest UDP payload in use.
    pub mtu: Option<u16>,
    /// The peer's outages in the last hour.
    pub outages: u64,
}

/// The selected node, or all if none is selected.
pub fn of(scene: &Scene<'_>, nodes: &Nodes) -> Vec<NodeDetail> {
    let (at_ms, resources) = scene.resources();
    let selected = scene.app.ui.node.as_ref();
    let rows = nodes.rows.iter().filter(|row| selected.is_none_or(|address| *address == row.address));
    rows.map(|row| {
        let report = row.address.parse().ok().and_then(|address| resources.get(&address));
        let mut peers: Vec<_> = report.iter().flat_map(|report| &report.peers).map(peer).collect();
        peers.sort_by(|a, b| (a.state == "ok", natural(&a.name)).cmp(&(b.state == "ok", natural(&b.name))));
        let ports = report.iter().flat_map(|report| &report.ports);
        NodeDetail {
            name: row.name.clone(),
            at_ms: report.map(|_| at_ms),
            error: row.trouble.clone(),
            uptime_ms: report.map(|report| report.uptime_ms).or(row.uptime_ms),
            disk_used_bytes: row.disk_used_bytes,
            disk_free_bytes: row.disk_free_bytes,
            resident_bytes: row.resident_bytes,
            memory_limit_bytes: report.and_then(|report| report.memory_limit_bytes),
            descriptors_open: report.and_then(|report| report.descriptors_open),
            descriptors_limit: report.and_then(|report| report.descriptors_limit),
            compaction_backlog: report.map(|report| report.compaction_backlog),
            ports: ports
                .map(|port| PortRow { protocol: port.port.as_str(), open: port.open, max: port.max })
                .collect(),
            peers,
        }
    })
    .collect()
}

fn peer(link: &PeerLink) -> PeerRow {
    let state = if link.is_mtu_black_hole() {
        "mtu-black-hole"
    } else if link.outages.last().is_some_and(|outage| outage.until_ms.is_none()) {
        "unreachable"
    } else if link.recent.is_lossy() {
        "lossy"
    } else {
        "ok"
    };
    PeerRow {
        name: link.name.clone(),
        state,
        rtt_us: link.rtt_us,
        loss_share: (link.recent.sent > 0).then(|| link.recent.percent() / 100.0),
        mtu: link.mtu,
        outages: link.outages.len() as u64,
    }
}
