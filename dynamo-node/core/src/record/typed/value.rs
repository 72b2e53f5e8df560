//! What a reader finds in a typed record.

use std::collections::BTreeMap;

use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{self, ClockEntry};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::protocol::with_plain;
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::Contents;

use super::super::{Content, Record, Sibling};
use super::{Item, Typed};
use crate::record::update::number;
use crate::time::Timestamp;
use crate::version::{Actor, Dot};

impl Sibling {
    /// As clients get it.
    pub(crate) fn shown(&self, dot: ClockEntry) -> client::Sibling {
        client::Sibling {
            value: self.content.value().cloned(),
            dot,
            wall_ms: self.stamp.wall.0,
            expires_ms: self.expires.map(|expires| expires.0),
            policy: self.policy,
            circumstances: self.circumstances,
        }
    }
}

impl Record {
    /// The unexpired siblings, or the synthetic sibling of a typed key.
    pub(crate) fn shown(
        &self,
        wall: Timestamp,
        entry: impl Fn(Dot, Timestamp) -> ClockEntry,
    ) -> Vec<client::Sibling> {
        let record = self.at(wall);
        if let Some(synthetic) = record.synthetic_sibling(wall) {
            return vec![synthetic];
        }
        let live = record.siblings.iter().filter(|(_, sibling)| !sibling.is_expired(wall));
        let mut siblings: Vec<_> =
            live.map(|(&dot, sibling)| sibling.shown(entry(dot, sibling.stamp.wall))).collect();
        // Users refer to siblings by number, so a new one goes last.
        siblings.sort_by_key(|sibling| (sibling.wall_ms, sibling.dot.actor, sibling.dot.counter));
        siblings
    }

    /// What operations see. Deadlines up to `wall` must have been applied.
    pub(crate) fn contents(&self, wall: Timestamp) -> Contents {
        self.typed_contents(wall).map_or_else(|| self.base(wall), |(_, contents)| contents)
    }

    /// The one sibling that stands for a typed key in a read. `None`: the plain siblings are all there is to show.
    ///
    /// Deadlines up to `wall` must have been applied.
    pub(crate) fn synthetic_sibling(&self, wall: Timestamp) -> Option<client::Sibling> {
        let (data_type, contents) = self.typed_contents(wall)?;
        let changed = self.typed.as_ref()?.changed;
        let expires_ms = contents.expires_ms();
        let value = match contents {
            Contents::Value(value, _) => value,
            Contents::Collection(collection, _) => collection.encode(),
            _ => return None,
        };
        // The clock would also change when its entries are retired. That of consensus never is, and never repeats.
        let mut state = blake3::Hasher::new();
        with_plain(&(changed, expires_ms, self.clock.get(Actor::CONSENSUS)), |bytes| _ = state.update(bytes));
        let hash = state.update(value.as_bytes()).finalize();
        let counter = u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"));
        Some(client::Sibling {
            value: Some(value),
            dot: ClockEntry { actor: data_type.actor(), node: None, counter, wall_ms: changed.wall.0 },
            wall_ms: changed.wall.0,
            expires_ms,
            policy: ConflictPolicy::Lww,
            circumstances: Circumstances::default(),
        })
    }

    /// `None` if the typed part does not affect what the key holds.
    pub(crate) fn typed_contents(&self, wall: Timestamp) -> Option<(DataType, Contents)> {
        let typed = self.active_typed()?;
        let expires_ms = self.expires().map(|at| at.0);
        let counter = |base: i64| {
            let sum = typed.count(base)?;
            Some((DataType::Counter, Contents::Value(sum.to_string().into(), expires_ms)))
        };
        match self.base(wall) {
            Contents::Absent => counter(0).or_else(|| {
                let collection = typed.collection()?;
                Some((collection.data_type(), Contents::Collection(collection, expires_ms)))
            }),
            Contents::Value(value, _) => number::integer(value.as_bytes())
                .ok()
                .and_then(counter)
                .or_else(|| typed.ttl.map(|_| (DataType::String, Contents::Value(value, expires_ms)))),
            _ => None,
        }
    }

    /// Siblings with equal values count as one.
    fn base(&self, wall: Timestamp) -> Contents {
        let is_overridden = self.is_base_overridden();
        let live = || self.siblings.values().filter(|sibling| is_overridden || !sibling.is_expired(wall));
        match live().next().map(|first| &first.content) {
            Some(first) if live().any(|sibling| sibling.content != *first) => {
                Contents::Siblings(live().count())
            }
            Some(Content::Value(value)) => Contents::Value(value.clone(), self.expires().map(|at| at.0)),
            Some(Content::Tombstone) | None => Contents::Absent,
        }
    }
}

impl Typed {
    fn collection(&self) -> Option<Collection> {
        let of_name =
            self.entries.chunk_by(|one, next| one.id().0 == next.id().0 && one.id().1 == next.id().1);
        let winners =
            of_name.filter_map(|entries| entries.iter().max_by_key(|entry| (entry.stamp, entry.dot)));
        let items = winners.map(|entry| &entry.item);
        Some(match self.entries.first()?.item {
            Item::Total(_) => return None,
            Item::Field(..) => Collection::Map(items.map_while(field).collect::<BTreeMap<_, _>>()),
            Item::Member(_) => Collection::Set(items.filter_map(Item::name).cloned().collect()),
        })
    }
}

fn field(item: &Item) -> Option<(Value, Value)> {
    if let Item::Field(field, value) = item { Some((field.clone(), value.clone())) } else { None }
}
