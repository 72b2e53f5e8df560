//! Draws the node table and the details of the selected node.

use dynamo_types::wire::service::TARGET_US;
use ratatui::layout::Rect;
use ratatui::text::Span;

use super::canvas::{Canvas, FRAME_ROWS, Frame, below, rows, split, split_left};
use super::value::Value;
use super::{listing, node_graphs, zones};
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::nodes::NodeRow;
use crate::stats::freshness::Freshness;
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::{NODE_COLUMNS, Pane};
use crate::tui::theme::Role;
use crate::tui::widget::bullet::{Amounts, TOLERANCE};
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column, Content, Hit, order};

/// The columns of the overview, in the order in which a narrow screen keeps them. The nodes pane has all.
const OVERVIEW_COLUMNS: [&str; 12] = [
    "NODE",
    "STATE",
    "SERVED/S",
    "LOAD",
    "REPLY-P99",
    "ZONE",
    "WAITED-ON",
    "TREND",
    "HINTS",
    "FAIL/S",
    "STORED",
    "CPU%",
];

/// An overview of up to this many nodes keeps them in their places, since all are visible.
const UNSORTED_MAX: usize = 4;

/// The rows of the selected node's details.
const DETAIL_HEIGHT: u16 = 6;

/// Quorums wait for a node if it completes this multiple of an even share.
const WAITED_ON_FACTOR: f64 = 1.5;

/// Draws the full-screen pane: the table, the selected node's details, and what else fits.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let model = canvas.model;
    let selected = if area.height >= 16 { selected(model, canvas.ui) } else { None };
    let (upper, lower) = split(area, area.height - selected.map_or(0, |_| DETAIL_HEIGHT));
    let (table, mut spare) = split(upper, rows(model.nodes.rows.len().max(1) + 1).saturating_add(FRAME_ROWS));
    section(canvas, table, &[]);
    if let Some(row) = selected {
        let rest = canvas.title(lower, Pane::Nodes, &row.name, &row.address);
        draw_selected(canvas, rest, row);
    }
    if zones::height(model) > 0 && spare.height > FRAME_ROWS {
        let links;
        (links, spare) = split(spare, zones::height(model));
        zones::section(canvas, links);
    }
    let clients = model.clients.as_ref().map_or(0, |clients| clients.rows.len());
    let listed = clients.max(model.buckets.as_ref().map_or(0, |buckets| buckets.rows.len()));
    if listed > 0 && spare.height > FRAME_ROWS {
        let band;
        (band, spare) = split(spare, rows(listed).saturating_add(FRAME_ROWS));
        let (left, right) = split_left(band, band.width / 5 * 3);
        listing::section(canvas, left, Pane::Clients);
        listing::section(canvas, right, Pane::Buckets);
    }
    if spare.height >= node_graphs::HEIGHT_MIN
        && let Some(node) = &model.node_graphs
        && let Some(row) = model.nodes.rows.iter().find(|row| row.address == node.address)
    {
        node_graphs::draw(canvas, spare, node, &row.name);
    }
}

/// The selected node, identified by address because its name may be unknown.
pub fn selected<'a>(model: &'a Model, ui: &Ui) -> Option<&'a NodeRow> {
    model.nodes.rows.iter().find(|row| Some(&row.address) == ui.node.as_ref())
}

