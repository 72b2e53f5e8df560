//! The same commands through the Redis ports of the healthy nodes, and through the Rust client.

use bytes::Bytes;
use dynamo_client::{Client, Conditional, ConditionalOptions, ConvergentOptions, GetOptions, PutOptions};
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::update::Operation;

use crate::BoxError;
use crate::data::Values;
use crate::scenario::open_loop::Pool;
use crate::scenario::traffic::key;
use crate::system::dev::DevCluster;
use crate::system::redis::command;

pub(super) const VALUE_BYTES: usize = 1024;

/// The number of counters, and of hashes.
const TYPED_KEYS: usize = 51;

#[derive(Debug, Clone, Copy)]
pub(super) enum Interface {
    Redis,
    Rust,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    Get,
    Set,
    /// A put in a bucket with siblings, which any owner coordinates.
    Put,
    /// DEL, INCR, HSET and SET NX in turn.
    Update,
}

/// Each is a row of the table.
pub(super) const STREAMS: [(Interface, Class); 7] = [
    (Interface::Redis, Class::Get),
    (Interface::Redis, Class::Set),
    (Interface::Redis, Class::Update),
    (Interface::Rust, Class::Get),
    (Interface::Rust, Class::Set),
    (Interface::Rust, Class::Put),
    (Interface::Rust, Class::Update),
];

impl Class {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Set => "SET",
            Self::Put => "put with siblings",
            Self::Update => "updates",
        }
    }
}

#[derive(Clone, Copy)]
enum Verb {
    Get,
    Set,
    Delete,
    Increment,
    SetField,
    Create,
}

pub(super) struct Clients {
    pools: Vec<Pool>,
    client: Client,
    keys: usize,
    values: Values,
}

impl Clients {
    /// The cluster must hold this many numbered keys.
    pub(super) async fn connect(cluster: &DevCluster, keys: usize) -> Result<Self, BoxError> {
        let mut pools = Vec::new();
        for node in 2..=cluster.profile.addresses.len() {
            let [_, redis] = cluster.gateways(node)?;
            pools.push(Pool::open(redis, 16).await?);
        }
        let client = Client::connect(&cluster.profile).await?;
        Ok(Self { pools, client, keys, values: Values::new(VALUE_BYTES) })
    }

    pub(super) async fn send(
        &self,
        interface: Interface,
        class: Class,
        number: usize,
    ) -> Result<(), BoxError> {
        // Each interface reads, overwrites and deletes its own sixths of the stored keys.
        let stored = |part: usize| key(number % (self.keys / 6) * 6 + part * 2 + interface as usize);
        let named = |kind: &str, number: usize| format!("{kind}:{interface:?}:{number}").into_bytes();
        let (verb, key) = match (class, number % 4) {
            (Class::Get, _) => (Verb::Get, stored(0)),
            (Class::Set, _) => (Verb::Set, stored(1)),
            (Class::Put, _) => (Verb::Set, named("new", number)),
            (Class::Update, 0) => (Verb::Delete, stored(2)),
            (Class::Update, 1) => (Verb::Increment, named("counter", number % TYPED_KEYS)),
            (Class::Update, 2) => (Verb::SetField, named("hash", number % TYPED_KEYS)),
            (Class::Update, _) => (Verb::Create, named("lock", number)),
        };
        let value = self.values.get(number);
        match interface {
            Interface::Redis => {
                let pool = self.pools.get(number / 4 % self.pools.len()).ok_or("no node is healthy")?;
                pool.send(encode(verb, &key, &value)).await
            }
            Interface::Rust => {
                let bucket = if class == Class::Put { "default" } else { "redis-0" };
                self.call(verb, bucket, &Key::new(key)?, value).await
            }
        }
    }

    async fn call(&self, verb: Verb, bucket: &str, key: &Key, value: Bytes) -> Result<(), BoxError> {
        let client = &self.client;
        let bucket = &bucket.parse()?;
        match verb {
            Verb::Get => {
                let got = client.get(bucket, key, &GetOptions::default()).await?;
                got.siblings.first().ok_or("a key is missing")?;
            }
            Verb::Set => _ = client.put(bucket, key, Value(value), &PutOptions::default()).await?,
            Verb::Delete => {
                client
                    .apply_convergent(bucket, key, vec![Operation::Delete], &ConvergentOptions::default())
                    .await?;
            }
            Verb::Increment => _ = client.counter_at(bucket, key).increment(1).await?,
            Verb::SetField => _ = client.map_at(bucket, key).set([("field", value)]).await?,
            Verb::Create => {
                let options = ConditionalOptions::default();
                if let Conditional::NotMet(_) =
                    client.put_if_absent(bucket, key, Value(value), &options).await?
                {
                    return Err("a new key already exists".into());
                }
            }
        }
        Ok(())
    }
}

fn encode(verb: Verb, key: &[u8], value: &[u8]) -> Vec<u8> {
    match verb {
        Verb::Get => command(&[b"GET", key]),
        Verb::Set => command(&[b"SET", key, value]),
        Verb::Delete => command(&[b"DEL", key]),
        Verb::Increment => command(&[b"INCR", key]),
        Verb::SetField => command(&[b"HSET", key, b"field", value]),
        Verb::Create => command(&[b"SET", key, value, b"NX"]),
    }
}
