//! Rows that arrive over time.

use std::io;

use unicode_width::UnicodeWidthStr;

use super::table::{rows, safe};
use super::{Format, Item, Output};
use crate::text::padded;

/// Keeps the columns of a streamed table aligned between calls.
#[derive(Debug, Default)]
pub struct Layout {
    widths: Vec<usize>,
    hidden: Vec<&'static str>,
}

impl Output {
    /// Continues a table, or writes JSON Lines.
    pub fn stream<T: Item>(&mut self, items: Vec<T>, layout: &mut Layout) -> io::Result<()> {
        if items.is_empty() || !self.format().is_table() {
            items.into_iter().try_for_each(|item| self.json_line(T::KIND, &item))?;
            return self.flush();
        }
        let Layout { widths, hidden } = layout;
        if widths.is_empty() {
            *hidden = self.hide_columns(&items);
        }
        let (headings, rows) = rows(&items, matches!(self.format(), Format::Wide), &self.shape, hidden)?;
        let has_headings = widths.is_empty() && !self.shape.no_headers;
        widths.resize(headings.len(), 0);
        let rows = rows.iter().map(|row| row.iter().map(|cell| safe(&cell.text)).collect());
        let lines: Vec<Vec<String>> = has_headings.then_some(headings).into_iter().chain(rows).collect();
        for line in &lines {
            widths.iter_mut().zip(line).for_each(|(width, text)| *width = text.width().max(*width));
        }
        for line in lines {
            let line: String =
                line.iter().zip(&*widths).map(|(text, width)| padded(text, width + 2)).collect();
            self.bytes(format!("{}\n", line.trim_end()).as_bytes())?;
        }
        self.flush()
    }
}
