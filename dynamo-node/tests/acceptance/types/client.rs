//! The Rust client's view of typed keys.

use std::fmt::Debug;
use std::time::Duration;

use dynamo_client::{
    Client, ConvergentOptions, DataType, DeleteOptions, GetOptions, Name, OperationError, PutOptions,
    TypedError, UpdateOptions,
};
use dynamo_types::error::Failure;
use dynamo_types::wire::scan::RecordScan;
use dynamo_types::wire::types::{COLLECTION_ENTRIES_MAX, Collection};
use dynamo_types::wire::update::Contents;

use super::{items, key, shop};

#[track_caller]
fn rejection(result: Result<impl Debug, TypedError>) -> OperationError {
    match result {
        Err(TypedError::Rejected(error)) => error,
        other => panic!("{other:?}"),
    }
}

async fn contents(client: &Client, bucket: &Name, name: &str) -> Contents {
    Contents::of(&client.get_any(bucket, &key(name), &GetOptions::default()).await.unwrap().siblings)
}

#[test]
fn a_plain_read_of_a_collection_is_an_explicit_error() {
    let fixture = shop("3");
    let client = &fixture.client;
    let bucket = &fixture.bucket;
    let options = GetOptions::default();
    let cart = key("cart");
    let node_client = fixture.node_client(2);
    let names_the_set = |failure: Option<&Failure>| {
        assert!(
            matches!(failure, Some(Failure::Refused { reason }) if reason.contains("set")),
            "{failure:?}"
        );
    };
    fixture.runtime.block_on(async {
        client.set_at(bucket, &cart).add(["milk"]).await.unwrap();
        client.counter_at(bucket, &key("visits")).increment(-7).await.unwrap();
        assert_eq!(node_client.get("visits", 2, false).await.unwrap(), ["-7"]);

        let keys = [(bucket.clone(), cart.clone())];
        names_the_set(node_client.get("cart", 2, false).await.err().as_ref());
        names_the_set(client.get(bucket, &cart, &options).await.unwrap_err().failure());
        names_the_set(client.get_batch(&keys, &options).await.remove(0).unwrap_err().failure());
        let update = client.update(bucket, &cart, &UpdateOptions::default(), |_| Some("lost".into())).await;
        names_the_set(update.unwrap_err().failure());

        let milk = Contents::Collection(Collection::Set(items(&["milk"])), None);
        let got = client.get_any_batch(&keys, &options).await.remove(0).unwrap();
        assert_eq!((DataType::of(&got), Contents::of(&got.siblings)), (Some(DataType::Set), milk.clone()));
        assert!(dynamo_ops::trace::get(client, bucket, &cart, &options).await.unwrap().result.is_ok());
        let scan = RecordScan::new(vec![client.map().bucket_named(bucket).unwrap().0]);
        let mut cursor = client.records(scan, &options);
        let mut scanned = Vec::new();
        while cursor.position().is_some() {
            let page = cursor.next_page().await.unwrap();
            scanned.extend(page.into_iter().map(|record| Contents::of(&record.got.unwrap().siblings)));
        }
        assert!(scanned.len() == 2 && scanned.contains(&milk), "{scanned:?}");

        // A client that knows no types can still replace and delete them.
        client.put(bucket, &cart, "text".into(), &PutOptions::default()).await.unwrap();
        assert_eq!(node_client.get("cart", 2, false).await.unwrap(), ["text"]);
        client.delete(bucket, &key("visits"), &DeleteOptions::default()).await.unwrap();
        assert_eq!(contents(client, bucket, "visits").await, Contents::Absent);
    });
}

#[test]
fn a_rejected_update_says_why_and_changes_nothing() {
    let fixture = shop("3");
    fixture.ctl_ok(&["bucket", "set", "exact", "--linearizable"]);
    let client = &fixture.client;
    fixture.runtime.block_on(async {
        for bucket in ["shop", "exact"] {
            use_each_type(client, &bucket.parse().unwrap()).await;
        }
        let default = "default".parse().unwrap();
        let added = client.set_at(&default, &key("cart")).add(["milk"]).await;
        assert_eq!(rejection(added), OperationError::BucketKeepsSiblings);
        assert_eq!(client.counter_at(&default, &key("visits")).increment(2).await.unwrap(), 2);
    });
}

async fn use_each_type(client: &Client, bucket: &Name) {
    let expiring = ConvergentOptions::default().with_time_to_live(Duration::from_hours(1));
    let user = client.map_at(bucket, &key("user"));
    assert_eq!(user.set([("name", "Ada"), ("city", "London")]).await.unwrap(), 2);
    assert_eq!(user.remove(["city", "street"]).await.unwrap(), 1);
    assert_eq!(
        (user.get("name").await.unwrap(), user.get("city").await.unwrap()),
        (Some("Ada".into()), None)
    );

    let before = contents(client, bucket, "user").await;
    let set = client.set_at(bucket, &key("user")).with_options(expiring.clone());
    let counter = client.counter_at(bucket, &key("user")).with_options(expiring.clone());
    let errors = [
        rejection(set.add(["milk"]).await),
        rejection(set.contains("name").await),
        rejection(set.delete().await),
        rejection(counter.increment(1).await),
        rejection(counter.get().await),
    ];
    assert_eq!(errors, [OperationError::WrongType(DataType::Map); 5]);
    assert_eq!(contents(client, bucket, "user").await, before, "it has no TTL either");

    user.delete().await.unwrap();
    assert_eq!(counter.increment(i64::MAX).await.unwrap(), i64::MAX);
    assert_eq!(rejection(counter.increment(1).await), OperationError::Overflow);
    let deadline = contents(client, bucket, "user").await.expires_ms().unwrap();
    let window = ConvergentOptions::default().with_initial_time_to_live(Duration::from_hours(2));
    counter.with_options(window).increment(-1).await.unwrap();
    assert_eq!(contents(client, bucket, "user").await.expires_ms(), Some(deadline));

    let full = client.set_at(bucket, &key("full"));
    let max = COLLECTION_ENTRIES_MAX;
    full.add((1..max).map(u64::to_be_bytes)).await.unwrap();
    let error = rejection(full.add(["milk", "eggs"]).await);
    assert_eq!(error, OperationError::TooManyEntries { entries: max + 1, max });
    assert_eq!(full.members().await.unwrap().len() as u64, max - 1);
}
