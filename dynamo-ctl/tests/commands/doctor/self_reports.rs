//! AttemptError that nodes report themselves: failing operations, differing services, and the causes of client errors.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use dynamo_ops::findings::Check;

use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[Check::Failing, Check::MixedServices];

#[test]
fn a_node_names_its_own_trouble_until_it_ends() {
    let mut fixture = Fixture::new("8", "");
    let [key, other] = [2, 3].map(|n| fixture.cluster.node(n).join("node.key"));
    let good = fs::read(&key).unwrap();
    fs::copy(other, &key).unwrap();
    // The start-up check finds it first. Once the node has tried to load the key, there is still one finding.
    fixture.until("doctor --only failing", r#"[.items[].what] == ["node-2 cannot load its certificates"]"#);
    let failing = fixture.find(Check::Failing, Some("node-2"), &[]);
    assert!(failing.shows("does not match the certificate"), "{failing:?}");
    assert!(fixture.ctl(&["node", "drain", "node-2", "--dry-run"]).stderr.contains("would not start again"));
    fs::write(&key, good).unwrap();
    fixture.await_cleared(Check::Failing, Some("node-2"), &[]);

    // The same rule covers work that has no check of its own.
    let blocked = fixture.cluster.node(1).join("data/backups.json");
    fs::create_dir_all(blocked.join("in-the-way")).unwrap();
    fixture.expect(0, "backup create backups");
    assert!(fixture.find(Check::Failing, Some("node-1"), &[]).shows("directory"));
    fs::remove_dir_all(blocked).unwrap();
    fixture.expect(0, "backup create backups");
    fixture.await_cleared(Check::Failing, Some("node-1"), &[]);

    fixture.expect(0, "bucket set carts");
    fixture.expect(0, "bucket delete carts --confirm carts");
    let send = |fixture: &Fixture, request: &[u8]| {
        let mut stream = TcpStream::connect(fixture.cluster.gateway(1, "http")).unwrap();
        stream.write_all(request).unwrap();
        _ = stream.read_to_end(&mut Vec::new());
    };
    send(&fixture, b"GET /v1/buckets/carts/keys/k HTTP/1.0\r\n\r\n");
    // A handshake record that holds no hello.
    send(&fixture, b"\x16\x03\x01\x00\x04\xff\x00\x00\x00");
    fixture.until("client errors", r#"any(.items[]; .code == "unknown-bucket" and .bucket == "carts" and (.message | contains("carts")))"#);
    fixture.until("client errors", r#"any(.items[]; .code == "tls-handshake" and .message)"#);

    fixture.cluster.reconfigure(3, "redis_listen", "# redis_listen");
    let mixed = fixture.find(Check::MixedServices, Some("node-3"), &[]);
    assert_eq!(
        (mixed.severity.as_str(), mixed.what.as_str()),
        ("warning", "the Redis port is closed on node-3, but open on node-1, node-2")
    );
    fixture.follow(&mixed, "gateway.redis_listen");
    fixture.cluster.reconfigure(3, "# redis_listen", "redis_listen");
    fixture.await_cleared(Check::MixedServices, Some("node-3"), &[]);
    fixture.end(TRIGGERS, &[]);
}
