//! Counters, sets and maps on real processes (rule P18).

mod client;
mod faults;
mod split;

use std::collections::BTreeSet;

use dynamo_client::{Key, Value};
use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;

use crate::fixture::Fixture;

/// A cluster whose bucket is last-writer-wins.
fn shop(nodes: &str) -> Fixture {
    let mut fixture = Fixture::of(&["--nodes", nodes, "--partitions", "16"]);
    fixture.ctl_ok(&["bucket", "set", "shop", "--conflicts", "lww"]);
    fixture.await_healthy();
    fixture.runtime.block_on(fixture.client.refresh()).unwrap();
    fixture.bucket = "shop".parse().unwrap();
    fixture
}

fn key(text: &str) -> Key {
    Key::new(text.to_owned()).unwrap()
}

fn items(names: &[&'static str]) -> BTreeSet<Value> {
    names.iter().copied().map(Value::from).collect()
}

/// Waits until no node holds a hint, and all owners of each key store the same record.
fn await_converged<'a>(fixture: &Fixture, keys: impl IntoIterator<Item = &'a Key>) {
    for n in 1..=fixture.cluster.addresses().len() {
        fixture.await_status(n, "its hints are delivered", |status| status.store.hints == 0);
    }
    let client = fixture.new_client();
    for key in keys {
        let mut last = None;
        let has_converged = await_until(TIMEOUT, || {
            let inspection = last.insert(fixture.runtime.block_on(dynamo_ops::trace::inspect(
                &client,
                &fixture.bucket,
                key,
                None,
            )));
            inspection.as_ref().is_ok_and(|inspection| {
                inspection.replicas.iter().filter(|replica| replica.is_owner && replica.is_current).count()
                    == 3
            })
        });
        assert!(has_converged, "the owners of {key} differ: {last:#?}");
    }
}
