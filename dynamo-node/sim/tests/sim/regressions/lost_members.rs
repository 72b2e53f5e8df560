//! Members are declared lost while the ring changes.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use dynamo_core::interface::message::{Body, PurgeMessage, Transfer};
use dynamo_sim::Cluster;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use super::{KEY, release_all};

fn name(number: usize) -> Name {
    format!("n{number}").parse().expect("a plain name")
}

fn remove(number: usize) -> Change {
    Change::Remove { node: name(number) }
}

fn has_left(t: &Cluster, number: usize) -> bool {
    t.world.machine(number - 1).node.as_deref().is_some_and(dynamo_core::node::Node::has_left)
}

fn stall(t: &Cluster, number: usize) -> String {
    let machine = t.world.machine(number - 1);
    machine.node.as_ref().and_then(|node| node.stall(machine.now(t.now_ms() * 1_000))).unwrap_or_default()
}

#[test]
fn a_removal_supersedes_a_decommission_in_every_phase() {
    for after_ms in (0..480).step_by(80) {
        let t = &mut Cluster::of(6);
        let keys: Vec<String> = (0..20).map(|key| format!("key-{key}")).collect();
        for key in &keys {
            t.node(1).put(key, "milk");
        }
        t.advance(100);
        t.limit(1, 1);
        let leave = t.change(1, vec![Change::Leave { node: name(6) }]).unwrap();
        t.advance(after_ms);
        (2..=3).for_each(|node| t.node(node).stop());
        t.advance(8_000);
        assert!(stall(t, 1).contains("`dynamo-ctl node remove n2`"), "{after_ms} ms: {}", stall(t, 1));
        assert!(matches!(t.change(1, vec![remove(2), remove(3)]), Err(Failure::Blocked { .. })));
        let removal = t.commit_staged(1, true).unwrap();
        assert!(t.await_operation(removal));
        assert_eq!((t.operation(leave), t.members()), (OperationState::Cancelled, vec![1, 4, 5]));
        assert!(keys.iter().all(|key| t.node(4).get(key) == ["milk"]));
    }
}

#[test]
fn a_lost_member_that_returns_during_its_removal_is_evicted() {
    let t = &mut Cluster::of(4);
    t.node(4).stop();
    t.advance(8_000);
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let removal = t.change(1, vec![remove(4)]).unwrap();
    t.advance(500);
    t.node(4).start();
    assert!(t.node(4).write(KEY, Some("milk"), RequestOptions::default()).is_err());
    t.advance(3_000);
    assert!(has_left(t, 4));
    assert_eq!(t.operation_at(1, removal), OperationState::Running);
}

#[test]
fn neither_staged_changes_nor_queued_commands_block_an_override() {
    let t = &mut Cluster::of(6);
    t.admin(1, Command::stage(vec![Change::Weight { node: name(6), weight: 2 }], Some(5))).unwrap();
    t.advance(500);
    let staged = t.plan(1);
    (4..=6).for_each(|node| t.node(node).stop());
    t.advance(8_000);
    assert_eq!(t.plan(1), staged);
    let commit = Commit {
        plan: t.plan_for(1, PlanQuery::overriding()),
        insist: true,
        without_majority: Some((4..=6).map(remove).collect()),
    };
    let queued = (0..20).map(|_| (1, Command::Limit { bytes_per_second: Some(0), partitions_at_once: None }));
    let results = t.admins(queued.chain([(1, Command::Commit(commit))]));
    assert!(results.iter().filter(|result| result.is_err()).count() <= 1, "{results:?}");
    assert!(t.until(|t| t.members() == [1, 2, 3]));
}

#[test]
fn every_member_says_that_a_transfer_waits_for_a_corrupt_row() {
    let t = &mut Cluster::of(5);
    t.node(1).put(KEY, "milk");
    t.advance(100);
    let owners = t.owners(KEY);
    // The repair of the row needs these responses.
    t.hold(|_, _, body| matches!(body, Body::ReadReply { .. }));
    owners.iter().for_each(|&node| t.node(node).corrupt(KEY));
    t.change(1, vec![Change::Leave { node: name(owners[0]) }]).unwrap();
    t.advance(30_000);
    for node in 1..=5 {
        assert!(
            stall(t, node).contains("cannot read") && stall(t, node).contains("`dynamo-ctl "),
            "{}",
            stall(t, node)
        );
    }
}

