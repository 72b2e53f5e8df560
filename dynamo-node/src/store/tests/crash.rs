//! A child process runs a script until it is killed. The store must then hold a prefix of each partition's
//! operations that includes every acknowledged one.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::sync_channel;

use dynamo_core::durable::Recovery;
use dynamo_core::store::{StoreFailure, Ticket};
use shared::id::Boot;
use shared::wire::Protocol;

use super::model::partitions;
use super::script::Script;
use super::{CLUSTER, NODE, fresh_dir, one_by_one, open, unlimited};
use crate::store::{Completion, Opened, Store, StoreConfig};

const DIR: &str = "DYNAMO_STORE_CRASH_DIR";
const SEED: &str = "DYNAMO_STORE_CRASH_SEED";
const OPS: u64 = 100_000;

/// How many operations are in flight at once.
const WINDOW: usize = 48;

fn config() -> StoreConfig {
    // Small memtables, so that some kills interrupt a flush.
    StoreConfig { memtable_bytes: 128 * 1024, sync_interval_ms: 5, ..unlimited() }
}

/// Runs the script until it is killed, printing a line for each synced operation.
#[test]
#[ignore = "the crash test's child process"]
fn child() {
    let (Ok(dir), Ok(seed)) = (std::env::var(DIR), std::env::var(SEED)) else {
        panic!("{DIR} and {SEED} are wanted");
    };
    let seed: u64 = seed.parse().unwrap();
    let mut script = Script::new(seed);
    let (free, wait) = sync_channel(WINDOW);
    let complete = one_by_one(move |completion| match completion {
        Completion::Applied(..) => {}
        Completion::Synced(Ticket(ticket), _) => {
            writeln!(std::io::stdout().lock(), "synced {ticket}").unwrap();
            free.send(()).unwrap();
        }
        Completion::Failed(
            _,
            StoreFailure::Outdated { .. } | StoreFailure::Behind { .. } | StoreFailure::RecordTooLarge { .. },
        ) => free.send(()).unwrap(),
        failed => panic!("{failed:?}"),
    });
    let Opened { store, .. } = Store::open(dir.as_ref(), CLUSTER, NODE, config(), complete).unwrap();
    // Odd seeds write format 4.
    if seed.is_multiple_of(2) {
        store.state.directory.raise_format(Protocol::NEWEST).unwrap();
    }
    // The model runs the script in order. `late_reads` covers writes that pass a cold one.
    store.state.assume_cold(false);
    store.throttle_compaction(50);
    for ticket in 0..OPS {
        if ticket >= WINDOW as u64 {
            wait.recv().unwrap();
        }
        let op = script.any_op();
        _ = script.model.run(op.clone());
        store.submit([(Ticket(ticket), op)]);
    }
}

/// Kills a child after `until` acknowledgements, and returns the acknowledged tickets.
fn run_child(dir: &std::path::Path, seed: u64, until: usize) -> Vec<u64> {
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
    let mut acknowledged = Vec::new();
    for line in BufReader::new(child.stdout.take().unwrap()).split(b'\n') {
        let line = String::from_utf8(line.unwrap()).unwrap();
        let ticket: Option<u64> = line.strip_prefix("synced ").and_then(|ticket| ticket.parse().ok());
        acknowledged.extend(ticket);
        if acknowledged.len() == until {
            child.kill().unwrap();
        }
    }
    child.wait().unwrap();
    assert!(acknowledged.len() >= until, "the child ended by itself");
    // The last line may be truncated, and so name the wrong operation.
    acknowledged.pop();
    acknowledged
}

#[test]
fn kill_9_leaves_a_prefix_with_all_acknowledged_writes() {
    for (seed, until) in [(11, 40), (13, 700), (12, 2_500)] {
        let dir = fresh_dir();
        let acknowledged = run_child(dir.path(), seed, until);
        let fixture = open(dir.path(), config()).unwrap();
        assert_eq!(fixture.durable.boot, Boot(2));
        assert_eq!(fixture.durable.recovery, Recovery::Intact, "seed {seed}");
        fixture.check_derived();

        let mut script = Script::new(seed);
        // Replay as far as the child can have got: its window, plus the output lost in the kill.
        let last = acknowledged.iter().copied().max().map_or(0, |last| usize::try_from(last).unwrap());
        for _ in 0..last + 3 * WINDOW {
            let op = script.any_op();
            _ = script.model.run(op);
        }
        let found = fixture.rows();
        assert!(until < 700 || (!found.epochs.is_empty() && !found.quarantined.is_empty()), "seed {seed}");
        for partition in partitions().iter() {
            let is_in_partition = |token| partitions().of(token) == partition;
            let in_partition =
                |ticket: &u64| is_in_partition(script.model.history[usize::try_from(*ticket).unwrap()].0);
            let last = acknowledged.iter().copied().filter(in_partition).max();
            let counted = last.map_or(0, |last| (0..=last).filter(in_partition).count());
            let possible = script.model.states_after_crash(counted, is_in_partition);
            let found = found.of_shard(is_in_partition);
            assert!(
                possible.contains(&found),
                "partition {partition} of seed {seed} is no prefix with what was acknowledged"
            );
        }
    }
}
