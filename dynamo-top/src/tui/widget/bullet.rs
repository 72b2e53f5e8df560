//! A bullet chart of load against ownership. Load above the owned share is shaded differently, a shortfall is
//! dotted, and a vertical line marks the target.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{cells, set_cell};
use crate::tui::theme::Role;

/// The values of a bullet chart, in the unit of `full`. `None` is unknown.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Amounts {
    pub owned: Option<f64>,
    pub load: Option<f64>,
    /// The intended value of `owned`.
    pub target: Option<f64>,
    /// The amount at which the bar is full.
    pub full: f64,
}

/// A bullet chart, drawn on the first row of its area.
#[derive(Debug, Clone, Copy)]
pub struct Bullet {
    pub amounts: Amounts,
    pub skin: Skin,
}

impl Bullet {
    /// Explains the chart's glyphs.
    pub fn legend(skin: Skin) -> String {
        let glyphs = skin.glyphs;
        let (full, over, under, target) =
            (glyphs.filling(1.0), glyphs.over(), glyphs.under(), glyphs.target());
        format!("{full} load  {over} over its share  {under} under  {target} target")
    }

    fn share(&self, amount: Option<f64>) -> f64 {
        amount.filter(|_| self.amounts.full > 0.0).map_or(0.0, |amount| amount / self.amounts.full)
    }
}

impl Widget for &Bullet {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let (glyphs, width) = (self.skin.glyphs, area.width);
        let Some(load) = self.amounts.load else {
            for x in 0..width {
                set_cell(buf, area, (x, 0), glyphs.under(), self.skin.style(Role::Gap));
            }
            return;
        };
        let load_share = self.share(Some(load)).clamp(0.0, 1.0);
        let (load_end, owned_end) = (cells(load_share, width), cells(self.share(self.amounts.owned), width));
        let is_over = self.amounts.owned.is_some_and(|owned| load > owned);
        for x in 0..width {
            // How much of this cell the load fills.
            let filled = (load_share * f64::from(width) - f64::from(x)).clamp(0.0, 1.0);
            let (glyph, role) = match x {
                x if is_over && x >= owned_end && x < load_end => (glyphs.over(), Role::Warn),
                _ if !is_over && glyphs.filling(filled) != ' ' => (glyphs.filling(filled), Role::Accent),
                x if x < load_end.min(owned_end) => (glyphs.filling(1.0), Role::Accent),
                x if x >= load_end && x < owned_end => (glyphs.under(), Role::Dim),
                _ => (' ', Role::Text),
            };
            set_cell(buf, area, (x, 0), glyph, self.skin.style(role));
        }
        if self.amounts.target.is_some() && width > 0 {
            let x = cells(self.share(self.amounts.target), width).min(width - 1);
            set_cell(buf, area, (x, 0), glyphs.target(), self.skin.style(Role::Objective));
        }
    }
}
