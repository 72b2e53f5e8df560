//! Background clients that write and read back their own keys, and update a few shared hot keys.
//!
//! A hot key holds a set of words. An update writes the union of all siblings plus a unique word, so an
//! acknowledged word that is in no sibling was lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_client::{Client, ClientError, UpdateOptions};
use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::Sibling;
use tokio::task::JoinSet;

use crate::dataset::{Dataset, describe_error, get, put};
use crate::fixture::Fixture;
use crate::node_client::text;
use crate::timeline::Timeline;

const CLIENTS: usize = 16;

const HOT_KEYS: usize = 3;

/// The pause between a client's requests, which bounds the amount of data to verify.
const THINK_TIME: Duration = Duration::from_millis(25);

/// A handle to the running clients.
pub(crate) struct Load {
    work: Arc<Work>,
    clients: JoinSet<()>,
}

struct Work {
    client: Client,
    bucket: Name,
    is_over: AtomicBool,
    done: AtomicUsize,
    report: Mutex<Report>,
    timeline: Timeline,
}

#[derive(Debug, Default)]
pub(crate) struct Report {
    /// The acknowledged writes to the clients' own keys.
    pub(crate) dataset: Dataset,
    /// The acknowledged words of each hot key.
    pub(crate) words: BTreeMap<String, BTreeSet<String>>,
    /// Requests that failed or had an unknown outcome.
    pub(crate) errors: Vec<String>,
    /// Reads that contradict an acknowledged write.
    pub(crate) wrong_reads: Vec<String>,
}

impl Load {
    /// Starts the clients, and waits for their first requests to complete.
    pub(crate) fn start(fixture: &Fixture) -> Self {
        Self::start_with(fixture, CLIENTS)
    }

    /// Like [`Self::start`], with `count` clients.
    pub(crate) fn start_with(fixture: &Fixture, count: usize) -> Self {
        let work = Arc::new(Work {
            client: fixture.client.clone(),
            bucket: fixture.bucket.clone(),
            is_over: AtomicBool::new(false),
            done: AtomicUsize::new(0),
            report: Mutex::default(),
            timeline: Timeline::default(),
        });
        let mut clients = JoinSet::new();
        for client in 0..count {
            clients.spawn_on(Arc::clone(&work).work(client), fixture.runtime.handle());
        }
        let load = Self { work, clients };
        load.await_more(count * 10);
        load
    }

    /// Adds an event to the timeline.
    pub(crate) fn log_event(&self, what: String) {
        self.work.timeline.log_event(what);
    }

    /// Waits for this many more requests to end, successfully or not.
    pub(crate) fn await_more(&self, requests: usize) {
        let wanted = self.work.done.load(Relaxed) + requests;
        let succeeded = await_until(TIMEOUT, || self.work.done.load(Relaxed) >= wanted);
        assert!(succeeded, "the clients do not get on: {:#?}", self.work.report());
    }

    /// Stops the clients after their current requests.
    pub(crate) fn finish(self, fixture: &Fixture) -> Report {
        self.work.is_over.store(true, Relaxed);
        fixture.runtime.block_on(self.clients.join_all());
        self.work.timeline.print();
        std::mem::take(&mut *self.work.report())
    }

    /// Aborts the clients in the middle of their requests.
    pub(crate) fn abandon(mut self, fixture: &Fixture) -> Report {
        fixture.runtime.block_on(self.clients.shutdown());
        std::mem::take(&mut *self.work.report())
    }
}

impl Work {
    fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn work(self: Arc<Self>, client: usize) {
        for n in 0.. {
            if self.is_over.load(Relaxed) {
                return;
            }
            let began = Instant::now();
            match n % 4 {
                2 => self.read_own(client, n / 2).await,
                3 => self.add_word(&format!("hot-{}", (client + n / 4) % HOT_KEYS), client, n).await,
                _ => self.put_own(client, n).await,
            }
            self.timeline.took(began);
            self.done.fetch_add(1, Relaxed);
            tokio::time::sleep(THINK_TIME).await;
        }
    }

    async fn put_own(&self, client: usize, n: usize) {
        let key = format!("client-{client}-{n}");
        let value = format!("what client {client} put under {n}");
        match put(&self.client, &self.bucket, &key, &value).await {
            Ok(()) => self.report().dataset.insert(key, value),
            Err(error) => self.failed("put", &key, &error),
        }
    }

    async fn read_own(&self, client: usize, n: usize) {
        let key = format!("client-{client}-{n}");
        let Some(acknowledged) = self.report().dataset.value(&key) else { return };
        match get(&self.client, &self.bucket, &key).await {
            Ok(got) if got == [acknowledged.clone()] => {}
            Ok(got) => self.report().wrong_reads.push(format!("{key} is {got:?}, not {acknowledged}")),
            Err(error) => self.failed("get", &key, &error),
        }
    }

    async fn add_word(&self, hot: &str, client: usize, n: usize) {
        let word = format!("{client}:{n}");
        let key = Key::new(hot.to_owned()).unwrap();
        let merge = |siblings: Vec<Sibling>| {
            let values = siblings.into_iter().filter_map(|sibling| sibling.value).map(|value| text(&value));
            let mut all = words(values);
            all.insert(word.clone());
            Some(Value::from(all.into_iter().collect::<Vec<_>>().join(" ")))
        };
        match self.client.update(&self.bucket, &key, &UpdateOptions::default(), merge).await {
            Ok(_) => {
                self.report().words.entry(hot.to_owned()).or_default().insert(word);
            }
            Err(error) => self.failed("update", hot, &error),
        }
    }

    fn failed(&self, what: &str, key: &str, error: &ClientError) {
        self.report().errors.push(format!("{what} {key}: {}", describe_error(error)));
    }
}

/// All words of all these values.
pub(crate) fn words(values: impl IntoIterator<Item = String>) -> BTreeSet<String> {
    values.into_iter().flat_map(|value| value.split(' ').map(str::to_owned).collect::<Vec<_>>()).collect()
}

impl Report {
    /// How many keys were written.
    pub(crate) fn keys(&self) -> usize {
        self.dataset.len() + self.words.len()
    }

    /// Asserts that one node returns all acknowledged writes at R=2.
    pub(crate) fn read_back_at(&self, fixture: &Fixture, n: usize) {
        fixture.read_back_at(n, &self.dataset, 2, false);
        let node_client = fixture.node_client(n);
        for (key, acknowledged) in &self.words {
            let values = fixture.runtime.block_on(node_client.get(key, 2, false)).unwrap();
            let found = words(values);
            let lost: Vec<&String> = acknowledged.difference(&found).collect();
            assert!(lost.is_empty(), "of {} words of {key}, node-{n} lost {lost:?}", acknowledged.len());
        }
    }
}
