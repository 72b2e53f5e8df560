//! Bugs in gossip and ring changes.

use std::collections::BTreeSet;

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{AntiEntropyMessage, Body, Transfer};
use dynamo_core::metadata::consensus::Consensus;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::error::Failure;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::{Author, Change};

use super::{JOINER, KEY, join, release_all, sound_and_flawed, with_spare};

fn has_moved_all(t: &Cluster) -> bool {
    t.world.current_state().transition.as_ref().is_some_and(|transition| transition.moves.is_empty())
}

/// Two nodes that answer every digest with a digest multiply each duplicate until nothing else gets through.
#[test]
fn a_node_that_is_behind_does_not_answer_every_digest() {
    let answers = |t: &mut Cluster| {
        let is_digest = |body: &Body| matches!(body, Body::Digest(_));
        t.hold(|_, to, _| to == 3);
        t.limit(1, 5);
        t.advance(20_000);
        t.hold(move |from, to, body| from == 3 || (to == 3 && !(from == 1 && is_digest(body))));
        t.advance(50);
        t.held(3, 1).filter(|body| is_digest(body)).count()
    };
    let [sound, flawed] = sound_and_flawed(Setup::of(3), |flaws| flaws.answers_every_digest = true, answers);
    assert!(sound <= 3 && flawed > 6, "{sound} and {flawed} digests");
}

/// The report is from a cancelled join, and names a store id that the joiner no longer has.
#[test]
fn late_report_does_not_revoke_a_joiners_vote() {
    let tolerates_a_failure = |t: &mut Cluster| {
        let is_report = |body: &Body| matches!(body, Body::Transfer(Transfer::Progress(_)));
        t.hold(move |from, _, body| from == JOINER && is_report(body));
        let operation = join(t);
        t.advance(1_000);
        let old = t.world.machine(JOINER - 1).disk.persisted.as_ref().unwrap().storage_id;
        t.node(JOINER).wipe();
        t.admin(1, Command::Cancel { operation }).unwrap();
        assert!(t.await_operation(operation));
        t.node(JOINER).start();
        t.advance(3_000);

        // Without the others' reports the last step has to wait.
        t.hold(move |from, _, body| {
            matches!(body, Body::Transfer(Transfer::Progress(report)) if from != JOINER || report.storage_id == old)
        });
        join(t);
        assert!(t.until(has_moved_all));
        t.advance(1_000);
        t.hold(move |from, _, body| from != JOINER && is_report(body));
        t.advance(10);
        // The joiner could otherwise have its store id recorded again before a voter fails.
        t.hold(|from, _, body| from == JOINER && matches!(body, Body::Consensus(_)));
        assert!(t.until(|t| t.world.current_state().transition.is_none()));
        t.advance(1_000);

        t.node(3).stop();
        t.lose_held();
        release_all(t);
        t.admin(1, Command::Pause { pause: true }).is_ok()
    };
    let results =
        sound_and_flawed(with_spare(), |flaws| flaws.trusts_late_reports = true, tolerates_a_failure);
    assert_eq!(results, [true, false]);
}

/// While an owner is down, a leaving node asks the others to verify all its copies. Retrying all at once would overload it.
#[test]
fn an_owner_verifies_few_old_copies_at_a_time() {
    let concurrent_verifications = |t: &mut Cluster| {
        t.hold(|from, _, body| from == 4 && matches!(body, Body::Transfer(Transfer::Verify { .. })));
        t.change(1, vec![Change::Leave { node: name("n4") }]).unwrap();
        assert!(t.until(has_moved_all));
        t.node(3).stop();
        t.advance(4_000);
        t.hold(|_, to, body| to == 4 && matches!(body, Body::AntiEntropy(_)));
        t.advance(300);
        let roots = t.held(1, 4).filter_map(|body| match body {
            Body::AntiEntropy(AntiEntropyMessage::Roots { roots, .. }) => Some(roots),
            _ => None,
        });
        roots.flatten().map(|(partition, ..)| partition).collect::<BTreeSet<_>>().len()
    };
    let setup = Setup { partitions: 32, ..Setup::of(4) };
    assert_eq!(
        sound_and_flawed(setup, |flaws| flaws.verifies_all_at_once = true, concurrent_verifications),
        [8, 24]
    );
}

