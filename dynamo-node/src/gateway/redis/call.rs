//! A command as operations on single keys, and their results as replies. Direct commands, transactions and scripts share it.

use bytes::Bytes;
use dynamo_core::update::Draft;
use shared::error::Failure;
use shared::key::Key;
use shared::wire::update::{Operation, OperationError, Output};

use super::codec::{Error, OK, Outcome, Reply};
use super::database::siblings;
use super::expiry::Unit;

/// Parses the arguments for one key, starting with that key.
pub(super) type Parse = fn(&[Bytes]) -> Result<Call, Error>;

/// What a command does to one key.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) operation: Operation,
    pub(super) format: Format,
}

/// How a result becomes a reply.
#[derive(Debug, Clone, Copy)]
pub(super) enum Format {
    /// A flag is 1 or 0.
    Plain,
    /// A flag is OK or nil.
    Status,
    /// The reply to TYPE.
    Type,
    /// The reply to TTL and its variants.
    Time(Unit),
}

/// How the replies for a command's keys become one.
#[derive(Debug, Clone, Copy)]
pub(super) enum Combine {
    Last,
    Array,
    Sum,
}

impl From<Operation> for Call {
    fn from(operation: Operation) -> Self {
        Self { operation, format: Format::Plain }
    }
}

impl Call {
    pub(super) fn apply(&self, key: &Key, draft: &mut Draft) -> Outcome {
        self.reply(key, draft.apply(&self.operation), draft.now_ms())
    }

    pub(super) fn reply(&self, key: &Key, result: Result<Output, OperationError>, now_ms: u64) -> Outcome {
        let output = result.map_err(|error| match error {
            OperationError::Siblings(count) => siblings(key, count),
            OperationError::TooLong { bytes, max } => Failure::ValueTooLong { bytes, max }.into(),
            error => Error::new(error),
        })?;
        Ok(match (output, self.format) {
            (Output::Expires(at_ms), Format::Time(unit)) => {
                Reply::Integer(at_ms.map_or(-1, |at_ms| unit.express(at_ms, now_ms)))
            }
            (Output::Absent, Format::Time(_)) => Reply::Integer(-2),
            (Output::Flag(exists), Format::Type) => Reply::Status(if exists { "string" } else { "none" }),
            (Output::Flag(true), Format::Status) => OK,
            (Output::Flag(flag), Format::Plain) => Reply::Integer(flag.into()),
            (Output::Integer(number), _) => Reply::Integer(number),
            (Output::Value(value), _) => Reply::Bulk(value.0),
            _ => Reply::Null,
        })
    }
}

impl Combine {
    pub(super) fn of(self, outcomes: impl Iterator<Item = Outcome>) -> Outcome {
        // Consumes all of them, even after an error.
        let mut replies = outcomes.collect::<Vec<_>>().into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(match self {
            Self::Last => replies.pop().unwrap_or(Reply::Null),
            Self::Array => Reply::Array(replies),
            Self::Sum => Reply::number(replies.iter().filter(|reply| **reply == Reply::Integer(1)).count()),
        })
    }
}
