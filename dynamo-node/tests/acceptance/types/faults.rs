//! An acknowledged increment counts exactly once, one whose outcome is unknown at most once, and a failed one never.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::Duration;

use dynamo_client::{ConvergentOptions, Counter, Key, Outcome};
use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_types::wire::update::Contents;

use super::{await_converged, key, shop};
use crate::fixture::{Fixture, NODES};

const COUNTERS: usize = 6;
const CLIENTS: usize = 3;

/// The increments that every counter must acknowledge in every phase.
const INCREMENTS_MIN: i64 = 15;

struct Tally {
    key: Key,
    acknowledged: AtomicI64,
    unknown: AtomicI64,
}

#[test]
fn increments_count_once_while_nodes_are_killed_and_paused() {
    let mut fixture = shop("3");
    let tally = |n| Tally { key: key(&format!("hits:{n}")), acknowledged: 0.into(), unknown: 0.into() };
    let tallies: Vec<_> = (0..COUNTERS).map(tally).map(Arc::new).collect();
    let is_over = Arc::new(AtomicBool::new(false));
    let mut workers = Vec::new();
    let options = ConvergentOptions::default().with_timeout(Duration::from_secs(3));
    for client in fixture.new_clients(CLIENTS) {
        for tally in &tallies {
            let counter = client.counter_at(&fixture.bucket, &tally.key).with_options(options.clone());
            workers.push(fixture.runtime.spawn(count(counter, Arc::clone(tally), Arc::clone(&is_over))));
        }
    }

    await_progress(&tallies, "no fault");
    for n in NODES {
        fixture.cluster.kill9(n);
        await_progress(&tallies, &format!("node-{n} killed"));
        fixture.cluster.restart(n);
        fixture.await_up(n);
        await_progress(&tallies, &format!("node-{n} restarted"));
    }
    // A paused coordinator applies what it has received when it resumes, after its clients have moved on.
    for n in NODES {
        fixture.cluster.freeze(n);
        await_progress(&tallies, &format!("node-{n} paused"));
        fixture.cluster.thaw(n);
        fixture.await_up(n);
        await_progress(&tallies, &format!("node-{n} resumed"));
    }
    NODES.into_iter().for_each(|n| fixture.cluster.kill9(n));
    NODES.into_iter().for_each(|n| fixture.cluster.restart(n));
    await_progress(&tallies, "all killed and restarted");
    is_over.store(true, Relaxed);
    workers.into_iter().for_each(|worker| fixture.runtime.block_on(worker).unwrap());

    fixture.await_healthy();
    await_converged(&fixture, tallies.iter().map(|tally| &tally.key));
    for Tally { key, acknowledged, unknown } in tallies.iter().map(Arc::as_ref) {
        let acknowledged = acknowledged.load(Relaxed);
        let unknown = unknown.load(Relaxed);
        let totals = NODES.map(|n| total(&fixture, n, key));
        let report = format!("{key}: {acknowledged} acknowledged, {unknown} unknown, read {totals:?}");
        println!("{report}");
        assert!(
            totals.iter().all(|total| (acknowledged..=acknowledged + unknown).contains(total)),
            "{report}"
        );
    }
}

async fn count(counter: Counter, tally: Arc<Tally>, is_over: Arc<AtomicBool>) {
    while !is_over.load(Relaxed) {
        match counter.increment(1).await.map_err(|error| error.outcome()) {
            Ok(_) => _ = tally.acknowledged.fetch_add(1, Relaxed),
            Err(Outcome::Unknown) => _ = tally.unknown.fetch_add(1, Relaxed),
            Err(_) => {}
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

fn await_progress(tallies: &[Arc<Tally>], phase: &str) {
    let before: Vec<_> = tallies.iter().map(|tally| tally.acknowledged.load(Relaxed)).collect();
    for (tally, before) in tallies.iter().zip(before) {
        let has_grown = || tally.acknowledged.load(Relaxed) >= before + INCREMENTS_MIN;
        assert!(await_until(TIMEOUT, has_grown), "{phase}: {} takes no increments", tally.key);
    }
}

fn total(fixture: &Fixture, n: usize, key: &Key) -> i64 {
    let node_client = fixture.node_client(n);
    match fixture.runtime.block_on(node_client.contents(key)).unwrap() {
        Contents::Value(sum, None) => crate::node_client::text(&sum).parse().unwrap(),
        other => panic!("{key} holds {other:?}"),
    }
}
