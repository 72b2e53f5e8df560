//! Invalid ring changes are rejected with a reason, and never partly staged.

use std::fs;

use dynamo_types::error::Failure;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

use crate::fixture::Fixture;

/// The documented exit codes of `dynamo-ctl`.
const USAGE: i32 = 2;
const NOT_FOUND: i32 = 4;
const CONFLICT: i32 = 5;
const REFUSED: i32 = 9;

/// A command, its exit code and a substring of its error.
type Refusal<'a> = (&'a [&'a str], i32, &'a str);

/// Covers invalid node commands with one waiting node, and with another that has a member's name.
#[test]
fn invalid_node_changes_are_rejected_and_not_staged() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let four = fixture.add(None);
    fixture.assert_rejected(&[
        (&["join", "node-1", "--weight", "2"], CONFLICT, "node-1 is already a member"),
        (&["join", "node-4", "node-1", "--weight", "2"], CONFLICT, "node-1 is already a member"),
        (&["join", "node-9"], NOT_FOUND, "node `node-9` not found"),
        (&["join", "node-4", "--zone", "nowhere"], REFUSED, "no member is in zone nowhere"),
        (&["join", "node-4", "--weight", "0"], USAGE, "0 is not in 1.."),
        (&["join", "node-4", "--weight", "-1"], USAGE, "-1 is not in 1.."),
        (&["leave", "node-9"], NOT_FOUND, "node `node-9` not found"),
        (&["leave", "node-4"], CONFLICT, "node-4"),
        (&["leave", "node-1", "node-2"], REFUSED, "there would be 1 member left"),
        (&["weight", "node-1", "0"], USAGE, "0 is not in 1.."),
        (&["weight", "node-1", "1"], CONFLICT, "already has weight 1"),
        (&["weight", "node-9", "2"], NOT_FOUND, "node `node-9` not found"),
        (&["zone", "node-1", "nowhere"], NOT_FOUND, "unknown zone `nowhere`"),
        (&["replace", "node-1", "--by", "node-4", "--confirm=node-1"], REFUSED, "node-1 is up"),
        (&["remove", "node-1", "--confirm=node-1"], REFUSED, "node-1 is up"),
    ]);
    let reported = |change| fixture.ask(&Command::stage(vec![change], None)).unwrap_err();
    let name = || Fixture::name(1).parse().unwrap();
    for failure in [
        reported(Change::Weight { node: name(), weight: 0 }),
        reported(Change::Zone { node: name(), zone: "nowhere".parse().unwrap(), is_new: false }),
    ] {
        assert!(matches!(failure, Failure::NotStaged { is_conflict: false, .. }), "{failure:?}");
    }

    // The waiting node dies before it joins.
    fixture.cluster.kill9(four);
    fixture.await_view("node-4 is forgotten", |view| {
        view.nodes.iter().all(|node| node.name.as_str() != "node-4")
    });
    fixture.assert_rejected(&[(&["join", "node-4"], NOT_FOUND, "node `node-4` not found")]);

    fixture.cluster.add_as("node-1", None);
    fixture.await_view("another node-1 waits", |view| {
        view.nodes.iter().any(|node| node.name.as_str() == "node-1" && node.status == Status::Waiting)
    });
    fixture.assert_rejected(&[(
        &["join", "node-1"],
        CONFLICT,
        "the name node-1 is already used by a member",
    )]);
}

/// Staging may leave fewer than N members, since joins can follow. Only the commit is rejected.
#[test]
fn commit_that_leaves_fewer_than_n_members_is_rejected() {
    let fixture = Fixture::of(&["--partitions", "64"]);
    let dataset = fixture.write("before", 60);
    fixture.ctl_ok(&["node", "leave", "node-3"]);
    let refused = fixture.ctl(&["plan", "commit", "--yes"]);
    assert!(
        refused.code == REFUSED && refused.stderr.contains("would remain for replication factor 3"),
        "{refused:?}"
    );
    let view = fixture.view().unwrap();
    assert!(view.staged.len() == 1 && view.operations.is_empty(), "{view:#?}");
    fixture.ctl_ok(&["plan", "clear"]);
    assert_eq!(fixture.view().unwrap().staged, []);
    fixture.read_back(&dataset);
}

/// A plan is valid for one state of one cluster, whether it is committed by id or applied from a file.
#[test]
fn stale_or_foreign_plan_is_rejected() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    fixture.add(None);
    fixture.ctl_ok(&["node", "weight", "node-1", "2"]);
    fixture.ctl_ok(&["plan", "export", "plan.json"]);
    let [file, foreign] = ["plan.json", "foreign.json"].map(|name| fixture.home().join(name));
    let text = fs::read_to_string(&file).unwrap();
    let read: serde_json::Value = serde_json::from_str(&text).unwrap();
    let cluster = fixture.view().unwrap().cluster.to_string();
    assert!(text.contains(&cluster), "{text}");
    fs::write(&foreign, text.replace(&cluster, &"0".repeat(cluster.len()))).unwrap();

    fixture.ctl_ok(&["node", "weight", "node-2", "3"]);
    let stale = fixture.ctl(&["plan", "commit", read["plan"].as_str().unwrap(), "--yes"]);
    assert!(stale.code == CONFLICT && stale.stderr.contains("another plan"), "{stale:?}");
    fixture.ctl_ok(&["plan", "clear"]);
    let other = fixture.ctl(&["plan", "apply", "foreign.json"]);
    assert!(other.code == REFUSED && other.stderr.contains("another cluster"), "{other:?}");
    fixture.apply_change(&["join", "node-4"]);
    let stale = fixture.ctl(&["plan", "apply", "plan.json"]);
    assert!(stale.code == CONFLICT && stale.stderr.contains("stale"), "the ring is another: {stale:?}");
    assert_eq!(fixture.view().unwrap().staged, []);
}

impl Fixture {
    fn assert_rejected(&self, refusals: &[Refusal<'_>]) {
        for (words, code, part) in refusals {
            let response = self.ctl(&[&["node"], *words].concat());
            assert!(response.code == *code && response.stderr.contains(part), "{words:?}: {response:?}");
            let staged = self.view().unwrap().staged;
            assert!(staged.is_empty(), "{words:?} has staged {staged:?}");
        }
    }
}
