//! A cluster grows from one replica to three, and a later change of the replication factor is cancelled.

use dynamo_ops::findings::Check;

use super::Fixes;
use super::advice::succeeds;
use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[Check::ReplicationFactor, Check::MixedReplication];

pub(crate) const FIXES: Fixes = &[
    (Check::ReplicationFactor, &["node join", "cluster set", "plan commit"]),
    (Check::Stalled, &["op cancel"]),
    (Check::MixedReplication, &["plan commit"]),
];

/// Enough to reach every partition.
const KEYS: usize = 24;

#[test]
#[ignore = "long suite"]
fn advice_gives_every_key_three_copies() {
    let mut fixture = Fixture::of(&["--nodes", "1", "--partitions", "8"]);
    fixture.expect(0, &format!("bench --prefix key: --keys {KEYS} --count 1 --warm-up 0s"));
    too_few_nodes(&mut fixture);
    cancelled(&mut fixture);
    enough_nodes(&mut fixture);
    fixture.end(TRIGGERS, FIXES);
}

fn has_three_copies(fixture: &Fixture) -> bool {
    (0..KEYS).all(|n| fixture.holders(&format!("key:{n}")).len() == 3)
}

/// One replica fails no check until the cluster grows.
fn too_few_nodes(fixture: &mut Fixture) {
    assert!(
        fixture.expect(0, "doctor --only replication-factor").text().contains("the replication factor is 1")
    );
    fixture.expect(0, "health");
    fixture.cluster.add(None);
    fixture.cluster.add(None);
    fixture.until("node list", ".items | length == 3");
    fixture.expect(0, "node join node-2");
    fixture.lab.commit_plan(&["--wait"]);
    let found = fixture.find_as("warning", Check::ReplicationFactor, None, &[]);
    fixture.fix(has_three_copies, |fixture| {
        fixture.run_quoted(&[&found], "node join node-3");
        fixture.run_quoted(&[&found], "cluster set --replicas 3");
        fixture.commit(&[&found]);
    });
}

/// With node-3 down, the partitions that drop it finish, and cannot move back. The others stall and reject writes.
fn cancelled(fixture: &mut Fixture) {
    fixture.await_healthy();
    fixture.cluster.kill9(3);
    fixture.find_as("critical", Check::Down, Some("node-3"), &[]);
    fixture.expect(0, "cluster set --replicas 2");
    fixture.lab.commit_plan(&["--force"]);
    fixture.until("op list", ".items[0] | .handed_over + .settled > 0");
    let stalled = fixture.find(Check::Stalled, None, &[]);
    let writes =
        |fixture: &Fixture| (0..KEYS).all(|n| succeeds(&format!("put key:{n} x --update --strict"))(fixture));
    fixture.fix(writes, |fixture| {
        fixture.run_quoted(&[&stalled], &stalled.command.replace("op show", "op cancel"));
    });
    let mixed = fixture.find(Check::MixedReplication, None, &[]);
    fixture.cluster.restart(3);
    fixture.await_cleared(Check::Down, None, &[]);
    fixture.fix(has_three_copies, |fixture| {
        fixture.run_steps(&mixed);
        fixture.commit(&[&mixed]);
    });
}

fn enough_nodes(fixture: &mut Fixture) {
    fixture.expect(0, "cluster set --replicas 2");
    fixture.lab.commit_plan(&["--wait"]);
    let found = fixture.find(Check::ReplicationFactor, None, &[]);
    fixture.fix(has_three_copies, |fixture| {
        fixture.run_steps(&found);
        fixture.commit(&[&found]);
    });
}
