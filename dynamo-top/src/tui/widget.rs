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

/// With which characters and colours something is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Skin {
    /// The characters.
    pub glyphs: Glyphs,
    /// The colours.
    pub theme: Theme,
}

impl Skin {
    /// The style for a meaning.
    pub fn style(self, role: Role) -> Style {
        self.theme.style(role)
    }
}
