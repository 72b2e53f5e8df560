//! A scrollable, multi-column overlay of key bindings, followed by notes.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::{Clear, Widget};

use super::Skin;
use super::paint::{fit, put, set_cell, truncate_to, width};
use crate::tui::theme::Role;

/// A heading and its `(keys, description)` lines.
pub type Section = (String, Vec<(String, &'static str)>);

#[derive(Debug, Clone, Copy)]
pub struct Help<'a> {
    pub title: &'a str,
    /// The bindings from [`Keymap::help`](crate::tui::keymap::Keymap::help).
    pub sections: &'a [Section],
    /// Lines below the keys.
    pub notes: &'a [String],
    /// The scroll offset, in lines.
    pub scroll: usize,
    pub skin: Skin,
}

enum HelpLine<'a> {
    Heading(&'a str),
    Key(&'a str, &'a str),
    Note(&'a str),
    Blank,
}

/// The maximum width of a column of keys and descriptions.
const COLUMN_MAX: u16 = 68;

/// The gap between columns.
const SPACE: u16 = 3;

impl Help<'_> {
    /// The scroll offset at which the last line becomes visible.
    pub fn scroll_max(&self, area: Rect) -> usize {
        let inner = inner(area);
        let lines = self.lines().len().div_ceil(usize::from(self.columns(inner).0));
        lines.saturating_sub(usize::from(inner.height))
    }

    fn lines(&self) -> Vec<HelpLine<'_>> {
        let mut lines = Vec::new();
        for (name, keys) in self.sections {
            if !lines.is_empty() {
                lines.push(HelpLine::Blank);
            }
            lines.push(HelpLine::Heading(name));
            lines.extend(keys.iter().map(|(key, description)| HelpLine::Key(key, description)));
        }
        if !self.notes.is_empty() {
            lines.push(HelpLine::Blank);
            lines.extend(self.notes.iter().map(|note| HelpLine::Note(note)));
        }
        lines
    }

    /// The width of the longest key list.
    fn key_width(&self) -> u16 {
        let keys = self.sections.iter().flat_map(|(_, keys)| keys.iter().map(|(key, _)| width(key)));
        keys.max().unwrap_or(0)
    }

    /// The number of text columns and their width.
    fn columns(&self, inner: Rect) -> (u16, u16) {
        let description =
            self.sections.iter().flat_map(|(_, keys)| keys.iter().map(|(_, description)| width(description)));
        let notes = self.notes.iter().map(|note| width(note)).max().unwrap_or(0);
        let wanted = (self.key_width() + 2 + description.max().unwrap_or(0)).max(notes).clamp(1, COLUMN_MAX);
        let count = (inner.width.saturating_add(SPACE) / (wanted + SPACE)).max(1);
        (count, wanted.min(inner.width))
    }

    fn draw_line(&self, buf: &mut Buffer, place: Rect, line: &HelpLine<'_>) {
        let ellipsis = self.skin.glyphs.ellipsis();
        match line {
            HelpLine::Heading(name) => {
                put(buf, place, (0, 0), name, self.skin.style(Role::Title));
            }
            HelpLine::Key(key, description) => {
                let keys = self.key_width().min(place.width / 2);
                put(buf, place, (0, 0), &truncate_to(key, keys, ellipsis), self.skin.style(Role::Accent));
                let description = truncate_to(description, place.width.saturating_sub(keys + 2), ellipsis);
                put(buf, place, (keys + 2, 0), &description, self.skin.style(Role::Text));
            }
            HelpLine::Note(note) => {
                put(
                    buf,
                    place,
                    (0, 0),
                    &truncate_to(note, place.width, ellipsis),
                    self.skin.style(Role::Dim),
                );
            }
            HelpLine::Blank => {}
        }
    }
}

impl Widget for &Help<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let area = area.intersection(buf.area);
        Clear.render(area, buf);
        for x in 0..area.width {
            set_cell(buf, area, (x, 0), self.skin.glyphs.level(), self.skin.style(Role::Dim));
        }
        put(buf, area, (2, 0), &format!(" {} ", self.title), self.skin.style(Role::Focus));
        let inner = inner(area);
        if inner.is_empty() {
            return;
        }
        let (count, columns_wide) = self.columns(inner);
        let lines = self.lines();
        let per_column = lines.len().div_ceil(usize::from(count)).max(1);
        let scroll = self.scroll.min(self.scroll_max(area));
        for (column, lines) in (0..count).zip(lines.chunks(per_column)) {
            let x = inner.x + column * (columns_wide + SPACE);
            for (y, line) in (0..inner.height).zip(lines.iter().skip(scroll)) {
                let place = Rect::new(x, inner.y + y, columns_wide, 1).intersection(inner);
                self.draw_line(buf, place, line);
            }
        }
        if scroll + usize::from(inner.height) < per_column {
            let more = format!(" {} more ", per_column - scroll - usize::from(inner.height));
            let x = area.width.saturating_sub(fit(more.len()) + 1);
            put(buf, area, (x, 0), &more, self.skin.style(Role::Accent));
        }
    }
}

/// The area below the title, with side margins if they fit.
fn inner(area: Rect) -> Rect {
    let margin = u16::from(area.width > 20);
    let height = area.height.saturating_sub(1);
    Rect {
        x: area.x + margin,
        y: area.y + u16::from(area.height > 0),
        width: area.width - 2 * margin,
        height,
    }
}
