//! Client accounting, rate limits, the slow log and Redis introspection. The scripts are in `tests/applications/`.

use std::fs;

use dynamo_testkit::{Cluster, Lab};

use crate::applications::script;
use crate::book::Book;
use crate::site::own_network;

const TOOLS: &str = "type redis-cli && python3 -c 'import redis'";

fn await_health(lab: &Lab) {
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--watch=200ms"]).expect_code(0);
}

fn check_shape(lab: &Lab, command: &str) {
    let mut book = Book::open();
    book.note(lab, command, 0, &command.split(' ').collect::<Vec<_>>());
    book.close(|name| name == command);
}

fn with_metrics(lab: &Lab, nodes: &str, port: u16) -> Cluster {
    let mut cluster = lab.dev(&["--nodes", nodes, "--partitions", "16"]);
    let file = cluster.node(1).join("node.toml");
    let settings = format!("[http]\nlisten = \"{}.1:{port}\"\n[gateway]", own_network());
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("[gateway]", &settings)).unwrap();
    cluster.terminate(1);
    cluster.restart(1);
    await_health(lab);
    cluster
}

#[test]
fn clients_are_counted_named_and_limited_over_every_protocol() {
    let lab = Lab::new();
    if lab.has(TOOLS) {
        let cluster = with_metrics(&lab, "2", 9_131);
        script(&lab, &cluster, "accounting");
        check_shape(&lab, "client list");
        check_shape(&lab, "client errors");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_node_out_of_connections_or_descriptors_answers_with_an_error() {
    let lab = Lab::new();
    if lab.has(TOOLS) {
        script(&lab, &with_metrics(&lab, "1", 9_132), "descriptors");
    }
}

#[test]
fn the_slow_log_blames_a_remote_disk_even_for_forwarded_writes() {
    let lab = Lab::new();
    if !lab.has(TOOLS) {
        return;
    }
    let library = lab.path().join("clock.so").display().to_string();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/doctor/clock.c");
    lab.shell(&format!("cc -shared -fPIC -o '{library}' '{source}'")).expect_code(0);
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    cluster.terminate(3);
    cluster.restart_with(3, &[("LD_PRELOAD", &library), ("CLOCK_AHEAD_S", "0"), ("SYNC_MS", "150")]);
    await_health(&lab);
    script(&lab, &cluster, "slow_log");
    check_shape(&lab, "slowlog");
}
