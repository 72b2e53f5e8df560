//! A sparkline with the newest value on the right. Missing values are gaps. Braille fits two values per
//! column.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{fit, number, set_cell};
use crate::tui::glyphs::Glyphs;
use crate::tui::theme::Role;

#[derive(Debug, Clone, Copy)]
pub struct Spark<'a> {
    /// Oldest first, with `None` for gaps.
    pub values: &'a [Option<f64>],
    /// The value at full height; `None` uses the visible maximum.
    pub top: Option<f64>,
    pub role: Role,
    pub skin: Skin,
}

impl Widget for &Spark<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let per_column = if self.skin.glyphs == Glyphs::Braille { 2 } else { 1 };
        let shown = usize::from(area.width) * per_column;
        let values = self.values.get(self.values.len().saturating_sub(shown)..).unwrap_or_default();
        let top = self.top.unwrap_or_else(|| values.iter().flatten().copied().fold(0.0, f64::max));
        // With an odd number of values, the leftmost braille cell is half empty.
        let odd = values.len() % per_column;
        let (first, rest) = values.split_at(odd);
        let columns = (odd > 0).then_some(first).into_iter().chain(rest.chunks(per_column));
        let count = fit(values.len().div_ceil(per_column));
        for (x, column) in (area.width.saturating_sub(count)..).zip(columns) {
            self.draw_column(buf, area, x, column, top);
        }
    }
}

impl Spark<'_> {
    fn draw_column(&self, buf: &mut Buffer, area: Rect, x: u16, values: &[Option<f64>], top: f64) {
        if values.iter().all(Option::is_none) {
            let bottom = area.height.saturating_sub(1);
            return set_cell(buf, area, (x, bottom), self.skin.glyphs.gap(), self.skin.style(Role::Gap));
        }
        let heights: Vec<f64> =
            values.iter().map(|value| share(*value, top) * f64::from(area.height)).collect();
        for y in 0..area.height {
            let below = f64::from(area.height - 1 - y);
            let fillings: Vec<f64> = heights.iter().map(|height| (height - below).clamp(0.0, 1.0)).collect();
            let glyph = match (self.skin.glyphs, fillings.as_slice()) {
                (Glyphs::Braille, [right]) => braille(0.0, *right),
                (Glyphs::Braille, [left, right, ..]) => braille(*left, *right),
                (glyphs, [level, ..]) => glyphs.rising(*level),
                (_, []) => ' ',
            };
            if glyph != ' ' {
                set_cell(buf, area, (x, y), glyph, self.skin.style(self.role));
            }
        }
    }
}

fn share(value: Option<f64>, top: f64) -> f64 {
    match value {
        Some(value) if top > 0.0 => (value / top).clamp(0.0, 1.0),
        _ => 0.0,
    }
}

/// Two columns of four dots, each filled from below.
fn braille(left: f64, right: f64) -> char {
    const LEFT: [u32; 5] = [0, 0x40, 0x44, 0x46, 0x47];
    const RIGHT: [u32; 5] = [0, 0x80, 0xA0, 0xB0, 0xB8];
    let dots = |table: [u32; 5], filled: f64| {
        let index = (0..=4u64).find(|at| filled * 4.0 <= number(*at)).unwrap_or(4);
        usize::try_from(index).ok().and_then(|at| table.get(at).copied()).unwrap_or(0)
    };
    match dots(LEFT, left) | dots(RIGHT, right) {
        0 => ' ',
        dots => char::from_u32(0x2800 + dots).unwrap_or(' '),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braille_fills_from_below() {
        assert_eq!(
            [braille(0.0, 0.0), braille(1.0, 0.0), braille(0.2, 0.6), braille(1.0, 1.0)],
            [' ', '⡇', '⣰', '⣿']
        );
    }
}
