//! Bugs in what a node concludes about its own data after a wipe, a rollback or a quarantine.

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Delta, Transfer};
use dynamo_core::store::TokenRange;
use dynamo_sim::Cluster;
use dynamo_sim::check::Check;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

use super::{JOINER, KEY, is_replication, join, owners, release_all, sound_and_flawed, with_spare};

/// A key other than [`KEY`] in its partition.
fn neighbour(t: &Cluster) -> String {
    let partition = |key: &str| t.world.current_state().partitions.of(t.row(key).token());
    (0..1_000).map(|n| format!("other-{n}")).find(|key| partition(key) == partition(KEY)).unwrap()
}

/// Purges another key of the partition twice. A copy from before that has to be quarantined.
fn purge_twice(t: &mut Cluster) {
    let other = neighbour(t);
    for _ in 0..2 {
        t.node(1).write(&other, None, RequestOptions { w: Some(3), ..RequestOptions::default() }).unwrap();
        assert!(t.until(|t| (1..=3).all(|node| t.record(node, &other).is_empty())));
    }
}

fn reports_absence(t: &mut Cluster, node: usize, r: u8) -> bool {
    let got = t
        .node(node)
        .read(KEY, &RequestOptions { r: Some(r), strict: Some(true), ..RequestOptions::default() });
    got.is_ok_and(|got| got.siblings.is_empty())
}

/// A restored replica equals the others until its quarantine removes the records.
#[test]
fn catch_up_before_a_quarantine_does_not_count() {
    let loses_write = |t: &mut Cluster| {
        t.node(1)
            .write(KEY, Some("milk"), RequestOptions { w: Some(3), ..RequestOptions::default() })
            .unwrap();
        t.node(3).back_up();
        purge_twice(t);
        t.node(3).restore();
        t.node(3).start();
        assert!(t.until(|t| t.world.machine(2).node.as_ref().unwrap().lacks_data()));
        t.node(3).stall_writes(2_000);
        t.advance(1_500);
        t.split(&[3]);
        assert!(t.until(|t| t.record(3, KEY).is_empty()));
        reports_absence(t, 3, 1)
    };
    let results = sound_and_flawed(
        Setup::of(3).with_purging(),
        |flaws| flaws.compares_before_quarantine = true,
        loses_write,
    );
    assert_eq!(results, [false, true]);
}

/// In the old version it is still joining, so an empty store looks complete.
#[test]
fn wiped_member_detects_data_loss_despite_stale_metadata() {
    let loses_write = |t: &mut Cluster| {
        t.hold(|_, to, body| to == JOINER && matches!(body, Body::Delta(_)));
        let operation = join(t);
        t.advance(2_000);
        let admission = t.world.current_state().version;
        let is_late = move |from, to, body: &Body| {
            (from, to) == (1, JOINER)
                && matches!(body, Body::Delta(Delta { metadata: Some(old), .. }) if old.state.version <= admission)
        };
        t.hold(is_late);
        assert!(t.await_operation(operation));
        // Gossip can then correct its incarnation number while it has no metadata, so that this does not reveal the wipe.
        t.node(JOINER).stop();
        t.node(JOINER).start();
        t.settle();

        let others: Vec<usize> = owners(t).into_iter().filter(|&owner| owner != JOINER).collect();
        let [holder, stale] = others.try_into().unwrap();
        t.hold(move |from, to, body| is_late(from, to, body) || (to == stale && is_replication(body)));
        t.node(JOINER)
            .write(KEY, Some("milk"), RequestOptions { strict: Some(true), ..RequestOptions::default() })
            .unwrap();
        t.node(JOINER).wipe();
        t.hold(|_, _, body| matches!(body, Body::Delta(_)) || is_replication(body));
        t.node(JOINER).start();
        t.advance(2_000);
        t.hold(move |from, to, body| (to == JOINER && !is_late(from, to, body)) || is_replication(body));
        assert!(t.until(|t| t.world.machine(JOINER - 1).version_id.is_some()));

        t.node(holder).stop();
        t.lose_held();
        release_all(t);
        t.advance(8_000);
        reports_absence(t, stale, 2)
    };
    assert_eq!(
        sound_and_flawed(with_spare(), |flaws| flaws.trusts_first_version = true, loses_write),
        [false, true]
    );
}

