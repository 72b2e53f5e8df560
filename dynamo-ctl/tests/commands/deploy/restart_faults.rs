//! Failures during a rolling restart or a renewal, and the reader role.

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until};

use super::RESTART;
use crate::fake_hosts::FakeHosts;

#[test]
fn a_rolling_restart_stops_at_the_first_failure() {
    let hosts = FakeHosts::with_three_nodes();
    let pids =
        || hosts.admin(0, "cat ../[abc]/node.pid").text().lines().map(str::to_owned).collect::<Vec<_>>();
    let before = pids();
    let failed = hosts.admin(1, &RESTART.replace("'ssh", "'[ \"$NODE_NAME\" != node-b ] && ssh"));
    assert!(failed.stderr.contains("node restart node-b node-c --command"), "{}", failed.stderr);
    let after = pids();
    assert!(after[0] != before[0] && after[1..] == before[1..], "{before:?} {after:?}");
    hosts.admin(0, "dynamo-ctl node list --until 'all(.items[]; .draining | not)'");
    let idle = hosts.admin(8, "dynamo-ctl node restart node-c --command true --timeout 5s");
    assert!(idle.stderr.contains("node-c"), "{}", idle.stderr);

    // A node that knows that it could not start is not stopped.
    hosts.expect("c", 0, "cp etc/dynamo/node.key good.key && cp ../a/etc/dynamo/node.key etc/dynamo/");
    assert!(await_until(TIMEOUT, || hosts.log("c").contains("certificate reload failed")));
    assert!(hosts.admin(9, RESTART).stderr.contains("node-c would not start again: the key"));
    assert_eq!(pids(), after);
    hosts.expect("c", 0, "cp good.key etc/dynamo/node.key");

    // The node has not been told to reload these files.
    hosts.expect("b", 0, "cp etc/dynamo/node.toml good.toml && sed -i '1i zoen = 1' etc/dynamo/node.toml");
    let refused = hosts.admin(9, RESTART).stderr;
    assert!(refused.contains("node-b would not start again") && refused.contains("zoen"), "{refused}");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = format!("redis_listen = \"{}\"", taken.local_addr().unwrap());
    hosts.expect("b", 0, &format!("sed 's/^redis_listen.*/{listen}/' good.toml > etc/dynamo/node.toml"));
    assert!(hosts.admin(9, RESTART).stderr.contains("node-b would not start again: cannot bind"));
    assert_eq!(pids(), after);
    hosts.expect("b", 0, "cp good.toml etc/dynamo/node.toml");

    hosts.expect("b", 0, "systemctl disable --now dynamo-node");
    let refused = hosts.admin(9, &format!("{RESTART} node-a")).stderr;
    assert!(refused.contains("node-b does not respond"), "{refused}");
    let partial = hosts.admin(3, "dynamo-ctl cert renew --nodes --dir authority --jq '.items[].result'");
    assert_eq!(partial.text(), "renewed\nskipped\nrenewed\n");

    // The printed command starts the node that is down before it stops another.
    let resume = refused.split('`').find(|quoted| quoted.contains("node restart")).unwrap();
    assert_eq!(hosts.admin(0, &format!("{resume} --jq '.items[].node'")).text(), "node-b\nnode-a\n");
}

#[test]
fn a_node_with_a_revoked_certificate_returns_with_its_next_bundle() {
    let hosts = FakeHosts::with_three_nodes();
    // First the certificate in the bundle, and then a renewed one, which is newer than the bundle.
    let serial = "dynamo-ctl cert revoke node-c --dry-run --jq .serial";
    let by_serial = format!("--serial $({serial})");
    for (renews, selector) in [(false, "node-c"), (true, "node-c"), (true, &by_serial)] {
        if renews {
            // Certificates have timestamps in seconds.
            hosts.admin(0, "sleep 1");
            hosts.admin(0, "dynamo-ctl cert renew --nodes --dir authority");
        }
        let revoked = hosts.admin(0, serial).text().to_owned();
        hosts.admin(0, &format!("dynamo-ctl cert revoke {selector} --confirm=node-c"));
        let prepare = "dynamo-ctl cluster prepare cluster.toml --jq '.items[] | select(.result != \"unchanged\") | .name'";
        assert_eq!(hosts.admin(0, prepare).text(), "node-c\n");
        hosts.admin(0, "ssh root@192.0.2.3 dynamo-node install - < bundles/node-c.bundle");
        // Connections from before a renewal stay open, so a write alone does not show that the new files are loaded.
        let has_reloaded = || {
            let current = hosts.run("admin", serial);
            current.code == 0 && current.text() != revoked
        };
        assert!(await_until(TIMEOUT, has_reloaded), "{}", hosts.log("c"));
        let has_returned = || hosts.run("admin", "dynamo-ctl put --update greeting again --w 3").code == 0;
        assert!(await_until(TIMEOUT, has_returned), "{}", hosts.log("c"));
        assert!(await_until(TIMEOUT, || hosts.admin(0, prepare).text().is_empty()), "every run reissues it");
    }
}

