//! A command as operations on single keys, and their results as replies. Direct commands, transactions and scripts share it.

use bytes::Bytes;
use dynamo_core::record::update::Draft;
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::key::Key;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::{Operation, OperationError, Output};

use super::codec::{Error, OK, Outcome, Reply};
use super::collections::{Algebra, View};
use super::database::siblings;
use super::expiry::Unit;

/// Parses the arguments for one key, starting with that key.
pub(super) type Parse = fn(&[Bytes]) -> Result<Call, Error>;

/// The operation that a command performs on one key, and its reply format.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) operation: Operation,
    pub(super) format: Format,
}

/// How a result becomes a reply.
#[derive(Debug, Clone)]
pub(super) enum Format {
    /// A flag is 1 or 0.
    Plain,
    /// Like `Plain`, for a result that the client does not get.
    Internal,
    /// A flag is OK or nil.
    Status,
    /// The reply to TYPE.
    Type,
    /// A key of another type is nil, as in MGET.
    StringOrNil,
    /// The reply to TTL and its variants.
    Time(Unit),
    Collection(View),
}

/// How the replies for a command's keys become one.
#[derive(Debug, Clone, Copy)]
pub(super) enum Combine {
    Last,
    Array,
    Sum,
    Sets(Algebra),
}

impl From<Operation> for Call {
    fn from(operation: Operation) -> Self {
        Self { operation, format: Format::Plain }
    }
}

impl Call {
    /// Whether the client relies on the reply to be exact, as for an identifier or a one-time code.
    pub(super) fn needs_majority(&self) -> bool {
        matches!(self.operation, Operation::Increment(_) | Operation::Delete)
            && !matches!(self.format, Format::Internal)
    }

    /// The bucket and the key are for error messages.
    pub(super) fn apply(&self, bucket: &Name, key: &Key, draft: &mut Draft) -> Outcome {
        self.reply(bucket, key, draft.apply(&self.operation), draft.now_ms())
    }

    pub(super) fn reply(
        &self,
        bucket: &Name,
        key: &Key,
        result: Result<Output, OperationError>,
        now_ms: u64,
    ) -> Outcome {
        let output = match (result, &self.format) {
            (Err(OperationError::WrongType(_)), Format::StringOrNil) => Output::Absent,
            (result, _) => result.map_err(|error| explain(error, bucket, key))?,
        };
        Ok(match (output, &self.format) {
            (output, Format::Collection(view)) => return view.reply(output),
            (Output::Expires(at_ms), Format::Time(unit)) => {
                Reply::Integer(at_ms.map_or(-1, |at_ms| unit.convert(at_ms, now_ms)))
            }
            (Output::Absent, Format::Time(_)) => Reply::Integer(-2),
            (Output::Type(data_type), _) => Reply::Status(type_name(data_type)),
            (Output::Absent, Format::Type) => Reply::Status("none"),
            (Output::Flag(true), Format::Status) => OK,
            (Output::Flag(flag), Format::Plain | Format::Internal) => Reply::Integer(flag.into()),
            (Output::Integer(number), _) => Reply::Integer(number),
            (Output::Value(value), _) => Reply::Bulk(value.0),
            _ => Reply::Null,
        })
    }
}

/// The Redis name of a data type.
pub(super) fn type_name(data_type: DataType) -> &'static str {
    match data_type {
        DataType::Set => "set",
        DataType::Map => "hash",
        _ => "string",
    }
}

pub(super) fn explain(error: OperationError, bucket: &Name, key: &Key) -> Error {
    match error {
        OperationError::Siblings(count) => siblings(key, count),
        OperationError::TooLong { bytes, max } => Failure::ValueTooLong { bytes, max }.into(),
        OperationError::WrongType(_) => Error::wrong_type(),
        OperationError::TooManyEntries { .. } | OperationError::CollectionTooLarge { .. } => {
            Error::new(format_args!(
                "{error}; the command wrote nothing: remove entries from {key}, spread them over several keys, or raise the limit of bucket {bucket}"
            )).tagged(error.kind())
        }
        OperationError::BucketKeepsSiblings => Error::new(format_args!(
            "bucket {bucket} keeps siblings, so it cannot hold sets or hashes; the command wrote nothing: select another \
             database, whose bucket is last-writer-wins"
        )).tagged(error.kind()),
        error => Error::new(error).with_code(error.kind()),
    }
}

impl Combine {
    pub(super) fn of(self, outcomes: impl Iterator<Item = Outcome>) -> Outcome {
        // Consumes all of them, even after an error.
        let mut replies = outcomes.collect::<Vec<_>>().into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(match self {
            Self::Last => replies.pop().unwrap_or(Reply::Null),
            Self::Array => Reply::Array(replies),
            Self::Sets(algebra) => algebra.of(replies),
            Self::Sum => Reply::number(replies.iter().filter(|reply| **reply == Reply::Integer(1)).count()),
        })
    }
}
