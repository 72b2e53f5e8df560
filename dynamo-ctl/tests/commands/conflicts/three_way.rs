//! The three-way merge of `conflict resolve`: its questions, `--all`, and the automatic undo.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use dynamo_testkit::{Lab, Output};

use super::{assert_contents, export, one_node};
use crate::shell::ctl;
use crate::terminal::typing;

/// Two clients read the first value, and write the others.
fn diverge(lab: &Lab, key: &str, values: [&str; 3]) {
    let [ancestor, one, other] = values;
    lab.bash(&format!(
        "set -e; dynamo-ctl put {key} '{ancestor}'; dynamo-ctl get {key} --context-out seen
        dynamo-ctl put {key} '{one}' --context-in seen; dynamo-ctl put {key} '{other}' --context-in seen"
    ))
    .expect_code(0);
}

fn value(lab: &Lab, key: &str) -> String {
    ctl(lab, 0, &format!("get {key}")).text().to_owned()
}

fn undo_command(printed: &str) -> &str {
    printed.split_once("to undo, run `").unwrap().1.split('`').next().unwrap()
}

/// One client removes the tea, the other changes the milk, and both change the time.
const CART: [&str; 3] = [
    r#"{"items":[{"sku":"milk","qty":1},{"sku":"tea","qty":1}],"at":1}"#,
    r#"{"items":[{"sku":"milk","qty":1}],"at":2}"#,
    r#"{"items":[{"sku":"milk","qty":2},{"sku":"tea","qty":1}],"at":3}"#,
];
const MERGED_CART: &str = r#"{"items":[{"sku":"milk","qty":2}],"at":3}"#;

const ADDRESS: [&str; 3] =
    [r#"{"city":"Oslo","at":1}"#, r#"{"city":"Bergen","at":2}"#, r#"{"city":"Bodø","at":3}"#];

#[test]
fn an_undecided_path_is_left_until_it_is_decided() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    diverge(&lab, "cart", CART);
    diverge(&lab, "address", ADDRESS);
    let before = export(&lab, "default");
    assert!(ctl(&lab, 5, "conflict resolve cart").stderr.contains("at is undecided"));
    let limited = ctl(&lab, 5, "conflict resolve address --prefer newest:at --jq .undecided[]");
    assert_eq!(limited.text(), "city\n");
    typing(&lab, "dynamo-ctl conflict resolve cart --yes", "1\n").expect_code(5);
    typing(&lab, "dynamo-ctl conflict resolve address", "1\ns\n").expect_code(5);
    assert_contents(&lab, "default", &before);

    ctl(&lab, 0, "conflict resolve cart --prefer newest:at");
    assert_eq!(value(&lab, "cart"), MERGED_CART);
    // An empty line, a wrong number and a value that is not JSON are asked again.
    typing(&lab, "dynamo-ctl conflict resolve address", "\n3\n1\nv\nfour\nv\n4\n").expect_code(0);
    assert_eq!(value(&lab, "address"), r#"{"city":"Bergen","at":4}"#);
}

#[test]
fn one_answer_serves_a_group_and_the_undo_restores_the_ancestors() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    for key in ["user:cart1", "user:cart2", "other"] {
        diverge(&lab, key, CART);
    }
    diverge(&lab, "user:address", ADDRESS);
    let before = export(&lab, "default");
    let line = "dynamo-ctl conflict resolve --all --prefix user:";
    ctl(&lab, 2, "conflict resolve --all");
    ctl(&lab, 5, "conflict resolve --all --yes");
    typing(&lab, line, "n\nq\n").expect_code(9);
    assert_contents(&lab, "default", &before);

    let screen = typing(&lab, line, "n\nr\ny\n1\n").expect_code(0);
    for shown in ["at in 3 keys:", "city in 1 key:", "user:address (1 of 1)", "3 keys: 3 resolved"] {
        assert!(screen.text().contains(shown), "{shown}: {}", screen.text());
    }
    assert_eq!(value(&lab, "user:cart2"), MERGED_CART);
    assert_eq!(value(&lab, "user:address"), r#"{"city":"Bergen","at":3}"#);
    assert_eq!(export(&lab, "default")["other"], before["other"]);

    lab.bash(undo_command(screen.text())).expect_code(0);
    assert_contents(&lab, "default", &before);
    let partly =
        ctl(&lab, 3, "conflict resolve --all --prefer newest:at --yes --jq '[.resolved, .undecided]'");
    assert_eq!(partly.text(), "[3,1]\n");
    assert_eq!(value(&lab, "user:cart1"), MERGED_CART);
}

#[test]
fn undo_files_are_private_and_old_ones_are_removed() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    diverge(&lab, "cart", CART);
    let before = export(&lab, "default");
    let directory = lab.state_home().join("dynamo/undo");
    fs::create_dir_all(&directory).unwrap();
    let [old, own] = ["2020-01-01T00.00.00-abcd.jsonl", "keep-me.jsonl"].map(|name| directory.join(name));
    [&old, &own].iter().for_each(|path| fs::write(path, "").unwrap());
    let resolve = |environment: &str| -> Output {
        let line = format!("{environment} dynamo-ctl conflict resolve cart --delete --jq .undo_file");
        let resolved = lab.bash(&line).expect_code(0);
        let mode = fs::metadata(resolved.text().trim_end()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        lab.bash(undo_command(&resolved.stderr)).expect_code(0);
        assert_contents(&lab, "default", &before);
        resolved
    };
    let first = resolve("");
    assert!(first.text().starts_with(directory.to_str().unwrap()), "{first:?}");
    resolve("");
    ctl(&lab, 5, "conflict resolve cart");
    assert!(!old.exists() && own.exists());
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 3, "one file for each resolve that wrote");
    resolve("XDG_STATE_HOME=/dev/null TMPDIR=$PWD");
}

#[test]
fn a_dry_run_refuses_a_result_over_the_value_limit() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    ctl(&lab, 0, "bucket set default --value-max 20");
    diverge(&lab, "k", ["[]", r#"["aaaaaaaaaaaa"]"#, r#"["bbbbbbbbbbbb"]"#]);
    for how in ["k --union --dry-run", "--all --union --dry-run", "k --dry-run", "k"] {
        assert!(ctl(&lab, 2, &format!("conflict resolve {how}")).stderr.contains("over the limit of 20"));
    }
}
