//! Draws the node table and the details of the selected node.

use ratatui::layout::Rect;

use super::canvas::{Canvas, below, rows, split};
use super::help::GLOSSARY;
use super::overview;
use super::value::Value;
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::nodes::NodeRow;
use crate::state::node::SPAN_S;
use crate::stats::freshness::Freshness;
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::{NODE_COLUMNS, Pane};
use crate::tui::theme::Role;
use crate::tui::widget::bullet::{Amounts, Bullet};
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column, Content, Hit, order};

/// The columns of the overview, in the order in which a narrow screen keeps them. The nodes pane has all.
const OVERVIEW_COLUMNS: [&str; 12] = [
    "NODE",
    "STATE",
    "LOAD/TARGET",
    "served/s",
    "ZONE",
    "put-p99",
    "get-p99",
    "WAITED-ON",
    "HINTS",
    "fail/s",
    "STORED",
    "CPU%",
];

/// The overview always has room for this many nodes, so they can keep their places.
pub(super) const ROWS_MIN: u16 = 4;

/// Draws the full-screen pane: the table, its legend and the selected node's details.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let selected = selected(canvas.model, canvas.ui);
    let detail_height = if area.height >= 16 && selected.is_some() { 5 } else { 0 };
    let (upper, lower) = split(area, area.height - detail_height);
    let (table, spare) = split(upper, rows(canvas.model.nodes.rows.len().max(1) + 2));
    let spare = super::zones::section(canvas, spare, 0);
    section(canvas, table);
    let spare = overview::clients_and_buckets(canvas, spare);
    if spare.height > rows(GLOSSARY.len()) {
        GLOSSARY
            .iter()
            .fold(below(spare, 1), |rest, line| canvas.line(rest, &format!("  {line}"), Role::Dim));
    }
    if let (Some(row), true) = (selected, detail_height > 0) {
        let rest = canvas.title(lower, Pane::Nodes, &row.name, &row.address, "");
        draw_selected(canvas, rest, row);
    }
}

/// The selected node, identified by address because its name may be unknown.
pub fn selected<'a>(model: &'a Model, ui: &Ui) -> Option<&'a NodeRow> {
    model.nodes.rows.iter().find(|row| Some(&row.address) == ui.node.as_ref())
}

/// Draws the titled table.
pub fn section(canvas: &mut Canvas<'_>, area: Rect) {
    let legend = if area.width >= 100 { Bullet::legend(canvas.skin) } else { String::new() };
    // Omit the title if only the rows fit.
    let rest = if area.height >= 3 {
        canvas.title(area, Pane::Nodes, "NODES", &summary(canvas, area.width), &legend)
    } else {
        area
    };
    let shown = ordered(canvas.model, canvas.ui);
    let full = full(canvas.model);
    let rows: Vec<Vec<Cell>> = shown.iter().map(|row| cells(row, full)).collect();
    let selected = shown.iter().position(|row| Some(&row.address) == canvas.ui.node.as_ref());
    if rows.is_empty() && rest.height > 1 {
        let reason = if canvas.ui.filter.is_empty() {
            " no nodes discovered yet"
        } else {
            " no nodes match the filter"
        };
        canvas.line(below(rest, 1), reason, Role::Dim);
    }
    let columns = columns(canvas, &shown, rest.width);
    canvas.table(rest, &columns, &rows, (canvas.ui.sort, selected), |hit| match hit {
        Hit::Heading(column) => Some(Target::Heading(column)),
        Hit::Row(row) => shown.get(row).map(|row| Target::Node(row.address.clone())),
    });
}

/// As many of the table's conclusions as fit in its title.
fn summary(canvas: &Canvas<'_>, available: u16) -> String {
    let Model { nodes, topology, .. } = canvas.model;
    let highest = |figure: fn(&NodeRow) -> Option<f64>| {
        let known =
            nodes.rows.iter().rev().filter_map(|row| Some((figure(row).filter(|it| *it > 0.0)?, &row.name)));
        known.max_by(|one, other| one.0.total_cmp(&other.0)).filter(|_| canvas.ui.pane == Pane::Overview)
    };
    let parts = [
        highest(|row| row.served_per_s).map(|(_, name)| format!("busiest {name}")),
        highest(|row| row.decides_share)
            .map(|(share, name)| format!("{:.0}% of quorums wait for {name}", share * 100.0)),
        nodes.skew.map(|skew| format!("load skew {skew:.2}")),
        Some(topology.diameter_us())
            .filter(|us| *us > 0)
            .map(|us| format!("{} zones, RTT {}", topology.zones.len(), text::latency(Some(us)))),
        Some(format!("last {SPAN_S}s")),
    ];
    let mut parts: Vec<_> = parts.into_iter().flatten().collect();
    while parts.len() > 1 && width(&parts.join("; ")) > available.saturating_sub(11) {
        parts.pop();
    }
    parts.join("; ")
}

