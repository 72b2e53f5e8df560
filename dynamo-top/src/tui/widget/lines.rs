//! Latencies over time as lines, on a logarithmic axis of whole decades, with a dotted line at the target.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::symbols::Marker;
use ratatui::widgets::Widget;
use ratatui::widgets::canvas::{Canvas, Context, Line, Points};

use super::Skin;
use super::paint::{cells, number, put, set_cell};
use crate::text::round_latency;
use crate::tui::glyphs::Glyphs;
use crate::tui::theme::Role;

/// The width of the axis labels and the space after them.
const GUTTER: u16 = 7;

/// The axis covers at least 1 ms to 1 s, and at most 0.1 ms to 100 s. These are logarithms of microseconds.
const LEAST: [f64; 2] = [3.0, 6.0];
const MOST: [f64; 2] = [2.0, 8.0];

/// One line.
#[derive(Debug, Clone, Copy)]
pub struct Series<'a> {
    /// Microseconds, oldest first. `None` breaks the line.
    pub values: &'a [Option<f64>],
    pub role: Role,
    /// Draws the line in character sets without dots.
    pub letter: char,
}

#[derive(Debug, Clone, Copy)]
pub struct Lines<'a> {
    /// All of one length. Later ones are drawn on top.
    pub series: &'a [Series<'a>],
    /// For each value, whether requests failed then.
    pub failures: &'a [bool],
    pub target_us: f64,
    pub skin: Skin,
}

impl Lines<'_> {
    fn bounds(&self) -> [f64; 2] {
        let logs = self.series.iter().flat_map(|series| series.values).flatten().map(|us| us.log10());
        let low = logs.clone().fold(LEAST[0], f64::min).floor().max(MOST[0]);
        let high = logs.fold(LEAST[1], f64::max).ceil().min(MOST[1]);
        [low, high]
    }

    /// The marker of a line, and its dots from the top of a cell to the bottom.
    fn marker(&self, letter: char) -> (Marker, u16) {
        match self.skin.glyphs {
            Glyphs::Braille => (Marker::Braille, 4),
            Glyphs::Blocks => (Marker::Quadrant, 2),
            Glyphs::Ascii | Glyphs::Console => (Marker::Custom(letter), 1),
        }
    }

    /// The row, from the top, in which the canvas draws a logarithm.
    fn row_of(&self, log: f64, [low, high]: [f64; 2], height: u16) -> u16 {
        let (_, dots) = self.marker(' ');
        cells((high - log) / (high - low), height.saturating_mul(dots) - 1) / dots
    }

    fn draw_series(&self, context: &mut Context<'_>, [low, high]: [f64; 2]) {
        for series in self.series {
            // Dots share a layer, so that two lines can pass through one cell.
            if let (marker @ Marker::Custom(_), _) = self.marker(series.letter) {
                context.marker(marker);
            }
            let color = self.skin.colour(series.role);
            let mut before = None;
            for (at, value) in (0..).zip(series.values) {
                let point = value.map(|us| (number(at), us.log10().clamp(low, high)));
                if let Some((x2, y2)) = point {
                    let (x1, y1) = before.unwrap_or((x2, y2));
                    context.draw(&Line { x1, y1, x2, y2, color });
                }
                before = point;
            }
        }
    }

    /// Labels the target, and each decade whose row is still free.
    fn draw_axis(&self, buf: &mut Buffer, area: Rect, bounds: [f64; 2]) {
        let decades = (0..=8).rev().map(f64::from).filter(|decade| (bounds[0]..=bounds[1]).contains(decade));
        let mut taken = Vec::new();
        for log in [self.target_us.log10()].into_iter().chain(decades) {
            let y = self.row_of(log, bounds, area.height);
            if !taken.contains(&y) {
                taken.push(y);
                let label = format!("{:>6}", round_latency(10_f64.powf(log)));
                put(buf, area, (0, y), &label, self.skin.style(Role::Dim));
            }
        }
    }
}

impl Widget for &Lines<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let area = area.intersection(buf.area);
        if area.width <= GUTTER || area.height == 0 {
            return;
        }
        let plot = Rect { x: area.x + GUTTER, width: area.width - GUTTER, ..area };
        let bounds = self.bounds();
        let newest = number(self.failures.len().saturating_sub(1).max(1) as u64);
        let target = self.target_us.log10();
        let columns = (0..plot.width).step_by(2);
        let dotted: Vec<_> =
            columns.map(|x| (newest * (f64::from(x) + 0.25) / f64::from(plot.width), target)).collect();
        self.draw_axis(buf, area, bounds);
        let canvas = Canvas::default().x_bounds([0.0, newest]).y_bounds(bounds).marker(self.marker('-').0);
        let paint = |context: &mut Context<'_>| {
            context.draw(&Points { coords: &dotted, color: self.skin.colour(Role::Dim) });
            context.layer();
            self.draw_series(context, bounds);
        };
        canvas.paint(paint).render(plot, buf);
        for (at, _) in (0..).zip(self.failures).filter(|(_, has_failed)| **has_failed) {
            let x = cells(number(at) / newest, plot.width - 1);
            set_cell(buf, plot, (x, 0), self.skin.glyphs.lost(), self.skin.style(Role::Bad));
        }
    }
}
