//! A node that resumes from a long pause runs none of the input that waited through it.

use std::time::Duration;

use dynamo_types::id::RequestId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::rpc::{BatchItem, Response, Stamping, Verb};
use futures_util::future::join_all;
use rustix::process::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::fixture::{Fixture, TIMEOUT, pause, put, request};

const REDIS: u8 = 101;
const HTTP: u8 = 102;

async fn send(fixture: &Fixture, port: u8, text: &str) -> TcpStream {
    let connected = timeout(TIMEOUT, TcpStream::connect(fixture.address(port))).await;
    let mut stream = connected.expect("room in the listen backlog").unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    stream
}

/// Opens a connection, and waits until the node serves it.
async fn open(fixture: &Fixture, port: u8, text: &str) -> TcpStream {
    let mut stream = send(fixture, port, text).await;
    stream.read_u8().await.unwrap();
    stream
}

fn http(method: &str, path: &str, length: usize, body: &str) -> String {
    let headers = format!("host: localhost\r\ncontent-length: {length}");
    format!("{method} /v1/buckets/default/{path} HTTP/1.1\r\n{headers}\r\n\r\n{body}")
}

#[tokio::test(flavor = "multi_thread")]
async fn no_interface_runs_input_that_waited_through_a_pause() {
    let fixture = Fixture::new();
    let [quic, redis_port, http_port] = [1, REDIS, HTTP].map(|n| fixture.address(n));
    let settings = format!(
        "listen = '{quic}'\n[gateway]\nredis_listen = '{redis_port}'\nhttp_listen = '{http_port}'\n\
         plain_text = true\nanonymous = true\ndatabases = ['default']\n"
    );
    fixture.configure(1, &settings);
    let process = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let native = fixture.client(1).await;
    let bucket = native.bucket().await;

    let line = "{\"key\": \"bulk\", \"value\": \"1\"}\n";
    let script = "EVAL \"redis.call('set', KEYS[1], 1)\" 1 script\r\n";
    let read = http("GET", "keys/http", 0, "");
    let write = http("PUT", "keys/http", 1, "1");
    let established = [
        (open(&fixture, REDIS, "PING\r\n").await, "SET redis 1\r\n"),
        (open(&fixture, REDIS, "MULTI\r\nSET multi 1\r\n").await, "EXEC\r\n"),
        (open(&fixture, REDIS, "PING\r\n").await, script),
        (open(&fixture, HTTP, &read).await, write.as_str()),
        (open(&fixture, HTTP, &http("POST", "write", 1 + line.len(), "\n")).await, line),
    ];
    let slow = "EVAL \"for i = 1, 9e6 do end\" 1 started\r\n".repeat(300);
    let mut streams =
        vec![send(&fixture, REDIS, &format!("SET started 1\r\n{slow}SET pipeline 1\r\n")).await];
    let started = async {
        while native.value(bucket, "started").await.is_none() {
            pause().await;
        }
    };
    timeout(TIMEOUT, started).await.unwrap();

    process.signal(Signal::STOP);
    let pid = rustix::process::Pid::from_child(&process.0);
    rustix::process::waitpid(Some(pid), rustix::process::WaitOptions::UNTRACED).unwrap();
    for (mut stream, rest) in established {
        stream.write_all(rest.as_bytes()).await.unwrap();
        streams.push(stream);
    }
    // More than the usual backlog of 128, if the system allows it.
    let allowed = std::fs::read_to_string("/proc/sys/net/core/somaxconn");
    for _ in 0..allowed.map_or(100, |text| text.trim().parse().unwrap()).min(200) {
        streams.push(send(&fixture, REDIS, "SET redis-backlog 1\r\n").await);
    }
    streams.push(send(&fixture, HTTP, &http("PUT", "keys/http-backlog", 1, "1")).await);
    for stream in &mut streams {
        stream.shutdown().await.unwrap();
    }
    let item = BatchItem::Put(RequestId(1), Stamping::default(), put(bucket, "batch", Some("1"), None));
    let requests = [Verb::Put(put(bucket, "native", Some("1"), None)), Verb::Batch(vec![item])].map(request);
    let resume = async {
        sleep(Duration::from_secs(2)).await;
        process.signal(Signal::CONT);
    };
    tokio::join!(join_all(requests.iter().map(|request| native.try_ask::<_, Response>(request))), resume);
    for mut stream in streams {
        // Unread input makes the close a reset.
        _ = timeout(TIMEOUT, stream.read_to_end(&mut Vec::new())).await.unwrap();
    }

    let client = fixture.client(1).await;
    let mut written = Vec::new();
    for key in "redis multi script pipeline redis-backlog http bulk http-backlog native batch".split(' ') {
        written.extend(client.get(bucket, key).await.unwrap().siblings.first().map(|_| key));
    }
    assert!(written.is_empty(), "{written:?}");
    open(&fixture, REDIS, script).await;
    open(&fixture, HTTP, &write).await;
    for key in ["script", "http"] {
        assert_eq!(client.value(bucket, key).await.as_deref(), Some("1"), "{key}");
    }
    fixture.await_log(1, &["was paused"]).await;
}
