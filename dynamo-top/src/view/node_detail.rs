//! Shows how one node differs from the others: its graphs beside theirs, and its links, clients and events.

use dynamo_types::quantity::format_bytes;
use dynamo_types::shell::printable;
use jiff::tz::TimeZone;
use ratatui::layout::{Constraint, Layout, Rect};

use super::canvas::{Canvas, Frame, rows, split};
use super::findings::{self, wrap_text};
use super::listing::{Listing, Row};
use super::node_graphs;
use super::value::Value;
use crate::model::Model;
use crate::model::clients::ClientRow;
use crate::model::node_detail::{NodeDetail, PeerRow};
use crate::model::node_graphs::NodeGraphs;
use crate::model::nodes::NodeRow;
use crate::text::{self, count};
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column};

const COLUMNS: [(&str, Column); 7] = [
    ("node", Column::text("FROM", 12, 32).drop_order(4)),
    ("peer", Column::text("TO", 12, 32)),
    ("rtt_us", Column::numeric("RTT-ms", 7)),
    ("loss", Column::numeric("LOSS%", 6)),
    ("mtu", Column::numeric("MTU", 5)),
    ("outages", Column::numeric("OUTAGES/h", 10).drop_order(3)),
    ("state", Column::text("LINK", 14, 14).drop_order(2)),
];

const LINKS: [Column; 6] = [
    Column::text("TO", 8, 20),
    Column::numeric("RTT", 7),
    Column::numeric("LOSS%", 5),
    Column::numeric("MTU", 4).drop_order(3),
    Column::numeric("OUTAGES/h", 9).drop_order(4),
    Column::text("LINK", 6, 14).drop_order(1),
];

const CLIENTS: [Column; 5] = [
    Column::text("CLIENT", 10, 32),
    Column::text("ADDRESS", 9, 20).drop_order(3),
    Column::numeric("CONNS", 5).drop_order(2),
    Column::numeric("OP/S", 6),
    Column::numeric("P99", 7).drop_order(1),
];

/// From this width, the events get a frame beside the links and the clients.
const WIDTH_WITH_EVENTS: u16 = 110;

const TABLES_HEIGHT_MIN: u16 = 5;

/// The pane in batch mode, for the selected node or all.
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

/// Draws the pane on the screen.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let model = canvas.model;
    let shown = model.node_graphs.as_ref().and_then(|graphs| {
        let row = model.nodes.rows.iter().find(|row| row.address == graphs.address)?;
        Some((graphs, row, model.node_detail.iter().flatten().find(|node| node.name == row.name)?))
    });
    let Some((graphs, row, node)) = shown else {
        return super::listing::draw(canvas, area, Pane::NodeDetail);
    };
    let rest = draw_head(canvas, area, graphs, row, node);
    let has_graphs = rest.height >= node_graphs::HEIGHT_MIN + TABLES_HEIGHT_MIN;
    let tables_height = if has_graphs { (rest.height / 3).max(TABLES_HEIGHT_MIN) } else { rest.height };
    let (upper, tables) = split(rest, rest.height - tables_height);
    if has_graphs {
        node_graphs::draw(canvas, upper, graphs, &row.name);
    }
    let count = if area.width >= WIDTH_WITH_EVENTS { 3 } else { 2 };
    let places = Layout::horizontal(vec![Constraint::Fill(1); count]).split(tables);
    let mut places = places.iter().copied();
    draw_links(canvas, places.next().unwrap_or_default(), node);
    draw_clients(canvas, places.next().unwrap_or_default(), graphs.clients.as_deref());
    draw_events(canvas, places.next().unwrap_or_default(), &row.name);
}

/// Draws the node's facts and what sets it apart. Returns the area below.
fn draw_head(
    canvas: &mut Canvas<'_>,
    area: Rect,
    graphs: &NodeGraphs,
    row: &NodeRow,
    node: &NodeDetail,
) -> Rect {
    let columns = area.width.saturating_sub(3);
    let facts = packed(facts(row, node), columns).into_iter().map(|line| (line, Role::Dim));
    let (sentence, role) = match (&node.error, &graphs.summary) {
        (Some(error), _) => (format!("no data from {}: {error}", node.name), Role::Bad),
        (None, Some(summary)) => {
            (format!("{}.", text::capitalised(summary)), if graphs.differs { Role::Warn } else { Role::Text })
        }
        (None, None) => ("There are too few readings to compare it with its peers.".to_owned(), Role::Dim),
    };
    let sentence = wrap_text(&printable(&sentence), columns).into_iter().take(2).map(|line| (line, role));
    let lines: Vec<_> = sentence.chain(facts).collect();
    let (own, rest) = split(area, rows(lines.len() + 2));
    let note = canvas.skin.span("h/l other nodes", Role::Dim);
    let description = &row.state_label();
    let inner = canvas.frame(
        own,
        Pane::NodeDetail,
        Frame { name: &node.name, description, note, ..Frame::default() },
    );
    lines
        .iter()
        .fold(inner, |rest, (line, role)| canvas.line(rest, &format!(" {}", line.trim_start()), *role));
    rest
}

