//! A sparkline in one row of a table, with the newest value on the right.

use ratatui::text::Line;

use super::Skin;
use super::paint::number;
use crate::tui::theme::Role;

/// The tallest bar leaves the rest of its cell empty, so that the rows of a table stay apart.
const HEIGHT: f64 = 0.625;

/// Squeezes `values`, oldest first, into `width` columns by averaging. `top` is the value of the tallest bar.
pub fn line(values: &[Option<f64>], top: f64, width: u16, role: Role, skin: Skin) -> Line<'static> {
    let per_column = values.len().div_ceil(width.max(1).into()).max(1);
    let glyph = |column: &[Option<f64>]| {
        let known = column.iter().flatten();
        match known.clone().count() {
            0 => ' ',
            count => {
                skin.glyphs.rising(HEIGHT * (known.sum::<f64>() / number(count as u64) / top).clamp(0.0, 1.0))
            }
        }
    };
    let text: String = values.rchunks(per_column).rev().map(glyph).collect();
    Line::from(skin.span(format!("{text:>0$}", usize::from(width)), role))
}
