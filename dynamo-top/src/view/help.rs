//! Draws the help overlay: current key bindings and a legend.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::Canvas;
use crate::tui::keymap::{Context, Keymap};
use crate::tui::widget::help::Help;

/// Defines the columns of the node table.
pub(super) const GLOSSARY: [&str; 11] = [
    "STATE      stale: no data for 3 s; down: for 10 s;",
    "           catch-up: first repair since startup is running",
    "OWN%       share of partitions with a replica on the node",
    "STORED     size of its records in bytes",
    "served/s   its responses as a replica, which LOAD draws",
    "coord/s    requests that it coordinates; their p99 in ms",
    "WAITED-ON  share of quorums completed by its response",
    "CPU%       100 is one core",
    "DISK-USED  bytes used by its store; FREE: still available",
    "DISK-R/s   bytes that it reads from disk; W/s: writes",
    "...        no data",
];

/// Draws the overlay on top of the current pane.
pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    canvas.hits.clear();
    let sections = keymap.help(Context::Pane(canvas.ui.pane));
    let glyphs = canvas.skin.glyphs;
    let marks = [
        format!("ring       {} no quorum, {} no spare replica,", glyphs.lost(), glyphs.short()),
        format!("           {} moving, {} siblings", glyphs.transfer(), glyphs.siblings()),
    ];
    let notes: Vec<String> = GLOSSARY.into_iter().map(str::to_owned).chain(marks).collect();
    let help = Help {
        title: "Help",
        sections: &sections,
        notes: &notes,
        scroll: canvas.ui.help_scroll,
        skin: canvas.skin,
    };
    let scroll = help.scroll.min(help.scroll_max(area));
    (&Help { scroll, ..help }).render(area, canvas.buf);
}
