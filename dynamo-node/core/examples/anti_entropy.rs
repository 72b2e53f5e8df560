//! Measures the messages and bytes of anti-entropy between two replicas of 100,000 keys.
//!
//! `cargo run --release -p dynamo-core --features benchmarks --example anti_entropy`

#![expect(clippy::print_stdout, reason = "it is for people to read")]
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "the fixture is for tests")]

#[path = "../tests/claims/fixture/mod.rs"]
#[allow(dead_code, reason = "the tests use more of it")]
mod fixture;

use dynamo_core::config::Config;
use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::repair::Scope;

use fixture::Fixture;
use fixture::records::record_of;

const KEYS: u64 = 100_000;
const HOUR_MS: u64 = 3_600_000;

fn main() {
    println!("{KEYS} keys of two replicas; one side asks, and the other looks too if anything differs");
    for partitions in [64, 1_024] {
        let mut fixture = filled(partitions);
        report(&mut fixture, partitions, "equal");
        fixture.insert_record(2, "key-77", &record_of(1 << 40));
        report(&mut fixture, partitions, "one key stale here");
        fixture.insert_record(2, "one more", &record_of(1 << 41));
        report(&mut fixture, partitions, "one key missing here");
        (0..100).for_each(|number| {
            fixture.insert_record(2, &format!("key-{number}"), &record_of((1 << 42) + number));
        });
        report(&mut fixture, partitions, "100 keys stale here");
    }
}

fn filled(partitions: u32) -> Fixture {
    let config = Config { repair_interval_ms: HOUR_MS, reap_interval_ms: HOUR_MS, ..Config::default() };
    let mut fixture = Fixture::with_partitions(partitions, 2, Quorum::new(2, 2, 2).unwrap(), config);
    (0..KEYS).for_each(|number| fixture.insert_record(1, &format!("key-{number}"), &record_of(number)));
    *fixture.store_mut(2) = fixture.store(1).clone();
    fixture
}

fn report(fixture: &mut Fixture, partitions: u32, what: &str) {
    fixture.delivered.clear();
    fixture.admin(1, Command::Repair(Scope::default())).unwrap();
    fixture.run_for(1_000);
    let mut messages = 0;
    let mut bytes = 0;
    let mut sums = 0;
    let mut hashes = 0;
    let mut records = 0;
    for envelope in &fixture.delivered {
        let Body::AntiEntropy(message) = &envelope.body else { continue };
        messages += 1;
        bytes += dynamo_types::wire::encode(envelope).len();
        match message {
            AntiEntropyMessage::Roots { roots, .. } => sums += roots.len(),
            AntiEntropyMessage::Sums { sums: message, .. } => sums += message.len(),
            AntiEntropyMessage::Rows { rows, .. } => hashes += rows.len(),
            AntiEntropyMessage::Records { records: message, .. } => records += message.len(),
            _ => {}
        }
    }
    println!(
        "Q={partitions:<5} {what:<22} {messages:>5} messages {bytes:>7} bytes: {sums:>5} sums, {hashes:>4} hashes of \
         records, {records:>4} records"
    );
}
