//! Draws a node's graphs beside the median of the other nodes. Only a figure that differs from theirs is amber.

use dynamo_ops::explain::nodes::Figure;
use dynamo_types::quantity::format_bytes;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::widgets::Widget;

use super::canvas::{Canvas, Frame, split};
use crate::model::node_graphs::{Graph, NodeGraphs, SPAN_MS, Subject};
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::graph::{self, round_up};
use crate::tui::widget::lines::Series;
use crate::tui::widget::paint::{cells, number, put, width};

const COLUMNS: usize = 3;

/// Two rows of graphs with two lines each, and the legend.
pub(super) const HEIGHT_MIN: u16 = 9;

/// A frame of this width has room for the longer titles.
const WIDE: u16 = 38;

/// Draws the graphs above their legend.
pub(super) fn draw(canvas: &mut Canvas<'_>, area: Rect, node: &NodeGraphs, name: &str) {
    let (grid, legend) = split(area, area.height.saturating_sub(1));
    let rows = Layout::vertical([Constraint::Fill(1); 2]).split(grid);
    for (row, graphs) in rows.iter().zip(node.graphs.chunks(COLUMNS)) {
        let places = Layout::horizontal([Constraint::Fill(1); COLUMNS]).split(*row);
        places.iter().zip(graphs).for_each(|(place, graph)| draw_graph(canvas, *place, graph, node));
    }
    let skin = canvas.skin;
    let [own, usual] = if skin.glyphs.has_dots() { [skin.glyphs.bar(); 2] } else { ['*', '.'] };
    let spans = vec![
        skin.span(format!("  {own} {name}"), Role::Accent),
        skin.span(
            format!("   {usual} median of the other nodes   last {}", text::period(SPAN_MS)),
            Role::Dim,
        ),
    ];
    canvas.spans(legend, spans);
}

fn draw_graph(canvas: &mut Canvas<'_>, area: Rect, graph: &Graph, node: &NodeGraphs) {
    let is_wide = area.width >= WIDE;
    let limit = match graph.subject {
        Subject::Resource(Figure::Cpu) => node.cores.map(|cores| u64::from(cores) * 1_000_000),
        Subject::Resource(Figure::Memory) => node.memory_limit_bytes,
        _ => None,
    };
    let shown_limit = if is_wide && graph.now.is_some() { limit } else { None };
    let values = graph.now.into_iter().chain(shown_limit);
    let figure = Vec::from_iter(values.map(|value| label(graph.subject, value))).join(" of ");
    let note = canvas.skin.span(figure, if graph.differs { Role::Warn } else { Role::Text });
    let name = title(graph.subject, is_wide);
    // The command belongs to the frame above.
    canvas.has_shown_command = true;
    let inner = canvas.frame(area, Pane::NodeDetail, Frame { name, note, ..Frame::default() });
    let Some(most) = graph.own.iter().chain(&graph.usual).flatten().max() else {
        canvas.line(inner, " no data", Role::Dim);
        return;
    };
    let top = top(graph.subject, *most);
    let top_label = label(graph.subject, top);
    let [own, usual] =
        [&graph.own, &graph.usual].map(|values| Vec::from_iter(values.iter().map(|it| it.map(number))));
    let series = [
        Series { values: &usual, role: Role::Dim, letter: '.' },
        Series { values: &own, role: if graph.differs { Role::Warn } else { Role::Accent }, letter: '*' },
    ];
    let widget = graph::Graph { series: &series, top: (number(top), &top_label), skin: canvas.skin };
    (&widget).render(inner, canvas.buf);
    if inner.bottom() < area.bottom()
        && let Some(for_ms) = graph.for_ms
    {
        let plot = inner.width.saturating_sub(widget.gutter() + 1);
        let x = widget.gutter() + 1 + cells(1.0 - number(for_ms) / number(SPAN_MS), plot);
        mark_start(canvas, area, x, canvas.model.axis.to_ms.saturating_sub(for_ms));
    }
}

/// Marks the lower border where a difference began.
fn mark_start(canvas: &mut Canvas<'_>, area: Rect, x: u16, at_ms: u64) {
    let sign = canvas.skin.glyphs.ascending();
    let time = text::time(at_ms, canvas.zone);
    let (x, mark) = if x + width(&time) + 4 < area.width {
        (x, format!("{sign} {time} "))
    } else {
        (x.saturating_sub(width(&time) + 2), format!(" {time} {sign}"))
    };
    put(canvas.buf, area, (x, area.height - 1), &mark, canvas.skin.style(Role::Transfer));
}

fn title(subject: Subject, is_wide: bool) -> &'static str {
    match subject {
        Subject::Replies => "Reply p99",
        Subject::Served if is_wide => "Requests served",
        Subject::Served => "Served",
        Subject::Resource(Figure::Sync) => "Disk sync",
        Subject::Resource(Figure::Cpu) => "CPU",
        Subject::Resource(Figure::Memory) => "Memory",
        Subject::Resource(_) if is_wide => "Network out",
        Subject::Resource(_) => "Sent",
    }
}

/// The top of an axis. It has a least value, so that noise on an idle node is a flat line.
fn top(subject: Subject, most: u64) -> u64 {
    match subject {
        Subject::Replies | Subject::Resource(Figure::Sync) => round_up(most.max(10_000)),
        Subject::Served => round_up(most.max(10)),
        Subject::Resource(Figure::Cpu) => round_up(most.max(1_000_000)),
        Subject::Resource(_) => most.max(1 << 16).checked_next_power_of_two().unwrap_or(most),
    }
}

fn label(subject: Subject, value: u64) -> String {
    match subject {
        Subject::Replies | Subject::Resource(Figure::Sync) => text::latency(Some(value)),
        Subject::Served => format!("{}/s", text::rate(Some(number(value)))),
        Subject::Resource(Figure::Memory) => format_bytes(value),
        Subject::Resource(figure) => figure.text(value),
    }
}
