//! Durability across kill -9, graceful shutdown, and running out of file descriptors.

use std::sync::Arc;

use dynamo_types::quorum::Quorum;
use dynamo_types::wire::rpc::{Response, Verb};
use rustix::process::Signal;

use crate::fixture::{Fixture, request};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

const WRITERS: usize = 16;

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_kill_9() {
    let fixture = Arc::new(Fixture::new());
    let mut process = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let bucket = fixture.client(1).await.bucket().await;
    let mut acknowledged = Vec::new();
    for round in 0..3 {
        let boot = fixture.observer(1).await.whoami().await.boot;
        let acked = Arc::new(Mutex::new(Vec::new()));
        let mut writers = JoinSet::new();
        for writer in 0..WRITERS {
            let client = fixture.client(1).await;
            let acked = Arc::clone(&acked);
            writers.spawn(async move {
                for n in 0.. {
                    let key = format!("round-{round}-writer-{writer}-{n}");
                    let put = crate::fixture::put(bucket, &key, Some(&key), None);
                    let put = request(Verb::Put(put));
                    // The node was killed, so this write is unacknowledged and its outcome unknown.
                    let Ok(response) = client.try_ask::<_, Response>(&put).await else {
                        return;
                    };
                    response.result.unwrap();
                    acked.lock().await.push(key);
                }
            });
        }
        while acked.lock().await.len() < 300 {
            crate::fixture::pause().await;
        }
        process.kill_9();
        // Do not wait for the writers' connections to time out.
        writers.abort_all();
        while let Some(ended) = writers.join_next().await {
            assert!(!ended.is_err_and(|error| error.is_panic()), "a write failed");
        }
        acknowledged.append(&mut *acked.lock().await);

        process = fixture.spawn(1);
        let observer = fixture.observer(1).await;
        assert!(observer.whoami().await.boot > boot);
        observer.await_status("it is whole", |s| s.partitions_compared == s.partitions_owned).await;
        let client = fixture.client(1).await;
        for key in &acknowledged {
            assert_eq!(client.value(bucket, key).await.as_deref(), Some(key.as_str()), "in round {round}");
        }
    }
    process.signal(Signal::TERM);
    assert_eq!(process.code().await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_member_catches_up_after_restart() {
    let fixture = Fixture::new();
    let _others = [fixture.spawn(1), fixture.spawn(2)];
    let mut third = fixture.spawn(3);
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    third.kill_9();
    for n in 0..50 {
        client.put(bucket, &format!("key-{n}"), Some("value"), None).await.unwrap();
    }
    let _third = fixture.spawn(3);
    let observer = fixture.observer(3).await;
    observer.await_status("it has what it missed", |status| status.store.records == 50).await;
    for n in [1, 2] {
        let observer = fixture.observer(n).await;
        observer.await_status("no hints are left", |status| status.store.hints == 0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sigint_exits_0_and_keeps_data() {
    let fixture = Arc::new(Fixture::new());
    let mut process = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    client.put(bucket, "key", Some("value"), None).await.unwrap();
    process.signal(Signal::INT);
    assert_eq!(process.code().await, Some(0));

    let _process = fixture.spawn(1);
    fixture
        .observer(1)
        .await
        .await_status("it is whole", |s| s.partitions_compared == s.partitions_owned)
        .await;
    assert_eq!(fixture.client(1).await.value(bucket, "key").await.as_deref(), Some("value"));
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_stops_a_node_with_a_hung_disk() {
    let fixture = Fixture::new();
    let mut node = fixture.spawn(1);
    let file = fixture.node_dir(1).join("data/BOOT");
    while !file.exists() {
        crate::fixture::pause().await;
    }
    node.kill_9();
    // Opening a FIFO blocks forever if its other end is never opened.
    std::fs::remove_file(&file).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&file).status().unwrap().success());
    let mut node = fixture.spawn(1);
    // The node installs its signal handlers and binds its address before it opens the store.
    while !dynamo_testkit::network::is_bound(fixture.address(1)) {
        crate::fixture::pause().await;
    }
    node.signal(Signal::TERM);
    assert_eq!(node.code().await, Some(0));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn file_descriptor_exhaustion_is_not_reported_as_corruption() {
    // Only Linux can change the limits of another process.
    use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

    let fixture = Fixture::new();
    fixture.configure_store(1, "memtable_bytes = 65536\n");
    let mut node = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    let value = "x".repeat(40_000);
    // Too few tables for a compaction. If one failed first, the node would refuse writes instead of exiting.
    let keys = ["milk", "eggs"];
    for key in keys {
        client.put(bucket, key, Some(&value), None).await.unwrap();
    }
    // Otherwise the next start would count the keys.
    fixture.observer(1).await.await_usage().await;
    node.signal(Signal::TERM);
    assert_eq!(node.code().await, Some(0));

    let mut node = fixture.spawn(1);
    let observer = fixture.observer(1).await;
    observer.await_status("it is whole", |s| s.partitions_compared == s.partitions_owned).await;
    let client = fixture.client(1).await;
    let pid = Pid::from_child(&node.0);
    let most = getrlimit(Resource::Nofile).maximum;
    let before = prlimit(Some(pid), Resource::Nofile, Rlimit { current: Some(4), maximum: most }).unwrap();
    assert_eq!(before.current, before.maximum, "it has raised its limit as far as it may");
    for number in 0..40 {
        // A flush has to create a table.
        let put = crate::fixture::put(bucket, &format!("new-{number}"), Some(&value), None);
        if client.try_ask::<_, Response>(&request(Verb::Put(put))).await.is_err() {
            break;
        }
    }
    assert_eq!(node.code().await, Some(5));
    let log = fixture.log(1);
    assert!(log.contains("Too many open files") && log.contains("raise the open file limit"), "{log}");
    assert!(!log.contains("corrupt") && !log.contains("directory"), "{log}");

    let _node = fixture.spawn(1);
    let client = fixture.client(1).await;
    fixture
        .observer(1)
        .await
        .await_status("it is whole", |s| s.partitions_compared == s.partitions_owned)
        .await;
    for key in keys {
        assert_eq!(client.value(bucket, key).await.as_ref(), Some(&value));
    }
}
