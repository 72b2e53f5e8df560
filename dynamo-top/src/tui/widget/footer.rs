//! A line of key hints, as many as fit. The last two, for quitting and for help, are always shown.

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
        width(&self.key).saturating_add(1).saturating_add(width(&self.label))
    }
}

/// The space between two hints.
const GAP: u16 = 2;

/// One line of hints.
#[derive(Debug, Clone, Copy)]
pub struct Footer<'a> {
    /// Most important first. The last two are always shown.
    pub hints: &'a [Hint],
    pub skin: Skin,
}

impl Footer<'_> {
    /// The index and area of each visible hint, for hit testing.
    pub fn positions(&self, area: Rect) -> Vec<(usize, Rect)> {
        let optional = self.hints.len().saturating_sub(2);
        let reserved: u16 = self.hints.iter().skip(optional).map(|hint| hint.width() + GAP).sum();
        let mut positions = Vec::new();
        let mut x = 1_u16;
        let mut is_full = false;
        for (index, hint) in self.hints.iter().enumerate() {
            is_full |= x.saturating_add(hint.width()).saturating_add(reserved) > area.width;
            if index >= optional || !is_full {
                let place = Rect::new(area.x.saturating_add(x), area.y, hint.width(), 1);
                positions.push((index, place.intersection(area)));
                x = x.saturating_add(hint.width() + GAP);
            }
        }
        positions
    }
}

impl Widget for &Footer<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        Clear.render(area.intersection(buf.area), buf);
        for (index, place) in self.positions(area) {
            let Some(hint) = self.hints.get(index) else { continue };
            let x = put(buf, place, (0, 0), &hint.key, self.skin.style(Role::Accent));
            put(buf, place, (x + 1, 0), &hint.label, self.skin.style(Role::Dim));
        }
    }
}
