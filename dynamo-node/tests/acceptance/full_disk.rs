//! A node runs out of disk space. The test raises its low-water mark instead of filling a disk.

use std::fs;
use std::io::{Write, read_to_string};
use std::net::TcpStream;

use dynamo_types::error::Failure;

use crate::fixture::{Fixture, NODES};

const KEYS: usize = 150;

/// A node below its low-water mark rejects writes, reports why, and still serves reads. The cluster returns
/// no errors, and the node catches up once it has space.
#[test]
fn full_node_rejects_writes_while_the_cluster_serves() {
    let mut fixture = Fixture::new();
    let dataset = fixture.write("before", KEYS);
    fixture.await_settled(&NODES, dataset.len());

    let file = fixture.cluster.node(3).join("node.toml");
    let original = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{original}\n[store]\ndisk_free_bytes_min = {}\n", i64::MAX)).unwrap();
    fixture.cluster.kill9(3);
    fixture.cluster.restart(3);
    fixture.await_status(3, "it says why it refuses writes", |status| {
        status.store.refuses_writes.as_ref().is_some_and(|why| why.contains("free"))
    });
    let refused = fixture.runtime.block_on(fixture.node_client(3).put("refused", "value")).unwrap_err();
    assert!(matches!(&refused, Failure::Full { node, .. } if node == "node-3"), "{refused:?}");
    assert!(refused.to_string().contains("free"), "{refused}");

    let mut dataset = dataset.and(fixture.write("without room", KEYS));
    fixture.read_back(&dataset);
    for n in NODES {
        fixture.read_back_at(n, &dataset, 2, false);
    }

    // An application that knows only this node is served, too.
    let gateway =
        original.lines().find_map(|line| line.strip_prefix("http_listen = ")).unwrap().trim_matches('"');
    let mut http = TcpStream::connect(gateway).unwrap();
    let request = "PUT /v1/buckets/default/keys/relayed HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: 4\r\n\r\nmilk";
    http.write_all(request.as_bytes()).unwrap();
    let answer = read_to_string(http).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    dataset.insert("relayed".to_owned(), "milk".to_owned());

    fs::write(&file, original).unwrap();
    fixture.cluster.kill9(3);
    fixture.cluster.restart(3);
    fixture.await_settled(&NODES, dataset.len());
    fixture.runtime.block_on(fixture.node_client(3).put("taken again", "value")).unwrap();
    fixture.read_back_at(3, &dataset, 1, true);
}
