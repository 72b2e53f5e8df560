//! The cart of the paper, without its flaw: an item that one side of a split removed does not come back.

use dynamo_client::{Client, ConvergentOptions, Key, Name, Outcome};
use dynamo_testkit::relay::Relay;
use dynamo_types::id::NodeId;
use dynamo_types::token::Token;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Contents;

use super::{await_converged, items, key, shop};
use crate::fixture::Fixture;

const NODES: [usize; 5] = [1, 2, 3, 4, 5];

/// What one side does while it is cut off.
struct Side {
    nodes: Vec<usize>,
    removes_eggs: Vec<Key>,
    adds_bread: Vec<Key>,
    increment: i64,
    /// Whether it has R owners of the carts from which it removes.
    has_read_quorum: bool,
}

#[test]
fn concurrent_add_and_remove_merge_after_a_partition() {
    let mut fixture = shop("5");
    let ids = NODES.map(|n| fixture.id_of(n));
    let map = fixture.client.map();
    let bucket = fixture.bucket.clone();
    let owns = |n: usize, key: &Key| {
        map.owners_of(Token::of(map.bucket_named(&bucket).unwrap().0, key)).contains(&ids[n - 1])
    };
    let (larger, smaller): (Vec<_>, Vec<_>) = NODES.iter().partition(|&&n| owns(n, &key("cart:0")));
    let find = |prefix: &str, owners: usize| {
        let mut keys = (0..1_000).map(|number| key(&format!("{prefix}:{number}")));
        keys.find(|key| smaller.iter().filter(|&&n| owns(n, key)).count() == owners).unwrap()
    };
    // The smaller side has no owner of some keys, and one of others. It can remove only what an owner shows it.
    let remote = find("cart", 0);
    let near = find("cart", 1);
    let other = find("basket", 1);
    let counters = [find("visits", 0), find("visits", 1)];
    let carts = [remote.clone(), near.clone(), other.clone()];
    let first = vec![remote, near];
    let second = vec![other];
    let sides = [
        Side {
            nodes: larger,
            removes_eggs: first.clone(),
            adds_bread: second.clone(),
            increment: 10,
            has_read_quorum: true,
        },
        Side {
            nodes: smaller,
            removes_eggs: second,
            adds_bread: first,
            increment: 100,
            has_read_quorum: false,
        },
    ];

    let relay = Relay::insert(&mut fixture.cluster);
    NODES.into_iter().for_each(|n| await_peers(&fixture, n, &ids, &NODES));
    NODES.into_iter().for_each(|n| fixture.await_caught_up(n));
    let client = fixture.new_client();
    fixture.runtime.block_on(async {
        for cart in &carts {
            assert_eq!(client.set_at(&bucket, cart).add(["milk", "eggs"]).await.unwrap(), 2);
        }
        for counter in &counters {
            assert_eq!(client.counter_at(&bucket, counter).increment(1).await.unwrap(), 1);
        }
    });
    await_converged(&fixture, carts.iter().chain(&counters));

    relay.split(&sides[0].nodes);
    for side in &sides {
        side.nodes.iter().for_each(|&n| await_peers(&fixture, n, &ids, &side.nodes));
        relay.confine_tools(&side.nodes);
        let client = fixture.new_client();
        fixture.runtime.block_on(side.write(&client, &bucket, &counters));
    }
    relay.heal();
    await_converged(&fixture, carts.iter().chain(&counters));

    let expected = Contents::Collection(Collection::Set(items(&["milk", "bread"])), None);
    for n in NODES {
        await_peers(&fixture, n, &ids, &NODES);
        let node_client = fixture.node_client(n);
        let read = |key| fixture.runtime.block_on(node_client.contents(key)).unwrap();
        for cart in &carts {
            assert_eq!(read(cart), expected, "{cart} through node-{n}");
        }
        for counter in &counters {
            assert_eq!(read(counter), Contents::Value("111".into(), None), "{counter} through node-{n}");
        }
    }
}

impl Side {
    async fn write(&self, client: &Client, bucket: &Name, counters: &[Key]) {
        for key in &self.removes_eggs {
            let mut cart = client.set_at(bucket, key);
            if !self.has_read_quorum {
                let error = cart.remove(["eggs"]).await.unwrap_err();
                assert_eq!((error.code(), error.outcome()), ("quorum-not-met", Outcome::Unchanged));
                cart = cart.with_options(ConvergentOptions::default().with_r(1));
            }
            assert_eq!(cart.remove(["eggs"]).await.unwrap(), 1, "{key}");
            assert_eq!(
                cart.members().await.unwrap(),
                items(&["milk"]),
                "the other side's bread is not visible"
            );
        }
        for key in &self.adds_bread {
            assert_eq!(client.set_at(bucket, key).add(["bread"]).await.unwrap(), 1, "{key}");
        }
        for key in counters {
            let sum = client.counter_at(bucket, key).increment(self.increment).await.unwrap();
            assert!(sum <= 1 + self.increment, "the other side's increment is not visible: {sum}");
        }
    }
}

/// Waits until a node sees exactly these as up, and the others as down.
fn await_peers(fixture: &Fixture, n: usize, ids: &[NodeId], up: &[usize]) {
    fixture.await_status(n, &format!("it sees only {up:?}"), |status| {
        NODES.into_iter().filter(|&other| other != n).all(|other| {
            let wanted = if up.contains(&other) { Liveness::Up } else { Liveness::Down };
            status.peers.iter().any(|peer| peer.node == ids[other - 1] && peer.liveness == wanted)
        })
    });
}
