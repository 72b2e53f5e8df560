//! The commands that read and write values.

use std::collections::BTreeMap;
use std::slice;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use dynamo_core::gateway::{Command, Expiry};
use futures_util::future::{join_all, try_join_all};
use shared::error::Failure;
use shared::key::Value;

use super::AT_ONCE;
use super::codec::{BYTES_MAX, Error, OK, Outcome, Reply, integer, keyword};
use super::database::{Database, key_of, value_of};
use super::expiry::{Unit, life_of};
use super::table::NO_CONDITIONS;
use crate::gateway::backend::Found;

pub(super) async fn get(database: &Database, words: &[Bytes]) -> Outcome {
    database.read(&key_of(words)?).await.map(value_of)
}

/// The arguments of SET.
pub(super) struct Set {
    value: Value,
    /// `None`: KEEPTTL.
    expiry: Option<Expiry>,
    returns_old: bool,
}

pub(super) fn parse_set(words: &[Bytes]) -> Result<Set, Error> {
    let [_, value, options @ ..] = words else { return Err(Error::syntax()) };
    let mut set =
        Set { value: Value(value.clone()), expiry: Some(Expiry::BucketDefault), returns_old: false };
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match keyword(option).as_str() {
            "GET" => set.returns_old = true,
            name @ ("NX" | "XX" | "IFEQ") => {
                return Err(Error::new(format_args!("SET {name} is not supported: {NO_CONDITIONS}")));
            }
            _ if set.expiry != Some(Expiry::BucketDefault) => return Err(Error::syntax()),
            "KEEPTTL" => set.expiry = None,
            _ => set.expiry = Some(life_of(option, options.next().ok_or_else(Error::syntax)?, "set")?),
        }
    }
    Ok(set)
}

pub(super) async fn set(database: &Database, words: &[Bytes]) -> Outcome {
    let (key, Set { value, expiry, returns_old }) = (key_of(words)?, parse_set(words)?);
    let command = Command::Set { value, expiry, context: database.seen(&key) };
    if returns_old {
        database.read_and_run(&key, command).await.map(value_of)
    } else {
        database.run(&key, command).await.map(|_| OK)
    }
}

pub(super) async fn set_expiring(database: &Database, words: &[Bytes], unit: Unit) -> Outcome {
    let (key, [_, time, value]) = (key_of(words)?, words) else { return Err(Error::syntax()) };
    let life = unit.life(time, if unit == Unit::Seconds { "setex" } else { "psetex" })?;
    database.set(&key, value.clone(), life).await.map(|()| OK)
}

pub(super) async fn get_set(database: &Database, words: &[Bytes]) -> Outcome {
    set(database, &[words, &["GET".into()]].concat()).await
}

pub(super) async fn get_delete(database: &Database, words: &[Bytes]) -> Outcome {
    database.read_and_run(&key_of(words)?, Command::TAKE).await.map(value_of)
}

pub(super) async fn length(database: &Database, words: &[Bytes]) -> Outcome {
    Ok(Reply::number(database.peek(&key_of(words)?).await?.map_or(0, |entry| entry.value.len())))
}

pub(super) async fn range(database: &Database, words: &[Bytes]) -> Outcome {
    let [_, first, last] = words else { return Err(Error::syntax()) };
    let (first, last) = (integer(first)?, integer(last)?);
    let value = database.peek(&key_of(words)?).await?.map(|entry| entry.value.0).unwrap_or_default();
    let place = |index: i64| {
        let distance = usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX);
        if index < 0 { value.len().saturating_sub(distance) } else { distance }
    };
    let end = if last < first && first < 0 { 0 } else { place(last).saturating_add(1).min(value.len()) };
    // A copy, so that a short reply does not keep the whole value outside the memory budget.
    Ok(Reply::Bulk(Bytes::copy_from_slice(&value.slice(place(first).min(end)..end))))
}

pub(super) async fn get_many(database: &Database, words: &[Bytes]) -> Outcome {
    let keys = words.iter().map(|word| key_of(slice::from_ref(word))).collect::<Result<Vec<_>, _>>()?;
    let (mut entries, held) = (Vec::new(), database.backend.memory.buffers.charge());
    let bytes = AtomicUsize::new(0);
    for keys in keys.chunks(AT_ONCE) {
        let reads = keys.iter().map(|key| async {
            let entry = database.peek(key).await?;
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
    // Only now: after an error the client has seen none of them.
    for (key, entry) in keys.iter().zip(&entries) {
        entry.iter().for_each(|entry| database.has_seen(key, entry.context.clone()));
    }
    Ok(Reply::Array(entries.into_iter().map(value_of).collect()))
}

pub(super) async fn set_many(database: &Database, words: &[Bytes]) -> Outcome {
    // What can be refused is refused before anything is written. Of one key, the last value counts.
    let (max, mut pairs) = (database.bucket_to_write().await?.value_bytes_max, BTreeMap::new());
    for pair @ [_, value] in words.as_chunks().0 {
        if value.len() as u64 > max {
            return Err(Failure::ValueTooLong { bytes: value.len() as u64, max }.into());
        }
        pairs.insert(key_of(pair)?, value.clone());
    }
    for pairs in Vec::from_iter(pairs).chunks(AT_ONCE) {
        let writes = pairs.iter().map(|(key, value)| database.set(key, value.clone(), Expiry::BucketDefault));
        if let Some(Error(why)) = join_all(writes).await.into_iter().find_map(Result::err) {
            return Err(Error(format!("{why}; MSET is not atomic, so other keys may have been written")));
        }
    }
    Ok(OK)
}

/// `DYNAMO.GET key`: the context, then every sibling; nil for a deletion.
pub(super) async fn get_siblings(database: &Database, words: &[Bytes]) -> Outcome {
    let key = key_of(words)?;
    let Some(got) = database.look(&key).await? else { return Ok(Reply::Array(vec![Reply::text("")])) };
    database.has_seen(&key, got.context.clone());
    let is_there = !matches!(Found::of(&got), Found::Nothing);
    let values = got
        .siblings
        .into_iter()
        .filter(|_| is_there)
        .map(|sibling| sibling.value.map_or(Reply::Null, |value| Reply::Bulk(value.0)));
    Ok(Reply::Array([Reply::text(got.context.to_string())].into_iter().chain(values).collect()))
}

/// `DYNAMO.SET key context value [EX | PX | EXAT | PXAT time]`. An empty context replaces nothing.
pub(super) fn parse_set_with_context(words: &[Bytes]) -> Result<Command, Error> {
    let (context, value, life) = match words {
        [_, context, value] => (context, value, Expiry::BucketDefault),
        [_, context, value, unit, time] => (context, value, life_of(unit, time, "dynamo.set")?),
        _ => return Err(Error::syntax()),
    };
    let context = (!context.is_empty()).then(|| String::from_utf8_lossy(context).parse()).transpose();
    let context =
        context.map_err(|_| Error::new("invalid context; use the first element of a DYNAMO.GET reply"))?;
    Ok(Command::Set { value: Value(value.clone()), expiry: Some(life), context })
}

pub(super) async fn set_with_context(database: &Database, words: &[Bytes]) -> Outcome {
    database.run(&key_of(words)?, parse_set_with_context(words)?).await.map(|_| OK)
}
