//! A node's handling of data loss in its store.

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::config::Config;
use dynamo_core::durable::{Durable, NodeIdentity, Recovery};
use dynamo_core::interface::effect::{Effect, Effects};
use dynamo_core::interface::input::Input;
use dynamo_core::node::Node;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::{Change, StoreOp};
use dynamo_core::time::{Instant, Now, Timestamp};
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::cluster::Program;

/// The store reports the loss only until the node state is next written, so that write must record both lost
/// data and lost votes.
#[test]
fn the_first_state_write_records_lost_data_and_votes() {
    let persisted = Fixture::of(3).backup(3).persisted;
    let me = NodeIdentity {
        cluster: ClusterId(7),
        node: NodeId(3),
        name: "node-3".parse().unwrap(),
        address: ([127, 0, 0, 1], 7003).into(),
        zone: "zone".parse().unwrap(),
        program: Program::this(),
    };
    let durable = Durable { boot: Boot(2), recovery: Recovery::LostData, persisted, actors: Vec::new() };
    let now = Now { monotonic: Instant(0), wall: Timestamp(0) };
    let mut effects = Effects::default();
    Node::new(now, me, Config::default(), durable, [7; 32], &mut effects);
    let first = effects.drain().find_map(|effect| match effect {
        Effect::Store(_, StoreOp::Keep(persisted)) => Some(persisted),
        _ => None,
    });
    let first = first.expect("the loss is kept");
    assert!(first.lacks_data && first.storage_id.is_some(), "{first:?}");
}

/// A corrupt block removes records from a running store. They must never read as "not found", and are
/// repaired automatically.
#[test]
fn records_lost_at_run_time_are_rebuilt_and_never_absent() {
    let mut fixture = Fixture::of(3);
    let keys: Vec<String> = (0..40).map(|key| format!("key {key}")).collect();
    keys.iter().for_each(|key| _ = fixture.put(1, key, "milk"));
    fixture.run_for(2_000);
    (1..=2).for_each(|other| fixture.split(3, other));

    let lost = fixture.row(&keys[7]);
    let record = fixture.object(3, &keys[7]).unwrap();
    let store = fixture.store_mut(3);
    let delta = 0_u128.wrapping_sub(leaf_share(&lost, record.hash()));
    store.apply(&Change::Leaf { leaf: leaf_of(lost.token()), delta });
    store.apply(&Change::Gone { row: lost.clone(), bytes: 0 });
    fixture.enqueue(3, Input::Lost(TokenRange { first: lost.token(), last: lost.token() }));
    fixture.settle();
    assert_eq!(fixture.lacks_data(3), Some(true), "should it end now, its next start knows");

    let alone = RequestOptions { r: Some(1), ..RequestOptions::default() };
    assert!(fixture.get_with(3, &keys[7], &alone).is_err(), "it does not know what there was");
    fixture.heal();
    fixture.run_for(3_000);
    assert_eq!(fixture.object(3, &keys[7]), Some(record));
    assert_eq!(fixture.lacks_data(3), Some(false));
    assert_eq!(fixture.get_with(3, &keys[7], &alone).map(|got| texts(&got)), Ok(vec!["milk".to_owned()]));
}

/// A wiped node must not answer "not found" after repairing from the only reachable owner, if that owner
/// could not read the key.
#[test]
fn an_exchange_with_gaps_does_not_complete_catch_up() {
    let mut fixture = Fixture::with(3, Quorum::new(3, 1, 3).unwrap());
    fixture.put(1, "cart", "milk");
    let row = fixture.row("cart");
    fixture.stop(2);
    fixture.stop(3);
    fixture.wipe(3);
    fixture.store_mut(1).damaged.insert(row);
    fixture.start(3);
    fixture.run_for(8_000);
    let read = fixture.get_with(3, "cart", &RequestOptions::default());
    assert!(read.is_err(), "{read:?}");

    fixture.start(2);
    fixture.run_for(5_000);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
    assert_eq!(fixture.lacks_data(3), Some(false));
}

#[test]
fn a_record_corrupt_on_all_owners_does_not_block_a_rebuild() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let row = fixture.row("cart");
    fixture.stop(3);
    fixture.wipe(3);
    (1..=2).for_each(|node| _ = fixture.store_mut(node).damaged.insert(row.clone()));
    fixture.start(3);
    fixture.run_for(8_000);
    assert_eq!(fixture.lacks_data(3), Some(false));
    assert!(
        fixture.get_with(3, "cart", &RequestOptions::default()).is_err(),
        "and the key is not called absent"
    );
}
