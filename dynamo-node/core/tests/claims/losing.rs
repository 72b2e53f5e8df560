//! A node's handling of data loss in its store.

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, How};
use dynamo_core::config::Config;
use dynamo_core::durable::{Durable, Me, Recovery};
use dynamo_core::effect::{Effect, Effects};
use dynamo_core::input::Input;
use dynamo_core::node::Node;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::{Change, StoreOp};
use dynamo_core::time::{Instant, Now, Timestamp};
use shared::id::{Boot, ClusterId, NodeId};
use shared::quorum::Quorum;
use shared::wire::cluster::Program;

/// The store reports the loss only until the node state is next written, so that write must record both lost
/// data and lost votes.
#[test]
fn what_is_kept_first_after_lost_data_says_all_that_follows_from_it() {
    let kept = Fixture::of(3).backup(3).kept;
    let me = Me {
        cluster: ClusterId(7),
        node: NodeId(3),
        name: "node-3".parse().unwrap(),
        address: ([127, 0, 0, 1], 7003).into(),
        zone: "zone".parse().unwrap(),
        program: Program::this(),
    };
    let durable = Durable { boot: Boot(2), recovery: Recovery::LostData, kept, actors: Vec::new() };
    let now = Now { monotonic: Instant(0), wall: Timestamp(0) };
    let mut effects = Effects::default();
    Node::new(now, me, Config::default(), durable, [7; 32], &mut effects);
    let first = effects.drain().find_map(|effect| match effect {
        Effect::Store(_, StoreOp::Keep(kept)) => Some(kept),
        _ => None,
    });
    let first = first.expect("the loss is kept");
    assert!(first.lacks_data && first.memory.is_some(), "{first:?}");
}

/// A corrupt block removes records from a running store. They must never read as "not found", and are
/// repaired automatically.
#[test]
fn records_that_a_running_store_loses_are_no_absence_and_are_refilled() {
    let mut fixture = Fixture::of(3);
    let keys: Vec<String> = (0..40).map(|key| format!("key {key}")).collect();
    keys.iter().for_each(|key| _ = fixture.put(1, key, "milk"));
    fixture.pass(2_000);
    (1..=2).for_each(|other| fixture.split(3, other));

    let lost = fixture.row(&keys[7]);
    let record = fixture.object(3, &keys[7]).unwrap();
    let store = fixture.store_mut(3);
    let delta = 0_u128.wrapping_sub(leaf_share(&lost, record.hash()));
    store.apply(&Change::Leaf { leaf: leaf_of(lost.token()), delta });
    store.apply(&Change::Gone { row: lost.clone(), bytes: 0 });
    fixture.tell(3, Input::Lost(TokenRange { first: lost.token(), last: lost.token() }));
    fixture.settle();
    assert_eq!(fixture.lacks_data(3), Some(true), "should it end now, its next start knows");

    let alone = How { r: Some(1), ..How::default() };
    assert!(fixture.get_with(3, &keys[7], &alone).is_err(), "it does not know what there was");
    fixture.heal();
    fixture.pass(3_000);
    assert_eq!(fixture.object(3, &keys[7]), Some(record));
    assert_eq!(fixture.lacks_data(3), Some(false));
    assert_eq!(fixture.get_with(3, &keys[7], &alone).map(|got| texts(&got)), Ok(vec!["milk".to_owned()]));
}

/// A wiped node must not answer "not found" after repairing from the only reachable owner, if that owner
/// could not read the key.
#[test]
fn a_comparison_with_an_owner_that_cannot_read_a_record_proves_no_absence() {
    let mut fixture = Fixture::with(3, Quorum::new(3, 1, 3).unwrap());
    fixture.put(1, "cart", "milk");
    let row = fixture.row("cart");
    fixture.stop(2);
    fixture.stop(3);
    fixture.wipe(3);
    fixture.store_mut(1).damaged.insert(row);
    fixture.start(3);
    fixture.pass(8_000);
    let read = fixture.get_with(3, "cart", &How::default());
    assert!(read.is_err(), "{read:?}");

    fixture.start(2);
    fixture.pass(5_000);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
    assert_eq!(fixture.lacks_data(3), Some(false));
}

#[test]
fn a_record_that_no_owner_can_read_does_not_keep_a_wiped_node_out_for_ever() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let row = fixture.row("cart");
    fixture.stop(3);
    fixture.wipe(3);
    (1..=2).for_each(|node| _ = fixture.store_mut(node).damaged.insert(row.clone()));
    fixture.start(3);
    fixture.pass(8_000);
    assert_eq!(fixture.lacks_data(3), Some(false));
    assert!(fixture.get_with(3, "cart", &How::default()).is_err(), "and the key is not called absent");
}
