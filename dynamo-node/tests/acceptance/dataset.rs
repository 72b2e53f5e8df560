//! A set of expected values, with helpers to write and verify them. The helpers panic on a failed request
//! unless they return it.

use std::collections::BTreeMap;
use std::future::Future;

use dynamo_client::{Client, ClientError, DeleteOptions, GetOptions, PutOptions};
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use tokio::task::JoinSet;

use crate::node_client::{NodeClient, values};

/// The number of requests in flight.
const CONCURRENCY: usize = 16;

/// Grows a value of about 30 bytes to 4 kB.
const LONG_REPEATS: usize = 128;

/// Keys, each written once, with their values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Dataset(BTreeMap<String, String>);

impl Dataset {
    /// Generates `count` keys with this prefix.
    pub(crate) fn of(prefix: &str, count: usize) -> Self {
        Self((0..count).map(|n| (format!("{prefix}-{n}"), format!("what {prefix} put under {n}"))).collect())
    }

    /// Like [`Self::of`], with values of a few kilobytes.
    pub(crate) fn of_long(prefix: &str, count: usize) -> Self {
        let Self(short) = Self::of(prefix, count);
        Self(short.into_iter().map(|(key, value)| (key, value.repeat(LONG_REPEATS))).collect())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn value(&self, key: &str) -> Option<String> {
        self.0.get(key).cloned()
    }

    /// Records an acknowledged value.
    pub(crate) fn insert(&mut self, key: String, value: String) {
        self.0.insert(key, value);
    }

    /// The union of both sets.
    pub(crate) fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// Writes all entries.
    pub(crate) async fn write(&self, client: &Client, bucket: &Name) {
        self.each(|key, value| {
            let client = client.clone();
            let bucket = bucket.clone();
            async move {
                let put = put(&client, &bucket, &key, &value).await;
                put.unwrap_or_else(|error| panic!("put {key}: {}", describe_error(&error)));
            }
        })
        .await;
    }

    /// Asserts that a client reads every value.
    pub(crate) async fn read_back(&self, client: &Client, bucket: &Name) {
        self.each(|key, value| {
            let client = client.clone();
            let bucket = bucket.clone();
            async move {
                let got = get(&client, &bucket, &key).await;
                let got = got.unwrap_or_else(|error| panic!("get {key}: {}", describe_error(&error)));
                assert_eq!(got, [value], "{key}");
            }
        })
        .await;
    }

    /// Asserts that one node returns every value.
    pub(crate) async fn read_back_at(&self, node_client: &NodeClient, r: u8, strict: bool) {
        self.each(|key, value| {
            let node_client = node_client.clone();
            async move {
                let got = node_client.get(&key, r, strict).await;
                let got = got.unwrap_or_else(|failure| panic!("get {key}: {failure}"));
                assert_eq!(got, [value], "{key}");
            }
        })
        .await;
    }

    /// Splits the entries into those whose index matches and the rest.
    pub(crate) fn split(self, predicate: impl Fn(usize) -> bool) -> (Self, Self) {
        let (chosen, others): (Vec<_>, Vec<_>) =
            self.0.into_iter().enumerate().partition(|(index, _)| predicate(*index));
        let entries = |numbered: Vec<(usize, _)>| numbered.into_iter().map(|(_, entry)| entry).collect();
        (Self(entries(chosen)), Self(entries(others)))
    }

    /// The same keys with other values.
    pub(crate) fn rewritten(&self, what: &str) -> Self {
        Self(self.0.keys().map(|key| (key.clone(), format!("{what} under {key}"))).collect())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// Reads every key and overwrites it with that context.
    pub(crate) async fn replace(&self, client: &Client, bucket: &Name) {
        self.each(|key, value| {
            let client = client.clone();
            let bucket = bucket.clone();
            let key = Key::new(key).unwrap();
            async move {
                let got = client.get(&bucket, &key, &GetOptions::default()).await.unwrap();
                let options = PutOptions { context: Some(got.context), ..PutOptions::default() };
                client.put(&bucket, &key, Value::from(value), &options).await.unwrap();
            }
        })
        .await;
    }

    /// Reads every key and deletes it with that context.
    pub(crate) async fn delete(&self, client: &Client, bucket: &Name) {
        self.each(|key, _| {
            let client = client.clone();
            let bucket = bucket.clone();
            let key = Key::new(key).unwrap();
            async move {
                let got = client.get(&bucket, &key, &GetOptions::default()).await.unwrap();
                let options = DeleteOptions { context: Some(got.context), ..DeleteOptions::default() };
                client.delete(&bucket, &key, &options).await.unwrap();
            }
        })
        .await;
    }

    /// Asserts that one node finds none of the keys.
    pub(crate) async fn assert_absent_at(&self, node_client: &NodeClient, r: u8) {
        self.each(|key, _| {
            let node_client = node_client.clone();
            async move {
                assert_eq!(
                    node_client.get(&key, r, false).await.unwrap(),
                    Vec::<String>::new(),
                    "{key} is back"
                );
            }
        })
        .await;
    }

    /// Asserts that a client finds none of the keys.
    pub(crate) async fn assert_absent(&self, client: &Client, bucket: &Name) {
        self.each(|key, _| {
            let client = client.clone();
            let bucket = bucket.clone();
            async move {
                assert_eq!(get(&client, &bucket, &key).await.unwrap(), Vec::<String>::new(), "{key} is back");
            }
        })
        .await;
    }

    /// Like [`Self::assert_absent_at`], but returns the first failed request.
    pub(crate) async fn try_assert_absent_at(&self, node_client: &NodeClient, r: u8) -> Result<(), Failure> {
        for key in self.0.keys() {
            assert_eq!(node_client.get(key, r, false).await?, Vec::<String>::new(), "{key} is back");
        }
        Ok(())
    }

    /// Counts the keys that one node still finds, and asserts that their values are correct.
    pub(crate) async fn count_present_at(&self, node_client: &NodeClient, r: u8) -> usize {
        let mut left = 0;
        for (key, value) in &self.0 {
            let got = node_client.get(key, r, false).await.unwrap();
            assert!(got.is_empty() || got == [value.clone()], "{key} is {got:?}");
            left += got.len();
        }
        left
    }

    /// Like [`Self::read_back_at`], but returns the first failed request.
    pub(crate) async fn try_read_at(&self, node_client: &NodeClient, r: u8) -> Result<(), Failure> {
        for (key, value) in &self.0 {
            assert_eq!(node_client.get(key, r, false).await?, std::slice::from_ref(value), "{key}");
        }
        Ok(())
    }

    /// Runs a task for each entry, with bounded concurrency.
    async fn each<D>(&self, task: impl Fn(String, String) -> D)
    where
        D: Future<Output = ()> + Send + 'static,
    {
        let mut in_flight = JoinSet::new();
        for (key, value) in &self.0 {
            if in_flight.len() >= CONCURRENCY {
                // Propagate a task's panic.
                in_flight.join_next().await.unwrap().unwrap();
            }
            in_flight.spawn(task(key.clone(), value.clone()));
        }
        in_flight.join_all().await;
    }
}

/// Writes a key without a context.
pub(crate) async fn put(client: &Client, bucket: &Name, key: &str, value: &str) -> Result<(), ClientError> {
    let key = Key::new(key.to_owned()).unwrap();
    let value = Value::from(value.to_owned());
    client.put(bucket, &key, value, &PutOptions::default()).await.map(|_| ())
}

/// The values of a key.
pub(crate) async fn get(client: &Client, bucket: &Name, key: &str) -> Result<Vec<String>, ClientError> {
    let key = Key::new(key.to_owned()).unwrap();
    client.get(bucket, &key, &GetOptions::default()).await.map(values)
}

/// An error with its cause, in one line.
pub(crate) fn describe_error(error: &ClientError) -> String {
    format!("{error} ({})", error.cause().unwrap_or_default())
}
