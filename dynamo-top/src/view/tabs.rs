//! Draws the tab bar, which lists each pane and its key.

use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::tui::keymap::{Action, Context, Keymap};
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{put, width};

/// Below this width, more names are abbreviated.
const SHORT_NAMES: u16 = 89;

/// The minimum width for unabbreviated names.
const FULL_NAMES: u16 = 112;

/// The minimum width for a space between key and name.
const SPACED: u16 = 140;

/// Whether the screen has space for the tab bar.
pub fn fits(area: Rect) -> bool {
    area.width >= 79 && area.height >= 20
}

pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    let gap = if area.width >= SPACED { " " } else { "" };
    let mut x = 0;
    for pane in Pane::TABS {
        let chords = keymap.chords(Context::Pane(canvas.ui.pane), Action::Show(pane));
        let key = chords.first().map_or(":".to_owned(), |chord| chord.short(canvas.skin.glyphs));
        let name = if area.width >= FULL_NAMES { pane.name() } else { abbreviation(pane, area.width) };
        // A key that is a letter of the name replaces that letter.
        let (before, after) =
            name.split_once(&key.to_lowercase()).filter(|_| gap.is_empty()).unwrap_or(("", name));
        let (key_role, name_role) = if canvas.ui.pane.tab() == pane {
            (Role::Selected, Role::Selected)
        } else {
            (Role::Accent, Role::Dim)
        };
        let start = x;
        for (text, role) in [(before, name_role), (&key, key_role), (gap, name_role), (after, name_role)] {
            x = put(canvas.buf, area, (x, 0), text, canvas.skin.style(role));
        }
        canvas
            .hits
            .add(Rect { x: area.x + start, width: x - start, ..area }, Target::Key(Action::Show(pane)));
        x += 1 + width(gap);
    }
}

fn abbreviation(pane: Pane, width: u16) -> &'static str {
    match pane {
        Pane::Overview => "all",
        Pane::Latency => "lat",
        Pane::Maintenance => "maint",
        Pane::Findings => "find",
        Pane::Slowlog => "slow",
        Pane::Matrix if width < SHORT_NAMES => "mtx",
        Pane::Events if width < SHORT_NAMES => "log",
        Pane::Conflicts if width < SHORT_NAMES => "confl",
        _ => pane.name(),
    }
}
