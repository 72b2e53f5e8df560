//! The token ring drawn as rows of cells, which are easier to compare than arcs. Shade shows load. When space
//! is short, adjacent ranges share a cell that shows their highest load and all their markers.

use std::ops::Range;

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{self, fit, put};
use crate::tui::glyphs::Glyphs;
use crate::tui::theme::Role;

const CELL_WIDTH_MAX: u16 = 4;

/// Notes are omitted if less width is available.
const NOTE_WIDTH_MIN: u16 = 12;

/// One range.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Cell {
    /// The shade, from 0 to 1; `None` if unknown.
    pub load: Option<f64>,
    pub marks: Marks,
}

/// Status flags of a range, in priority order. Only the first that is set is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "where ranges share a cell it has the marks of all")]
pub struct Marks {
    /// Too few live replicas for a quorum.
    pub no_quorum: bool,
    /// Exactly a quorum of live replicas.
    pub short_quorum: bool,
    /// It is being transferred.
    pub transfer: bool,
    /// It has keys with siblings.
    pub siblings: bool,
}

impl Marks {
    fn with(self, other: Self) -> Self {
        Self {
            no_quorum: self.no_quorum || other.no_quorum,
            short_quorum: self.short_quorum || other.short_quorum,
            transfer: self.transfer || other.transfer,
            siblings: self.siblings || other.siblings,
        }
    }

    fn sign(self, glyphs: Glyphs) -> Option<(char, Role)> {
        match self {
            Self { no_quorum: true, .. } => Some((glyphs.lost(), Role::Bad)),
            Self { short_quorum: true, .. } => Some((glyphs.short(), Role::Warn)),
            Self { transfer: true, .. } => Some((glyphs.transfer(), Role::Transfer)),
            Self { siblings: true, .. } => Some((glyphs.siblings(), Role::Warn)),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Strip<'a> {
    /// The ranges in token order.
    pub cells: &'a [Cell],
    /// The range that the cursor is on.
    pub cursor: Option<usize>,
    /// Details of the selected range, shown below the strip.
    pub readout: Option<&'a str>,
    /// Shown beside the strip if there is space, one per line.
    pub notes: &'a [String],
    pub skin: Skin,
}

/// The placement of ranges in an area.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StripLayout {
    /// How many ranges share a cell.
    pub merged: usize,
    /// Cells in a row.
    pub per_row: usize,
    /// Rows of cells.
    pub rows: usize,
    cell_width: u16,
    /// The width of the row labels.
    gutter: u16,
    /// Screen lines per row: two if markers have their own line, otherwise one.
    lines: u16,
}

impl StripLayout {
    /// Lays out `ranges` in the given size. Returns `None` if any argument is zero.
    pub fn of(ranges: usize, width: u16, height: u16) -> Option<Self> {
        if ranges == 0 || width == 0 || height == 0 {
            return None;
        }
        let gutter = if width >= 16 { 5 } else { 0 };
        let usable = usize::from(width - gutter);
        let mut merged = 1;
        loop {
            let cells = ranges.div_ceil(merged);
            let per_row = cells.min(prev_power_of_two(usable));
            let rows = cells.div_ceil(per_row);
            if rows <= usize::from(height) {
                let plain = Self { merged, per_row, rows, cell_width: 1, gutter, lines: 1 };
                return Some(plain.widened(cells, usable, height));
            }
            merged *= 2;
        }
    }

    /// Uses spare space for fewer, wider cells per row and for marker lines.
    fn widened(mut self, cells: usize, usable: usize, height: u16) -> Self {
        while self.per_row.is_multiple_of(2) && self.per_row >= 32 {
            let per_row = self.per_row / 2;
            let rows = cells.div_ceil(per_row);
            if rows * 2 > usize::from(height) || rows > 16 {
                break;
            }
            (self.per_row, self.rows) = (per_row, rows);
        }
        self.cell_width = fit(usable / self.per_row).clamp(1, CELL_WIDTH_MAX);
        self.lines = if self.rows * 2 <= usize::from(height) { 2 } else { 1 };
        self
    }

