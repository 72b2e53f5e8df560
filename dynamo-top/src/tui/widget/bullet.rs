//! A thin bar of load against a fair share. It leaves space above and below, so that the bars of a table stay apart.

use ratatui::text::Line;

use super::Skin;
use super::paint::cells;
use crate::tui::theme::Role;

/// The values of a bar, in the unit of `full`. `None` is unknown.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Amounts {
    pub load: Option<f64>,
    /// Load above this has another glyph and colour.
    pub fair: Option<f64>,
    /// The amount at which the bar is full.
    pub full: f64,
}

/// Load within this factor of the fair share is noise.
pub const TOLERANCE: f64 = 1.1;

pub fn line(amounts: Amounts, width: u16, skin: Skin) -> Line<'static> {
    let load = amounts.load.unwrap_or(0.0);
    let fair = amounts.fair.filter(|fair| load > fair * TOLERANCE).unwrap_or(load);
    let load_end = cells(load / amounts.full, width);
    let fair_end = cells(fair / amounts.full, width).min(load_end);
    let run = |glyph: char, length: u16, role| skin.span(glyph.to_string().repeat(length.into()), role);
    Line::from(vec![
        run(skin.glyphs.bar(), fair_end, Role::Accent),
        run(skin.glyphs.over(), load_end - fair_end, Role::Warn),
        run(skin.glyphs.under(), width - load_end, Role::Gap),
    ])
}
