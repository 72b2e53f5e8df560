//! Findings during a ring change with a node down, and after a member's certificate is revoked.

use std::fs;

use dynamo_ops::findings::Check;
use dynamo_testkit::disk::copy_dir;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::succeeds;
use super::commands::HOST;
use super::fixture::{Finding, Fixture, WAIT_TIMEOUT, append};

/// Runs anti-entropy often enough that the test can wait for three rounds.
const FREQUENT_REPAIR: &str = "[core]\nrepair_interval_ms = 1000\n";

pub(crate) const TRIGGERS: &[Check] = &[
    Check::Staged,
    Check::Operation,
    Check::Refill,
    Check::ComparisonOverdue,
    Check::CutOff,
    Check::Down,
    Check::EmptyMember,
    Check::NotAdmitted,
    Check::OldState,
    Check::Paused,
    Check::Stalled,
    Check::StalledTransfer,
];

pub(crate) const FIXES: Fixes = &[
    (Check::NotAdmitted, &["node join", "plan commit"]),
    (Check::Staged, &["plan commit", "plan clear"]),
    (Check::Paused, &["transfer resume"]),
    (Check::CutOff, &["cert issue", HOST]),
];

#[test]
#[ignore = "long suite"]
fn findings_during_ring_change_and_revocation() {
    let mut fixture = Fixture::new("16", FREQUENT_REPAIR);
    // With W=1, a new owner must sync with every old owner.
    fixture.expect(0, "bucket set fast --create --r 3 --w 1");
    fixture.expect(0, "bench --prefix move: --keys 30 --value-size 4KiB --count 1 --warm-up 0s --reads 0");
    pending_node(&mut fixture);
    paused(&mut fixture);
    let revoked = revoked_member(&mut fixture);
    empty(&mut fixture, &revoked);
    let refill = fixture.find(Check::Refill, Some("node-4"), &[]);
    assert!(refill.what.contains("restarted with an empty store"), "{refill:?}");
    fixture.end(TRIGGERS, FIXES);
}

fn pending_node(fixture: &mut Fixture) {
    assert_eq!(fixture.cluster.add(None), 4);
    // The first page of every partition would pass the transfer limit at once, and leave nothing to stall.
    fixture.cluster.kill9(4);
    append(&fixture.cluster.node(4).join("node.toml"), "[core]\nfills_at_once = 1\n");
    fixture.cluster.restart(4);
    let found = fixture.find(Check::NotAdmitted, Some("node-4"), &[]);
    assert_eq!((found.severity.as_str(), found.command.as_str()), ("note", "node join node-4"));
    fixture.expect(0, "node join node-4 --weight 100");
    let staged = fixture.find(Check::Staged, None, &[]);
    fixture.fix(succeeds("node join node-4 --dry-run"), |fixture| {
        _ = fixture.run_quoted(&[&staged], "plan clear");
    });
    fixture.fix(
        |fixture| (0..10).any(|n| fixture.holders(&format!("move:{n}")).contains(&"node-4".into())),
        |fixture| {
            fixture.run_steps(&found);
            fixture.expect(0, "transfer pause");
            fixture.run_quoted(&[&found, &staged], "plan commit --yes");
            fixture.await_cleared(Check::NotAdmitted, None, &[]);
            stalls(fixture);
        },
    );
}

/// An old owner fails before the new owner has synced with it.
fn stalls(fixture: &mut Fixture) {
    let paused = fixture.find(Check::Paused, None, &[]);
    assert!(paused.severity == "warning" && paused.shows("handed off"), "{paused:?}");
    fixture.expect(0, "transfer limit --rate-bytes 1KiB");
    assert!(fixture.expect(10, "doctor --only paused --fix").stderr.contains("pass --yes to approve"));
    assert!(fixture.expect(0, "doctor --only paused --fix --yes").stderr.contains("fixed\n"));
    fixture.find(Check::Operation, None, &[]);
    let is_filling = [
        "transfer",
        "list",
        "--until",
        "any(.items[]; .stage == \"filling\")",
        "--watch=100ms",
        "--timeout",
        WAIT_TIMEOUT,
    ];
    fixture.ctl(&is_filling).expect_code(0);
    fixture.cluster.kill9(3);
    fixture.find_as("critical", Check::Down, Some("node-3"), &[]);
    fixture.expect(0, "transfer limit --rate-bytes none");
    let transfer = fixture.find(Check::StalledTransfer, None, &[]);
    assert!(transfer.shows("it waits for node-3"), "{transfer:?}");
    let listed = fixture.run(&transfer.command);
    assert!(listed.text().contains("node-4"), "{listed:?}");
    let stalled = fixture.find(Check::Stalled, None, &[]);
    let is_shown = || fixture.run(&stalled.command).text().contains("stalled: ");
    assert!(await_until(TIMEOUT, is_shown));
    fixture.cluster.restart(3);
    fixture.await_cleared(Check::StalledTransfer, None, &[]);
    fixture.await_cleared(Check::Stalled, None, &[]);
    fixture.expect(0, &format!("op wait --progress none --timeout {WAIT_TIMEOUT}"));
    fixture.await_healthy();
}

