//! Finds the errors of a command that do not depend on stored data, so that a transaction with one writes nothing.
//!
//! Redis checks options only during `EXEC`, and then applies the rest of the transaction.

use std::slice;

use bytes::Bytes;
use shared::error::Failure;

use super::codec::Error;
use super::database::{Database, count_of, key_of};
use super::table::{Command, Run};
use super::{eval, keyspace, strings};

pub(super) fn check(database: &Database, command: &Command, words: &[Bytes]) -> Result<(), Error> {
    if !matches!(command.run, Run::Session(_)) {
        database.may(command.access)?;
        // This node's metadata may just be stale, so the error is retryable.
        database.bucket().map_err(|_| {
            Error(format!(
                "TRYAGAIN this node does not know the bucket {}; retry, or check gateway.databases",
                database.name
            ))
        })?;
    }
    command.keys(words).try_for_each(|key| key_of(slice::from_ref(key)).map(drop))?;
    let fits = |value: &Bytes| check_value(database, value);
    match (command.name, words) {
        // The permissions of the queued commands were checked for the present caller.
        ("auth" | "hello", _) => Err(Error::new("Command not allowed inside a transaction")),
        ("dynamo.set", [_, _, value, ..]) => strings::parse_set_with_context(words).and(fits(value)),
        _ if matches!(command.run, Run::Script) => eval::split(words).map(drop),
        _ if matches!(command.run, Run::Key(_) | Run::Keys(..)) => command
            .calls(words)?
            .0
            .iter()
            .filter_map(|(_, call)| call.operation.value())
            .try_for_each(|value| fits(&value.0)),
        ("keys", [pattern]) => keyspace::pattern(pattern).map(drop),
        ("scan", _) => keyspace::parse_scan(words).map(drop),
        ("flushdb", _) => keyspace::check_flush(slice::from_ref(database), words),
        ("flushall", _) => {
            let all: Vec<_> =
                (0..count_of(&database.backend.config)).filter_map(|number| database.other(number)).collect();
            keyspace::check_flush(&all, words)
        }
        _ => Ok(()),
    }
}

fn check_value(database: &Database, value: &[u8]) -> Result<(), Error> {
    let max = match database.bucket()? {
        Some(bucket) => bucket.value_bytes_max,
        None => database.backend.declared()?.state.value_bytes_max,
    };
    let bytes = value.len() as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }.into()) } else { Ok(()) }
}
