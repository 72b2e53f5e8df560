//! Hides optional columns, so that the rows of a table do not wrap on a narrow terminal.

use unicode_width::UnicodeWidthStr;

use super::document::Rows;
use super::table::safe;
use super::{Format, Output, terminal_columns};

/// The space between two columns.
const GAP: usize = 2;

impl Output {
    /// The headings to hide, which a note names. Pipes, `-o wide` and `--columns` get every column.
    pub(super) fn hide_columns(&mut self, items: &dyn Rows) -> Vec<&'static str> {
        let may_hide = self.is_terminal && self.format() == Format::Table && self.shape.columns.is_empty();
        let hidden =
            terminal_columns().filter(|_| may_hide).map_or_else(Vec::new, |width| excess(items, width));
        if !hidden.is_empty() {
            self.note(&format!("{} hidden to fit; use -o wide", hidden.join(", ")));
        }
        hidden
    }
}

fn excess(items: &dyn Rows, width_max: usize) -> Vec<&'static str> {
    if items.optional().is_empty() || items.count() == 0 {
        return Vec::new();
    }
    let mut columns: Vec<_> =
        items.headings(false).iter().map(|heading| (heading.text, heading.text.width())).collect();
    for row in 0..items.count() {
        for ((_, width), cell) in columns.iter_mut().zip(items.cells(row, false)) {
            *width = safe(&cell.text).width().max(*width);
        }
    }
    let mut hidden = Vec::new();
    for &optional in items.optional() {
        if columns.iter().map(|(_, width)| width + GAP).sum::<usize>() > width_max + GAP {
            columns.retain(|(heading, _)| *heading != optional);
            hidden.push(optional);
        }
    }
    hidden
}