/// Draws the framed table. `remark` gets the last row, and a spare row says what quorums wait for.
pub fn section(canvas: &mut Canvas<'_>, area: Rect, remark: &[Span<'static>]) {
    let shown = ordered(canvas.model, canvas.ui);
    let has_remark = !remark.is_empty() && area.height > 2 * FRAME_ROWS;
    let room = usize::from(area.height.saturating_sub(FRAME_ROWS + u16::from(has_remark)));
    let hidden = shown.len().saturating_sub(room);
    let skew = canvas.model.nodes.skew.map_or_default(|skew| format!("load skew {skew:.2}"));
    let frame = Frame {
        name: "Nodes",
        description: &sites(canvas.model),
        note: canvas.skin.span(skew, Role::Dim),
        footnote: canvas
            .skin
            .span(if hidden > 0 { format!("{hidden} more") } else { String::new() }, Role::Dim),
        is_open: false,
    };
    // Omit the title if only the rows fit.
    let inner = if area.height >= 3 { canvas.frame(area, Pane::Nodes, frame) } else { area };
    let mut remarks = Vec::new();
    if room > shown.len().max(1) {
        remarks.push(waited_on(canvas));
    }
    if has_remark {
        remarks.push(remark.to_vec());
    }
    let (table, lines) = split(inner, inner.height - rows(remarks.len()));
    remarks.into_iter().fold(lines, |rest, spans| canvas.spans(rest, spans));

    let scales = Scales::of(canvas.model);
    let rows: Vec<Vec<Cell>> = shown.iter().map(|row| cells(row, scales)).collect();
    let selected = shown.iter().position(|row| Some(&row.address) == canvas.ui.node.as_ref());
    let columns = columns(canvas, &shown, table.width);
    canvas.table(table, &columns, &rows, (canvas.ui.sort, selected), |hit| match hit {
        Hit::Heading(column) => Some(Target::Heading(column)),
        Hit::Row(row) => shown.get(row).map(|row| Target::Node(row.address.clone())),
    });
    if rows.is_empty() {
        let reason = if canvas.ui.filter.is_empty() {
            " no nodes discovered yet"
        } else {
            " no nodes match the filter"
        };
        canvas.line(below(table, 1), reason, Role::Dim);
    }
}

/// The distance between zones, if there is any.
fn sites(model: &Model) -> String {
    match model.topology.diameter_us() {
        0 => String::new(),
        us => format!("{} zones, RTT {}", model.topology.zones.len(), text::latency(Some(us))),
    }
}

/// Names a slow node first: quorums form without it, so the share of completed quorums points at a healthy one.
fn waited_on(canvas: &Canvas<'_>) -> Vec<Span<'static>> {
    let skin = canvas.skin;
    let nodes = &canvas.model.nodes.rows;
    let slow: Vec<_> = nodes.iter().filter(|row| row.is_slow).collect();
    if let Some(slowest) = slow.iter().max_by_key(|row| row.reply_p99_us) {
        let others =
            if slow.len() > 1 { format!(" and {} more are", slow.len() - 1) } else { " is".to_owned() };
        return vec![
            skin.span(format!(" {}", slowest.name), Role::Warn),
            skin.span(others + " slow.", Role::Dim),
        ];
    }
    let shares =
        nodes.iter().filter_map(|row| Some((row.decides_share.filter(|share| *share > 0.0)?, &row.name)));
    let deciding = rows(shares.clone().count());
    match shares.max_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((share, name)) if share * f64::from(deciding) > WAITED_ON_FACTOR => vec![
            skin.span(format!(" {:.0}% of quorums wait for ", share * 100.0), Role::Dim),
            skin.span(name, Role::Text),
            skin.span(".", Role::Dim),
        ],
        Some(_) => vec![skin.span(" Quorums wait for no node in particular.", Role::Dim)],
        None => Vec::new(),
    }
}

/// The visible nodes in display order: down nodes first, then by zone and name. An overview that may be truncated has
/// other unusual states next, and then those above their fair share.
pub fn ordered<'a>(model: &'a Model, ui: &Ui) -> Vec<&'a NodeRow> {
    let mut matching: Vec<&NodeRow> = model.nodes.rows.iter().filter(|row| matches_filter(row, ui)).collect();
    let Some(sort) = ui.sort else {
        matching.sort_by_key(|row| (row.freshness != Some(Freshness::Down), &row.zone));
        if ui.pane == Pane::Overview && matching.len() > UNSORTED_MAX {
            let state =
                |row: &NodeRow| (row.freshness != Some(Freshness::Down), row.state == "UN" && !row.is_slow);
            // Nodes near their fair share keep their order, which noise would otherwise change every second.
            let load = |row: &NodeRow| {
                let excess = row.load_share.zip(row.target_share).map(|(load, fair)| load / fair);
                excess.filter(|excess| *excess > TOLERANCE).unwrap_or(0.0)
            };
            matching
                .sort_by(|one, other| state(one).cmp(&state(other)).then(load(other).total_cmp(&load(one))));
        }
        return matching;
    };
    let scales = Scales::of(model);
    let rows: Vec<Vec<Cell>> = matching.iter().map(|row| cells(row, scales)).collect();
    order(&rows, sort).into_iter().filter_map(|position| matching.get(position).copied()).collect()
}

