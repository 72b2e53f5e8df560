//! Zone-aware routing.

use dynamo_types::id::Name;
use dynamo_types::wire::rpc::{BatchItem, BatchOutcome};

use super::*;
use crate::BatchWrite;

fn zone(node: usize) -> Name {
    format!("z{}", node % 3).parse().unwrap()
}

/// Six nodes that succeed, dealt out to three zones. Every key has an owner in each zone.
fn three_zones(farthest_rtt_ms: u32) -> Fixture {
    let fixture = Fixture::of(6);
    fixture.shared.farthest_rtt_ms.store(farthest_rtt_ms, Relaxed);
    fixture
        .shared
        .map
        .lock()
        .unwrap()
        .members
        .values_mut()
        .enumerate()
        .for_each(|(node, member)| member.zone = zone(node));
    fixture.script_all(|request| match &request.verb {
        Verb::Get(_) => Reply::Answer(got(&["milk"])),
        Verb::Batch(items) => {
            let Answer::Written(written) = written(1) else { unreachable!() };
            Reply::Answer(Answer::Batch(vec![BatchOutcome::Written(written); items.len()]))
        }
        _ => Reply::Answer(written(1)),
    });
    fixture
}

/// With one seed, because a seed that is slow to connect is tried last afterwards.
async fn connect(fixture: &Fixture) -> Client {
    Client::connect_with(&fixture.addresses()[2..3], &fixture.client_credentials(), test_settings())
        .await
        .unwrap()
}

/// Makes puts, gets and a batch, and checks that owners in one zone coordinate them all.
async fn assert_served_by(fixture: &Fixture, client: &Client, expected: &Name) {
    let names: Vec<String> = (0..20).map(|number| number.to_string()).collect();
    for name in &names {
        put(client, name).await.unwrap();
        get(client, name).await.unwrap();
    }
    let write = |(name, context): (&String, _)| {
        let options = PutOptions { context, ..PutOptions::default() };
        BatchWrite::new(default_bucket(), key(name), Some("milk".into()), options)
    };
    let writes = names.iter().zip([None, Some(context())].into_iter().cycle()).map(write).collect();
    assert!(client.write_batch(writes).await.iter().all(Result::is_ok));
    for (node, request) in fixture.received() {
        let keys = match request.verb {
            Verb::Get(get) => vec![get.key],
            Verb::Put(put) => vec![put.key],
            Verb::Batch(items) => {
                let key = |item| if let BatchItem::Put(_, _, put) = item { put.key } else { unreachable!() };
                items.into_iter().map(key).collect()
            }
            other => panic!("{other:?}"),
        };
        assert!(
            zone(node) == *expected && keys.iter().all(|key| fixture.owners(key).contains(&node)),
            "{node}"
        );
    }
}

#[tokio::test]
async fn a_preferred_zone_coordinates() {
    let fixture = three_zones(0);
    let client = connect(&fixture).await;
    assert!(client.prefer_zone(&zone(1)));
    assert_served_by(&fixture, &client, &zone(1)).await;
}

#[tokio::test]
async fn nearest_zone_coordinates_from_the_first_request() {
    let fixture = three_zones(60_000);
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    for member in
        fixture.shared.map.lock().unwrap().members.values_mut().filter(|member| member.zone != zone(2))
    {
        member.address = silent.local_addr().unwrap();
    }
    let nearest = zone(2);
    let is_routed = |client: &Client| {
        let map = client.map();
        let first = |partition| client.candidates(&map, PartitionId(partition))[0].node.unwrap();
        (0..8).all(|partition| map.members[&first(partition)].zone == nearest)
    };
    // On a busy machine a probe can time out.
    let mut client = connect(&fixture).await;
    for _ in 0..10 {
        if !is_routed(&client) {
            client = connect(&fixture).await;
        }
    }
    assert_eq!(client.farthest_rtt(), Duration::from_mins(1));
    assert_served_by(&fixture, &client, &nearest).await;
}

#[tokio::test]
async fn empty_preferred_zone_falls_back_to_first_owner() {
    let fixture = three_zones(0);
    let client = connect(&fixture).await;
    assert!(!client.prefer_zone(&"elsewhere".parse().unwrap()));
    for name in ["a", "b", "c", "d", "e"] {
        put(&client, name).await.unwrap();
        assert_eq!(fixture.received().pop().unwrap().0, fixture.owners(&key(name))[0]);
    }
}

#[tokio::test]
async fn another_zone_takes_over_when_the_preferred_one_fails() {
    let fixture = three_zones(0);
    [1, 4].into_iter().for_each(|node| fixture.script(node, |_| Reply::Disconnect));
    let client = connect(&fixture).await;
    client.prefer_zone(&zone(1));
    put(&client, "cart").await.unwrap();
    let [(first, one), (second, other)] = &fixture.received()[..] else { panic!("{:?}", fixture.received()) };
    assert!(zone(*first) == zone(1) && zone(*second) != zone(1) && one.id == other.id);
}

#[tokio::test]
async fn with_local_quorums_a_client_leaves_its_site_only_once_that_is_removed() {
    let fixture = three_zones(0);
    assert_eq!(connect(&fixture).await.site(), None);
    fixture.shared.has_local_quorums.store(true, Relaxed);
    let client = connect(&fixture).await;
    assert_eq!(client.site(), Some(zone(2)));
    assert_served_by(&fixture, &client, &zone(2)).await;

    for node in [2, 5] {
        fixture.script(node, |_| Reply::Fail(Failure::Stopping { node: "n".into() }));
    }
    put(&client, "cart").await.unwrap_err();
    get(&client, "cart").await.unwrap_err();
    assert!(fixture.received().iter().all(|(node, _)| zone(*node) == zone(2)));

    {
        let mut map = fixture.shared.map.lock().unwrap();
        map.members.retain(|_, member| member.zone != zone(2));
        map.version += 1;
    }
    let moved = async { while put(&client, "cart").await.is_err() {} };
    tokio::time::timeout(Duration::from_mins(1), moved).await.unwrap();
    assert_eq!(client.site(), Some(zone(0)));
}

#[tokio::test]
async fn a_client_stays_in_its_zone_when_sites_are_added() {
    let fixture = three_zones(0);
    let mut later = fixture.shared.map.lock().unwrap().clone();
    later.version += 1;
    fixture.shared.map.lock().unwrap().members.retain(|_, member| member.zone == zone(2));
    let client = connect(&fixture).await;
    assert!(!client.prefer_zone(&zone(1)));

    *fixture.shared.map.lock().unwrap() = later;
    fixture.shared.has_local_quorums.store(true, Relaxed);
    client.refresh().await.unwrap();
    assert_served_by(&fixture, &client, &zone(2)).await;
}
