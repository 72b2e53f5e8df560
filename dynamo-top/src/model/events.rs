//! Events up to the displayed time, newest first.

use serde::Serialize;

use crate::model::scene::Scene;
use crate::text::variant_name;

/// How many are shown at most.
const SHOWN_MAX: usize = 300;

/// Something that happened.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct EventRow {
    /// When, Unix milliseconds.
    pub at_ms: u64,
    /// `down`, `up`, `start`, `plan`, `commit`, `done`, `ring`, `audit`, `refused`.
    pub kind: String,
    /// The node that it was seen on or that it is about.
    pub node: Option<String>,
    /// In words.
    pub text: String,
}

/// What happened up to a moment, the newest first.
pub fn of(scene: &Scene<'_>) -> Vec<EventRow> {
    let until_ms = scene.at_ms.saturating_add(1_000);
    let entries = scene.app.state.event_log.between(0, until_ms).rev().take(SHOWN_MAX);
    entries
        .map(|entry| EventRow {
            at_ms: entry.at_ms,
            kind: variant_name(&entry.kind),
            node: entry.node.map(|node| scene.name(node)),
            text: entry.text.clone(),
        })
        .collect()
}
