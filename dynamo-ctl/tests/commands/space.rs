//! Bucket usage, the largest keys, quotas and bulk deletes.

use dynamo_testkit::Lab;
use dynamo_testkit::wait::{TIMEOUT, await_until};
use serde_json::{Value, json};

fn run(lab: &Lab, line: &str) -> Value {
    serde_json::from_slice(
        &lab.shell_in(lab.path(), &format!("dynamo-ctl {line} -o json"), &[]).expect_code(0).stdout,
    )
    .unwrap()
}

/// Writes the keys `k1000`, `k1001`, ... of 10 bytes each.
fn fill(lab: &Lab, bucket: &str, keys: u32) {
    let lines: Vec<_> = (1000..1000 + keys).map(|key| format!("k{key},12345\n")).collect();
    let input = format!("key,value\n{}", lines.concat());
    lab.ctl_with_stdin(&["import", "--bucket", bucket], input.as_bytes()).expect_code(0);
}

#[track_caller]
fn await_usage(lab: &Lab, bucket: &str, keys: u64, bytes: u64) {
    let mut shown = Value::Null;
    let is_exact = await_until(TIMEOUT, || {
        shown = run(lab, &format!("bucket show {bucket}"));
        shown["keys"] == keys && shown["bytes"] == bytes && shown["estimated"] == false
    });
    assert!(is_exact, "{shown}");
}

#[test]
fn each_key_counts_once_with_a_node_down_after_a_crash_and_during_a_move() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "8"]);
    run(&lab, "bucket set carts --w 3");
    fill(&lab, "carts", 1500);
    run(&lab, &format!("put -b carts big {}", "x".repeat(997)));
    run(&lab, "put other value --w 3");
    assert_eq!(run(&lab, "delete -b carts --prefix k10 --yes")["deleted"], 100);
    let check = || {
        await_usage(&lab, "carts", 1401, 15_000);
        let row =
            |key, bytes| json!({ "bucket": "carts", "key": { "utf8": key }, "bytes": bytes, "siblings": 1 });
        assert_eq!(
            run(&lab, "bucket largest --limit 2")["items"],
            json!([row("big", 1000), row("k1100", 10)])
        );
    };
    check();
    assert_eq!(lab.ctl(&["bucket", "largest", "default", "-o", "name"]).text(), "other\n");
    cluster.kill9(1);
    check();
    (2..=4).for_each(|node| cluster.kill9(node));
    (1..=4).for_each(|node| cluster.restart(node));
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--watch=200ms"]).expect_code(0);
    check();

    run(&lab, "node leave node-2");
    lab.ctl(&["plan", "commit", "--yes"]).expect_code(0);
    assert!(await_until(TIMEOUT, || {
        let shown = run(&lab, "bucket show carts");
        assert!(shown["keys"] == 1401 || shown["estimated"] == true, "{shown}");
        lab.ctl(&["op", "list", "--jq", "all(.items[]; .ended)"]).text() == "true\n"
    }));
    lab.ctl(&["op", "wait"]).expect_code(0);
    check();
    run(&lab, "bucket delete carts --confirm carts");
    run(&lab, "bucket set carts");
    await_usage(&lab, "carts", 0, 0);
}

#[test]
fn options_are_audited_and_restored_even_over_quota() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    lab.ctl(&["bucket", "set", "default", "--linearizable"]).expect_code(9);
    run(&lab, "bucket set locks --linearizable");
    fill(&lab, "locks", 20);
    run(&lab, "bucket set locks --quota-bytes 50");
    run(&lab, "bucket set locks --ttl 1h");
    assert!(run(&lab, "audit list").to_string().contains("bucket locks: quota_bytes 50"));
    run(&lab, "backup create saved");
    run(&lab, "restore saved --bucket locks --into copy");
    let copy = run(&lab, "bucket show copy");
    assert_eq!(
        json!(["linearizable", "quota_bytes", "keys", "over_quota"].map(|field| &copy[field])),
        json!([true, 50, 20, true])
    );
    run(&lab, "bucket set copy --quota-bytes none");
    let again = lab.shell_in(lab.path(), "dynamo-ctl restore saved --bucket locks --into copy 2>&1", &[]);
    let advice = "bucket set copy --quota-bytes 50 --quota-keys none";
    assert!(String::from_utf8_lossy(&again.expect_code(0).stdout).contains(advice));
    run(&lab, advice);
    assert_eq!(run(&lab, "delete -b copy --prefix k --yes")["deleted"], 20);
    await_usage(&lab, "copy", 0, 0);
}

#[test]
fn delete_takes_every_output_of_keys_and_changes_nothing_when_in_doubt() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    for key in ["61", "610d", "61ff", "612c2220", "62"] {
        run(&lab, &format!("put --key-encoding hex {key} value"));
    }
    for format in ["", "-0", "-o json", "-o jsonl", "-o csv"] {
        for encoding in ["--key-encoding utf8", "--key-encoding hex"] {
            let dry =
                run(&lab, &format!("keys {format} {encoding} | dynamo-ctl delete --from - -n {encoding}"));
            assert_eq!([&dry["selected"], &dry["deleted"]], [5, 5], "{format} {encoding}");
        }
    }
    for line in [
        "dynamo-ctl delete --prefix '' --yes",
        "dynamo-ctl delete --prefix a",
        "dynamo-ctl delete b --prefix a --yes",
        "printf 'a\\ny\\n' | dynamo-ctl delete --from -",
        "printf 'a\\r\\n' | dynamo-ctl delete --from - --yes",
        "printf '61\\nzz\\n' | dynamo-ctl delete --from - --yes --key-encoding hex",
    ] {
        lab.shell_in(lab.path(), line, &[]).expect_code(2);
    }
    lab.ctl_with_stdin(&["delete", "--from", "-", "--yes"], b"title\nkey,kind\na,key\n").expect_code(4);
    let listed = lab.ctl_with_stdin(&["delete", "--from", "-", "--yes"], b"b\r\nb\r\nc\r\n");
    assert_eq!(listed.text(), "deleted 1 key from bucket default; 1 not found\n");
    assert_eq!(run(&lab, "delete --prefix a --yes")["deleted"], 4);
    await_usage(&lab, "default", 0, 0);
}

#[test]
fn csv_lists_have_plain_keys_and_short_durations_keep_their_milliseconds() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    for key in ["a,b", "a,b", "ff --key-encoding hex", r#"'{"base64":"/w=="}'"#] {
        run(&lab, &format!("put {key} $RANDOM$$"));
    }
    let keys = |command: &str| {
        let line = format!("dynamo-ctl {command} -o csv --columns key --no-headers | LC_ALL=C sort");
        lab.bash(&line).text().lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let expected =
        [r#""a,b""#, r#""{""base64"":""/w==""}""#, r#""{""utf8"":""{\""base64\"":\""/w==\""}""}""#];
    assert_eq!(keys("bucket largest"), expected);
    assert_eq!(keys("conflict list"), expected[..1]);

    let empty = lab.ctl(&["slowlog", "--min", "1h"]).expect_code(0);
    assert!(empty.stderr.contains("the threshold is 100ms"), "{empty:?}");
    run(&lab, "bucket set default --ttl 1500ms");
    for command in ["cluster show", "bucket show default"] {
        assert!(lab.bash(&format!("dynamo-ctl {command}")).text().contains("1500ms"), "{command}");
    }
}
