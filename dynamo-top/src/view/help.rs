//! Draws the help overlay: current key bindings and a legend.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::Canvas;
use crate::tui::keymap::{Context, Keymap};
use crate::tui::widget::help::Help;

/// Defines the columns of the node table.
const GLOSSARY: [&str; 14] = [
    "STATE      stale: no data for 3 s; down: for 10 s;",
    "           catch-up: first repair since startup is running",
    "OWNED      share of partitions with a replica on the node",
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

const RING: [&str; 8] = [
    "THE RING   256 token ranges, clockwise from the top",
    "bars       requests of a range; the period grows to 60 s",
    "           when there are few",
    "amber bar  over 3 times the mean; its number is its rank",
    "inner line ranges that move, that have no spare replica",
    "           (amber), or that the selected node owns",
    "THE CHARTS an upright bar is a stall of a node, drawn to its",
    "           length; letters are events, which pane 4 names",
];

/// Draws the overlay on top of the current pane.
pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    canvas.hits.clear();
    let sections = keymap.help(Context::Pane(canvas.ui.pane));
    let marks =
        format!("{}          a range without a quorum, or failed requests", canvas.skin.glyphs.lost());
    let notes: Vec<String> =
        RING.into_iter().chain([marks.as_str(), ""]).chain(GLOSSARY).map(str::to_owned).collect();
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
