//! Listings are complete or fail.

use dynamo_testkit::Lab;

const KEYS: usize = 300;

fn import(lab: &Lab) {
    let rows: Vec<String> = (0..KEYS).map(|n| format!("key-{n},milk")).collect();
    std::fs::write(lab.path().join("keys.csv"), format!("key,value\n{}\n", rows.join("\n"))).unwrap();
    lab.ctl(&["import", "keys.csv"]).expect_code(0);
}

fn listed(lab: &Lab, code: i32, line: &[&str]) -> usize {
    lab.ctl(line).expect_code(code).text().lines().filter(|line| line.contains("key-")).count()
}

#[test]
fn keys_and_export_are_complete_after_a_pause_and_fail_without_a_quorum() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    cluster.freeze(3);
    import(&lab);
    // With node 3 frozen, node 1 has confirmed every write.
    cluster.thaw(3);
    for verb in ["export", "keys"] {
        assert_eq!(listed(&lab, 0, &[verb]), KEYS, "{verb}");
    }
    let csv = lab.ctl(&["keys", "--prefix", "key-299", "-o", "csv", "--columns", "key"]).expect_code(0);
    assert_eq!(csv.text(), "key\nkey-299\n");
    lab.ctl(&["keys", "--r", "4"]).expect_code(2);

    cluster.kill9(2);
    cluster.kill9(3);
    for verb in ["export", "keys"] {
        assert_eq!(listed(&lab, 0, &[verb, "--r", "1"]), KEYS, "{verb}");
        assert_eq!(listed(&lab, 3, &[verb]), 0, "{verb}");
    }
}
