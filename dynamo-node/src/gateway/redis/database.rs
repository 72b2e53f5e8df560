//! A Redis database is a bucket. Where that keeps siblings, the connection remembers the context of each key for its client.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use dynamo_core::version::context::{open, seal};
use shared::context::Context;
use shared::error::Failure;
use shared::id::{Name, RequestId};
use shared::key::{Key, Value};
use shared::map::ConflictPolicy;
use shared::token::Token;
use shared::wire::client::{Got, Put};

use super::codec::{Error, Reply};
use crate::gateway::GatewayConfig;
use crate::gateway::access::{Access, Caller};
use crate::gateway::backend::{Backend, Bucket, Found, now_ms};

/// As many as Redis has.
const DATABASES: usize = 16;

/// A connection remembers at least so many bytes of contexts, and at most twice that. To forget one makes a sibling, and loses nothing.
const CONTEXT_BYTES: usize = 4 << 20;

/// A write that only changes what was read is dated back by so much. Under last-writer-wins it then beats what it read and nothing newer.
const BACKDATED_MS: u64 = 4_000;

/// A database as one connection sees it.
#[derive(Clone)]
pub(super) struct Database {
    pub(super) backend: Arc<Backend>,
    pub(super) caller: Caller,
    pub(super) number: usize,
    pub(super) name: Name,
    contexts: Arc<Mutex<Contexts>>,
}

/// The only value of a key.
pub(super) struct Entry {
    pub(super) value: Bytes,
    pub(super) expires_ms: Option<u64>,
    pub(super) context: Context,
}

/// How long a value lives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Life {
    AsTheBucketSays,
    Endless,
    /// Milliseconds since 1970.
    Until(u64),
}

pub(super) fn count_of(config: &GatewayConfig) -> usize {
    if config.databases.is_empty() { DATABASES } else { config.databases.len() }
}

fn name_of(config: &GatewayConfig, number: usize) -> Name {
    config
        .databases
        .get(number)
        .cloned()
        .unwrap_or_else(|| format!("redis-{number}").parse().expect("a word and a number are a name"))
}

/// The first argument as a key.
pub(super) fn key_of(words: &[Bytes]) -> Result<Key, Error> {
    Key::new(words.first().cloned().unwrap_or_default()).map_err(Error::new)
}

pub(super) fn value_of(entry: Option<Entry>) -> Reply {
    entry.map_or(Reply::Null, |entry| Reply::Bulk(entry.value))
}

impl Database {
    pub(super) fn first(backend: Arc<Backend>, caller: Caller) -> Self {
        Self { name: name_of(&backend.config, 0), number: 0, backend, caller, contexts: Arc::default() }
    }

    /// Another database for the same connection, if there is one of that number.
    pub(super) fn other(&self, number: usize) -> Option<Self> {
        (number < count_of(&self.backend.config)).then(|| Self {
            number,
            name: name_of(&self.backend.config, number),
            ..self.clone()
        })
    }

    pub(super) fn may(&self, access: Access) -> Result<(), Error> {
        Ok(self.caller.may(&self.backend, access, &self.name)?)
    }

    /// Whether its bucket is one that exists for Redis clients alone.
    pub(super) fn is_own(&self) -> bool {
        self.name.as_str() == format!("redis-{}", self.number)
    }

    /// `None`: nobody has written to it yet.
    pub(super) fn bucket(&self) -> Result<Option<Bucket>, Failure> {
        match self.backend.bucket(&self.name) {
            Err(Failure::NoSuchBucket { .. }) if self.is_own() => Ok(None),
            found => found.map(Some),
        }
    }

    pub(super) async fn bucket_to_write(&self) -> Result<Bucket, Failure> {
        match self.bucket()? {
            Some(bucket) => Ok(bucket),
            None => Box::pin(self.backend.create(&self.name, self.caller.from)).await,
        }
    }

    /// All siblings. The client is not taken to have seen them.
    pub(super) async fn look(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let Some(bucket) = self.bucket()? else { return Ok(None) };
        self.backend.get(bucket.get(key.clone())).await.map(Some)
    }

    /// The only value. The client is not taken to have seen it.
    pub(super) async fn peek(&self, key: &Key) -> Result<Option<Entry>, Error> {
        self.look(key).await?.as_ref().map_or(Ok(None), |got| only(key, got))
    }

    /// The only value, for the client to see: its next write replaces it.
    pub(super) async fn read(&self, key: &Key) -> Result<Option<Entry>, Error> {
        let Some(got) = self.look(key).await? else { return Ok(None) };
        let entry = only(key, &got)?;
        self.has_seen(key, got.context);
        Ok(entry)
    }

