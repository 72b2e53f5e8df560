//! A Redis database is a bucket. Where that keeps siblings, the connection remembers the context of each key for its client.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_core::gateway::{Command, Conflict, Entry, Expiry};
use dynamo_core::version::context::{open, seal};
use shared::context::Context;
use shared::error::Failure;
use shared::id::{Name, RequestId};
use shared::key::{Key, Value};
use shared::map::ConflictPolicy;
use shared::token::Token;
use shared::wire::client::Got;
use tokio::time::Instant;

use super::codec::{Error, Reply};
use super::contexts::Contexts;
use crate::gateway::GatewayConfig;
use crate::gateway::access::{Access, Caller};
use crate::gateway::backend::{Backend, Bucket, Found, TIMEOUT};
use crate::gateway::memory::value_bytes;

/// As many as Redis has.
const DATABASES: usize = 16;

/// A database as one connection sees it.
#[derive(Clone)]
pub(super) struct Database {
    pub(super) backend: Arc<Backend>,
    pub(super) caller: Caller,
    pub(super) number: usize,
    pub(super) name: Name,
    contexts: Arc<Contexts>,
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
    entry.map_or(Reply::Null, |entry| Reply::Bulk(entry.value.0))
}

impl Database {
    pub(super) fn first(backend: Arc<Backend>, caller: Caller) -> Self {
        let contexts = Arc::new(Contexts::new(&backend.memory));
        Self { name: name_of(&backend.config, 0), number: 0, backend, caller, contexts }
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

    /// `None`: this node has not heard of a write to it.
    pub(super) fn bucket(&self) -> Result<Option<Bucket>, Failure> {
        match self.backend.bucket(&self.name) {
            Err(Failure::NoSuchBucket { .. }) if self.is_own() => Ok(None),
            found => found.map(Some),
        }
    }

    /// `None`: nobody has written to it yet, through any node.
    pub(super) async fn existing_bucket(&self) -> Result<Option<Bucket>, Failure> {
        match self.backend.find_bucket(&self.name).await {
            Err(Failure::NoSuchBucket { .. }) if self.is_own() => Ok(None),
            found => found.map(Some),
        }
    }

    pub(super) async fn bucket_to_write(&self) -> Result<Bucket, Error> {
        if let Some(bucket) = self.existing_bucket().await? {
            return Ok(bucket);
        }
        Box::pin(self.backend.create(&self.name, self.caller.from)).await.map_err(|failure| match failure {
            Failure::NoMajority { .. } | Failure::Conflict { .. } => Error(format!(
                "TRYAGAIN no key was written, because the bucket {} cannot be created now: {failure} [{}]",
                self.name,
                failure.code()
            )),
            failure => failure.into(),
        })
    }

    /// All siblings. The client is not taken to have seen them.
    pub(super) async fn look(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let Some(bucket) = self.existing_bucket().await? else { return Ok(None) };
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
            self.contexts.insert(token, context);
        }
    }

    /// What the client last read or wrote of a key, in a bucket that keeps siblings.
    pub(super) fn seen(&self, key: &Key) -> Option<Context> {
        self.contexts.get(self.token(key)?)
    }

    /// Writes in the place of what the client has seen.
    pub(super) async fn set(&self, key: &Key, value: Bytes, expiry: Expiry) -> Result<(), Error> {
        let command = Command::Set { value: Value(value), expiry: Some(expiry), context: self.seen(key) };
        self.run(key, command).await.map(drop)
    }

    /// Deletes all siblings. Says whether there was a value.
    pub(super) async fn delete(&self, key: &Key) -> Result<bool, Error> {
        let got = self.look(key).await?;
        self.apply(key, Command::Delete, got.as_ref()).await?;
        Ok(got.is_some_and(|got| !matches!(Found::of(&got), Found::Nothing)))
    }

    /// Runs a command. Says whether it has written.
    pub(super) async fn run(&self, key: &Key, command: Command) -> Result<bool, Error> {
        let got = if command.reads_first() { self.look_before_write(key).await? } else { None };
        self.apply(key, command, got.as_ref()).await
    }

    /// Reads the only value for the client to see, and then runs a command on it.
    pub(super) async fn read_and_run(&self, key: &Key, mut command: Command) -> Result<Option<Entry>, Error> {
        let got = self.look_before_write(key).await?;
        let entry = got.as_ref().map_or(Ok(None), |got| only(key, got))?;
        if let (Command::Set { context, .. }, Some(got)) = (&mut command, &got) {
            *context = Some(got.context.clone());
        }
        let written = self.write(key, command, got.as_ref()).await?;
        // Only now: after an error the client has not seen the value.
        if let Some(context) = written.unwrap_or(got.map(|got| got.context)) {
            self.has_seen(key, context);
        }
        Ok(entry)
    }

    /// If the process was suspended during the read, its result may be older than a deletion that is purged by now.
    async fn look_before_write(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let (began, got) = (Instant::now(), self.look(key).await?);
        if began.elapsed() > 4 * TIMEOUT { Err(self.backend.busy()) } else { Ok(got) }
    }

    async fn apply(&self, key: &Key, command: Command, got: Option<&Got>) -> Result<bool, Error> {
        // A change of TTL does not show the value to the client.
        let is_seen =
            !matches!(command, Command::Expire(..)) || self.seen(key).as_ref() == got.map(|got| &got.context);
        let Some(written) = self.write(key, command, got).await? else { return Ok(false) };
        if let Some(context) = written.filter(|_| is_seen) {
            self.has_seen(key, context);
        }
        Ok(true)
    }

    /// `None`: the command has nothing to write. Otherwise the context that replaces the write, if one is needed.
    async fn write(
        &self,
        key: &Key,
        command: Command,
        got: Option<&Got>,
    ) -> Result<Option<Option<Context>>, Error> {
        if got.is_none() && !matches!(command, Command::Set { .. }) {
            return Ok(None);
        }
        let held = self.backend.memory.buffers.charge();
        held.set(got.map_or(0, value_bytes));
        let (bucket, now_us) = (self.bucket_to_write().await?, self.backend.now_us());
        let decided =
            command.decide(got, bucket.policy, now_us).map_err(|conflict| siblings(key, conflict))?;
        let Some(mutation) = decided else { return Ok(None) };
        let (before, stamping) = (mutation.context.clone(), mutation.stamping);
        let (id, written) = self
            .backend
            .put_at(bucket, mutation.into_put(bucket.id, key.clone()), now_us / 1_000, stamping)
            .await?;
        // Beside the siblings of others there is no context for it. Its request names this write alone.
        Ok(Some(written.context.or_else(|| self.with_request(key, before.as_ref(), id))))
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
}

fn only(key: &Key, got: &Got) -> Result<Option<Entry>, Error> {
    Entry::of(got).map_err(|conflict| siblings(key, conflict))
}

fn siblings(key: &Key, Conflict(count): Conflict) -> Error {
    Error(format!(
        "SIBLINGS {key} has {count} concurrent values: DYNAMO.GET key returns them with their context, and DYNAMO.SET key context value replaces them"
    ))
}
