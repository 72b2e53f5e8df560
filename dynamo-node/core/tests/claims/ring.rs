//! Ring changes (Dynamo §4.8, §4.9): joins, leaves, replacements and cancellations.

use crate::fixture::records::record_of;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::interface::message::{AntiEntropyMessage, Body, Envelope};
use dynamo_types::error::Failure;
use dynamo_types::id::{Boot, NodeId, OperationId};
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::cluster::{Phase, Status};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::status::Liveness;

pub(crate) fn name(node: u64) -> dynamo_types::id::Name {
    format!("node-{node}").parse().unwrap()
}

pub(crate) fn join(node: u64) -> Change {
    Change::Join { node: name(node), weight: 1, zone: None }
}

pub(crate) fn status(fixture: &mut Fixture, at: u64, node: u64) -> Option<Status> {
    let view = fixture.cluster(at);
    view.nodes.iter().find(|known| known.node == NodeId(node)).map(|known| known.status)
}

pub(crate) fn fill(fixture: &mut Fixture, keys: usize) {
    for key in 0..keys {
        fixture.put(1 + (key as u64) % 3, &format!("key-{key}"), &format!("value-{key}"));
    }
}

pub(crate) fn assert_readable(fixture: &mut Fixture, through: u64, keys: usize) {
    for key in 0..keys {
        assert_eq!(
            fixture.get(through, &format!("key-{key}")),
            [format!("value-{key}")],
            "through {through}"
        );
    }
}

#[test]
fn a_node_waits_until_it_is_staged_and_committed_and_then_takes_its_share() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 40);
    fixture.add_node(4);
    assert_eq!(status(&mut fixture, 2, 4), Some(Status::Waiting), "every member hears of it");
    assert!(fixture.metadata(4).is_none(), "and it is told nothing of the cluster");
    let operation = fixture.change(1, &[join(4)]);
    assert_eq!(fixture.wait(2, operation), OperationState::Done);
    fixture.run_for(1_000);
    assert_eq!(status(&mut fixture, 3, 4), Some(Status::Active));
    let view = fixture.cluster(4);
    let held: Vec<u32> = view.nodes.iter().map(|node| node.replicas).collect();
    assert_eq!(held, [12; 4], "16 partitions, three replicas each, on four nodes");
    let objects: usize = (1..=4).map(|node| fixture.objects(node)).sum();
    assert_eq!(objects, 3 * 40, "old copies are gone, and every key has three");
    assert_readable(&mut fixture, 4, 40);
}

#[test]
fn a_leaving_node_hands_over_and_stops_serving() {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    let operation = fixture.change(1, &[Change::Leave { node: name(2) }]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.run_for(1_000);
    assert_eq!(fixture.objects(2), 0, "its copy has gone");
    assert_eq!(status(&mut fixture, 1, 2), Some(Status::Left));
    let refused = fixture.put_with(2, "cart", Some("milk"), &RequestOptions::default());
    assert!(matches!(refused, Err(Failure::Left { .. })), "{refused:?}");
    assert_readable(&mut fixture, 3, 40);
    fixture.stop(2);
    fixture.start(2);
    fixture.run_for(3_000);
    assert_eq!(status(&mut fixture, 1, 2), Some(Status::Left), "it does not come back");
}

#[test]
fn a_lost_member_is_replaced_from_the_other_replicas() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 40);
    fixture.stop(3);
    fixture.add_node(4);
    fixture.run_for(6_000);
    let operation = fixture.change(1, &[Change::Replace { node: name(3), by: name(4) }]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.run_for(1_000);
    assert_eq!(fixture.objects(4), 40);
    assert_readable(&mut fixture, 4, 40);
    fixture.start(3);
    fixture.run_for(3_000);
    let refused = fixture.put_with(3, "cart", Some("milk"), &RequestOptions::default());
    assert!(
        matches!(refused, Err(Failure::Left { .. })),
        "it comes back with old data and stays out: {refused:?}"
    );
}