    /// The ranges shown at a position within the area.
    pub fn at(&self, x: u16, y: u16) -> Option<Range<usize>> {
        let column = usize::from(x.checked_sub(self.gutter)? / self.cell_width);
        let row = usize::from(y / self.lines);
        if column >= self.per_row || row >= self.rows {
            return None;
        }
        let first = (row * self.per_row + column) * self.merged;
        Some(first..first + self.merged)
    }

    /// The height, excluding the readout.
    pub fn height(&self) -> u16 {
        fit(self.rows).saturating_mul(self.lines)
    }

    /// How many ranges a step up or down skips.
    pub fn step(&self) -> usize {
        self.per_row * self.merged
    }

    fn place(&self, cell: usize) -> (u16, u16) {
        let (row, column) = (fit(cell / self.per_row), fit(cell % self.per_row));
        (self.gutter + column * self.cell_width, row * self.lines)
    }

    fn width(&self) -> u16 {
        self.gutter + fit(self.per_row) * self.cell_width
    }
}

impl Strip<'_> {
    /// The layout for an area, used for hit testing and cursor movement.
    pub fn layout(&self, area: Rect) -> Option<StripLayout> {
        let below = u16::from(self.readout.is_some() && area.height > 2);
        StripLayout::of(self.cells.len(), area.width, area.height - below)
    }

    fn draw_cell(&self, buf: &mut Buffer, area: Rect, layout: &StripLayout, index: usize, ranges: &[Cell]) {
        let (x, y) = layout.place(index);
        let load = ranges.iter().filter_map(|range| range.load).reduce(f64::max);
        let marks = ranges.iter().fold(Marks::default(), |marks, range| marks.with(range.marks));
        let sign = marks.sign(self.skin.glyphs);
        let has_cursor = self.cursor.is_some_and(|at| at / layout.merged == index);
        let (glyph, style) = match load {
            None => (self.skin.glyphs.under(), self.skin.style(Role::Gap)),
            Some(load) => (self.skin.glyphs.shade(load), self.skin.theme.heat(load)),
        };
        for column in x..x.saturating_add(layout.cell_width) {
            (y..y + layout.lines).for_each(|line| paint::set_cell(buf, area, (column, line), glyph, style));
        }
        let below = y + layout.lines - 1;
        if let Some((glyph, role)) = sign {
            // Without a marker line, the marker replaces the cell's glyph.
            paint::set_cell(buf, area, (x, below), glyph, self.skin.style(role));
        }
        if has_cursor {
            self.draw_cursor(buf, area, layout, (x, y), sign.is_some());
        }
    }

    fn draw_cursor(
        &self,
        buf: &mut Buffer,
        area: Rect,
        layout: &StripLayout,
        (x, y): (u16, u16),
        is_marked: bool,
    ) {
        for column in x..x.saturating_add(layout.cell_width) {
            paint::set_style(buf, area, (column, y), self.skin.style(Role::Selected));
        }
        if layout.lines > 1 && !is_marked {
            paint::set_cell(buf, area, (x, y + 1), self.skin.glyphs.cursor(), self.skin.style(Role::Accent));
        } else if layout.lines > 1 {
            paint::set_style(buf, area, (x, y + 1), self.skin.style(Role::Selected));
        }
    }
}

impl Widget for &Strip<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let Some(layout) = self.layout(area) else { return };
        if layout.gutter > 0 {
            for row in 0..layout.rows {
                let label = fraction(row, layout.rows, self.skin.glyphs);
                put(buf, area, (0, fit(row) * layout.lines), &label, self.skin.style(Role::Dim));
            }
        }
        for (index, ranges) in self.cells.chunks(layout.merged).enumerate() {
            self.draw_cell(buf, area, &layout, index, ranges);
        }
        let beside = layout.width() + 2;
        if area.width >= beside + NOTE_WIDTH_MIN {
            let (available, ellipsis) = (area.width - beside, self.skin.glyphs.ellipsis());
            let wrapped: Vec<String> = self.notes.iter().flat_map(|note| wrapped(note, available)).collect();
            let has_room = wrapped.len() <= usize::from(layout.height());
            let lines = if has_room { &wrapped } else { self.notes };
            for (y, line) in (0..layout.height()).zip(lines) {
                let line = paint::truncate_to(line, available, ellipsis);
                put(buf, area, (beside, y), &line, self.skin.style(Role::Text));
            }
        }
        if let Some(readout) = self.readout.filter(|_| area.height > 2) {
            let text = paint::truncate_to(readout, area.width, self.skin.glyphs.ellipsis());
            put(
                buf,
                area,
                (0, layout.height()),
                &text,
                self.skin.style(Role::Text).add_modifier(Modifier::BOLD),
            );
        }
    }
}