/// Joins items into lines, without splitting any.
fn packed(items: Vec<String>, columns: u16) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut().filter(|line| width(line) + 3 + width(&item) <= columns) {
            Some(line) => *line = format!("{line}   {item}"),
            None => lines.push(item),
        }
    }
    lines
}

fn facts(row: &NodeRow, node: &NodeDetail) -> Vec<String> {
    let bytes = |bytes: Option<u64>, what: &str| bytes.map(|bytes| format!("{} {what}", format_bytes(bytes)));
    let open: u64 = node.ports.iter().map(|port| port.open).sum();
    let descriptors = node.descriptors_open.zip(node.descriptors_limit);
    let facts = [
        row.zone.as_ref().map(|zone| format!("zone {zone}")),
        Some(row.address.clone()),
        row.program.clone(),
        node.uptime_ms.map(|uptime_ms| format!("up {}", text::duration(uptime_ms))),
        bytes(row.stored_bytes, "stored"),
        bytes(node.disk_free_bytes, "free"),
        row.hints.map(|hints| text::counted(hints, "hint")),
        node.at_ms.map(|_| text::counted(open, "connection")),
        node.compaction_backlog.map(|backlog| format!("compaction backlog {backlog}")),
        descriptors.map(|(open, limit)| format!("{open} of {limit} file descriptors")),
    ];
    facts.into_iter().flatten().collect()
}

fn draw_links(canvas: &mut Canvas<'_>, area: Rect, node: &NodeDetail) {
    let inner = canvas.title(area, Pane::NodeDetail, "Links", "");
    if node.peers.is_empty() {
        canvas.line(inner, if node.at_ms.is_some() { " no peers" } else { " no data" }, Role::Dim);
        return;
    }
    let cells = |peer: &PeerRow| {
        vec![
            Cell::text(peer.name.clone()),
            Cell::text(text::latency(peer.rtt_us)),
            Cell::text(text::percent(peer.loss_share)),
            Cell::text(Value::Exact(peer.mtu.map(u64::from)).human()),
            Cell::text(peer.outages.to_string()),
            Cell::text(peer.state).role(if peer.state == "ok" { Role::Good } else { Role::Warn }),
        ]
    };
    canvas.list(inner, Pane::NodeDetail, &LINKS, &node.peers.iter().map(cells).collect::<Vec<_>>());
}

fn draw_clients(canvas: &mut Canvas<'_>, area: Rect, clients: Option<&[ClientRow]>) {
    let inner = canvas.title(area, Pane::NodeDetail, "Clients of this node", "");
    let Some(clients @ [_, ..]) = clients else {
        canvas.line(inner, if clients.is_some() { " no clients" } else { " no data" }, Role::Dim);
        return;
    };
    let cells = |client: &ClientRow| {
        vec![
            Cell::text(client.client.clone()),
            Cell::text(client.address.clone().unwrap_or_default()),
            Cell::text(client.connections.to_string()),
            Cell::text(text::rate(Some(client.requests_per_s))),
            Cell::text(text::latency(client.p99_us)),
        ]
    };
    canvas.table(inner, &CLIENTS, &clients.iter().map(cells).collect::<Vec<_>>(), (None, None), |_| None);
}

fn draw_events(canvas: &mut Canvas<'_>, area: Rect, name: &str) {
    let model = canvas.model;
    let mut rest = canvas.title(area, Pane::NodeDetail, "Warnings and events", "");
    for finding in model.findings.iter().filter(|finding| finding.node.as_deref() == Some(name)) {
        let line = format!(" {} {}", findings::sign(finding.severity), finding.text);
        rest = canvas.line(rest, &line, findings::role(finding.severity));
    }
    for event in model.events.iter().filter(|event| event.node.as_deref() == Some(name)) {
        let line = format!(" {}  {}", text::time(event.at_ms, canvas.zone), event.text);
        rest = canvas.line(rest, &printable(&line), Role::Dim);
    }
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
