//! Findings while nodes fail and recover: down nodes, pending hints and lost quorums.

use std::fs;

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::prints;
use super::commands::HOST;
use super::fixture::{Fixture, append};

/// Limits vector clocks to one entry, and allows immediate truncation.
const SHORT_CLOCKS: &str = "[core]\nclock_entries_max = 1\nclock_entry_age_min_ms = 1\n";

/// Overwrites every key.
const WRITE_AGAIN: &str =
    "bench --prefix key: --keys 24 --no-fill --count 96 --warm-up 0s --reads 0 --concurrency 4";

pub(crate) const TRIGGERS: &[Check] = &[
    Check::Restarts,
    Check::Down,
    Check::Drained,
    Check::Hints,
    Check::NoOverlap,
    Check::NoQuorum,
    Check::Refuses,
    Check::ShortQuorum,
    Check::TruncatedClocks,
    Check::Uncompared,
];

pub(crate) const FIXES: Fixes = &[
    (Check::Drained, &["node drain"]),
    (Check::Down, &[HOST]),
    (Check::NoOverlap, &["bucket set", "cluster set"]),
];

#[test]
#[ignore = "long suite"]
fn findings_while_nodes_fail_and_recover() {
    let mut fixture = Fixture::new("16", SHORT_CLOCKS);
    fixture.expect(0, "put cart milk --w 3");
    drained(&mut fixture);
    frozen(&mut fixture);
    one_is_down(&mut fixture);
    overlap(&mut fixture);
    one_is_alone(&mut fixture);
    disk_full(&mut fixture);
    crashes(&mut fixture);
    all_are_down(&mut fixture);
    majority_is_lost(&mut fixture);
    fixture.end(TRIGGERS, FIXES);
}

fn drained(fixture: &mut Fixture) {
    fixture.expect(0, "node drain node-2");
    let found = fixture.find(Check::Drained, Some("node-2"), &[]);
    assert_eq!((found.severity.as_str(), found.command.as_str()), ("note", "node drain node-2 --undo"));
    let is_ready =
        |fixture: &Fixture| fixture.first_line(2, "http", "GET /health/ready HTTP/1.0\r\n").contains("200");
    assert!(await_until(TIMEOUT, || !is_ready(fixture)));
    fixture.fix(is_ready, |fixture| fixture.run_steps(&found));
    fixture.await_cleared(Check::Drained, None, &[]);
}

fn frozen(fixture: &mut Fixture) {
    fixture.cluster.freeze(2);
    let found = fixture.find_down(2);
    fixture.fix(prints("get cart --r 3", "milk"), |fixture| fixture.run_steps(&found));
    fixture.await_healthy();
}

/// With R=1, a read from node-3 could miss any write that is acknowledged while it is down.
fn overlap(fixture: &mut Fixture) {
    for (weaken, write) in [
        ("bucket set fast --create --r 1 --w 1", "put missed x --bucket fast"),
        ("cluster set --r 1 --w 1", "put missed x"),
    ] {
        fixture.expect(0, weaken);
        let found = fixture.find_as("note", Check::NoOverlap, None, &[]);
        fixture.expect(0, "doctor --only no-overlap");
        fixture.fix(|fixture| fixture.run(write).code == 6, |fixture| fixture.run_steps(&found));
        fixture.await_cleared(Check::NoOverlap, None, &[]);
    }
    fixture.expect(0, "cluster set --r 2 --w 2");
    fixture.expect(0, "bucket delete fast --confirm=fast");
}

fn one_is_down(fixture: &mut Fixture) {
    fixture.expect(0, "bucket set whole --create --r 3 --w 3 --strict");
    fixture.expect(0, "bench --prefix key: --keys 24 --count 1 --warm-up 0s");
    fixture.cluster.kill9(3);
    let down = fixture.find_as("critical", Check::Down, Some("node-3"), &[]);
    assert!(down.what.starts_with("node-3 is down"), "{down:?}");
    fixture.run(&down.command);
    let short = fixture.find(Check::ShortQuorum, None, &[]);
    assert!(short.severity == "warning" && short.shows("missing: node-3"), "{short:?}");
    fixture.expect(10, &short.command);
    let lost = fixture.find(Check::NoQuorum, None, &[]);
    assert!(
        lost.severity == "critical" && lost.what.contains("for bucket whole (N=3 R=3 W=3, strict)"),
        "{lost:?}"
    );
    let report = fixture.json(11, "doctor");
    assert_eq!(
        (&report["items"][0]["code"], &report["items"][1]["symptom"]),
        (&"down".into(), &true.into()),
        "{report}"
    );
    let config = fixture.cluster.node(3).join("node.toml");
    assert!(
        report["items"][0]["steps"][0]["line"].as_str().unwrap().ends_with(config.to_str().unwrap()),
        "{report}"
    );
    for tool in ["status", "health"] {
        let findings = &fixture.json(10, tool)["findings"];
        assert!(findings[0].as_str().unwrap().starts_with("node-3 is down"), "{tool}: {findings}");
        assert_eq!(findings[1], report["items"][1]["what"], "{tool}");
    }
    fixture.expect(11, &lost.command);
    fixture.expect(10, "doctor --node node-3");

    let cut = fixture.find_by(Check::TruncatedClocks, None, &[], |fixture| _ = fixture.run(WRITE_AGAIN));
    assert!(cut.severity == "warning" && cut.what.contains("truncated"), "{cut:?}");
    fixture.expect(0, &cut.command);
    let hints = fixture.find(Check::Hints, Some("node-3"), &["hints-age=1s"]);
    assert!(
        hints.what.contains("for node-3 are") && hints.command == "hint list --owner node-3",
        "{hints:?}"
    );
    let listed = fixture.run(&hints.command);
    assert!(listed.text().contains("node-3"), "{listed:?}");
    fixture.expect(0, "bucket delete whole --confirm=whole");
    fixture.await_cleared(Check::NoQuorum, None, &[]);
}