/// Makes node-4 an owner of every key.
fn paused(fixture: &mut Fixture) {
    fixture.expect(0, "transfer pause");
    fixture.expect(0, "node weight node-4 2");
    fixture.lab.commit_plan(&[]);
    let found = fixture.find(Check::Paused, None, &[]);
    let has_moved = |fixture: &Fixture| fixture.report("status")["items"][3]["records"] == 30;
    fixture.fix(has_moved, |fixture| fixture.run_steps(&found));
    fixture.await_operations();
    fixture.await_healthy();
}

/// Revokes a member's certificate while it is down. Its peers reject it without a reason, but `doctor` gives
/// one.
fn revoked_member(fixture: &mut Fixture) -> Finding {
    // With the CA outside the dev cluster, the advice is that for a workstation.
    copy_dir(&fixture.authority(), &fixture.lab.path().join("authority"));
    let certificate = fixture.cluster.node(4).join("node-4.pem");
    let serial = fixture.json(0, &format!("cert inspect {}", certificate.display()))["serial"]
        .as_str()
        .unwrap()
        .to_owned();
    fixture.cluster.freeze(4);
    fixture.find_as("critical", Check::Down, Some("node-4"), &[]);
    fixture.expect(0, &format!("cert revoke --serial {serial} --confirm={serial} --timeout 5s"));
    // The revocation may already be in flight to the node, but this change cannot reach it.
    fixture.expect(0, "bucket set later --create --timeout 5s");
    fixture.cluster.thaw(4);
    let old = fixture.find(Check::OldState, Some("node-4"), &[]);
    assert!(old.severity == "warning" && old.what.contains("cluster metadata version"), "{old:?}");
    let cut_off = fixture.find(Check::CutOff, Some("node-4"), &[]);
    assert!(
        cut_off.severity == "critical" && cut_off.shows(&format!("{serial} was revoked on ")),
        "{cut_off:?}"
    );
    let id = fixture.expect(0, &format!("cert inspect {} --jq .node", certificate.display()));
    assert_eq!(
        cut_off.command,
        format!(
            "cert issue --dir authority --role node --name node-4 --node-id {} --out node-4",
            id.text().trim()
        )
    );
    fixture.await_cleared(Check::CutOff, Some("node-1"), &[]);
    let overdue = fixture.find(Check::ComparisonOverdue, None, &[]);
    assert!(overdue.what.contains("node-4") && overdue.shows("the repair interval is 1s"), "{overdue:?}");
    let compared = fixture.run(&format!("{} --progress none --timeout {WAIT_TIMEOUT}", overdue.command));
    assert!(compared.code == 3 || compared.stderr.contains("node-4"), "{compared:?}");
    cut_off
}

/// The revoked member loses its data, gets a new certificate and is rebuilt.
fn empty(fixture: &mut Fixture, revoked: &Finding) {
    fixture.cluster.kill9(4);
    fs::remove_dir_all(fixture.cluster.node(4).join("data")).unwrap();
    fixture.cluster.restart(4);
    let found = fixture.find(Check::EmptyMember, Some("node-4"), &[]);
    assert!(found.severity == "critical" && found.shows("no cluster metadata"), "{found:?}");
    fixture.run(&found.command);
    fixture.fix(succeeds("get move:0 --r 3 --strict"), |fixture| {
        fixture.run_steps(revoked);
        fixture.cluster.reload(4);
    });
    let has_rejoined = await_until(TIMEOUT, || fixture.run("doctor --only empty-member").code == 0);
    assert!(has_rejoined, "{}", fixture.cluster.log(4));
    for code in [Check::EmptyMember, Check::OldState, Check::CutOff, Check::ComparisonOverdue, Check::Down] {
        fixture.await_cleared(code, None, &[]);
    }
    fixture.await_healthy();
}
