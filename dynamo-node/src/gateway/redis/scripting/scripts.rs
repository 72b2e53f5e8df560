//! SCRIPT, and where scripts are kept: in each node's cache, and in a bucket through which the nodes share them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, slice};

use bytes::Bytes;
use dynamo_types::error::ErrorCode;
use dynamo_types::key::Key;
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::observed::clients::Credential;
use dynamo_types::wire::update::Expiry;
use futures_util::future::try_join_all;

use super::eval::{credential, timed};
use super::optimistic::Queues;
use super::workers::Workers;
use crate::gateway::access::Access;
use crate::gateway::listing::KeyScanner;
use crate::gateway::redis::codec::{Error, OK, Outcome, Prefix, Reply, keyword};
use crate::gateway::redis::database::{Database, parse_key};
use crate::gateway::redis::flush::{check_flush, flush_key};
use crate::gateway::redis::{CONCURRENCY_MAX, lua};

/// The cache holds two generations of this size.
const GENERATION_BYTES_MAX: usize = 4 << 20;

/// The approximate size of a cache entry, excluding the source.
const ENTRY_BYTES: usize = 256;

/// The storage allowance per credential, origin, node and period. The quotas of its own buckets do not cover
/// scripts.
const STORED_BYTES_MAX: usize = 1 << 20;
const PERIOD: Duration = Duration::from_hours(1);

/// Without a majority, creating the scripts' bucket fails only after seconds. No script waits for that again for this long.
const CREATE_BACKOFF: Duration = Duration::from_mins(1);

/// Scripts that take longer do not overlap in a pipeline, because they would time out in the queue for a worker.
const QUICK_MAX: Duration = Duration::from_millis(20);

/// The command that submitted a script.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Origin {
    Eval,
    Load,
}

impl Origin {
    /// Clients send a script again after NOSCRIPT. Applications format data into the source of EVAL, so that expires soon.
    fn expiry(self) -> Expiry {
        let hours = if self == Self::Eval { 1 } else { 7 * 24 };
        Expiry::After(hours * 3_600_000)
    }
}

/// The bytes of new scripts in the current period.
struct Stored {
    since: Instant,
    bytes: HashMap<(Credential, Origin), usize>,
}

/// Script state shared by all connections.
pub(in crate::gateway) struct Scripts {
    pub(in crate::gateway::redis) queues: Queues,
    pub(in crate::gateway::redis) workers: Workers,
    cache: Mutex<Cache>,
    stored: Mutex<Stored>,
    /// When their bucket last could not be created.
    create_failed_at: Mutex<Option<Instant>>,
}

impl fmt::Debug for Scripts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scripts").finish_non_exhaustive()
    }
}

impl Scripts {
    pub(in crate::gateway) fn new() -> Self {
        Self {
            queues: Queues::default(),
            cache: Mutex::default(),
            stored: Mutex::new(Stored { since: Instant::now(), bytes: HashMap::new() }),
            create_failed_at: Mutex::default(),
            workers: Workers::new(),
        }
    }

    /// Charges `bytes` to a credential's allowance, and returns whether it is still within it.
    fn admit(&self, credential: Credential, origin: Origin, bytes: usize) -> bool {
        let mut stored = self.stored.lock().unwrap_or_else(PoisonError::into_inner);
        if stored.since.elapsed() >= PERIOD {
            *stored = Stored { since: Instant::now(), bytes: HashMap::new() };
        }
        let total = stored.bytes.entry((credential, origin)).or_default();
        *total = total.saturating_add(bytes);
        *total <= STORED_BYTES_MAX
    }

    /// The source of a script whose last run on this node was quick.
    pub(in crate::gateway::redis) fn quick(&self, sha: &Bytes) -> Option<Bytes> {
        self.cache().newer.get(sha).filter(|script| script.is_quick).map(|script| script.source.clone())
    }

