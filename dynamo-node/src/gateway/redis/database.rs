//! Maps a Redis database to a bucket. If the bucket keeps siblings, the connection tracks each key's context
//! for the client.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use dynamo_core::gateway::{Command, Conflict, Entry, Expiry};
use dynamo_core::version::context::{open, seal};
use dynamo_types::context::Context;
use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::{Name, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::redis::{DEFAULT_DATABASES, default_bucket};
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Got, Put};
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::Version;
use tokio::time::Instant;

use super::codec::{Error, Prefix};
use super::contexts::Contexts;
use super::multi::watch::Watch;
use crate::gateway::GatewayConfig;
use crate::gateway::access::{Access, Caller};
use crate::gateway::backend::{Backend, Bucket, Found, TIMEOUT};

/// The number of the database that stores scripts. No client can select it.
const SCRIPTS: usize = usize::MAX;

/// A database as one connection sees it.
#[derive(Clone)]
pub(super) struct Database {
    pub(super) backend: Arc<Backend>,
    pub(super) caller: Caller,
    pub(super) number: usize,
    pub(super) name: Name,
    contexts: Arc<Contexts>,
    watch: Arc<Mutex<Watch>>,
}

pub(super) fn database_count(config: &GatewayConfig) -> usize {
    if config.databases.is_empty() { DEFAULT_DATABASES } else { config.databases.len() }
}

fn bucket_name(config: &GatewayConfig, number: usize) -> Name {
    config.databases.get(number).cloned().unwrap_or_else(|| default_bucket(number))
}

/// The first argument as a key.
pub(super) fn parse_key(args: &[Bytes]) -> Result<Key, Error> {
    Key::new(args.first().cloned().unwrap_or_default()).map_err(Error::new)
}

pub(super) fn parse_keys<All: FromIterator<Key>>(args: &[Bytes]) -> Result<All, Error> {
    args.iter().map(|arg| parse_key(std::slice::from_ref(arg))).collect()
}

impl Database {
    pub(super) fn first(backend: Arc<Backend>, caller: Caller) -> Self {
        let contexts = Arc::new(Contexts::new(&backend.memory));
        Self {
            name: bucket_name(&backend.config, 0),
            number: 0,
            backend,
            caller,
            contexts,
            watch: Arc::default(),
        }
    }

    /// Database `number` for the same connection, if it exists.
    pub(super) fn other(&self, number: usize) -> Option<Self> {
        (number < database_count(&self.backend.config)).then(|| Self {
            number,
            name: bucket_name(&self.backend.config, number),
            ..self.clone()
        })
    }

    pub(super) fn script_store(&self) -> Self {
        Self { number: SCRIPTS, name: "redis-scripts".parse().expect("it is a valid name"), ..self.clone() }
    }

    /// The connection's `WATCH` state, across all databases.
    pub(super) fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn authorise(&self, access: Access) -> Result<(), Error> {
        Ok(self.caller.authorise(&self.backend, access, &self.name)?)
    }

    /// Whether the bucket is dedicated to Redis clients.
    pub(super) fn is_dedicated(&self) -> bool {
        self.number == SCRIPTS || self.name.as_str() == format!("redis-{}", self.number)
    }

    /// `None` if the bucket is created on first write and is not in the local metadata yet.
    pub(super) fn bucket(&self) -> Result<Option<Bucket>, Failure> {
        match self.backend.bucket(&self.name) {
            Err(Failure::NoSuchBucket { .. }) if self.is_dedicated() => Ok(None),
            found => found.map(Some),
        }
    }

    /// `None` if no write through any node has created the bucket yet.
    pub(super) async fn existing_bucket(&self) -> Result<Option<Bucket>, Failure> {
        match self.backend.find_bucket(&self.name).await {
            Err(Failure::NoSuchBucket { .. }) if self.is_dedicated() => Ok(None),
            found => found.map(Some),
        }
    }

    pub(super) async fn bucket_to_write(&self) -> Result<Bucket, Error> {
        if let Some(bucket) = self.existing_bucket().await? {
            return Ok(bucket);
        }
        Box::pin(self.backend.create(&self.name, self.caller.from)).await.map_err(|failure| match failure {
            Failure::NoMajority { .. } | Failure::Conflict { .. } => {
                let message = format!(
                    "no key was written, because the bucket {} cannot be created now: {failure}",
                    self.name
                );
                Prefix::TryAgain.error(message).tagged(failure.kind())
            }
            failure => failure.into(),
        })
    }

    /// Reads all siblings, without recording their context as seen by the client.
    pub(super) async fn fetch(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let Some(bucket) = self.existing_bucket().await? else { return Ok(None) };
        let got = self.backend.get(bucket.get(key.clone())).await?;
        self.watch().observe(self.number, key, || Version::of(&got));
        Ok(Some(got))
    }

    /// Like [`Self::fetch`], and counts as a hit or a miss.
    pub(super) async fn look_up(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let got = self.fetch(key).await?;
        self.backend.stats.count_lookup(exists(got.as_ref()));
        Ok(got)
    }