#[test]
fn a_wipe_is_recorded_if_new_metadata_arrives_while_stale_metadata_is_written() {
    let records_loss = |t: &mut Cluster| {
        t.hold(|_, to, body| to == JOINER && matches!(body, Body::Delta(_)));
        let operation = join(t);
        t.advance(2_000);
        let admission = t.world.current_state().version;
        let version = |body: &Body| match body {
            Body::Delta(Delta { metadata: Some(metadata), .. }) => Some(metadata.state.version),
            _ => None,
        };
        t.hold(move |from, to, body| {
            (from, to) == (1, JOINER) && version(body).is_some_and(|it| it <= admission)
        });
        assert!(t.await_operation(operation));
        t.node(JOINER).stop();
        t.node(JOINER).start();
        t.settle();

        t.node(JOINER).wipe();
        t.hold(|_, _, body| matches!(body, Body::Delta(_)));
        t.node(JOINER).start();
        t.advance(2_000);
        t.node(JOINER).slow_down(500);
        t.hold(move |_, to, body| to == JOINER && version(body).is_none_or(|it| it > admission));
        t.advance(5);
        t.hold(move |_, to, body| to == JOINER && version(body).is_none());
        let newest = t.world.current_state().version;
        let stored = |t: &Cluster| t.world.machine(JOINER - 1).disk.persisted.clone();
        assert!(t.until(|t| stored(t).is_some_and(|stored| stored.metadata.state.version == newest)));
        stored(t).unwrap().lacks_data
    };
    assert_eq!(
        sound_and_flawed(with_spare(), |flaws| flaws.trusts_first_version = true, records_loss),
        [true, false]
    );
}

/// It quarantines what a cancelled join has left behind, and does not vote in that partition until it is transferred.
#[test]
fn a_joiner_that_abstains_does_not_record_a_data_loss() {
    let records_loss = |t: &mut Cluster| {
        t.node(1).put(KEY, "milk");
        t.hold(|from, _, body| from == JOINER && matches!(body, Body::Transfer(Transfer::Progress(_))));
        let operation = join(t);
        assert!(t.until(|t| !t.record(JOINER, KEY).is_empty()));
        t.advance(100);
        t.node(JOINER).stop();
        t.admin(1, Command::Cancel { operation }).unwrap();
        assert!(t.await_operation(operation));
        t.lose_held();
        purge_twice(t);

        t.hold(|_, _, body| is_replication(body));
        t.node(JOINER).start();
        t.advance(3_000);
        t.lose_held();
        let operation = join(t);
        t.advance(2_000);
        release_all(t);
        assert!(t.until(|t| t.world.coverage.times("partition set aside after a restore") > 0));
        t.hold(|_, _, body| is_replication(body));
        t.limit(1, 5);
        t.advance(1_000);
        release_all(t);
        assert!(t.await_operation(operation));
        t.world.pending_violations.iter().any(|(check, _)| *check == Check::Belief)
    };
    let results = sound_and_flawed(
        with_spare().with_purging(),
        |flaws| flaws.abstention_is_data_loss = true,
        records_loss,
    );
    assert_eq!(results, [false, true]);
}

/// The metadata still has the storage id of its first admission, and a late report cannot replace that.
#[test]
fn a_readmitted_joiner_that_restarts_does_not_record_a_data_loss() {
    let t = &mut Cluster::with_setup(with_spare());
    t.node(1).put(KEY, "milk");
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Verified { .. })));
    let operation = join(t);
    assert!(t.until(|t| t.owners(KEY).contains(&JOINER)));
    t.admin(1, Command::Cancel { operation }).unwrap();
    release_all(t);
    assert!(t.await_operation(operation));
    t.advance(3_000);

    t.hold(|from, _, body| from == JOINER && matches!(body, Body::Transfer(Transfer::Progress(_))));
    let operation = join(t);
    t.advance(3_000);
    t.lose_held();
    t.advance(1_000);
    t.hold(|from, to, _| from == JOINER || to == JOINER);
    t.limit(1, 5);
    t.advance(100);
    t.hold(|_, to, _| to == JOINER);
    t.advance(1_000);
    t.node(JOINER).stop();
    t.lose_held();
    release_all(t);
    t.node(JOINER).start();
    assert!(t.await_operation(operation));
    assert_eq!(t.world.pending_violations, []);
}

