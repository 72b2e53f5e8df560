//! Conditional writes: an atomic read-modify-write of one key, decided by a majority of its owners.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::context::Context;
use crate::id::BucketId;
use crate::key::{Key, Value};
use crate::wire::client::{Got, Sibling};

/// The most operations in one [`Update`].
pub const OPERATIONS_MAX: usize = 128;

/// Runs operations on one key atomically, if all preconditions hold. Never resend one whose outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Update {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// If one is false, no operation runs.
    pub preconditions: Vec<Precondition>,
    /// Run in order. One that fails changes nothing, and the others still run.
    pub operations: Vec<Operation>,
    /// Requests [`Updated::contents`].
    pub returns_contents: bool,
}

impl Update {
    /// An update without preconditions.
    pub fn new(bucket: BucketId, key: Key, operations: Vec<Operation>) -> Self {
        Self { bucket, key, preconditions: Vec::new(), operations, returns_contents: false }
    }

    /// Adds a precondition.
    #[must_use]
    pub fn only_if(mut self, precondition: Precondition) -> Self {
        self.preconditions.push(precondition);
        self
    }

    /// Whether any operation can change the key.
    pub fn may_write(&self) -> bool {
        self.operations.iter().any(Operation::may_write)
    }

    /// The total size of the values that it carries.
    pub fn value_bytes(&self) -> usize {
        self.operations.iter().map(Operation::value_bytes).sum()
    }
}

/// Identifies the whole set of a key's siblings. It is the same on every node, and its text is the HTTP ETag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Version(u128);

impl Version {
    /// The version that a read found.
    pub fn of(got: &Got) -> Self {
        Self::of_siblings(&got.siblings)
    }

    /// The version of these unexpired siblings, in the order of [`Got::siblings`].
    pub fn of_siblings(siblings: &[Sibling]) -> Self {
        let has_value = siblings.iter().any(|sibling| sibling.value.is_some());
        let dots = siblings.iter().map(|sibling| [sibling.dot.actor, sibling.dot.counter]);
        Self::of_dots(dots.filter(|_| has_value))
    }

    /// The version of siblings with these actors and counters, at least one of which has a value.
    pub fn of_dots(dots: impl IntoIterator<Item = [u64; 2]>) -> Self {
        let bytes: Vec<u8> = dots.into_iter().flatten().flat_map(u64::to_be_bytes).collect();
        Self(xxh3_128(&bytes))
    }

    /// The version of every missing, deleted or expired key.
    pub fn absent() -> Self {
        Self::of_dots([])
    }

    /// Whether the key has no value.
    pub fn is_absent(self) -> bool {
        self == Self::absent()
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Text that is not a [`Version`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a version is 32 hexadecimal digits")]
#[non_exhaustive]
pub struct InvalidVersion;

impl FromStr for Version {
    type Err = InvalidVersion;

    /// Also accepts the quotes of an ETag.
    fn from_str(text: &str) -> Result<Self, InvalidVersion> {
        let digits = text.trim_matches('"');
        let is_valid = digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        u128::from_str_radix(digits, 16).ok().filter(|_| is_valid).map(Self).ok_or(InvalidVersion)
    }
}

/// A condition on a whole [`Update`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Precondition {
    /// The key has no value: `If-None-Match: *`.
    Absent,
    /// The key has a value: `If-Match: *`.
    Present,
    /// The key has one of these versions: `If-Match`.
    OneOf(Vec<Version>),
    /// The key has none of these versions: `If-None-Match`.
    NoneOf(Vec<Version>),
}

impl Precondition {
    /// Whether it holds for a key of this version.
    pub fn holds(&self, version: Version) -> bool {
        match self {
            Self::Absent => version.is_absent(),
            Self::Present => !version.is_absent(),
            Self::OneOf(versions) => versions.contains(&version),
            Self::NoneOf(versions) => !versions.contains(&version),
        }
    }
}

impl From<Version> for Precondition {
    fn from(version: Version) -> Self {
        Self::OneOf(vec![version])
    }
}

/// One step of an [`Update`]. Those that edit a value keep its TTL, and treat a missing key as empty or zero.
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
    /// Returns [`Output::Expires`].
    GetExpiry,
    /// Replaces all siblings. Returns true.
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
}

impl Operation {
    /// Returns the value and deletes it.
    pub const TAKE: Self = Self::GetAndExpire(Expiry::At(0));

    /// Whether it can change the key.
    pub fn may_write(&self) -> bool {
        !matches!(self, Self::Get | Self::Exists | Self::Length | Self::GetRange(..) | Self::GetExpiry)
    }