#[test]
fn a_lost_member_is_removed_and_the_others_take_over() {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    fixture.stop(4);
    fixture.run_for(6_000);
    let operation = fixture.change(2, &[Change::Remove { node: name(4) }]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.run_for(500);
    let objects: usize = (1..=3).map(|node| fixture.objects(node)).sum();
    assert_eq!(objects, 3 * 40);
    assert_readable(&mut fixture, 1, 40);
}

#[test]
fn a_join_can_be_cancelled_after_the_joiner_dies() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 40);
    fixture.add_node(4);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let operation = fixture.change(1, &[join(4)]);
    fixture.run_for(500);
    fixture.stop(4);
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    fixture.run_for(8_000);
    let stalled = fixture.cluster(1).operations[0].stalled.clone().unwrap();
    assert!(stalled.contains("node-4 is down"), "{stalled}");
    assert!(matches!(fixture.admin(2, Command::Cancel { operation }), Ok(Done::Cancelling { .. })));
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    assert_eq!(status(&mut fixture, 1, 4), None, "it is no member");
    assert_readable(&mut fixture, 2, 40);
}

/// Versions that a slow disk is still writing must not take effect after the eviction notice.
#[test]
fn a_dismissed_joiner_ignores_metadata_writes_in_flight() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 40);
    fixture.add_node(4);
    let operation = fixture.change(1, &[join(4)]);
    fixture.run_for(50);
    assert!(fixture.metadata(4).is_some(), "it takes part");
    fixture.stall_disk(4);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    (1..=3).for_each(|member| fixture.split(4, member));
    let body = Body::EvictionNotice { version: fixture.cluster(1).version + 10, is_permanent: false };
    let from = NodeId(1);
    let to = NodeId(4);
    fixture.inject(Envelope { from, boot: Boot(1), to, version_id: None, is_draining: false, body });
    assert!(fixture.metadata(4).is_none(), "it waits again");
    assert!(fixture.resume_disk(4) > 1, "a version, and the eviction notice");
    assert!(fixture.metadata(4).is_none());
}

#[test]
fn a_cancelled_operation_moves_back_what_was_handed_over() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 40);
    fixture.add_node(4);
    fixture.admin(1, Command::Limit { bytes_per_second: None, partitions_at_once: Some(1) }).unwrap();
    let operation = fixture.change(1, &[join(4)]);
    for _ in 0..200 {
        if fixture.cluster(1).operations[0].settled >= 2 {
            break;
        }
        fixture.run_for(100);
    }
    assert!(fixture.cluster(1).operations[0].settled >= 2);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    fixture.run_for(2_500);
    assert_eq!(status(&mut fixture, 1, 4), Some(Status::Waiting));
    let objects: usize = (1..=3).map(|node| fixture.objects(node)).sum();
    assert_eq!((objects, fixture.objects(4)), (3 * 40, 0));
    let history = fixture.metadata(1).unwrap().state.history.clone();
    assert!(history.iter().all(|change| change.operation != Some(operation)), "the ring is as it was");
    assert_readable(&mut fixture, 2, 40);
}

#[test]
fn a_stale_plan_is_not_committed() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    fixture.admin(1, Command::stage(vec![join(4)], None)).unwrap();
    let read = fixture.plan(1).id;
    fixture.admin(2, Command::stage(vec![Change::Weight { node: name(1), weight: 2 }], None)).unwrap();
    let refused =
        fixture.admin(1, Command::Commit(Commit { plan: read, insist: false, without_majority: None }));
    assert!(matches!(refused, Err(Failure::Conflict { .. })), "{refused:?}");
    let plan = fixture.plan(1).id;
    fixture.admin(1, Command::Commit(Commit { plan, insist: false, without_majority: None })).unwrap();
    let late = fixture.admin(3, Command::Commit(Commit { plan, insist: false, without_majority: None }));
    assert!(matches!(late, Err(Failure::Conflict { .. })), "one transition at a time: {late:?}");
}