/// By its own metadata it is still an owner, and has missed two purges like a restored store.
#[test]
fn an_owner_that_was_dismissed_unknowingly_records_its_quarantine_and_recovers() {
    let t = &mut Cluster::with_setup(with_spare().with_purging());
    let lacks_data = |t: &Cluster| {
        t.world.machine(JOINER - 1).disk.persisted.as_ref().is_some_and(|persisted| persisted.lacks_data)
    };
    t.node(1).put(KEY, "milk");
    // Late gossip from before its admission makes it look like a waiting node again.
    let is_late =
        |_, to, body: &Body| to == 1 && matches!(body, Body::Digest(digest) if digest.state.is_none());
    t.hold(move |from, to, body| {
        is_late(from, to, body) || matches!(body, Body::Transfer(Transfer::Verified { .. }))
    });
    assert!(t.until(|t| t.held(JOINER, 1).next().is_some()));
    let operation = join(t);
    t.advance(5_000);
    assert!(t.owners(KEY).contains(&JOINER));
    t.node(JOINER).stop();
    t.admin(1, Command::Cancel { operation }).unwrap();
    t.hold(is_late);
    assert!(t.await_operation(operation));
    purge_twice(t);

    t.hold(|from, to, _| from == JOINER || to == JOINER);
    t.node(JOINER).start();
    t.advance(2_000);
    t.hold(move |from, to, body| (from == JOINER || to == JOINER) && !is_late(from, to, body));
    t.advance(100);
    let operation = join(t);
    t.lose_held();
    t.hold(|_, to, body| to == JOINER && matches!(body, Body::Delta(_) | Body::EvictionNotice { .. }));
    t.advance(1_000);
    t.node(1).put(KEY, "tea");
    assert!(t.until(lacks_data));
    t.lose_held();
    release_all(t);
    assert!(t.await_operation(operation) && t.until(|t| !lacks_data(t)));
    assert_eq!(t.node(JOINER).holds(KEY), ["milk", "tea"]);
    assert_eq!(t.world.pending_violations, []);
}

/// The peers know the later incarnation only from its probes.
#[test]
fn a_rollback_is_detected_before_catch_up_ends() {
    let t = &mut Cluster::of(3);
    t.node(3).back_up();
    t.hold(|_, _, body| matches!(body, Body::AskHints { .. }));
    for _ in 0..2 {
        t.node(3).stop();
        t.node(3).start();
        t.advance(1_000);
    }
    t.node(3).restore();
    t.lose_held();
    t.hold(|_, to, body| to == 3 && matches!(body, Body::Digest(_)));
    t.node(3).start();
    assert!(t.until(|t| t.world.machine(2).node.as_ref().unwrap().lacks_data()));
}

/// Three of five owners have a write. Two of those are wiped while the third is down.
#[test]
fn two_wiped_owners_do_not_count_each_other_as_sources() {
    let mut t = Cluster::with_setup(Setup { quorum: Quorum::new(5, 3, 3).unwrap(), ..Setup::of(5) });
    [4, 5].into_iter().for_each(|node| t.node(node).stop());
    t.advance(8_000);
    t.node(1).put(KEY, "milk");
    t.node(3).stop();
    [1, 2].into_iter().for_each(|node| t.node(node).wipe());
    [4, 5, 1, 2].into_iter().for_each(|node| t.node(node).start());
    t.advance(15_000);
    let strict = RequestOptions { strict: Some(true), ..RequestOptions::default() };
    assert!(t.node(1).read(KEY, &strict).is_err(), "no running node has the write");
    t.node(3).start();
    t.settle();
    assert_eq!(t.node(1).get(KEY), ["milk"]);
}

/// The hint is for a row that the node no longer owns, and cannot be delivered while two of its new owners are down.
#[test]
fn a_rebuild_does_not_wait_for_a_stranded_hint() {
    let script = |t: &mut Cluster| {
        let keys: Vec<String> = (0..40).map(|key| format!("key-{key}")).collect();
        let keys: Vec<String> = keys.into_iter().filter(|key| t.owners(key).contains(&1)).collect();
        t.node(1).stop();
        t.advance(8_000);
        assert_eq!(t.puts(2, &keys), keys.len());
        t.hold(|_, _, body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_)));
        t.node(1).start();
        t.advance(3_000);
        let heavier = (2..=8).map(|node| Change::Weight { node: name(&format!("n{node}")), weight: 2 });
        let change = t.change(2, heavier.collect()).unwrap();
        assert!(t.await_operation(change));

        let former_owner = t.world.machine(0).me.node;
        let moved = keys.iter().find(|key| !t.owners(key).contains(&1)).unwrap();
        let has_hint =
            |node: &usize| t.world.machine(node - 1).disk.live.hinted(former_owner, &t.row(moved)).is_some();
        let fallback = (2..=8).find(has_hint).unwrap();
        let down: Vec<usize> = t.owners(moved).into_iter().filter(|&node| node != fallback).take(2).collect();
        down.iter().for_each(|&node| t.node(node).stop());
        t.node(1).wipe();
        t.lose_held();
        release_all(t);
        t.node(1).start();
        t.advance(60_000);
        let intact = |key: &&String| {
            t.owners(key).contains(&1) && down.iter().all(|node| !t.owners(key).contains(node))
        };
        let partition =
            t.world.current_state().partitions.of(t.row(keys.iter().find(intact).unwrap()).token());
        let is_rebuilt = !t.node(1).status().lacking.contains(&partition);

        down.iter().for_each(|&node| t.node(node).start());
        t.advance(60_000);
        assert!((1..=8).all(|node| t.node(node).hints() == 0));
        is_rebuilt
    };
    let setup = Setup { partitions: 64, ..Setup::of(8) };
    assert_eq!(sound_and_flawed(setup, |flaws| flaws.awaits_stranded_hints = true, script), [true, false]);
}

