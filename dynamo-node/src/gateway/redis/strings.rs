//! The commands that read and write values.

use std::collections::BTreeMap;
use std::slice;

use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use shared::error::Failure;

use super::AT_ONCE;
use super::codec::{BYTES_MAX, Error, OK, Outcome, Reply, integer, keyword};
use super::database::{Database, Life, key_of, value_of};
use super::expiry::{Unit, life_of};
use super::table::NO_CONDITIONS;
use crate::gateway::backend::Found;

pub(super) async fn get(database: &Database, words: &[Bytes]) -> Outcome {
    database.read(&key_of(words)?).await.map(value_of)
}

pub(super) async fn set(database: &Database, words: &[Bytes]) -> Outcome {
    let [_, value, options @ ..] = words else { return Err(Error::syntax()) };
    let (key, mut options) = (key_of(words)?, options.iter());
    let (mut life, mut keeps_life, mut tells_old) = (None, false, false);
    while let Some(option) = options.next() {
        match keyword(option).as_str() {
            "GET" => tells_old = true,
            name @ ("NX" | "XX" | "IFEQ") => {
                return Err(Error::new(format_args!("SET {name} is not supported: {NO_CONDITIONS}")));
            }
            _ if life.is_some() || keeps_life => return Err(Error::syntax()),
            "KEEPTTL" => keeps_life = true,
            _ => life = Some(life_of(option, options.next().ok_or_else(Error::syntax)?, "set")?),
        }
    }
    let old = match (tells_old, keeps_life) {
        (true, _) => database.read(&key).await?,
        (false, true) => database.peek(&key).await?,
        (false, false) => None,
    };
    let kept =
        old.as_ref().filter(|_| keeps_life).map(|old| old.expires_ms.map_or(Life::Endless, Life::Until));
    database
        .write(&key, Some(value.clone()), life.or(kept).unwrap_or(Life::AsTheBucketSays), database.seen(&key))
        .await?;
    Ok(if tells_old { value_of(old) } else { OK })
}

pub(super) async fn set_expiring(database: &Database, words: &[Bytes], unit: Unit) -> Outcome {
    let (key, [_, time, value]) = (key_of(words)?, words) else { return Err(Error::syntax()) };
    let life = unit.life(time, if unit == Unit::Seconds { "setex" } else { "psetex" })?;
    database.write(&key, Some(value.clone()), life, database.seen(&key)).await.map(|()| OK)
}

pub(super) async fn get_set(database: &Database, words: &[Bytes]) -> Outcome {
    set(database, &[words, &["GET".into()]].concat()).await
}

pub(super) async fn get_delete(database: &Database, words: &[Bytes]) -> Outcome {
    let key = key_of(words)?;
    let Some(entry) = database.read(&key).await? else { return Ok(Reply::Null) };
    database.rewrite(&key, &entry, Life::Until(0)).await?;
    Ok(Reply::Bulk(entry.value))
}

pub(super) async fn length(database: &Database, words: &[Bytes]) -> Outcome {
    Ok(Reply::number(database.peek(&key_of(words)?).await?.map_or(0, |entry| entry.value.len())))
}

pub(super) async fn range(database: &Database, words: &[Bytes]) -> Outcome {
    let [_, first, last] = words else { return Err(Error::syntax()) };
    let (first, last) = (integer(first)?, integer(last)?);
    let value = database.peek(&key_of(words)?).await?.map(|entry| entry.value).unwrap_or_default();
    let place = |index: i64| {
        let distance = usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX);
        if index < 0 { value.len().saturating_sub(distance) } else { distance }
    };
    let end = if last < first && first < 0 { 0 } else { place(last).saturating_add(1).min(value.len()) };
    Ok(Reply::Bulk(value.slice(place(first).min(end)..end)))
}

pub(super) async fn get_many(database: &Database, words: &[Bytes]) -> Outcome {
    let keys = words.iter().map(|word| key_of(slice::from_ref(word))).collect::<Result<Vec<_>, _>>()?;
    let (mut entries, mut bytes) = (Vec::new(), 0);
    for keys in keys.chunks(AT_ONCE) {
        let read = try_join_all(keys.iter().map(|key| database.peek(key))).await?;
        bytes += read.iter().flatten().map(|entry| entry.value.len()).sum::<usize>();
        if bytes > BYTES_MAX {
            return Err(Error::new("the values have more than 64 MiB together; ask for fewer keys at once"));
        }
        entries.extend(read);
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
        let writes = pairs.iter().map(|(key, value)| {
            database.write(key, Some(value.clone()), Life::AsTheBucketSays, database.seen(key))
        });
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
pub(super) async fn set_with_context(database: &Database, words: &[Bytes]) -> Outcome {
    let (context, value, life) = match words {
        [_, context, value] => (context, value, Life::AsTheBucketSays),
        [_, context, value, unit, time] => (context, value, life_of(unit, time, "dynamo.set")?),
        _ => return Err(Error::syntax()),
    };
    let context = (!context.is_empty()).then(|| String::from_utf8_lossy(context).parse()).transpose();
    let context =
        context.map_err(|_| Error::new("the second argument is no context; DYNAMO.GET returns one first"))?;
    database.write(&key_of(words)?, Some(value.clone()), life, context).await.map(|()| OK)
}
