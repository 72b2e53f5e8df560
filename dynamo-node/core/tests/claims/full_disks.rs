//! Reads and ring changes beside nodes that refuse writes (rules P7 and P14).

use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_core::store::HintBody;
use dynamo_types::error::Failure;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;

use crate::fixture::records::record_of;
use crate::fixture::{Fixture, RequestOptions};
use crate::ring::{assert_readable, fill, join, name};

#[test]
fn full_owners_do_not_hide_the_writes_that_they_refused() {
    let mut fixture = Fixture::of(4);
    let owners = fixture.owners("cart");
    fixture.put(1, "cart", "milk");
    let is_beside_cart = |key: &String| fixture.owners(key) == owners;
    let keys: Vec<String> = (0..).map(|key| format!("key-{key}")).filter(is_beside_cart).take(2).collect();
    let [refused, absent] = [&keys[0], &keys[1]];

    fixture.fill_disks(&owners[..2]);
    fixture.update(owners[2], "cart", "tea");
    fixture.put(owners[2], refused, "coffee");
    for _ in 0..3 {
        for node in 1..=4 {
            assert_eq!(fixture.get(node, "cart"), ["tea"], "through {node}");
            assert_eq!(fixture.get(node, refused), ["coffee"], "through {node}");
        }
        fixture.run_for(7_000);
    }
    let unknown = fixture.get_with(owners[0], absent, &RequestOptions::default());
    assert!(matches!(unknown, Err(Failure::QuorumNotMet { uncompared: 2, .. })), "{unknown:?}");
    assert_eq!(fixture.status(owners[0]).partitions_compared, 0);

    fixture.fill_disks(&[]);
    fixture.run_for(30_000);
    assert_eq!(fixture.get(owners[0], absent), [""; 0]);
}

#[test]
fn full_owners_that_have_missed_nothing_report_absent_keys() {
    let mut fixture = Fixture::of(3);
    fixture.fill_disks(&[1, 2, 3]);
    for node in 1..=3 {
        assert!(fixture.put_with(node, "cart", Some("milk"), &RequestOptions::default()).is_err());
        assert_eq!(fixture.get(node, "cart"), [""; 0]);
    }
}

#[test]
fn a_transfer_to_a_full_disk_waits_quietly_and_names_a_way_out() {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    fixture.fill_disks(&[2]);
    let operation = fixture.change(1, &[Change::Leave { node: name(4) }]);
    fixture.run_for(5_000);
    fixture.delivered.clear();
    fixture.run_for(10_000);
    let pages =
        fixture.count_delivered(|body| matches!(body, Body::AntiEntropy(AntiEntropyMessage::Page(_))));
    assert!(pages <= 8, "{pages} pages were resent");
    for node in 1..=4 {
        let stalled = fixture.cluster(node).operations[0].stalled.clone().unwrap();
        assert!(
            stalled.starts_with("node-2: partition")
                && stalled.contains("the disk is full")
                && stalled.contains("op cancel"),
            "{stalled}"
        );
    }
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);

    fixture.stop(4);
    fixture.run_for(6_000);
    let operation = fixture.change(1, &[Change::Remove { node: name(4) }]);
    fixture.run_for(5_000);
    let stalled = fixture.cluster(1).operations[0].stalled.clone().unwrap();
    assert!(stalled.contains("node replace node-4 --by NEW"), "{stalled}");
    fixture.fill_disks(&[]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_readable(&mut fixture, 2, 40);
}

/// Nodes 1 and 2 fill up first, and so lack keys that the other two have.
fn full_cluster() -> Fixture {
    let mut fixture = Fixture::of(4);
    fill(&mut fixture, 40);
    fixture.fill_disks(&[1, 2]);
    for key in 40..100 {
        let key = format!("key-{key}");
        let owner = fixture.owners(&key).into_iter().max().unwrap();
        fixture.put(owner, &key, &key.replace("key", "value"));
    }
    fixture.run_for(3_000);
    fixture.fill_disks(&[1, 2, 3, 4]);
    fixture
}

/// Counts the nodes that store a key as an object or as a hint.
fn copies(fixture: &Fixture, nodes: u64, key: &str) -> usize {
    let row = fixture.row(key);
    let hints = |node| fixture.store(node).hints.values().map(|rows| rows.get(&row));
    let of = |node| {
        usize::from(fixture.object(node, key).is_some())
            + hints(node).filter(|hint| matches!(hint, Some(HintBody::Full(_)))).count()
    };
    (1..=nodes).map(of).sum()
}

#[test]
fn a_join_frees_old_copies_although_other_owners_are_full() {
    let mut fixture = full_cluster();
    let keys: Vec<String> = (0..100).map(|key| format!("key-{key}")).collect();
    let before: Vec<usize> = keys.iter().map(|key| copies(&fixture, 4, key)).collect();
    fixture.add_node(5);
    fixture.add_node(6);
    let operation = fixture.change(1, &[join(5), join(6)]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    for (key, before) in keys.iter().zip(before) {
        let owners = fixture.owners(key);
        assert!((1..=6).all(|node| owners.contains(&node) || fixture.object(node, key).is_none()), "{key}");
        assert!(copies(&fixture, 6, key) >= before.min(3), "{key} has lost a copy");
    }
    assert_readable(&mut fixture, 5, 100);

    fixture.fill_disks(&[]);
    fixture.run_for(30_000);
    for key in &keys {
        assert!(fixture.owners(key).iter().all(|&owner| fixture.object(owner, key).is_some()), "{key}");
        assert_eq!(copies(&fixture, 6, key), 3, "{key}");
    }
}

#[test]
fn a_leaving_node_passes_on_the_records_that_a_full_owner_lacks() {
    let mut fixture = Fixture::of(5);
    fill(&mut fixture, 40);
    let is_shared = |key: &String| [1, 5].iter().all(|node| fixture.owners(key).contains(node));
    let key = (0..1_000).map(|key| format!("lone-{key}")).find(is_shared).unwrap();
    fixture.admin(2, Command::Pause { pause: true }).unwrap();
    fixture.add_node(6);
    fixture.connect(1);
    let operation = fixture.change(2, &[Change::Leave { node: name(5) }, join(6)]);
    fixture.fill_disks(&[1]);
    fixture.insert_record(5, &key, &record_of(7));
    fixture.admin(2, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(2, operation), OperationState::Done);
    assert!(fixture.object(1, &key).is_none());
    assert_eq!(copies(&fixture, 6, &key), 3);
    assert_eq!(fixture.hints(5, 1), 0);
}

#[test]
fn a_leave_names_the_full_owner_whose_hints_no_fallback_can_take() {
    let mut fixture = Fixture::of(4);
    let is_kept = |key: &String| !fixture.owners(key).contains(&4);
    let key = (0..1_000).map(|key| format!("key-{key}")).find(is_kept).unwrap();
    fixture.fill_disks(&[1, 2]);
    fixture.put(3, &key, "milk");
    let operation = fixture.change(3, &[Change::Leave { node: name(4) }]);
    fixture.run_for(20_000);
    let stalled = fixture.cluster(3).operations[0].stalled.clone().unwrap();
    assert!(
        stalled.starts_with("node-4: it holds hints for node-") && stalled.contains("is full"),
        "{stalled}"
    );
    fixture.fill_disks(&[]);
    assert_eq!(fixture.wait(3, operation), OperationState::Done);
}
