//! Pipelines that repeat a key.

use dynamo_testkit::Lab;

use crate::fixture::script;

#[test]
fn pipelined_commands_share_updates_and_reply_as_they_would_alone() {
    let lab = Lab::new();
    lab.require("type python3 redis-cli redis-server");
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    script(&lab, &cluster, "commands/pipelines");
    cluster.terminate(2);
    cluster.terminate(3);
    script(&lab, &cluster, "commands/pipelines_minority");
}
