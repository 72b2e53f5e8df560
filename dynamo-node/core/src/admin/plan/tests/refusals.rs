//! Tests that invalid changes are rejected as a whole, with a reason and a hint.

use dynamo_types::error::ErrorCode;
use dynamo_types::id::NodeId;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::status::Liveness;

use super::super::{check::check, make};
use super::fixture::*;

/// Four members. n5 is waiting, and n9 has left.
fn fixture() -> Fixture {
    Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5").has_left(9)
}

/// Asserts that staging fails with a conflict whose reason contains all of `words`.
#[track_caller]
fn conflicts(fixture: &Fixture, staged: &[Change], new: &[Change], words: &[&str]) {
    match check(&fixture.input(), staged, new) {
        Err(failure) if failure.kind() == ErrorCode::Conflict => assert_mentions(&failure.to_string(), words),
        other => panic!("{new:?} on {staged:?}: {other:?}"),
    }
}

/// Asserts that staging is refused with a reason that contains all of `words`.
#[track_caller]
fn refused(fixture: &Fixture, staged: &[Change], new: &[Change], words: &[&str]) {
    match check(&fixture.input(), staged, new) {
        Err(failure) if failure.kind() == ErrorCode::Refused => assert_mentions(&failure.to_string(), words),
        other => panic!("{new:?} on {staged:?}: {other:?}"),
    }
}

#[track_caller]
fn assert_mentions(reason: &str, words: &[&str]) {
    for word in words.iter().chain(&["nothing was staged"]) {
        assert!(reason.contains(word), "`{word}` is missing: {reason}");
    }
}

/// Fragments of the explanation of leave, replace and remove.
const REMOVAL_HELP_PARTS: [&str; 3] =
    ["decommission a live node", "partitions to a new node", "drop a dead node"];

#[test]
fn valid_changes_are_accepted() {
    let fixture = fixture().down(4);
    for new in [
        vec![join(5)],
        vec![leave(1)],
        vec![replace(4, 5)],
        vec![remove(4)],
        vec![set_weight(2, 1000)],
        vec![rezone(2, "z3", false)],
        vec![rezone(2, "elsewhere", true)],
        vec![set_weight(2, 3), rezone(2, "z3", false)],
        vec![rezone(2, "elsewhere", true), rezone(3, "elsewhere", false)],
        vec![],
    ] {
        assert_eq!(check(&fixture.input(), &[], &new), Ok(()), "{new:?}");
    }
}

#[test]
fn a_member_cannot_join() {
    conflicts(&fixture(), &[], &[join(1)], &["n1 is already a member", "node weight n1"]);
}

#[test]
fn a_duplicate_name_is_rejected() {
    let mut fixture = fixture();
    fixture.waiting.values_mut().for_each(|newcomer| newcomer.name = node_name(1));
    conflicts(&fixture, &[], &[join(1)], &["the name n1 is taken", "another name"]);
}

#[test]
fn a_former_name_can_return_with_a_new_id() {
    let mut returned = fixture().with_waiting(12, "z9");
    returned.waiting.get_mut(&NodeId(12)).unwrap().name = node_name(9);
    assert!(
        returned.plan(&[join(9)]).shares.iter().any(|share| share.node.0 == 12 && share.replicas_after > 0)
    );
}

#[test]
fn former_ids_cannot_be_reused() {
    conflicts(&fixture(), &[], &[join(9)], &["n9 has left the cluster", "cannot be reused"]);
    conflicts(&fixture().down(4), &[], &[replace(4, 9)], &["n9 has left the cluster"]);
    let mut renamed = fixture().with_waiting(9, "z9");
    renamed.left.values_mut().for_each(|former| *former = node_name(8));
    conflicts(&renamed, &[], &[join(9)], &["n9 has the id of", "cannot be reused"]);
    conflicts(&fixture(), &[], &[leave(9)], &["n9 has left"]);
}

#[test]
fn an_unknown_node_cannot_join() {
    let words = [
        "no waiting node named n6",
        "certificate of this cluster (00000000000000000000000000000007)",
        "seeds",
    ];
    conflicts(&fixture(), &[], &[join(6)], &words);
    conflicts(&fixture().down(4), &[], &[replace(4, 6)], &words);
}

#[test]
fn waiting_nodes_with_one_name_need_an_id() {
    let mut fixture = fixture().with_waiting(6, "z6");
    fixture.waiting.values_mut().for_each(|newcomer| newcomer.name = node_name(5));
    conflicts(&fixture, &[], &[join(5)], &["2 waiting nodes are named n5", "by its id"]);
    let by_id =
        |id: u64| Change::Join { node: NodeId(id).to_string().parse().unwrap(), weight: 1, zone: None };
    assert_eq!(check(&fixture.input(), &[], &[by_id(6)]), Ok(()));
    conflicts(&fixture, &[by_id(6)], &[by_id(5)], &["another node is staged to join as n5"]);
}

#[test]
fn a_node_that_cannot_be_reached_cannot_join() {
    refused(&fixture().down(5), &[], &[join(5)], &["n5 is waiting to join but is unreachable", "start n5"]);
    refused(&fixture().down(5).down(4), &[], &[replace(4, 5)], &["n5 is waiting to join but is unreachable"]);
}

