//! Hit testing for mouse clicks. Targets are rebuilt on every frame; those drawn later take precedence.

use ratatui::layout::{Position, Rect};

use crate::tui::keymap::Action;
use crate::tui::pane::Pane;
use crate::tui::widget::heatmap::Layout;
use crate::tui::widget::ring::Placement;

/// Clickable areas and their targets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hits<T> {
    areas: Vec<(Rect, T)>,
}

impl<T> Default for Hits<T> {
    fn default() -> Self {
        Self { areas: Vec::new() }
    }
}

impl<T> Hits<T> {
    /// Registers a clickable area.
    pub fn add(&mut self, area: Rect, target: T) {
        if !area.is_empty() {
            self.areas.push((area, target));
        }
    }

    /// Removes all targets, for example when an overlay covers the screen.
    pub fn clear(&mut self) {
        self.areas.clear();
    }

    /// All targets, in drawing order.
    pub fn targets(&self) -> impl Iterator<Item = &T> {
        self.areas.iter().map(|(_, target)| target)
    }

    /// The topmost target at a position.
    pub fn at(&self, column: u16, row: u16) -> Option<&T> {
        let hit = self.areas.iter().rev().find(|(area, _)| area.contains(Position::new(column, row)));
        hit.map(|(_, target)| target)
    }
}

/// A clickable element.
#[derive(Debug, Clone, PartialEq)]
pub enum Target {
    Pane(Pane),
    /// A node, by its address.
    Node(String),
    /// A key hint that triggers an action.
    Key(Action),
    /// The heading of a sortable column.
    Heading(usize),
    /// The picture of the ring.
    Ring(Placement),
    /// A range in a list.
    Range(u8),
    /// A heat map.
    Heat {
        plan: Layout,
        /// The leading axis columns that the heat map omits because they precede all history.
        unknown: usize,
    },
    /// A line of the open pane.
    Line(usize),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_targets_take_precedence() {
        let mut hits = Hits::default();
        hits.add(Rect::new(0, 0, 10, 10), "pane");
        hits.add(Rect::new(2, 3, 4, 1), "button");
        hits.add(Rect::new(5, 5, 0, 3), "nothing");
        assert_eq!(hits.at(3, 3), Some(&"button"));
        assert_eq!(hits.at(5, 5), Some(&"pane"));
        assert_eq!(hits.at(10, 0), None);
        hits.clear();
        assert_eq!(hits.at(3, 3), None);
    }
}
