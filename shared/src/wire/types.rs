//! Typed keys: counters, sets and maps, and how a read returns them.
//!
//! A read returns, in its [`Got`], the merged state of a typed key as one synthetic sibling, whose
//! dot names the type. A counter's value is its decimal sum, which every client can read. A collection's value is
//! encoded, and only goes to requests that set [`Options::reads_collections`](super::rpc::Options::reads_collections).
//! [`Contents::of`](super::update::Contents::of) decodes either.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::client::{Got, Sibling};
use super::protocol::encode_plain;
use super::sorted::{Sorted, copy};
use crate::key::Value;

/// By default, additions may grow a collection to this many members or fields. Merging is never limited.
pub const COLLECTION_ENTRIES_MAX: u64 = 4_096;

/// By default, additions may grow [`Collection::bytes`] to this size. A lower value limit of the bucket also applies.
pub const COLLECTION_BYTES_MAX: u64 = 256 << 10;

/// The highest entry limit of a bucket. Every update rewrites and replicates the whole collection.
pub const COLLECTION_ENTRIES_CEILING: u64 = 32_768;

/// The highest size limit of a bucket's collections.
pub const COLLECTION_BYTES_CEILING: u64 = 1 << 20;

/// How far additions may grow the sets and maps of a bucket. `None` is the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CollectionLimits {
    /// The number of members or fields.
    pub entries: Option<u64>,
    /// The total size of members, or of fields and values.
    pub bytes: Option<u64>,
}

impl CollectionLimits {
    /// The limits of a bucket that sets none.
    pub const DEFAULT: Self = Self::new(None, None);

    /// Creates limits.
    pub const fn new(entries: Option<u64>, bytes: Option<u64>) -> Self {
        Self { entries, bytes }
    }

    /// The entry limit in effect.
    pub fn entries_max(self) -> u64 {
        self.entries.unwrap_or(COLLECTION_ENTRIES_MAX)
    }

    /// The size limit in a bucket with this value limit.
    pub fn bytes_max(self, value_bytes_max: u64) -> u64 {
        self.bytes.unwrap_or(COLLECTION_BYTES_MAX).min(value_bytes_max)
    }
}

/// The type of a key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DataType {
    /// Any bytes.
    String,
    /// A decimal string to which nodes have added increments. Operations treat it like any other string.
    Counter,
    /// Fields with values. Within one field the later write wins.
    Map,
    /// Members. An addition wins over a concurrent removal.
    Set,
}

impl DataType {
    /// The type of a typed key that a read found. `None`: its siblings, if any, are plain versions.
    ///
    /// A typed key is a [`Self::String`] if only its TTL is convergent. A plain put of its value would reset it.
    pub fn of(got: &Got) -> Option<Self> {
        got.siblings.iter().find_map(Self::of_sibling)
    }

    /// The type that a synthetic sibling stands for.
    pub fn of_sibling(sibling: &Sibling) -> Option<Self> {
        Self::of_actor(sibling.dot.actor)
    }

    /// The type that the actor of a synthetic sibling names.
    pub fn of_actor(actor: u64) -> Option<Self> {
        [Self::String, Self::Counter, Self::Map, Self::Set].into_iter().find(|kind| kind.actor() == actor)
    }

    /// The actor in the dot of its synthetic sibling. The dot's counter is a hash of the state.
    pub fn actor(self) -> u64 {
        0xc4d7_0000 + self as u64
    }

    /// Whether it is a set or a map.
    pub fn is_collection(self) -> bool {
        matches!(self, Self::Map | Self::Set)
    }

    /// The lowercase name.
    pub fn name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Counter => "counter",
            Self::Map => "map",
            Self::Set => "set",
        }
    }
}

impl fmt::Display for DataType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The contents of a set or a map. A key never holds an empty one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Collection {
    /// The members.
    Set(BTreeSet<Value>),
    /// The fields and their values.
    Map(BTreeMap<Value, Value>),
}

impl Collection {
    /// The collection in a synthetic sibling.
    pub fn of(sibling: &Sibling) -> Option<Self> {
        DataType::of_sibling(sibling).filter(|kind| kind.is_collection())?;
        Self::decode(sibling.value.as_ref()?)
    }

    pub(super) fn decode(encoded: &Value) -> Option<Self> {
        Sorted::decode(encoded).map(|sorted| sorted.into_collection(copy))
    }

    /// The value of its synthetic sibling.
    pub fn encode(&self) -> Value {
        Value(encode_plain(self))
    }

    /// Its type.
    pub fn data_type(&self) -> DataType {
        match self {
            Self::Set(_) => DataType::Set,
            Self::Map(_) => DataType::Map,
        }
    }

    /// The number of members or fields.
    pub fn len(&self) -> usize {
        match self {
            Self::Set(members) => members.len(),
            Self::Map(fields) => fields.len(),
        }
    }

    /// Whether it has no member or field.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether it has this member or field.
    pub fn contains(&self, name: &Value) -> bool {
        match self {
            Self::Set(members) => members.contains(name),
            Self::Map(fields) => fields.contains_key(name),
        }
    }

    /// The total size of its members, or of its fields and their values.
    pub fn bytes(&self) -> usize {
        self.iter().map(|(name, value)| name.len() + value.map_or(0, Value::len)).sum()
    }

    /// Its members, or its fields with their values, in byte order.
    pub fn iter(&self) -> impl Iterator<Item = (&Value, Option<&Value>)> {
        let (members, fields) = match self {
            Self::Set(members) => (Some(members), None),
            Self::Map(fields) => (None, Some(fields)),
        };
        let members = members.into_iter().flatten().map(|member| (member, None));
        members.chain(fields.into_iter().flatten().map(|(field, value)| (field, Some(value))))
    }
}
