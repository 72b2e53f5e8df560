//! Commands for keys of any type: existence checks, deletion and listing.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo_types::key::Key;
pub(super) use dynamo_types::redis::matches;
use dynamo_types::token::Token;
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::Operation;
use futures_util::future::{join_all, try_join_all};

use super::CONCURRENCY_MAX;
use super::call::type_name;
use super::codec::{BYTES_MAX, Error, Outcome, Reply, integer, keyword};
use super::database::{Database, parse_keys};
use crate::gateway::backend::Found;
use crate::gateway::listing::KeyScanner;

/// A cursor is the leading bits of the last key's token, plus one. Any node can resume from it, and it fits a
/// JavaScript number.
const CURSOR_BITS: u32 = 52;

/// Each `SCAN` costs a quorum round, however few keys it returns. This is also the least `COUNT` across distant zones, where
/// it takes two round trips. Redis treats it as a hint too.
const COUNT_DEFAULT: u32 = 250;

/// After this long, a `SCAN` returns what it has. A rare prefix takes that long only while stores lack the key index.
const SCAN_TIME: Duration = Duration::from_millis(400);

/// Matching costs the pattern length times the key length.
const PATTERN_BYTES_MAX: usize = 512;

/// Under a rate limit, listing this many keys costs one request.
const LISTED_KEYS_PER_REQUEST: usize = 100;

pub(super) async fn next_keys(
    database: &Database,
    scanner: &mut KeyScanner,
    limit: u32,
) -> Result<Option<Vec<Key>>, Error> {
    let keys = scanner.next(&database.backend, limit).await?;
    database.caller.add_cost(&database.backend, keys.as_ref().map_or(0, Vec::len) / LISTED_KEYS_PER_REQUEST);
    Ok(keys)
}

/// `None`: the key is absent.
async fn type_of(database: &Database, key: &Key) -> Result<Option<DataType>, Error> {
    let got = database.fetch(key).await?.filter(|got| !matches!(Found::of(got), Found::Nothing));
    Ok(got.map(|got| DataType::of(&got).unwrap_or(DataType::String)))
}

pub(super) async fn exists(database: &Database, args: &[Bytes]) -> Outcome {
    let mut count = 0;
    for keys in parse_keys::<Vec<_>>(args)?.chunks(CONCURRENCY_MAX) {
        for found in try_join_all(keys.iter().map(|key| type_of(database, key))).await? {
            database.backend.stats.count_lookup(found.is_some());
            count += usize::from(found.is_some());
        }
    }
    Ok(Reply::number(count))
}

pub(super) async fn delete(database: &Database, args: &[Bytes]) -> Outcome {
    let keys = Vec::from_iter(parse_keys::<BTreeSet<_>>(args)?);
    match delete_all(database, &keys).await {
        Err(error) if keys.len() > 1 => {
            Err(error.with_note("DEL is not atomic, so other keys may have been deleted"))
        }
        result => result.map(Reply::number),
    }
}

async fn delete_all(database: &Database, keys: &[Key]) -> Result<usize, Error> {
    let mut count = 0;
    for keys in keys.chunks(CONCURRENCY_MAX) {
        count += join_all(keys.iter().map(|key| delete_one(database, key)))
            .await
            .into_iter()
            .sum::<Result<usize, _>>()?;
    }
    Ok(count)
}

/// Deletes all current siblings.
async fn delete_one(database: &Database, key: &Key) -> Result<usize, Error> {
    Ok(usize::from(database.call(key, &Operation::Delete.into()).await? == Reply::Integer(1)))
}

pub(super) async fn keys(database: &Database, args: &[Bytes]) -> Outcome {
    let pattern = pattern(args.first().ok_or_else(Error::syntax)?)?;
    let Some(bucket) = database.existing_bucket().await? else { return Ok(Reply::Array(Vec::new())) };
    let mut scanner =
        KeyScanner::new(&database.backend, bucket.id, None)?.with_prefix(&literal_prefix(pattern));
    let mut found = Vec::new();
    let mut bytes = 0;
    let held = database.backend.memory.buffers.charge();
    while let Some(keys) = next_keys(database, &mut scanner, KEYS_PAGE_MAX).await? {
        let before = bytes;
        for key in keys.into_iter().filter(|key| matches(pattern, key.as_bytes())) {
            bytes += key.as_bytes().len() + size_of::<Reply>();
            found.push(Reply::Bulk(key.into()));
        }
        if bytes > BYTES_MAX {
            return Err(Error::new("too many keys for one reply; use SCAN"));
        }
        held.grow(bytes - before)?;
    }
    Ok(Reply::Array(found))
}

/// The arguments of `SCAN`.
pub(super) struct ScanArguments<'a> {
    cursor: u64,
    pub(super) wanted: &'a [u8],
    count: u32,
    /// In lower case.
    pub(super) type_name: Option<String>,
}

