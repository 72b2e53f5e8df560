//! Shows the zones and the links between them, as a pane and as a section below the nodes.

use dynamo_ops::zones::{LinkState, Topology, Zone, ZoneLink};
use dynamo_types::wire::rpc::FAR_RTT_US;
use ratatui::layout::Rect;

use super::canvas::{Canvas, FRAME_ROWS, Frame, rows};
use super::listing::{Listing, Row};
use super::value::Value;
use crate::model::Model;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::table::Column;

const COLUMNS: [(&str, Column); 11] = [
    ("from", Column::text("FROM", 10, 24)),
    ("to", Column::text("TO", 10, 24)),
    ("link", Column::text("LINK", 7, 7)),
    ("rtt_us", Column::numeric("RTT-ms", 7)),
    ("base_rtt_us", Column::numeric("MIN-RTT", 7).drop_order(4)),
    ("sent_bytes_per_s", Column::numeric("SENT-B/s", 8).drop_order(2)),
    ("hints", Column::numeric("HINTS", 6)),
    ("hints_age_ms", Column::numeric("OLDEST", 7).drop_order(3)),
    ("catch_up", Column::numeric("CATCH-UP", 8).drop_order(3)),
    ("queue_us", Column::numeric("QUEUE-ms", 8).drop_order(2)),
    ("loss", Column::numeric("LOSS", 5).drop_order(2)),
];

/// The most links that a section takes space for: all those of four zones.
const SECTION_LINKS: usize = 12;

/// The zones pane. Links that are down or behind come first.
pub fn listing(model: &Model) -> Listing {
    let mut listing = Listing::new(model, "ZONES", &COLUMNS);
    listing.description = summary(&model.topology);
    listing.rows = model.topology.links_by_urgency().into_iter().map(row).collect();
    if model.topology.zones.len() == 1 {
        "no links between zones: all nodes are in one zone".clone_into(&mut listing.empty);
    }
    listing
}

/// The links that deserve space in other panes: all but the healthy ones within a site.
pub fn notable_links(topology: &Topology) -> Vec<&ZoneLink> {
    let mut links = topology.links_by_urgency();
    links.retain(|link| {
        let is_behind = link.hints > 0 || link.catch_up_partitions > 0;
        link.state != LinkState::Up || is_behind || link.base_rtt_us >= Some(FAR_RTT_US)
    });
    links
}

/// The rows that [`section`] needs; zero without notable links.
pub fn height(model: &Model) -> u16 {
    match notable_links(&model.topology).len() {
        0 => 0,
        links => rows(links.min(SECTION_LINKS)) + FRAME_ROWS,
    }
}

/// Draws the notable links.
pub fn section(canvas: &mut Canvas<'_>, area: Rect) {
    let notable = notable_links(&canvas.model.topology);
    let shown = notable.len().min(area.height.saturating_sub(FRAME_ROWS).into());
    let more = match canvas.model.topology.links.len() - shown {
        0 => String::new(),
        more => format!("{more} more in :zones"),
    };
    let mut listing = listing(canvas.model);
    listing.rows = notable.into_iter().take(shown).map(row).collect();
    let footnote = canvas.skin.span(more, Role::Dim);
    let frame = Frame { name: "Zones", description: &listing.description, footnote, ..Frame::default() };
    let table = canvas.frame(area, Pane::Zones, frame);
    listing.draw_rows(canvas, table);
}

/// How many nodes are up in each zone. Zones with missing nodes come first.
pub fn summary(topology: &Topology) -> String {
    const SHOWN: usize = 4;
    let mut zones: Vec<&Zone> = topology.zones.iter().collect();
    zones.sort_by_key(|zone| zone.nodes_up == zone.nodes.len());
    let shown = zones
        .iter()
        .take(SHOWN)
        .map(|zone| format!("{} {}/{} up", zone.name, zone.nodes_up, zone.nodes.len()));
    let more = (zones.len() > SHOWN).then(|| format!("{} more", zones.len() - SHOWN));
    shown.chain(more).collect::<Vec<_>>().join(", ")
}

fn row(link: &ZoneLink) -> Row {
    let values = vec![
        Value::text(&link.from),
        Value::text(&link.to),
        Value::text(link.state.as_str()),
        Value::Us(link.rtt_us),
        Value::Us(link.base_rtt_us),
        Value::Count(link.sent_bytes_per_second),
        Value::Count(Some(link.hints)),
        Value::Ms(link.hints_age_ms).or_unset(),
        Value::Count(Some(link.catch_up_partitions)),
        Value::Us(link.queue_us),
        Value::Share(
            link.loss_permille
                .and_then(|share| u32::try_from(share).ok())
                .map(|share| f64::from(share) / 1_000.0),
        ),
    ];
    Row { values, is_problem: link.state != LinkState::Up, details: Vec::new() }
}
