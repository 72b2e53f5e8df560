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
use crate::tui::widget::paint::{fit, put, shortened, width};
use crate::tui::widget::table::{Cell, Column, Hit, Sort, Table};

/// What panes are drawn on.
#[derive(Debug)]
pub struct Canvas<'a> {
    /// What is shown.
    pub model: &'a Model,
    /// What has been chosen.
    pub ui: &'a Ui,
    /// Where times are told.
    pub zone: &'a TimeZone,
    /// How a `dynamo-ctl` command for this cluster begins.
    pub ctl: &'a str,
    /// The `dynamo-ctl` command that shows the same as the focused pane.
    pub command: &'a str,
    /// With what it is drawn.
    pub skin: Skin,
    /// Where to.
    pub buf: &'a mut Buffer,
    /// What lies where.
    pub hits: &'a mut Hits<Target>,
}

impl Canvas<'_> {
    /// A line with a pane's title, what is said beside it, and what its right end says: the command for what
    /// is shown, where nothing else is and the pane has the keys. The area below it is handed back.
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
        let room = area.width.saturating_sub(end + 1);
        let said = if description.is_empty() { String::new() } else { format!("{description} ") };
        let said = shortened(&said, room, self.skin.glyphs.cut());
        let end = put(self.buf, area, (end, 0), &said, self.skin.style(Role::Text));
        let wanted = width(right) + 3;
        if !right.is_empty() && end + wanted < area.width {
            let text = format!(" {right} ");
            put(self.buf, area, (area.width - wanted, 0), &text, self.skin.style(Role::Accent));
        }
        below(area, 1)
    }

    /// A line of words; the area below it is handed back.
    pub fn line(&mut self, area: Rect, text: &str, role: Role) -> Rect {
        let text = shortened(text, area.width, self.skin.glyphs.cut());
        put(self.buf, area, (0, 0), &text, self.skin.style(role));
        below(area, 1)
    }

    /// A table, with a place for the mouse for each row; `chosen` is the chosen row.
    pub fn table(
        &mut self,
        area: Rect,
        columns: &[Column],
        rows: &[Vec<Cell>],
        (sort, chosen): (Option<Sort>, Option<usize>),
        target: impl Fn(Hit) -> Option<Target>,
    ) {
        let table = Table { columns, rows, sort, selected: chosen, skin: self.skin };
        (&table).render(area, self.buf);
        for (place, hit) in table.hits(area) {
            if let Some(target) = target(hit) {
                self.hits.add(place, target);
            }
        }
    }
}

/// What is left of an area below so many rows.
pub fn below(area: Rect, rows: u16) -> Rect {
    let rows = rows.min(area.height);
    Rect { y: area.y + rows, height: area.height - rows, ..area }
}

/// The first rows of an area, and what is below them.
pub fn split(area: Rect, rows: u16) -> (Rect, Rect) {
    let rows = rows.min(area.height);
    (Rect { height: rows, ..area }, below(area, rows))
}

/// The left columns of an area, and what is right of them and a blank.
pub fn split_left(area: Rect, columns: u16) -> (Rect, Rect) {
    let columns = columns.min(area.width);
    let right = (columns + 1).min(area.width);
    let left = Rect { width: columns, ..area };
    (left, Rect { x: area.x + right, width: area.width - right, ..area })
}

/// How many rows so many things take.
pub fn rows(count: usize) -> u16 {
    fit(count)
}