#[test]
fn a_node_that_has_left_does_not_count_towards_a_majority() {
    let t = &mut Cluster::of(4);
    let decider = t.first_voter();
    let [leaver, survivor] = [decider % 4 + 1, (decider + 1) % 4 + 1];
    t.change(decider, vec![Change::Leave { node: name(leaver) }]).unwrap();
    t.hold(|_, _, body| matches!(body, Body::Delta(delta) if delta.metadata.as_ref().is_some_and(|last| last.state.transition.is_none())));
    assert!(t.until(|t| has_left(t, leaver)));
    t.node(decider).stop();
    t.advance(20_000);
    assert!(stall(t, survivor).contains("too few members are left"), "{}", stall(t, survivor));
}

/// It would raise the majority, and its own vote would not count.
#[test]
fn a_join_waits_for_a_dead_joiner_that_gets_no_partition() {
    let t = &mut Cluster::with_setup(Setup { partitions: 8, spares: 1, ..Setup::of(3) });
    let mut changes: Vec<Change> =
        (1..=3).map(|node| Change::Weight { node: name(node), weight: 100 }).collect();
    changes.push(Change::Join { node: name(4), weight: 1, zone: None });
    t.hold(|from, _, body| from == 4 && matches!(body, Body::Transfer(_)));
    let join = t.change_insisting(1, changes).unwrap();
    t.node(4).stop();
    t.advance(20_000);
    assert!(stall(t, 1).contains(&format!("`dynamo-ctl op cancel {join}`")), "{}", stall(t, 1));
}

#[test]
fn a_cancellation_waits_for_a_joiner_that_may_have_the_last_copy() {
    let t = &mut Cluster::with_spares(5, 1);
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let join = t.change(1, vec![Change::Join { node: name(6), weight: 1, zone: None }]).unwrap();
    t.advance(1_000);
    (2..=5).for_each(|node| t.node(node).stop());
    t.advance(8_000);
    let mut keys: Vec<String> = (0..40).map(|key| format!("key-{key}")).collect();
    keys.retain(|key| t.node(1).write(key, Some("milk"), RequestOptions::default()).is_ok());
    assert_ne!(keys, [] as [String; 0]);
    [1, 6].into_iter().for_each(|node| t.node(node).stop());
    (2..=5).for_each(|node| t.node(node).start());
    release_all(t);
    t.advance(8_000);
    t.admin(2, Command::Cancel { operation: join }).unwrap();
    t.advance(10_000);
    assert!(stall(t, 2).contains("`dynamo-ctl plan commit --force`"), "{}", stall(t, 2));

    t.node(6).start();
    t.advance(8_000);
    let removal = t.change_insisting(2, vec![remove(1)]).unwrap();
    assert!(t.await_operation(removal));
    t.advance(10_000);
    assert!(keys.iter().all(|key| t.node(2).get(key) == ["milk"]));
}

/// Such a joiner stays a member, so its copies are safe.
#[test]
fn a_cancellation_does_not_wait_for_a_dead_joiner_whose_partition_cannot_move_back() {
    let t = &mut Cluster::with_spares(3, 1);
    t.limit(1, 1);
    let join = t.change(1, vec![Change::Join { node: name(4), weight: 1, zone: None }]).unwrap();
    let former_owner = |t: &Cluster| {
        let state = &t.world.machine(0).node.as_ref()?.metadata()?.state;
        let has_lost_one = |&number: &usize| {
            state.ring.lists().iter().any(|list| !list.contains(&t.world.machine(number - 1).me.node))
        };
        (2..=3).find(has_lost_one)
    };
    assert!(t.until(|t| former_owner(t).is_some()));
    for node in [former_owner(t).unwrap(), 4] {
        t.node(node).stop();
    }
    t.advance(8_000);
    t.admin(1, Command::Cancel { operation: join }).unwrap();
    t.advance(10_000);
    assert_eq!((t.operation(join), t.members()), (OperationState::Cancelled, vec![1, 2, 3, 4]));
}