/// A member dies during a join. Cancellation must not wait for it, because it cannot be removed while the
/// operation runs.
#[test]
fn cancellation_completes_with_a_member_down() {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    fixture.add_node(5);
    fixture.admin(1, Command::Limit { bytes_per_second: None, partitions_at_once: Some(1) }).unwrap();
    let operation = fixture.change(1, &[join(5)]);
    fixture.time_until(|fixture| {
        let state = &fixture.metadata(1).unwrap().state;
        let mut settled = state.transition.as_ref().unwrap().settled.iter();
        settled
            .any(|(&at, before)| before.contains(&NodeId(3)) && !state.ring.owners(at).contains(&NodeId(3)))
    });
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.stop(3);
    fixture.run_for(8_000);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    let state = &fixture.metadata(1).unwrap().state;
    let stayed = state.ring.lists().iter().filter(|owners| owners.contains(&NodeId(5))).count();
    let entry = state.history.iter().find(|change| change.operation == Some(operation)).unwrap();
    assert!(stayed > 0);
    assert_eq!(
        (entry.before.len(), entry.replicas_moved as usize),
        (stayed, stayed),
        "what stays is history"
    );
    let operation = fixture.change(1, &[Change::Remove { node: name(3) }]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_readable(&mut fixture, 2, 40);
}

#[test]
fn a_flapping_node_must_be_stable_before_it_is_up() {
    let mut fixture = Fixture::of(3);
    let seen = |fixture: &mut Fixture| {
        let view = fixture.cluster(1);
        view.nodes.iter().find(|node| node.node == NodeId(3)).unwrap().liveness
    };
    let fall = |fixture: &mut Fixture| {
        fixture.split(1, 3);
        fixture.run_for(2_000);
        fixture.heal();
        fixture.run_for(300);
        seen(fixture)
    };
    assert_eq!(fall(&mut fixture), Some(Liveness::Up), "once may happen to anybody");
    for _ in 0..4 {
        fall(&mut fixture);
    }
    assert_eq!(fall(&mut fixture), Some(Liveness::Suspect), "it answers, and is not counted on yet");
    fixture.run_for(9_000);
    assert_eq!(seen(&mut fixture), Some(Liveness::Up));
    assert_eq!(fixture.cluster(1).ring_version, 1, "the ring has not changed for it");
}

/// A joiner can be a fallback, so its hints may be acknowledged copies.
#[test]
fn a_joiner_hands_off_its_hints_before_dismissal() {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    fixture.add_node(5);
    fixture.admin(1, Command::Limit { bytes_per_second: None, partitions_at_once: Some(1) }).unwrap();
    let operation = fixture.change(1, &[join(5)]);
    while fixture.cluster(1).operations[0].settled < 4 {
        fixture.run_for(100);
    }
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.stop(3);
    fixture.run_for(6_000);
    (0..200).for_each(|key| _ = fixture.put(1, &format!("late-{key}"), "value"));
    assert!(fixture.hints(5, 3) > 0, "it keeps some for the one that is down");
    // Node 3 returns, but is cut off from the joiner.
    fixture.split(3, 5);
    fixture.start(3);
    fixture.run_for(2_000);
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    assert_eq!(fixture.hints(5, 3), 0);
    fixture.run_for(3_000);
    assert_eq!(status(&mut fixture, 1, 5), Some(Status::Waiting));
}

/// With W=3, stops a member during a join so that the joiner becomes its fallback, then cancels the join.
/// Returns the joiner, the stopped member, the operation and the keys written meanwhile.
fn cancel_join_with_hints(fixture: &mut Fixture, members: u64) -> (u64, u64, OperationId, Vec<String>) {
    let joiner = members + 1;
    fill(fixture, 40);
    fixture.add_node(joiner);
    fixture.admin(1, Command::Limit { bytes_per_second: None, partitions_at_once: Some(1) }).unwrap();
    let operation = fixture.change(1, &[join(joiner)]);
    while fixture.cluster(1).operations[0].settled == 0 {
        fixture.run_for(50);
    }
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let state = fixture.metadata(1).unwrap().state.clone();
    // Choose a member that gave up no partition, so that all of the joiner's can move back.
    let settled = &state.transition.as_ref().unwrap().settled;
    let gave = |node| {
        settled.iter().any(|(&at, before)| before.contains(&node) && !state.ring.owners(at).contains(&node))
    };
    let lost = (2..=members).find(|&node| !gave(NodeId(node))).unwrap();
    fixture.stop(lost);
    fixture.run_for(6_000);
    // Skip moving partitions, whose quorums need both the stopped member and the joiner.
    let rests =
        |key: &String| state.placed(state.partitions.of(fixture.row(key).token())).phase == Phase::Old;
    let late: Vec<String> = (0..60).map(|key| format!("late-{key}")).filter(rests).collect();
    late.iter().for_each(|key| _ = fixture.put(1, key, "value"));
    assert!(fixture.hints(joiner, lost) > 0, "the joiner is one of the three that have acknowledged");
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    (joiner, lost, operation, late)
}

/// No other node can accept the joiner's hints. The operation must still end, or the lost member could never
/// be removed.
#[test]
fn a_cancelled_joiner_with_undeliverable_hints_stays() {
    let mut fixture = Fixture::with(3, Quorum::new(3, 2, 3).unwrap());
    let (joiner, lost, operation, late) = cancel_join_with_hints(&mut fixture, 3);
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    assert!(fixture.hints(joiner, lost) > 0, "nobody else could take it");
    assert_eq!(status(&mut fixture, 1, joiner), Some(Status::Active), "so it stays");
    let why = fixture.cluster(1).operations[0].stalled.clone().unwrap();
    assert!(why.contains("node-4 remains a member"), "{why}");

    let operation = fixture.change(1, &[Change::Remove { node: name(lost) }]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.run_for(10_000);
    assert_eq!(fixture.hints(joiner, lost), 0, "the present owners have it");
    for key in &late {
        assert!(
            (1..=4).filter(|&node| node != lost).all(|node| fixture.object(node, key).is_some()),
            "{key}"
        );
    }
    assert_readable(&mut fixture, joiner, 40);
}

/// With five members, a non-owner is always available to accept the hints.
#[test]
fn a_cancelled_joiner_passes_hints_to_other_fallbacks() {
    let mut fixture = Fixture::with(5, Quorum::new(3, 2, 3).unwrap());
    let (joiner, lost, operation, late) = cancel_join_with_hints(&mut fixture, 5);
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    fixture.run_for(3_000);
    assert_eq!(status(&mut fixture, 1, joiner), Some(Status::Waiting), "it is no member");
    assert_eq!(fixture.hints(joiner, lost), 0);
    let row_of = |key: &String| fixture.row(key);
    for key in late.iter().filter(|key| fixture.owners(key).contains(&lost)) {
        let keeps = |&node: &u64| {
            let kept = fixture.store(node).hints.get(&NodeId(lost));
            fixture.object(node, key).is_some() || kept.is_some_and(|kept| kept.contains_key(&row_of(key)))
        };
        assert!((1..=5).filter(keeps).count() >= 3, "{key} is still on three disks");
    }
}

/// Two owners acknowledged a write. One is down, and the other is leaving and cannot read the record. The new
/// owner must not consider its transfer complete.
#[test]
fn a_new_owner_does_not_take_an_unreadable_record_for_absent() {
    let mut fixture = Fixture::of(4);
    let owners = fixture.owners("cart");
    let leaver = owners[0];
    let holder = owners[1];
    let without = owners[2];
    let record = record_of(1);
    fixture.insert_record(leaver, "cart", &record);
    fixture.insert_record(holder, "cart", &record);
    fixture.stop(holder);
    fixture.run_for(6_000);
    let damaged = fixture.row("cart");
    fixture.store_mut(leaver).damaged.insert(damaged);
    let before = fixture.get_with(without, "cart", &RequestOptions::default());
    assert!(before.is_err(), "nobody who can be reached knows: {before:?}");

    let operation = fixture.change(without, &[Change::Leave { node: name(leaver) }]);
    fixture.run_for(30_000);
    let meanwhile = fixture.get_with(without, "cart", &RequestOptions::default());
    assert!(meanwhile.is_err(), "still nobody: {meanwhile:?}");
    let up = (1..=4).filter(|&node| node != holder);
    let why: Vec<String> =
        up.filter_map(|node| fixture.cluster(node).operations[0].stalled.clone()).collect();
    assert!(why.iter().any(|why| why.contains("cannot read 1 of its records")), "{why:?}");

    fixture.start(holder);
    assert_eq!(fixture.wait(without, operation), OperationState::Done);
    let after = fixture.get_with(without, "cart", &RequestOptions::default()).unwrap();
    assert_eq!(after.siblings.len(), 1, "it came from the one that was down");
}

/// A read error can be transient. The new owner's stale copy would then count towards R.
#[test]
fn a_new_owner_does_not_skip_a_record_whose_own_copy_is_unreadable() {
    for is_transient in [true, false] {
        let mut fixture = Fixture::of(4);
        let owners = fixture.owners("cart");
        let row = fixture.row("cart");
        let successor = (1..=4).find(|node| !owners.contains(node)).unwrap();
        owners.iter().for_each(|&owner| fixture.insert_record(owner, "cart", &record_of(2)));
        fixture.insert_record(successor, "cart", &record_of(1));
        fixture.store_mut(successor).damaged.insert(row);

        let operation = fixture.change(successor, &[Change::Leave { node: name(owners[0]) }]);
        fixture.time_until(|fixture| fixture.owners("cart").contains(&successor));
        if is_transient {
            fixture.store_mut(successor).damaged.clear();
        }
        let own = RequestOptions { r: Some(1), ..RequestOptions::default() };
        let got = fixture.get_with(successor, "cart", &own).unwrap();
        assert!(got.siblings.iter().any(|sibling| sibling.dot.actor == 2), "{got:?}");
        assert_eq!(fixture.wait(successor, operation), OperationState::Done);
    }
}

/// Until then the joiner abstains, so that restarting another owner would fail conditional writes.
#[test]
fn a_member_that_learns_late_of_a_joiner_checks_it_at_once() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    fixture.stall_disk(3);
    fixture.change(1, &[join(4)]);
    fixture.time_until(|fixture| fixture.metadata(4).is_some());
    fixture.run_for(300);
    fixture.delivered.clear();
    fixture.resume_disk(3);
    fixture.run_for(500);
    let mut received = fixture.delivered.iter().filter(|envelope| (envelope.from.0, envelope.to.0) == (3, 4));
    assert!(received.any(|envelope| matches!(envelope.body, Body::HintsHeld { .. })));
}

/// A wiped node first receives a version in which it owns nothing yet, and then restarts.
#[test]
fn a_wipe_is_detected_after_a_restart_on_stale_metadata() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let operation = fixture.change(1, &[join(4)]);
    fixture.stop(1);
    fixture.admin(2, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(2, operation), OperationState::Done);
    let key = (0..200).map(|key| format!("key-{key}")).find(|key| !fixture.owners(key).contains(&3)).unwrap();
    [2, 4].into_iter().for_each(|node| fixture.insert_record(node, &key, &record_of(1)));
    (2..=4).for_each(|node| fixture.stop(node));
    fixture.wipe(4);
    [1, 4].into_iter().for_each(|node| fixture.start(node));
    fixture.run_for(4_000);
    assert_eq!(fixture.lacks_data(4), Some(false), "it owns nothing in the version that node-1 has");

    fixture.stop(4);
    [4, 3].into_iter().for_each(|node| fixture.start(node));
    for _ in 0..2 {
        fixture.run_for(10_000);
        let read = fixture.get_with(4, &key, &RequestOptions::default());
        assert!(read.is_err(), "the only copy is on node-2: {read:?}");
        fixture.stop(4);
        fixture.start(4);
    }
    fixture.start(2);
    fixture.run_for(10_000);
    assert_eq!(fixture.get_with(4, &key, &RequestOptions::default()).unwrap().siblings.len(), 1);
    assert_eq!(fixture.lacks_data(4), Some(false));
}

