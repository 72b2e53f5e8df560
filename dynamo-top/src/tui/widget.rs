//! Reusable widgets. Each takes plain data and a [`Skin`], and renders into an area of any size, including an
//! empty one.

pub mod bullet;
pub mod footer;
pub mod heatmap;
pub mod help;
pub mod matrix;
pub mod paint;
pub mod ranks;
pub mod spark;
pub mod strip;
pub mod table;

use ratatui::style::Style;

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
}