    pub(super) fn has_seen(&self, key: &Key, context: Context) {
        if let Some(token) = self.token(key) {
            self.contexts().insert(token, context);
        }
    }

    /// What the client last read or wrote of a key, in a bucket that keeps siblings.
    pub(super) fn seen(&self, key: &Key) -> Option<Context> {
        let (token, contexts) = (self.token(key)?, self.contexts());
        contexts.newer.get(&token).or_else(|| contexts.older.get(&token)).cloned()
    }

    /// Writes in the place of what the context has seen, or deletes that.
    pub(super) async fn write(
        &self,
        key: &Key,
        value: Option<Bytes>,
        life: Life,
        context: Option<Context>,
    ) -> Result<(), Error> {
        let (id, written) = self.put(key, value, life, context.clone(), now_ms()).await?;
        // Beside the siblings of others there is no context for it. Its request names this write alone.
        if let Some(context) = written.or_else(|| self.with_request(key, context.as_ref(), id)) {
            self.has_seen(key, context);
        }
        Ok(())
    }

    /// Gives a value that was read another life. Whatever was written or deleted since stays so.
    pub(super) async fn rewrite(&self, key: &Key, entry: &Entry, life: Life) -> Result<(), Error> {
        let was_seen = self.seen(key).as_ref() == Some(&entry.context);
        let sent_ms = now_ms().saturating_sub(BACKDATED_MS);
        let (id, written) =
            self.put(key, Some(entry.value.clone()), life, Some(entry.context.clone()), sent_ms).await?;
        if was_seen
            && let Some(context) = written.or_else(|| self.with_request(key, Some(&entry.context), id))
        {
            self.has_seen(key, context);
        }
        Ok(())
    }

    async fn put(
        &self,
        key: &Key,
        value: Option<Bytes>,
        life: Life,
        context: Option<Context>,
        sent_ms: u64,
    ) -> Result<(RequestId, Option<Context>), Failure> {
        let (value, time_to_live_ms) = match life {
            Life::AsTheBucketSays => (value, None),
            Life::Endless => (value, Some(0)),
            Life::Until(at_ms) if at_ms <= now_ms().max(sent_ms) => (None, None),
            Life::Until(at_ms) => (value, Some(at_ms - sent_ms)),
        };
        let (bucket, id) = (self.bucket_to_write().await?, self.backend.next_id());
        let put = Put { value: value.map(Value), context, time_to_live_ms, ..bucket.put(key.clone()) };
        Ok((id, self.backend.put(bucket, id, sent_ms, put).await?.context))
    }

    fn with_request(&self, key: &Key, before: Option<&Context>, id: RequestId) -> Option<Context> {
        let (token, declared) = (self.token(key)?, self.backend.declared().ok()?);
        let mut past =
            before.and_then(|context| open(&declared.secret, token, context).ok()).unwrap_or_default();
        // Ids of this gateway ascend. The last few are enough for a replica that is behind.
        while past.requests.len() >= 16 {
            past.requests.pop_first();
        }
        past.requests.insert(id);
        seal(&declared.secret, token, past).ok()
    }

    /// `None` under last-writer-wins, where nothing has to be remembered.
    fn token(&self, key: &Key) -> Option<Token> {
        self.bucket()
            .ok()?
            .filter(|bucket| bucket.policy == ConflictPolicy::Siblings)
            .map(|bucket| Token::of(bucket.id, key))
    }

    fn contexts(&self) -> MutexGuard<'_, Contexts> {
        self.contexts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn only(key: &Key, got: &Got) -> Result<Option<Entry>, Error> {
    match Found::of(got) {
        Found::Nothing => Ok(None),
        Found::One(sibling) => Ok(sibling.value.clone().map(|Value(value)| Entry {
            value,
            expires_ms: sibling.expires_ms,
            context: got.context.clone(),
        })),
        Found::Several => Err(Error(format!(
            "SIBLINGS {key} has {} concurrent values: DYNAMO.GET key returns them with their context, and DYNAMO.SET key context value replaces them",
            got.siblings.len()
        ))),
    }
}

/// Two generations: when the newer is full, the older is forgotten.
#[derive(Default)]
struct Contexts {
    newer: HashMap<Token, Context>,
    older: HashMap<Token, Context>,
    newer_bytes: usize,
}

impl Contexts {
    fn insert(&mut self, token: Token, context: Context) {
        if self.newer_bytes > CONTEXT_BYTES {
            (self.older, self.newer_bytes) = (std::mem::take(&mut self.newer), 0);
        }
        self.newer_bytes += context.as_bytes().len();
        self.newer_bytes -= self.newer.insert(token, context).map_or(0, |old| old.as_bytes().len());
    }
}