pub(super) fn parse_scan(args: &[Bytes]) -> Result<ScanArguments<'_>, Error> {
    let (cursor, options) = args.split_first().ok_or_else(Error::syntax)?;
    let cursor = integer(cursor)
        .ok()
        .and_then(|cursor| u64::try_from(cursor).ok())
        .filter(|cursor| *cursor <= 1 << CURSOR_BITS);
    let cursor = cursor.ok_or_else(|| Error::new("invalid cursor"))?;
    let mut wanted = &b"*"[..];
    let mut count = COUNT_DEFAULT;
    let mut type_name = None;
    for pair in options.chunks(2) {
        let [option, value] = pair else { return Err(Error::syntax()) };
        match keyword(option).as_str() {
            "MATCH" => wanted = pattern(value)?,
            "COUNT" if integer(value)? > 0 => {
                count = u32::try_from(integer(value)?).unwrap_or(u32::MAX).min(KEYS_PAGE_MAX - 1);
            }
            "TYPE" => type_name = Some(keyword(value).to_ascii_lowercase()),
            _ => return Err(Error::syntax()),
        }
    }
    Ok(ScanArguments { cursor, wanted, count, type_name })
}

pub(super) async fn scan(database: &Database, args: &[Bytes]) -> Outcome {
    let ScanArguments { cursor, wanted, count, type_name } = parse_scan(args)?;
    let count = if database.backend.has_far_members() { count.max(COUNT_DEFAULT) } else { count };
    let (next, mut keys) = page(database, cursor, count, &literal_prefix(wanted)).await?;
    keys.retain(|key| matches(wanted, key.as_bytes()));
    if let Some(name) = type_name {
        keys = filter_by_type(database, &keys, &name).await?;
    }
    let keys = keys.into_iter().map(|key| Reply::Bulk(key.into()));
    Ok(Reply::Array(vec![Reply::text(next.to_string()), Reply::Array(keys.collect())]))
}

/// A listing has no types, so this reads every key.
async fn filter_by_type(database: &Database, keys: &[Key], name: &str) -> Result<Vec<Key>, Error> {
    database.caller.add_cost(&database.backend, keys.len());
    let mut found = Vec::new();
    for keys in keys.chunks(CONCURRENCY_MAX) {
        let types = try_join_all(keys.iter().map(|key| type_of(database, key))).await?;
        let wanted = keys.iter().zip(types).filter(|(_, held)| held.map(type_name) == Some(name));
        found.extend(wanted.map(|(key, _)| key.clone()));
    }
    Ok(found)
}

/// The next cursor, and about `count` keys with a prefix. Keys that share a cursor stay in one page, so none is skipped or
/// repeated.
async fn page(database: &Database, cursor: u64, count: u32, prefix: &[u8]) -> Result<(u64, Vec<Key>), Error> {
    let Some(bucket) = database.existing_bucket().await?.map(|bucket| bucket.id) else {
        return Ok((0, Vec::new()));
    };
    let cursor_at = |token: Token| u64::try_from(token.0 >> (u128::BITS - CURSOR_BITS)).unwrap_or(0);
    let cursor_of = |key: &Key| cursor_at(Token::of(bucket, key)) + 1;
    let Some(first) = u128::from(cursor).checked_mul(1 << (u128::BITS - CURSOR_BITS)) else {
        return Ok((0, Vec::new()));
    };
    let mut scanner = KeyScanner::starting_at(bucket, Token(first)).with_prefix(prefix);
    let began = Instant::now();
    let mut found: Vec<Key> = Vec::new();
    while let Some(keys) = next_keys(database, &mut scanner, count + 1).await? {
        for key in keys {
            if let Some(last) =
                found.last().filter(|last| found.len() >= count as usize && cursor_of(last) < cursor_of(&key))
            {
                return Ok((cursor_of(last), found));
            }
            found.push(key);
        }
        if let Some(next) = scanner.position().map(cursor_at).filter(|&next| next > cursor)
            && !prefix.is_empty()
            && began.elapsed() >= SCAN_TIME
        {
            found.retain(|key| cursor_of(key) <= next);
            return Ok((next, found));
        }
    }
    Ok((0, found))
}

pub(super) fn pattern(arg: &[u8]) -> Result<&[u8], Error> {
    if arg.len() <= PATTERN_BYTES_MAX {
        Ok(arg)
    } else {
        Err(Error::new(format_args!("patterns are limited to {PATTERN_BYTES_MAX} bytes")))
    }
}

/// The bytes that every match of a pattern starts with.
fn literal_prefix(mut pattern: &[u8]) -> Vec<u8> {
    let mut prefix = Vec::new();
    loop {
        match pattern {
            [] | [b'*' | b'?' | b'[', ..] => return prefix,
            [b'\\', plain, rest @ ..] | [plain, rest @ ..] => {
                prefix.push(*plain);
                pattern = rest;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn the_prefix_ends_at_the_first_wildcard() {
        for (pattern, prefix) in
            [("user:*:cart", "user:"), ("a\\*b?c", "a*b"), ("[ab]*", ""), ("end\\", "end\\")]
        {
            assert_eq!(literal_prefix(pattern.as_bytes()), prefix.as_bytes());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 20_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn every_match_has_the_prefix(pattern in vec(select(&b"ab*?[]^\\"[..]), 0..5), text in vec(select(&b"ab*\\"[..]), 0..3)) {
            prop_assert!(!matches(&pattern, &text) || text.starts_with(&literal_prefix(&pattern)));
        }
    }
}