    /// Whether it can make the key larger.
    pub fn may_grow(&self) -> bool {
        self.may_write() && !matches!(self, Self::Delete | Self::Expire(..) | Self::GetAndExpire(_))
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
        let compared = match self {
            Self::Set { condition: SetCondition::Equals(value), .. } => value.len(),
            _ => 0,
        };
        compared + self.value().map_or(0, Value::len)
    }
}

/// When [`Operation::Set`] writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SetCondition {
    /// No option.
    Always,
    /// NX.
    Absent,
    /// XX.
    Present,
    /// IFEQ.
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
    /// Never.
    Never,
    /// After so many milliseconds.
    After(u64),
    /// At this time, in milliseconds since 1970.
    At(u64),
}

impl Expiry {
    /// The equivalent of [`Put::time_to_live_ms`](super::client::Put::time_to_live_ms).
    pub fn from_time_to_live_ms(time_to_live_ms: Option<u64>) -> Self {
        match time_to_live_ms {
            None => Self::BucketDefault,
            Some(0) => Self::Never,
            Some(ms) => Self::After(ms),
        }
    }

    /// The time that it names, ignoring the bucket's TTL.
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
    /// No option.
    Always,
    /// NX.
    HasNoTtl,
    /// XX.
    HasTtl,
    /// GT.
    Later,
    /// LT.
    Earlier,
    /// LT XX.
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

/// The result of an [`Update`] that was decided.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Updated {
    /// Whether the preconditions held.
    pub is_applied: bool,
    /// Whether the key was changed.
    pub is_written: bool,
    /// One for each operation; none if a precondition was false.
    pub results: Vec<Result<Output, OperationError>>,
    /// The key's version afterwards.
    pub version: Version,
    /// Pass this to a plain put to replace that version.
    pub context: Option<Context>,
    /// What the key holds, if that was requested and no operation ran.
    pub contents: Option<Contents>,
    /// The time from which TTLs counted, in milliseconds since 1970.
    pub now_ms: u64,
}

impl Updated {
    /// A result without any operation.
    pub fn new(is_applied: bool, version: Version, now_ms: u64) -> Self {
        Self {
            is_applied,
            is_written: false,
            results: Vec::new(),
            version,
            context: None,
            contents: None,
            now_ms,
        }
    }
}

/// What a key holds, as operations see it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Contents {
    /// No value.
    Absent,
    /// One value, and when it expires, in milliseconds since 1970.
    Value(Value, Option<u64>),
    /// So many siblings that differ.
    Siblings(usize),
}

impl Contents {
    /// Siblings with equal values count as one, which lives as long as any of them.
    pub fn of(siblings: &[Sibling]) -> Self {
        let longest = siblings.iter().max_by_key(|sibling| sibling.expires_ms.unwrap_or(u64::MAX));
        let Some(longest) = longest else { return Self::Absent };
        if siblings.len() > 1 && siblings.iter().any(|sibling| sibling.value != longest.value) {
            return Self::Siblings(siblings.len());
        }
        longest.value.clone().map_or(Self::Absent, |value| Self::Value(value, longest.expires_ms))
    }
}

/// What an [`Operation`] returns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Output {
    /// The key had no value to return.
    Absent,
    /// Yes or no.
    Flag(bool),
    /// A sum or a length.
    Integer(i64),
    /// A value, or a part of it.
    Value(Value),
    /// When the value expires, in milliseconds since 1970.
    Expires(Option<u64>),
}

/// Why an [`Operation`] changed nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum OperationError {
    /// It needs one value, and the key has so many siblings.
    #[error("the key has {0} concurrent values")]
    Siblings(usize),
    /// The value is not a decimal 64-bit integer.
    #[error("value is not an integer or out of range")]
    NotAnInteger,
    /// The sum does not fit into 64 bits.
    #[error("increment or decrement would overflow")]
    Overflow,
    /// The value or the increment is not a number.
    #[error("value is not a valid float")]
    NotAFloat,
    /// The sum is not a finite number.
    #[error("increment would produce NaN or Infinity")]
    NotFinite,
    /// The result would exceed the bucket's limit.
    #[error("the value would be {bytes} bytes; the limit is {max}")]
    TooLong {
        /// The size of the result.
        bytes: u64,
        /// The limit.
        max: u64,
    },
    /// The node does not implement the operation.
    #[error("the operation is not supported")]
    Unsupported,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_parsed_from_its_text_or_etag() {
        assert_eq!(Version::absent().to_string(), "99aa06d3014798d86001c324468d497f");
        for version in (0..200).map(|counter| Version::of_dots([[7, counter]])) {
            assert_eq!(version.to_string().parse(), Ok(version));
            assert_eq!(format!("\"{version}\"").parse(), Ok(version));
            assert_eq!(format!("+{}", &version.to_string()[1..]).parse::<Version>(), Err(InvalidVersion));
        }
    }
}
