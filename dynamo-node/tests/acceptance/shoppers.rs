//! Clients that read, overwrite and delete a few shared keys, and record a history. Each has its own
//! connections.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_client::{Client, ClientError, DeleteOptions, GetOptions, PutOptions};
use dynamo_testkit::await_until;
use dynamo_types::context::Context;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use tokio::task::JoinSet;

use crate::admin::LONG_TIMEOUT;
use crate::dataset::describe_error;
use crate::fixture::Fixture;
use crate::history::{History, ReadOp, Word, WriteOp};
use crate::node_client::values;
use crate::timeline::Timeline;

/// One in this many turns is a deletion.
const TURNS_PER_DELETION: usize = 8;

/// A client stays on a key for this many turns, so that it reads its own writes.
const TURNS_PER_KEY: usize = 4;

#[derive(Debug, Clone, Copy)]
pub(crate) struct ShopperConfig {
    pub(crate) clients: usize,
    pub(crate) keys: usize,
    /// The interval between the starts of a client's turns.
    pub(crate) every: Duration,
}

/// A handle to the running clients.
pub(crate) struct Shoppers {
    work: Arc<Work>,
    clients: JoinSet<()>,
}

struct Work {
    config: ShopperConfig,
    bucket: Name,
    is_over: AtomicBool,
    turns: AtomicUsize,
    history: Mutex<History>,
    errors: Mutex<Vec<String>>,
    timeline: Timeline,
}

impl Shoppers {
    /// Starts the clients, and waits for one turn per client.
    pub(crate) fn start(fixture: &Fixture, config: ShopperConfig) -> Self {
        let work = Arc::new(Work {
            config,
            bucket: fixture.bucket.clone(),
            is_over: AtomicBool::new(false),
            turns: AtomicUsize::new(0),
            history: Mutex::default(),
            errors: Mutex::default(),
            timeline: Timeline::default(),
        });
        let mut clients = JoinSet::new();
        for (number, client) in fixture.new_clients(config.clients).into_iter().enumerate() {
            let shopper = Shopper { number, client, work: Arc::clone(&work), own: BTreeMap::new() };
            clients.spawn_on(shopper.shop(), fixture.runtime.handle());
        }
        let shoppers = Self { work, clients };
        shoppers.await_more(config.clients);
        shoppers
    }

    /// Adds an event to the timeline.
    pub(crate) fn log_event(&self, what: impl Into<String>) {
        self.work.timeline.log_event(what.into());
    }

    /// Waits for this many more turns to end, successfully or not.
    pub(crate) fn await_more(&self, turns: usize) {
        let wanted = self.work.turns.load(Relaxed) + turns;
        let succeeded = await_until(LONG_TIMEOUT, || self.work.turns.load(Relaxed) >= wanted);
        assert!(succeeded, "the shoppers do not get on: {:#?}", lock(&self.work.errors));
    }

    /// Stops the clients after their current turns. Asserts that no request failed, and that they read their
    /// own writes.
    pub(crate) fn finish(self, fixture: &Fixture) -> History {
        self.work.is_over.store(true, Relaxed);
        fixture.runtime.block_on(self.clients.join_all());
        self.work.timeline.print();
        let history = lock(&self.work.history).clone();
        let errors = lock(&self.work.errors).clone();
        let violations = history.stale_reads();
        assert!(errors.is_empty() && violations.is_empty(), "{:#?}", (&errors, &violations));
        let (written, deleted, read) = history.count();
        assert!(written > 0 && deleted > 0 && read > 0, "{:?}", (written, deleted, read));
        history
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Shopper {
    number: usize,
    client: Client,
    work: Arc<Work>,
    /// Its last acknowledged write to each key.
    own: BTreeMap<String, WriteOp>,
}

impl Shopper {
    async fn shop(mut self) {
        let config = self.work.config;
        // Stagger the clients across the interval.
        let share = u32::try_from(self.number).unwrap() * 1000 / u32::try_from(config.clients).unwrap();
        let begin = tokio::time::Instant::now() + config.every * share / 1000;
        let mut turns = tokio::time::interval_at(begin, config.every);
        turns.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for turn in 0.. {
            turns.tick().await;
            if self.work.is_over.load(Relaxed) {
                return;
            }
            let key = format!("cart-{}", (self.number + turn / TURNS_PER_KEY) % config.keys);
            let began = Instant::now();
            if let Err(error) = self.take_turn(turn, &key).await {
                let failed = format!("{key}, by client {}: {}", self.number, describe_error(&error));
                lock(&self.work.errors).push(failed);
            }
            self.work.timeline.took(began);
            self.work.turns.fetch_add(1, Relaxed);
        }
    }

    /// Reads the key, and on every other turn overwrites or deletes it.
    async fn take_turn(&mut self, turn: usize, key: &str) -> Result<(), ClientError> {
        let (supersedes, context) = self.look(key).await?;
        match (turn + self.number) % TURNS_PER_DELETION {
            turn if turn % 2 == 1 => Ok(()),
            0 => self.replace(key, None, supersedes, context).await,
            _ => {
                let word = format!("{}:{turn}", self.number);
                self.replace(key, Some(word), supersedes, context).await
            }
        }
    }

    async fn look(&mut self, key: &str) -> Result<(BTreeSet<Word>, Context), ClientError> {
        let own = self.own.get(key).cloned();
        let got = self.client.get(&self.work.bucket, &name(key), &GetOptions::default()).await?;
        let context = got.context.clone();
        let words: BTreeSet<Word> = values(got).into_iter().collect();
        let read_op = ReadOp { client: self.number, key: key.to_owned(), words: words.clone(), own };
        lock(&self.work.history).record_read(read_op);
        Ok((words, context))
    }

    async fn replace(
        &mut self,
        key: &str,
        word: Option<Word>,
        supersedes: BTreeSet<Word>,
        context: Context,
    ) -> Result<(), ClientError> {
        let bucket = &self.work.bucket;
        let name = name(key);
        let context = Some(context);
        let done = if let Some(word) = &word {
            let options = PutOptions { context, ..PutOptions::default() };
            self.client.put(bucket, &name, Value::from(word.clone()), &options).await
        } else {
            let options = DeleteOptions { context, ..DeleteOptions::default() };
            self.client.delete(bucket, &name, &options).await
        };
        let write_op = WriteOp { key: key.to_owned(), word, supersedes, is_acknowledged: done.is_ok() };
        if done.is_ok() {
            self.own.insert(key.to_owned(), write_op.clone());
        }
        lock(&self.work.history).record_write(write_op);
        done.map(|_| ())
    }
}

fn name(key: &str) -> Key {
    Key::new(key.to_owned()).unwrap()
}
