//! Renders the model into a buffer. Output is useful from 20x5 cells upwards; smaller sizes do not panic.
//!
//! There is one submodule per pane. All draw on a [`Canvas`], below the header drawn by [`head`].

mod backdrop;
pub mod buckets;
pub mod canvas;
pub mod clients;
pub mod conditional;
pub mod conflicts;
pub mod events;
pub mod findings;
pub mod head;
pub mod help;
pub mod latency;
pub mod listing;
pub mod maintenance;
pub mod matrix;
pub mod moves;
pub mod node_detail;
mod node_graphs;
pub mod nodes;
pub mod overview;
pub mod range_detail;
pub mod ring;
pub mod slow_log;
pub mod value;
pub mod zones;

use jiff::tz::TimeZone;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use crate::app::Settings;
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::axis::WINDOW_COLUMNS;
use crate::model::nodes::NodeRow;
use crate::tui::keymap::{Action, Context, Keymap};
use crate::tui::mouse::{Hits, Target};
use crate::tui::pane::Pane;
use crate::tui::widget::footer::{Footer, Hint};
use crate::tui::widget::paint::put;
use crate::view::canvas::Canvas;

/// The minimum height for showing the footer.
const HEIGHT_WITH_FOOTER: u16 = 6;

/// The width of a heat map's latency labels.
const GUTTER_WIDTH: u16 = 7;

/// The most time columns that a screen of this width can show, and at least those that percentiles cover.
pub fn columns(width: u16) -> usize {
    usize::from(width.saturating_sub(GUTTER_WIDTH)).max(WINDOW_COLUMNS)
}

/// Draws a frame and returns its click targets.
pub fn draw(
    model: &Model,
    ui: &Ui,
    settings: &Settings,
    keymap: &Keymap,
    area: Rect,
    buf: &mut Buffer,
) -> Hits<Target> {
    let mut hits = Hits::default();
    if area.is_empty() {
        return hits;
    }
    let command = command(model, ui, &settings.ctl);
    let chords = keymap.chords(Context::Pane(ui.pane), Action::Show(Pane::Findings));
    let findings_key =
        chords.first().map_or_else(|| ":findings".to_owned(), |chord| chord.short(ui.skin.glyphs));
    let mut canvas = Canvas {
        model,
        ui,
        zone: &settings.zone,
        ctl: &settings.ctl,
        command: &command,
        findings_key: &findings_key,
        has_shown_command: false,
        skin: ui.skin,
        buf,
        hits: &mut hits,
    };
    // Show a prompt or message even if the screen is too short for the footer.
    let has_status_line = (ui.prompt.is_some() || ui.message.is_some()) && area.height > 1;
    let footer = u16::from(has_status_line || area.height >= HEIGHT_WITH_FOOTER);
    let body = head::draw(&mut canvas, Rect { height: area.height - footer, ..area });
    let own = backdrop::draw(&mut canvas, body, ui.pane);
    pane(&mut canvas, own, ui.pane);
    if canvas.ui.shows_help {
        help::draw(&mut canvas, keymap, Rect { height: area.height - footer, ..area });
    }
    if footer > 0 {
        draw_footer(&mut canvas, keymap, Rect { y: area.bottom() - 1, height: 1, ..area });
    }
    hits
}

/// The number of selectable lines in a pane.
pub fn lines(model: &Model, ui: &Ui, pane: Pane) -> usize {
    match pane {
        Pane::Moves => moves::shown(model, ui).count(),
        Pane::Maintenance => maintenance::shown(model, ui).count(),
        Pane::Events => events::shown(model, ui).count(),
        Pane::Findings => findings::shown(model, ui).count(),
        _ => listing::Listing::of(model, pane, &TimeZone::UTC).shown(ui).len(),
    }
}

/// The `dynamo-ctl` command that corresponds to the focused pane and selection.
pub fn command(model: &Model, ui: &Ui, ctl: &str) -> String {
    let command = match ui.focused() {
        Pane::Overview | Pane::Nodes | Pane::NodeDetail => {
            let detailed = if ui.pane == Pane::NodeDetail { model.node_graphs.as_ref() } else { None };
            let shown =
                detailed.and_then(|node| model.nodes.rows.iter().find(|row| row.address == node.address));
            let selected = shown.or(nodes::selected(model, ui));
            selected.map_or_else(|| "status".to_owned(), NodeRow::command)
        }
        Pane::Ring | Pane::RangeDetail => ring::command(model),
        Pane::Conflicts | Pane::ConflictDetail => conflicts::command(model, ui),
        Pane::Zones => "status".to_owned(),
        Pane::Latency => "latency".to_owned(),
        Pane::Matrix => "status --from all".to_owned(),
        Pane::Moves => moves::command(model),
        Pane::Maintenance if !model.maintenance.hints.is_empty() => "hint list".to_owned(),
        Pane::Maintenance => "repair status".to_owned(),
        Pane::Events => "audit list".to_owned(),
        Pane::Clients => "client list".to_owned(),
        Pane::Buckets => "bucket list".to_owned(),
        Pane::Slowlog => "slowlog".to_owned(),
        Pane::LargestKeys => {
            let bucket = model.largest_keys.as_ref().and_then(|scan| scan.bucket.as_ref());
            bucket.map_or_else(|| "bucket largest".to_owned(), |bucket| format!("bucket largest {bucket}"))
        }
        Pane::Findings => {
            let found = findings::shown(model, ui).nth(ui.line);
            return found.map_or_else(|| format!("{ctl} doctor"), |finding| finding.line.clone());
        }
    };
    format!("{ctl} {command}")
}

fn pane(canvas: &mut Canvas<'_>, area: Rect, pane: Pane) {
    match pane {
        Pane::Overview => overview::draw(canvas, area),
        Pane::Ring => ring::draw(canvas, area),
        Pane::Nodes => nodes::draw(canvas, area),
        Pane::Latency => latency::draw(canvas, area),
        Pane::Matrix => matrix::draw(canvas, area),
        Pane::Moves => moves::draw(canvas, area),
        Pane::Maintenance => maintenance::draw(canvas, area),
        Pane::Events => events::draw(canvas, area),
        Pane::Findings => findings::draw(canvas, area),
        Pane::NodeDetail => node_detail::draw(canvas, area),
        Pane::RangeDetail => range_detail::draw(canvas, area),
        Pane::ConflictDetail => conflicts::draw_detail(canvas, area),
        _ => listing::draw(canvas, area, pane),
    }
}

fn draw_footer(canvas: &mut Canvas<'_>, keymap: &Keymap, area: Rect) {
    if let Some(prompt) = &canvas.ui.prompt {
        return prompt.line(canvas.skin).render(area, canvas.buf);
    }
    if let Some(message) = &canvas.ui.message {
        put(canvas.buf, area, (1, 0), message, canvas.skin.style(crate::tui::theme::Role::Accent));
        return;
    }
    let hints = keymap.hints(canvas.ui.context(), canvas.skin.glyphs);
    let (hints, actions): (Vec<Hint>, Vec<Action>) = hints.into_iter().unzip();
    let footer = Footer { hints: &hints, skin: canvas.skin };
    (&footer).render(area, canvas.buf);
    for (position, area) in footer.positions(area) {
        if let Some(action) = actions.get(position) {
            canvas.hits.add(area, Target::Key(*action));
        }
    }
}