/// Word-wraps a note to `columns`, indenting continuation lines. Long words are not split.
fn wrapped(note: &str, columns: u16) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in note.split(' ') {
        if !line.trim().is_empty() && paint::width(&line) + 1 + paint::width(word) > columns {
            lines.push(std::mem::replace(&mut line, " ".to_owned()));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    lines.push(line);
    lines
}

/// The greatest power of two that is at most `number`; 1 for 0.
fn prev_power_of_two(number: usize) -> usize {
    number.checked_ilog2().map_or(1, |power| 1 << power)
}

/// A row's label: the fraction of the token space that precedes it.
fn fraction(row: usize, rows: usize, glyphs: Glyphs) -> String {
    if row == 0 {
        return "0".to_owned();
    }
    let common = gcd(row, rows);
    let (above, below) = (row / common, rows / common);
    let vulgar = match (above, below) {
        (1, 4) => "¼",
        (1, 2) => "½",
        // The console font has only the two fractions above.
        _ if glyphs == Glyphs::Console => "",
        (1, 8) => "⅛",
        (3, 8) => "⅜",
        (5, 8) => "⅝",
        (3, 4) => "¾",
        (7, 8) => "⅞",
        _ => "",
    };
    if vulgar.is_empty() || glyphs == Glyphs::Ascii { format!("{above}/{below}") } else { vulgar.to_owned() }
}

fn gcd(a: usize, b: usize) -> usize {
    if b == 0 { a.max(1) } else { gcd(b, a % b) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_one_cell_per_range_if_it_fits() {
        let layout = StripLayout::of(256, 80, 8).unwrap();
        assert_eq!((layout.merged, layout.per_row, layout.rows, layout.lines), (1, 64, 4, 2));
        assert_eq!(layout.at(5, 0), Some(0..1));
        assert_eq!(layout.at(5 + 63, 7), Some(255..256));
        assert_eq!(layout.at(4, 0), None);
        assert_eq!(layout.at(70, 0), None);
    }

    #[test]
    fn merges_ranges_in_small_areas() {
        let layout = StripLayout::of(256, 80, 2).unwrap();
        assert_eq!((layout.merged, layout.rows, layout.lines), (2, 2, 1));
        assert_eq!(layout.at(6, 1), Some(130..132));
        let layout = StripLayout::of(256, 20, 1).unwrap();
        assert_eq!((layout.merged, layout.per_row), (32, 8));
    }

    #[test]
    fn widens_cells_in_large_areas() {
        let layout = StripLayout::of(256, 200, 40).unwrap();
        assert_eq!((layout.merged, layout.per_row * layout.rows, layout.lines), (1, 256, 2));
        assert_eq!(layout.cell_width, CELL_WIDTH_MAX);
    }

    #[test]
    fn wraps_long_notes() {
        assert_eq!(wrapped("64 partitions moving", 20), ["64 partitions moving"]);
        let note = "64 partitions with no owner to spare";
        assert_eq!(wrapped(note, 20), ["64 partitions with", "  no owner to spare"]);
        assert_eq!(wrapped("n1,n2,n3", 4), ["n1,n2,n3"]);
    }

    #[test]
    fn labels_rows_with_fractions() {
        let label = |row, rows| fraction(row, rows, Glyphs::Blocks);
        assert_eq!(
            [label(0, 4), label(1, 4), label(2, 4), label(3, 16), label(1, 3)],
            ["0", "¼", "½", "3/16", "1/3"]
        );
        assert_eq!(fraction(2, 4, Glyphs::Ascii), "1/2");
    }
}
