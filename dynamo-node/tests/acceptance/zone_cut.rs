//! One of three distant zones is cut off while clients work in all of them.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use dynamo_client::Client;
use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_types::id::Name;
use dynamo_types::wire::status::Liveness;
use tokio::runtime::Handle;

use crate::dataset::{self, Dataset, describe_error};
use crate::fixture::Fixture;
use crate::gateways::{Gateway, Outcome, REDIS_BUCKET};

/// Each zone with its nodes.
const ZONES: [(&str, [usize; 2]); 3] = [("a", [1, 4]), ("b", [2, 5]), ("c", [3, 6])];
const CUT: &str = "c";

const PAUSE: Duration = Duration::from_millis(20);

#[test]
fn zone_partition_loses_no_writes_and_other_zones_serve() {
    let fixture = Fixture::of(&["--nodes", "6", "--zones", "3", "--latency", "20ms", "--partitions", "16"]);
    // Creating the bucket needs a majority, so it happens before the cut.
    Gateway::of(&fixture, 1).redis("SET first write").unwrap();
    fixture.await_healthy();
    let mut users = Vec::new();
    // Zone a comes last, so that the fixture's later clients are outside the cut.
    for (zone, [one, other]) in ZONES.into_iter().rev() {
        fixture.cluster.place_clients(zone);
        let quic = Interface::Quic(fixture.new_client(), fixture.runtime.handle().clone());
        let http = Gateway::of(&fixture, one);
        let redis = Gateway::of(&fixture, other);
        users
            .extend([quic, Interface::Http(http), Interface::Redis(redis)].map(|way| User::start(zone, way)));
    }
    await_writes(&users, 10);

    fixture.cluster.cut(CUT);
    for n in ZONES[2].1 {
        fixture.await_seen_by(&ZONES[0].1, n, |seen| seen == Liveness::Down);
    }
    // The isolated zone has two nodes, which is enough for a sloppy write quorum.
    await_writes(&users, 3);
    fixture.cluster.heal();
    await_writes(&users, 10);

    users.iter().for_each(|user| user.shared.is_over.store(true, Relaxed));
    let results: Vec<_> = users.into_iter().map(User::finish).collect();
    fixture.await_healthy();
    for (bucket, acknowledged) in results {
        fixture.runtime.block_on(acknowledged.read_back(&fixture.client, &bucket));
    }
}

/// Waits until every user has had this many more writes acknowledged.
fn await_writes(users: &[User], more: usize) {
    let count = |user: &User| user.shared.acknowledged.lock().unwrap().len();
    let wanted: Vec<usize> = users.iter().map(|user| count(user) + more).collect();
    for (user, wanted) in users.iter().zip(wanted) {
        let is_done = await_until(TIMEOUT, || count(user) >= wanted);
        assert!(is_done, "{} cannot write: {:#?}", user.name, user.shared.failures.lock().unwrap());
    }
}

enum Interface {
    Quic(Client, Handle),
    Http(Gateway),
    Redis(Gateway),
}

impl Interface {
    fn name(&self) -> &'static str {
        match self {
            Self::Quic(..) => "quic",
            Self::Http(_) => "http",
            Self::Redis(_) => "redis",
        }
    }

    fn bucket(&self) -> Name {
        if matches!(self, Self::Redis(_)) { REDIS_BUCKET } else { "default" }.parse().unwrap()
    }

    fn put(&self, key: &str, value: &str) -> Outcome<()> {
        match self {
            Self::Quic(client, runtime) => {
                let put = runtime.block_on(dataset::put(client, &self.bucket(), key, value));
                put.map_err(|error| describe_error(&error).into())
            }
            Self::Http(gateway) => gateway.http("PUT", key, value).map(drop),
            Self::Redis(gateway) => gateway.redis(&format!("SET {key} {value}")).map(drop),
        }
    }

    fn get(&self, key: &str) -> Outcome<String> {
        match self {
            Self::Quic(client, runtime) => {
                let got = runtime.block_on(dataset::get(client, &self.bucket(), key));
                got.map(|values| values.concat()).map_err(|error| describe_error(&error).into())
            }
            Self::Http(gateway) => gateway.http("GET", key, ""),
            Self::Redis(gateway) => gateway.redis(&format!("GET {key}")),
        }
    }
}

/// A thread that writes new keys through one interface in one zone, and reads each back.
struct User {
    name: String,
    zone: &'static str,
    bucket: Name,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    is_over: AtomicBool,
    acknowledged: Mutex<Dataset>,
    failures: Mutex<Vec<String>>,
}

impl User {
    fn start(zone: &'static str, interface: Interface) -> Self {
        let name = format!("{}-in-{zone}", interface.name());
        let bucket = interface.bucket();
        let shared = Arc::new(Shared::default());
        let prefix = name.clone();
        let own = Arc::clone(&shared);
        let thread = thread::spawn(move || {
            for number in (0u64..).take_while(|_| !own.is_over.load(Relaxed)) {
                let key = format!("{prefix}-{number}");
                let value = format!("value-{number}");
                if let Err(error) = own.write_and_read(&interface, &key, &value) {
                    own.failures.lock().unwrap().push(format!("{key}: {error}"));
                }
                thread::sleep(PAUSE);
            }
        });
        Self { name, zone, bucket, shared, thread: Some(thread) }
    }

    /// Returns the bucket and its acknowledged writes. Only requests in the isolated zone may have failed.
    fn finish(mut self) -> (Name, Dataset) {
        self.thread.take().unwrap().join().unwrap();
        let failures = self.shared.failures.lock().unwrap();
        assert!(self.zone == CUT || failures.is_empty(), "{failures:#?}");
        (self.bucket.clone(), self.shared.acknowledged.lock().unwrap().clone())
    }
}

impl Drop for User {
    /// Stops the thread of a failed test.
    fn drop(&mut self) {
        self.shared.is_over.store(true, Relaxed);
    }
}

impl Shared {
    fn write_and_read(&self, interface: &Interface, key: &str, value: &str) -> Outcome<()> {
        interface.put(key, value).map_err(|error| format!("put: {error}"))?;
        self.acknowledged.lock().unwrap().insert(key.to_owned(), value.to_owned());
        let found = interface.get(key).map_err(|error| format!("get: {error}"))?;
        if found == value { Ok(()) } else { Err(format!("get returned `{found}`").into()) }
    }
}