#[test]
fn removing_a_node_beside_a_rebuilding_one_has_to_be_forced() {
    let t = &mut Cluster::of(5);
    t.node(5).stop();
    t.node(4).wipe();
    t.node(4).start();
    t.advance(10_000);
    assert!(matches!(t.change(1, vec![remove(5)]), Err(Failure::Blocked { .. })));
    t.node(5).start();
    t.advance(10_000);
    t.node(5).stop();
    t.advance(8_000);
    t.commit_staged(1, false).unwrap();
}

/// With N=5, the wiped node is rebuilt without the dead one, and enough other sources are left.
#[test]
fn an_operation_names_the_dead_node_that_a_wiped_source_waits_for() {
    let t = &mut Cluster::with_spares(5, 1);
    let resize = t.change_replicas(1, 5, Vec::new()).unwrap();
    assert!(t.await_operation(resize));
    t.hold(|_, _, body| matches!(body, Body::AntiEntropy(_)));
    let join = t.change(1, vec![Change::Join { node: name(6), weight: 1, zone: None }]).unwrap();
    t.advance(1_000);
    t.node(5).stop();
    t.node(4).wipe();
    t.node(4).start();
    release_all(t);
    t.advance(20_000);
    assert_eq!(t.operation(join), OperationState::Running);
    assert!(
        stall(t, 1).contains("lost its data") && stall(t, 1).contains("node remove n5"),
        "{}",
        stall(t, 1)
    );
}

#[test]
fn a_lost_majority_that_has_decided_more_versions_stops_serving() {
    let t = &mut Cluster::of(7);
    (4..=7).for_each(|node| t.node(node).stop());
    t.advance(8_000);
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let changes: Vec<Change> = (4..=7).map(remove).collect();
    let commit =
        Commit { plan: t.plan_of(1, changes.clone()), insist: true, without_majority: Some(changes) };
    t.admin(1, Command::Commit(commit)).unwrap();
    t.advance(1_000);
    t.split(&[1, 2, 3]);
    (4..=7).for_each(|node| t.node(node).start());
    t.advance(8_000);
    (1..=10).for_each(|partitions_at_once| t.limit(4, partitions_at_once));
    t.heal();
    t.advance(10_000);
    for node in 1..=7 {
        let write = t.node(node).write(KEY, Some("milk"), RequestOptions::default());
        assert_eq!(write.is_ok(), node <= 3, "n{node}: {write:?}");
        assert!(!has_left(t, node));
    }
}

/// Only the lost majority has the version that admits the spare node.
#[test]
fn a_lost_member_that_returns_admits_no_joiner_to_the_overridden_cluster() {
    let t = &mut Cluster::with_spares(5, 1);
    t.advance(2_000);
    t.hold(|from, to, _| [1, 2, 6].contains(&from) != [1, 2, 6].contains(&to));
    t.change_insisting(3, vec![Change::Join { node: name(6), weight: 1, zone: None }]).unwrap();
    (3..=5).for_each(|node| t.node(node).stop());
    t.lose_held();
    release_all(t);
    t.advance(8_000);
    let changes: Vec<Change> = (3..=5).map(remove).collect();
    let commit =
        Commit { plan: t.plan_of(1, changes.clone()), insist: true, without_majority: Some(changes) };
    t.admin(1, Command::Commit(commit)).unwrap();
    assert!(t.until(|t| t.members() == [1, 2]));
    t.node(3).start();
    t.advance(10_000);
    assert!(t.world.machine(5).node.as_ref().unwrap().metadata().is_none());
}

