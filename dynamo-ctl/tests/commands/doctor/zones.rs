//! Three distant zones of two nodes each.

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::prints;
use super::commands::HOST;
use super::fixture::{Fixture, WAIT_TIMEOUT, append};
use super::incident::THRESHOLDS;

pub(crate) const TRIGGERS: &[Check] = &[Check::ZoneDown, Check::ZoneIsolated];

pub(crate) const FIXES: Fixes = &[(Check::ZoneDown, &[HOST, "node remove", "plan commit"])];

fn three_zones() -> Fixture {
    let fixture = Fixture::of(&["--nodes", "6", "--zones", "3", "--latency", "10ms", "--partitions", "16"]);
    append(&fixture.lab.config_home().join("dynamo/config.toml"), THRESHOLDS);
    fixture
}

#[test]
#[ignore = "long suite"]
fn a_zone_that_is_cut_off_is_one_finding_from_either_side() {
    let mut fixture = three_zones();
    fixture.until("status", "[.zone_links[] | select(.base_rtt_us >= 20000)] | length == 6");

    fixture.cluster.cut("c");
    fixture.first(
        Check::ZoneDown,
        "reads, writes, conditional writes and metadata changes still work",
        |_| (),
    );
    fixture.ctl(&["put", "cart", "milk"]).expect_code(0);
    fixture.until("status", "(.findings | length) == 1 and .zones[2].nodes_up == 0 and .zones[2].hints > 0");
    fixture.find(Check::Down, Some("node-6"), &[]);

    fixture.cluster.place_clients("c");
    fixture.first(Check::ZoneIsolated, "only zone c is reachable", |_| ());
    fixture.expect(11, "doctor");

    fixture.cluster.heal();
    fixture.until("status", ".health == \"healthy\" and all(.zones[]; .hints == 0)");
    fixture.cluster.place_clients("a");
    stopped_then_destroyed(&mut fixture);
    fixture.end(TRIGGERS, FIXES);
}

fn stopped_then_destroyed(fixture: &mut Fixture) {
    let has_three_copies = prints("get cart --r 3 --strict", "milk");
    [3, 6].into_iter().for_each(|n| fixture.cluster.terminate(n));
    fixture.until("doctor --only zone-down", ".items[0].steps | length == 2");
    let stopped = fixture.find(Check::ZoneDown, None, &[]);
    fixture.fix(has_three_copies, |fixture| fixture.run_steps(&stopped));
    fixture.await_healthy();

    [3, 6].into_iter().for_each(|n| fixture.cluster.kill9(n));
    let destroyed = fixture.find(Check::ZoneDown, None, &[]);
    fixture.fix(has_three_copies, |fixture| {
        for node in ["node-3", "node-6"] {
            fixture.run_quoted(&[&destroyed], &format!("node remove {node} --confirm {node}"));
        }
        assert!(destroyed.advice.contains("--force"), "{destroyed:?}");
        fixture.run_quoted(&[&destroyed], "plan commit --yes --force");
        fixture.await_operations();
    });
}

#[test]
fn one_zone_can_be_drained_and_a_second_cannot() {
    let fixture = three_zones();
    assert_eq!(fixture.json(10, "health --if-lost c")["if_lost"], serde_json::json!(["node-3", "node-6"]));
    // Two nodes can acknowledge a write, even if one of them is only a fallback.
    assert_eq!(
        fixture.json(10, "health --if-lost c")["sole_holders"],
        serde_json::json!(["node-3", "node-6"])
    );
    assert_eq!(fixture.json(10, "health --if-lost node-3")["sole_holders"], serde_json::json!([]));
    assert_eq!(fixture.json(11, "health --if-lost b,c")["metadata_majority"], false);
    assert!(fixture.expect(4, "node drain d").stderr.contains("the zones are a, b, c"));

    let drained = fixture.ctl(&["node", "drain", "c", "--timeout", WAIT_TIMEOUT]).expect_code(0);
    assert!(drained.text().contains("zone c (node-3, node-6) is drained: it can be stopped"), "{drained:?}");
    let refused = fixture.expect(9, "node drain --zone b");
    assert!(refused.stderr.contains("node-3 is draining, node-6 is draining"), "{refused:?}");
    fixture.until("status", "[.items[] | select(.draining).zone] == [\"c\", \"c\"]");

    let undo = fixture.json(0, "doctor --only drained")["items"][0]["command"].clone();
    fixture.lab.bash(undo.as_str().unwrap()).expect_code(0);
    fixture.until("status", "all(.items[]; .draining == false)");
    let is_ready = |n| fixture.first_line(n, "http", "GET /health/ready HTTP/1.0\r\n").contains("200");
    assert!(await_until(TIMEOUT, || is_ready(3) && is_ready(6)));
}
