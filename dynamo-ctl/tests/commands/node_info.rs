//! What real nodes report about themselves: resources, links, backups and reloaded settings.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use dynamo_testkit::relay::Relay;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, await_until, own_network};
use serde_json::json;

use crate::shell::{ctl, rows};

/// Waits until a jq condition holds for the details of node-1.
#[track_caller]
fn await_detail(lab: &Lab, condition: &str) {
    let filter = format!(".detail // empty | {condition}");
    let holds = || lab.ctl(&["node", "show", "node-1", "--jq", &filter]).text() == "true\n";
    assert!(await_until(TIMEOUT, holds), "{condition}: {}", ctl(lab, 0, "node show node-1").text());
}

#[track_caller]
fn await_output(lab: &Lab, line: &str, text: &str) {
    let output = || lab.bash(line).text().to_owned();
    assert!(await_until(TIMEOUT, || output().contains(text)), "no `{text}` in {}", output());
}

fn edit(cluster: &Cluster, node: usize, change: impl FnOnce(String) -> String) {
    let file = cluster.node(node).join("node.toml");
    fs::write(&file, change(fs::read_to_string(&file).unwrap())).unwrap();
}

#[test]
fn a_reload_applies_limits_names_the_rest_and_rejects_a_bad_file() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "2", "--partitions", "16"]);
    assert_eq!(rows(&lab, 0, "node config"), json!([]));
    edit(&cluster, 1, |text| {
        text.replace("[gateway]", "[gateway]\nconnections_max = 1\nmemory_bytes_max = 20000000")
            + "[log]\nlevel = 'info,dynamo_node=debug'\nslow_request_ms = 0\n[core]\nprobes_max = 9\n"
    });
    cluster.reload(1);
    await_detail(&lab, r#".pending_restart == ["core.probes_max"]"#);
    await_output(&lab, "dynamo-ctl audit list", "restart required to apply core.probes_max");
    for text in ["restart required to apply core.probes_max", "connection accepted"] {
        assert!(await_until(TIMEOUT, || cluster.log(1).contains(text)), "{}", cluster.log(1));
    }

    let port = ctl(
        &lab,
        0,
        r#"node config node-1 --jq '.items[] | select(.setting == "gateway.redis_listen").value'"#,
    );
    let send = |commands: &str| {
        let mut stream = TcpStream::connect(port.text().trim()).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(commands.as_bytes()).unwrap();
        BufReader::new(stream).lines().map(Result::unwrap)
    };
    let mut first = send("SET quick 1\r\nINFO\r\n");
    assert!(first.any(|line| line == "dynamo_gateway_memory_max:20000000"));
    assert!(send("PING\r\n").next().unwrap().contains("max number of clients"));
    await_output(&lab, "dynamo-ctl slowlog", "quick");

    let differences = rows(&lab, 0, "node config");
    assert_eq!(differences.as_array().unwrap().len(), 1 + 4 * 2, "{differences}");
    assert_eq!([&differences[0]["value"], &differences[0]["pending"]], ["32", "9"]);

    edit(&cluster, 1, |text| text.replace("connections_max = 1", "connections_max = 2") + "typo = 1\n");
    let refused = ctl(&lab, 9, "node reload node-1").stderr;
    assert!(refused.contains("no setting was changed") && refused.contains("typo"), "{refused}");
    assert_eq!(rows(&lab, 0, "node config"), differences);
    await_detail(&lab, ".reload_error != null");

    edit(&cluster, 1, |text| text.replace("probes_max = 9\ntypo = 1\n", ""));
    assert_eq!(
        ctl(&lab, 0, "node reload node-1").text(),
        "reloaded node-1\napplied: gateway.connections_max = 2\n"
    );
    await_detail(&lab, ".reload_error == null and .pending_restart == []");
    cluster.terminate(2);
    ctl(&lab, 3, "node config --timeout 5s");
    assert_eq!(ctl(&lab, 0, "node show node-2 --jq .detail").text(), "null\n");
}

#[test]
fn a_backup_is_remembered_and_resources_are_reported_without_descriptors() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    await_detail(&lab, ".last_backup_ms == null and .descriptors_open < .descriptors_limit");
    let version = || ctl(&lab, 0, "node show node-1 --jq .state_version").stdout;
    let before = version();
    let address = cluster.addresses()[0];
    let directory = cluster.directory().display();
    ctl(&lab, 0, &format!("profile add app --address {address} --cert {directory}/certificates/client.pem"));
    ctl(&lab, 0, "--profile app backup create backups");
    ctl(&lab, 0, "backup create some --bucket default");
    assert_eq!(version(), before);
    await_output(&lab, "dynamo-ctl audit list | grep client", "full backup completed");
    ctl(&lab, 0, "backup verify backups --max-age 1d");
    ctl(&lab, 10, "backup verify backups --max-age 1ms");

    let metrics = format!("{}.1:9107", own_network());
    edit(&cluster, 1, |text| format!("{text}[http]\nlisten = '{metrics}'\n"));
    cluster.terminate(1);
    cluster.restart(1);
    await_detail(&lab, ".last_backup_ms > 0 and .last_partial_backup_ms > .last_backup_ms");
    lab.require("type curl prlimit");
    let metric = "dynamo_backup_last_success_timestamp_seconds{scope=\"full\"}";
    await_output(&lab, &format!("curl -s --noproxy '*' {metrics}/metrics"), metric);
    lab.bash(&format!("prlimit --pid {} --nofile=3:", cluster.pid(1))).expect_code(0);
    await_detail(&lab, ".descriptors_limit == 3 and .descriptors_open >= 3 and .memory_bytes > 0");
}

#[test]
fn outages_crashes_and_planned_restarts_are_counted_separately() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "2", "--partitions", "16"]);
    await_detail(&lab, ".peers[0] | .rtt_us > 0 and .mtu >= 1200 and .packets_sent > 0");
    cluster.freeze(2);
    await_detail(&lab, r#".peers[0] | .link == "down" and .outages == 1"#);
    cluster.thaw(2);
    await_detail(&lab, r#".peers[0].link == "ok""#);
    cluster.kill9(2);
    await_detail(&lab, ".peers[0].outages == 2");
    cluster.restart(2);
    await_detail(&lab, r#".peers[0] | .link == "ok" and .outages == 1 and .crashes == 1"#);
    cluster.terminate(2);
    await_detail(&lab, r#".peers[0].link == "down""#);
    cluster.restart(2);
    await_output(&lab, "dynamo-ctl doctor", "node-2 was stopped");
    await_detail(&lab, r#".peers[0] | .link == "ok" and .outages == 1 and .crashes == 1"#);
}

#[test]
fn mtu_black_hole_is_distinguished_from_a_dead_link() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "2", "--partitions", "16"]);
    let relay = Relay::insert(&mut cluster);
    relay.drop_if(|_, _| true);
    await_detail(&lab, r#".peers[0] | .link == "down" and .rtt_us == null"#);
    relay.drop_if(|_, bytes| bytes > 1_100);
    await_detail(&lab, r#".peers[0].link == "mtu-black-hole""#);
    relay.heal();
    await_detail(&lab, r#".peers[0].link == "ok""#);
}