/// The visible nodes in display order: down nodes first, then by zone and name. An overview that may be truncated has
/// other unusual states next, and then the busiest.
pub fn ordered<'a>(model: &'a Model, ui: &Ui) -> Vec<&'a NodeRow> {
    let mut matching: Vec<&NodeRow> = model.nodes.rows.iter().filter(|row| matches_filter(row, ui)).collect();
    let Some(sort) = ui.sort else {
        matching.sort_by_key(|row| (row.freshness != Some(Freshness::Down), &row.zone));
        if ui.pane == Pane::Overview && rows(matching.len()) > ROWS_MIN {
            let state =
                |row: &NodeRow| (row.freshness != Some(Freshness::Down), row.state == "UN" && !row.is_slow);
            let load = |row: &NodeRow| row.served_per_s.unwrap_or(0.0);
            matching
                .sort_by(|one, other| state(one).cmp(&state(other)).then(load(other).total_cmp(&load(one))));
        }
        return matching;
    };
    let full = full(model);
    let rows: Vec<Vec<Cell>> = matching.iter().map(|row| cells(row, full)).collect();
    order(&rows, sort).into_iter().filter_map(|position| matching.get(position).copied()).collect()
}

/// Fits the text columns to their contents, and decides which columns a narrow screen drops.
fn columns(canvas: &Canvas<'_>, rows: &[&NodeRow], available: u16) -> [Column; 24] {
    let mut columns = NODE_COLUMNS;
    let [name, state, .., cpu, memory, disk, free, read, write, zone, uptime] = &mut columns;
    let fit = |column: &mut Column, text: fn(&NodeRow) -> String| {
        // Names and addresses often differ only at the end, so they are truncated only to keep the state.
        let longest = rows.iter().map(|row| width(&text(row))).max().unwrap_or(0);
        column.width_min = longest.min(available.saturating_sub(8)).clamp(column.width_min, column.width_max);
        column.width_max = column.width_min;
    };
    fit(name, |row| row.name.clone());
    fit(state, NodeRow::state_label);
    fit(zone, |row| row.zone.clone().unwrap_or_default());
    if canvas.ui.pane == Pane::Nodes {
        // The overview has the latency, so this pane prefers resources.
        [&mut *cpu, memory, disk, free].into_iter().for_each(|column| column.drop_order = 1);
        [&mut *read, &mut *write, uptime].into_iter().for_each(|column| column.drop_order = 2);
    }
    if rows.iter().all(|row| row.cpu_share.is_none()) {
        // Releases before 0.4 do not report these.
        [cpu, read, write].into_iter().for_each(|column| column.drop_order = u8::MAX);
    }
    if canvas.model.topology.zones.len() > 1 {
        zone.drop_order = 1;
    }
    for (at, column) in columns.iter_mut().enumerate().filter(|_| canvas.ui.pane == Pane::Overview) {
        let is_empty =
            column.drop_order == u8::MAX || (column.title == "ZONE" && canvas.model.topology.zones.len() < 2);
        match (0..).zip(OVERVIEW_COLUMNS).find(|(_, title)| *title == column.title && !is_empty) {
            Some((order, _)) => column.drop_order = order,
            None if canvas.ui.sort.is_some_and(|sort| sort.column == at) => column.drop_order = 2,
            None => column.width_max = 0,
        }
    }
    columns
}

fn matches_filter(row: &NodeRow, ui: &Ui) -> bool {
    ui.matches_filter_any([row.name.as_str(), &row.address].into_iter().chain(row.zone.as_deref()))
}

/// The full-scale value of the bars: slightly above the largest share.
fn full(model: &Model) -> f64 {
    let shares = model.nodes.rows.iter().flat_map(|row| [row.owned_share, row.load_share, row.target_share]);
    shares.flatten().fold(0.0, f64::max) * 1.1
}

