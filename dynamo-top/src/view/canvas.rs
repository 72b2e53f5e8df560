//! The drawing context for panes: titles, lines, tables and mouse targets.

use jiff::tz::TimeZone;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use crate::app::ui::Ui;
use crate::model::Model;
use crate::tui::mouse::{Hits, Target};
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::Skin;
use crate::tui::widget::paint::{fit, put, truncate_to, width};
use crate::tui::widget::table::{Cell, Column, Hit, Sort, Table};

/// The inputs and outputs of drawing one frame.
#[derive(Debug)]
pub struct Canvas<'a> {
    pub model: &'a Model,
    pub ui: &'a Ui,
    /// The time zone for display.
    pub zone: &'a TimeZone,
    /// The prefix of `dynamo-ctl` commands for this cluster.
    pub ctl: &'a str,
    /// The `dynamo-ctl` command that shows the same as the focused pane.
    pub command: &'a str,
    pub skin: Skin,
    pub buf: &'a mut Buffer,
    /// Collects the click targets.
    pub hits: &'a mut Hits<Target>,
}

impl Canvas<'_> {
    /// Draws a pane's title bar and returns the area below. If `right` is empty and the pane has focus, the
    /// right end shows the equivalent command.
    pub fn title(&mut self, area: Rect, pane: Pane, name: &str, description: &str, right: &str) -> Rect {
        self.hits.add(area, Target::Pane(pane));
        if area.is_empty() {
            return area;
        }
        let level = self.skin.glyphs.level();
        let line: String = std::iter::repeat_n(level, usize::from(area.width)).collect();
        put(self.buf, area, (0, 0), &line, self.skin.style(Role::Dim));
        let is_focused = self.ui.focused() == pane;
        let command = format!("$ {}", self.command);
        let right = if right.is_empty() && is_focused { &command } else { right };
        let role = if is_focused { Role::Focus } else { Role::Title };
        let end = put(self.buf, area, (2, 0), &format!(" {name} "), self.skin.style(role));
        let available = area.width.saturating_sub(end + 1);
        let label = if description.is_empty() { String::new() } else { format!("{description} ") };
        let label = truncate_to(&label, available, self.skin.glyphs.ellipsis());
        let end = put(self.buf, area, (end, 0), &label, self.skin.style(Role::Text));
        let wanted = width(right) + 3;
        if !right.is_empty() && end + wanted < area.width {
            let text = format!(" {right} ");
            put(self.buf, area, (area.width - wanted, 0), &text, self.skin.style(Role::Accent));
        }
        below(area, 1)
    }

    /// Draws a line of text and returns the area below.
    pub fn line(&mut self, area: Rect, text: &str, role: Role) -> Rect {
        let text = truncate_to(text, area.width, self.skin.glyphs.ellipsis());
        put(self.buf, area, (0, 0), &text, self.skin.style(role));
        below(area, 1)
    }

    /// Draws a table and registers its rows and headings as click targets.
    pub fn table(
        &mut self,
        area: Rect,
        columns: &[Column],
        rows: &[Vec<Cell>],
        (sort, selected): (Option<Sort>, Option<usize>),
        target: impl Fn(Hit) -> Option<Target>,
    ) {
        let table = Table { columns, rows, sort, selected, skin: self.skin };
        (&table).render(area, self.buf);
        for (position, hit) in table.hits(area) {
            if let Some(target) = target(hit) {
                self.hits.add(position, target);
            }
        }
    }

    /// Draws an unsorted table, with a selected row while `pane` is shown alone.
    pub fn list(&mut self, area: Rect, pane: Pane, columns: &[Column], rows: &[Vec<Cell>]) {
        let selected = (self.ui.pane == pane).then_some(self.ui.line);
        self.table(area, columns, rows, (None, selected), |hit| match hit {
            Hit::Row(row) => Some(Target::Line(row)),
            Hit::Heading(_) => None,
        });
    }
}

/// The area without its first `rows` rows.
pub fn below(area: Rect, rows: u16) -> Rect {
    let rows = rows.min(area.height);
    Rect { y: area.y + rows, height: area.height - rows, ..area }
}

/// Splits an area after `rows` rows.
pub fn split(area: Rect, rows: u16) -> (Rect, Rect) {
    let rows = rows.min(area.height);
    (Rect { height: rows, ..area }, below(area, rows))
}

/// Splits an area after `columns` columns, leaving a one-column gap.
pub fn split_left(area: Rect, columns: u16) -> (Rect, Rect) {
    let columns = columns.min(area.width);
    let right = (columns + 1).min(area.width);
    let left = Rect { width: columns, ..area };
    (left, Rect { x: area.x + right, width: area.width - right, ..area })
}

/// Converts an item count to a height.
pub fn rows(count: usize) -> u16 {
    fit(count)
}
