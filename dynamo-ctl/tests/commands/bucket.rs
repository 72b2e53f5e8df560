//! The lifecycle of buckets, and request tracing, on a real cluster.

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(lab: &Lab, code: i32, line: &[&str]) -> Value {
    let output = expect(lab, code, &[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

#[test]
fn bucket_is_created_used_changed_and_deleted() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    let dry = expect(&lab, 0, &["bucket", "set", "carts", "--w", "3", "--dry-run"]);
    assert!(dry.text().starts_with("would create:\nbucket carts\n"), "{dry:?}");
    expect(&lab, 4, &["bucket", "show", "carts"]);
    let made = json(&lab, 0, &["bucket", "set", "carts", "--w", "3", "--value-max", "16", "--create"]);
    let id = made["after"]["id"].as_str().unwrap().to_owned();
    assert_eq!((&made["created"], &made["after"]["w_from"]), (&true.into(), &"bucket".into()));
    assert_eq!(expect(&lab, 0, &["bucket", "list", "-o", "name"]).text(), "carts\ndefault\n");

    // The bucket is usable immediately, through any node.
    expect(&lab, 0, &["put", "-b", "carts", "cart:1", "milk"]);
    assert_eq!(expect(&lab, 0, &["get", "-b", "carts", "cart:1"]).text(), "milk");
    let traced = json(&lab, 0, &["trace", "-b", "carts", "cart:1", "--put", "eggs", "--update"]);
    assert_eq!(traced["needed"], 3, "the bucket's own W: {traced}");
    let long = expect(&lab, 2, &["put", "-b", "carts", "cart:2", "more than sixteen bytes"]);
    assert!(long.stderr.contains("16"), "{long:?}");

    let loose = expect(&lab, 0, &["bucket", "set", "carts", "--w", "1", "--r", "1", "--no-create"]);
    assert!(loose.stderr.contains("R=1 + W=1 <= N=3: a read may miss an acknowledged write"), "{loose:?}");
    assert!(loose.text().contains("\nw             3 -> 1    bucket\n"), "{loose:?}");
    let shown = json(&lab, 0, &["bucket", "show", "carts"]);
    assert_eq!((&shown["id"], &shown["overlaps"]), (&id.as_str().into(), &false.into()));
    let back = json(&lab, 0, &["bucket", "set", "carts", "--w", "default", "--r", "default"]);
    assert_eq!((&back["after"]["w"], &back["after"]["w_from"]), (&2.into(), &"cluster".into()));

    let unconfirmed = expect(&lab, 2, &["bucket", "delete", "carts"]);
    assert!(
        unconfirmed.stderr.contains("delete bucket carts, which contains 1 key; it cannot be undone"),
        "{unconfirmed:?}"
    );
    expect(&lab, 9, &["bucket", "delete", "default", "--confirm=default"]);
    let deleted = json(&lab, 0, &["bucket", "delete", "carts", "--confirm=carts"]);
    assert_eq!((&deleted["id"], &deleted["keys_at_least"]), (&id.as_str().into(), &1.into()));
    for line in
        [&["get", "-b", "carts", "cart:1"][..], &["keys", "-b", "carts"], &["trace", "-b", "carts", "cart:1"]]
    {
        let gone = expect(&lab, 4, line);
        assert!(gone.stderr.starts_with("error: bucket `carts` does not exist\n"), "{line:?}: {gone:?}");
    }
    // Reusing the name creates a new, empty bucket.
    let fresh = json(&lab, 0, &["bucket", "set", "carts"]);
    assert_ne!(fresh["after"]["id"], *id);
    expect(&lab, 4, &["get", "-b", "carts", "cart:1"]);
    assert_eq!(expect(&lab, 0, &["keys", "-b", "carts"]).text(), "");
}

#[test]
fn lww_keeps_one_value_and_ttl_expires_values() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    expect(&lab, 0, &["put", "old", "before"]);
    let lww = expect(&lab, 0, &["bucket", "set", "default", "--conflicts", "lww"]);
    assert!(lww.stderr.contains("applies to new writes only"), "{lww:?}");
    expect(&lab, 0, &["put", "key", "first"]);
    let second = expect(&lab, 0, &["put", "key", "second"]);
    assert_eq!(second.stderr, "", "no sibling was made");
    assert_eq!(expect(&lab, 0, &["get", "key"]).text(), "second");
    expect(&lab, 0, &["bucket", "set", "brief", "--ttl", "1ms"]);
    expect(&lab, 0, &["put", "-b", "brief", "key", "gone"]);
    expect(&lab, 0, &["put", "-b", "brief", "other", "stays", "--ttl", "1h"]);
    expect(&lab, 4, &["get", "-b", "brief", "key"]);
    assert_eq!(expect(&lab, 0, &["get", "-b", "brief", "other"]).text(), "stays");
}

#[test]
fn trace_shows_responding_and_failed_replicas() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let written = json(&lab, 0, &["trace", "cart:42", "--put", "milk", "--w", "3"]);
    let steps = |trace: &Value, step: &str| -> Vec<Value> {
        trace["items"].as_array().unwrap().iter().filter(|event| event["step"] == step).cloned().collect()
    };
    assert_eq!((&written["request"], &written["verdict"]["ok"]), (&"put".into(), &true.into()));
    assert_eq!(steps(&written, "minted")[0]["node"], written["coordinator"], "{written}");
    assert_eq!(
        steps(&written, "stored").iter().filter(|event| event["counts"] == true).count(),
        3,
        "{written}"
    );
    assert_eq!(steps(&written, "quorum")[0]["reached"], 3);

    let read = expect(&lab, 0, &["trace", "cart:42", "--r", "3"]);
    assert!(read.text().contains("found: 1 value, 4B, from 3 replicas; quorum reached in "), "{read:?}");
    assert!(!read.text().contains("milk"), "the value is nobody's business here: {read:?}");
    let nothing = json(&lab, 0, &["trace", "cart:43"]);
    assert_eq!(nothing["verdict"]["found"], false);

    cluster.kill9(3);
    let failed = json(&lab, 6, &["trace", "cart:42", "--r", "3", "--strict"]);
    assert_eq!(failed["verdict"]["ok"], false, "{failed}");
    let absent = steps(&failed, "failed");
    assert!(absent.iter().any(|event| event["node"] == "node-3"), "{failed}");
}
