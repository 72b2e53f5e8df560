//! What panes are drawn with. A widget takes plain data (slices of numbers, labels) and a [`Skin`], draws into whatever
//! area it is given, from nothing up, and never panics. It knows nothing of nodes or of time.
//!
//! | room | noun |
//! |---|---|
//! | [`strip`] | the token space unrolled, a cell a range |
//! | [`bullet`] | owned, load and target in one bar |
//! | [`heatmap`] | counts over time and logarithmic buckets |
//! | [`ranks`] | how long each acknowledgement took, and who decided |
//! | [`matrix`] | names by names |
//! | [`spark`] | the course of one number |
//! | [`table`] | rows of which some can be chosen and sorted |
//! | [`footer`] | the keys that work here |
//! | [`help`] | all keys that work here, over everything else |
//! | [`paint`] | setting cells without leaving the area |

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

use crate::glyphs::Glyphs;
use crate::theme::{Role, Theme};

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
