//! Every mutant is caught within a bounded number of seeds, by a check that is meant for it.

use dynamo_core::flaws::Flaws;
use dynamo_sim::check::Check;
use dynamo_sim::mutant::Mutant;
use dynamo_sim::options::Options;
use dynamo_sim::run::run;
use dynamo_sim::trace::Trace;

/// The first seed that catches a mutant is below this.
const SEEDS_MAX: u64 = 500;

/// A seed that catches each mutant; seed 0 catches those not listed. Other seeds are searched only if it misses.
/// A change of the core can move these. Then the test takes minutes, and `--nocapture` shows the new seeds.
const CAUGHT_BY: &[(Mutant, u64)] = &[
    (Mutant::AbsenceAlwaysCounts, 146),
    (Mutant::ActorReused, 11),
    (Mutant::BufferedSaidToBeSynced, 1),
    (Mutant::CountsJoiners, 1),
    (Mutant::DamageIsAbsence, 11),
    (Mutant::DigestTrusted, 15),
    (Mutant::DropsEarly, 7),
    (Mutant::FallbackVotes, 3),
    (Mutant::ForgetsHintsOfLeavers, 9),
    (Mutant::HidesHigherStamp, 68),
    (Mutant::IgnoresAccepted, 118),
    (Mutant::IgnoresAge, 1),
    (Mutant::IgnoresBallots, 32),
    (Mutant::IgnoresEpochs, 56),
    (Mutant::IgnoresNewAddresses, 3),
    (Mutant::IgnoresOutliers, 7),
    (Mutant::IgnoresPending, 2),
    (Mutant::KeepsEmptiedTtl, 1),
    (Mutant::LeftUnsaid, 1),
    (Mutant::MinterOutlivesForgetting, 4),
    (Mutant::NeverWaitsLonger, 22),
    (Mutant::OneAncestorForAll, 1),
    (Mutant::OneWriteQuorum, 1),
    (Mutant::OwnClockDecides, 14),
    (Mutant::PartitionActor, 8),
    (Mutant::PutsSkipQueue, 9),
    (Mutant::ReapsEntries, 30),
    (Mutant::ReapsOnATimer, 5),
    (Mutant::RemovesUnseen, 2),
    (Mutant::RepliesNotMerged, 1),
    (Mutant::ResendsAfterSilence, 2),
    (Mutant::ResetsAtNow, 9),
    (Mutant::RestampsDuplicates, 310),
    (Mutant::RestampsTotals, 34),
    (Mutant::RestartsTimeouts, 21),
    (Mutant::RestoresUnnoticed, 159),
    (Mutant::RetrySaidToBeSentOnce, 454),
    (Mutant::ScanOmitsTombstones, 14),
    (Mutant::ScansOneReplica, 19),
    (Mutant::SingleClockExpiry, 19),
    (Mutant::SkipsHandover, 378),
    (Mutant::SkipsRead, 22),
    (Mutant::StampsIgnored, 7),
    (Mutant::StartsUncounted, 15),
    (Mutant::StatusGrowsOld, 3),
    (Mutant::StayersSkipFilling, 14),
    (Mutant::SyncedTooEarly, 1),
    (Mutant::SyncsDespiteHints, 20),
    (Mutant::TtlChangeIsAWrite, 23),
    (Mutant::UnknownSaidToBeRefused, 37),
    (Mutant::WithholdsUnknownOutcomes, 1),
];

/// Returns an error message if the mutant escapes, or if its runs also fail without it.
#[expect(clippy::print_stderr, reason = "shows how to update `CAUGHT_BY`")]
fn test_mutant(mutant: Mutant, expected_checks: &[Check]) -> Option<String> {
    let first = CAUGHT_BY.iter().find(|(caught, _)| *caught == mutant).map_or(0, |&(_, seed)| seed);
    let catches = |seed: &u64| {
        let report = run(Options::for_mutant(*seed, mutant), Trace::default());
        report.violations.iter().any(|violation| expected_checks.contains(&violation.check))
    };
    let Some(seed) = (first..SEEDS_MAX).chain(0..first).find(catches) else {
        return Some("it is not caught".to_owned());
    };
    if seed != first {
        eprintln!("{mutant:?}: caught by seed {seed}, searching from {first}");
    }
    // A run without the flaw shows that the flaw was caught, and not the faults that expose it.
    let mut sound = Options { mutant: None, ..Options::for_mutant(seed, mutant) };
    sound.setup.config.flaws = Flaws::default();
    let report = run(sound, Trace::default());
    (!report.violations.is_empty()).then(|| format!("a sound cluster is blamed too: {report}"))
}

#[test]
#[ignore = "slow"]
fn every_mutant_is_caught_by_its_intended_check() {
    let errors: Vec<String> = Mutant::ALL
        .iter()
        .filter_map(|(mutant, name, checks)| {
            test_mutant(*mutant, checks).map(|error| format!("{name}: {error}"))
        })
        .collect();
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

/// Whether Cargo enables the core's `flaws` feature when it builds these packages.
fn is_built_with_flaws(packages: &[&str]) -> bool {
    let output = std::process::Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--edges=no-dev", "--prefix=none", "--format={lib} {f}"])
        .args(packages.iter().flat_map(|package| ["--package", package]))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8_lossy(&output.stdout);
    tree.lines().any(|line| line.starts_with("dynamo_core ") && line.contains("flaws"))
}

#[test]
fn the_programs_are_built_without_flaws() {
    assert!(is_built_with_flaws(&["dynamo-sim"]));
    assert!(!is_built_with_flaws(&["dynamo-node", "dynamo-ctl", "dynamo-top"]));
}
