//! The results of operations.

use serde::{Deserialize, Serialize};

use crate::error::ErrorCode;
use crate::key::Value;
use crate::wire::types::DataType;

/// What an [`Operation`](super::Operation) returns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Output {
    /// The key had no value to return.
    Absent,
    /// A boolean result.
    Flag(bool),
    /// A sum or a length.
    Integer(i64),
    /// A value, or a part of it.
    Value(Value),
    /// When the value expires, in Unix milliseconds.
    Expires(Option<u64>),
    /// The type of the key.
    Type(DataType),
    /// Members of a set.
    Members(Vec<Value>),
    /// Whether each requested value is a member.
    Flags(Vec<bool>),
    /// The fields of a map, with their values.
    Fields(Vec<(Value, Value)>),
    /// The value of each field that was asked for.
    Values(Vec<Option<Value>>),
}

impl Output {
    /// The total size of the values that it carries.
    pub fn value_bytes(&self) -> usize {
        match self {
            Self::Value(value) => value.len(),
            Self::Members(members) => members.iter().map(|member| member.len() + 1).sum(),
            Self::Fields(fields) => fields.iter().map(|(field, value)| field.len() + value.len() + 2).sum(),
            Self::Values(values) => values.iter().flatten().map(Value::len).sum(),
            _ => 0,
        }
    }
}

/// Why an [`Operation`](super::Operation) changed nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum OperationError {
    /// The operation needs a single value, but the key has this many siblings.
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
    /// The key has this type, and the operation is for another.
    #[error("the key holds a {0}")]
    WrongType(DataType),
    /// The field is not a decimal 64-bit integer.
    #[error("hash value is not an integer")]
    FieldNotAnInteger,
    /// The field is not a number.
    #[error("hash value is not a float")]
    FieldNotAFloat,
    /// The collection would have too many members or fields.
    #[error("the collection would have {entries} entries; the limit is {max}")]
    TooManyEntries {
        /// The number that it would have.
        entries: u64,
        /// The limit.
        max: u64,
    },
    /// The collection would be too large.
    #[error("the collection would be {bytes} bytes; the limit is {max}")]
    CollectionTooLarge {
        /// The size that it would have.
        bytes: u64,
        /// The limit.
        max: u64,
    },
    /// The bucket keeps siblings, and a put without a context could not be kept beside a collection.
    #[error("sets and maps need a last-writer-wins or linearizable bucket, and this bucket keeps siblings")]
    BucketKeepsSiblings,
}

impl OperationError {
    /// Whether the operation is valid, but its result is more than the bucket can hold.
    pub fn is_limit(self) -> bool {
        matches!(
            self,
            Self::TooLong { .. }
                | Self::TooManyEntries { .. }
                | Self::CollectionTooLarge { .. }
                | Self::BucketKeepsSiblings
        )
    }

    /// A stable name for scripts and for `explain`.
    pub fn code(self) -> &'static str {
        self.kind().as_str()
    }

    /// The cause.
    pub fn kind(self) -> ErrorCode {
        match self {
            Self::Siblings(_) => ErrorCode::Siblings,
            Self::NotAnInteger | Self::NotAFloat | Self::FieldNotAnInteger | Self::FieldNotAFloat => {
                ErrorCode::NotAnInteger
            }
            Self::Overflow | Self::NotFinite => ErrorCode::Overflow,
            Self::TooLong { .. } => ErrorCode::ValueTooLong,
            Self::Unsupported => ErrorCode::Refused,
            Self::WrongType(_) => ErrorCode::WrongType,
            Self::TooManyEntries { .. } | Self::CollectionTooLarge { .. } => ErrorCode::CollectionTooLarge,
            Self::BucketKeepsSiblings => ErrorCode::BucketKeepsSiblings,
        }
    }
}
