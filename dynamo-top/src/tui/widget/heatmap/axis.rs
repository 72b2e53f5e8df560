//! The heat map's time axis. Event markers are letters, and hide any time label they overlap.

use ratatui::buffer::Buffer;

use super::Layout;
use crate::tui::theme::Role;
use crate::tui::widget::Skin;
use crate::tui::widget::paint::{put, set_cell, width};

/// An event marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    pub column: usize,
    /// Identifies the kind of event.
    pub letter: char,
    pub role: Role,
}

/// A time label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tick {
    /// The column at which the label starts.
    pub column: usize,
    pub label: String,
}

pub(super) fn draw(buf: &mut Buffer, plan: &Layout, ticks: &[Tick], marks: &[Mark], skin: Skin) {
    let positions: Vec<u16> = marks.iter().filter_map(|mark| plan.x(mark.column)).collect();
    let mut free = 0;
    for tick in ticks {
        let Some(x) = plan.x(tick.column).filter(|x| *x >= free) else { continue };
        let end = x.saturating_add(width(&tick.label));
        // Skip a label that would be truncated or overwritten by a marker, since it could be misread.
        if end <= plan.axis.width && !positions.iter().any(|place| (x..end).contains(place)) {
            free = put(buf, plan.axis, (x, 0), &tick.label, skin.style(Role::Dim)) + 1;
        }
    }
    for mark in marks {
        let Some(x) = plan.x(mark.column) else { continue };
        set_cell(buf, plan.axis, (x, 0), mark.letter, skin.style(mark.role));
        for y in 0..plan.cells.height {
            let is_free =
                buf.cell((plan.cells.x + x, plan.cells.y + y)).is_some_and(|cell| cell.symbol() == " ");
            if is_free {
                set_cell(buf, plan.cells, (x, y), skin.glyphs.vertical_line(), skin.style(mark.role));
            }
        }
    }
}
