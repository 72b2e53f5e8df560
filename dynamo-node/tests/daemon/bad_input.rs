//! Invalid requests, bytes, configurations, directories and addresses. Each gets a clear error, and none
//! stops a running node.

use std::os::unix::fs::PermissionsExt;
use std::process::Output;

use bytes::Bytes;
use dynamo_transport::LinkError;
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::Value;
use dynamo_types::wire::control::QueryResult;
use dynamo_types::wire::rpc::{Answer, Response, Verb};
use dynamo_types::wire::{self, Plane};

use crate::fixture::{Fixture, get, key, node_subject, put};
use tokio::time::Instant;

#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests_are_rejected_and_counted() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let client = fixture.client(1).await;
    let observer = fixture.observer(1).await;
    for garbage in [&b""[..], b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", &[0x7f; 4096]] {
        let deadline = Instant::now() + crate::fixture::TIMEOUT;
        let answer = client.connection.ask(Bytes::copy_from_slice(garbage), deadline).await.unwrap();
        let response: Response = wire::decode("response", &answer).unwrap();
        assert!(matches!(response.result, Err(Failure::Malformed { .. })), "{response:?}");
        let answer = observer.connection.ask(Bytes::copy_from_slice(garbage), deadline).await.unwrap();
        let seen: QueryResult = wire::decode("seen", &answer).unwrap();
        assert!(matches!(seen, Err(Failure::Malformed { .. })), "{seen:?}");
    }
    assert_eq!(observer.status().await.counters.refused_requests, 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn protocol_violations_close_the_connection() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let two = fixture.caller(1, &node_subject(2), Plane::Peer).await;
    let refused = two.try_ask::<_, ()>(&"ask").await.unwrap_err();
    assert!(
        matches!(&refused, LinkError::Declined { reason, .. } if reason.contains("only one-way messages")),
        "{refused}"
    );
    two.connection.try_tell(Bytes::from_static(b"\xff\xff")).unwrap();
    let end = two.connection.closed().await;
    assert!(end.to_string().contains("malformed envelope"), "{end}");
    let client = fixture.client(1).await;
    client.connection.try_tell(Bytes::from_static(b"tell")).unwrap();
    let end = client.connection.closed().await;
    assert!(end.to_string().contains("one-way messages are not allowed"), "{end}");
    fixture.observer(1).await.await_status("all are counted", |s| s.counters.refused_requests == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_rejects_requests_before_bootstrap() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let failure = fixture.client(1).await.get(BucketId(1), "key").await.unwrap_err();
    assert!(matches!(&failure, Failure::Waiting { node } if node == "node-1"), "{failure}");
    assert_eq!(fixture.observer(1).await.whoami().await.state_version, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn out_of_range_requests_and_invalid_contexts_are_rejected() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;

    let unknown = client.get(BucketId(bucket.0 ^ 1), "key").await.unwrap_err();
    assert_eq!(unknown, Failure::UnknownBucket);

    for r in [0, 2, 255] {
        let Verb::Get(mut wrong) = get(bucket, "key") else { unreachable!() };
        wrong.r = Some(r);
        let failure = client.request(Verb::Get(wrong)).await.unwrap_err();
        assert!(
            matches!(&failure, Failure::BadQuorum { name, given, max: 1 } if name == "r" && *given == r),
            "{failure}"
        );
        let mut wrong = put(bucket, "key", Some("value"), None);
        wrong.w = Some(r);
        let failure = client.request(Verb::Put(wrong)).await.unwrap_err();
        assert!(
            matches!(&failure, Failure::BadQuorum { name, given, max: 1 } if name == "w" && *given == r),
            "{failure}"
        );
    }

    let mut oversized = put(bucket, "key", None, None);
    oversized.value = Some(Value::from(vec![b'x'; 64 * 1024 + 1]));
    let failure = client.request(Verb::Put(oversized)).await.unwrap_err();
    assert_eq!(failure, Failure::ValueTooLong { bytes: 64 * 1024 + 1, max: 64 * 1024 });

    let written = client.put(bucket, "key", Some("value"), None).await.unwrap();
    let foreign = client.put(bucket, "other", Some("value"), written.context.clone()).await.unwrap_err();
    assert_eq!(foreign, Failure::ContextForeign);
    let mut bytes = written.context.unwrap().as_bytes().to_vec();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    let forged = Context::new(bytes).unwrap();
    let failure = client.put(bucket, "key", Some("value"), Some(forged)).await.unwrap_err();
    assert_eq!(failure, Failure::ContextForged);
    let failure =
        client.put(bucket, "key", Some("value"), Some(Context::new("").unwrap())).await.unwrap_err();
    assert_eq!(failure, Failure::ContextForged);

    assert!(matches!(client.request(get(bucket, "key")).await, Ok(Answer::Got(_))));
    assert_eq!(client.value(bucket, "key").await.as_deref(), Some("value"));
    assert_eq!(key("key").as_bytes(), b"key");
}

/// Returns the exit code and the error, cause and hint lines.
fn refused(output: &Output) -> (i32, [String; 3]) {
    let words = String::from_utf8(output.stderr.clone()).unwrap();
    let lines: Vec<String> = words.lines().map(str::to_owned).collect();
    let from = lines.iter().position(|line| line.starts_with("error: ")).unwrap_or_else(|| panic!("{words}"));
    let three: [String; 3] = lines[from..].to_vec().try_into().unwrap_or_else(|_| panic!("{words}"));
    assert!(three[1].starts_with("cause: ") && three[2].starts_with("hint: "), "{words}");
    (output.status.code().unwrap(), three)
}

#[test]
fn invalid_config_exits_2_and_names_the_line() {
    let fixture = Fixture::new();
    let file = fixture.config_file(1);
    let path = file.to_str().unwrap();
    let good = std::fs::read_to_string(&file).unwrap();
    assert_eq!(fixture.run(&["check", "--config", path]).status.code(), Some(0));
    for (text, cause, hint) in [
        (good.replace("listen", "lisen"), "node.toml:1: unknown key `lisen`", "did you mean `listen`?"),
        (good.replace("\"data\"", "7"), "node.toml:2: data_dir:", "use a value such as `data_dir ="),
        (good.replace("node.key", "no.key"), "no.key", "[tls]"),
        (
            format!("seeds = [\"node-2\"]\n{good}"),
            "node.toml:1: seeds: `node-2` is not",
            "`seeds = [\"10.0.0.2:7000\"",
        ),
        (format!("{good}[core]\ngossip_interval_ms = -1\n"), "node.toml:10: gossip_interval_ms:", "= 1000`"),
    ] {
        std::fs::write(&file, text).unwrap();
        for verb in ["run", "check"] {
            let (code, [_, message, hinted]) = refused(&fixture.run(&[verb, "--config", path]));
            assert_eq!(code, 2);
            assert!(message.contains(cause), "{message}");
            assert!(hinted.contains(hint), "{hinted}");
        }
    }
    let (code, [_, cause, hint]) = refused(&fixture.run(&["run", "--config", "/nowhere/node.toml"]));
    assert_eq!(code, 2);
    assert!(cause.contains("/nowhere/node.toml") && hint.contains("--config"), "{cause} {hint}");
    std::fs::write(&file, &good).unwrap();
    let (code, [_, cause, _]) = refused(&fixture.run(&["run", "--config", path, "--log-level", "loud"]));
    assert_eq!(code, 2);
    assert!(cause.contains("`loud`"), "{cause}");
}

#[test]
fn world_readable_key_exits_2_with_advice() {
    let fixture = Fixture::new();
    let file = fixture.config_file(1);
    let key = fixture.node_dir(1).join("node.key");
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).unwrap();
    let (code, [_, cause, _]) = refused(&fixture.run(&["run", "--config", file.to_str().unwrap()]));
    assert_eq!(code, 2);
    assert!(cause.contains("chmod 600"), "{cause}");
}

#[test]
fn non_node_certificate_exits_2() {
    let fixture = Fixture::new();
    let file = fixture.config_file(1);
    let node_dir = fixture.node_dir(1);
    let issued = fixture
        .authority
        .issue(
            &dynamo_transport::Subject::Admin(crate::fixture::name("alice")),
            crate::fixture::valid_window(),
        )
        .unwrap();
    issued.write(&node_dir.join("node.crt"), &node_dir.join("node.key")).unwrap();
    let (code, [_, cause, _]) = refused(&fixture.run(&["run", "--config", file.to_str().unwrap()]));
    assert_eq!(code, 2);
    assert!(cause.contains("admin alice") && cause.contains("not a node certificate"), "{cause}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_in_use_exits_4() {
    let fixture = Fixture::new();
    let file = fixture.config_file(1);
    let _taken = std::net::UdpSocket::bind(fixture.address(1)).unwrap();
    let (code, [_, cause, hint]) = refused(&fixture.run(&["run", "--config", file.to_str().unwrap()]));
    assert_eq!(code, 4);
    assert!(cause.contains("already in use") && hint.contains("listen"), "{cause} {hint}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_in_use_or_of_another_cluster_exits_3() {
    let fixture = Fixture::new();
    let one = fixture.start(1).await;
    let file = fixture.config_file(2);
    let text = std::fs::read_to_string(&file).unwrap().replace("\"data\"", "\"../node-1/data\"");
    std::fs::write(&file, text).unwrap();
    let run = || refused(&fixture.run(&["run", "--config", file.to_str().unwrap()]));
    let (code, [_, cause, _]) = run();
    assert_eq!(code, 3);
    assert!(cause.contains("in use"), "{cause}");
    one.stop().await.unwrap();
    let (code, [_, cause, _]) = run();
    assert_eq!(code, 3);
    assert!(cause.contains("belongs to node"), "{cause}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_reports_startup_errors_and_accepts_a_running_node() {
    let fixture = Fixture::new();
    let file = fixture.config_file(1);
    let path = file.to_str().unwrap();
    let good = std::fs::read_to_string(&file).unwrap();
    let listen = fixture.address(1).to_string();
    std::fs::write(fixture.node_dir(1).join("letter"), "precious").unwrap();
    for (text, code, cause) in [
        (good.replace("\"data\"", "\"letter\""), 3, "letter"),
        (good.replace("\"data\"", "\"letter/data\""), 3, "letter"),
        // An address for documentation, which no machine has.
        (good.replace(&listen, "192.0.2.1:7400"), 4, "192.0.2.1:7400"),
        (format!("pid_file = \"missing/pid\"\n{good}"), 2, "missing/pid"),
    ] {
        std::fs::write(&file, text).unwrap();
        for verb in ["check", "run"] {
            let (exit, [_, message, _]) = refused(&fixture.run(&[verb, "--config", path]));
            assert_eq!(exit, code, "{verb}: {message}");
            assert!(message.contains(cause), "{verb}: {message}");
        }
    }
    std::fs::write(&file, &good).unwrap();
    let taken = std::net::UdpSocket::bind(fixture.address(1)).unwrap();
    let (exit, [_, message, _]) = refused(&fixture.run(&["check", "--config", path]));
    assert!(exit == 4 && message.contains("already in use"), "{message}");
    drop(taken);
    let _one = fixture.start(1).await;
    assert_eq!(fixture.run(&["check", "--config", path]).status.code(), Some(0));
}
