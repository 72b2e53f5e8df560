//! One disk has the last copy of a write.

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Transfer};
use dynamo_core::store::TokenRange;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::error::Failure;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use super::{KEY, is_replication, release_all};

fn remove(number: usize) -> Change {
    Change::Remove { node: name(&format!("n{number}")) }
}

fn partition_of(t: &Cluster, key: &str) -> PartitionId {
    t.world.current_state().partitions.of(t.row(key).token())
}

/// Leaves writes on n1 and on the joiner n5, which is then dismissed while it is down. Returns their keys.
fn dismiss_a_joiner_with_copies(t: &mut Cluster) -> Vec<String> {
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let join = t.change(1, vec![Change::Join { node: name("n5"), weight: 4, zone: None }]).unwrap();
    t.advance(2_000);
    (2..=4).for_each(|node| t.node(node).stop());
    t.advance(8_000);
    let mut keys: Vec<String> = (0..20).map(|key| format!("key-{key}")).collect();
    keys.retain(|key| t.node(1).write(key, Some("milk"), RequestOptions::default()).is_ok());
    assert_ne!(keys, [] as [String; 0]);
    t.node(5).stop();
    t.hold(|from, _, body| from == 1 && is_replication(body));
    (2..=4).for_each(|node| t.node(node).start());
    t.advance(8_000);
    t.admin(2, Command::Cancel { operation: join }).unwrap();
    assert!(t.await_operation(join));
    assert_eq!((t.operation(join), t.members()), (OperationState::Cancelled, vec![1, 2, 3, 4]));
    keys
}

#[test]
fn a_dismissed_joiner_delivers_the_writes_of_a_member_that_was_removed() {
    let t = &mut Cluster::with_spares(4, 1);
    let keys = dismiss_a_joiner_with_copies(t);
    t.node(1).stop();
    t.lose_held();
    release_all(t);
    t.advance(8_000);
    let removal = t.change_insisting(2, vec![remove(1)]).unwrap();
    assert!(t.await_operation(removal));
    assert!(keys.iter().all(|key| t.node(2).get(key).is_empty()));

    t.node(5).start();
    t.advance(10_000);
    assert!(keys.iter().all(|key| t.node(2).get(key) == ["milk"]));
    assert_eq!(t.members(), [2, 3, 4]);
    assert!(t.world.current_state().transition.is_none());
}

#[test]
fn a_dismissed_joiner_delivers_the_writes_of_a_member_that_was_wiped() {
    let t = &mut Cluster::with_spares(4, 1);
    let keys = dismiss_a_joiner_with_copies(t);
    t.node(1).wipe();
    t.lose_held();
    release_all(t);
    t.node(1).start();
    t.node(5).start();
    t.advance(80_000);
    assert!(keys.iter().all(|key| t.node(2).get(key) == ["milk"]));
    assert_eq!(t.members(), [1, 2, 3, 4]);
}

/// Dismisses four joiners while they are down.
fn dismiss_four_joiners() -> Cluster {
    let mut t = Cluster::with_spares(4, 4);
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let joins = (5..=8).map(|node| Change::Join { node: name(&format!("n{node}")), weight: 1, zone: None });
    let join = t.change(1, joins.collect()).unwrap();
    t.advance(2_000);
    (5..=8).for_each(|node| t.node(node).stop());
    t.lose_held();
    release_all(&mut t);
    t.advance(8_000);
    t.admin(1, Command::Cancel { operation: join }).unwrap();
    assert!(t.await_operation(join));
    assert_eq!(dismissed(&t), 4);
    t
}

fn dismissed(t: &Cluster) -> usize {
    let state = t.world.current_state();
    let is_dismissed = |&at: &usize| {
        let node = t.world.machine(at).me.node;
        state.dismissal_of(node).is_some() || state.transition.is_some()
    };
    (4..8).filter(is_dismissed).count()
}

#[test]
fn dismissed_joiners_that_return_together_wait_for_one_grace_period() {
    let t = &mut dismiss_four_joiners();
    (5..=8).for_each(|node| t.node(node).start());
    t.advance(12 * t.world.setup.config.down_after_ms + 12_000);
    assert_eq!(dismissed(t), 0);
}

#[test]
fn no_dismissed_joiner_waits_once_a_member_has_been_lost() {
    let t = &mut dismiss_four_joiners();
    t.node(4).stop();
    t.advance(8_000);
    let removal = t.change_insisting(1, vec![remove(4)]).unwrap();
    assert!(t.await_operation(removal));
    (5..=8).for_each(|node| t.node(node).start());
    t.advance(12_000);
    assert_eq!(dismissed(t), 0);
}

#[test]
fn a_dismissed_joiner_can_join_again_as_soon_as_it_returns() {
    let t = &mut Cluster::with_spares(4, 1);
    dismiss_a_joiner_with_copies(t);
    release_all(t);
    let version = t.world.current_state().version;
    t.node(5).start();
    t.advance(5_000);
    assert_eq!(t.world.current_state().version, version);

    let join = t.change(2, vec![Change::Join { node: name("n5"), weight: 1, zone: None }]).unwrap();
    assert!(t.await_operation(join));
    t.advance(80_000);
    assert_eq!(t.members(), [1, 2, 3, 4, 5]);
}

