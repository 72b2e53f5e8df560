//! Draws the overview's chart of the p50 and p99 of reads or writes, under their verdict.

use dynamo_ops::verdict::Standing;
use dynamo_types::wire::service::TARGET_US;
use ratatui::layout::Rect;
use ratatui::text::Span;
use ratatui::widgets::Widget;

use super::{compared, marks, verdict};
use crate::model::axis::WINDOW_COLUMNS;
use crate::model::latency::{Latency, share};
use crate::stats::op_kind::OpKind;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::lines::{Lines, Series, decades};
use crate::tui::widget::paint::{fit, number, put, width};
use crate::view::canvas::{Canvas, Frame, split};

/// From this width, the title names the quorum.
const WIDTH_WITH_QUORUM: u16 = 56;

/// From this height, the chart has the p50 too.
const HEIGHT_WITH_MEDIAN: u16 = 7;

pub fn draw(canvas: &mut Canvas<'_>, area: Rect, kind: OpKind) {
    let latency = canvas.model.latency(kind);
    let name = match canvas.model.head.quorum {
        Some([n, r, w]) if area.width >= WIDTH_WITH_QUORUM => {
            format!("{} quorum: {} of {n}", kind.pick("Read", "Write"), kind.pick(r, w))
        }
        _ => kind.pick("Reads", "Writes").to_owned(),
    };
    let note = verdict(canvas, kind, area.width.saturating_sub(width(&name) + 6));
    let style = note.style;
    // A doubt can push the share out of the title.
    let share = latency.verdict.qualified_share().filter(|share| !note.content.contains(share));
    let footnote = Span::styled(share.unwrap_or_default(), style);
    let inner = canvas.frame(area, Pane::Latency, Frame { name: &name, note, footnote, ..Frame::default() });
    let (plot, figures) = split(inner, inner.height.saturating_sub(1));
    let tail_role = if latency.verdict.standing() <= Standing::Met { Role::Good } else { Role::Warn };
    let first = latency.columns.len().saturating_sub(WINDOW_COLUMNS);
    // In a few rows, two lines would share their cells.
    let lowest = if plot.height >= HEIGHT_WITH_MEDIAN { 500 } else { 990 };
    let both = [OpKind::Reads, OpKind::Writes].map(|kind| canvas.model.latency(kind));
    let drawn: Vec<f64> = both
        .iter()
        .flat_map(|latency| [quantiles(latency, lowest), quantiles(latency, 990)])
        .flatten()
        .flatten()
        .collect();
    let medians = if plot.height >= HEIGHT_WITH_MEDIAN { quantiles(latency, 500) } else { Vec::new() };
    let series = [
        Series { values: &medians, role: Role::Accent, letter: '.' },
        Series { values: &quantiles(latency, 990), role: tail_role, letter: '*' },
    ];
    let stalls =
        latency.stalls.iter().filter_map(|(column, us)| Some((column.checked_sub(first)?, number(*us))));
    let stalls = &Vec::from_iter(stalls);
    let decades = decades(drawn.iter().copied().chain(stalls.iter().map(|(_, us)| *us)));
    let marks = &marks(&canvas.model.axis, first);
    let failures = latency.failures.get(first..).unwrap_or_default();
    (&Lines {
        series: &series,
        failures,
        stalls,
        marks,
        target_us: number(TARGET_US),
        decades,
        skin: canvas.skin,
    })
        .render(plot, canvas.buf);
    draw_figures(canvas, figures, latency, tail_role);
}

/// One value for each column of the chart.
fn quantiles(latency: &Latency, permille: u64) -> Vec<Option<f64>> {
    let columns = latency.columns.iter().skip(latency.columns.len().saturating_sub(WINDOW_COLUMNS));
    columns.map(|digest| digest.as_ref()?.quantile_us(permille).map(number)).collect()
}

/// The percentiles in the colours of their lines, and then the failures or the period.
fn draw_figures(canvas: &mut Canvas<'_>, area: Rect, latency: &Latency, tail_role: Role) {
    let skin = canvas.skin;
    let spans = vec![
        skin.span(" p50 ", Role::Accent),
        skin.span(compared(latency.p50_us, latency.baseline_p50_us), Role::Text),
        skin.span("  p99 ", tail_role),
        skin.span(compared(latency.p99_us, latency.baseline_p99_us), Role::Text),
    ];
    let used = fit(spans.iter().map(Span::width).sum());
    canvas.spans(area, spans);
    let outcomes = latency.verdict.outcomes;
    let failed = share(outcomes.failed, outcomes.count());
    let (last, role) = match outcomes.failed {
        0 => (format!("last {}", text::period(canvas.model.axis.step_ms * WINDOW_COLUMNS as u64)), Role::Dim),
        count if failed < 0.001 => (format!("{count} failed"), Role::Bad),
        _ => (format!("{}% failed", text::amount(Some(failed * 100.0))), Role::Bad),
    };
    if let Some(x) = area.width.checked_sub(width(&last) + 1).filter(|x| *x > used) {
        put(canvas.buf, area, (x, 0), &last, skin.style(role));
    }
}