/// Fits the text columns to their contents, and decides which columns a narrow screen drops.
fn columns(canvas: &Canvas<'_>, rows: &[&NodeRow], available: u16) -> [Column; 25] {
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
        // Recordings of releases before 0.4 lack these.
        [cpu, read, write].into_iter().for_each(|column| column.drop_order = u8::MAX);
    }
    if canvas.model.topology.zones.len() > 1 {
        zone.drop_order = 1;
    }
    if canvas.ui.pane != Pane::Overview {
        return columns;
    }
    for (at, column) in columns.iter_mut().enumerate() {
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

/// The values of a full bar and of the top of a sparkline, which all rows share.
#[derive(Debug, Clone, Copy)]
struct Scales {
    load_share: f64,
    served_per_s: f64,
}

impl Scales {
    fn of(model: &Model) -> Self {
        let rows = || model.nodes.rows.iter();
        // Above the fair share too, so that the bars of an even cluster do not look full.
        let shares = rows().flat_map(|row| [row.load_share, row.target_share.map(|share| share * 1.4)]);
        Self {
            load_share: shares.flatten().fold(0.0, f64::max),
            served_per_s: rows().flat_map(|row| &row.series).flatten().copied().fold(0.0, f64::max),
        }
    }
}

fn cells(row: &NodeRow, scales: Scales) -> Vec<Cell> {
    let number = |value: Value| Cell::number(value.human(), value.sort_key());
    let rate = |rate| Cell::number(text::rate(rate), rate);
    let counted = |count| number(Value::Count(count));
    let latency = |us| Cell::number(text::latency(us), Value::Us(us).sort_key());
    let (role, severity) = match row.freshness {
        Some(Freshness::Live) if row.is_slow => (Role::Warn, 2.5),
        Some(Freshness::Live) if row.state.ends_with('N') => (Role::Good, 0.0),
        Some(Freshness::Live) => (Role::Transfer, 1.0),
        None => (Role::Dim, 2.0),
        Some(Freshness::Stale) => (Role::Warn, 3.0),
        Some(Freshness::Down) => (Role::Bad, 4.0),
    };
    let amounts = Amounts { load: row.load_share, fair: row.target_share, full: scales.load_share };
    let bullet = Cell { content: Content::Bullet(amounts), role: Role::Text, key: row.load_share };
    let last = row.series.iter().rev().flatten().next().copied();
    let trend = Content::Spark { values: row.series.clone(), top: scales.served_per_s };
    let hints = warn_if(counted(row.hints), row.hints.is_some_and(|hints| hints > 0));
    let failures = warn_if(rate(row.failures_per_s), row.failures_per_s.is_some_and(|rate| rate > 0.0));
    vec![
        Cell::text(row.name.clone()),
        Cell::number(row.state_label(), Some(severity)).role(role),
        Cell::number(row.owned_share.map_or_else(|| text::UNKNOWN.to_owned(), percent), row.owned_share),
        counted(row.stored_bytes),
        bullet,
        rate(row.served_per_s),
        Cell { content: trend, role: Role::Dim, key: last },
        warn_if(latency(row.reply_p99_us), row.reply_p99_us > Some(TARGET_US)),
        rate(row.ops_per_s),
        latency(row.write_p99_us),
        latency(row.read_p99_us),
        Cell::number(row.decides_share.map_or_else(|| text::UNKNOWN.to_owned(), percent), row.decides_share),
        hints,
        failures,
        rate(row.gets_per_s),
        rate(row.puts_per_s),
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

fn percent(share: f64) -> String {
    format!("{:.0}%", share * 100.0)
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
