//! The commands that report on clients. The gateway's tests check most of their values.

use std::io::{Read, Write};
use std::net::TcpStream;

use dynamo_testkit::Lab;
use dynamo_testkit::wait::TIMEOUT;

use crate::shape_registry::ShapeRegistry;

#[test]
fn client_reports_keep_their_fields() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "2", "--partitions", "8"]);
    cluster.reconfigure(1, "[gateway]", "[log]\nslow_request_ms = 0\n[gateway]");
    lab.await_health();
    let mut redis = TcpStream::connect(cluster.gateway(1, "redis")).unwrap();
    redis.set_read_timeout(Some(TIMEOUT)).unwrap();
    redis.write_all(b"SET k v\r\nEVAL error() 0\r\nQUIT\r\n").unwrap();
    redis.read_to_end(&mut Vec::new()).unwrap();

    let mut registry = ShapeRegistry::open();
    let commands = ["client list", "client errors", "slowlog"];
    for command in commands {
        let output = registry.record(&lab, command, 0, &command.split(' ').collect::<Vec<_>>());
        assert!(output["items"][0].is_object(), "{output}");
    }
    registry.close(|name| commands.contains(&name));
}

#[test]
fn the_verdict_counts_each_redis_command_once() {
    let lab = Lab::new();
    let cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    let mut redis = TcpStream::connect(cluster.gateway(1, "redis")).unwrap();
    redis.set_read_timeout(Some(TIMEOUT)).unwrap();
    let writes = "MSET a 1 b 2 c 3\r\nEVAL return 1 a\r\nMULTI\r\nINCR a\r\nINCR a\r\nEXEC\r\n";
    redis.write_all(format!("{writes}MGET a b c\r\nQUIT\r\n").as_bytes()).unwrap();
    redis.read_to_end(&mut Vec::new()).unwrap();

    // The read came last, and is counted within a second.
    let counts = ".verdict | [.writes, .reads] | map(.timely + .late + .failed)";
    let has_read = format!("({counts})[1] > 0");
    lab.ctl(&["latency", "--until", &has_read, "--timeout", "60s"]).expect_code(0);
    let output = lab.ctl(&["latency", "--jq", counts]).expect_code(0);
    assert_eq!(serde_json::from_slice::<[u64; 2]>(&output.stdout).unwrap(), [3, 1]);
}

#[test]
#[ignore = "needs curl"]
fn the_verdict_counts_each_http_request_once() {
    let lab = Lab::new();
    lab.require("type curl");
    let cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    let url = format!("http://{}/v1/buckets/default/keys/cart", cluster.gateway(1, "http"));
    let curl = "curl -s --noproxy '*'";
    // A long poll reads the key at its start and at its end.
    let requests = format!("{curl} -f -X PUT -H 'If-None-Match: *' -d milk {url} && {curl} '{url}?wait=2s'");
    lab.bash(&requests).expect_code(0);
    let counts = ".verdict | [.writes, .reads] | map(.timely + .late + .failed)";
    lab.ctl(&["latency", "--until", &format!("({counts})[1] > 0"), "--timeout", "60s"]).expect_code(0);
    let output = lab.ctl(&["latency", "--jq", counts]).expect_code(0);
    assert_eq!(serde_json::from_slice::<[u64; 2]>(&output.stdout).unwrap(), [1, 1]);
}
