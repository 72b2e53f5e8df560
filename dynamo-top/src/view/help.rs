//! Help: every key that works here, made of what is bound, and what the signs mean.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::Canvas;
use crate::keymap::{Context, Keymap};
use crate::widget::help::Help;

/// What the signs mean, where they are not told beside them.
const SIGNS: [&str; 11] = [
    "ST       U up, S stale (3 s), D down (10 s), ? just asked;",
    "         then N normal, C comparing, J joining, L leaving,",
    "         X given up, W waiting",
    "OWN%     share of all partitions that it holds a replica of",
    "STORED   bytes of its records",
    "decides  of all quorums, how many this node's answer made",
    "p50 p99  milliseconds; in titles over the shown time,",
    "         else of the last 5 seconds",
    "...      not known (yet)",
    "on time  D down, U up again, S started,",
    "         P staged, C committed, E ended",
];

/// Draws it over everything.
pub fn draw(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    canvas.hits.clear();
    let sections = keymap.help(Context::Pane(canvas.ui.pane));
    let glyphs = canvas.skin.glyphs;
    let marks = [
        format!("on ring  {} no quorum, {} a quorum, but no owner to spare,", glyphs.lost(), glyphs.short()),
        format!("         {} moving, {} siblings", glyphs.transfer(), glyphs.siblings()),
    ];
    let notes: Vec<String> = SIGNS.into_iter().map(str::to_owned).chain(marks).collect();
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
