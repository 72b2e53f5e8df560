//! What a reader finds in a typed record.

use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{self, ClockEntry};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::protocol::with_plain;
use dynamo_types::wire::sorted::Sorted;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::Contents;

use super::super::{Content, Record, Sibling};
use super::{Item, Typed};
use crate::record::update::number;
use crate::time::Timestamp;
use crate::version::{Actor, Dot};

/// What a typed key holds.
enum TypedValue<'a> {
    Bytes(DataType, Value),
    Collection(Sorted<&'a Value>),
}

impl TypedValue<'_> {
    fn data_type(&self) -> DataType {
        match self {
            Self::Bytes(data_type, _) => *data_type,
            Self::Collection(sorted) => sorted.data_type(),
        }
    }
}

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
        match self.typed_value(wall) {
            Some(TypedValue::Bytes(_, value)) => Contents::Value(value, self.expires_ms()),
            Some(TypedValue::Collection(sorted)) => {
                Contents::Collection(sorted.into_collection(Value::clone), self.expires_ms())
            }
            None => self.base(wall),
        }
    }

    /// The one sibling that stands for a typed key in a read. `None`: the plain siblings are all there is to show.
    ///
    /// Deadlines up to `wall` must have been applied.
    pub(crate) fn synthetic_sibling(&self, wall: Timestamp) -> Option<client::Sibling> {
        let typed_value = self.typed_value(wall)?;
        let data_type = typed_value.data_type();
        let changed = self.typed.as_ref()?.changed;
        let expires_ms = self.expires_ms();
        let value = match typed_value {
            TypedValue::Bytes(_, value) => value,
            TypedValue::Collection(sorted) => sorted.encode(),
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
    pub(crate) fn data_type(&self, wall: Timestamp) -> Option<DataType> {
        self.typed_value(wall).as_ref().map(TypedValue::data_type)
    }

    fn typed_value(&self, wall: Timestamp) -> Option<TypedValue<'_>> {
        let typed = self.active_typed()?;
        let counter =
            |base: i64| Some(TypedValue::Bytes(DataType::Counter, typed.count(base)?.to_string().into()));
        match self.base(wall) {
            Contents::Absent => counter(0).or_else(|| typed.collection().map(TypedValue::Collection)),
            Contents::Value(value, _) => number::integer(value.as_bytes())
                .ok()
                .and_then(counter)
                .or_else(|| typed.ttl.map(|_| TypedValue::Bytes(DataType::String, value))),
            _ => None,
        }
    }

    fn expires_ms(&self) -> Option<u64> {
        self.expires().map(|at| at.0)
    }

    /// Siblings with equal values count as one.
    fn base(&self, wall: Timestamp) -> Contents {
        let is_overridden = self.is_base_overridden();
        let live = || self.siblings.values().filter(|sibling| is_overridden || !sibling.is_expired(wall));
        match live().next().map(|first| &first.content) {
            Some(first) if live().any(|sibling| sibling.content != *first) => {
                Contents::Siblings(live().count())
            }
            Some(Content::Value(value)) => Contents::Value(value.clone(), self.expires_ms()),
            Some(Content::Tombstone) | None => Contents::Absent,
        }
    }
}

impl Typed {
    fn collection(&self) -> Option<Sorted<&Value>> {
        let of_name =
            self.entries.chunk_by(|one, next| one.id().0 == next.id().0 && one.id().1 == next.id().1);
        let winners =
            of_name.filter_map(|entries| entries.iter().max_by_key(|entry| (entry.stamp, entry.dot)));
        let items = winners.map(|entry| &entry.item);
        Some(match self.entries.first()?.item {
            Item::Total(_) => return None,
            Item::Field(..) => Sorted::Map(items.map_while(field).collect()),
            Item::Member(_) => Sorted::Set(items.filter_map(Item::name).collect()),
        })
    }
}

fn field(item: &Item) -> Option<(&Value, &Value)> {
    if let Item::Field(field, value) = item { Some((field, value)) } else { None }
}
