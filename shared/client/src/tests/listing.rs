//! Key listings.

use dynamo_types::key::Key;
use dynamo_types::wire::scan::ScanPage;

use super::*;
use crate::keys::ScanOptions;

const NO_QUORUM: Failure = Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 };

fn token(key: &Key) -> Token {
    Token::of(sample::BUCKET, key)
}

fn partitions() -> Partitions {
    Partitions::new(8).unwrap()
}

/// The bucket's 80 keys, filtered and in token order.
fn stored(is_wanted: impl Fn(&Key, u32) -> bool) -> Vec<Key> {
    let mut keys: Vec<Key> = (0..40).flat_map(|n| [key(&format!("a{n}")), key(&format!("b{n}"))]).collect();
    keys.retain(|key| is_wanted(key, partitions().of(token(key)).0));
    keys.sort_by_key(token);
    keys
}

/// Each page covers a 256th of the ring, so most are empty.
fn short_pages(request: &Request) -> Reply {
    let Verb::Scan(scan) = &request.verb else { return Reply::Disconnect };
    let until = Token(scan.first.0 | (u128::MAX >> 8));
    let keys = stored(|key, _| (scan.first..=until).contains(&token(key)));
    Reply::Answer(Answer::Scanned(ScanPage::new(keys, (until < scan.last).then(|| Token(until.0 + 1)))))
}

/// Three nodes of an older release. Each lacks another third of the keys.
fn old_cluster(protocol: u16) -> Fixture {
    let fixture = Fixture::with_protocol(Protocol::numbered(protocol), 3);
    for node in 0..3 {
        fixture.script(node, move |request| {
            let Verb::Keys(asked) = &request.verb else { return Reply::Disconnect };
            let after = asked.after.as_ref().map(token);
            let mut keys = stored(|key, partition| {
                partition == asked.partition.0 && Some(token(key)) > after && token(key).0 % 3 != node as u128
            });
            keys.truncate(5);
            Reply::Answer(Answer::Keys(KeysPage { next: keys.get(4).cloned(), keys }))
        });
    }
    fixture
}

/// The keys, and the partitions that cannot be listed.
async fn drain(mut stream: crate::KeyStream) -> (Vec<Key>, Vec<u32>) {
    let mut found = Vec::new();
    let mut missing = Vec::new();
    while let Some(key) = stream.next().await {
        match key {
            Ok(key) => found.push(key),
            Err(partition) => missing.push(partition.partition.0),
        }
    }
    (found, missing)
}

async fn list(client: &Client, options: KeysOptions) -> (Vec<Key>, Vec<u32>) {
    drain(client.keys(&default_bucket(), &options).await.unwrap()).await
}

/// A client that does not retry, and avoids failed nodes for the rest of the test.
async fn client_without_retries(fixture: &Fixture) -> Client {
    let hour = Duration::from_hours(1);
    let settings = Settings { avoid_min: hour, avoid_max: hour, rounds_max: 1, ..fast_failover() };
    Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap()
}

#[tokio::test]
async fn every_way_of_listing_is_complete_on_nodes_of_every_release() {
    let newest = Fixture::of(3);
    newest.script_all(short_pages);
    for fixture in [newest, old_cluster(2), old_cluster(1)] {
        let client = fixture.client().await;
        let all = stored(|_, _| true);
        assert_eq!(list(&client, KeysOptions::default()).await, (all.clone(), vec![]));
        let options = KeysOptions { prefix: "b3".into(), ..KeysOptions::default() };
        assert_eq!(list(&client, options).await.0, stored(|key, _| key.as_bytes().starts_with(b"b3")));
        let options = KeysOptions { after: Some(all[50].clone()), ..KeysOptions::default() };
        assert_eq!(list(&client, options).await.0, all[51..]);

        let mut paged = Vec::new();
        let mut next = Some(None);
        while let Some(after) = next {
            let page = client.keys_page(&default_bucket(), PartitionId(4), after, None).await.unwrap();
            paged.extend(page.keys);
            next = page.next.map(Some);
        }
        assert_eq!(paged, stored(|_, partition| partition == 4));
        paged.sort();
        assert_eq!(client.keys_by_quorum(&default_bucket(), PartitionId(4), 2).await.unwrap(), paged);
        let beyond = client.keys_page(&default_bucket(), PartitionId(8), None, None).await;
        assert_eq!(beyond.unwrap_err().code(), "malformed");
    }
}

#[tokio::test]
async fn a_partition_without_a_quorum_is_named_and_the_others_are_listed() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match &request.verb {
        Verb::Scan(scan) if partitions().of(scan.first).0 == 5 => Reply::Fail(NO_QUORUM),
        _ => short_pages(request),
    });
    let listed = list(&client_without_retries(&fixture).await, KeysOptions::default()).await;
    assert_eq!(listed, (stored(|_, partition| partition != 5), vec![5]));
}

#[tokio::test]
async fn a_listing_outlasts_a_short_loss_of_the_quorum() {
    let fixture = Fixture::of(3);
    let mut requests = 0;
    fixture.script_all(move |request| {
        requests += 1;
        if requests <= 5 { Reply::Fail(NO_QUORUM) } else { short_pages(request) }
    });
    let keys = fixture.client().await.keys_by_quorum(&default_bucket(), PartitionId(0), 2).await;
    assert_eq!(keys.unwrap().len(), stored(|_, partition| partition == 0).len());
}

#[tokio::test]
async fn listing_from_one_old_node_needs_r_1() {
    let fixture = old_cluster(2);
    (1..3).for_each(|node| fixture.script(node, |_| Reply::Disconnect));
    let client = client_without_retries(&fixture).await;
    let error = client.keys_by_quorum(&default_bucket(), PartitionId(0), 2).await.unwrap_err();
    assert_eq!(error.failure(), Some(&NO_QUORUM));
    let options = ScanOptions { r: Some(1), ..ScanOptions::default() };
    let listed = drain(client.scan(&default_bucket(), &options).await.unwrap()).await;
    assert_eq!(listed, (stored(|key, _| !token(key).0.is_multiple_of(3)), vec![]));
}

#[tokio::test]
async fn listing_tries_owners_that_failed_other_requests() {
    for trouble in [|_: &Request| Reply::Overloaded(1_000), |_: &Request| Reply::Disconnect] {
        let fixture = Fixture::of(3);
        fixture.script_all(trouble);
        let client = client_without_retries(&fixture).await;
        get(&client, "cart").await.unwrap_err();
        fixture.script_all(short_pages);
        let page = client.keys_page(&default_bucket(), PartitionId(4), None, None).await.unwrap();
        assert_eq!(page.keys[0], stored(|_, partition| partition == 4)[0]);
    }
}

#[tokio::test]
async fn listing_skips_owners_that_already_timed_out() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Silence);
    let client = client_without_retries(&fixture).await;
    let mut codes = Vec::new();
    for partition in (0..8).map(PartitionId) {
        let page =
            client.keys_page(&default_bucket(), partition, None, Some(Duration::from_millis(300))).await;
        codes.push(page.unwrap_err().code());
    }
    assert_ne!(codes[0], "partition-unreachable", "the first is asked for");
    assert_eq!(codes[7], "partition-unreachable", "{codes:?}");
    let is_last =
        |request: &Request| matches!(&request.verb, Verb::Scan(scan) if partitions().of(scan.first).0 == 7);
    assert!(!fixture.received().iter().any(|(_, request)| is_last(request)));
}
