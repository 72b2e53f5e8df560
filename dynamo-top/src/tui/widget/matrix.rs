//! A labelled matrix that scrolls to keep the cursor visible.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{fit, put, truncate_to, width};
use crate::tui::theme::Role;

#[derive(Debug, Clone, PartialEq)]
pub struct Cell {
    pub text: String,
    pub role: Role,
}

#[derive(Debug, Clone, Copy)]
pub struct Matrix<'a> {
    /// The top-left label, which describes the axes.
    pub corner: &'a str,
    /// Row labels.
    pub rows: &'a [String],
    /// Column labels.
    pub columns: &'a [String],
    /// Row-major. Missing cells are left blank.
    pub cells: &'a [Vec<Cell>],
    /// Row and column of the cursor.
    pub cursor: Option<(usize, usize)>,
    pub skin: Skin,
}

/// Longer labels are truncated.
const NAME_MAX: u16 = 14;

/// Column widths and the visible rows and columns.
struct Layout {
    names: u16,
    column: u16,
    first_column: usize,
    columns: usize,
    first_row: usize,
    rows: usize,
}

impl Matrix<'_> {
    fn plan(&self, area: Rect) -> Layout {
        let names = self.rows.iter().map(|name| width(name)).chain([width(self.corner)]).max().unwrap_or(0);
        let names = names.min(NAME_MAX).min(area.width / 2);
        let content = self.cells.iter().flatten().map(|cell| width(&cell.text)).max().unwrap_or(1);
        let heading = self.columns.iter().map(|name| width(name)).max().unwrap_or(1).min(NAME_MAX);
        let available = area.width.saturating_sub(names);
        let columns = fit(self.columns.len().max(1));
        // Truncate headings if necessary, but never values.
        let column = (available / columns).clamp(content, heading.max(content) + 2)
            + u16::from(available / columns <= content);
        let fitting = usize::from(available / column.max(1)).min(self.columns.len());
        let rows = usize::from(area.height.saturating_sub(1)).min(self.rows.len());
        let (cursor_row, cursor_column) = self.cursor.unwrap_or((0, 0));
        Layout {
            names,
            column,
            first_column: first(cursor_column, fitting, self.columns.len()),
            columns: fitting,
            first_row: first(cursor_row, rows, self.rows.len()),
            rows,
        }
    }

    /// The row and column at a position within the area.
    pub fn at(&self, area: Rect, x: u16, y: u16) -> Option<(usize, usize)> {
        let plan = self.plan(area);
        let row = usize::from(y.checked_sub(1)?);
        let column = usize::from(x.checked_sub(plan.names)? / plan.column.max(1));
        (row < plan.rows && column < plan.columns)
            .then_some((plan.first_row + row, plan.first_column + column))
    }
}

impl Widget for &Matrix<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let plan = self.plan(area);
        let glyphs = self.skin.glyphs;
        let dim = self.skin.style(Role::Dim);
        put(buf, area, (0, 0), &truncate_to(self.corner, plan.names, glyphs.ellipsis()), dim);
        let shown = self.columns.iter().enumerate().skip(plan.first_column).take(plan.columns);
        for (position, (_, name)) in shown.clone().enumerate() {
            let name = tail(name, plan.column.saturating_sub(1), glyphs.ellipsis());
            put(buf, area, (right(&plan, position, &name), 0), &name, dim);
        }
        if plan.first_column + plan.columns < self.columns.len() {
            put(buf, area, (area.width.saturating_sub(1), 0), &glyphs.ellipsis().to_string(), dim);
        }
        for (y, row) in (plan.first_row..plan.first_row + plan.rows).enumerate() {
            let y = fit(y + 1);
            let name = self.rows.get(row).map(|name| truncate_to(name, plan.names, glyphs.ellipsis()));
            put(buf, area, (0, y), &name.unwrap_or_default(), self.skin.style(Role::Text));
            for (position, (column, _)) in shown.clone().enumerate() {
                let Some(cell) = self.cells.get(row).and_then(|cells| cells.get(column)) else { continue };
                let style = if self.cursor == Some((row, column)) {
                    self.skin.style(cell.role).patch(self.skin.style(Role::Selected))
                } else {
                    self.skin.style(cell.role)
                };
                put(buf, area, (right(&plan, position, &cell.text), y), &cell.text, style);
            }
        }
    }
}

/// The x offset that right-aligns `text` in a column.
fn right(plan: &Layout, position: usize, text: &str) -> u16 {
    let end = plan.names.saturating_add(fit(position + 1).saturating_mul(plan.column));
    end.saturating_sub(width(text))
}

/// Truncates from the left, because names such as `node-1` and `node-2` differ at the end.
fn tail(name: &str, columns: u16, mark: char) -> String {
    if width(name) <= columns || columns == 0 {
        return truncate_to(name, columns, mark);
    }
    let skipped = name.chars().count().saturating_sub(usize::from(columns).saturating_sub(1).max(1));
    let end: String = name.chars().skip(skipped).collect();
    if columns > 2 {
        truncate_to(&format!("{mark}{end}"), columns, mark)
    } else {
        truncate_to(&end, columns, mark)
    }
}

/// The scroll offset that keeps the cursor visible.
fn first(cursor: usize, shown: usize, all: usize) -> usize {
    (cursor + 1).saturating_sub(shown).min(all.saturating_sub(shown))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncation_keeps_the_suffix() {
        assert_eq!(tail("node-12", 7, '…'), "node-12");
        assert_eq!(tail("node-12", 4, '…'), "…-12");
        assert_eq!(tail("node-12", 2, '…'), "2");
        assert_eq!(tail("node-12", 1, '…'), "2");
        assert_eq!(tail("node-12", 0, '…'), "");
    }

    #[test]
    fn scrolls_to_the_cursor() {
        assert_eq!(
            [first(0, 3, 9), first(2, 3, 9), first(3, 3, 9), first(8, 3, 9), first(8, 20, 9)],
            [0, 0, 1, 6, 0]
        );
    }
}
