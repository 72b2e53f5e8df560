//! Latencies over time as lines, on a logarithmic axis of whole decades, with a dotted line at the target.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::symbols::Marker;
use ratatui::widgets::Widget;
use ratatui::widgets::canvas::{Canvas, Context, Line, Points};

use super::Skin;
use super::heatmap::Mark;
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
    /// Oldest first. `None` breaks the line.
    pub values: &'a [Option<f64>],
    pub role: Role,
    /// Draws the line in character sets without dots.
    pub letter: char,
}

impl Series<'_> {
    /// `height` gives the place of a value on the canvas.
    pub(super) fn draw(&self, context: &mut Context<'_>, skin: Skin, height: impl Fn(f64) -> f64) {
        // Dots share a layer, so that two lines can pass through one cell.
        if let (marker @ Marker::Custom(_), _) = marker(skin, self.letter) {
            context.marker(marker);
        }
        let color = skin.colour(self.role);
        let mut before = None;
        for (at, value) in (0..).zip(self.values) {
            let point = value.map(|value| (number(at), height(value)));
            if let Some((x2, y2)) = point {
                let (x1, y1) = before.unwrap_or((x2, y2));
                context.draw(&Line { x1, y1, x2, y2, color });
            }
            before = point;
        }
    }
}

/// The marker of a line, and its dots from the top of a cell to the bottom.
pub(super) fn marker(skin: Skin, letter: char) -> (Marker, u16) {
    match skin.glyphs {
        Glyphs::Braille => (Marker::Braille, 4),
        Glyphs::Blocks => (Marker::Quadrant, 2),
        Glyphs::Ascii | Glyphs::Console => (Marker::Custom(letter), 1),
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Lines<'a> {
    /// Microseconds. Later ones are drawn on top.
    pub series: &'a [Series<'a>],
    /// For each value, whether requests failed then.
    pub failures: &'a [bool],
    /// The places at which a node did not run, and for how many microseconds. Each is a bar of that height.
    pub stalls: &'a [(usize, f64)],
    /// Events, which are marked in the last row.
    pub marks: &'a [Mark],
    pub target_us: f64,
    /// From [`decades`]. Charts side by side share them.
    pub decades: [f64; 2],
    pub skin: Skin,
}

/// The logarithms of the lowest and the highest decade that these microseconds need.
pub fn decades(values: impl Iterator<Item = f64> + Clone) -> [f64; 2] {
    let logs = values.map(f64::log10);
    let low = logs.clone().fold(LEAST[0], f64::min).floor().max(MOST[0]);
    let high = logs.fold(LEAST[1], f64::max).ceil().min(MOST[1]);
    [low, high]
}

impl Lines<'_> {
    /// The decades per row. Whole rows lie between two labels, so that the labels are evenly spaced.
    fn step(&self, height: u16) -> f64 {
        let [low, high] = self.decades;
        let steps = f64::from(height.max(2) - 1);
        if steps >= high - low { 1.0 / (steps / (high - low)).floor() } else { ((high - low) / steps).ceil() }
    }

    /// The canvas, such that each row is centred on its label.
    fn bounds(&self, height: u16) -> [f64; 2] {
        let [_, high] = self.decades;
        let (_, dots) = marker(self.skin, ' ');
        let step = self.step(height);
        let margin = step * (1.0 - 1.0 / f64::from(dots)) / 2.0;
        [high - step * f64::from(height.max(2) - 1) - margin, high + margin]
    }

    /// The row, from the top, in which the canvas draws a logarithm.
    fn row_of(&self, log: f64, [low, high]: [f64; 2], height: u16) -> u16 {
        let (_, dots) = marker(self.skin, ' ');
        cells((high - log) / (high - low), height.saturating_mul(dots) - 1) / dots
    }

    /// Labels the decades and the target. If they share a row, the target's label is on its line.
    fn draw_axis(&self, buf: &mut Buffer, area: Rect, bounds: [f64; 2]) {
        let [_, high] = self.decades;
        let stride = self.step(area.height).max(1.0);
        let decades = (0..8).map(|steps| high - stride * f64::from(steps));
        let decades = decades.take_while(|decade| *decade >= bounds[0].max(MOST[0]));
        let mut taken = Vec::new();
        for log in decades.chain([self.target_us.log10()]) {
            let y = self.row_of(log, bounds, area.height);
            let x = if taken.contains(&y) { GUTTER } else { 0 };
            let label = format!("{:>6} ", round_latency(10_f64.powf(log)));
            put(buf, area, (x, y), &label, self.skin.style(Role::Dim));
            taken.push(y);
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
        let bounds = self.bounds(area.height);
        let newest = number(self.failures.len().saturating_sub(1).max(1) as u64);
        let target = self.target_us.log10();
        let columns = (0..plot.width).step_by(2);
        let dotted: Vec<_> =
            columns.map(|x| (newest * (f64::from(x) + 0.25) / f64::from(plot.width), target)).collect();
        let canvas =
            Canvas::default().x_bounds([0.0, newest]).y_bounds(bounds).marker(marker(self.skin, '-').0);
        let paint = |context: &mut Context<'_>| {
            context.draw(&Points { coords: &dotted, color: self.skin.colour(Role::Dim) });
            context.layer();
            let height = |us: f64| us.log10().clamp(bounds[0], bounds[1]);
            self.series.iter().for_each(|series| series.draw(context, self.skin, height));
        };
        canvas.paint(paint).render(plot, buf);
        self.draw_axis(buf, area, bounds);
        let column = |at: usize| cells(number(at as u64) / newest, plot.width - 1);
        for (at, us) in self.stalls {
            for y in self.row_of(us.log10().min(bounds[1]), bounds, area.height)..area.height {
                set_cell(
                    buf,
                    plot,
                    (column(*at), y),
                    self.skin.glyphs.vertical_line(),
                    self.skin.style(Role::Warn),
                );
            }
        }
        for mark in self.marks {
            set_cell(
                buf,
                plot,
                (column(mark.column), area.height - 1),
                mark.letter,
                self.skin.style(mark.role),
            );
        }
        for (at, _) in (0..).zip(self.failures).filter(|(_, has_failed)| **has_failed) {
            set_cell(buf, plot, (column(at), 0), self.skin.glyphs.lost(), self.skin.style(Role::Bad));
        }
    }
}
