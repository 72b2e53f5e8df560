//! Two sites with local quorums are cut apart, and each keeps serving its own clients.

use dynamo_client::{Client, Settings};
use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_types::wire::conditional::ConditionalReport;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::status::Liveness;

use crate::dataset;
use crate::fixture::Fixture;
use crate::gateways::{Gateway, REDIS_BUCKET};

/// Each zone, its first node, and the other zone. Zone a has the odd nodes.
const SITES: [(&str, usize, &str); 2] = [("b", 2, "a"), ("a", 1, "b")];

#[test]
fn both_sites_serve_during_a_cut_and_converge_after_it() {
    let mut fixture =
        Fixture::of(&["--zones", "2", "--replicas-per-zone", "3", "--latency", "20ms", "--partitions", "16"]);
    assert_locks_are_reported(&fixture);
    let clients = SITES.map(|(zone, n, _)| {
        fixture.cluster.place_clients(zone);
        // The first address decides, even if another responds sooner.
        assert_eq!(fixture.new_client().site().unwrap().as_str(), "a");
        connect(&fixture, n, Settings::default())
    });
    fixture.await_healthy();

    fixture.cluster.cut("b");
    fixture.cluster.terminate(5);
    fixture.cluster.kill9(6);
    let down =
        |status: &NodeReport| status.peers.iter().filter(|peer| peer.liveness == Liveness::Down).count();
    fixture.await_status(1, "sees four peers as down", |status| down(status) == 4);
    let cart =
        |fixture: &Fixture, client| fixture.runtime.block_on(dataset::get(client, &fixture.bucket, "cart"));
    for ((zone, n, other), client) in SITES.into_iter().zip(&clients) {
        let gateway = Gateway::of(&fixture, n);
        gateway.ready().unwrap();
        gateway.redis(&format!("SET from-{zone} yes")).unwrap();
        fixture.runtime.block_on(dataset::put(client, &fixture.bucket, "cart", zone)).unwrap();
        assert_eq!(cart(&fixture, client).unwrap(), [zone]);
        assert_eq!(gateway.http("GET", "cart", "").unwrap(), zone);
        assert_conditions_are_refused(gateway, other);
    }

    fixture.cluster.heal();
    for ((_, n, other), client) in SITES.into_iter().zip(&clients) {
        let gateway = Gateway::of(&fixture, n);
        assert!(await_until(TIMEOUT, || gateway.redis(&format!("GET from-{other}")).is_ok()));
        assert!(await_until(TIMEOUT, || cart(&fixture, client).is_ok_and(|siblings| siblings.len() == 2)));
        let sentinels = || gateway.session(&["SENTINEL SENTINELS dev"]).unwrap();
        assert!(await_until(TIMEOUT, || sentinels().matches("runid").count() == 1), "{}", sentinels());
    }
}

fn connect(fixture: &Fixture, n: usize, settings: Settings) -> Client {
    let seed = [fixture.cluster.addresses()[n - 1].to_string()];
    fixture.runtime.block_on(Client::connect_with(&seed, &fixture.credentials, settings)).unwrap()
}

/// Also creates the Redis bucket, which needs both sites.
fn assert_locks_are_reported(fixture: &Fixture) {
    Gateway::of(fixture, 1).redis("SET first lock NX").unwrap();
    let map = fixture.runtime.block_on(fixture.client.confirmed_map()).unwrap();
    let (bucket, _) = map.bucket_named(&REDIS_BUCKET.parse().unwrap()).unwrap();
    assert!(await_until(TIMEOUT, || {
        let reports =
            fixture.observer.fetch_all::<ConditionalReport>(fixture.cluster.addresses(), &Query::Conditional);
        let reports = fixture.runtime.block_on(reports);
        reports.into_iter().any(|(_, report)| report.is_ok_and(|report| report.buckets == [bucket].into()))
    }));
}

fn assert_conditions_are_refused(gateway: Gateway, zone: &str) {
    let zone = format!("zone {zone}");
    for commands in [
        &["SET lock me NX"][..],
        &["EVAL \"return redis.call('set', KEYS[1], 'me')\" 1 lock"],
        &["MULTI", "SET lock me NX", "EXPIRE lock 9", "EXEC"],
    ] {
        let replies = gateway.session(commands).unwrap();
        assert!(replies.contains("-TRYAGAIN") && replies.contains(&zone), "{commands:?}: {replies}");
    }
    let response = gateway.http_with("PUT", "lock", "If-None-Match: *\r\n", "me").unwrap_err().to_string();
    assert!(response.contains(" 503 ") && response.contains(&zone), "{response}");
}
