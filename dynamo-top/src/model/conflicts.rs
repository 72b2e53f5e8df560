//! The keys with siblings in all buckets, and the versions of one of them.

use dynamo_client::{Key, Name};
use dynamo_types::wire::conflict::{Cause, Conflict};
use serde::Serialize;

use crate::input::poller::{PathChange, Version};
use crate::model::scene::Scene;
use crate::text;

/// The data of the conflicts pane.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Conflicts {
    /// The number of keys with siblings, including unlisted ones, from the nodes' counts.
    pub estimated_keys: u64,
    /// Most siblings first.
    pub rows: Vec<ConflictRow>,
}

/// A key with siblings.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ConflictRow {
    pub bucket: Name,
    /// The key, escaped.
    pub key: String,
    #[serde(skip)]
    pub raw_key: Key,
    /// Includes tombstones.
    pub siblings: u32,
    /// The size of all values.
    pub bytes: u64,
    /// The time since the conflict arose.
    pub age_ms: u64,
    /// The likely cause.
    pub cause: Cause,
}

/// The result of reading the selected key. It holds values, so it is not serializable.
#[derive(Debug, Clone, PartialEq)]
pub struct ConflictDetail {
    pub bucket: Name,
    pub key: Key,
    /// When it was read; `None` if there is no result yet.
    pub at_ms: Option<u64>,
    pub error: Option<String>,
    /// Oldest first.
    pub rows: Vec<VersionRow>,
    /// What they changed, by path.
    pub changes: Vec<PathChange>,
}

/// One sibling.
#[derive(Debug, Clone, PartialEq)]
pub struct VersionRow {
    pub age_ms: u64,
    pub coordinator: Option<String>,
    pub replicas: Vec<String>,
    pub bytes: u64,
    /// The start of the value, escaped; `None` for a tombstone.
    pub value: Option<String>,
}

impl Conflicts {
    /// `None` if no node has a sample.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let state = &scene.app.state;
        let map = state.latest.map.as_ref()?;
        let counts: Vec<u64> = scene.states().map(|state| state.store.conflicts).collect();
        let sites = scene.sites();
        let reporting = sites
            .names()
            .into_iter()
            .filter(|&site| scene.members().any(|node| sites.of(node) == Some(site) && scene.is_live(node)));
        let copies = u64::from(map.quorum.n()) * reporting.count().max(1) as u64;
        let per_replica = counts.iter().copied().fold(0, u64::saturating_add) / copies;
        let row = |Conflict { bucket, key, note }| {
            Some(ConflictRow {
                bucket: map.buckets.get(&bucket)?.name.clone(),
                key: text::key(key.as_bytes()),
                raw_key: key,
                siblings: note.siblings,
                bytes: note.bytes,
                age_ms: scene.at_ms.saturating_sub(note.since_ms),
                cause: note.cause,
            })
        };
        let (_, conflicts) = state.reports.conflicts.at(scene.reported_ms, &state.sources);
        let rows: Vec<_> = conflicts.into_iter().filter_map(row).collect();
        Some(Self { estimated_keys: counts.into_iter().max()?.max(per_replica).max(rows.len() as u64), rows })
    }
}

impl ConflictDetail {
    /// `None` if no key is selected. It describes the time of the read, whatever time is displayed.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let selected = scene.app.ui.conflict.as_ref()?;
        let (bucket, key) = selected.clone();
        let mut detail =
            Self { bucket, key, at_ms: None, error: None, rows: Vec::new(), changes: Vec::new() };
        if let Some((at_ms, read)) = &scene.app.state.reports.versions
            && read.key == *selected
        {
            detail.at_ms = Some(*at_ms);
            detail.error = read.result.as_ref().err().cloned();
            let is_live =
                |version: &&Version| version.expires_ms.is_none_or(|expires_ms| expires_ms > *at_ms);
            let versions = read.result.iter().flatten().filter(is_live);
            detail.rows = versions.map(|version| version_row(scene, version, *at_ms)).collect();
            detail.changes.clone_from(&read.changes);
        }
        Some(detail)
    }
}

fn version_row(scene: &Scene<'_>, version: &Version, at_ms: u64) -> VersionRow {
    let preview = |start: &[u8]| text::value(start) + if start.len() < version.bytes { "..." } else { "" };
    VersionRow {
        age_ms: at_ms.saturating_sub(version.written_ms),
        coordinator: version.coordinator.map(|node| scene.name(node)),
        replicas: scene.names(&version.replicas),
        bytes: version.bytes as u64,
        value: version.preview.as_deref().map(preview),
    }
}
