//! A sortable table with a selected row. Low-priority columns are dropped on narrow screens.

mod columns;
mod order;

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::widgets::Widget;

pub use columns::Column;
pub use order::{Sort, order};

use super::Skin;
use super::bullet::{Amounts, Bullet};
use super::paint::{put, truncate_to, width};
use super::spark::Spark;
use crate::tui::theme::Role;

#[derive(Debug, Clone, PartialEq)]
pub enum Content {
    Text(String),
    /// A bullet chart.
    Bullet(Amounts),
    /// A sparkline.
    Spark(Vec<Option<f64>>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Cell {
    pub content: Content,
    pub role: Role,
    /// The numeric sort key. Cells without one sort last, by text.
    pub key: Option<f64>,
}

impl Cell {
    /// A cell that sorts by its text.
    pub fn text(text: impl Into<String>) -> Self {
        Self { content: Content::Text(text.into()), role: Role::Text, key: None }
    }

    /// A formatted number with its sort key.
    pub fn number(text: impl Into<String>, key: Option<f64>) -> Self {
        Self { content: Content::Text(text.into()), role: Role::Text, key }
    }

    #[must_use]
    pub fn role(mut self, role: Role) -> Self {
        self.role = role;
        self
    }
}

/// The table: a line of headings, then the rows.
#[derive(Debug, Clone, Copy)]
pub struct Table<'a> {
    pub columns: &'a [Column],
    /// In display order. See [`order()`].
    pub rows: &'a [Vec<Cell>],
    /// Only selects the indicator in the heading. The caller sorts the rows.
    pub sort: Option<Sort>,
    /// The table scrolls to keep this row visible.
    pub selected: Option<usize>,
    pub skin: Skin,
}

/// A clickable part of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hit {
    /// The heading of a column.
    Heading(usize),
    Row(usize),
}

/// The left margin: the selection marker and a space.
const MARGIN: u16 = 2;

impl Table<'_> {
    /// The clickable areas.
    pub fn hits(&self, area: Rect) -> impl Iterator<Item = (Rect, Hit)> {
        let first = self.first(area);
        let rows = (1..area.height).zip(first..self.rows.len());
        let rows = rows.map(move |(y, row)| (Rect { y: area.y + y, height: 1, ..area }, Hit::Row(row)));
        self.headings(area).chain(rows)
    }

    fn headings(&self, area: Rect) -> impl Iterator<Item = (Rect, Hit)> + use<> {
        let placement = columns::lay_out(self.columns, area.width.saturating_sub(MARGIN));
        placement.into_iter().map(move |placement| {
            // The first heading includes the margin.
            let from = if placement.x == 0 { 0 } else { MARGIN + placement.x };
            let width = MARGIN + placement.x + placement.width - from;
            (Rect::new(area.x + from, area.y, width, 1).intersection(area), Hit::Heading(placement.column))
        })
    }

    /// The index of the first visible row.
    fn first(&self, area: Rect) -> usize {
        let shown = usize::from(area.height.saturating_sub(1));
        let selected = self.selected.unwrap_or(0);
        (selected + 1).saturating_sub(shown).min(self.rows.len().saturating_sub(shown))
    }

    fn draw_heading(&self, buf: &mut Buffer, area: Rect, placement: &columns::ColumnLayout, column: &Column) {
        let glyphs = self.skin.glyphs;
        let title = truncate_to(column.title, placement.width, glyphs.ellipsis());
        let shift = if column.is_right_aligned { placement.width.saturating_sub(width(&title)) } else { 0 };
        let x = MARGIN + placement.x + shift;
        let sort = self.sort.filter(|sort| sort.column == placement.column);
        let style = self.skin.style(if sort.is_some() { Role::Accent } else { Role::Dim });
        if let Some(sort) = sort {
            // Use the gap before the title, so that the indicator is never truncated.
            let sign = if sort.descending { glyphs.descending() } else { glyphs.ascending() };
            put(buf, area, (x - 1, 0), &sign.to_string(), style);
        }
        put(buf, area, (x, 0), &title, style);
    }

    fn draw_cell(
        &self,
        buf: &mut Buffer,
        area: Rect,
        cell: &Cell,
        is_right_aligned: bool,
        is_selected: bool,
    ) {
        match &cell.content {
            Content::Text(text) => {
                let text = truncate_to(text, area.width, self.skin.glyphs.ellipsis());
                let shift = if is_right_aligned { area.width.saturating_sub(width(&text)) } else { 0 };
                let style = self.skin.style(cell.role);
                put(buf, area, (shift, 0), &text, style.patch(self.selected_style(is_selected)));
            }
            Content::Bullet(amounts) => (&Bullet { amounts: *amounts, skin: self.skin }).render(area, buf),
            Content::Spark(values) => {
                (&Spark { values, top: None, role: cell.role, skin: self.skin }).render(area, buf);
            }
        }
    }

    fn selected_style(&self, is_selected: bool) -> Style {
        if is_selected { self.skin.style(Role::Selected) } else { Style::new() }
    }
}

impl Widget for &Table<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let placement = columns::lay_out(self.columns, area.width.saturating_sub(MARGIN));
        for placement in &placement {
            if let Some(column) = self.columns.get(placement.column) {
                self.draw_heading(buf, area, placement, column);
            }
        }
        let first = self.first(area);
        for (y, (index, row)) in (1..area.height).zip(self.rows.iter().enumerate().skip(first)) {
            let is_selected = self.selected == Some(index);
            if is_selected {
                let line = Rect { y: area.y + y, height: 1, ..area }.intersection(buf.area);
                buf.set_style(line, self.skin.style(Role::Selected));
                put(
                    buf,
                    area,
                    (0, y),
                    &self.skin.glyphs.selected().to_string(),
                    self.skin.style(Role::Selected),
                );
            }
            for placement in &placement {
                let is_right_aligned =
                    self.columns.get(placement.column).is_some_and(|column| column.is_right_aligned);
                if let Some(cell) = row.get(placement.column) {
                    let x = area.x.saturating_add(MARGIN + placement.x);
                    let place = Rect::new(x, area.y + y, placement.width, 1).intersection(area);
                    self.draw_cell(buf, place, cell, is_right_aligned, is_selected);
                }
            }
        }
        if first + usize::from(area.height.saturating_sub(1)) < self.rows.len() && area.height > 1 {
            let more = self.skin.glyphs.ellipsis().to_string();
            // Draw at x = 1, because the last visible row may have the selection marker.
            put(buf, area, (1, area.height - 1), &more, self.skin.style(Role::Dim));
        }
    }
}
