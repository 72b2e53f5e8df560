//! Requests whose messages were lost between live nodes, with no fallback to take them instead.

use dynamo_core::ids::OpId;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_types::key::Key;
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::client;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Operation, Output, Update};

use crate::consensus::updated;
use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};

fn write_id(body: &Body) -> Option<OpId> {
    match body {
        Body::Replicate(write) => Some(write.op),
        Body::ReplicateEncoded(write) => Some(write.op),
        _ => None,
    }
}

fn put(fixture: &Fixture) -> Verb {
    Verb::Put(fixture.put_of("cart", Some("milk"), &RequestOptions::default()))
}

#[test]
fn a_dropped_read_is_resent() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.stop(3);
    fixture.split(1, 2);
    let key = Key::new(&b"cart"[..]).unwrap();
    let get = client::Get { bucket: fixture.bucket(), key, r: Some(2), strict: None };
    let call = fixture.begin(60_000, 1, None, Verb::Get(get));
    fixture.heal();
    fixture.run_for(1_000);
    match fixture.take_result(call) {
        Some(Ok(Answer::Got(got))) => assert_eq!(texts(&got), ["milk"]),
        other => panic!("not answered within a second: {other:?}"),
    }
}

#[test]
fn a_dropped_write_is_resent() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.split(1, 2);
    let call = fixture.begin(60_000, 1, None, put(&fixture));
    fixture.heal();
    fixture.run_for(1_000);
    let result = fixture.take_result(call);
    assert!(matches!(result, Some(Ok(Answer::Written(_)))), "{result:?}");
    assert_eq!(fixture.object(2, "cart"), fixture.object(1, "cart"));
}

/// As just after bootstrap or a wipe: the replica answers pings, and ignores everything else.
#[test]
fn a_write_succeeds_once_its_replica_has_the_cluster_metadata() {
    let mut fixture = Fixture::of(3);
    [2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(2);
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    fixture.start(2);
    fixture.run_for(6_000);
    let call = fixture.begin(10_000, 1, None, put(&fixture));
    fixture.run_for(1_500);
    assert!(fixture.metadata(2).is_none() && fixture.take_result(call).is_none());
    fixture.is_lost = |_| false;
    let result = fixture.await_reply(call);
    assert!(matches!(result, Ok(Answer::Written(_))), "{result:?}");
}

#[test]
fn an_increment_whose_acknowledgements_were_lost_succeeds_and_counts_once() {
    let mut fixture = Fixture::of(3);
    let patch = patch!(conflict_policy: Some(ConflictPolicy::Lww));
    let name = "shop".parse().unwrap();
    fixture
        .admin(1, Command::ConfigureBucket { name, expects: BucketExpects::Absent, patch: patch.into() })
        .unwrap();
    fixture.run_for(1_000);
    fixture.current_bucket = fixture.bucket_named("shop");
    let key = fixture.row("visits").key().clone();
    let increment = Update::new(fixture.bucket(), key, vec![Operation::Increment(1)]).or_convergent();
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    let call = fixture.begin(4_000, fixture.owners("visits")[0], None, Verb::Update(increment));
    fixture.is_lost = |_| false;
    assert_eq!(updated(fixture.await_reply(call)).unwrap().results, [Ok(Output::Integer(1))]);
    assert_eq!(fixture.get(2, "visits"), ["1"]);
}

/// How often nodes 2 and 3 are sent a put in ten seconds, if every acknowledgement of node 3 is lost.
fn copies_sent(w: u8) -> [usize; 2] {
    let mut fixture = Fixture::of(3);
    fixture.lose(3, 1);
    let put =
        fixture.put_of("cart", Some("milk"), &RequestOptions { w: Some(w), ..RequestOptions::default() });
    fixture.begin(10_000, 1, None, Verb::Put(put));
    fixture.heal();
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    fixture.run_for(10_000);
    // Hinted handoff sends the record too, under other operation ids.
    let puts: Vec<_> =
        fixture.delivered.iter().filter_map(|sent| Some((sent.to.0, write_id(&sent.body)?))).collect();
    [2, 3].map(|node| puts.iter().filter(|&&sent| sent == (node, puts[0].1)).count())
}

#[test]
fn a_write_is_resent_with_backoff_and_only_to_silent_replicas_that_it_needs() {
    assert_eq!(copies_sent(2), [1, 1]);
    let [answered, silent] = copies_sent(3);
    assert!(answered == 1 && (2..=5).contains(&silent), "{answered} and {silent}");
}

/// Resending would only lengthen the queue.
#[test]
fn writes_that_are_queued_on_a_slow_link_are_not_resent() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    let from_replica =
        fixture.delivered.iter().rfind(|sent| sent.from.0 == 2 && sent.to.0 == 1).unwrap().clone();
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    let calls = [(); 20].map(|()| fixture.begin(10_000, 1, None, put(&fixture)));
    let writes = |fixture: &Fixture| {
        fixture.delivered.iter().filter_map(|sent| write_id(&sent.body)).collect::<Vec<_>>()
    };
    let queued = writes(&fixture);
    for &op in &queued {
        fixture.run_for(200);
        let durability = Durability::Synced;
        let body = Body::Stored {
            op,
            fallback_for: None,
            durability,
            outranked_by: None,
            disk_us: 0,
            is_replaced: false,
        };
        fixture.inject(Envelope { body, ..from_replica.clone() });
    }
    assert!(calls.iter().all(|&call| matches!(fixture.take_result(call), Some(Ok(_)))));
    assert_eq!(writes(&fixture).iter().filter(|op| queued.contains(op)).count(), 20);
}

#[test]
fn a_write_that_later_ones_have_overtaken_is_resent() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.put(1, "cart", "eggs");
    fixture.split(1, 2);
    let call = fixture.begin(10_000, 1, None, put(&fixture));
    fixture.heal();
    for _ in 0..10 {
        fixture.run_for(100);
        fixture.put(1, "cart", "tea");
    }
    let result = fixture.take_result(call);
    assert!(matches!(result, Some(Ok(Answer::Written(_)))), "{result:?}");
}