#[test]
fn a_reader_can_back_up_but_cannot_write_through_any_interface() {
    let hosts = FakeHosts::with_three_nodes();
    hosts.admin(0, "dynamo-ctl set add --bucket sessions tags a && dynamo-ctl bucket set locks --linearizable && dynamo-ctl put --bucket locks key 1");
    hosts.admin(0, "dynamo-ctl cert issue --dir authority --role reader --name backup --out backup");
    hosts.admin(0, "dynamo-ctl cert renew backup/backup.pem --dir authority");
    assert_eq!(hosts.admin(0, "dynamo-ctl cert inspect backup/backup.pem --jq .role").text(), "reader\n");
    hosts.admin(0, "dynamo-ctl profile add reader --cert backup/backup.pem --address 192.0.2.1:7400");
    let reader = |line: &str| hosts.run("admin", &format!("DYNAMO_PROFILE=reader dynamo-ctl {line}"));
    for line in [
        "backup create backups",
        "get greeting",
        "get --bucket locks key",
        "export --all-buckets --to all.jsonl",
    ] {
        reader(line).expect_code(0);
    }
    let writes = [
        "put other x",
        "delete greeting",
        "counter add hits",
        "set add --bucket sessions tags b",
        "trace other --put x",
        "import all.jsonl --bucket sessions",
    ];
    for line in writes.into_iter().chain([
        "delete --prefix greet --yes",
        "restore backups --bucket locks --into default --force",
        "bucket set new",
    ]) {
        let refused = reader(line);
        assert!([3, 13].contains(&refused.code), "{line}: {refused:?}");
    }
    hosts.lab.require("type redis-cli");
    let redis = |who: &str, line: &str| {
        let tls = format!("--tls --cacert {who}/ca.pem --cert {who}/{who}.pem --key {who}/{who}.key");
        hosts.admin(0, &format!("redis-cli -h 192.0.2.1 -p 6380 {tls} {line}")).text().to_owned()
    };
    assert_eq!(
        (redis("admin", "set key kept"), redis("backup", "get key")),
        ("OK\n".into(), "kept\n".into())
    );
    for line in ["set key lost", "flushall", r#"eval "return redis.call('del', KEYS[1])" 1 key"#] {
        assert!(redis("backup", line).contains("is read-only"), "{line}");
    }
    assert_eq!(redis("admin", "get key"), "kept\n");
    hosts.admin(0, "dynamo-ctl keys --bucket default | wc -l | grep -x 1 && dynamo-ctl keys --bucket sessions | wc -l | grep -x 2");
    assert_eq!(hosts.admin(0, "dynamo-ctl get --bucket sessions key").text(), "kept");
    assert_eq!(hosts.admin(0, "dynamo-ctl get greeting").text(), "hello");
}

#[test]
fn a_node_waits_for_its_name_and_stops_on_request() {
    let lab = Lab::new();
    lab.bash("dynamo-ctl cert init --dir ca --no-passphrase && dynamo-ctl cert issue --dir ca --role node --name n --out .").expect_code(0);
    // This name resolves without DNS, but only to an address that the node cannot use.
    let settings = "DYNAMO_NODE_LISTEN='[::1]:0' DYNAMO_NODE_ADVERTISE=0x7f000001 DYNAMO_NODE_DATA_DIR=data DYNAMO_NODE_TLS_CA=ca.pem \
        DYNAMO_NODE_TLS_CERT=n.pem DYNAMO_NODE_TLS_KEY=n.key";
    let run = format!(
        "{settings} dynamo-node run --config /dev/null 2> log & until grep -q 'waiting for the name' log; do kill -0 $! || exit; sleep 0.1; done; kill $!; wait $!"
    );
    let waited = lab.bash(&run);
    assert_eq!(waited.code, 0, "{}", lab.bash("cat log").text());
}
