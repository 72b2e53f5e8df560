//! Failures during the last step of a ring change, which evicts the nodes that do not stay.

use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::setup::Setup;
use dynamo_types::id::OperationId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

use super::{JOINER, join, release_all, sound_and_flawed, with_spare};

fn is_last_version(body: &Body) -> bool {
    let Body::Delta(delta) = body else { return false };
    delta.metadata.as_ref().is_some_and(|next| next.state.transition.is_none())
}

fn is_eviction(body: &Body) -> bool {
    matches!(body, Body::EvictionNotice { .. })
}

fn leave(t: &mut Cluster, node: usize) -> OperationId {
    t.change_insisting(1, vec![Change::Leave { node: name(&format!("n{node}")) }]).unwrap()
}

fn one_replica(nodes: usize) -> Setup {
    Setup { partitions: 8, quorum: Quorum::new(1, 1, 1).unwrap(), ..Setup::of(nodes) }
}

/// The node that has left no longer votes, so the other cannot decide the version again.
#[test]
fn a_leave_ends_although_the_remaining_member_loses_power_as_it_evicts_the_other() {
    // Which unsynced writes survive a power failure is random, so try several histories.
    for partitions in [8, 16, 32, 64] {
        let t = &mut Cluster::with_setup(Setup { partitions, ..one_replica(2) });
        let first = t.first_voter();
        let leaver = 3 - first;
        t.hold(|_, _, body| is_eviction(body));
        t.node(first).slow_down(20);
        let operation = leave(t, leaver);
        assert!(t.until(|t| t.held(first, leaver).next().is_some()));
        release_all(t);
        t.advance(2);
        t.node(first).lose_power();
        t.advance(1_000);
        t.node(first).start();
        assert!(t.await_operation(operation), "with {partitions} partitions");
    }
}

/// The two that stay are a majority only while both are up.
#[test]
fn a_leave_ends_although_its_last_version_is_lost_and_a_member_fails() {
    let t = &mut Cluster::with_setup(one_replica(3));
    let leaver = t.first_voter();
    let failing = (1..=3).rfind(|&node| node != leaver).unwrap();
    let operation = leave(t, leaver);
    t.hold(|_, _, body| is_last_version(body));
    assert!(t.until(|t| t.held(leaver, failing).next().is_some()));
    t.node(failing).stop();
    t.lose_held();
    release_all(t);
    assert!(t.await_operation(operation));
}

/// The dismissed joiner reports no progress, so the others cannot compute the last step again.
#[test]
fn a_ring_change_ends_although_the_only_member_with_its_last_version_fails() {
    let ends = |t: &mut Cluster| {
        t.admin(1, Command::Pause { pause: true }).unwrap();
        let operation = join(t);
        t.advance(1_000);
        t.hold(|_, _, body| is_last_version(body) || is_eviction(body));
        let first = t.first_voter();
        t.admin(first, Command::Cancel { operation }).unwrap();
        assert!(t.until(|t| t.held(first, JOINER).any(is_eviction)));
        t.hold(|_, _, body| is_last_version(body));
        t.advance(10);
        t.node(first).stop();
        t.lose_held();
        release_all(t);
        t.advance(60_000);
        let survivor = t.world.machine(first % 3);
        survivor.disk.persisted.as_ref().unwrap().metadata.state.transition.is_none()
    };
    assert_eq!(sound_and_flawed(with_spare(), |flaws| flaws.never_settles = true, ends), [true, false]);
}