fn cells(row: &NodeRow, full: f64) -> Vec<Cell> {
    let number = |value: Value| Cell::number(value.human(), value.sort_key());
    let (rate, counted) = (|rate| number(Value::Rate(rate)), |count| number(Value::Count(count)));
    let (role, severity) = match row.freshness {
        Some(Freshness::Live) if row.is_slow => (Role::Warn, 2.5),
        Some(Freshness::Live) if row.state.ends_with('N') => (Role::Good, 0.0),
        Some(Freshness::Live) => (Role::Transfer, 1.0),
        None => (Role::Dim, 2.0),
        Some(Freshness::Stale) => (Role::Warn, 3.0),
        Some(Freshness::Down) => (Role::Bad, 4.0),
    };
    let amounts = Amounts { owned: row.owned_share, load: row.load_share, target: row.target_share, full };
    let bullet = Cell { content: Content::Bullet(amounts), role: Role::Text, key: row.load_share };
    let last = row.series.iter().rev().flatten().next().copied();
    let series = Cell { content: Content::Spark(row.series.clone()), role: Role::Accent, key: last };
    let hints = warn_if(counted(row.hints), row.hints.is_some_and(|hints| hints > 0));
    let failures = warn_if(rate(row.failures_per_s), row.failures_per_s.is_some_and(|rate| rate > 0.0));
    vec![
        Cell::text(row.name.clone()),
        Cell::number(row.state_label(), Some(severity)).role(role),
        number(Value::Share(row.owned_share)),
        counted(row.stored_bytes),
        bullet,
        rate(row.served_per_s),
        rate(row.ops_per_s),
        number(Value::Us(row.write_p99_us)),
        number(Value::Us(row.read_p99_us)),
        Cell::number(
            row.decides_share
                .map_or_else(|| text::UNKNOWN.to_owned(), |share| format!("{:.0}%", share * 100.0)),
            row.decides_share,
        ),
        hints,
        failures,
        rate(row.gets_per_s),
        rate(row.puts_per_s),
        series,
        counted(row.conflicts),
        Cell::number(text::amount(row.cpu_share.map(|share| share * 100.0)), row.cpu_share),
        counted(row.resident_bytes),
        counted(row.disk_used_bytes),
        counted(row.disk_free_bytes),
        counted(row.disk_read_bytes_per_s),
        counted(row.disk_write_bytes_per_s),
        Cell::text(row.zone.clone().unwrap_or_default()),
        number(Value::Ms(row.uptime_ms)),
    ]
}

fn warn_if(cell: Cell, warns: bool) -> Cell {
    if warns { cell.role(Role::Warn) } else { cell }
}

fn draw_selected(canvas: &mut Canvas<'_>, area: Rect, row: &NodeRow) {
    let unknown = || text::UNKNOWN.to_owned();
    let number = |count: Option<u32>| count.map_or_else(unknown, |count| count.to_string());
    let before = row.baseline_ops_per_s.map(|rate| format!(" (was {})", text::amount(Some(rate))));
    let before_p99 = row.baseline_write_p99_us.map(|us| format!(" (was {})", text::millis(Some(us))));
    let lines = [
        format!(
            " id {}  zone {}  uptime {}  {}  metadata {}",
            row.id.clone().unwrap_or_else(unknown),
            row.zone.clone().unwrap_or_else(unknown),
            row.uptime_ms.map_or_else(unknown, text::duration),
            row.program.clone().unwrap_or_else(unknown),
            row.state_version.map_or_else(unknown, |version| version.to_string()),
        ),
        format!(
            " {}/{} partitions checked  {} records  {}B stored  {} with siblings",
            number(row.partitions_compared),
            number(row.partitions_owned),
            text::count(row.records),
            text::count(row.stored_bytes),
            text::count(row.conflicts),
        ),
        format!(
            " hints: {} here, {} pending for it  disk: {}B/s read, {}B/s written",
            text::count(row.hints),
            text::count(row.hinted),
            text::count(row.disk_read_bytes_per_s),
            text::count(row.disk_write_bytes_per_s),
        ),
        format!(
            " {} get/s  {} put/s{}  put p99 {}{}  sched delay {}  {}",
            text::amount(row.gets_per_s),
            text::amount(row.puts_per_s),
            before.unwrap_or_default(),
            text::latency(row.write_p99_us),
            before_p99.unwrap_or_default(),
            text::latency(row.late_us),
            row.trouble.clone().unwrap_or_default(),
        ),
    ];
    let mut left = area;
    for line in lines {
        left = canvas.line(left, &line, Role::Text);
    }
}
