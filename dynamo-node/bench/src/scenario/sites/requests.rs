//! The same plain requests through every interface.

use std::cell::Cell;
use std::net::SocketAddr;

use bytes::Bytes;
use dynamo_client::{Client, GetOptions, PutOptions};
use dynamo_types::key::{Key, Value};

use crate::BoxError;
use crate::data::Values;
use crate::scenario::open_loop::Pool;
use crate::system::dev::DevCluster;
use crate::system::http;
use crate::system::redis::{WorkerSession, command};

const BUCKET: &str = "redis-0";

/// The number of keys of each type.
const KEYS: usize = 101;

#[derive(Debug, Clone, Copy)]
pub(super) enum Interface {
    Rust,
    Http,
    Redis,
}

#[derive(Clone, Copy)]
pub(super) enum Class {
    Get,
    Put,
    /// An update of a counter, a set and a map in turn.
    Typed,
}

pub(super) const INTERFACES: [Interface; 3] = [Interface::Rust, Interface::Http, Interface::Redis];
pub(super) const CLASSES: [Class; 3] = [Class::Get, Class::Put, Class::Typed];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Get,
    Put,
    Increment,
    AddMember,
    SetField,
}

pub(super) struct Clients {
    client: Client,
    gateways: Vec<(SocketAddr, Pool)>,
    values: Values,
    /// Requests so far, by interface and class.
    sent: [Cell<usize>; INTERFACES.len() * CLASSES.len()],
    /// Increments that were sent, and that were acknowledged.
    increments: (Cell<usize>, Cell<usize>),
}

impl Clients {
    /// Connects to the gateways of these nodes, and stores the keys to read.
    pub(super) async fn connect(cluster: &DevCluster, nodes: &[usize]) -> Result<Self, BoxError> {
        let mut gateways = Vec::new();
        let values = Values::new(1024);
        for &node in nodes {
            let [http, redis] = cluster.gateways(node)?;
            gateways.push((http, Pool::open(redis, 4).await?));
        }
        let (_, pool) = gateways.first().ok_or("there is no gateway")?;
        for number in 0..KEYS {
            pool.send(encode(Verb::Put, &key_of(Verb::Get, number), &values.get(number))).await?;
        }
        let client = Client::connect(&cluster.profile).await?;
        Ok(Self { client, gateways, values, sent: Default::default(), increments: Default::default() })
    }

    pub(super) async fn send(&self, interface: Interface, class: Class) -> Result<(), BoxError> {
        let sent =
            self.sent.get(interface as usize * CLASSES.len() + class as usize).ok_or("no such stream")?;
        // Interfaces use different keys at any one time.
        let number = sent.replace(sent.get() + 1) + interface as usize * KEYS / INTERFACES.len();
        let verb = match (class, number % 3) {
            (Class::Get, _) => Verb::Get,
            (Class::Put, _) => Verb::Put,
            (Class::Typed, 0) => Verb::Increment,
            (Class::Typed, 1) => Verb::AddMember,
            (Class::Typed, _) => Verb::SetField,
        };
        let key = key_of(verb, number);
        let value = self.values.get(number);
        let (address, pool) =
            self.gateways.get(number / 3 % self.gateways.len()).ok_or("there is no gateway")?;
        let count = |counter: &Cell<usize>| counter.update(|sum| sum + usize::from(verb == Verb::Increment));
        count(&self.increments.0);
        match interface {
            Interface::Rust => self.call(verb, &Key::new(key)?, value).await?,
            Interface::Http => request(*address, verb, &key, &value).await?,
            Interface::Redis => pool.send(encode(verb, &key, &value)).await?,
        }
        count(&self.increments.1);
        Ok(())
    }

    /// Whether the counters at this Redis port have every acknowledged increment. One that counts twice is an error.
    pub(super) async fn are_counted_at(&self, redis: SocketAddr) -> Result<bool, BoxError> {
        let keys: Vec<String> = (0..KEYS).map(|number| key_of(Verb::Increment, number)).collect();
        let mut session = WorkerSession::connect(redis).await?;
        let counters = session.call(&format!("MGET {}", keys.join(" "))).await?;
        let sum: usize = counters.iter().map(|counter| counter.parse::<usize>()).sum::<Result<_, _>>()?;
        let sent = self.increments.0.get();
        let acknowledged = self.increments.1.get();
        if sum > sent {
            return Err(format!("the counters add up to {sum} after {sent} increments").into());
        }
        Ok(sum >= acknowledged)
    }

    async fn call(&self, verb: Verb, key: &Key, value: Bytes) -> Result<(), BoxError> {
        let client = &self.client;
        let bucket = &BUCKET.parse()?;
        match verb {
            Verb::Get => {
                let got = client.get(bucket, key, &GetOptions::default()).await?;
                got.siblings.first().ok_or("a key is missing")?;
            }
            Verb::Put => _ = client.put(bucket, key, Value(value), &PutOptions::default()).await?,
            Verb::Increment => _ = client.counter_at(bucket, key).increment(1).await?,
            Verb::AddMember => _ = client.set_at(bucket, key).add(["member"]).await?,
            Verb::SetField => _ = client.map_at(bucket, key).set([("field", "value")]).await?,
        }
        Ok(())
    }
}

fn key_of(verb: Verb, number: usize) -> String {
    format!("key-{}-{}", verb as u8, number % KEYS)
}

async fn request(address: SocketAddr, verb: Verb, key: &str, value: &[u8]) -> Result<(), BoxError> {
    let (method, route, body): (_, _, &[u8]) = match verb {
        Verb::Get => ("GET", "keys", &[]),
        Verb::Put => ("PUT", "keys", value),
        Verb::Increment => ("POST", "counters", br#"{"increment": 1}"#),
        Verb::AddMember => ("POST", "sets", br#"{"add": ["member"]}"#),
        Verb::SetField => ("POST", "maps", br#"{"set": {"field": "value"}}"#),
    };
    let headers = if method == "POST" { "Content-Type: application/json\r\n" } else { "" };
    let line = format!("{method} /v1/buckets/{BUCKET}/{route}/{key}");
    http::send(address, &line, headers, body).await.map(drop)
}

fn encode(verb: Verb, key: &str, value: &[u8]) -> Vec<u8> {
    let key = key.as_bytes();
    match verb {
        Verb::Get => command(&[b"GET", key]),
        Verb::Put => command(&[b"SET", key, value]),
        Verb::Increment => command(&[b"INCR", key]),
        Verb::AddMember => command(&[b"SADD", key, b"member"]),
        Verb::SetField => command(&[b"HSET", key, b"field", b"value"]),
    }
}
