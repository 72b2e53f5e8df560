//! Every mutant is caught within a bounded number of seeds, by a check that is meant for it.

#![allow(clippy::unwrap_used, reason = "a panic in a test is a finding")]

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use dynamo_core::flaws::Flaws;
use dynamo_sim::check::Check;
use dynamo_sim::mutant::Mutant;
use dynamo_sim::options::Options;
use dynamo_sim::run::run;
use dynamo_sim::trace::Trace;

/// The first seed that catches a mutant is below this.
const SEEDS_MAX: u64 = 250;

/// Mutants that few seeds catch, with one that does: the search begins there.
const CAUGHT_BY: &[(Mutant, u64)] = &[
    (Mutant::IgnoresAccepted, 114),
    (Mutant::RestoresUnnoticed, 13),
    (Mutant::AbsenceAlwaysCounts, 8),
    (Mutant::UnknownSaidToBeRefused, 7),
    (Mutant::MinterOutlivesForgetting, 7),
    (Mutant::ReapsOnATimer, 6),
];

/// How many mutants are judged at once.
const THREADS: usize = 2;

fn is_caught(mutant: Mutant, meant: &[Check]) -> bool {
    let first = CAUGHT_BY.iter().find(|(caught, _)| *caught == mutant).map_or(0, |&(_, seed)| seed);
    (first..SEEDS_MAX).chain(0..first).any(|seed| {
        let report = run(Options::for_mutant(seed, mutant), Trace::default());
        report.violations.iter().any(|violation| meant.contains(&violation.check))
    })
}

/// Those of all mutants that are not caught, by name. Whoever has judged one takes the next: some take a thousand times as long as
/// others.
fn at_large() -> Vec<&'static str> {
    let next = AtomicUsize::new(0);
    let judge = || {
        let mut at_large = Vec::new();
        while let Some((mutant, name, meant)) = Mutant::ALL.get(next.fetch_add(1, Ordering::Relaxed)) {
            if !is_caught(*mutant, meant) {
                at_large.push(*name);
            }
        }
        at_large
    };
    thread::scope(|scope| {
        let judges: Vec<_> = (0..THREADS).map(|_| scope.spawn(judge)).collect();
        judges.into_iter().flat_map(|judge| judge.join().unwrap()).collect()
    })
}

#[test]
fn every_mutant_is_caught_by_a_check_that_is_meant_for_it() {
    assert_eq!(at_large(), Vec::<&str>::new());
}

#[test]
fn on_the_stage_of_a_mutant_a_sound_cluster_is_found_sound() {
    for (mutant, name, _) in Mutant::ALL {
        for seed in 0..3 {
            let mut sound = Options { mutant: None, ..Options::for_mutant(seed, *mutant) };
            sound.setup.config.flaws = Flaws::default();
            let report = run(sound, Trace::default());
            assert!(report.violations.is_empty(), "on the stage of {name}: {report}");
        }
    }
}
