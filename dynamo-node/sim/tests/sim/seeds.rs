//! Runs a few hundred default seeds, and checks that runs are deterministic.

use std::io;
use std::ops::Range;
use std::process::{Command, Stdio};

use dynamo_sim::coverage::Coverage;
use dynamo_sim::options::Options;
use dynamo_sim::run::{Report, run};
use dynamo_sim::trace::Trace;

const SEEDS: u64 = 300;

/// Some situations occur in one seed of two hundred, and every change to the core moves them. These run until all have occurred.
const FURTHER_SEEDS: Range<u64> = 600..2_000;

fn run_seed(seed: u64) -> Report {
    run(Options::of_seed(seed), Trace::default())
}

fn assert_passes(seed: u64) -> Coverage {
    let report = run_seed(seed);
    assert!(report.violations.is_empty(), "{report}");
    report.coverage
}

#[test]
fn the_first_seeds_pass() {
    for seed in 0..30 {
        assert_passes(seed);
    }
}

/// Reports every run that fails.
fn assert_all_pass(runs: impl IntoIterator<Item = Options>) {
    let reports = runs.into_iter().map(|options| run(options, Trace::default()));
    let failed: Vec<_> =
        reports.filter(|report| !report.violations.is_empty()).map(|report| report.to_string()).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// Loss, delay, one-way cuts, low bandwidth, slow reads, slow syncs, flapping and a write that is held too long.
#[test]
fn clients_do_not_notice_one_impaired_node() {
    assert_all_pass([10, 25, 26, 27, 28, 29, 30, 67, 76].map(Options::with_gray_failure));
}

/// With 16 and 30 nodes. In the first, a cut begins just after the gateway has probed the node.
#[test]
#[ignore = "slow"]
fn large_clusters_meet_the_latency_objective() {
    assert_all_pass([216, 63].map(Options::with_gray_failure));
}

#[test]
fn simultaneous_writes_succeed_or_are_refused() {
    // One seed for each `Arrival`.
    assert_all_pass((0..4).map(|seed| Options::with_overload(seed, None)));
}

#[test]
#[ignore = "slow"]
fn default_seeds_pass_with_full_coverage() {
    let mut coverage = Coverage::default();
    for seed in (0..SEEDS).chain(FURTHER_SEEDS) {
        if seed >= SEEDS && coverage.missing().is_empty() {
            break;
        }
        coverage.merge(&assert_passes(seed));
    }
    assert_eq!(coverage.missing(), Vec::<&str>::new(), "never happened");
}

#[test]
#[ignore = "slow"]
fn runs_are_deterministic() {
    for seed in [1, 4, 6, 89, 1083, 2146] {
        let first = run_seed(seed);
        let second = run_seed(seed);
        assert_eq!((first.hash, first.events), (second.hash, second.events), "seed {seed}");
    }
    assert_ne!(run_seed(1).hash, run_seed(2).hash);
}

#[test]
fn a_closed_pipe_ends_the_program_quietly() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(env!("CARGO_BIN_EXE_dynamo-sim"));
    let output = command.args(["--seed", "1"]).stdout(writer).stderr(Stdio::piped()).output().unwrap();
    assert_eq!((output.status.code(), output.stderr), (Some(141), Vec::new()));
}
