//! Finds the errors of a command that do not depend on stored data, so that a transaction with one writes nothing.
//!
//! Redis checks options only during `EXEC`, and then applies the rest of the transaction.

use std::slice;

use bytes::Bytes;
use dynamo_types::error::Failure;

use crate::gateway::redis::codec::{Error, Prefix};
use crate::gateway::redis::database::{Database, parse_key};
use crate::gateway::redis::strings;
use crate::gateway::redis::table::{Command, Run};

pub(in crate::gateway::redis) fn check(
    database: &Database,
    command: &Command,
    args: &[Bytes],
) -> Result<(), Error> {
    if !matches!(command.run, Run::Session(_)) {
        database.authorise(command.access)?;
        // This node's metadata may just be stale, so the error is retryable.
        database.bucket().map_err(|failure| {
            let name = &database.name;
            let message =
                format!("this node does not know the bucket {name}; retry, or check gateway.databases");
            Prefix::TryAgain.error(message).with_code(failure.kind())
        })?;
    }
    command.keys(args).try_for_each(|key| parse_key(slice::from_ref(key)).map(drop))?;
    if matches!(command.run, Run::Key(_) | Run::Keys(..)) {
        for value in command.calls(args)?.0.iter().filter_map(|(_, call)| call.operation.value()) {
            check_value(database, &value.0)?;
        }
    }
    (command.check)(database, args)
}

/// The permissions of the queued commands were checked for the present caller.
pub(in crate::gateway::redis) fn changes_caller(_: &Database, _: &[Bytes]) -> Result<(), Error> {
    Err(Error::new("Command not allowed inside a transaction"))
}

pub(in crate::gateway::redis) fn set_with_context(database: &Database, args: &[Bytes]) -> Result<(), Error> {
    strings::parse_set_with_context(args)?;
    args.get(2).map_or(Ok(()), |value| check_value(database, value))
}

fn check_value(database: &Database, value: &[u8]) -> Result<(), Error> {
    let max = match database.bucket()? {
        Some(bucket) => bucket.value_bytes_max,
        None => database.backend.metadata()?.state.value_bytes_max,
    };
    let bytes = value.len() as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }.into()) } else { Ok(()) }
}
