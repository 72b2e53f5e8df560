//! The ring unrolled: a bar chart of the ranges from left to right, in any character set.

use std::ops::RangeInclusive;

use ratatui::buffer::Buffer;
use ratatui::layout::{Position, Rect};
use ratatui::widgets::{Sparkline, SparklineBar, Widget};

use super::{Label, Mark, Range, full_load, place_label};
use crate::tui::theme::Role;
use crate::tui::widget::Skin;
use crate::tui::widget::paint::{cells, fit, set_cell, width};

/// The steps of height in a cell.
const EIGHTHS: u16 = 8;

/// From this height, there is a row of labels above the bars and a row of marks below.
const HEIGHT_WITH_MARGINS: u16 = 4;

/// A column that holds several ranges shows the busiest.
#[derive(Debug, Clone, Copy)]
pub struct Bars<'a> {
    pub ranges: &'a [Range],
    pub labels: &'a [Label],
    pub skin: Skin,
}

/// The ranges, out of `count`, in one of `columns`.
pub(super) fn ranges_of(column: u16, columns: u16, count: usize) -> RangeInclusive<usize> {
    let start = |column: usize| column * count / usize::from(columns.max(1));
    let first = start(column.into());
    first..=start(usize::from(column) + 1).saturating_sub(1).max(first)
}

impl Widget for &Bars<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let area = area.intersection(buf.area);
        let margin = u16::from(area.height >= HEIGHT_WITH_MARGINS);
        let plot = Rect { y: area.y + margin, height: area.height - 2 * margin, ..area };
        let in_column = |x| self.ranges.get(ranges_of(x, area.width, self.ranges.len())).unwrap_or_default();
        let full = full_load(self.ranges).max(f64::MIN_POSITIVE);
        let steps = plot.height.saturating_mul(EIGHTHS);
        let height = |range: &Range| cells(range.load / full, steps).max((range.load > 0.0).into());
        let bar = |x| {
            let tallest = in_column(x).iter().max_by(|one, other| one.load.total_cmp(&other.load));
            let style = tallest.map(|range| self.skin.style(range.role));
            SparklineBar::from(u64::from(tallest.map_or(0, height))).style(style)
        };
        let bars = Sparkline::default().data((0..area.width).map(bar)).max(steps.into());
        bars.bar_set(self.skin.glyphs.bars()).render(plot, buf);
        if margin == 0 {
            return;
        }
        for x in 0..area.width {
            let marked = in_column(x).iter().max_by_key(|range| range.mark);
            let (glyph, role) = match marked.and_then(|range| Some((range.mark?, range.role))) {
                Some((Mark::NoQuorum, _)) => (self.skin.glyphs.lost(), Role::Bad),
                Some((Mark::Track, role)) => (self.skin.glyphs.track(), role),
                None => (self.skin.glyphs.level(), Role::Gap),
            };
            set_cell(buf, area, (x, area.height - 1), glyph, self.skin.style(role));
        }
        let mut taken = Vec::new();
        for label in self.labels {
            let Some(range) = self.ranges.get(label.range) else { continue };
            let column =
                fit(((label.range + 1) * usize::from(area.width)).saturating_sub(1) / self.ranges.len());
            let x = column.saturating_sub(width(&label.text) / 2);
            let y = plot.height - height(range).div_ceil(EIGHTHS);
            place_label(buf, area, Position::new(x, y), label, &mut taken, self.skin);
        }
    }
}