/// Nodes 1, 2 and 3 are the fence; 4 and 5 are slow to store the version. A write of the old phase is on 5 and 3, which the joiner
/// cannot reach, and arrives at 4 only after the joiner has compared itself with 1, 2 and 4.
#[test]
fn an_unfenced_source_does_not_complete_a_transfer() {
    let mut fixture = Fixture::with(5, Quorum::new(5, 3, 3).unwrap());
    fixture.add_node(6);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let operation = fixture.change(1, &[join(6)]);
    fixture.run_for(1_000);
    [4, 5].into_iter().for_each(|node| fixture.stall_disk(node));
    [1, 2, 4].into_iter().for_each(|node| fixture.lose(5, node));
    let keys: Vec<String> = (0..20).map(|key| format!("key-{key}")).collect();
    let mut calls = Vec::new();
    for key in &keys {
        let put = fixture.put_of(key, Some("milk"), &RequestOptions::default());
        calls.push(fixture.begin(60_000, 5, None, Verb::Put(put)));
    }
    let is_write = |sent: &&Envelope| matches!(sent.body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    let delayed: Vec<Envelope> = fixture.delivered.iter().filter(is_write).cloned().collect();
    fixture.heal();
    fixture.is_lost =
        |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_));
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    fixture.run_for(1_000);
    [3, 5].into_iter().for_each(|node| fixture.split(6, node));
    [1, 2, 4].into_iter().for_each(|node| fixture.lose(5, node));
    // Anti-entropy must not spread the write meanwhile.
    fixture.is_lost = |body| {
        matches!(
            body,
            Body::Replicate(_)
                | Body::ReplicateEncoded(_)
                | Body::AntiEntropy(AntiEntropyMessage::Fetch { .. } | AntiEntropyMessage::Stream(_))
        )
    };
    fixture.run_for(50_000);

    delayed.into_iter().for_each(|sent| fixture.inject(Envelope { to: NodeId(4), ..sent }));
    let state = fixture.metadata(1).unwrap().state.clone();
    for (key, call) in keys.iter().zip(calls) {
        fixture.take_result(call).expect("three owners have the write").unwrap();
        let readers = state.placed(state.partitions.of(fixture.row(key).token())).readers();
        let copies = readers.iter().filter(|node| fixture.object(node.0, key).is_some()).count();
        assert!(copies >= 3, "{key} is on {copies} of {readers:?}, so a read of three can miss it");
    }

    // Node 4 counts once it has stored the version and is compared again.
    fixture.is_lost = |_| false;
    fixture.resume_disk(4);
    fixture.run_for(5_000);
    assert!(fixture.cluster(1).operations[0].settled > 0);
    fixture.heal();
    fixture.resume_disk(5);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    keys.iter().for_each(|key| assert_eq!(fixture.get(6, key), ["milk"]));
}