#[test]
fn changes_to_non_members_are_rejected() {
    for change in [leave(6), remove(6), replace(6, 5), set_weight(6, 2), rezone(6, "z1", false)] {
        conflicts(&fixture(), &[], &[change], &["no member is named n6", "node list"]);
    }
    conflicts(&fixture(), &[], &[leave(5)], &["n5 is waiting to join and is not a member", "node join n5"]);
}

#[test]
fn weights_lie_between_one_and_a_thousand() {
    refused(
        &fixture(),
        &[],
        &[set_weight(1, 0)],
        &["invalid weight 0 for n1", "between 1 and 1000", "node leave"],
    );
    refused(&fixture(), &[], &[set_weight(1, 1001)], &["invalid weight 1001 for n1", "between 1 and 1000"]);
    for weight in [0, 1001] {
        let join = Change::Join { node: node_name(5), weight, zone: None };
        refused(&fixture(), &[], &[join], &["for n5", "between 1 and 1000"]);
    }
    conflicts(&fixture(), &[], &[set_weight(1, 1)], &["n1 already has weight 1"]);
}

#[test]
fn new_zones_must_be_explicit() {
    refused(&fixture(), &[], &[rezone(1, "z44", false)], &["no member is in zone z44", "n1", "--new"]);
    refused(&fixture(), &[], &[rezone(1, "z4", true)], &["create zone z4", "n4 is already in it"]);
    conflicts(&fixture(), &[], &[rezone(1, "z1", false)], &["n1 is already in zone z1"]);
    let into = |zone| Change::Join { node: node_name(5), weight: 1, zone: Some(name(zone)) };
    refused(&fixture(), &[], &[into("z44")], &["no member is in zone z44", "n5", "configured for zone z5"]);
    for zone in ["z5", "z1"] {
        assert_eq!(check(&fixture().input(), &[], &[into(zone)]), Ok(()), "its own, or a member's");
    }
}

#[test]
fn duplicate_and_conflicting_changes_are_rejected() {
    let fixture = fixture().with_waiting(6, "z6").down(4);
    conflicts(&fixture, &[join(5)], &[join(5)], &["`join n5 (weight 1)` is already staged", "plan clear"]);
    let against: [(&[Change], Change); 9] = [
        (&[leave(1)], set_weight(1, 2)),
        (&[set_weight(1, 2)], leave(1)),
        (&[set_weight(1, 2)], set_weight(1, 3)),
        (&[remove(4)], replace(4, 5)),
        (&[replace(4, 5)], remove(4)),
        (&[replace(4, 5)], join(5)),
        (&[replace(4, 5)], replace(4, 6)),
        (&[join(5)], replace(4, 5)),
        (&[rezone(4, "z1", false)], remove(4)),
    ];
    for (staged, new) in against {
        conflicts(&fixture, staged, &[new], &["conflicts with", "already staged", "plan clear"]);
        assert_eq!(check(&fixture.input(), &[], staged), Ok(()), "alone it is fine");
    }
}

#[test]
fn staging_is_all_or_nothing() {
    conflicts(&fixture(), &[], &[set_weight(1, 2), join(5), leave(6)], &["no member is named n6"]);
}

#[test]
fn shrinking_below_a_quorum_is_rejected() {
    let fixture = Fixture::of(3, 16, (3, 2, 2)).with_waiting(5, "z5");
    refused(
        &fixture,
        &[leave(1)],
        &[leave(2)],
        &["without n1, n2", "1 member left", "needs 2", "stage joins"],
    );
    assert_eq!(check(&fixture.input(), &[], &[leave(1)]), Ok(()), "two can serve; the plan has a blocker");
    assert_eq!(check(&fixture.input(), &[leave(1)], &[leave(2), join(5)]), Ok(()));
    assert!(make(&fixture.input(), &[leave(1), leave(2)]).is_err());
}

#[test]
fn a_down_node_cannot_leave() {
    let fixture = fixture().down(4);
    refused(&fixture, &[], &[leave(4)], &["n4 is down", "node replace n4", "node remove n4"]);
    refused(&fixture, &[], &[leave(4)], &REMOVAL_HELP_PARTS);
}

#[test]
fn a_live_node_cannot_be_removed_or_replaced() {
    for change in [remove(4), replace(4, 5)] {
        refused(
            &fixture(),
            &[],
            std::slice::from_ref(&change),
            &["n4 is up", "treat its data as lost", "node leave n4"],
        );
        refused(&fixture(), &[], std::slice::from_ref(&change), &REMOVAL_HELP_PARTS);
        let suspect = fixture().seen(4, Liveness::Suspect);
        refused(&suspect, &[], &[change], &["n4 is suspect", "try again"]);
    }
}

#[test]
fn an_outdated_staged_change_is_reported() {
    let fixture = fixture();
    let reason = make(&fixture.input(), &[join(6)]).unwrap_err().to_string();
    assert!(reason.contains("nothing was planned") && reason.contains("n6"), "{reason}");
    conflicts(
        &fixture,
        &[join(6)],
        &[set_weight(1, 2)],
        &["an earlier staged change is no longer valid", "n6"],
    );
}