/// Kills node-2 as well, and restarts node-1 with no peer to catch up from. Then all nodes recover.
fn one_is_alone(fixture: &mut Fixture) {
    fixture.cluster.kill9(2);
    let lost = fixture.find(Check::NoQuorum, None, &[]);
    assert!(lost.what.starts_with("16 of 16 partitions have no quorum: "), "{lost:?}");
    assert!(lost.shows("node-2") && lost.shows("node-3") && lost.command == "health", "{lost:?}");
    fixture.expect(11, &lost.command);
    assert_eq!(fixture.expect(0, "get cart --r 1").text(), "milk");
    let down = [2, 3].map(|n| fixture.find_down(n));
    fixture.cluster.kill9(1);
    fixture.cluster.restart(1);
    let alone = fixture.find_as("warning", Check::Uncompared, Some("node-1"), &["compared-within=1s"]);
    fixture.follow(&alone, "node-1");
    fixture.fix(prints("get cart --r 3", "milk"), |fixture| {
        down.iter().for_each(|found| fixture.run_steps(found));
    });
    fixture.await_cleared(Check::Uncompared, None, &["compared-within=1s"]);
    for code in [Check::NoQuorum, Check::ShortQuorum, Check::Down] {
        fixture.await_cleared(code, None, &[]);
    }
    fixture.await_cleared(Check::Hints, None, &["hints-age=0"]);
    fixture.await_healthy();
}

fn disk_full(fixture: &mut Fixture) {
    let file = fixture.cluster.node(3).join("node.toml");
    let roomy = fs::read_to_string(&file).unwrap();
    append(&file, &format!("[store]\ndisk_free_bytes_min = {}\n", i64::MAX));
    fixture.cluster.kill9(3);
    fixture.cluster.restart(3);
    let found = fixture.find(Check::Refuses, Some("node-3"), &[]);
    assert!(found.severity == "critical" && found.what.contains(" free, "), "{found:?}");
    fixture.run(&found.command);
    let hints = fixture.find_by(Check::Hints, Some("node-3"), &["hints-age=1s"], |fixture| {
        _ = fixture.run("put hinted x --update");
    });
    fixture.follow(&hints, "node-3");
    fixture.fix(
        |fixture| fixture.report("hint list")["hints"] == 0 && fixture.holders("hinted").len() == 3,
        |fixture| {
            fs::write(&file, roomy).unwrap();
            fixture.cluster.kill9(3);
            fixture.cluster.restart(3);
        },
    );
    fixture.await_cleared(Check::Refuses, None, &[]);
}

fn crashes(fixture: &mut Fixture) {
    for _ in 0..3 {
        fixture.await_healthy();
        fixture.cluster.kill9(2);
        fixture.cluster.restart(2);
    }
    let found = fixture.find_as("warning", Check::Restarts, Some("node-2"), &[]);
    assert!(found.what.starts_with("node-2 has crashed"), "{found:?}");
}

fn all_are_down(fixture: &mut Fixture) {
    fixture.await_healthy();
    (1..=3).for_each(|n| fixture.cluster.kill9(n));
    let report = fixture.expect(12, "doctor").stderr;
    for words in ["start the nodes in any order", "node-2 at 127.0.0.1:", "last seen at", "node-3/node.toml"]
    {
        assert!(report.contains(words), "{report}");
    }
    fixture.fix(prints("get cart --r 3", "milk"), |fixture| {
        report
            .lines()
            .filter_map(|line| line.trim().strip_prefix("$ "))
            .for_each(|step| fixture.run_step(step));
    });
}

/// Nothing can be staged, so the advice refers to the manual.
fn majority_is_lost(fixture: &mut Fixture) {
    fixture.await_healthy();
    (2..=3).for_each(|n| fixture.cluster.kill9(n));
    (4..=5).for_each(|n| assert_eq!(fixture.cluster.add(None), n));
    let [_, down] = [2, 3].map(|n| fixture.find_down(n));
    assert!(down.advice.ends_with("in dynamo-troubleshooting(7)"), "{down:?}");
    fixture.until("node list", ".items | length == 5");
    let manual = include_str!("../../../../shared/docs/guides/troubleshooting.md");
    let lines: Vec<&str> = manual.lines().filter(|line| line.contains("lost.json")).collect();
    fixture.fix(prints("get cart --r 3 --strict", "milk"), |fixture| {
        fixture.shell(&format!("{} --confirm dev", lines.join(" && ")));
    });
    fixture.await_operations();
    fixture.expect(0, "bucket set recovered --create");
}
