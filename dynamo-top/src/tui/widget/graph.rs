//! Values over time as lines, on a linear axis from zero.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;
use ratatui::widgets::canvas::Canvas;

use super::Skin;
use super::lines::{Series, marker};
use super::paint::{fit, put, width};
use crate::tui::theme::Role;

#[derive(Debug, Clone, Copy)]
pub struct Graph<'a> {
    /// Later ones are drawn on top.
    pub series: &'a [Series<'a>],
    /// The value at the top, and its label.
    pub top: (f64, &'a str),
    pub skin: Skin,
}

/// The least round number that is not below `value`: 1, 2 or 5 times a power of ten.
pub fn round_up(value: u64) -> u64 {
    let decade = 10_u64.pow(value.max(1).ilog10());
    let steps = [1, 2, 5, 10].map(|step| decade.saturating_mul(step));
    steps.into_iter().find(|step| *step >= value).unwrap_or(value)
}

impl Graph<'_> {
    /// The columns before the lines begin.
    pub fn gutter(&self) -> u16 {
        width(self.top.1) + 1
    }
}

impl Widget for &Graph<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let area = area.intersection(buf.area);
        let gutter = self.gutter();
        if area.width <= gutter || area.height == 0 {
            return;
        }
        let (top, label) = self.top;
        let points = self.series.iter().map(|series| fit(series.values.len())).max().unwrap_or(0);
        let canvas = Canvas::default().x_bounds([0.0, f64::from(points.max(2) - 1)]).y_bounds([0.0, top]);
        let canvas = canvas.marker(marker(self.skin, ' ').0).paint(|context| {
            self.series.iter().for_each(|series| series.draw(context, self.skin, |value| value.min(top)));
        });
        canvas.render(Rect { x: area.x + gutter, width: area.width - gutter, ..area }, buf);
        let dim = self.skin.style(Role::Dim);
        put(buf, area, (gutter.saturating_sub(2), area.height - 1), "0", dim);
        put(buf, area, (0, 0), label, dim);
    }
}
