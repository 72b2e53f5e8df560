//! Packet loss, congestion, a small MTU and flapping, through a relay; and crashes, a frozen node and a slow disk.

use std::time::{Duration, Instant};

use dynamo_ops::findings::Check;
use dynamo_testkit::relay::Relay;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::fixture::{Fixture, append};

pub(crate) const TRIGGERS: &[Check] = &[Check::LossyLink, Check::MtuBlackHole, Check::Flapping];
pub(crate) const CONGESTION_TRIGGERS: &[Check] = &[Check::CongestedLink];

const FAST_DETECTION: &str = "[core]\ndown_after_ms = 2500\n";

#[test]
#[ignore = "long suite"]
fn network_faults_are_named_first() {
    let mut fixture = Fixture::for_incidents("");
    (1..=3).for_each(|n| append(&fixture.cluster.node(n).join("node.toml"), FAST_DETECTION));
    let relay = Relay::insert(&mut fixture.cluster);
    fixture.await_healthy();

    let mut packets = 0_u64;
    relay.drop_if(move |nodes, _| {
        packets += u64::from(nodes == [1, 3]);
        nodes == [1, 3] && packets.is_multiple_of(5)
    });
    let load =
        "bench --prefix key: --keys 20 --no-fill --reads 100 --r 3 --rate 30/s --duration 1s --warm-up 0s";
    let loss = fixture
        .first(Check::LossyLink, "% packet loss between node-1 and node-3", |fixture| _ = fixture.run(load));
    fixture.follow(&loss, "MTU");

    relay.drop_if(|nodes, bytes| nodes == [1, 3] && bytes > 1_100);
    let write = format!("put large {} --update --timeout 1s", "x".repeat(4_000));
    fixture.first(Check::MtuBlackHole, "MTU black hole between node-1 and node-3", |fixture| {
        _ = fixture.run(&write);
    });
    relay.heal();
    fixture.await_cleared(Check::MtuBlackHole, None, &[]);

    fixture.find_by(Check::Flapping, Some("node-3"), &[], |fixture| {
        relay.drop_if(|nodes, _| nodes.contains(&3));
        for peer in ["node-1", "node-2"] {
            let link = r#".detail.peers[]? | select(.name == "node-3").link"#;
            let is_down = || fixture.ctl(&["node", "show", peer, "--jq", link]).text() == "down\n";
            assert!(await_until(TIMEOUT, is_down), "{peer} has not marked node-3 down");
        }
        relay.heal();
        // Scripts that wait for health are not held up by the finding.
        fixture.await_healthy();
    });
    let flapping = fixture.first(Check::Flapping, "node-3 is flapping: it went down ", |_| ());
    fixture.follow(&flapping, "node-3");
    fixture.end(TRIGGERS, &[]);
}

#[test]
#[ignore = "long suite"]
fn a_congested_link_is_named_first() {
    let mut fixture = Fixture::for_incidents("");
    let relay = Relay::insert(&mut fixture.cluster);
    fixture.await_healthy();

    // Large packets pass at 100 kB/s.
    let mut free_at = Instant::now();
    relay.drop_if(move |nodes, bytes| {
        let is_limited = nodes == [1, 3] && bytes > 500;
        let is_dropped = is_limited && free_at > Instant::now() + Duration::from_millis(100);
        if is_limited && !is_dropped {
            free_at = free_at.max(Instant::now()) + Duration::from_micros(10 * bytes as u64);
        }
        is_dropped
    });
    let load = "bench --prefix key: --keys 200 --no-fill --reads 0 --value-size 20KiB --rate 60/s --duration 3s --warm-up 0s";
    let congestion =
        fixture.first(Check::CongestedLink, "congested link between node-1 and node-3", |fixture| {
            _ = fixture.run(load);
        });
    fixture.follow(&congestion, "QUEUE");
    relay.heal();
    fixture.await_cleared(Check::CongestedLink, None, &[]);
    fixture.end(CONGESTION_TRIGGERS, &[]);
}

#[test]
#[ignore = "long suite"]
fn node_failures_are_named_first_and_planned_restarts_are_not_crashes() {
    let mut fixture = Fixture::for_incidents("outages-least = 2");
    for _ in 0..2 {
        fixture.cluster.terminate(2);
        fixture.cluster.restart(2);
        fixture.await_healthy();
    }
    fixture.expect(0, "doctor --only restarts");
    for _ in 0..2 {
        fixture.cluster.kill9(2);
        fixture.first(Check::Down, "node-2 is down", |_| ());
        fixture.cluster.restart(2);
        fixture.await_healthy();
    }
    fixture.first(Check::Restarts, "node-2 has crashed ", |_| ());
    fixture.cluster.freeze(2);
    fixture.first(Check::Down, "node-2 is down", |_| ());
    fixture.find_as("warning", Check::Restarts, Some("node-2"), &[]);

    let library = fixture.lab.clock_library();
    fixture.cluster.terminate(3);
    fixture.cluster.restart_with(3, &[("LD_PRELOAD", &library), ("SYNC_MS", "200")]);
    // Syncs must continue while a tool waits for the frozen node.
    fixture.lab.bash("dynamo-ctl bench --no-fill --reads 0 --concurrency 4 --duration 10m >/dev/null 2>&1 &");
    for tool in ["dynamo-ctl doctor", "dynamo-top --batch -n 1"] {
        let shows_both = || {
            let output = fixture.lab.bash(tool);
            output
                .text()
                .split_once("node-2 is down")
                .is_some_and(|(_, rest)| rest.contains("the disk of node-3 is slow"))
        };
        assert!(await_until(2 * TIMEOUT, shows_both), "{:?}", fixture.lab.bash(tool));
    }
}
