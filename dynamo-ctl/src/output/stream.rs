//! Rows that arrive over time.

use std::io;

use super::fit::Fit;
use super::table::{rows, safe};
use super::{Format, Item, Output};

/// Keeps the columns of a streamed table aligned between calls.
#[derive(Debug, Default)]
pub struct Layout {
    widths: Vec<usize>,
    fit: Fit,
}

impl Output {
    /// Continues a table, or writes JSON Lines.
    pub fn stream<T: Item>(&mut self, items: Vec<T>, layout: &mut Layout) -> io::Result<()> {
        if items.is_empty() || !self.format().is_table() {
            items.into_iter().try_for_each(|item| self.json_line(T::KIND, &item))?;
            return self.flush();
        }
        let Layout { widths, fit } = layout;
        if widths.is_empty() {
            *fit = self.fit(&items);
        }
        let (headings, rows) = rows(&items, matches!(self.format(), Format::Wide), &self.shape, &fit.hidden)?;
        let has_headings = widths.is_empty() && !self.shape.no_headers;
        widths.resize(headings.len(), 0);
        let rows = rows.iter().map(|row| row.iter().map(|cell| safe(&cell.text)).collect());
        let lines: Vec<Vec<String>> = has_headings.then_some(headings).into_iter().chain(rows).collect();
        for line in fit.lines(&lines, widths) {
            self.bytes(format!("{line}\n").as_bytes())?;
        }
        self.flush()
    }
}
