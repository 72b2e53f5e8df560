//! Reusable widgets. Each takes plain data and a [`Skin`], and renders into an area of any size, including an
//! empty one.

pub mod bullet;
pub mod footer;
pub mod graph;
pub mod heatmap;
pub mod help;
pub mod lines;
pub mod matrix;
pub mod paint;
pub mod ranks;
pub mod ring;
pub mod spark;
pub mod table;

use ratatui::style::{Color, Style};
use ratatui::text::Span;

use crate::tui::glyphs::Glyphs;
use crate::tui::theme::{Role, Theme};

/// The glyph set and theme used for drawing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Skin {
    pub glyphs: Glyphs,
    pub theme: Theme,
}

impl Skin {
    pub fn style(self, role: Role) -> Style {
        self.theme.style(role)
    }

    /// The colour of a role, for canvases, which take no modifiers.
    pub fn colour(self, role: Role) -> Color {
        self.style(role).fg.unwrap_or_default()
    }

    pub fn span(self, text: impl Into<String>, role: Role) -> Span<'static> {
        Span::styled(text.into(), self.style(role))
    }
}
