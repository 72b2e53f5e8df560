//! A pipeline changes only what its author meant.

use dynamo_testkit::Lab;

use crate::shell::ctl;

#[test]
fn a_failed_pipeline_does_not_replace_siblings() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    ctl(&lab, 5, "put k a; dynamo-ctl put k b; dynamo-ctl get k --context-out seen --version-out version");
    for write in [
        "put k --update -",
        "put k --update @/dev/stdin",
        "put k - --context-in seen",
        "put k - --if-match $(cat version)",
        "trace k --update --put -",
    ] {
        lab.bash(&format!("dynamo-ctl get k | dynamo-ctl {write}")).expect_code(5);
        assert_eq!(ctl(&lab, 0, "get k --all").text(), "a\nb\n", "{write}");
    }
    assert_eq!(ctl(&lab, 0, "put k --update '' && dynamo-ctl get k").text(), "");
    let single = ctl(&lab, 0, "put one a && true | dynamo-ctl put one --update - && dynamo-ctl get one");
    assert!(single.stdout.is_empty() && single.stderr.contains("the input is empty"), "{single:?}");
}

#[test]
fn a_key_list_applies_to_its_own_bucket() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    ctl(&lab, 0, "bucket set cache");
    let holders =
        || lab.bash("for b in cache default; do dynamo-ctl get k -b $b --sibling 1; done").text().to_owned();
    let fill = || {
        lab.bash("for b in cache default cache default; do dynamo-ctl put k $b -b $b; done").expect_code(0)
    };
    for format in ["jsonl", "json", "csv"] {
        for command in ["delete", "conflict resolve --delete"] {
            for (variable, flag, code, left) in [
                ("", "", 0, "default"),
                ("", "-b default", 0, "cache"),
                ("DYNAMO_BUCKET=default", "", 2, "cachedefault"),
            ] {
                fill();
                let line = format!(
                    "keys -b cache -o {format} | {variable} dynamo-ctl {command} --from - --yes {flag}"
                );
                ctl(&lab, code, &line);
                assert_eq!(holders(), left, "{line}");
            }
        }
    }
    ctl(&lab, 2, "conflict list -A -o jsonl | dynamo-ctl delete --from - --yes");
    ctl(&lab, 2, "conflict list -b cache -o jsonl | dynamo-ctl delete -b default --from - --yes");

    // A client that can write one key must not get another resolved.
    let key = r#"'{"schema":1,"bucket":"cache","key":{"utf8":"k"}}'"#;
    for change in [format!("put {key} a"), format!("delete {key}")] {
        ctl(
            &lab,
            0,
            &format!("{change} && echo {key} | dynamo-ctl conflict resolve --from - --delete --yes"),
        );
    }
    assert_eq!(holders(), "cachedefault");
}