/// Node 4 joins, and forwards a put to node 2, which has yet to store that version and does so after `delay_ms`.
fn put_through_an_unknown_joiner(timeout_ms: u32, delay_ms: u64) -> (bool, Vec<String>) {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    let key = (0..99).map(|number| format!("key-{number}")).find(|key| fixture.owners(key)[0] == 2).unwrap();
    fixture.submit_command(Command::Pause { pause: true });
    fixture.stall_disk(2);
    fixture.change(1, &[join(4)]);
    fixture.time_until(|fixture| fixture.metadata(4).is_some());
    let put = fixture.put_of(&key, Some("milk"), &RequestOptions::default());
    let call = fixture.begin(timeout_ms, 4, None, Verb::Put(put));
    fixture.run_for_precisely(delay_ms);
    fixture.resume_disk(2);
    fixture.run_for_precisely(20);
    (matches!(fixture.take_result(call), Some(Ok(_))), fixture.get(1, &key))
}

#[test]
fn a_joiners_request_runs_as_soon_as_its_coordinator_knows_of_the_join() {
    assert_eq!(put_through_an_unknown_joiner(5_000, 20), (true, vec!["milk".to_owned()]));
}

#[test]
fn a_joiners_write_does_not_start_after_its_deadline() {
    assert_eq!(put_through_an_unknown_joiner(5, 20), (false, vec![]));
}

#[test]
fn ideal_shares_are_those_after_the_running_change() {
    let mut fixture = Fixture::of(4);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.change(1, &[Change::Leave { node: name(4) }]);
    let view = fixture.cluster(1);
    let ideals: Vec<u64> = view.nodes.iter().map(|node| node.ideal_millireplicas).collect();
    let whole = u64::from(view.partitions) * 1_000;
    assert_eq!(ideals, [whole, whole, whole, 0]);
}
