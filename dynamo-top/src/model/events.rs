//! Events up to the displayed time, newest first.

use serde::Serialize;

use crate::model::scene::Scene;
use crate::state::cluster::ClusterState;
use crate::state::event_log::{Entry, EntryKind};
const SHOWN_MAX: usize = 300;

/// A row of the events pane.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct EventRow {
    /// Unix time.
    pub at_ms: u64,
    /// `down`, `up`, `start`, `plan`, `commit`, `done`, `ring`, `audit`, `refused`.
    pub kind: EntryKind,
    /// The node that reported the event or is its subject.
    pub node: Option<String>,
    pub text: String,
}

/// The events up to the displayed time, newest first.
pub fn of(scene: &Scene<'_>) -> Vec<EventRow> {
    let until_ms = scene.at_ms.saturating_add(1_000);
    let entries = scene.app.state.event_log.between(0, until_ms).rev().take(SHOWN_MAX);
    entries
        .map(|entry| EventRow {
            at_ms: entry.at_ms,
            kind: entry.kind,
            node: entry.node.map(|node| scene.name(node)),
            text: text(&scene.app.state, entry),
        })
        .collect()
}

/// Describes an event. A node that kept running while peers reported it down was only unreachable. This is
/// decided here because its own samples may arrive after their reports.
pub fn text(state: &ClusterState, entry: &Entry) -> String {
    let outage = match entry.kind {
        EntryKind::Down => Some(entry),
        EntryKind::Up => state
            .event_log
            .between(0, entry.at_ms)
            .rfind(|earlier| earlier.kind == EntryKind::Down && earlier.node == entry.node),
        _ => None,
    };
    if !outage.is_some_and(|outage| kept_running(state, outage)) {
        return entry.text.clone();
    }
    let mut observers: Vec<_> = entry.observers.iter().map(|node| state.name_of(*node)).collect();
    observers.sort();
    let change = if entry.kind == EntryKind::Down { "became unreachable" } else { "is reachable again" };
    format!("{change} from {}", observers.join(", "))
}

/// Whether the node has a sample for every second around an outage. The newest two may still be in flight.
fn kept_running(state: &ClusterState, outage: &Entry) -> bool {
    let Some(index) = outage.node.and_then(|node| state.history.index_of(node)) else { return false };
    let second = outage.at_ms / 1_000;
    let end = (second + 3).min((state.newest_ms / 1_000).saturating_sub(2));
    (second.saturating_sub(4)..end).all(|second| {
        state.history.column(second * 1_000, (second + 1) * 1_000).is_some_and(|column| {
            column.slot.cell_of(index).is_some_and(|cell| f64::from(cell.seconds) >= column.seconds)
        })
    })
}
