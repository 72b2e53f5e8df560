//! All nodes in one of three zones fail.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::status::Liveness;

use crate::fixture::Fixture;
use crate::ring::check_history;
use crate::shoppers::{ShopperConfig, Shoppers};

const ZONES: [&str; 3] = ["a", "b", "c"];

/// Both nodes of a zone are killed under load, and no request fails. After they catch up, a second zone is
/// killed, and two owners still serve every key.
#[test]
fn cluster_serves_through_a_zone_outage() {
    let mut fixture = Fixture::of(&["--nodes", "6", "--partitions", "64"]);
    fixture.spread_over_zones();
    let before = fixture.write("before", 60);
    let config = ShopperConfig { clients: 16, keys: 30, every: Duration::from_millis(100) };
    let shoppers = Shoppers::start(&fixture, config);

    let failed_zone = nodes_of(1);
    shoppers.log_event("zone b is killed");
    for n in failed_zone {
        fixture.cluster.kill9(n);
    }
    shoppers.await_more(config.clients * 10);
    for n in failed_zone {
        fixture.await_node(n, "it is down", |node| node.liveness == Some(Liveness::Down));
    }
    shoppers.log_event("zone b is known to be down");
    let missed = fixture.write("missed", 60);
    shoppers.await_more(config.clients * 10);
    shoppers.log_event("zone b is started");
    for n in failed_zone {
        fixture.cluster.restart(n);
    }
    fixture.await_healthy();
    shoppers.log_event("the end");
    let history = shoppers.finish(&fixture);
    fixture.await_healthy();
    let dataset = before.and(missed);
    fixture.await_copies(history.keys().len() + dataset.len());

    for n in nodes_of(2) {
        fixture.cluster.kill9(n);
    }
    let left = [nodes_of(0), failed_zone].concat();
    for n in &left {
        fixture.read_back_at(*n, &dataset, 2, true);
    }
    check_history(&fixture, &left, &history, &dataset);
}

/// The two nodes of a zone, counted from 0.
fn nodes_of(zone: usize) -> [usize; 2] {
    [zone + 1, zone + 1 + ZONES.len()]
}

impl Fixture {
    /// Assigns the six nodes to three zones, and asserts that each partition has a replica in each.
    fn spread_over_zones(&self) {
        for (number, zone) in ZONES.iter().enumerate() {
            let [one, other] = nodes_of(number).map(Self::name);
            self.ctl_ok(&["node", "zone", &one, zone, "--new"]);
            self.ctl_ok(&["node", "zone", &other, zone]);
        }
        let operation = self.commit_staged();
        self.await_operation(&operation);
        self.await_healthy();
        let zones: BTreeMap<NodeId, Name> =
            self.view().unwrap().nodes.into_iter().map(|node| (node.node, node.zone)).collect();
        for partition in self.ring().partitions {
            let of_owners: BTreeSet<&Name> = partition.owners.iter().map(|owner| &zones[owner]).collect();
            assert_eq!(of_owners.len(), ZONES.len(), "{partition:?} in {zones:?}");
        }
    }
}
