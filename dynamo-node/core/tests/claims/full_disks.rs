//! Reads and ring changes beside nodes that refuse writes (rules P7 and P14).

use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_types::error::Failure;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;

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
            stalled.starts_with("node-2: its disk is full") && stalled.contains("op cancel"),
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
