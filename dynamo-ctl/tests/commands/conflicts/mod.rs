//! Conflict resolution with realistic values, and in bulk.

mod bulk;
mod causes;
mod show;
mod three_way;
mod values;

use std::collections::BTreeMap;

use dynamo_ctl::text::JsonBytes;
use dynamo_testkit::{Cluster, Lab, Output};
use serde_json::json;

use crate::shell::{records, siblings};

/// The values of each key, oldest first.
type Contents = BTreeMap<String, Vec<Vec<u8>>>;

fn import(lab: &Lab, bucket: &str, contents: &Contents) {
    let line = |(key, values): (&String, &Vec<Vec<u8>>)| {
        let sibling =
            |(ms, value): (u64, &Vec<u8>)| json!({"value": JsonBytes::from(&value[..]), "written_ms": ms});
        json!({"key": key, "siblings": (1..).zip(values).map(sibling).collect::<Vec<_>>()}).to_string() + "\n"
    };
    lab.ctl(&["bucket", "set", bucket, "--strict"]).expect_code(0);
    let lines: String = contents.iter().map(line).collect();
    lab.ctl_with_stdin(&["import", "-b", bucket], lines.as_bytes()).expect_code(0);
}

fn export(lab: &Lab, bucket: &str) -> Contents {
    let entry = |record: &serde_json::Value| {
        let values = siblings(record)
            .flat_map(|sibling| serde_json::from_value::<JsonBytes>(sibling["value"].clone()));
        (
            record["key"]["utf8"].as_str().unwrap().to_owned(),
            values.map(|value| value.bytes().unwrap().to_vec()).collect(),
        )
    };
    records(lab, &format!("export -b {bucket}")).iter().map(entry).collect()
}

#[track_caller]
fn assert_contents(lab: &Lab, bucket: &str, expected: &Contents) {
    let found = export(lab, bucket);
    for key in found.keys().chain(expected.keys()) {
        let shown = |all: &Contents| {
            Some(all.get(key)?.iter().map(|value| value.escape_ascii().to_string()).collect::<Vec<_>>())
        };
        assert_eq!(shown(&found), shown(expected), "{bucket}/{key}");
    }
}

fn one_node(lab: &Lab) -> Cluster {
    lab.dev(&["--nodes", "1", "--partitions", "8"])
}

/// Runs shell lines that must succeed. `race KEY VALUE...` writes each value with the context of one read.
#[track_caller]
fn script(lab: &Lab, lines: &str) -> Output {
    let race = r#"race() {
        key=$1; shift
        dynamo-ctl put "$key" '[]' && dynamo-ctl get "$key" --context-out seen > /dev/null
        for value; do dynamo-ctl put "$key" "$value" --context-in seen 2> /dev/null; done
    }"#;
    lab.bash(&format!("set -e -o pipefail; {race}; {lines}")).expect_code(0)
}
