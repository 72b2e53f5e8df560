//! A child process runs a script until it is killed. The store must then hold a prefix of each partition's
//! operations, in the order in which they ran, that includes every acknowledged one.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::sync_channel;

use dynamo_core::durable::Recovery;
use dynamo_core::store::{StoreFailure, StoreOp, Ticket};
use dynamo_types::id::Boot;

use super::late_reads::erratic_disk;
use super::model::{Model, partitions};
use super::script::Script;
use super::{CLUSTER, Fixture, NODE, fresh_dir, one_by_one, open, unlimited};
use crate::store::{Completion, Opened, Store, StoreConfig};

const DIR: &str = "DYNAMO_STORE_CRASH_DIR";
const SEED: &str = "DYNAMO_STORE_CRASH_SEED";
const OPS: u64 = 100_000;

/// How many operations are in flight at once.
const WINDOW: usize = 48;

/// From this seed on, cold reads finish late and other writes pass them.
const LATE_SEEDS: u64 = 100;

/// The child's operations, in the order of their tickets.
fn operations(seed: u64) -> impl Iterator<Item = StoreOp> {
    let mut script = Script::new(seed);
    std::iter::repeat_with(move || {
        let op = script.any_op();
        _ = script.model.run(op.clone());
        op
    })
    // These do not report when they ran.
    .filter(move |op| seed < LATE_SEEDS || !matches!(op, StoreOp::DeleteQuarantined { .. }))
}

fn config() -> StoreConfig {
    // Small memtables, so that some kills interrupt a flush.
    StoreConfig { memtable_bytes: 128 * 1024, sync_interval_ms: 5, ..unlimited() }
}

/// Runs the script until it is killed, printing a line when an operation has run and when it is synced.
#[test]
#[ignore = "the crash test's child process"]
fn child() {
    let (Ok(dir), Ok(seed)) = (std::env::var(DIR), std::env::var(SEED)) else {
        panic!("{DIR} and {SEED} are wanted");
    };
    let seed: u64 = seed.parse().unwrap();
    let (free, wait) = sync_channel(WINDOW);
    let print = |what, Ticket(ticket)| writeln!(std::io::stdout().lock(), "\n{what} {ticket}.").unwrap();
    let complete = one_by_one(move |completion| match completion {
        Completion::Applied(ticket, _) => print("ran", ticket),
        Completion::Synced(ticket, _) => {
            print("synced", ticket);
            free.send(()).unwrap();
        }
        Completion::Failed(
            ticket,
            StoreFailure::Outdated { .. } | StoreFailure::Behind { .. } | StoreFailure::RecordTooLarge { .. },
        ) => {
            print("ran", ticket);
            free.send(()).unwrap();
        }
        failed => panic!("{failed:?}"),
    });
    let config = StoreConfig { processors: if seed == LATE_SEEDS { 8 } else { 2 }, ..config() };
    let Opened { store, .. } = Store::open(dir.as_ref(), CLUSTER, NODE, config, complete).unwrap();
    if seed < LATE_SEEDS {
        store.state.assume_cold(false);
    } else {
        assert!(store.state.slow_disk.set(erratic_disk()).is_ok());
    }
    store.throttle_compaction(50);
    for (ticket, op) in (0..OPS).zip(operations(seed)) {
        if ticket >= WINDOW as u64 {
            wait.recv().unwrap();
        }
        store.submit([(Ticket(ticket), op)]);
    }
}

/// Kills a child after `until` acknowledgements. Returns the tickets that ran, and the acknowledged ones.
fn run_child(dir: &std::path::Path, seed: u64, until: usize) -> (Vec<usize>, Vec<usize>) {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", "--nocapture", concat!(module_path!(), "::child")].map(|argument| {
            // The harness names tests without the crate.
            argument.strip_prefix("dynamo_node::").unwrap_or(argument)
        }))
        .env(DIR, dir)
        .env(SEED, seed.to_string())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut ran = Vec::new();
    let mut acknowledged = Vec::new();
    for line in BufReader::new(child.stdout.take().unwrap()).split(b'\n') {
        let line = String::from_utf8(line.unwrap()).unwrap();
        // A truncated line has no full stop.
        let ticket = |what| line.strip_prefix(what)?.strip_suffix('.')?.parse::<usize>().ok();
        ran.extend(ticket("ran "));
        acknowledged.extend(ticket("synced "));
        if acknowledged.len() == until {
            child.kill().unwrap();
        }
    }
    child.wait().unwrap();
    assert!(acknowledged.len() >= until, "the child ended by itself");
    (ran, acknowledged)
}

/// Compares a reopened store with a model that runs the tickets in `order`. Returns whether any passed another of its partition.
fn check_prefixes(fixture: &Fixture, seed: u64, order: &[usize], acknowledged: &[usize]) -> bool {
    assert_eq!((fixture.durable.boot, fixture.durable.recovery), (Boot(2), Recovery::Intact), "seed {seed}");
    fixture.check_derived();
    let ops: Vec<_> = operations(seed).take(order.iter().max().unwrap() + 1).collect();
    let mut model = Model::default();
    let found = fixture.rows();
    let mut has_passed = false;
    order.iter().for_each(|&ticket| _ = model.run(ops[ticket].clone()));
    for partition in partitions().iter() {
        let is_in_partition = |token| partitions().of(token) == partition;
        let history = order.iter().zip(&model.history).filter(|(_, (token, _))| is_in_partition(*token));
        let tickets: Vec<usize> = history.map(|(&ticket, _)| ticket).collect();
        has_passed |= !tickets.is_sorted();
        let counted =
            tickets.iter().rposition(|ticket| acknowledged.contains(ticket)).map_or(0, |last| last + 1);
        assert!(
            model.states_after_crash(counted, is_in_partition).contains(&found.of_shard(is_in_partition)),
            "partition {partition} of seed {seed} is no prefix with what was acknowledged"
        );
    }
    has_passed
}

#[test]
fn kill_9_leaves_a_prefix_with_all_acknowledged_writes() {
    for (seed, until) in [(11, 40), (13, 700), (12, 2_500)] {
        let dir = fresh_dir();
        let (ran, acknowledged) = run_child(dir.path(), seed, until);
        let fixture = open(dir.path(), config()).unwrap();
        // As far as the child can have got.
        let order: Vec<usize> = (0..=ran.iter().max().unwrap() + WINDOW).collect();
        check_prefixes(&fixture, seed, &order, &acknowledged);
        let found = fixture.rows();
        assert!(until < 700 || (!found.epochs.is_empty() && !found.quarantined.is_empty()), "seed {seed}");
    }
}

#[test]
fn kill_9_loses_no_acknowledged_write_when_cold_reads_finish_late() {
    for (seed, until) in [(LATE_SEEDS + 1, 200), (LATE_SEEDS, 600)] {
        let dir = fresh_dir();
        // A shard reports an operation before the writer gets it, so the journal has no others.
        let (ran, acknowledged) = run_child(dir.path(), seed, until);
        let fixture = open(dir.path(), config()).unwrap();
        assert!(check_prefixes(&fixture, seed, &ran, &acknowledged), "no write passed another");
    }
}
