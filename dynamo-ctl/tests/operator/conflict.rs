//! Finding, showing and resolving siblings on a real cluster, including the paper's shopping cart example.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, ChildStdout, Stdio};

use dynamo_testkit::{Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

pub(super) fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

pub(super) fn json(lab: &Lab, line: &[&str]) -> Value {
    let output = expect(lab, 0, &[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

/// Creates siblings by writing each value without a context.
pub(super) fn diverge(lab: &Lab, key: &str, values: &[&str]) {
    for value in values {
        expect(lab, 0, &["put", key, value]);
    }
}

/// Writes an executable shell script and returns its path.
fn script(lab: &Lab, name: &str, text: &str) -> String {
    let path = lab.path().join(name);
    fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn union_resurrects_removed_items_and_warns_about_tombstones() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    // Two clients read milk and eggs. One removes the eggs, and the other adds bread.
    expect(&lab, 0, &["put", "cart", r#"["milk","eggs"]"#]);
    expect(&lab, 0, &["get", "cart", "--context-out", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["milk"]"#, "--context-in", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["milk","eggs","bread"]"#, "--context-in", "seen"]);
    let diff = expect(&lab, 0, &["conflict", "diff", "cart"]);
    assert!(diff.text().contains("\"eggs\"") && diff.text().contains("as json: 2 differences"), "{diff:?}");
    expect(&lab, 0, &["conflict", "resolve", "cart", "--union"]);
    assert_eq!(
        expect(&lab, 0, &["get", "cart"]).text(),
        r#"["milk","eggs","bread"]"#,
        "what one side had taken out is back: the paper's anomaly (Dynamo 4.4)"
    );

    // Now delete the whole cart. The tombstone lets the tool warn about the anomaly.
    expect(&lab, 0, &["get", "cart", "--context-out", "seen"]);
    expect(&lab, 0, &["delete", "cart", "--context-in", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["jam"]"#, "--context-in", "seen"]);
    let shown = json(&lab, &["conflict", "list"]);
    assert_eq!((&shown["items"][0]["siblings"], &shown["items"][0]["deletions"]), (&2.into(), &1.into()));
    let resolved = expect(&lab, 0, &["conflict", "resolve", "cart", "--union"]);
    assert!(
        resolved.stderr.contains("is a tombstone and was ignored: deleted data reappears"),
        "{resolved:?}"
    );
    assert_eq!(expect(&lab, 0, &["get", "cart"]).text(), r#"["jam"]"#);
}

#[test]
fn concurrent_write_survives_a_resolve() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "cart", &["milk", "eggs"]);
    let ctl = lab.bin("dynamo-ctl").display().to_string();
    // The merge command itself makes the concurrent write.
    let racing_command = format!("{ctl} put cart late 2>/dev/null && printf merged");
    let resolved = expect(&lab, 5, &["conflict", "resolve", "cart", "--with", &racing_command]);
    assert!(
        resolved.stderr.contains("`cart` still has 2 siblings because of a concurrent write"),
        "{resolved:?}"
    );
    let all = expect(&lab, 0, &["get", "cart", "--all"]);
    assert_eq!(all.text().lines().collect::<BTreeSet<_>>(), BTreeSet::from(["late", "merged"]));
    expect(&lab, 0, &["conflict", "resolve", "cart", "--newest"]);
    let again = expect(&lab, 0, &["conflict", "resolve", "cart", "--newest"]);
    assert!(again.stderr.contains("has no conflict; nothing to do"), "{again:?}");

    diverge(&lab, "cart", &["more"]);
    let failed = expect(&lab, 9, &["conflict", "resolve", "cart", "--with", "echo x; exit 3"]);
    assert!(failed.stderr.contains("the command failed; nothing was written"), "{failed:?}");
    expect(&lab, 9, &["conflict", "resolve", "cart", "--union"]);
    assert_eq!(json(&lab, &["conflict", "show", "cart"])["siblings"], 2, "it is as it was");
    expect(&lab, 0, &["conflict", "resolve", "cart", "--delete"]);
    expect(&lab, 4, &["get", "cart"]);
}

#[test]
fn editor_resolves_or_writes_nothing() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "cart", &["milk", "eggs"]);
    let edit = |editor: &str| {
        let ctl = lab.bin("dynamo-ctl").display().to_string();
        lab.shell(&format!("EDITOR='{editor}' {ctl} conflict resolve cart --edit"))
    };
    for (editor, expected) in [
        ("true", "the file was not modified; nothing was written"),
        ("false", "the editor `false` failed"),
        ("truncate -s 0", "the file is empty; nothing was written"),
        ("sed -i s/milk/cream/", "is still a conflict marker; nothing was written"),
    ] {
        let left = edit(editor);
        assert_eq!(left.code, 9, "{editor}: {left:?}");
        assert!(left.stderr.contains(expected), "{editor}: {left:?}");
    }
    assert_eq!(json(&lab, &["conflict", "show", "cart"])["siblings"], 2);
    let done = edit(&script(&lab, "editor", "sed -i '/^[#<=>]/d' \"$1\""));
    assert_eq!(done.code, 0, "{done:?}");
    let merged = expect(&lab, 0, &["get", "cart"]);
    assert_eq!(merged.text().lines().collect::<BTreeSet<_>>(), BTreeSet::from(["eggs", "milk"]));
    assert!(!merged.text().ends_with('\n'), "neither sibling had a line end there");
}

#[test]
fn resolves_keys_from_a_pipe() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    for number in 0..12 {
        diverge(&lab, &format!("cart:{number}"), &["[1]", "[2]"]);
    }
    diverge(&lab, "cart:x", &["no json", "[3]"]);
    let ctl = lab.bin("dynamo-ctl").display().to_string();
    let piped = |list: &str, resolve: &str| {
        lab.shell(&format!("{ctl} conflict list {list} | {ctl} conflict resolve --from - {resolve}"))
    };
    let unconfirmed = piped("-o name", "--union");
    assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
    let partly = piped("--all-buckets -o jsonl", "--format jsonl --union --yes -o jsonl");
    assert_eq!(partly.code, 3, "{partly:?}");
    let outcomes = partly.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let failed: Vec<Value> = outcomes.filter(|line| line["outcome"] != "resolved").collect();
    assert_eq!(partly.text().lines().count(), 13);
    assert_eq!((failed.len(), &failed[0]["key"]["utf8"]), (1, &"cart:x".into()), "{failed:?}");
    assert_eq!(expect(&lab, 0, &["get", "cart:7"]).text(), "[1,2]");
    let rest = piped("--key-encoding base64 -o name -0", "--newest --yes -0 --key-encoding base64");
    assert_eq!(rest.code, 0, "{rest:?}");
    assert_eq!(expect(&lab, 0, &["get", "cart:x"]).text(), "[3]");
}

/// A running `conflict watch`.
struct Watch {
    child: Child,
    lines: BufReader<ChildStdout>,
}

impl Watch {
    fn begin(lab: &Lab, arguments: &[&str]) -> Self {
        let mut command = lab.command("dynamo-ctl");
        command.args(["conflict", "watch", "--interval", "50ms"]).args(arguments);
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap());
        Self { child, lines }
    }

    /// The next event and its key.
    fn next(&mut self) -> (String, String) {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        let event: Value = serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"));
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        (text(&event["event"]), text(&event["key"]["utf8"]))
    }
}

#[test]
fn conflict_watch_reports_new_and_resolved_conflicts() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "old", &["a", "b"]);
    let event = |what: &str, key: &str| (what.to_owned(), key.to_owned());
    let mut watch = Watch::begin(&lab, &["--existing", "--resolved"]);
    assert_eq!(watch.next(), event("existing", "old"));
    diverge(&lab, "new", &["a", "b"]);
    assert_eq!(watch.next(), event("arisen", "new"));
    diverge(&lab, "new", &["c"]);
    assert_eq!(watch.next(), event("changed", "new"));
    expect(&lab, 0, &["conflict", "resolve", "new", "--newest"]);
    let mut next = watch.next();
    // A lagging replica can cause `changed` events before `resolved`.
    while next.0 == "changed" {
        next = watch.next();
    }
    assert_eq!(next, event("resolved", "new"));
    // Closing the pipe ends the command successfully, even without further events.
    drop(watch.lines);
    let mut ended = None;
    await_until(TIMEOUT, || {
        ended = watch.child.try_wait().unwrap();
        ended.is_some()
    });
    assert_eq!(ended.and_then(|status| status.code()), Some(0));

    let mut watch = Watch::begin(&lab, &["--existing"]);
    assert_eq!(watch.next(), event("existing", "old"));
    lab.shell(&format!("kill -INT {}", watch.child.id())).expect_code(0);
    assert_eq!(watch.child.wait().unwrap().code(), Some(130));
}
