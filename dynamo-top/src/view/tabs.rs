//! Draws the tab bar, which lists each pane and its key. A narrow bar shows the page with the current pane.

use std::ops::Range;

use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::tui::keymap::{Action, Context, Keymap};
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{put, width};

/// Stands for the tabs that do not fit, and opens the nearest.
const MORE: &str = "more";

/// The minimum width for two spaces between tabs.
const SPACED: u16 = 140;

/// Whether the screen has space for the tab bar.
pub fn fits(area: Rect) -> bool {
    area.width >= 79 && area.height >= 20
}

pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    let (gap, current) = (if area.width >= SPACED { 2 } else { 1 }, canvas.ui.pane.tab());
    let tabs = Pane::TABS.map(|pane| {
        let chords = keymap.chords(Context::Pane(canvas.ui.pane), Action::Show(pane));
        let key = chords.first().map(|chord| chord.short(canvas.skin.glyphs));
        (pane, key.unwrap_or_default() + ":")
    });
    let widths = tabs.each_ref().map(|(pane, key)| width(key) + width(pane.name()));
    let shown =
        page(&widths, Pane::TABS.iter().position(|pane| *pane == current).unwrap_or(0), gap, area.width);
    let mut x = 0;
    for (at, (pane, key)) in tabs.iter().enumerate().take(shown.end + 1).skip(shown.start.saturating_sub(1)) {
        let (key, name) = if shown.contains(&at) { (key.as_str(), pane.name()) } else { (MORE, "") };
        let roles = if *pane == current { [Role::Selected; 2] } else { [Role::Accent, Role::Dim] };
        let start = x;
        for (text, role) in [key, name].into_iter().zip(roles) {
            x = put(canvas.buf, area, (x, 0), text, canvas.skin.style(role));
        }
        let place = Rect { x: area.x + start, width: x.saturating_sub(start), ..area };
        canvas.hits.add(place, Target::Key(Action::Show(*pane)));
        x += gap;
    }
}

/// The first tabs if `current` is among them, and otherwise it with as many later and then earlier tabs as fit.
fn page(widths: &[u16], current: usize, gap: u16, available: u16) -> Range<usize> {
    let fits = |tabs: Range<usize>| {
        let markers = u16::from(tabs.start > 0) + u16::from(tabs.end < widths.len());
        let used: u16 = widths.get(tabs).into_iter().flatten().map(|tab| tab + gap).sum();
        used + markers * (width(MORE) + gap) - gap <= available
    };
    let end_from = |start| (current + 1..=widths.len()).rfind(|&end| fits(start..end));
    let end = end_from(0).or_else(|| end_from(current)).unwrap_or(current + 1);
    (0..current).find(|&start| fits(start..end)).unwrap_or(current)..end
}
