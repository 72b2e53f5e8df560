//! The operations of an update, and their options.

use serde::{Deserialize, Serialize};

use crate::key::Value;
use crate::wire::types::Collection;

/// The maximum encoding overhead of one member or field.
const ELEMENT_BYTES: usize = 4;

/// One step of an [`Update`](super::Update). Those that edit a value keep its TTL, and treat a missing key as empty or zero.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Operation {
    /// Returns the value.
    Get,
    /// Returns whether there is a value.
    Exists,
    /// Returns the length of the value.
    Length,
    /// Returns the bytes from the first to the last offset. Negative offsets count from the end.
    GetRange(i64, i64),
    /// Returns [`Output::Expires`](super::Output::Expires), for any type.
    GetExpiry,
    /// Replaces all siblings, or any type. Returns true.
    Put(Value, Expiry),
    /// Deletes all siblings. Returns whether there was a value.
    Delete,
    /// Redis's SET. Unlike [`Self::Put`], it fails on siblings that differ. Returns whether it wrote.
    Set {
        /// The new value.
        value: Value,
        /// `None` keeps the TTL.
        expiry: Option<Expiry>,
        /// When to write.
        condition: SetCondition,
        /// Returns the previous value instead.
        returns_old: bool,
    },
    /// Changes the TTL; a time in the past deletes. Returns whether it did.
    Expire(Expiry, TtlCondition),
    /// Returns the value and changes its TTL; a time in the past deletes.
    GetAndExpire(Expiry),
    /// Adds to a decimal 64-bit integer. Returns the sum.
    Increment(i64),
    /// Adds this decimal number. Returns the sum as a value.
    IncrementFloat(Value),
    /// Appends bytes. Returns the new length.
    Append(Value),
    /// Overwrites bytes from an offset, padding with zeros. Returns the new length.
    SetRange(u64, Value),
    /// Returns the type. A counter is a string.
    Type,
    /// Replaces whatever the key holds; an empty collection deletes. Returns true. Within the value limit, it may be eight
    /// times as large as additions allow, so that a collection which grew by merging can be restored.
    Replace(Collection, Expiry),
    /// Adds members to a set. Returns how many were new.
    AddMembers(Vec<Value>),
    /// Removes members from a set. Returns how many it had.
    RemoveMembers(Vec<Value>),
    /// Removes and returns up to `count` random members.
    PopMembers {
        /// Maximum number of members to remove.
        count: u64,
        /// The seed for the random choice.
        seed: u64,
    },
    /// Returns the members of a set, in byte order.
    Members,
    /// Returns for each value whether it is a member.
    HasMembers(Vec<Value>),
    /// Returns the number of members.
    CountMembers,
    /// Sets fields of a map. Returns how many were new.
    SetFields(Vec<(Value, Value)>),
    /// Sets a field unless it exists. Returns whether it did.
    SetFieldIfAbsent(Value, Value),
    /// Removes fields from a map. Returns how many it had.
    RemoveFields(Vec<Value>),
    /// Adds to a field that is a decimal 64-bit integer. Returns the sum.
    IncrementField(Value, i64),
    /// Adds this decimal number to a field. Returns the sum as a value.
    IncrementFieldFloat(Value, Value),
    /// Returns the fields of a map with their values, in byte order.
    Fields,
    /// Returns the value of each of these fields.
    GetFields(Vec<Value>),
    /// Returns the number of fields.
    CountFields,
}

impl Operation {
    /// Returns the value and deletes it.
    pub const TAKE: Self = Self::GetAndExpire(Expiry::At(0));

    /// Whether it can change the key.
    pub fn may_write(&self) -> bool {
        !matches!(
            self,
            Self::Get
                | Self::Exists
                | Self::Length
                | Self::GetRange(..)
                | Self::GetExpiry
                | Self::Type
                | Self::Members
                | Self::HasMembers(_)
                | Self::CountMembers
                | Self::Fields
                | Self::GetFields(_)
                | Self::CountFields
        )
    }

    /// Whether it can be part of a convergent update. The others depend on what the key holds, and need consensus.
    pub fn is_convergent(&self) -> bool {
        !self.may_write() || self.is_addition() || self.is_removal() || matches!(self, Self::Expire(..))
    }

    /// Whether it is an unconditional SET, a DEL or a GETEX, which stay available without a majority.
    pub fn is_plain_write(&self) -> bool {
        match self {
            Self::Set { condition: SetCondition::Always, returns_old: false, .. } | Self::Delete => true,
            Self::GetAndExpire(_) => *self != Self::TAKE,
            _ => false,
        }
    }

