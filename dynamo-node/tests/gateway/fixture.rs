//! Starts clusters, and runs the client programs in `scripts/` against them.

use dynamo_testkit::{Cluster, Lab, own_network};

pub(crate) const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/gateway/scripts");

pub(crate) const REDIS_PY: &str = "python3 -c 'import redis'";

pub(crate) fn script(lab: &Lab, cluster: &Cluster, name: &str) {
    let line = format!("python3 -B '{SCRIPTS}/{name}.py'");
    let ran = lab.shell_in(
        lab.path(),
        &line,
        &[("CLUSTER", cluster.directory().to_str().unwrap()), ("PYTHONPATH", SCRIPTS)],
    );
    assert_eq!(ran.code, 0, "{name}: {}", ran.stderr);
}

/// Starts a cluster, with `settings` replacing the `[gateway]` line of node-1's configuration.
pub(crate) fn configured(lab: &Lab, nodes: &str, settings: &str) -> Cluster {
    let mut cluster = lab.dev(&["--nodes", nodes, "--partitions", "16"]);
    cluster.reconfigure(1, "[gateway]", settings);
    lab.await_health();
    cluster
}

/// Starts a cluster whose node-1 serves metrics.
pub(crate) fn with_metrics(lab: &Lab, nodes: &str) -> Cluster {
    configured(lab, nodes, &format!("[http]\nlisten = \"{}.1:9131\"\n[gateway]", own_network()))
}

/// Lets every node run any transaction on several keys, as Redis does.
pub(crate) fn allow_transactions(lab: &Lab, cluster: &mut Cluster) {
    for node in 1..=cluster.addresses().len() {
        cluster.reconfigure(node, "[gateway]", "[gateway]\nmulti_key_transactions = true");
    }
    lab.await_health();
}
