//! Fits tables to a narrow terminal: hides optional columns, and then wraps the widest cells.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::column::Cell;
use super::document::Rows;
use super::table::safe;
use super::{Format, Output, terminal_columns};
use crate::text::padded;

/// The space between two columns.
const GAP: usize = 2;

/// Wrapping never splits a word of this width, such as an id, a timestamp or an IPv4 address.
const WHOLE_MAX: usize = 21;

/// How a table is narrowed.
#[derive(Debug, Default)]
pub(super) struct Fit {
    pub(super) hidden: Vec<&'static str>,
    /// `None` if rows may be of any width.
    pub(super) width_max: Option<usize>,
}

impl Output {
    /// Names the hidden columns in a note. Pipes, `-o wide` and `--columns` get whole rows.
    pub(super) fn fit(&mut self, items: &dyn Rows) -> Fit {
        if !self.is_terminal || self.format() != Format::Table || !self.shape.columns.is_empty() {
            return Fit::default();
        }
        let mut fit = Fit::new(items, (self.columns)());
        if let Some(note) = fit.note() {
            self.note(&note);
        }
        fit.hidden.extend(items.uneventful());
        fit
    }
}

impl Fit {
    pub(super) fn new(items: &dyn Rows, width_max: Option<usize>) -> Self {
        Self { hidden: width_max.map_or_else(Vec::new, |width| excess(items, width)), width_max }
    }

    fn note(&self) -> Option<String> {
        (!self.hidden.is_empty()).then(|| format!("{} hidden to fit; use -o wide", self.hidden.join(", ")))
    }

    /// Widens the columns to these rows, and then narrows the widest until a row fits, as far as their words allow.
    fn resize<'a>(&self, widths: &mut [usize], rows: impl Iterator<Item = Vec<&'a str>>) {
        let mut floors = vec![1; widths.len()];
        for row in rows {
            for ((width, floor), text) in widths.iter_mut().zip(&mut floors).zip(row) {
                *width = text.width().max(*width);
                let longest_word = text.split(' ').map(UnicodeWidthStr::width).max().unwrap_or(0);
                *floor = longest_word.min(WHOLE_MAX).max(*floor);
            }
        }
        let Some(width_max) = self.width_max else { return };
        let capped =
            |cap: usize| widths.iter().zip(&floors).map(move |(width, floor)| cap.max(*floor).min(*width));
        let cap = (0..=width_max).rev().find(|cap| row_width(capped(*cap)) <= width_max).unwrap_or(0);
        let narrowed: Vec<usize> = capped(cap).collect();
        widths.copy_from_slice(&narrowed);
    }

    /// Aligns rows in columns, which grow from `widths` as far as they need to and fit.
    pub(super) fn lines(&self, rows: &[Vec<String>], widths: &mut [usize]) -> Vec<String> {
        self.resize(widths, rows.iter().map(|row| row.iter().map(String::as_str).collect()));
        let mut lines = Vec::new();
        for row in rows {
            let cells: Vec<_> = row.iter().zip(&*widths).map(|(text, width)| wrapped(text, *width)).collect();
            for part in 0..cells.iter().map(Vec::len).max().unwrap_or(1) {
                let texts = cells.iter().map(|cell| cell.get(part).map_or("", String::as_str));
                let line: String =
                    texts.zip(&*widths).map(|(text, width)| padded(text, width + GAP)).collect();
                lines.push(line.trim_end().to_owned());
            }
        }
        lines
    }

    /// Escapes the cells, and breaks those that are too wide into lines.
    pub(super) fn wrap(&self, headings: &[String], rows: &mut [Vec<Cell>]) {
        rows.iter_mut().flatten().for_each(|cell| cell.text = safe(&cell.text));
        if self.width_max.is_none() {
            return;
        }
        let mut widths = vec![0; headings.len()];
        let texts = rows.iter().map(|row| row.iter().map(|cell| cell.text.as_str()).collect());
        self.resize(&mut widths, texts.chain([headings.iter().map(String::as_str).collect()]));
        for row in rows {
            row.iter_mut()
                .zip(&widths)
                .for_each(|(cell, width)| cell.text = wrapped(&cell.text, *width).join("\n"));
        }
    }
}