#[test]
fn a_transfer_ends_although_a_source_responds_after_the_timeout() {
    let ends = |t: &mut Cluster| {
        let timeout_ms = t.world.setup.config.retry_after_ms;
        t.node(3).delay_reads(2 * timeout_ms);
        let operation = join(t);
        t.await_operation(operation)
    };
    let setup = Setup { partitions: 16, ..with_spare() };
    assert_eq!(sound_and_flawed(setup, |flaws| flaws.never_waits_longer = true, ends), [true, false]);
}

/// Repair compares the partitions that the joiner already has, and those exchanges end promptly.
#[test]
fn prompt_repair_exchanges_do_not_shorten_the_timeout_of_a_slow_transfer() {
    let mut setup = Setup { partitions: 16, ..with_spare() };
    let timeout_ms = setup.config.retry_after_ms;
    setup.config.repair_interval_ms = timeout_ms / 2;
    let t = &mut Cluster::with_setup(setup);
    t.node(1).put(KEY, "milk");
    t.advance(100);
    t.world.setup.record_us = 2_000 * timeout_ms;
    let operation = join(t);
    assert!(t.await_operation(operation));
    assert_eq!(t.node(JOINER).holds(KEY), ["milk"]);
}

/// After a restart, the members have no address for a joiner that their metadata does not list.
#[test]
fn the_members_learn_of_a_commit_that_only_the_joiner_still_has() {
    let t = &mut Cluster::with_setup(Setup { learns_addresses: true, ..with_spare() });
    t.advance(5_000);
    t.admin(1, Command::stage(vec![Change::Join { node: name("n4"), weight: 1, zone: None }], None)).unwrap();
    t.advance(1_000);
    t.hold(|_, to, body| to != JOINER && matches!(body, Body::Delta(_)));
    assert!(matches!(t.commit_staged(1, false), Err(Failure::NoMajority { .. })));
    let version_at = |t: &Cluster, node: usize| t.world.machine(node - 1).version_id.map(|id| id.version);
    let committed = version_at(t, 1);
    assert!(t.until(|t| version_at(t, JOINER) >= committed));
    (1..=3).for_each(|node| t.node(node).stop());
    t.lose_held();
    release_all(t);
    (2..=3).for_each(|node| t.node(node).start());
    assert!(t.until(|t| (2..=3).all(|node| version_at(t, node) >= committed)));
}

/// The refusal is correct, so the simulated operator has to wait for the members after a restart.
#[test]
fn a_restarted_node_can_leave_once_the_asked_member_has_heard_from_it() {
    let mut t = Cluster::of(4);
    let leave = || vec![Change::Leave { node: name("n3") }];
    t.node(3).stop();
    t.advance(7_000);
    t.hold(|from, to, _| (from, to) == (3, 4));
    t.node(3).start();
    let refused = t.change(4, leave());
    assert!(
        matches!(&refused, Err(Failure::NotStaged { reason, is_conflict: false, .. }) if reason.contains("n3 is down")),
        "{refused:?}"
    );

    release_all(&mut t);
    t.advance(3_000);
    let operation = t.change(4, leave()).unwrap();
    assert!(t.await_operation(operation));
}

/// No transfer reports its storage id, and with a voter down it could not have that recorded by itself.
#[test]
fn a_joiner_that_receives_no_partition_can_vote() {
    let t = &mut Cluster::with_setup(Setup { partitions: 8, ..with_spare() });
    t.node(3).stop();
    t.advance(7_000);
    let mut changes =
        ["n1", "n2", "n3"].map(|node| Change::Weight { node: name(node), weight: 100 }).to_vec();
    changes.push(Change::Join { node: name("n4"), weight: 1, zone: None });
    let operation = t.change_insisting(1, changes).unwrap();
    assert!(t.await_operation(operation));
    t.advance(1_000);
    t.admin(1, Command::Pause { pause: true }).unwrap();
}

