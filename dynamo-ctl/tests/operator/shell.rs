//! Runs `dynamo-ctl` in a shell, and parses its output. The `commands` tests use it too.

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

pub(super) fn ctl(lab: &Lab, code: i32, line: &str) -> Output {
    lab.bash(&format!("set -o pipefail; dynamo-ctl {line}")).expect_code(code)
}

pub(super) fn rows(lab: &Lab, code: i32, line: &str) -> Value {
    serde_json::from_slice::<Value>(&ctl(lab, code, &format!("{line} -o json")).stdout).unwrap()["items"]
        .take()
}

/// The records that `export` or `backup cat` prints, in their order.
pub(super) fn records(lab: &Lab, line: &str) -> Vec<Value> {
    let printed = ctl(lab, 0, line);
    let lines = printed.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| !line["key"].is_null()).collect()
}

pub(super) fn siblings(record: &Value) -> impl Iterator<Item = &Value> {
    record["siblings"].as_array().unwrap().iter()
}

pub(super) fn sorted_lines(values: impl Iterator<Item = Value>) -> String {
    let mut lines: Vec<_> = values.map(|value| format!("{value}\n")).collect();
    lines.sort();
    lines.concat()
}

pub(super) fn fill(lab: &Lab) {
    lab.bash(r#"seq 400 | sed 's/.*/{"key":"k&","value":"v&"}/' | dynamo-ctl import --w 3"#).expect_code(0);
}