    /// Whether it is a convergent write that is correct whatever its coordinator has read.
    pub fn is_addition(&self) -> bool {
        matches!(self, Self::Increment(_) | Self::AddMembers(_) | Self::SetFields(_))
    }

    /// Whether it is a convergent write that removes only what its coordinator has read.
    pub fn is_removal(&self) -> bool {
        matches!(self, Self::RemoveMembers(_) | Self::RemoveFields(_))
    }

    /// Whether it can make the key larger.
    pub fn may_grow(&self) -> bool {
        self.may_write()
            && !self.is_removal()
            && !matches!(
                self,
                Self::Delete | Self::Expire(..) | Self::GetAndExpire(_) | Self::PopMembers { .. }
            )
    }

    /// The bytes that it stores or adds.
    pub fn value(&self) -> Option<&Value> {
        match self {
            Self::Put(value, _)
            | Self::Set { value, .. }
            | Self::IncrementFloat(value)
            | Self::Append(value)
            | Self::SetRange(_, value) => Some(value),
            _ => None,
        }
    }

    /// The total size of the values that it carries.
    pub fn value_bytes(&self) -> usize {
        let size = |name: &Value| name.len() + ELEMENT_BYTES;
        let others = match self {
            Self::Set { condition: SetCondition::Equals(value), .. } => value.len(),
            Self::Replace(collection, _) => collection.bytes() + collection.len() * ELEMENT_BYTES,
            Self::AddMembers(names)
            | Self::RemoveMembers(names)
            | Self::HasMembers(names)
            | Self::RemoveFields(names)
            | Self::GetFields(names) => names.iter().map(size).sum(),
            Self::SetFields(fields) => fields.iter().map(|(field, value)| size(field) + value.len()).sum(),
            Self::SetFieldIfAbsent(field, value) | Self::IncrementFieldFloat(field, value) => {
                size(field) + value.len()
            }
            Self::IncrementField(field, _) => size(field),
            _ => 0,
        };
        others + self.value().map_or(0, Value::len)
    }
}

/// When [`Operation::Set`] writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SetCondition {
    /// Write unconditionally.
    Always,
    /// Only if the key has no value (NX).
    Absent,
    /// Only if the key has a value (XX).
    Present,
    /// Only if the key has this value (IFEQ).
    Equals(Value),
}

impl SetCondition {
    /// Whether it holds for a key with this value.
    pub fn holds(&self, old: Option<&Value>) -> bool {
        match self {
            Self::Always => true,
            Self::Absent => old.is_none(),
            Self::Present => old.is_some(),
            Self::Equals(value) => old == Some(value),
        }
    }
}

/// When a value expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Expiry {
    /// After the bucket's TTL, if it has one.
    BucketDefault,
    /// The value does not expire.
    Never,
    /// After this many milliseconds.
    After(u64),
    /// At this time, in Unix milliseconds.
    At(u64),
}

impl Expiry {
    /// The equivalent of [`Put::time_to_live_ms`](crate::wire::client::Put::time_to_live_ms).
    pub fn from_time_to_live_ms(time_to_live_ms: Option<u64>) -> Self {
        match time_to_live_ms {
            None => Self::BucketDefault,
            Some(0) => Self::Never,
            Some(ms) => Self::After(ms),
        }
    }

    /// The absolute expiry time, ignoring the bucket's TTL.
    pub fn at_ms(self, now_ms: u64) -> Option<u64> {
        match self {
            Self::BucketDefault | Self::Never => None,
            Self::After(ms) => Some(now_ms.saturating_add(ms)),
            Self::At(at_ms) => Some(at_ms),
        }
    }
}

/// When a TTL is changed: the options of Redis's EXPIRE.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TtlCondition {
    /// Change it unconditionally.
    Always,
    /// Only if the key has no TTL (NX).
    HasNoTtl,
    /// Only if the key has a TTL (XX).
    HasTtl,
    /// Only if the new expiry is later (GT).
    Later,
    /// Only if the new expiry is earlier (LT).
    Earlier,
    /// Only if the key has a TTL and the new expiry is earlier (LT XX).
    HasTtlAndEarlier,
}

impl TtlCondition {
    /// Whether it allows a change between these expiry times.
    pub fn holds(self, old: Option<u64>, new: Option<u64>) -> bool {
        let order = new.unwrap_or(u64::MAX).cmp(&old.unwrap_or(u64::MAX));
        match self {
            Self::Always => true,
            Self::HasNoTtl => old.is_none(),
            Self::HasTtl => old.is_some(),
            Self::Later => order.is_gt(),
            Self::Earlier => order.is_lt(),
            Self::HasTtlAndEarlier => old.is_some() && order.is_lt(),
        }
    }
}