/// Purges a key, lets all its owners lose their stores, and returns what remains of two later writes.
/// The other members have advanced the partition's purge epoch, so owners without it would look restored from a copy.
fn values_after_total_loss(lose: impl Fn(&mut Cluster, &[usize], usize)) -> Vec<String> {
    let t = &mut Cluster::with_setup(Setup { spares: 3, ..Setup::of(7) }.with_purging());
    let owners = t.owners(KEY);
    let survivor = *t.others(KEY).first().expect("a fourth member");
    let context = t.node(survivor).put(KEY, "old").context;
    t.node(survivor)
        .write(KEY, None, RequestOptions { context, ..RequestOptions::default() })
        .expect("it is deleted");
    assert!(t.until(|t| owners.iter().all(|&owner| t.record(owner, KEY).is_empty())));
    lose(t, &owners, survivor);
    let [first, _, third] = t.owners(KEY).try_into().expect("three owners");
    t.node(first).put(KEY, "milk");
    // A survivor now stores a hint, and compares the epoch of the write with its own.
    t.node(third).stop();
    t.advance(8_000);
    t.node(first).put(KEY, "eggs");
    t.node(third).start();
    t.advance(8_000);
    t.node(first).get(KEY)
}

#[test]
fn writes_survive_on_the_replacements_of_all_owners() {
    let values = values_after_total_loss(|t, owners, survivor| {
        owners.iter().for_each(|&owner| t.world.destroy(owner - 1));
        t.advance(8_000);
        let replace = |(&owner, spare)| Change::Replace { node: name(owner), by: name(spare) };
        let changes = owners.iter().zip(8..).map(replace).collect();
        let replacement = t.change_insisting(survivor, changes).unwrap();
        assert!(t.await_operation(replacement));
    });
    assert_eq!(values, ["eggs", "milk"]);
}

#[test]
fn writes_survive_after_all_owners_were_wiped() {
    let values = values_after_total_loss(|t, owners, _| {
        owners.iter().for_each(|&owner| t.node(owner).wipe());
        owners.iter().for_each(|&owner| t.node(owner).start());
        t.advance(8_000);
    });
    assert_eq!(values, ["eggs", "milk"]);
}

/// Only the first responses arrive, long after their requests were repeated.
#[test]
fn the_replacements_of_all_owners_accept_a_slow_report_of_the_purge_epoch() {
    let report = |body: &Body| match body {
        Body::Purge(PurgeMessage::RaiseReply { op, .. }) => Some(*op),
        _ => None,
    };
    let values = values_after_total_loss(|t, owners, survivor| {
        owners.iter().for_each(|&owner| t.world.destroy(owner - 1));
        t.advance(8_000);
        t.hold(move |_, to, body| to > 7 && report(body).is_some());
        let replace = |(&owner, spare)| Change::Replace { node: name(owner), by: name(spare) };
        let replacement =
            t.change_insisting(survivor, owners.iter().zip(8..).map(replace).collect()).unwrap();
        t.advance(5_000);
        let links = (1..=7).flat_map(|from| (8..=10).map(move |to| (from, to)));
        let first: Vec<_> = links.flat_map(|(from, to)| t.held(from, to)).filter_map(report).collect();
        t.advance(5_000);
        t.hold(move |_, to, body| to > 7 && report(body).is_some_and(|op| !first.contains(&op)));
        assert!(t.await_operation(replacement));
        release_all(t);
    });
    assert_eq!(values, ["eggs", "milk"]);
}

/// The hints for both lost members share the links to the remaining owners, so one page waits long behind the other.
#[test]
fn rerouted_hints_are_not_resent_while_a_slow_link_is_delivering_others() {
    let mut t = Cluster::of(5);
    (3..5).for_each(|position| t.world.destroy(position));
    t.advance(8_000);
    let has_one_lost_owner = |key: &String| t.owners(key).iter().filter(|&&owner| owner > 3).count() == 1;
    let keys: Vec<String> = (0..600).map(|key| format!("key-{key}")).filter(has_one_lost_owner).collect();
    assert_eq!(t.puts(1, &keys), keys.len());
    t.advance(3_000);
    let sent = Rc::new(RefCell::new(Vec::new()));
    let log = Rc::clone(&sent);
    t.hold(move |from, to, body| {
        if let (Body::Replicate(hint), ..=3) = (body, to) {
            log.borrow_mut().push((from, to, hint.row.clone()));
        }
        false
    });
    t.world.setup.record_us = 100_000;
    t.admin(1, Command::Pause { pause: true }).unwrap();
    t.change_insisting(1, [4, 5].map(|node| Change::Remove { node: name(node) }).into()).unwrap();
    t.advance(120_000);
    assert!((1..=3).all(|node| t.node(node).hints() == 0));
    let sent = sent.take();
    assert!(sent.len() >= keys.len());
    assert_eq!(sent.len(), BTreeSet::from_iter(&sent).len(), "each hint crosses a link once");
}

