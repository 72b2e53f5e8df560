//! `doctor`, `latency` and `dynamo-top` give the same cause for failed requests, and a node with all the clients is noted.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[Check::UnlikePeers];

/// Pipelines inline commands with one-line replies to node-1.
fn send(fixture: &Fixture, commands: &[String]) {
    let mut stream = TcpStream::connect(fixture.cluster.gateway(1, "redis")).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all((commands.join("\r\n") + "\r\n").as_bytes()).unwrap();
    assert_eq!(BufReader::new(stream).lines().take(commands.len()).count(), commands.len());
}

/// Repeats the commands until a tool prints `words`.
fn await_words(fixture: &Fixture, commands: &[String], tool: &str, words: &str) {
    let mut text = String::new();
    let is_named = await_until(2 * TIMEOUT, || {
        send(fixture, commands);
        text = fixture.lab.bash(tool).text().into();
        text.contains(words)
    });
    assert!(is_named, "`{tool}` does not say \"{words}\":\n{text}");
}

#[test]
#[ignore = "long suite"]
fn the_tools_name_the_key_and_the_node_that_stand_out() {
    let mut fixture = Fixture::new("16", "");
    let reads: Vec<_> = (0..2_000).map(|key| format!("EXISTS cart:{key}")).collect();
    send(&fixture, &["SADD basket milk".to_owned()]);
    let wrong_type = [&reads[..50], &vec!["HSET basket milk 2".to_owned(); 20]].concat();
    for tool in ["dynamo-ctl doctor", "dynamo-ctl latency", "dynamo-top --batch -n 1 -o json --pane findings"]
    {
        await_words(&fixture, &wrong_type, tool, "they are HSET requests for `basket`");
    }

    let mut report = serde_json::Value::Null;
    let is_uneven = await_until(2 * TIMEOUT, || {
        send(&fixture, &reads);
        report = serde_json::from_str(fixture.run("doctor --only unlike-peers -o json").text()).unwrap();
        report["notes"] == 1
    });
    assert!(is_uneven, "{report}");
    assert!(
        fixture.record(Check::UnlikePeers, None, &report).what.starts_with("node-1 receives "),
        "{report}"
    );
    await_words(&fixture, &reads, "dynamo-ctl node show node-1", " requests/s (its peers: ");
    fixture.end(TRIGGERS, &[]);
}