/// Like [`crate::text::aligned`], but wraps the widest cells to fit the terminal.
pub(crate) fn fitted(rows: &[Vec<String>]) -> Vec<String> {
    let mut widths = vec![0; rows.iter().map(Vec::len).max().unwrap_or(0)];
    Fit { hidden: Vec::new(), width_max: terminal_columns() }.lines(rows, &mut widths)
}

fn row_width(widths: impl Iterator<Item = usize>) -> usize {
    widths.map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
}

/// The columns to hide: the optional ones, and then the last ones if wrapping would not be enough.
fn excess(items: &dyn Rows, width_max: usize) -> Vec<&'static str> {
    if items.count() == 0 {
        return Vec::new();
    }
    let mut columns: Vec<_> =
        items.headings(false).into_iter().map(|heading| (heading, heading.width())).collect();
    for row in 0..items.count() {
        for ((_, width), cell) in columns.iter_mut().zip(items.cells(row, false)) {
            *width = safe(&cell.text).width().max(*width);
        }
    }
    let uneventful = items.uneventful();
    columns.retain(|(heading, _)| !uneventful.contains(heading));
    let mut hidden = Vec::new();
    for &optional in items.optional().iter().filter(|optional| !uneventful.contains(optional)) {
        if row_width(columns.iter().map(|(_, width)| *width)) > width_max {
            columns.retain(|(heading, _)| *heading != optional);
            hidden.push(optional);
        }
    }
    while columns.len() > 2 && row_width(columns.iter().map(|(_, width)| WHOLE_MAX.min(*width))) > width_max {
        hidden.extend(columns.pop().map(|(heading, _)| heading));
    }
    hidden
}

/// Breaks text after spaces and commas, and within words that are wider than a line.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    if text.width() <= width {
        return vec![text.to_owned()];
    }
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_inclusive([' ', ',']) {
        if !line.is_empty() && line.width() + word.trim_end().width() > width {
            lines.push(std::mem::take(&mut line));
        }
        for character in word.chars() {
            if character != ' ' && line.width() + character.width().unwrap_or(1) > width {
                lines.push(std::mem::take(&mut line));
            }
            line.push(character);
        }
    }
    lines.push(line);
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::output::tests::captured;
    use crate::output::{Item, Layout};
    use crate::schema::node::NodeForm;
    use crate::schema::operation::OperationForm;
    use crate::schema::plan::PlanFile;
    use crate::schema::sample;

    /// The table on a terminal of 80 columns, as a list and as a stream.
    fn shown<T: Item + Clone>(items: &[T]) -> [String; 2] {
        [false, true].map(|is_stream| {
            let (mut output, out, _) = captured(None, true);
            output.columns = || Some(80);
            if is_stream {
                output.stream(items.to_vec(), &mut Layout::default()).unwrap();
            } else {
                output.list("rows", (), items.to_vec()).unwrap();
            }
            assert!(out.text().lines().all(|line| line.width() <= 80), "{}", out.text());
            out.text()
        })
    }

    #[test]
    fn the_tables_of_a_ring_change_fit_80_columns() {
        let view = sample::view();
        let nodes: Vec<_> = view.nodes.iter().map(|node| NodeForm::new(node, &view)).collect();
        assert!(
            shown(&nodes).iter().all(|table| table.contains("127.0.0.1:7404") && table.contains("STAGED"))
        );
        let plan = PlanFile::new(&sample::plan(), 8, 3);
        assert!(shown(&plan.items).iter().all(|table| table.contains("DISK PEAK")));
        let mut operation = OperationForm::new(&sample::operation(), &view);
        operation.changes = vec![operation.changes[0].clone(); 5];
        assert!(shown(&[operation]).iter().all(|table| table.matches("node-4").count() == 5));
    }

    proptest! {
        #[test]
        fn wrapping_keeps_every_character_within_the_width(text in "[a-c ,ä漢]{0,120}", width in 2..40_usize) {
            let lines = wrapped(&text, width);
            prop_assert!(lines.iter().all(|line| line.width() <= width), "{lines:?}");
            prop_assert_eq!(lines.concat().replace(' ', ""), text.replace(' ', ""));
        }
    }
}