    /// Reads the single value, without recording its context as seen by the client.
    pub(super) async fn peek(&self, key: &Key) -> Result<Option<Entry>, Error> {
        single_value(key, self.fetch(key).await?)
    }

    pub(super) fn remember_context(&self, key: &Key, context: Context) {
        if let Some(token) = self.token(key) {
            self.contexts.insert(token, context);
        }
    }

    /// The context of the client's last read or write of `key`, in a bucket that keeps siblings.
    pub(super) fn last_context(&self, key: &Key) -> Option<Context> {
        self.contexts.get(self.token(key)?)
    }

    /// Writes a value that replaces the versions that the client has seen.
    pub(super) async fn set(&self, key: &Key, value: Bytes, expiry: Expiry) -> Result<(), Error> {
        let command =
            Command::Set { value: Value(value), expiry: Some(expiry), context: self.last_context(key) };
        self.apply(key, command, None, false).await
    }

    /// Fails if the read took too long, as when the process was suspended: its result may predate a tombstone
    /// that has since been purged.
    pub(super) async fn fetch_before_write(&self, key: &Key) -> Result<Option<Got>, Failure> {
        let began = Instant::now();
        let got = self.fetch(key).await?;
        if began.elapsed() > 4 * TIMEOUT { Err(self.backend.busy(BusyCause::Command)) } else { Ok(got) }
    }

    /// Runs a command as a plain write. `is_shown`: the reply contains the value that was read.
    pub(super) async fn apply(
        &self,
        key: &Key,
        mut command: Command,
        got: Option<&Got>,
        is_shown: bool,
    ) -> Result<(), Error> {
        let read = got.map(|got| &got.context);
        let shown = if is_shown { read.cloned() } else { None };
        if let (Command::Set { context, .. }, Some(_)) = (&mut command, &shown) {
            context.clone_from(&shown);
        }
        // A change of TTL alone does not show the value to the client.
        let is_seen =
            is_shown || !matches!(command, Command::Expire(..)) || self.last_context(key).as_ref() == read;
        // After an error the client has seen nothing.
        let context = self.write(key, command, got).await?.unwrap_or(shown);
        if is_seen && let Some(context) = context {
            self.remember_context(key, context);
        }
        Ok(())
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
        // Without a read, a context is the client's own.
        let protects_unseen = got.is_none() && matches!(command, Command::Set { context: Some(_), .. });
        let held = self.backend.memory.buffers.charge();
        held.set(got.map_or(0, Got::value_bytes));
        let bucket = self.bucket_to_write().await?;
        let decided = command
            .decide(got, bucket.policy, self.backend.arrival_us())
            .map_err(|Conflict(count)| siblings(key, count))?;
        let Some(mutation) = decided else { return Ok(None) };
        if let Some(got) = got {
            self.backend.check_not_overtaken(got)?;
        }
        let before = mutation.context.clone();
        let stamping = mutation.stamping;
        let put = Put { protects_unseen, ..mutation.into_put(bucket.id, key.clone()) };
        let (id, written) = self.backend.put_stamped(bucket, put, stamping).await?;
        // A write with concurrent siblings returns no context, so identify it by its request id.
        Ok(Some(written.context.or_else(|| self.with_request(key, before.as_ref(), id))))
    }

    fn with_request(&self, key: &Key, before: Option<&Context>, id: RequestId) -> Option<Context> {
        let token = self.token(key)?;
        let metadata = self.backend.metadata().ok()?;
        let mut past =
            before.and_then(|context| open(&metadata.secret, token, context).ok()).unwrap_or_default();
        // This gateway's request ids increase. The last few are enough for a lagging replica.
        past.requests.keep_last(15);
        past.requests.insert(id);
        seal(&metadata.secret, token, past).ok()
    }

    /// `None` in a bucket without siblings, where contexts are not tracked. In a linearizable bucket, a context
    /// would make the write conditional.
    fn token(&self, key: &Key) -> Option<Token> {
        let bucket = self.bucket().ok()??;
        self.backend.keeps_siblings(bucket).then(|| Token::of(bucket.id, key))
    }
}

pub(super) fn exists(got: Option<&Got>) -> bool {
    got.is_some_and(|got| !matches!(Found::of(got), Found::Nothing))
}

/// `None` for a missing key or a collection.
pub(super) fn single_value(key: &Key, got: Option<Got>) -> Result<Option<Entry>, Error> {
    let Some(got) = got.filter(|got| !is_collection(got)) else { return Ok(None) };
    Entry::of(&got).map_err(|Conflict(count)| siblings(key, count))
}

pub(super) fn is_collection(got: &Got) -> bool {
    DataType::of(got).is_some_and(DataType::is_collection)
}

pub(super) fn siblings(key: &Key, count: usize) -> Error {
    Prefix::Siblings.error(format_args!(
        "{key} has {count} concurrent values: DYNAMO.GET key returns them with their context, and DYNAMO.SET key context value replaces them"
    ))
}
