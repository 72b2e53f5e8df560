//! A sortable table with a selected row. Low-priority columns are dropped on narrow screens.

mod columns;
mod order;

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::Line;
use ratatui::widgets::{Row, Widget};

pub use columns::Column;
pub use order::{Sort, order};

use super::bullet::{self, Amounts};
use super::paint::{truncate_to, width};
use super::{Skin, spark};
use crate::tui::theme::Role;

#[derive(Debug, Clone, PartialEq)]
pub enum Content {
    Text(String),
    /// A bar of load.
    Bullet(Amounts),
    /// A sparkline.
    Spark {
        values: Vec<Option<f64>>,
        /// The value of the tallest bar.
        top: f64,
    },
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

impl Table<'_> {
    /// The clickable areas.
    pub fn hits(&self, area: Rect) -> impl Iterator<Item = (Rect, Hit)> {
        let first = self.first(area);
        let rows = (1..area.height).zip(first..self.rows.len());
        let rows = rows.map(move |(y, row)| (Rect { y: area.y + y, height: 1, ..area }, Hit::Row(row)));
        self.headings(area).chain(rows)
    }

    fn headings(&self, area: Rect) -> impl Iterator<Item = (Rect, Hit)> + use<> {
        columns::lay_out(self.columns, area.width).into_iter().map(move |placement| {
            let heading = Rect::new(area.x + placement.x, area.y, placement.gap + placement.width, 1);
            (heading.intersection(area), Hit::Heading(placement.column))
        })
    }

    /// The index of the first visible row.
    fn first(&self, area: Rect) -> usize {
        let shown = usize::from(area.height.saturating_sub(1));
        let selected = self.selected.unwrap_or(0);
        (selected + 1).saturating_sub(shown).min(self.rows.len().saturating_sub(shown))
    }

    fn heading(&self, placement: &columns::ColumnLayout, column: &Column) -> Line<'static> {
        let glyphs = self.skin.glyphs;
        let (sign, role) = match self.sort.filter(|sort| sort.column == placement.column) {
            Some(sort) if sort.descending => (glyphs.descending(), Role::Accent),
            Some(_) => (glyphs.ascending(), Role::Accent),
            None => (' ', Role::Dim),
        };
        let title = truncate_to(column.title, placement.width, glyphs.ellipsis());
        let indent = indent(&title, placement.width, column);
        let gap = usize::from(placement.gap);
        self.skin.span(format!("{indent}{sign:>gap$}{title}"), role).into()
    }

    fn content(&self, cell: &Cell, placement: &columns::ColumnLayout, column: &Column) -> Line<'static> {
        match &cell.content {
            Content::Text(text) => {
                let text = truncate_to(text, placement.width, self.skin.glyphs.ellipsis());
                self.skin.span(indent(&text, placement.width, column) + &text, cell.role).into()
            }
            Content::Bullet(amounts) => bullet::line(*amounts, placement.width, self.skin),
            Content::Spark { values, top } => {
                spark::line(values, *top, placement.width, cell.role, self.skin)
            }
        }
    }
}

/// The spaces that align a text in its column.
fn indent(text: &str, available: u16, column: &Column) -> String {
    let spaces = if column.is_right_aligned { available.saturating_sub(width(text)) } else { 0 };
    " ".repeat(spaces.into())
}

impl Widget for &Table<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let layout = columns::lay_out(self.columns, area.width);
        let placed =
            || layout.iter().filter_map(|placement| Some((placement, self.columns.get(placement.column)?)));
        let first = self.first(area);
        let end = self.rows.len().min(first + usize::from(area.height.saturating_sub(1)));
        let row = |(index, cells): (usize, &Vec<Cell>)| {
            let is_selected = self.selected == Some(index);
            let mut marker = if is_selected {
                self.skin.glyphs.selected()
            } else if index + 1 == end && end < self.rows.len() {
                self.skin.glyphs.ellipsis()
            } else {
                ' '
            };
            let lines = placed().map(|(placement, column)| {
                let cell = cells.get(placement.column);
                let mut line = cell.map_or_default(|cell| self.content(cell, placement, column));
                if is_selected {
                    // Reversed, each colour would become a background of its own, and a chart its negative.
                    let is_text = cell.is_some_and(|cell| matches!(cell.content, Content::Text(_)));
                    for span in &mut line.spans {
                        span.style = if is_text { Style::new() } else { span.style.not_reversed() };
                    }
                }
                let gap = usize::from(placement.gap);
                line.spans.insert(0, format!("{:gap$}", std::mem::replace(&mut marker, ' ')).into());
                line
            });
            Row::new(lines.collect::<Vec<_>>()).style(self.skin.style(if is_selected {
                Role::Selected
            } else {
                Role::Text
            }))
        };
        let rows = self.rows.iter().enumerate().take(end).skip(first).map(row);
        ratatui::widgets::Table::new(rows, layout.iter().map(|placement| placement.gap + placement.width))
            .header(Row::new(placed().map(|(placement, column)| self.heading(placement, column))))
            .column_spacing(0)
            .render(area, buf);
    }
}
