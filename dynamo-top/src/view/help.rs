//! Draws the help overlay: current key bindings and a legend.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::Canvas;
use crate::tui::keymap::{Context, Keymap};
use crate::tui::widget::help::Help;

/// Defines the columns of the node table.
pub(super) const GLOSSARY: [&str; 14] = [
    "STATE      stale: no data for 3 s; down: for 10 s;",
    "           catch-up: first repair since startup is running",
    "OWN%       share of partitions with a replica on the node",
    "STORED     size of its records in bytes",
    "SERVED/S   its responses as a replica, which LOAD draws;",
    "           the bar changes above the node's fair share",
    "TREND      SERVED/S over the time of the latency charts",
    "REPLY-P99  how long those responses take",
    "COORD/S    requests that it coordinates, and their p99",
    "WAITED-ON  share of quorums completed by its response",
    "CPU%       100 is one core",
    "DISK-USED  bytes used by its store; FREE: still available",
    "DISK-R/S   bytes that it reads from disk; W/S: writes",
    "...        no data",
];

/// Draws the overlay on top of the current pane.
pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    canvas.hits.clear();
    let sections = keymap.help(Context::Pane(canvas.ui.pane));
    let marks =
        format!("{}          a range without a quorum, or failed requests", canvas.skin.glyphs.lost());
    let notes: Vec<String> = GLOSSARY.into_iter().map(str::to_owned).chain([marks]).collect();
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
