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

/// The keys, and the partitions that cannot be listed.
async fn list(client: &Client, options: ScanOptions) -> (Vec<Key>, Vec<u32>) {
    let mut stream = client.scan(&default_bucket(), &options).await.unwrap();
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

/// A client that does not retry, and avoids failed nodes for the rest of the test.
async fn client_without_retries(fixture: &Fixture) -> Client {
    let hour = Duration::from_hours(1);
    let settings = Settings { avoid_min: hour, avoid_max: hour, rounds_max: 1, ..fast_failover() };
    Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap()
}

#[tokio::test]
async fn a_listing_is_complete_and_honours_its_prefix_and_start() {
    let fixture = Fixture::of(3);
    fixture.script_all(short_pages);
    let client = fixture.client().await;
    let all = stored(|_, _| true);
    assert_eq!(list(&client, ScanOptions::default()).await, (all.clone(), vec![]));
    let options = ScanOptions { prefix: "b3".into(), ..ScanOptions::default() };
    assert_eq!(list(&client, options).await.0, stored(|key, _| key.as_bytes().starts_with(b"b3")));
    let options = ScanOptions { after: Some(all[50].clone()), ..ScanOptions::default() };
    assert_eq!(list(&client, options).await.0, all[51..]);
}

#[tokio::test]
async fn a_partition_without_a_quorum_is_named_and_the_others_are_listed() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match &request.verb {
        Verb::Scan(scan) if partitions().of(scan.first).0 == 5 => Reply::Fail(NO_QUORUM),
        _ => short_pages(request),
    });
    let listed = list(&client_without_retries(&fixture).await, ScanOptions::default()).await;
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
    let listed = list(&fixture.client().await, ScanOptions::default()).await;
    assert_eq!(listed, (stored(|_, _| true), vec![]));
}

#[tokio::test]
async fn listing_tries_owners_that_failed_other_requests() {
    for trouble in [|_: &Request| Reply::Overloaded(1_000), |_: &Request| Reply::Disconnect] {
        let fixture = Fixture::of(3);
        fixture.script_all(trouble);
        let client = client_without_retries(&fixture).await;
        get(&client, "cart").await.unwrap_err();
        fixture.script_all(short_pages);
        assert_eq!(list(&client, ScanOptions::default()).await, (stored(|_, _| true), vec![]));
    }
}

#[tokio::test]
async fn listing_skips_owners_that_already_timed_out() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Silence);
    let client = client_without_retries(&fixture).await;
    let mut codes = Vec::new();
    let options = ScanOptions { timeout: Some(Duration::from_millis(300)), ..ScanOptions::default() };
    let mut stream = client.scan(&default_bucket(), &options).await.unwrap();
    while let Some(key) = stream.next().await {
        codes.push(key.unwrap_err().error.code());
    }
    assert_ne!(codes[0], "partition-unreachable", "the first is asked for");
    assert_eq!(codes[7], "partition-unreachable", "{codes:?}");
    let is_last =
        |request: &Request| matches!(&request.verb, Verb::Scan(scan) if partitions().of(scan.first).0 == 7);
    assert!(!fixture.received().iter().any(|(_, request)| is_last(request)));
}
