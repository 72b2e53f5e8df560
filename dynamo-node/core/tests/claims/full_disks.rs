//! Reads and ring changes beside nodes that refuse writes (rules P7 and P14).

use dynamo_types::error::Failure;

use crate::fixture::{Fixture, RequestOptions};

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
