//! A line of key hints, as many as fit. The last one, which leads to help, is always shown.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::{Clear, Widget};

use super::Skin;
use super::paint::{put, width};
use crate::tui::theme::Role;

/// A key and its action's label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    pub key: String,
    pub label: String,
}

impl Hint {
    fn width(&self) -> u16 {
        width(&self.key).saturating_add(width(&self.label)).saturating_add(self.gap())
    }

    /// A single symbol needs no space before its label.
    fn gap(&self) -> u16 {
        let mut chars = self.key.chars();
        let is_symbol =
            chars.next().is_some_and(|letter| !letter.is_alphanumeric()) && chars.next().is_none();
        u16::from(!is_symbol)
    }
}

/// One line of hints.
#[derive(Debug, Clone, Copy)]
pub struct Footer<'a> {
    /// Most important first. The last one is always shown.
    pub hints: &'a [Hint],
    pub skin: Skin,
}

impl Footer<'_> {
    /// The index and area of each visible hint, for hit testing.
    pub fn positions(&self, area: Rect) -> Vec<(usize, Rect)> {
        let Some((last, others)) = self.hints.split_last() else { return Vec::new() };
        let mut positions = Vec::new();
        let mut x = 0u16;
        for (index, hint) in others.iter().enumerate() {
            // Reserve two spaces and room for the last hint.
            if x.saturating_add(hint.width()).saturating_add(2).saturating_add(last.width()) > area.width {
                break;
            }
            positions.push((index, x, hint.width()));
            x += hint.width() + 2;
        }
        positions.push((others.len(), x.min(area.width.saturating_sub(last.width())), last.width()));
        let place =
            |x: u16, columns_wide: u16| Rect::new(area.x + x, area.y, columns_wide, 1).intersection(area);
        positions.into_iter().map(|(index, x, columns_wide)| (index, place(x, columns_wide))).collect()
    }
}

impl Widget for &Footer<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        Clear.render(area.intersection(buf.area), buf);
        for (index, place) in self.positions(area) {
            let Some(hint) = self.hints.get(index) else { continue };
            let x = put(buf, place, (0, 0), &hint.key, self.skin.style(Role::Accent));
            put(buf, place, (x + hint.gap(), 0), &hint.label, self.skin.style(Role::Dim));
        }
    }
}
