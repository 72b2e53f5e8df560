//! The commands that read and write values.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use dynamo_core::gateway::{Command, Expiry};
use dynamo_types::error::Failure;
use dynamo_types::key::Value;
use dynamo_types::wire::update::{Operation, SetCondition};
use futures_util::future::{join_all, try_join_all};

use super::CONCURRENCY_MAX;
use super::call::{Call, Format};
use super::codec::{BYTES_MAX, Error, OK, Outcome, Reply, integer, keyword};
use super::database::{Database, is_collection, parse_key, parse_keys, single_value};
use super::expiry::{Unit, parse_expiry_option};
use crate::gateway::backend::Found;

pub(super) fn set(args: &[Bytes]) -> Result<Call, Error> {
    let [_, value, options @ ..] = args else { return Err(Error::syntax()) };
    let mut expiry = Some(Expiry::BucketDefault);
    let mut condition = SetCondition::Always;
    let mut returns_old = false;
    let mut options = options.iter();
    while let Some(option) = options.next() {
        let mut argument = || options.next().ok_or_else(Error::syntax);
        match (keyword(option).as_str(), &condition) {
            ("GET", _) => returns_old = true,
            ("NX", SetCondition::Always | SetCondition::Absent) => condition = SetCondition::Absent,
            ("XX", SetCondition::Always | SetCondition::Present) => condition = SetCondition::Present,
            ("IFEQ", SetCondition::Always) => condition = SetCondition::Equals(Value(argument()?.clone())),
            _ if expiry != Some(Expiry::BucketDefault) => return Err(Error::syntax()),
            ("KEEPTTL", _) => expiry = None,
            _ => expiry = Some(parse_expiry_option(option, argument()?, "set")?),
        }
    }
    let operation = Operation::Set { value: Value(value.clone()), expiry, condition, returns_old };
    Ok(Call { operation, format: Format::Status })
}

pub(super) fn set_expiring(args: &[Bytes], unit: Unit) -> Result<Call, Error> {
    let [_, time, value] = args else { return Err(Error::syntax()) };
    let expiry = Some(unit.parse_expiry(time, if unit == Unit::Seconds { "setex" } else { "psetex" })?);
    let operation = Operation::Set {
        value: Value(value.clone()),
        expiry,
        condition: SetCondition::Always,
        returns_old: false,
    };
    Ok(Call { operation, format: Format::Status })
}

/// GETSET and SETNX.
pub(super) fn set_with(args: &[Bytes], option: &'static str) -> Result<Call, Error> {
    set(&[args, &[option.into()]].concat()).map(|call| call.operation.into())
}

pub(super) fn increment(args: &[Bytes], sign: i64) -> Result<Call, Error> {
    let by = args.get(1).map_or(Ok(1), |arg| integer(arg))?.checked_mul(sign);
    Ok(Operation::Increment(by.ok_or_else(|| Error::new("decrement would overflow"))?).into())
}

pub(super) fn with_value(args: &[Bytes], operation: fn(Value) -> Operation) -> Result<Call, Error> {
    let [_, value] = args else { return Err(Error::syntax()) };
    Ok(operation(Value(value.clone())).into())
}

pub(super) fn set_range(args: &[Bytes]) -> Result<Call, Error> {
    let [_, offset, value] = args else { return Err(Error::syntax()) };
    let offset = u64::try_from(integer(offset)?).map_err(|_| Error::new("offset is out of range"))?;
    Ok(Operation::SetRange(offset, Value(value.clone())).into())
}

pub(super) fn range(args: &[Bytes]) -> Result<Call, Error> {
    let [_, first, last] = args else { return Err(Error::syntax()) };
    Ok(Operation::GetRange(integer(first)?, integer(last)?).into())
}

