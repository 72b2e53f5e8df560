//! Reads the quarantine of each node.

use std::collections::BTreeMap;

use dynamo_types::key::Value;
use dynamo_types::wire::repair::{Quarantined, QuarantinedValue};
use dynamo_types::wire::types::Collection;
use futures_util::future::join_all;

use crate::cluster::partial::partial_failure;
use crate::command::repair::quarantine::selection::{RecordFilter, Selection};
use crate::expiry::later;
use crate::members::pages::Pages;
use crate::prelude::*;

/// Records per request.
const PAGE: u32 = 256;

/// The default timeout, after which a member is left out.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The quarantined records of the queried members.
pub(super) struct Quarantine {
    /// Each record with the node that holds it, grouped by node.
    pub(super) records: Vec<(NodeView, Quarantined)>,
    /// The nodes that did not respond, with the errors.
    pub(super) silent: Vec<(NodeView, Problem)>,
    asked: usize,
}

/// A key that is quarantined on one or more nodes.
pub(super) struct QuarantinedKey {
    pub(super) bucket: BucketId,
    pub(super) key: Key,
    /// The nodes with a readable record.
    pub(super) nodes: Vec<NodeView>,
    /// The nodes with a corrupt record.
    pub(super) corrupt: Vec<NodeView>,
    /// The distinct values.
    pub(super) values: Vec<RestorableValue>,
    /// The distinct sets and maps, with their expiry times.
    pub(super) collections: Vec<(Collection, Option<u64>)>,
}

/// One value of a quarantined key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RestorableValue {
    pub(super) value: Value,
    /// The latest expiry among the value's copies; `None` means never.
    pub(super) expires_ms: Option<u64>,
}

impl Quarantine {
    /// Reads the quarantine of every member, or only of the named one.
    pub(super) async fn read(app: &App, members: &Members, only: Option<&NodeRef>) -> Result<Self, Problem> {
        let nodes = members.selected(only)?;
        let observer = members.observer().clone().with_timeout(app.global.timeout.unwrap_or(QUERY_TIMEOUT));
        let reading = nodes.iter().map(async |node| {
            let mut records = Vec::new();
            let mut pages = Pages::new(None);
            while let Some(after) = pages.cursor() {
                let page = match observer.quarantine(node.address, after, PAGE).await {
                    Ok(page) => page,
                    Err(error) => return (node, records, Some(node_error(&node.name, error))),
                };
                records.extend(page.records);
                pages.advance(page.next.map(Some));
            }
            (node, records, None)
        });
        let mut read = join_all(reading).await;
        read.sort_by(|(one, ..), (other, ..)| one.name.cmp(&other.name));
        let mut quarantine = Self { records: Vec::new(), silent: Vec::new(), asked: nodes.len() };
        for (node, records, problem) in read {
            quarantine.records.extend(records.into_iter().map(|record| (node.clone(), record)));
            quarantine.silent.extend(problem.map(|problem| (node.clone(), problem)));
        }
        Ok(quarantine)
    }

    /// Returns the selected keys, and a problem if any node did not respond. Fails if no key matches.
    pub(super) async fn select(
        app: &App,
        members: &Members,
        map: &ClusterMap,
        selection: &Selection,
    ) -> Result<(Vec<QuarantinedKey>, Option<Problem>), Problem> {
        let wanted = selection.find(map)?;
        let quarantine = Self::read(app, members, selection.node.as_ref()).await?.of(&wanted);
        match (quarantine.by_key(), quarantine.missing()) {
            (held, missing) if held.is_empty() => Err(missing.unwrap_or_else(|| wanted.not_found())),
            found => Ok(found),
        }
    }

    /// Keeps only the matching records.
    pub(super) fn of(mut self, wanted: &RecordFilter) -> Self {
        self.records.retain(|(_, record)| wanted.matches(record.bucket, &record.key));
        self
    }

    /// A partial failure if some nodes did not respond, or the first error if none did.
    pub(super) fn missing(&self) -> Option<Problem> {
        let (_, first) = self.silent.first()?;
        if self.silent.len() == self.asked {
            return Some(first.clone());
        }
        Some(partial_failure(self.silent.len(), self.asked, "did not report quarantined records", first))
    }

    /// Groups the records by key.
    pub(super) fn by_key(&self) -> Vec<QuarantinedKey> {
        let mut keys = BTreeMap::<(BucketId, Key), QuarantinedKey>::new();
        for (node, record) in &self.records {
            let bucket = record.bucket;
            let key = record.key.clone();
            let held = keys.entry((bucket, key.clone())).or_insert_with(|| QuarantinedKey {
                bucket,
                key,
                nodes: Vec::new(),
                corrupt: Vec::new(),
                values: Vec::new(),
                collections: Vec::new(),
            });
            let who = if record.values.is_empty() { &mut held.corrupt } else { &mut held.nodes };
            who.push(node.clone());
            match record.collection() {
                Some(collection) if held.collections.contains(&collection) => {}
                Some(collection) => held.collections.push(collection),
                None => record.values.iter().for_each(|value| held.take(value)),
            }
        }
        keys.into_values().collect()
    }
}

impl QuarantinedKey {
    fn take(&mut self, one: &QuarantinedValue) {
        let QuarantinedValue { value: Some(value), expires_ms, .. } = one else { return };
        match self.values.iter_mut().find(|known| known.value == *value) {
            Some(known) => known.expires_ms = later(known.expires_ms, *expires_ms),
            None => self.values.push(RestorableValue { value: value.clone(), expires_ms: *expires_ms }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn copies_of_a_key_are_merged_without_duplicates() {
        let nodes = sample::view().nodes;
        let value = |value: Option<&str>| QuarantinedValue {
            value: value.map(|text| Value::from(text.to_owned())),
            wall_ms: 0,
            expires_ms: None,
        };
        let record = |key: &'static str, values: &[Option<&str>]| Quarantined {
            bucket: BucketId(1),
            key: Key::new(key).unwrap(),
            at_ms: 0,
            values: values.iter().copied().map(value).collect(),
            bytes: 10,
        };
        let quarantine = Quarantine {
            records: vec![
                (nodes[0].clone(), record("b", &[Some("milk"), None])),
                (nodes[0].clone(), record("a", &[None])),
                (nodes[1].clone(), record("b", &[Some("milk"), Some("eggs")])),
                (nodes[2].clone(), record("b", &[])),
            ],
            silent: Vec::new(),
            asked: 3,
        };
        let held = quarantine.by_key();
        assert_eq!(held.len(), 2);
        assert!(held[0].values.is_empty() && held[0].nodes.len() == 1, "only a deletion");
        let values: Vec<&[u8]> = held[1].values.iter().map(|held| held.value.as_bytes()).collect();
        assert_eq!(values, [&b"milk"[..], b"eggs"]);
        assert_eq!((held[1].nodes.len(), held[1].corrupt.len()), (2, 1));
        let wanted = RecordFilter { bucket: None, key: Some(Key::new("a").unwrap()) };
        assert_eq!(quarantine.of(&wanted).records.len(), 1);
    }
}
