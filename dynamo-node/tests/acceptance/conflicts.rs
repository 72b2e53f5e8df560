//! Concurrent writes become siblings, which are listed and limited.

use std::collections::BTreeSet;

use dynamo_client::{ClientError, GetOptions, PutOptions};
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::SIBLINGS_MAX;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::conflict::Cause;
use dynamo_types::wire::status::Liveness;

use crate::fixture::{Fixture, NODES};
use crate::node_client::values;

/// Blind puts report a growing sibling count until they are rejected at the limit. Every owner lists the
/// conflict, and a put with a context resolves it.
#[test]
fn blind_writes_hit_the_sibling_limit_until_resolved() {
    let fixture = Fixture::new();
    for n in 1..=SIBLINGS_MAX {
        let written = fixture.put("hot", &format!("blind {n}"), &PutOptions::default()).unwrap();
        assert_eq!((written.siblings, written.siblings_max), (n, SIBLINGS_MAX));
    }
    let expected: BTreeSet<String> = (1..=SIBLINGS_MAX).map(|n| format!("blind {n}")).collect();
    for n in 1..=3 {
        let refused = fixture.put("hot", &format!("too many {n}"), &PutOptions::default()).unwrap_err();
        let ClientError::Failed { failure, .. } = refused else { panic!("{refused:?}") };
        assert_eq!(failure, Failure::TooManySiblings { siblings: SIBLINGS_MAX, max: SIBLINGS_MAX });
    }
    let (all, context) = fixture.read("hot");
    assert_eq!(all, expected);
    fixture.await_copies(1);
    for n in NODES {
        fixture.await_status(n, "it lists the key", |status| status.store.conflicts == 1);
        let listed = fixture.conflicts_at(n);
        let note = listed["hot"];
        assert_eq!((listed.len(), note.siblings), (1, SIBLINGS_MAX), "{note:?}");
        // On a busy machine an owner may be suspected briefly, which counts as a split.
        assert!(matches!(note.cause, Cause::NoContext | Cause::Split), "{note:?}");
    }
    let reported = fixture.ctl_ok(&["conflict", "list", "-o", "name"]);
    assert_eq!(reported.trim(), "hot");
    let refusals: u64 = NODES.map(|n| fixture.status(n).unwrap().counters.sibling_refusals).iter().sum();
    assert_eq!(refusals, 3);

    let seen = PutOptions { context: Some(context), ..PutOptions::default() };
    let written = fixture.put("hot", "one for all", &seen).unwrap();
    assert_eq!(written.siblings, 1);
    assert_eq!(fixture.read("hot").0, BTreeSet::from(["one for all".to_owned()]));
    for n in NODES {
        fixture.await_status(n, "it lists nothing", |status| status.store.conflicts == 0);
        assert!(fixture.conflicts_at(n).is_empty());
    }
}

/// One node and then the other two overwrite the same versions, without ever being up together. Both values
/// survive, and the reported cause is a split.
#[test]
fn partitioned_writes_become_siblings_with_cause_split() {
    let mut fixture = Fixture::new();
    let keys = ["cart", "list", "basket"];
    let contexts: Vec<Context> = keys
        .into_iter()
        .map(|key| {
            fixture.put(key, "milk", &PutOptions::default()).unwrap();
            fixture.read(key).1
        })
        .collect();
    fixture.await_copies(keys.len());
    let write = |fixture: &Fixture, what: &str, w: u8| {
        for (key, context) in keys.into_iter().zip(&contexts) {
            let seen = PutOptions { context: Some(context.clone()), w: Some(w), ..PutOptions::default() };
            fixture.put(key, what, &seen).unwrap();
        }
    };

    for n in [2, 3] {
        fixture.cluster.kill9(n);
    }
    // Once the peers are not seen as up, writes record which owners missed them.
    for n in [2, 3] {
        fixture.await_seen_by(&[1], n, |seen| seen != Liveness::Up);
    }
    write(&fixture, "milk, bread", 1);
    fixture.cluster.kill9(1);
    for n in [2, 3] {
        fixture.cluster.restart(n);
    }
    write(&fixture, "milk, eggs", 2);
    fixture.cluster.restart(1);
    fixture.await_healthy();

    let both = BTreeSet::from(["milk, bread".to_owned(), "milk, eggs".to_owned()]);
    for n in NODES {
        fixture.await_status(n, "it lists them", |status| status.store.conflicts == keys.len() as u64);
        let listed = fixture.conflicts_at(n);
        assert_eq!(listed.len(), keys.len(), "node-{n}: {listed:?}");
        for (key, note) in listed {
            assert_eq!((note.siblings, note.cause), (2, Cause::Split), "{key}: {note:?}");
        }
        let node_client = fixture.node_client(n);
        for key in keys {
            let found: BTreeSet<String> =
                fixture.runtime.block_on(node_client.get(key, 1, true)).unwrap().into_iter().collect();
            assert_eq!(found, both, "node-{n}, {key}");
        }
    }
    let reported: serde_json::Value =
        serde_json::from_str(&fixture.ctl_ok(&["conflict", "list", "-o", "json"])).unwrap();
    for item in reported["items"].as_array().unwrap() {
        assert_eq!((&item["siblings"], &item["cause"]), (&2.into(), &"split".into()), "{reported:#}");
    }
    let (_, context) = fixture.read("cart");
    let seen = PutOptions { context: Some(context), ..PutOptions::default() };
    fixture.put("cart", "milk, bread, eggs", &seen).unwrap();
    for n in NODES {
        fixture.await_status(n, "one is resolved", |status| status.store.conflicts == 2);
    }
}

impl Fixture {
    fn put(&self, key: &str, value: &str, options: &PutOptions) -> Result<Written, ClientError> {
        let key = Key::new(key.to_owned()).unwrap();
        let value = Value::from(value.to_owned());
        self.runtime.block_on(self.client.put(&self.bucket, &key, value, options))
    }

    fn read(&self, key: &str) -> (BTreeSet<String>, Context) {
        let key = Key::new(key.to_owned()).unwrap();
        let got = self.runtime.block_on(self.client.get(&self.bucket, &key, &GetOptions::default())).unwrap();
        let context = got.context.clone();
        (values(got).into_iter().collect(), context)
    }
}