/// By its own metadata it is still an owner. Without a hint, the absent owner would not wait for its copy.
#[test]
fn a_former_owner_with_stale_metadata_stores_a_hint() {
    let t = &mut Cluster::with_setup(with_spare());
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    join(t);
    let state = t.world.current_state();
    let world = &t.world;
    let first = t.first_voter();
    let moves = &state.transition.as_ref().unwrap().moves;
    let former = first % 3 + 1;
    let is_given_up = |key: &String| {
        let moving = moves.get(&state.partitions.of(t.row(key).token()));
        moving.is_some_and(|moving| !moving.next.contains(&world.machine(former - 1).me.node))
    };
    let key = (0..100).map(|n| format!("key-{n}")).find(is_given_up).unwrap();
    t.hold(move |_, to, body| to == former && matches!(body, Body::Delta(_) | Body::Consensus(_)));
    assert!(t.until(has_moved_all));
    t.node(JOINER).stop();
    t.advance(7_000);
    t.node(first).put(&key, "milk");
    t.advance(100);
    assert_eq!(t.node(former).hints(), 1);
}

/// One is only on the old list, and the other only on the new one.
#[test]
fn two_nodes_accept_a_write_while_its_partition_moves_between_them() {
    let is_written = |t: &mut Cluster| {
        let [leaver, second, third] = super::owners(t);
        t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_)) | Body::AntiEntropy(_)));
        let operation = t.change(1, vec![Change::Leave { node: name(&format!("n{leaver}")) }]).unwrap();
        t.advance(1_000);
        [second, third].into_iter().for_each(|node| t.node(node).stop());
        t.advance(3_000);
        let strict = RequestOptions { strict: Some(true), ..RequestOptions::default() };
        assert!(t.node(leaver).write(KEY, Some("tea"), strict).is_err());
        let Ok(written) = t.node(leaver).write(KEY, Some("milk"), RequestOptions::default()) else {
            return false;
        };
        assert_eq!((written.replicas, written.fallbacks), (2, 1));

        t.node(leaver).wipe();
        t.lose_held();
        release_all(t);
        [leaver, second, third].into_iter().for_each(|node| t.node(node).start());
        t.await_operation(operation) && t.until(|t| !t.record(second, KEY).is_empty())
    };
    assert_eq!(
        sound_and_flawed(Setup::of(4), |flaws| flaws.lists_share_no_nodes = true, is_written),
        [true, false]
    );
}

/// After all addresses have changed, a node reaches only its seed, and has to learn the others from it.
#[test]
fn a_node_that_reaches_one_of_many_members_gossips_with_that_one() {
    let t = &mut Cluster::of(12);
    (3..=12).for_each(|node| t.node(node).stop());
    t.advance(3_000);
    t.hold(|_, _, body| matches!(body, Body::Digest(_)));
    t.advance(5 * t.world.setup.config.gossip_interval_ms);
    assert!(t.held(1, 2).count() >= 4);
}

/// The delay has not been measured as distance, so a round takes longer than the first backoff.
#[test]
fn proposers_on_a_slow_network_stop_preempting_each_other() {
    let t = &mut Cluster::with_setup(Setup { delay_max_us: 200_000, ..Setup::of(12) });
    let version = t.world.current_state().version;
    t.hold(|_, _, body| matches!(body, Body::Consensus(Consensus::Accept { .. })));
    for position in 0..12 {
        let author = Author { name: "admin".to_owned(), serial: "00".to_owned() };
        let limit = Command::Limit { bytes_per_second: Some(1_000_000), partitions_at_once: None };
        t.world.ask(position, |call| Input::Command(call, author, limit));
        t.advance(100);
    }
    t.advance(1_000);
    release_all(t);
    t.advance(2_000);
    assert!(t.world.current_state().version > version);
}