pub(super) async fn get_many(database: &Database, args: &[Bytes]) -> Outcome {
    let keys: Vec<_> = parse_keys(args)?;
    let mut entries = Vec::new();
    let held = database.backend.memory.buffers.charge();
    let bytes = AtomicUsize::new(0);
    for keys in keys.chunks(CONCURRENCY_MAX) {
        let reads = keys.iter().map(|key| async {
            let entry = single_value(key, database.look_up(key).await?)?;
            let (value, context) =
                entry.as_ref().map_or((0, 0), |entry| (entry.value.len(), entry.context.as_bytes().len()));
            if bytes.fetch_add(value, Relaxed) + value > BYTES_MAX {
                return Err(Error::new("the values exceed 64 MiB in total; request fewer keys"));
            }
            held.grow(size_of_val(&entry) + value + context)?;
            Ok(entry)
        });
        entries.extend(try_join_all(reads).await?);
    }
    // Record the contexts last: after an error, the client has seen none of the values.
    for (key, entry) in keys.iter().zip(&entries) {
        entry.iter().for_each(|entry| database.remember_context(key, entry.context.clone()));
    }
    let values =
        entries.into_iter().map(|entry| entry.map_or(Reply::Null, |entry| Reply::Bulk(entry.value.0)));
    Ok(Reply::Array(values.collect()))
}

pub(super) async fn set_many(database: &Database, args: &[Bytes]) -> Outcome {
    // Validate everything before writing anything. For a repeated key, the last value wins.
    let max = database.bucket_to_write().await?.value_bytes_max;
    let mut pairs = BTreeMap::new();
    for pair @ [_, value] in args.as_chunks().0 {
        if value.len() as u64 > max {
            return Err(Failure::ValueTooLong { bytes: value.len() as u64, max }.into());
        }
        pairs.insert(parse_key(pair)?, value.clone());
    }
    for pairs in Vec::from_iter(pairs).chunks(CONCURRENCY_MAX) {
        let writes = pairs.iter().map(|(key, value)| database.set(key, value.clone(), Expiry::BucketDefault));
        if let Some(error) = join_all(writes).await.into_iter().find_map(Result::err) {
            return Err(error.with_note("MSET is not atomic, so other keys may have been written"));
        }
    }
    Ok(OK)
}

/// `DYNAMO.GET key`: the context, then every sibling; nil for a deletion.
pub(super) async fn get_siblings(database: &Database, args: &[Bytes]) -> Outcome {
    let key = parse_key(args)?;
    let Some(got) = database.look_up(&key).await? else { return Ok(Reply::Array(vec![Reply::text("")])) };
    if is_collection(&got) {
        return Err(Error::wrong_type());
    }
    database.remember_context(&key, got.context.clone());
    let has_value = !matches!(Found::of(&got), Found::Nothing);
    let shown = if has_value { got.siblings } else { Vec::new() };
    let values =
        shown.into_iter().map(|sibling| sibling.value.map_or(Reply::Null, |value| Reply::Bulk(value.0)));
    Ok(Reply::Array([Reply::text(got.context.to_string())].into_iter().chain(values).collect()))
}

/// `DYNAMO.SET key context value [EX | PX | EXAT | PXAT time]`. An empty context replaces nothing.
pub(super) fn parse_set_with_context(args: &[Bytes]) -> Result<Command, Error> {
    let (context, value, expiry) = match args {
        [_, context, value] => (context, value, Expiry::BucketDefault),
        [_, context, value, unit, time] => (context, value, parse_expiry_option(unit, time, "dynamo.set")?),
        _ => return Err(Error::syntax()),
    };
    let context = (!context.is_empty()).then(|| String::from_utf8_lossy(context).parse()).transpose();
    let context =
        context.map_err(|_| Error::new("invalid context; use the first element of a DYNAMO.GET reply"))?;
    Ok(Command::Set { value: Value(value.clone()), expiry: Some(expiry), context })
}

pub(super) async fn set_with_context(database: &Database, args: &[Bytes]) -> Outcome {
    database.apply(&parse_key(args)?, parse_set_with_context(args)?, None, false).await.map(|()| OK)
}