#[test]
fn a_corrupt_record_on_a_sole_survivor_is_dropped_and_reported() {
    let t = &mut Cluster::with_setup(Setup { spares: 2, partitions: 8, ..Setup::of(3) });
    let keys: Vec<String> = (0..40).map(|key| format!("key-{key}")).collect();
    for key in keys.iter().map(String::as_str).chain([KEY]) {
        t.node(3).put(key, "milk");
    }
    t.advance(500);
    t.node(3).corrupt(KEY);
    (0..2).for_each(|machine| t.world.destroy(machine));
    t.advance(8_000);
    let machine = t.world.machine(2);
    let changes = machine.node.as_ref().unwrap().recovery(machine.now(t.now_ms() * 1_000)).unwrap().changes;
    let plan = t.plan_for(3, PlanQuery::overriding());
    t.admin(3, Command::Commit(Commit { plan, insist: true, without_majority: Some(changes) })).unwrap();

    assert!(t.until(|t| t.members() == [3, 4, 5]), "the recovery is stuck");
    assert!(keys.iter().all(|key| t.node(4).get(key) == ["milk"]));
    assert_eq!(t.world.reported_losses(), [partition_of(t, KEY)]);
    t.node(3).put(KEY, "bread");
    assert_eq!(t.node(5).get(KEY), ["bread"]);
}

#[test]
fn a_corrupt_record_that_no_other_owner_has_blocks_no_ring_change() {
    let t = &mut Cluster::of(4);
    t.node(1).put(KEY, "milk");
    t.advance(100);
    let [leaver, others @ ..] = super::owners(t);
    others.into_iter().for_each(|node| t.node(node).erase_record(KEY));
    t.node(leaver).corrupt(KEY);
    let leave = t.change(1, vec![Change::Leave { node: name(&format!("n{leaver}")) }]).unwrap();
    assert!(t.await_operation(leave));
    // Two intact owners show that it was no acknowledged write.
    assert_eq!(t.world.reported_losses(), []);
}

#[test]
fn removing_one_dead_node_from_a_healthy_cluster_needs_no_force() {
    let two_sites = Setup::of(0).in_sites(&[4, 4], &[]);
    for setup in [4, 5, 9].map(Setup::of).into_iter().chain([two_sites]) {
        for dead in 1..=setup.nodes {
            let t = &mut Cluster::with_setup(setup.clone());
            let asked = dead % setup.nodes + 1;
            t.node(dead).stop();
            // These leave hints on the survivors.
            (0..10).for_each(|key| drop(t.node(asked).put(&format!("key-{key}"), "milk")));
            t.advance(8_000);
            let removal = t.change(asked, vec![remove(dead)]).unwrap();
            assert!(t.await_operation(removal));
        }
    }
}

/// It has rebuilt its own partitions, but the hint that it held is gone.
#[test]
fn removing_an_owner_needs_force_after_its_fallback_was_wiped() {
    let t = &mut Cluster::of(7);
    let [first, second, third] = super::owners(t);
    [second, third].into_iter().for_each(|node| t.node(node).stop());
    let others = t.others(KEY);
    t.advance(8_000);
    t.node(first).put(KEY, "milk");
    t.node(first).stop();
    let fallback = others.into_iter().find(|&node| t.node(node).hints() > 0).unwrap();
    t.node(fallback).wipe();
    [fallback, second, third].into_iter().for_each(|node| t.node(node).start());
    t.advance(20_000);
    let Err(Failure::Blocked { reasons }) = t.change(second, vec![remove(first)]) else {
        panic!("not blocked")
    };
    assert!(reasons.concat().contains("may be lost"), "{reasons:?}");
}

/// Its report of a complete transfer is already on its way.
#[test]
fn a_new_owner_that_loses_data_before_the_handover_rebuilds() {
    let t = &mut Cluster::with_setup(super::with_spare());
    t.node(1).put(KEY, "milk");
    t.limit(1, 64);
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    super::join(t);
    t.advance(5_000);
    assert_eq!(t.node(super::JOINER).holds(KEY), ["milk"]);

    t.node(super::JOINER).erase_record(KEY);
    let token = t.row(KEY).token();
    t.world.machine_mut(super::JOINER - 1).may_lack_data = true;
    t.world.ask(super::JOINER - 1, |_| Input::Lost(TokenRange { first: token, last: token }));
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))) || is_replication(body));
    t.advance(10);
    t.hold(|_, _, body| is_replication(body));
    t.advance(1_000);
    let lacking = t.node(super::JOINER).status().lacking;
    assert!(lacking == [partition_of(t, KEY)] || !t.owners(KEY).contains(&super::JOINER), "{lacking:?}");
}
