//! Input that could be misread: truncated or ambiguous lists, remote paths and an implicit bucket.

use std::fs;

use dynamo_testkit::Lab;
use serde_json::json;

use super::restore_settings::{ONE_NODE, import, run};
use super::shell::ctl;

#[test]
fn a_list_deletes_no_other_key_silently() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    import(
        &lab,
        "default",
        ["key", "user", "42", "user:1", "tmp:1", "tmp:2"].map(|key| json!({ "key": key, "value": "v" })),
    );
    let delete = |list: &str| lab.ctl_with_stdin(&["delete", "--from", "-", "--yes"], list.as_bytes());
    for list in ["[\"user\",\"42\"]\n", "key\n\"user:1", "api|key\nid|42\n", "user\r42\n"] {
        delete(list).expect_code(2);
    }
    for format in ["", "--format csv"] {
        ctl(
            &lab,
            2,
            &format!("keys --prefix tmp: -o csv --no-headers | dynamo-ctl delete --from - --yes {format}"),
        );
    }
    for format in ["json", "jsonl", "csv"] {
        let dry = ctl(&lab, 0, &format!("bucket largest -o {format} | dynamo-ctl delete --from - -n"));
        assert_eq!(dry.text(), "would delete 6 keys from bucket default\n", "{format}");
        ctl(&lab, 0, &format!("slowlog -o {format} | dynamo-ctl delete --from - -n --if-exists"));
    }
    let warning = delete("tmp:1\nuser:1").expect_code(0).stderr;
    assert!(warning.contains("last key `user:1` may be truncated"), "{warning}");
    assert!(!delete("tmp:2\n").expect_code(0).stderr.contains("truncated"));
    assert_eq!(ctl(&lab, 0, "keys --sort-by key").text(), "42\nkey\nuser\n");
}

#[test]
fn keys_leaves_whole_lines_in_a_file_that_fills_up() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    import(&lab, "default", (0..100).map(|key| json!({ "key": format!("{key:0100}"), "value": "v" })));
    for (format, end) in [("", b'\n'), ("-0", 0), ("-o csv", b'\n'), ("-o jsonl", b'\n')] {
        let failed = lab.bash(&format!("ulimit -f 7; dynamo-ctl keys {format} > list || exit 1"));
        assert_eq!(fs::read(lab.path().join("list")).unwrap().last(), Some(&end), "{format}");
        assert!(failed.expect_code(1).stderr.contains("cannot write the output"));
    }
}

#[test]
fn remote_paths_are_refused() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    for line in [
        "backup create gs://made-up.invalid/path",
        "export --to s3://made-up.invalid/path",
        "backup create ada@host.invalid:/path",
        "backup create host.invalid:backups",
        r"backup create '\\host.invalid\share'",
        "backup list sftp://ada:secret@host.invalid/path",
        "backup verify host.invalid:backups",
        "backup prune host.invalid:backups --keep-last 1 --yes",
        "backup cat host.invalid:backups",
        "restore host.invalid:backups",
        "export --to ada@host.invalid:dump",
        "import https://host.invalid/dump",
        "cert init --dir host.invalid:/ca",
    ] {
        let error = ctl(&lab, 2, line).stderr;
        assert!(error.contains("remote locations") && !error.contains("secret"), "{line}: {error}");
    }
    assert!(!lab.path().join("s3:").exists());
    run(&lab, &["backup create ./s3://made-up.invalid", "export --to cart:42.jsonl"]);
}

#[test]
fn conflicts_in_other_buckets_are_not_hidden() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    run(&lab, &["bucket set carts", "put -b carts cart:7 a", "put -b carts cart:7 b"]);
    assert!(ctl(&lab, 0, "conflict list").text().contains("cart:7"));
    assert!(ctl(&lab, 0, "conflict list -b default").text().starts_with("no conflicts in bucket default"));
    for line in ["show cart:7", "show carts/cart:7", "diff cart:7"] {
        let hint = ctl(&lab, 4, &format!("conflict {line}")).stderr;
        assert!(hint.contains("has siblings in carts") && hint.contains("--bucket carts"), "{hint}");
    }
    assert!(!ctl(&lab, 4, "conflict show cart").stderr.contains("hint"));
    assert_eq!(ctl(&lab, 0, "conflict list --jq '.other_buckets[]'").text(), "carts\n");
    // A script that resolves what is listed must not reach further buckets.
    for format in ["name", "json", "jsonl", "csv"] {
        let listed = ctl(&lab, 0, &format!("conflict list -o {format}"));
        assert!(!listed.text().contains("cart:7"));
        assert!(listed.stderr.contains("bucket carts has conflicts"), "{}", listed.stderr);
    }
}

#[test]
fn line_ends_and_blank_lines_do_not_become_members() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    run(&lab, &["bucket set default --conflicts lww"]);
    for (write, read) in
        [(["set", "add", "s", "-"], "set members s"), (["map", "set", "m", "-"], "map list m")]
    {
        lab.ctl_with_stdin(&write, b"a\t1\rb\t2\r").expect_code(0);
        for unclear in ["c\t3\n \t \n", "c\t3\nd\t4\re\t5\n"] {
            assert!(lab.ctl_with_stdin(&write, unclear.as_bytes()).expect_code(2).stderr.contains("line 2"));
        }
        assert_eq!(ctl(&lab, 0, read).text(), "a\t1\nb\t2\n");
    }
}
