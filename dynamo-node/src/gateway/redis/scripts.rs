//! SCRIPT, and where scripts are kept: in each node's cache, and in a bucket through which the nodes share them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, slice};

use bytes::Bytes;
use futures_util::future::try_join_all;
use shared::key::Key;
use shared::wire::client::KEYS_PAGE_MAX;
use shared::wire::update::Expiry;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::codec::{Error, OK, Outcome, Reply, keyword};
use super::database::{Database, key_of};
use super::optimistic::Queues;
use super::{AT_ONCE, keyspace, lua};
use crate::gateway::access::Access;
use crate::gateway::backend::TIMEOUT;
use crate::gateway::listing::Walk;

/// The cache holds two generations of this size.
const GENERATION_BYTES_MAX: usize = 4 << 20;

/// Roughly what a cache entry takes besides the source.
const ENTRY_BYTES: usize = 256;

/// Clients load a script again after NOSCRIPT, so unused ones can expire.
const STORED_FOR: Expiry = Expiry::After(7 * 24 * 3_600_000);

/// What EVAL may store per node and period. An application that formats its data into scripts would otherwise fill the disks.
const EVAL_BYTES_MAX: usize = 1 << 20;
const EVAL_PERIOD: Duration = Duration::from_hours(1);

/// Scripts that run at once. Each has its own memory limit.
const WORKERS: usize = 4;

