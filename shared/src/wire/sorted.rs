//! Sets and maps as they are encoded: a list in byte order. Reads use it, because a tree costs far more than a lookup.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::client::Sibling;
use super::protocol::{Protocol, decode_first, encode_plain};
use super::types::{Collection, DataType};
use super::update::{Operation, Output};
use crate::key::Value;

/// The borrowed contents of a [`Collection`], which has the same encoding.
#[derive(Debug, Serialize, Deserialize)]
pub enum Sorted<T> {
    /// The members.
    Set(Vec<T>),
    /// The fields and their values.
    Map(Vec<(T, T)>),
}

impl<T> Sorted<T> {
    /// Its type.
    pub fn data_type(&self) -> DataType {
        match self {
            Self::Set(_) => DataType::Set,
            Self::Map(_) => DataType::Map,
        }
    }

    /// Builds the tree from a copy of each name and value.
    pub fn into_collection(self, copy: impl Fn(T) -> Value) -> Collection {
        match self {
            Self::Set(members) => Collection::Set(members.into_iter().map(copy).collect()),
            Self::Map(fields) => {
                Collection::Map(fields.into_iter().map(|(field, value)| (copy(field), copy(value))).collect())
            }
        }
    }
}

impl Sorted<&Value> {
    /// The value of its synthetic sibling.
    pub fn encode(&self) -> Value {
        Value(encode_plain(self))
    }
}

impl<'a> Sorted<&'a [u8]> {
    pub(super) fn decode(encoded: &'a Value) -> Option<Self> {
        let (sorted, rest) = decode_first(Protocol::FIRST, "collection", encoded.as_bytes()).ok()?;
        rest.is_empty().then_some(sorted)
    }
}

/// A copy does not keep the whole encoding in memory.
pub(super) fn copy(bytes: &[u8]) -> Value {
    Value(Bytes::copy_from_slice(bytes))
}

/// The result of a lookup, count or listing in the set or map that a read found. `None` for any other operation or contents.
pub fn look_up(siblings: &[Sibling], operation: &Operation) -> Option<Output> {
    let [sibling] = siblings else { return None };
    let decode = || Sorted::decode(sibling.value.as_ref()?);
    let count = |entries: usize| i64::try_from(entries).ok().map(Output::Integer);
    match (DataType::of_sibling(sibling)?, operation) {
        (DataType::Set, Operation::HasMembers(wanted)) if let Sorted::Set(members) = decode()? => {
            let flags = wanted.iter().map(|member| members.binary_search(&member.as_bytes()).is_ok());
            Some(Output::Flags(flags.collect()))
        }
        (DataType::Map, Operation::GetFields(wanted)) if let Sorted::Map(fields) = decode()? => {
            // A field that is asked for repeatedly is copied once.
            let mut copies = BTreeMap::new();
            let value_of = |name: &Value| {
                let at = fields.binary_search_by_key(&name.as_bytes(), |&(field, _)| field).ok()?;
                let (_, value) = fields.get(at)?;
                Some(copies.entry(at).or_insert_with(|| copy(value)).clone())
            };
            Some(Output::Values(wanted.iter().map(value_of).collect()))
        }
        (DataType::Set, Operation::CountMembers) if let Sorted::Set(members) = decode()? => {
            count(members.len())
        }
        (DataType::Map, Operation::CountFields) if let Sorted::Map(fields) = decode()? => count(fields.len()),
        (DataType::Set, Operation::Members) if let Sorted::Set(members) = decode()? => {
            Some(Output::Members(members.into_iter().map(copy).collect()))
        }
        (DataType::Map, Operation::Fields) if let Sorted::Map(fields) = decode()? => Some(Output::Fields(
            fields.into_iter().map(|(field, value)| (copy(field), copy(value))).collect(),
        )),
        _ => None,
    }
}
