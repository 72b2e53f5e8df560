//! Tests the alert rules and dashboard in `shared/packaging` with a real Prometheus.

use std::fs;

use dynamo_ops::findings::Check;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until, own_network};
use serde_json::Value;

use crate::fake_hosts::PACKAGING;

/// A change of `severity` would restart the timer of `for`, so a finding that was critical just now stays critical.
fn alert(code: Check) -> String {
    let name: String = code.as_str().split('-').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
    format!(
        r#"      - alert: Dynamo{name}
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{{code="{code}",severity="critical",symptom="false"}}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{{code="{code}",severity="warning",symptom="false"}})
          ) and on (cluster, node) dynamo_finding{{code="{code}",severity!="note",symptom="false"}}
        for: 1m
        annotations:
          summary: {}
          runbook: dynamo-ctl explain {code}
"#,
        Value::from(code.meaning())
    )
}

#[test]
fn each_finding_has_an_alert() {
    let alerts: String = Check::ALL.iter().copied().map(alert).collect();
    let rules = format!(
        "# Generated from the findings of dynamo-ctl doctor.\ngroups:\n  - name: dynamo-findings\n    rules:\n{alerts}"
    );
    let path = format!("{PACKAGING}/prometheus/findings.yml");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, &rules).unwrap();
    }
    assert_eq!(fs::read_to_string(path).unwrap(), rules, "UPDATE=1 regenerates it");
    let lab = Lab::new();
    lab.require("type promtool");
    lab.bash(&format!(
        "cd '{PACKAGING}/prometheus' && promtool check config prometheus.yml && promtool test rules tests.yml"
    ))
    .expect_code(0);
}

#[test]
fn prometheus_fills_the_dashboard_and_sees_a_node_die() {
    let lab = Lab::new();
    lab.require("type prometheus promtool curl");
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let host = format!("{}.1", own_network());
    let config = cluster.node(1).join("node.toml");
    fs::write(
        &config,
        format!("{}\n[http]\nlisten = \"{host}:9107\"\n", fs::read_to_string(&config).unwrap()),
    )
    .unwrap();
    cluster.terminate(1);
    cluster.restart(1);
    lab.bash(&format!(
        "cp '{PACKAGING}'/prometheus/*.yml . && sed -i 's/127.0.0.1/{host}/; s/15s/2s/' prometheus.yml
         dynamo-ctl metrics --listen {host}:9108 >>log 2>&1 &
         prometheus --config.file prometheus.yml --storage.tsdb.path series --web.listen-address {host}:9109 >>log 2>&1 &"
    ))
    .expect_code(0);
    let await_series = |query: &str| {
        let line = format!(
            "curl -sf --noproxy '*' {host}:9109/api/v1/query --data-urlencode 'query={query}' | grep -q '\"value\"'"
        );
        assert!(
            await_until(TIMEOUT, || lab.bash(&format!("{line} || ! sleep 0.5")).code == 0),
            "{query}\n{}",
            lab.bash("cat log").text()
        );
    };
    await_series("count(up == 1) == 2");
    // Many small batches, so that the scraped node coordinates some.
    lab.bash(r#"seq -f '{"key":"%g","value":"v"}' 200 | dynamo-ctl import --concurrency 4"#).expect_code(0);
    cluster.kill9(3);
    await_series(r#"ALERTS{alertname="DynamoDown",node="node-3"}"#);
    await_series("job_op:dynamo_operation_duration_seconds:p99_rate5m");
    let dashboard: Value =
        serde_json::from_slice(&fs::read(format!("{PACKAGING}/grafana.json")).unwrap()).unwrap();
    for panel in dashboard["panels"].as_array().unwrap() {
        await_series(
            &panel["targets"][0]["expr"]
                .as_str()
                .unwrap()
                .replace("$instance", ".*")
                .replace("$__rate_interval", "5m"),
        );
    }
    for port in [9107, 9108] {
        lab.bash(&format!(
            "curl -sf --noproxy '*' {host}:{port}/metrics >page && promtool check metrics <page"
        ))
        .expect_code(0);
    }
}
