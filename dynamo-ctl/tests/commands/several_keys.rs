//! `get` and `delete` with several keys, as `xargs` runs them.

use dynamo_testkit::Lab;

use super::restore_settings::{ONE_NODE, run};
use super::shell::ctl;

#[test]
fn get_prints_each_value_in_order_and_names_what_it_skips() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    run(&lab, &["put a 1", "put b 2", "put both x", "put both y"]);
    assert_eq!(ctl(&lab, 0, "get b a b").text(), "2\n1\n2\n");
    assert_eq!(ctl(&lab, 0, "get -0 a b").text(), "1\x002\0");
    assert_eq!(ctl(&lab, 0, "get -0 a").text(), "1\0");
    assert_eq!(ctl(&lab, 0, "get a both --jq .key.utf8").text(), "a\nboth\n");
    for (skipped, code) in [("none", 4), ("both", 5)] {
        let partial = ctl(&lab, code, &format!("get a {skipped} b"));
        assert_eq!(partial.text(), "1\n2\n");
        assert!(partial.stderr.contains(&format!("skipped `{skipped}`")), "{partial:?}");
    }
    for single in ["--context-out seen", "--sibling 1", "-o csv"] {
        assert_eq!(ctl(&lab, 2, &format!("get a b {single}")).text(), "");
    }
}

#[test]
fn delete_removes_the_named_keys_and_no_others() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    run(&lab, &["put t:1 v", "put 't: 2' v", "put t:3 x", "put t:3 y", "put a v", "put b v", "put c v"]);
    let keys = || ctl(&lab, 0, "keys --sort-by key").text().to_owned();
    let piped = ctl(&lab, 0, "keys --prefix t: -0 | xargs -0 dynamo-ctl delete --");
    assert!(piped.stderr.contains("this will delete 3 keys"), "{piped:?}");
    assert_eq!(keys(), "a\nb\nc\n");
    ctl(&lab, 0, "delete a b --dry-run");
    ctl(&lab, 2, "delete a b ''");
    ctl(&lab, 2, "delete a b --context-out seen");
    assert_eq!(keys(), "a\nb\nc\n");
    assert!(ctl(&lab, 4, "delete a none").stderr.contains("`none`: not found"));
    ctl(&lab, 0, "delete a b b --if-exists");
    let endless = lab.bash("tr '\\0' c < /dev/zero | dynamo-ctl delete --from - --yes").expect_code(2);
    assert!(endless.stderr.contains("a line exceeds"), "{endless:?}");
    assert_eq!(keys(), "c\n");
}
