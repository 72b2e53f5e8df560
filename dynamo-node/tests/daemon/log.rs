//! What a node logs, and that it keeps serving and stops cleanly when its log destination is full, closed or blocked.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, PipeWriter, Read, Write};
use std::process::{Command, Stdio};

use dynamo_transport::Subject;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::access::{Grant, SecretHash};
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::{Plane, control};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::process::Signal;

use crate::fixture::{Fixture, Process, name};

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_peer_is_one_warning_by_name_and_a_stopped_one_is_none() {
    let fixture = Fixture::new();
    let [_one, two, mut three] = [1, 2, 3].map(|n| fixture.spawn(n));
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let observer = fixture.observer(1).await;
    observer.await_status("it has met both", |s| s.partitions_compared == s.partitions_owned).await;
    for n in [1, 2] {
        fixture.await_log_times(n, &["peer connected"], 2).await;
    }
    let before = fixture.log(1).len();
    three.kill_9();
    two.signal(Signal::TERM);
    for peer in ["peer=node-2", "peer=node-3"] {
        fixture.await_log(1, &["peer connection lost", peer]).await;
        fixture.await_log(1, &["peer unreachable", peer]).await;
    }
    fixture.await_log(1, &["INFO", "peer=node-2", "Down"]).await;
    fixture.await_log(1, &["WARN", "peer is down", "peer=node-3"]).await;
    let log = fixture.log(1).split_off(before);
    assert_eq!(log.lines().filter(|line| line.contains("WARN") && line.contains("peer")).count(), 1, "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_rejections_are_logged_in_words_and_without_a_token_hash() {
    let fixture = Fixture::new();
    let _node = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let admin = fixture.caller(1, &Subject::Admin(name("alice")), Plane::Admin).await;
    let grant = Grant { name: name("shop"), buckets: Vec::new(), is_read_only: false };
    let token = (SecretHash::of(b"secret"), grant, TokenOptions::default());
    admin.command(&control::Command::IssueToken(token)).await.unwrap();
    fixture.dialler(&Subject::Client(name("carl"))).dial(fixture.address(1), Plane::Admin).await.unwrap_err();
    fixture.await_log(1, &["connection rejected", "carl"]).await;
    let log = fixture.log(1);
    assert!(log.contains("admin=\"issue access token shop\""), "{log}");
    assert!(!["SecretHash", "Some(", "Ok(", " { "].iter().any(|form| log.contains(form)), "{log}");
}

/// Asserts that the node serves before and after a certificate reload, which it logs, and then stops cleanly.
async fn assert_serves_and_stops(fixture: &Fixture, mut node: Process) {
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    client.put(bucket, "key", Some("value"), None).await.unwrap();
    let serial = fixture.write_certificate(1);
    drop(serial);
    let before = fixture.observer(1).await.whoami().await.serial;
    node.signal(Signal::HUP);
    while fixture.observer(1).await.whoami().await.serial == before {
        crate::fixture::pause().await;
    }
    assert_eq!(client.value(bucket, "key").await.as_deref(), Some("value"));
    node.signal(Signal::TERM);
    assert_eq!(node.code().await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn node_survives_a_full_log_disk() {
    let fixture = Fixture::new();
    let full = File::options().write(true).open("/dev/full").unwrap();
    let node = fixture.spawn_logging_to(1, full);
    assert_serves_and_stops(&fixture, node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_survives_a_closed_log_pipe() {
    let fixture = Fixture::new();
    let (reader, writer) = std::io::pipe().unwrap();
    let node = fixture.spawn_logging_to(1, writer);
    let mut first = String::new();
    BufReader::new(reader).read_line(&mut first).unwrap();
    assert!(first.contains("node-1"), "{first}");
    assert_serves_and_stops(&fixture, node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_log_pipe_does_not_block_the_node() {
    let fixture = Fixture::new();
    let (mut reader, mut writer) = std::io::pipe().unwrap();
    let filled = fill(&mut writer);
    let node = fixture.spawn_logging_to(1, writer);
    assert_serves_and_stops(&fixture, node).await;
    // Lines that could not be written before the exit are dropped.
    let mut read = Vec::new();
    reader.read_to_end(&mut read).unwrap();
    assert_eq!(read.len(), filled);
}

#[tokio::test(flavor = "multi_thread")]
async fn buffered_log_lines_arrive_when_the_reader_resumes() {
    let fixture = Fixture::new();
    let (mut reader, mut writer) = std::io::pipe().unwrap();
    let filled = fill(&mut writer);
    let mut node = fixture.spawn_logging_to(1, writer);
    fixture.observer(1).await;
    let mut read = vec![0; filled];
    reader.read_exact(&mut read).unwrap();
    let mut first = String::new();
    BufReader::new(reader).read_line(&mut first).unwrap();
    assert!(first.contains("node node-1 is ready"), "{first}");
    node.kill_9();
}

/// Fills a pipe, and returns the number of bytes written.
fn fill(pipe: &mut PipeWriter) -> usize {
    let flags = fcntl_getfl(&*pipe).unwrap();
    fcntl_setfl(&*pipe, flags | OFlags::NONBLOCK).unwrap();
    let mut filled = 0;
    let error = loop {
        match pipe.write(b"x") {
            Ok(written) => filled += written,
            Err(error) => break error,
        }
    };
    assert_eq!(error.kind(), ErrorKind::WouldBlock, "{error}");
    fcntl_setfl(&*pipe, flags).unwrap();
    filled
}

#[test]
fn dev_survives_unwritable_output() {
    let lab = dynamo_testkit::Lab::on_disk();
    let mut dev = lab.command("dynamo-node");
    dev.args(["dev", "--nodes", "1", "--base-port", "0"]);
    let full = || File::options().write(true).open("/dev/full").unwrap();
    let mut dev: std::process::Child =
        Command::spawn(dev.stdin(Stdio::null()).stdout(full()).stderr(full())).unwrap();
    let is_up = || lab.ctl(&["status"]).code == 0;
    assert!(dynamo_testkit::await_until(dynamo_testkit::wait::TIMEOUT, is_up), "it is up");
    // Killing the node makes `dev` print a message, and it must survive the failed write.
    let pid = std::fs::read_to_string(lab.state_home().join("dynamo/dev/node-1/pid")).unwrap();
    let pid = rustix::process::Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
    rustix::process::kill_process(pid, Signal::KILL).unwrap();
    let is_down = || lab.ctl(&["status"]).code != 0;
    assert!(dynamo_testkit::await_until(dynamo_testkit::wait::TIMEOUT, is_down), "it is down");
    rustix::process::kill_process(rustix::process::Pid::from_child(&dev), Signal::TERM).unwrap();
    assert_eq!(dev.wait().unwrap().code(), Some(0));
}
