//! The drawing context for panes: frames, lines, tables and mouse targets.

use jiff::tz::TimeZone;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Widget};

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
    /// The key that opens the findings pane.
    pub findings_key: &'a str,
    /// Whether a frame has shown `command`. The focused pane may have several.
    pub has_shown_command: bool,
    pub skin: Skin,
    pub buf: &'a mut Buffer,
    /// Collects the click targets.
    pub hits: &'a mut Hits<Target>,
}

/// The rows that a pane's borders and its table's headings take.
pub const FRAME_ROWS: u16 = 3;

/// A smaller screen has no room for the sides and bottoms of panes.
const FRAMED_SCREEN: (u16, u16) = (56, 16);

/// The texts in a pane's borders. A note or a footnote that does not fit is left out.
#[derive(Debug, Default)]
pub struct Frame<'a> {
    pub name: &'a str,
    /// Follows the name.
    pub description: &'a str,
    /// At the top right.
    pub note: Span<'a>,
    /// At the bottom right; by default the equivalent command, if the pane has the focus.
    pub footnote: Span<'a>,
    /// Leaves out the sides, so that wrapped commands can be selected with the mouse.
    pub is_open: bool,
}

impl Canvas<'_> {
    /// Draws a pane's borders and returns the area inside.
    pub fn frame(&mut self, area: Rect, pane: Pane, frame: Frame<'_>) -> Rect {
        self.hits.add(area, Target::Pane(pane));
        let screen = self.buf.area;
        let is_boxed = screen.width >= FRAMED_SCREEN.0 && screen.height >= FRAMED_SCREEN.1 && area.height > 2;
        let borders = if is_boxed && !frame.is_open { Borders::ALL } else { Borders::TOP };
        let is_focused = self.ui.focused() == pane;
        let available = area.width.saturating_sub(2);
        let name = format!(" {} ", frame.name);
        let mut room = available.saturating_sub(width(&name));
        let mut title = Line::from(self.skin.span(
            name,
            if is_focused && self.ui.pane == Pane::Overview { Role::Focus } else { Role::Title },
        ));
        let mut block = Block::new().borders(borders).border_set(self.skin.glyphs.border());
        if let Some(note) = padded(frame.note, room) {
            room -= fit(note.width());
            block = block.title_top(note.right_aligned());
        }
        if !frame.description.is_empty() && room > 4 {
            let description = truncate_to(frame.description, room - 1, self.skin.glyphs.ellipsis());
            title.push_span(self.skin.span(description + " ", Role::Dim));
        }
        let has_command = is_focused && !self.has_shown_command && frame.footnote.content.is_empty();
        let footnote = if has_command {
            self.skin.span(format!("$ {}", self.command), Role::Dim)
        } else {
            frame.footnote
        };
        if let (Some(footnote), Borders::ALL) = (padded(footnote, available), borders) {
            self.has_shown_command |= has_command;
            block = block.title_bottom(footnote.right_aligned());
        }
        // Titles would inherit the borders' style where they set none of their own.
        let block =
            block.title_top(title).border_style(self.skin.style(Role::Gap)).title_style(Style::reset());
        let inner = block.inner(area);
        block.render(area, self.buf);
        inner
    }

    /// Like [`Self::frame`], with only a name and a description.
    pub fn title(&mut self, area: Rect, pane: Pane, name: &str, description: &str) -> Rect {
        self.frame(area, pane, Frame { name, description, ..Frame::default() })
    }

    /// Draws styled text at the left of the first row, and returns the area below.
    pub fn spans(&mut self, area: Rect, spans: Vec<Span<'_>>) -> Rect {
        Line::from(spans).render(split(area, 1).0, self.buf);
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

/// The text with a space on each side, unless it is empty or wider than `available`.
fn padded(text: Span<'_>, available: u16) -> Option<Line<'_>> {
    let fits = (1..=usize::from(available.saturating_sub(2))).contains(&text.width());
    fits.then(|| Line::from(vec![" ".into(), text, " ".into()]))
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

/// Splits an area after `columns` columns.
pub fn split_left(area: Rect, columns: u16) -> (Rect, Rect) {
    let columns = columns.min(area.width);
    (Rect { width: columns, ..area }, Rect { x: area.x + columns, width: area.width - columns, ..area })
}

/// Converts an item count to a height.
pub fn rows(count: usize) -> u16 {
    fit(count)
}
