//! Shows a node's resources above the list of its links.

use jiff::tz::TimeZone;

use super::listing::{Listing, Row};
use super::value::Value;
use crate::model::Model;
use crate::model::node_detail::{NodeDetail, PeerRow};
use crate::text::{self, count};
use crate::tui::widget::table::Column;

const COLUMNS: [(&str, Column); 7] = [
    ("node", Column::text("FROM", 12, 32).drop_order(4)),
    ("peer", Column::text("TO", 12, 32)),
    ("rtt_us", Column::numeric("RTT-ms", 7)),
    ("loss", Column::numeric("LOSS%", 6)),
    ("mtu", Column::numeric("MTU", 5)),
    ("outages", Column::numeric("OUTAGES/h", 10).drop_order(3)),
    ("state", Column::text("LINK", 14, 14).drop_order(2)),
];

/// The node detail pane.
pub fn listing(model: &Model, zone: &TimeZone) -> Listing {
    let mut listing = Listing::new(model, "NODE DETAIL", &COLUMNS);
    for node in model.node_detail.iter().flatten() {
        listing.summary.extend(summary(node));
        listing.rows.extend(node.peers.iter().map(|peer| row(node, peer)));
        if let Some(at_ms) = node.at_ms {
            listing.description = format!("at {}", text::time(at_ms, zone));
            "no peers".clone_into(&mut listing.empty);
        } else if let Some(error) = &node.error {
            listing.empty = format!("no data from {}: {error}", node.name);
        }
    }
    listing
}

fn summary(node: &NodeDetail) -> [String; 4] {
    let bytes = |bytes: Option<u64>| count(bytes) + if bytes.is_some() { "B" } else { "" };
    let of = |used, limit: Option<u64>| {
        Value::Exact(used).human() + &limit.map_or_default(|limit| format!(" of {limit}"))
    };
    let ports: Vec<_> = node
        .ports
        .iter()
        .map(|port| format!("{} {}", port.protocol, of(Some(port.open), port.max)))
        .collect();
    let disk = format!("{} used, {} free", bytes(node.disk_used_bytes), bytes(node.disk_free_bytes));
    let memory = format!("{} of {}", bytes(node.resident_bytes), bytes(node.memory_limit_bytes));
    [
        format!("{:<38} uptime              {}", node.name, Value::Ms(node.uptime_ms).human()),
        format!("disk         {disk:<25} compaction backlog  {}", count(node.compaction_backlog)),
        format!(
            "memory       {memory:<25} file descriptors    {}",
            of(node.descriptors_open, node.descriptors_limit)
        ),
        format!(
            "connections  {}",
            if ports.is_empty() { text::UNKNOWN.to_owned() } else { ports.join(", ") }
        ),
    ]
}

fn row(node: &NodeDetail, peer: &PeerRow) -> Row {
    let values = vec![
        Value::text(&node.name),
        Value::text(&peer.name),
        Value::Us(peer.rtt_us),
        Value::Share(peer.loss_share),
        Value::Exact(peer.mtu.map(u64::from)),
        Value::Count(Some(peer.outages)),
        Value::text(peer.state),
    ];
    Row { values, is_problem: peer.state != "ok", details: Vec::new() }
}