/// What the scripts of all connections share.
pub(in crate::gateway) struct Scripts {
    pub(super) queues: Queues,
    cache: Mutex<Cache>,
    /// The start of the period, and the bytes of new EVAL scripts since.
    evaluated: Mutex<(Instant, usize)>,
    workers: Arc<Semaphore>,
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
            evaluated: Mutex::new((Instant::now(), 0)),
            workers: Arc::new(Semaphore::new(WORKERS)),
        }
    }

    /// Keeps Lua off the threads that serve connections.
    pub(super) async fn on_worker<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        let busy = |_| Error("TRYAGAIN too many scripts are running; nothing was written [busy]".to_owned());
        let worker = timeout(TIMEOUT, Arc::clone(&self.workers).acquire_owned()).await.map_err(busy)?;
        // The thread holds the permit, because it runs on if this future is dropped.
        let work = move || {
            let _worker = worker;
            work()
        };
        spawn_blocking(work).await.map_err(|_| Error::new("the script was interrupted; nothing was written"))
    }

    /// Counts a new script of an EVAL, and says whether it may be stored.
    fn admit(&self, source: &[u8]) -> bool {
        let (since, bytes) = &mut *self.evaluated.lock().unwrap_or_else(PoisonError::into_inner);
        if since.elapsed() >= EVAL_PERIOD {
            (*since, *bytes) = (Instant::now(), 0);
        }
        *bytes = bytes.saturating_add(source.len() + ENTRY_BYTES);
        *bytes <= EVAL_BYTES_MAX
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sources by SHA-1. When the newer generation is full, the older is dropped.
#[derive(Default)]
struct Cache {
    newer: HashMap<Bytes, Bytes>,
    older: HashMap<Bytes, Bytes>,
    newer_bytes: usize,
}

impl Cache {
    fn get(&mut self, sha: &Bytes) -> Option<Bytes> {
        if let Some(source) = self.older.remove(sha) {
            self.insert(sha, &source);
        }
        self.newer.get(sha).cloned()
    }

    fn insert(&mut self, sha: &Bytes, source: &[u8]) {
        if self.newer_bytes >= GENERATION_BYTES_MAX {
            *self = Self { older: std::mem::take(&mut self.newer), ..Self::default() };
        }
        // A copy, since the source may be a slice of a larger buffer.
        if self.newer.insert(sha.clone(), Bytes::copy_from_slice(source)).is_none() {
            self.newer_bytes += source.len() + ENTRY_BYTES;
        }
    }
}

/// The source of a script that was loaded through any node.
pub(super) async fn find(database: &Database, sha: &[u8]) -> Result<Option<Bytes>, Error> {
    if sha.len() != 40 {
        return Ok(None);
    }
    let (scripts, sha) = (&database.backend.scripts, Bytes::from(sha.to_ascii_lowercase()));
    if let Some(source) = scripts.cache().get(&sha) {
        return Ok(Some(source));
    }
    let source = stored(&database.of_scripts(), &key_of(slice::from_ref(&sha))?).await?;
    Ok(source.inspect(|source| scripts.cache().insert(&sha, source)))
}

/// The script under a key. Other clients can write to the bucket, so a value counts only under its own SHA-1.
async fn stored(store: &Database, key: &Key) -> Result<Option<Bytes>, Error> {
    let siblings = store.look(key).await?.into_iter().flat_map(|got| got.siblings);
    let mut values = siblings.filter_map(|sibling| Some(sibling.value?.0));
    Ok(values.find(|source| name_of(source).is_ok_and(|sha| sha == key.as_bytes())))
}

/// Deletes nothing but scripts, since the client's token need not cover their bucket.
async fn flush(store: &Database) -> Outcome {
    let Some(bucket) = store.existing_bucket().await? else { return Ok(OK) };
    let mut walk = Walk::new(&store.backend, bucket.id, None)?;
    while let Some(keys) = walk.next(&store.backend, KEYS_PAGE_MAX).await? {
        for keys in keys.chunks(AT_ONCE) {
            let found = try_join_all(keys.iter().map(|key| stored(store, key))).await?;
            let scripts: Vec<_> =
                keys.iter().zip(found).filter_map(|(key, source)| source.map(|_| key.clone())).collect();
            keyspace::delete_all(store, &scripts).await?;
        }
    }
    Ok(OK)
}

/// Makes the script of an EVAL available to EVALSHA.
pub(super) async fn remember(database: &Database, source: &Bytes) -> Result<(), Error> {
    let sha = name_of(source)?;
    if database.backend.scripts.cache().get(&sha).is_none() {
        cache(database, &sha, source).await?;
        // EVAL itself works without the shared copy.
        if database.backend.scripts.admit(source) {
            drop(share(database, &sha, source).await);
        }
    }
    Ok(())
}

fn name_of(source: &[u8]) -> Result<Bytes, Error> {
    lua::check_size(source).map(|()| lua::sha1_hex(source).into())
}

async fn cache(database: &Database, sha: &Bytes, source: &Bytes) -> Result<(), Error> {
    let (scripts, checked) = (&database.backend.scripts, source.clone());
    scripts.on_worker(move || lua::check_syntax(&checked)).await??;
    scripts.cache().insert(sha, source);
    Ok(())
}

/// A read-only token stores nothing, so its scripts stay on this node.
async fn share(database: &Database, sha: &Bytes, source: &Bytes) -> Result<(), Error> {
    if database.may(Access::Write).is_err() {
        return Ok(());
    }
    let (store, key) = (database.of_scripts(), key_of(slice::from_ref(sha))?);
    // If an operator created the bucket with siblings, every load would otherwise add one.
    if let Ok(Some(entry)) = store.peek(&key).await {
        store.has_seen(&key, entry.context);
    }
    store.set(&key, source.clone(), STORED_FOR).await
}

pub(super) async fn script(database: &Database, words: &[Bytes]) -> Outcome {
    let (verb, rest) = words.split_first().ok_or_else(Error::syntax)?;
    database.backend.check_updates()?;
    match (keyword(verb).as_str(), rest) {
        ("LOAD", [source]) => {
            let sha = name_of(source)?;
            cache(database, &sha, source).await?;
            share(database, &sha, source).await.map(|()| Reply::Bulk(sha))
        }
        ("EXISTS", [_, ..]) => {
            let mut found = Vec::new();
            for sha in rest {
                found.push(Reply::Integer(find(database, sha).await?.is_some().into()));
            }
            Ok(Reply::Array(found))
        }
        ("FLUSH", _) => {
            keyspace::check_flush(&[], rest).and(database.may(Access::Write))?;
            let outcome = flush(&database.of_scripts()).await;
            *database.backend.scripts.cache() = Cache::default();
            outcome
        }
        ("KILL", []) => {
            Err(Error("NOTBUSY scripts do not block the node, and stop at their limits".to_owned()))
        }
        (verb, _) => {
            Err(Error::new(format_args!("unknown subcommand or wrong number of arguments for '{verb}'")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_bounded_and_keeps_what_is_in_use() {
        let (mut cache, source) = (Cache::default(), vec![0; 64 << 10]);
        for number in 0..500 {
            cache.insert(&number.to_string().into(), &source);
            assert!(cache.get(&"0".into()).is_some());
            assert!((cache.newer.len() + cache.older.len()) * source.len() <= 2 * GENERATION_BYTES_MAX);
        }
    }
}
