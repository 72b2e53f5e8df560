//! Draws the help overlay: current key bindings and a legend.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::Canvas;
use crate::tui::keymap::{Context, Keymap};
use crate::tui::widget::help::Help;

/// Explains the symbols that have no inline legend.
const LEGEND: [&str; 12] = [
    "ST       U up, S stale (3 s), D down (10 s), ? unknown;",
    "         then N normal, C catching up (repair), J joining,",
    "         L leaving, X removed, W waiting to join",
    "OWN%     share of partitions with a replica on this node",
    "STORED   size of its records in bytes",
    "DECIDED  share of quorums completed by its response",
    "CONFL    keys with siblings",
    "p50 p99  latency in ms over the last 5 seconds;",
    "         in titles, over the visible time range",
    "...      no data",
    "events   D down or unreachable, U up, S started,",
    "         P staged, C committed, E operation ended",
];

/// Draws the overlay on top of the current pane.
pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    canvas.hits.clear();
    let sections = keymap.help(Context::Pane(canvas.ui.pane));
    let glyphs = canvas.skin.glyphs;
    let marks = [
        format!("ring     {} no quorum, {} no spare replica,", glyphs.lost(), glyphs.short()),
        format!("         {} moving, {} siblings", glyphs.transfer(), glyphs.siblings()),
    ];
    let notes: Vec<String> = LEGEND.into_iter().map(str::to_owned).chain(marks).collect();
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
