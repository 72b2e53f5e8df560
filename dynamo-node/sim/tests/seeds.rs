//! A few hundred seeds of the standard swarm on every test run, and that a seed is a run.

use std::thread;

use dynamo_core::ids::ShardCount;
use dynamo_sim::options::Options;
use dynamo_sim::run::{Report, run};
use dynamo_sim::sometimes::Sometimes;
use dynamo_sim::trace::Trace;

const SEEDS: u64 = 300;
const THREADS: u8 = 2;

fn run_seed(seed: u64) -> Report {
    run(Options::of_seed(seed), Trace::default())
}

/// A run that found a violation, with the one shard that it had then.
fn assert_clean(mut options: Options) {
    options.setup.config.shards = ShardCount::ONE;
    let report = run(options, Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

#[test]
fn the_standard_swarm_finds_nothing_and_leaves_nothing_untried() {
    let part = |first: u64| -> Sometimes {
        let mut sometimes = Sometimes::default();
        for seed in (first..SEEDS).step_by(usize::from(THREADS)) {
            let report = run_seed(seed);
            assert!(report.violations.is_empty(), "{report}");
            sometimes.merge(&report.sometimes);
        }
        sometimes
    };
    let parts = thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|first| scope.spawn(move || part(u64::from(first)))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect::<Vec<_>>()
    });
    let mut sometimes = Sometimes::default();
    parts.iter().for_each(|part| sometimes.merge(part));
    assert_eq!(sometimes.missing(), Vec::<&str>::new(), "never happened in {SEEDS} seeds");
}

#[test]
fn a_seed_run_twice_is_the_same_run() {
    for seed in [1, 4, 89, 1083, 2146] {
        let (first, second) = (run_seed(seed), run_seed(seed));
        assert_eq!((first.hash, first.events), (second.hash, second.events), "seed {seed}");
    }
    assert_ne!(run_seed(1).hash, run_seed(2).hash);
}

/// The incident: a node came back with an empty disk that was slow, while the state had moved on by three versions. A member at
/// version 20 sent it what it lacked, and its own digest, since by the counts of actors it lacked something itself; the other,
/// whose disk had not yet kept the new version, answered with its digest of version 17, to which the first answered in the same
/// way. Where the link doubled messages, each round trip doubled them again, until nothing else got through. A digest is now
/// answered with a digest at most once in a while to the same node; the rounds of gossip do the rest.
#[test]
fn who_is_slow_to_keep_a_state_is_not_told_of_it_in_an_avalanche() {
    assert_clean(Options::without_updates(206));
}

/// Two of three decided a version and both lost their disks before the third heard of it. All three agree on another one.
#[test]
fn a_version_that_no_disk_has_any_more_is_decided_anew() {
    assert_clean(Options::without_updates(86_007_141));
}

/// A wiped owner was compared with both old owners. Then the partition was handed over to a new one, which had a write that nobody
/// was told of.
#[test]
fn a_comparison_with_the_old_owners_counts_after_a_handover() {
    assert_clean(Options::without_updates(87_001_031));
}

/// A report of a joiner's earlier admission arrived late and named its old memory. Its vote did not count, just when another voter
/// was lost.
#[test]
fn a_late_report_does_not_take_a_joiner_s_vote_away() {
    assert_clean(Options::without_updates(91_007_043));
}

/// While an owner was down, a joiner whose join was cancelled asked the others to verify all its copies. They tried all at once, and
/// their retries buried it for good.
#[test]
fn owners_do_not_bury_a_node_that_gives_up_many_copies() {
    assert_clean(Options::without_updates(92_501_267).rougher());
}

/// A coordinator's copy was damaged and refilled before its put had reached the others. The put still counted that copy.
#[test]
fn a_put_does_not_count_a_copy_that_was_refilled_without_it() {
    assert_clean(Options::without_updates(93_000_308));
}

/// Two owners were drained, and passed every put on to the third, whose disk was full.
#[test]
fn a_drained_owner_coordinates_when_no_other_has_room() {
    assert_clean(Options::without_updates(95_000_377));
}

/// A wiped member heard an old version first, in which it was still joining. Under the present one it did not know that it lacked data.
#[test]
fn a_wiped_member_that_hears_an_old_version_first_knows_what_it_lacks() {
    let report = run(Options::without_updates(98_000_679), Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

/// A listing with an R of 1 took a corrupt tombstone for a live key.
#[test]
fn a_corrupt_tombstone_is_not_listed() {
    assert_clean(Options::without_updates(472_002_233));
    assert_clean(Options::without_updates(473_000_736).rougher());
}

/// A first round had lost in a reader's merge. That reader's EXPIRE marked it as replaced, so it was acknowledged without a second round.
#[test]
fn a_write_that_no_reader_was_shown_gets_its_second_round() {
    assert_clean(Options::without_updates(474_010_498));
}

/// A restored replica was compared before its quarantine began, and then counted as complete without its records.
#[test]
fn a_comparison_before_a_quarantine_does_not_count() {
    assert_clean(Options::without_updates(482_000_405).rougher());
}

/// A joiner quarantined one partition, and recorded that its whole store lacked data because it had stopped voting there.
#[test]
fn a_joiner_that_abstains_does_not_record_a_data_loss() {
    let report = run(Options::without_types(490_000_486).focused_on_updates(), Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

/// A restarted node caught up with an old owner. The move then ended, and the new owners had an unacknowledged write.
#[test]
fn a_comparison_with_the_old_owners_counts_after_the_move_has_ended() {
    let report = run(Options::without_types(491_001_766), Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

/// Two owners' clocks were an hour ahead when the third's was set ahead too, so they rightly purged an expired value.
#[test]
fn a_value_that_has_expired_on_every_owner_s_clock_is_not_owed() {
    let report = run(Options::without_types(494_000_204).rougher(), Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

/// A wiped member gained a partition from three of its four old owners, while the fourth alone had a write.
#[test]
fn a_partition_that_a_wiped_member_gains_needs_only_its_transfer() {
    let report = run(Options::without_types(493_004_439), Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

/// The client tried eight nodes in a row in the zone that was cut off, and reached another only at its deadline.
#[test]
fn a_client_does_not_keep_retrying_in_a_zone_that_is_cut_off() {
    let report = run_seed(541_004_118);
    assert!(report.violations.is_empty(), "{report}");
}
