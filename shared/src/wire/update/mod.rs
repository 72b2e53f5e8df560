//! Updates: a list of operations on one key. A majority of its owners decides a conditional update, and one node applies
//! a convergent one.

mod operation;
mod output;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::context::Context;
use crate::id::BucketId;
use crate::key::{Key, Value};
use crate::level::Durability;
use crate::wire::client::{Got, Sibling};
use crate::wire::protocol::InfoSince;
use crate::wire::types::{Collection, DataType};
pub use operation::{Expiry, Operation, SetCondition, TtlCondition};
pub use output::{OperationError, Output};

/// Maximum number of operations in one [`Update`].
pub const OPERATIONS_MAX: usize = 128;

/// Runs operations on one key atomically, if all preconditions hold. Never resend one whose outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub struct Update {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// If one is false, no operation runs.
    pub preconditions: Vec<Precondition>,
    /// Run in order. One that fails changes nothing, and the others still run, unless [`Self::is_all_or_nothing`].
    pub operations: Vec<Operation>,
    /// Requests [`Updated::contents`].
    pub returns_contents: bool,
    /// If one operation fails, none of them writes. The results still tell what each would have done.
    pub is_all_or_nothing: bool,
    /// Allows it to run without a majority, with these quorums. See [`Self::may_converge`].
    pub convergent: Option<Convergent>,
    /// Lets [plain writes](Operation::is_plain_write) be part of a convergent update. They are then atomic only while one
    /// node coordinates the key.
    pub allows_resets: bool,
    /// If an operation meets a limit of this store, none of them writes. See [`OperationError::is_limit`].
    pub aborts_at_limit: bool,
    /// A random number. An update that only [returns the contents](Self::returns_contents) then holds back the key's other
    /// writers briefly, until the next update with this number. That prevents starvation, but replaces no precondition.
    pub reservation: Option<u64>,
    /// With several sites, its preconditions need only hold in this one. They then serve a transaction that has no conditions.
    pub is_local: bool,
}

/// The quorums of a convergent update. Those that are not set are the bucket's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Convergent {
    /// The replicas to read first. Additions proceed with fewer, unless the update is strict.
    pub r: Option<u8>,
    /// The replicas that have to store the result.
    pub w: Option<u8>,
    /// Whether quorums are strict, so that fallback nodes do not count.
    pub strict: Option<bool>,
    /// The durability that a replica must reach before it acknowledges.
    pub durability: Option<Durability>,
    /// Its results must be exact, so a majority of the owners has to take part. A bucket with a lower R waives that.
    #[serde(with = "InfoSince::<8>")]
    pub needs_majority: bool,
}

impl Update {
    /// An update without preconditions.
    pub fn new(bucket: BucketId, key: Key, operations: Vec<Operation>) -> Self {
        Self {
            bucket,
            key,
            preconditions: Vec::new(),
            operations,
            returns_contents: false,
            is_all_or_nothing: false,
            convergent: None,
            allows_resets: false,
            aborts_at_limit: false,
            reservation: None,
            is_local: false,
        }
    }

    /// Adds a precondition.
    #[must_use]
    pub fn only_if(mut self, precondition: Precondition) -> Self {
        self.preconditions.push(precondition);
        self
    }

    /// Allows it to run without a majority, with the bucket's quorums.
    #[must_use]
    pub fn or_convergent(self) -> Self {
        Self { convergent: Some(Convergent::default()), ..self }
    }

    /// Whether it runs without consensus in a last-writer-wins bucket that is not linearizable. Elsewhere it never does.
    pub fn may_converge(&self) -> bool {
        self.convergent.is_some()
            && self.preconditions.is_empty()
            && self.may_write()
            && self.operations.iter().all(|operation| {
                operation.is_convergent() || (self.allows_resets && operation.is_plain_write())
            })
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
        if !has_value {
            return Self::of_dots([]);
        }
        Self::of_dots(siblings.iter().map(|sibling| [sibling.dot.actor, sibling.dot.counter]))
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

    /// The version that a convergent update reports. No key ever has it.
    pub fn unknown() -> Self {
        Self::of_dots([[0, 0]])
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
        if !is_valid {
            return Err(InvalidVersion);
        }
        u128::from_str_radix(digits, 16).map(Self).map_err(|_| InvalidVersion)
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
    /// The key's version afterwards, or [`Version::unknown`] after a convergent update.
    pub version: Version,
    /// Pass this to a plain put to replace that version. A convergent update returns none.
    pub context: Option<Context>,
    /// What the key holds, if that was requested and no operation ran.
    pub contents: Option<Contents>,
    /// The time from which TTLs counted, in Unix milliseconds.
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
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Contents {
    /// No value.
    #[default]
    Absent,
    /// One value or a counter, and when it expires, in Unix milliseconds.
    Value(Value, Option<u64>),
    /// This many siblings, with different values.
    Siblings(usize),
    /// A set or a map, and when it expires.
    Collection(Collection, Option<u64>),
}

impl Contents {
    /// Siblings with equal values count as one, which lives as long as any of them.
    pub fn of(siblings: &[Sibling]) -> Self {
        let longest = siblings.iter().max_by_key(|sibling| sibling.expires_ms.unwrap_or(u64::MAX));
        let Some(longest) = longest else { return Self::Absent };
        if siblings.len() > 1 && siblings.iter().any(|sibling| sibling.value != longest.value) {
            return Self::Siblings(siblings.len());
        }
        if DataType::of_sibling(longest).is_some_and(DataType::is_collection) {
            // An undecodable collection must not be mistaken for a string or a missing key.
            return Collection::of(longest)
                .map_or(Self::Siblings(1), |collection| Self::Collection(collection, longest.expires_ms));
        }
        longest.value.clone().map_or(Self::Absent, |value| Self::Value(value, longest.expires_ms))
    }

    /// Its type, with a counter as a string. `None`: the key is absent.
    pub fn data_type(&self) -> Option<DataType> {
        match self {
            Self::Absent => None,
            Self::Value(..) | Self::Siblings(_) => Some(DataType::String),
            Self::Collection(collection, _) => Some(collection.data_type()),
        }
    }

    /// When it expires, in Unix milliseconds.
    pub fn expires_ms(&self) -> Option<u64> {
        match self {
            Self::Value(_, expires_ms) | Self::Collection(_, expires_ms) => *expires_ms,
            Self::Absent | Self::Siblings(_) => None,
        }
    }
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