    pub(in crate::gateway::redis) fn record_run(&self, sha: &Bytes, took: Duration) {
        if let Some(script) = self.cache().newer.get_mut(sha) {
            script.is_quick = took <= QUICK_MAX;
        }
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Cached {
    source: Bytes,
    is_quick: bool,
}

/// Scripts by SHA-1. When the newer generation is full, the older is dropped.
#[derive(Default)]
struct Cache {
    newer: HashMap<Bytes, Cached>,
    older: HashMap<Bytes, Cached>,
    newer_bytes: usize,
}

impl Cache {
    fn get(&mut self, sha: &Bytes) -> Option<Bytes> {
        if let Some(script) = self.older.remove(sha) {
            self.insert(sha, &script.source);
        }
        self.newer.get(sha).map(|script| script.source.clone())
    }

    fn insert(&mut self, sha: &Bytes, source: &[u8]) {
        if self.newer_bytes >= GENERATION_BYTES_MAX {
            *self = Self { older: std::mem::take(&mut self.newer), ..Self::default() };
        }
        // A copy, since the source may be a slice of a larger buffer.
        let script = Cached { source: Bytes::copy_from_slice(source), is_quick: false };
        if self.newer.insert(sha.clone(), script).is_none() {
            self.newer_bytes += source.len() + ENTRY_BYTES;
        }
    }
}

/// The source of a script that was loaded through any node.
pub(in crate::gateway::redis) async fn find(database: &Database, sha: &[u8]) -> Result<Option<Bytes>, Error> {
    if sha.len() != 40 {
        return Ok(None);
    }
    let scripts = &database.backend.scripts;
    let sha = Bytes::from(sha.to_ascii_lowercase());
    if let Some(source) = scripts.cache().get(&sha) {
        return Ok(Some(source));
    }
    let source = stored(&database.script_store(), &parse_key(slice::from_ref(&sha))?).await?;
    Ok(source.inspect(|source| scripts.cache().insert(&sha, source)))
}

/// The script under a key. Other clients can write to the bucket, so a value counts only under its own SHA-1.
async fn stored(store: &Database, key: &Key) -> Result<Option<Bytes>, Error> {
    let siblings = store.fetch(key).await?.into_iter().flat_map(|got| got.siblings);
    let mut values = siblings.filter_map(|sibling| Some(sibling.value?.0));
    Ok(values.find(|source| script_sha(source).is_ok_and(|sha| sha == key.as_bytes())))
}

/// Deletes nothing but scripts, since an operator may keep other data in their bucket.
async fn flush(store: &Database) -> Outcome {
    let Some(bucket) = store.existing_bucket().await? else { return Ok(OK) };
    let mut scanner = KeyScanner::new(&store.backend, bucket.id, None)?;
    while let Some(keys) = scanner.next(&store.backend, KEYS_PAGE_MAX).await? {
        for keys in keys.chunks(CONCURRENCY_MAX) {
            let found = try_join_all(keys.iter().map(|key| stored(store, key))).await?;
            let scripts: Vec<_> =
                keys.iter().zip(found).filter_map(|(key, source)| source.map(|_| key.clone())).collect();
            for scripts in scripts.chunks(CONCURRENCY_MAX) {
                try_join_all(scripts.iter().map(|key| flush_key(store, key))).await?;
            }
        }
    }
    Ok(OK)
}

/// Makes the script of an EVAL available to EVALSHA.
pub(in crate::gateway::redis) async fn remember(database: &Database, source: &Bytes) -> Result<(), Error> {
    let sha = script_sha(source)?;
    if database.backend.scripts.cache().get(&sha).is_none() {
        add(database, &sha, source, Origin::Eval).await?;
    }
    Ok(())
}

fn script_sha(source: &[u8]) -> Result<Bytes, Error> {
    lua::check_size(source).map(|()| lua::sha1_hex(source).into())
}

async fn add(database: &Database, sha: &Bytes, source: &Bytes, origin: Origin) -> Result<(), Error> {
    let scripts = &database.backend.scripts;
    let checked = source.clone();
    let meter = Arc::clone(&database.caller.meter);
    scripts
        .workers
        .run(&credential(database), move |_| meter.charge(|| lua::check_syntax(&checked)))
        .await??;
    scripts.cache().insert(sha, source);
    // The script works on this node without the shared copy, and the others answer NOSCRIPT.
    drop(share(database, sha, source, origin).await);
    Ok(())
}

/// Stores a script for the other nodes, unless the caller is read-only or over its allowance.
async fn share(database: &Database, sha: &Bytes, source: &Bytes, origin: Origin) -> Result<(), Error> {
    let is_exempt = origin == Origin::Load && is_unrestricted(database)?;
    let admit = |bytes| is_exempt || database.backend.scripts.admit(credential(database), origin, bytes);
    if !admit(0) || database.authorise(Access::Write).is_err() {
        return Ok(());
    }
    let store = database.script_store();
    if !ensure_bucket(&store).await? {
        return Ok(());
    }
    let key = parse_key(slice::from_ref(sha))?;
    let mut is_stored = false;
    if let Ok(Some(entry)) = store.peek(&key).await {
        is_stored = entry.value.0 == *source;
        // If an operator created the bucket with siblings, every load would otherwise add one.
        store.remember_context(&key, entry.context);
    }
    // Loading again renews the TTL for free. EVAL would shorten it.
    let writes = if is_stored { origin == Origin::Load } else { admit(source.len() + ENTRY_BYTES) };
    if writes { store.set(&key, source.clone(), origin.expiry()).await } else { Ok(()) }
}

/// Creates the scripts' bucket if necessary, and returns whether it exists.
async fn ensure_bucket(store: &Database) -> Result<bool, Error> {
    let failed_at = || store.backend.scripts.create_failed_at.lock().unwrap_or_else(PoisonError::into_inner);
    if failed_at().is_some_and(|at| at.elapsed() < CREATE_BACKOFF) {
        return Ok(store.existing_bucket().await?.is_some());
    }
    let exists = store.bucket_to_write().await.is_ok();
    if !exists {
        *failed_at() = Some(Instant::now());
    }
    Ok(exists)
}

fn is_unrestricted(database: &Database) -> Result<bool, Error> {
    Ok(database.caller.can_access_all(&database.backend.metadata()?.state))
}

pub(in crate::gateway::redis) async fn script(database: &Database, args: &[Bytes]) -> Outcome {
    let (subcommand, rest) = args.split_first().ok_or_else(Error::syntax)?;
    match (keyword(subcommand).as_str(), rest) {
        ("LOAD", [source]) => {
            let sha = script_sha(source)?;
            timed(database, None, add(database, &sha, source, Origin::Load), |()| None).await?;
            Ok(Reply::Bulk(sha))
        }
        ("EXISTS", [_, others @ ..]) => {
            // Each hash can take a read.
            database.caller.add_cost(&database.backend, others.len());
            database.caller.meter.count(others.len() as u64, None);
            let mut found = Vec::new();
            for sha in rest {
                found.push(Reply::Integer(find(database, sha).await?.is_some().into()));
            }
            Ok(Reply::Array(found))
        }
        ("FLUSH", _) => {
            check_flush(&[], rest).and(database.authorise(Access::Write))?;
            if !is_unrestricted(database)? {
                let message = "SCRIPT FLUSH requires a token for all buckets; no script was deleted";
                return Err(Prefix::NoPerm.error(message).tagged(ErrorCode::NotAuthorised));
            }
            let outcome = flush(&database.script_store()).await;
            *database.backend.scripts.cache() = Cache::default();
            outcome
        }
        ("KILL", []) => Err(Prefix::NotBusy.error("scripts do not block the node, and stop at their limits")),
        (subcommand, _) => Err(Error::new(format_args!(
            "unknown subcommand or wrong number of arguments for '{subcommand}'"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_bounded_and_keeps_hot_entries() {
        let mut cache = Cache::default();
        let source = vec![0; 64 << 10];
        for number in 0..500 {
            cache.insert(&number.to_string().into(), &source);
            assert!(cache.get(&"0".into()).is_some());
            assert!((cache.newer.len() + cache.older.len()) * source.len() <= 2 * GENERATION_BYTES_MAX);
        }
    }
}
