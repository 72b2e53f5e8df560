//! The heat map's time axis. Event markers are letters, and hide any time label they overlap.

use ratatui::buffer::Buffer;

use super::Layout;
use crate::tui::theme::Role;
use crate::tui::widget::Skin;
use crate::tui::widget::paint::{dot, put, width};

/// Something that happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    /// In which column.
    pub column: usize,
    /// One letter that says what.
    pub letter: char,
    /// What it means.
    pub role: Role,
}

/// A time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tick {
    /// At which column it begins.
    pub column: usize,
    /// What is written.
    pub label: String,
}

pub(super) fn draw(buf: &mut Buffer, plan: &Layout, ticks: &[Tick], marks: &[Mark], skin: Skin) {
    let places: Vec<u16> = marks.iter().filter_map(|mark| plan.x(mark.column)).collect();
    let mut free = 0;
    for tick in ticks {
        let Some(x) = plan.x(tick.column).filter(|x| *x >= free) else { continue };
        let end = x.saturating_add(width(&tick.label));
        // Half a time would be a wrong one, and so would one with a letter in it.
        if end <= plan.axis.width && !places.iter().any(|place| (x..end).contains(place)) {
            free = put(buf, plan.axis, (x, 0), &tick.label, skin.style(Role::Dim)) + 1;
        }
    }
    for mark in marks {
        let Some(x) = plan.x(mark.column) else { continue };
        dot(buf, plan.axis, (x, 0), mark.letter, skin.style(mark.role));
        for y in 0..plan.cells.height {
            let is_free =
                buf.cell((plan.cells.x + x, plan.cells.y + y)).is_some_and(|cell| cell.symbol() == " ");
            if is_free {
                dot(buf, plan.cells, (x, y), skin.glyphs.upright(), skin.style(mark.role));
            }
        }
    }
}
