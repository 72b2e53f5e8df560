//! Finds the errors of a command that do not depend on stored data, so that a transaction with one writes nothing.
//!
//! Redis checks options only during `EXEC`. Here that would apply the rest of a transaction whose `SET NX` was never going to run.

use std::slice;

use bytes::Bytes;
use shared::error::Failure;

use super::codec::{Error, integer};
use super::database::{Database, count_of, key_of};
use super::expiry::{self, Unit};
use super::table::{Command, Run};
use super::{keyspace, strings};

pub(super) fn check(database: &Database, command: &Command, words: &[Bytes]) -> Result<(), Error> {
    if matches!(command.run, Run::Database(_)) {
        database.may(command.access)?;
        // This node may only be behind, so the error is a retryable one.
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
        ("set" | "getset", [_, value, ..]) => strings::parse_set(words).and(fits(value)),
        ("setex", [_, time, value]) => Unit::Seconds.life(time, command.name).and(fits(value)),
        ("psetex", [_, time, value]) => Unit::Milliseconds.life(time, command.name).and(fits(value)),
        ("dynamo.set", [_, _, value, ..]) => strings::parse_set_with_context(words).and(fits(value)),
        ("mset", _) => words.iter().skip(1).step_by(2).try_for_each(fits),
        ("getrange" | "substr", [_, first, last]) => integer(first).and(integer(last)).map(drop),
        ("getex", _) => expiry::parse_get_expiring(words).map(drop),
        ("expire", _) => expiry::parse_expire(words, Unit::Seconds).map(drop),
        ("pexpire", _) => expiry::parse_expire(words, Unit::Milliseconds).map(drop),
        ("expireat", _) => expiry::parse_expire(words, Unit::UnixSeconds).map(drop),
        ("pexpireat", _) => expiry::parse_expire(words, Unit::UnixMilliseconds).map(drop),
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
