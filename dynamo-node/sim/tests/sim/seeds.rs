//! Runs a few hundred default seeds, and checks that runs are deterministic.

use std::process::{Command, Stdio};
use std::{io, thread};

use dynamo_sim::coverage::Coverage;
use dynamo_sim::options::Options;
use dynamo_sim::run::{Report, run};
use dynamo_sim::trace::Trace;

const SEEDS: u64 = 300;
const THREADS: u8 = 2;

fn run_seed(seed: u64) -> Report {
    run(Options::of_seed(seed), Trace::default())
}

#[test]
fn default_seeds_pass_with_full_coverage() {
    let part = |first: u64| -> Coverage {
        let mut coverage = Coverage::default();
        for seed in (first..SEEDS).step_by(usize::from(THREADS)) {
            let report = run_seed(seed);
            assert!(report.violations.is_empty(), "{report}");
            coverage.merge(&report.coverage);
        }
        coverage
    };
    let parts = thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|first| scope.spawn(move || part(u64::from(first)))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect::<Vec<_>>()
    });
    let mut coverage = Coverage::default();
    parts.iter().for_each(|part| coverage.merge(part));
    assert_eq!(coverage.missing(), Vec::<&str>::new(), "never happened in {SEEDS} seeds");
}

#[test]
fn runs_are_deterministic() {
    for seed in [1, 4, 6, 89, 1083, 2146] {
        let (first, second) = (run_seed(seed), run_seed(seed));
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
