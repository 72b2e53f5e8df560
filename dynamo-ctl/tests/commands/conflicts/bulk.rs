//! The prompt, the audit entry and the undo of a bulk resolve.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use dynamo_testkit::Lab;

use super::{Contents, assert_contents, export, import, one_node, script};
use crate::shell::{ctl, rows};
use crate::terminal::on_terminal;

fn carts(count: usize) -> Contents {
    let cart = |number| {
        (
            format!("k{number}"),
            ["eggs", "bread"].map(|item| format!(r#"["{item}",{number}]"#).into_bytes()).into(),
        )
    };
    (0..count).map(cart).collect()
}

#[test]
fn the_prompt_shows_results_that_are_computed_once() {
    let lab = Lab::new();
    let contents = carts(5);
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    import(&lab, "carts", &contents);
    let line = "rm -f runs; seq -f k%g 0 4 | dynamo-ctl conflict resolve -b carts --from - --save saved \
                --with 'echo >> runs; printf [%s00] $(wc -l < runs)'";
    let declined = on_terminal(&lab, line, "echo n").expect_code(9);
    for shown in ["5 keys in bucket carts", r#"["eggs",0]"#, r#"["bread",2]"#, "[300]"] {
        assert!(declined.text().contains(shown), "{shown}: {declined:?}");
    }
    assert_contents(&lab, "carts", &contents);

    on_terminal(&lab, line, "dynamo-ctl put -b carts k1 late; dynamo-ctl delete -b carts k2; echo y")
        .expect_code(3);
    let mut expected: Contents =
        [0, 3, 4].map(|key| (format!("k{key}"), vec![format!("[{}00]", key + 1).into_bytes()])).into();
    expected.insert("k1".to_owned(), [&contents["k1"][..], &[b"late".to_vec()]].concat());
    assert_contents(&lab, "carts", &expected);
    let audit = ctl(&lab, 0, "audit list --what resolve -o wide");
    assert_eq!(audit.text().matches("resolve 5 keys in bucket carts by --with").count(), 1, "{audit:?}");
    assert!(
        ctl(&lab, 9, "conflict resolve -b carts k1 --newest --save saved").stderr.contains("already exists")
    );
}

#[test]
fn the_prompt_the_dry_run_and_the_summary_count_deletions_and_expiries() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    script(
        &lab,
        "for key in k1 k2 k3; do race $key [1] [2]; done
        race k4 [1]; dynamo-ctl delete k4 --context-in seen; dynamo-ctl put k4 [2] --context-in seen
        race k5 [1]; dynamo-ctl put k5 [2] --context-in seen --ttl 1h
        seq -f k%g 5 > list",
    );
    let foreseen = "deletions to override: 1; expiries to change: 1 (1 to an earlier time)";
    let dry = ctl(&lab, 0, "conflict resolve --from list --newest --dry-run");
    assert!(dry.text().ends_with(&format!("{foreseen}\n")), "{dry:?}");
    let single = ctl(&lab, 0, "conflict resolve k5 --newest --dry-run");
    assert!(single.stderr.contains("whereas sibling 1 never expires"), "{single:?}");
    let with_ttl =
        ctl(&lab, 0, "conflict resolve --from list --union --ttl 1m --dry-run --jq .expiries_shortened");
    assert_eq!(with_ttl.text(), "5\n");

    let line = "dynamo-ctl conflict resolve --from list --newest --progress plain";
    let screen = on_terminal(&lab, line, "echo y").expect_code(0);
    let (before, after) = screen.text().split_once("[y/N]").unwrap();
    assert!(before.contains(foreseen), "{before}");
    assert!(after.contains("100%  5 of 5 keys"), "{after}");
    let summary = "deletions overridden: 1; expiries changed: 1 (1 to an earlier time)";
    assert_eq!(after.lines().nth_back(1), Some(summary), "{after}");
}

#[test]
fn an_interrupted_wrong_merge_is_undone_and_later_writes_survive() {
    let lab = Lab::new();
    let mut expected = carts(10_000);
    let mut cluster = lab.dev(&["--partitions", "16"]);
    cluster.kill9(3);
    import(&lab, "carts", &expected);
    lab.bash("seq -f k%g 0 9999 > list").expect_code(0);
    let mut command = lab.command("dynamo-ctl");
    command.args("conflict resolve -b carts --from list --yes -o jsonl".split(' '));
    command.args(["--with", "printf []", "--save", "saved carts"]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    assert_eq!(BufReader::new(child.stdout.as_mut().unwrap()).lines().take(5_000).count(), 5_000);
    lab.shell(&format!("kill -INT {}", child.id())).expect_code(0);
    let interrupted = child.wait_with_output().unwrap();
    assert_eq!(interrupted.status.code(), Some(130));
    let merged = export(&lab, "carts").values().filter(|values| values[..] == [b"[]"]).count();
    assert!((5_000..10_000).contains(&merged), "{merged}");
    let said = String::from_utf8(interrupted.stderr).unwrap();
    let summary = said.lines().find_map(|line| serde_json::from_str::<serde_json::Value>(line).ok()).unwrap();
    assert_eq!([&summary["resolved"], &summary["not_attempted"]], [merged, 10_000 - merged]);

    for line in ["put k1 later --update", "put k2 [] --update", "delete k3", "put k9999 later --update"] {
        ctl(&lab, 0, &format!("{line} -b carts"));
    }
    expected.get_mut("k1").unwrap().push(b"later".into());
    expected.get_mut("k2").unwrap().push(b"[]".into());
    expected.remove("k3");
    expected.insert("k9999".to_owned(), vec![b"later".into()]);
    let undo = said.split('`').nth(1).unwrap().to_owned();
    lab.bash(&undo).expect_code(0);
    assert_contents(&lab, "carts", &expected);
    assert_eq!(lab.bash(&format!("{undo} --jq .siblings_written")).expect_code(0).text(), "0\n");
}

#[test]
fn an_undo_restores_expiries_and_tombstones_under_either_policy() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    for policy in ["siblings", "lww"] {
        let script = |lines: &str| {
            lab.bash(&format!(
                "set -e; export DYNAMO_BUCKET={policy}; ctl() {{ dynamo-ctl \"$@\"; }}; {lines}"
            ))
            .expect_code(0)
        };
        script(
            "ctl bucket set $DYNAMO_BUCKET --siblings-max 3 --ttl 9h; ctl put k first --context-out seen
            ctl put k a --ttl 1h; ctl delete k --context-in seen; ctl put k b --ttl none
            ctl bucket set $DYNAMO_BUCKET --conflicts $DYNAMO_BUCKET",
        );
        let before = rows(&lab, 0, &format!("get k -b {policy}"));
        script("ctl conflict resolve k --newest --save $DYNAMO_BUCKET; ctl import $DYNAMO_BUCKET");
        let after = rows(&lab, 0, &format!("get k -b {policy}"));
        assert_eq!(after.as_array().unwrap().len(), 3, "{policy}: {after}");
        for index in 0..3 {
            assert_eq!(after[index]["value"], before[index]["value"], "{policy}");
            let [old, new] = [&before, &after].map(|rows| rows[index]["expires_ms"].as_u64().unwrap_or(0));
            assert!(old.abs_diff(new) < 60_000, "{before} became {after}");
        }
    }
}

#[test]
fn an_undo_keeps_the_cause_although_a_node_is_down() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8"]);
    script(&lab, "race raced a b; dynamo-ctl put blind a; dynamo-ctl put blind b");
    let conditions = || {
        let query = "--jq '[.cause, [.items[] | .value, .blind, .apart]]'";
        script(&lab, &format!("for key in raced blind; do dynamo-ctl conflict show $key {query}; done"))
    };
    let before = conditions();
    cluster.kill9(3);
    script(&lab, "dynamo-ctl keys | dynamo-ctl conflict resolve --from - --newest --save saved --yes");
    ctl(&lab, 0, "import saved");
    assert_eq!(conditions().text(), before.text());
}

#[test]
fn a_key_is_replaced_only_if_its_siblings_were_saved() {
    let lab = Lab::new();
    let contents = carts(50);
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    import(&lab, "default", &contents);
    ctl(
        &lab,
        3,
        "keys | (trap '' XFSZ; ulimit -f 4; dynamo-ctl conflict resolve --from - --delete --save saved --yes)",
    );
    assert!((1..50).contains(&export(&lab, "default").len()));
    ctl(&lab, 0, "import saved");
    assert_contents(&lab, "default", &contents);
}