#[test]
fn hints_that_were_sent_to_a_lost_member_do_not_wait_for_a_timeout() {
    let t = &mut Cluster::of(6);
    let [first, second, third] = super::owners(t);
    t.node(third).stop();
    t.advance(8_000);
    t.node(first).put(KEY, "milk");
    t.advance(3_000);
    let holder = t.others(KEY).into_iter().find(|&node| t.node(node).hints() > 0).unwrap();
    // Every pass times out, and doubles the timeout of the next.
    t.hold(move |from, _, body| {
        from == holder && matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_))
    });
    t.node(third).start();
    t.advance(60_000);
    t.lose_held();
    assert!(t.until(|t| t.held(holder, third).next().is_some()));
    t.node(third).stop();
    t.lose_held();
    release_all(t);
    t.advance(2_000);
    let removal = t.change_insisting(second, vec![remove(third)]).unwrap();
    assert!(t.await_operation(removal));
    t.advance(1_500);
    assert_eq!(t.node(holder).hints(), 0);
}

/// The wiped node cannot rebuild the partitions that it shares with the dead one, but it has rebuilt the others.
#[test]
fn a_wiped_source_streams_the_partitions_that_it_has_rebuilt() {
    let mut setup = Setup { spares: 1, partitions: 64, ..Setup::of(5) };
    // The transfers that do wait for the dead node must not take every slot.
    setup.config.fills_at_once = 64;
    let t = &mut Cluster::with_setup(setup);
    t.limit(3, 64);
    t.node(1).stop();
    t.node(2).wipe();
    t.node(2).start();
    t.advance(10_000);
    assert_ne!(t.node(2).status().lacking, []);
    let [dead, wiped] = [0, 1].map(|machine| t.world.machine(machine).me.node);
    let before = t.world.current_state().ring.clone();
    t.change_insisting(3, vec![Change::Join { node: name(6), weight: 4, zone: None }]).unwrap();
    let moves = |t: &Cluster| t.world.current_state().transition.as_ref().unwrap().moves.clone();
    let mut independent: Vec<_> = moves(t).into_keys().collect();
    independent.retain(|&partition| {
        before.owners(partition).contains(&wiped) && !before.owners(partition).contains(&dead)
    });
    assert_ne!(independent, []);
    assert!(t.until(|t| independent.iter().all(|partition| !moves(t).contains_key(partition))));
}

/// The survivor has missed the join and its cancellation, so the versions of its override have lower numbers.
#[test]
fn a_dismissed_joiner_replaces_a_member_after_an_override() {
    let t = &mut Cluster::with_spares(3, 2);
    t.node(3).stop();
    t.advance(8_000);
    let join = t.change_insisting(1, vec![Change::Join { node: name(4), weight: 1, zone: None }]).unwrap();
    for limit in 1..40 {
        t.limit(1, limit);
    }
    t.admin(1, Command::Cancel { operation: join }).unwrap();
    assert!(t.await_operation(join));
    assert!(t.until(|t| t.world.machine(3).node.as_ref().unwrap().metadata().is_none()));
    (0..2).for_each(|machine| t.world.destroy(machine));
    t.node(3).start();
    t.advance(10_000);
    let machine = t.world.machine(2);
    let changes = machine.node.as_ref().unwrap().recovery(machine.now(t.now_ms() * 1_000)).unwrap().changes;
    let plan = t.plan_for(3, PlanQuery::overriding());
    t.admin(3, Command::Commit(Commit { plan, insist: true, without_majority: Some(changes) })).unwrap();
    assert!(t.until(|t| t.members() == [3, 4, 5]));
}