/// The former owner cannot rebuild its other partitions, because some of their owners are down.
#[test]
fn an_old_copy_is_handed_over_while_its_holder_rebuilds() {
    let script = |t: &mut Cluster| {
        let keys: Vec<String> = (0..60).map(|key| format!("key-{key}")).collect();
        let keys: Vec<String> = keys.into_iter().filter(|key| t.owners(key).contains(&1)).collect();
        assert_eq!(t.puts(1, &keys), keys.len());
        t.hold(|from, _, body| from == 1 && matches!(body, Body::Transfer(Transfer::Verify { .. })));
        let heavier = (2..=6).map(|node| Change::Weight { node: name(&format!("n{node}")), weight: 2 });
        t.change(2, heavier.collect()).unwrap();
        t.advance(20_000);

        let moved = keys.iter().find(|key| !t.owners(key).contains(&1)).unwrap();
        let kept = keys.iter().filter(|key| t.owners(key).contains(&1));
        let mut candidates = kept.flat_map(|key| t.owners(key).into_iter().map(move |owner| (key, owner)));
        let (kept, down) =
            candidates.find(|&(_, owner)| owner != 1 && !t.owners(moved).contains(&owner)).unwrap();
        t.node(down).stop();
        let token = t.row(kept).token();
        t.world.machine_mut(0).may_lack_data = true;
        t.world.ask(0, |_| Input::Lost(TokenRange { first: token, last: token }));
        t.advance(100);
        assert_eq!(t.node(1).holds(moved).len(), 1);
        release_all(t);
        t.advance(30_000);
        assert_ne!(t.node(1).status().lacking, []);
        t.node(1).holds(moved).is_empty()
    };
    let setup = Setup { partitions: 32, ..Setup::of(6) };
    assert_eq!(sound_and_flawed(setup, |flaws| flaws.verifies_after_rebuild = true, script), [true, false]);
}

/// The other members have advanced the purge epoch, and the owner has restarted before they could tell it.
#[test]
fn a_wiped_sole_owner_keeps_its_new_writes_and_purges_again() {
    let quorum = Quorum::new(1, 1, 1).unwrap();
    let t = &mut Cluster::with_setup(Setup { quorum, ..Setup::of(3) }.with_purging());
    let owner = t.owners(KEY)[0];
    let other = neighbour(t);
    let purges = |t: &mut Cluster| {
        t.node(owner).write(&other, None, RequestOptions::default()).unwrap();
        t.until(|t| t.record(owner, &other).is_empty())
    };
    assert!(purges(t));
    t.node(owner).wipe();
    t.hold(|_, _, body| matches!(body, Body::Purge(_)));
    t.node(owner).start();
    t.advance(3_000);
    t.node(owner).put(KEY, "milk");
    t.node(owner).stop();
    t.lose_held();
    release_all(t);
    t.node(owner).start();
    t.advance(3_000);
    assert!(purges(t));
    assert_eq!(t.node(owner).get(KEY), ["milk"]);
}

/// By the metadata in its copy, it is still the only owner.
#[test]
fn a_copy_from_before_n_was_raised_brings_no_deleted_value_back() {
    let quorum = Quorum::new(1, 1, 1).unwrap();
    let setup = Setup { quorum, replication_factors: vec![1, 3], ..Setup::of(3) };
    let t = &mut Cluster::with_setup(setup.with_purging());
    let owner = t.owners(KEY)[0];
    let other = neighbour(t);
    let context = t.node(owner).put(KEY, "milk").context;
    t.node(owner).write(&other, None, RequestOptions::default()).unwrap();
    t.node(owner).back_up();
    let raise = t.change_replicas(owner, 3, Vec::new()).unwrap();
    assert!(t.await_operation(raise));
    t.node(owner).write(KEY, None, RequestOptions { context, ..RequestOptions::default() }).unwrap();
    purge_twice(t);
    assert!((1..=3).all(|node| t.record(node, KEY).is_empty()));
    t.node(owner).restore();
    t.hold(|_, _, body| !matches!(body, Body::Probe(_) | Body::ProbeReply(_) | Body::Purge(_)));
    t.node(owner).start();
    t.advance(10_000);
    release_all(t);
    t.advance(30_000);
    assert!((1..=3).all(|node| t.node(node).holds(KEY).is_empty()));
}
