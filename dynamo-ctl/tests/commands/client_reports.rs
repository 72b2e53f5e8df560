//! The output shapes of the commands that report on clients. The gateway's tests check their values.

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
