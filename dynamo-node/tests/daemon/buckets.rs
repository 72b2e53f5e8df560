//! Buckets on real nodes: creation at run time, TTLs, and deletion while a member is down.

use dynamo_transport::Subject;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::client::Put;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::Scan;
use dynamo_types::wire::settings::BucketConfigPatch;

use crate::fixture::{Caller, Fixture, name};

/// Keys in each bucket.
const KEYS: u64 = 30;

async fn admin(fixture: &Fixture, n: u8) -> Caller {
    fixture.caller(n, &Subject::Admin(name("alice")), Plane::Admin).await
}

async fn create_bucket(fixture: &Fixture, bucket: &str, patch: BucketConfigPatch) -> BucketId {
    let name = name(bucket);
    let expects = BucketExpects::Absent;
    let request = Command::ConfigureBucket { name, expects, patch: Box::new(patch) };
    match admin(fixture, 1).await.command(&request).await {
        Ok(Done::BucketSet { id, is_new: true, .. }) => id,
        other => panic!("{other:?}"),
    }
}

/// Waits until all these nodes have the first one's metadata version.
async fn await_metadata(fixture: &Fixture, nodes: &[u8]) {
    let version = fixture.observer(nodes[0]).await.whoami().await.state_version;
    for &n in nodes {
        let knows = |status: &NodeReport| status.whoami.state_version >= version;
        fixture.observer(n).await.await_status("it knows of the change", knows).await;
    }
}

async fn fill(client: &Caller, bucket: BucketId) {
    for n in 0..KEYS {
        client.put(bucket, &format!("key-{n}"), Some("milk"), None).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_bucket_is_dropped_even_by_a_member_that_was_down() {
    let fixture = Fixture::new();
    let mut processes: Vec<_> = (1..=3).map(|n| fixture.spawn(n)).collect();
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let default = client.bucket().await;
    fill(&client, default).await;

    let mut an_hour = BucketConfigPatch::default();
    an_hour.time_to_live_ms = Some(Some(3_600_000));
    let sessions = create_bucket(&fixture, "sessions", an_hour).await;
    await_metadata(&fixture, &[1, 2, 3]).await;
    fill(&client, sessions).await;
    let got = client.get(sessions, "key-0").await.unwrap();
    let session = &got.siblings[0];
    assert!(session.expires_ms.unwrap().abs_diff(session.wall_ms + 3_600_000) <= 5_000, "{session:?}");
    let short = crate::fixture::put(sessions, "key-1", Some("gone in a moment"), None);
    let short = Put { time_to_live_ms: Some(1), context: Some(got.context), ..short };
    let foreign = client.request(Verb::Put(short.clone())).await;
    assert_eq!(foreign, Err(Failure::ContextForeign));
    let context = Some(client.get(sessions, "key-1").await.unwrap().context);
    let written = client.request(Verb::Put(Put { context, ..short })).await;
    assert!(matches!(written, Ok(Answer::Written(_))), "{written:?}");
    while !client.get(sessions, "key-1").await.unwrap().siblings.is_empty() {
        crate::fixture::pause().await;
    }
    for n in 1..=3 {
        let all = |status: &NodeReport| status.store.records == 2 * KEYS;
        fixture.observer(n).await.await_status("it has every record", all).await;
    }

    processes[2].kill_9();
    let context = Some(client.get(sessions, "key-2").await.unwrap().context);
    client.put(sessions, "key-2", Some("for who is away"), context).await.unwrap();
    let deleted = admin(&fixture, 2).await.command(&Command::DeleteBucket { bucket: sessions }).await;
    assert!(matches!(deleted, Ok(Done::BucketDeleted { .. })), "{deleted:?}");
    await_metadata(&fixture, &[2, 1]).await;
    assert_eq!(client.get(sessions, "key-3").await, Err(Failure::UnknownBucket));
    let left = |status: &NodeReport| status.store.records == KEYS && status.store.hints == 0;
    // The store drops a record shortly before the node counts it.
    let gone = |status: &NodeReport| left(status) && status.counters.dropped_records >= KEYS;
    for n in 1..=2 {
        fixture.observer(n).await.await_status("what was in it is gone, and counted", gone).await;
    }

    processes[2] = fixture.spawn(3);
    let observer = fixture.observer(3).await;
    let dropped = |status: &NodeReport| left(status) && status.counters.dropped_records == KEYS;
    observer.await_status("it drops what it had of it", dropped).await;
    observer.await_status("it is compared", |s| s.partitions_compared == s.partitions_owned).await;
    for n in 1..=3 {
        let status = fixture.observer(n).await.status().await;
        assert!(left(&status), "node {n}: {:?}", status.store);
    }
    // Reusing the name does not bring the data back either.
    let again = create_bucket(&fixture, "sessions", BucketConfigPatch::default()).await;
    assert_ne!(again, sessions);
    await_metadata(&fixture, &[1, 2, 3]).await;
    let through = fixture.client(3).await;
    for n in 0..KEYS {
        let key = format!("key-{n}");
        assert_eq!(through.value(again, &key).await, None);
        assert_eq!(through.value(default, &key).await.as_deref(), Some("milk"));
    }
}

/// Lists a bucket's keys in pages of `limit` rows.
async fn listed(client: &Caller, bucket: BucketId, limit: u32) -> Vec<String> {
    let mut listed = Vec::new();
    let mut next = Some(Scan::new(bucket));
    while let Some(mut scan) = next {
        scan.limit = limit;
        let page = client.request(Verb::Scan(scan.clone())).await;
        let Ok(Answer::Scanned(page)) = page else { panic!("{page:?}") };
        listed.extend(page.keys.iter().map(|key| String::from_utf8(key.as_bytes().to_vec()).unwrap()));
        assert!(listed.len() as u64 <= 2 * KEYS, "it lists them again and again");
        next = scan.following(&page);
    }
    listed.sort_unstable();
    listed
}

#[tokio::test(flavor = "multi_thread")]
async fn listing_is_complete_with_interleaved_buckets() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let client = fixture.client(1).await;
    let default = client.bucket().await;
    let carts = create_bucket(&fixture, "carts", BucketConfigPatch::default()).await;
    let empty = create_bucket(&fixture, "empty", BucketConfigPatch::default()).await;
    fill(&client, default).await;
    fill(&client, carts).await;
    let mut wanted: Vec<String> = (0..KEYS).map(|n| format!("key-{n}")).collect();
    wanted.sort_unstable();
    for limit in [1, 2, 4096] {
        assert_eq!(listed(&client, default, limit).await, wanted, "{limit} at a time");
        assert_eq!(listed(&client, carts, limit).await, wanted, "{limit} at a time");
        assert_eq!(listed(&client, empty, limit).await, [] as [String; 0]);
    }
}
