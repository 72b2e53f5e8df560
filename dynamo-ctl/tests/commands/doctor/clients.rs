//! Incidents that applications cause.

use std::cell::RefCell;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use dynamo_ops::findings::Check;
use dynamo_testkit::wait::TIMEOUT;

use super::Fixes;
use super::commands::HOST;
use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[
    Check::RejectedTokens,
    Check::RejectedRequests,
    Check::ClientErrors,
    Check::Connections,
    Check::Descriptors,
];

pub(crate) const FIXES: Fixes = &[
    (Check::RejectedTokens, &["token issue"]),
    (Check::RejectedRequests, &["token set"]),
    (Check::Connections, &["node reload"]),
    (Check::Descriptors, &[HOST]),
];

/// Sends a request to a gateway port of node-1, and waits for the reply to begin.
fn send(fixture: &Fixture, protocol: &str, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(fixture.cluster.gateway(1, protocol)).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    // The node may reject it before reading all of it.
    _ = stream.write_all(request.as_bytes());
    _ = BufReader::new(&stream).read_line(&mut String::new());
    stream
}

/// Whether node-1 serves an HTTP request on each of `count` connections that are open together.
fn serves(fixture: &Fixture, request: &str, count: usize) -> bool {
    let open = |_| {
        let mut stream = TcpStream::connect(fixture.cluster.gateway(1, "http")).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(2))).ok()?;
        stream.write_all(request.as_bytes()).ok()?;
        let status = BufReader::new(&stream).lines().next()?.ok()?;
        status.contains(" 200 ").then_some(stream)
    };
    (0..count).map(open).collect::<Option<Vec<_>>>().is_some()
}

fn http(method: &str, query: &str, token: &str, body: &str) -> String {
    format!(
        "{method} /v1/buckets/default/keys/cart{query} HTTP/1.1\r\nHost: localhost\r\n\
         Authorization: Bearer {token}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn repeat(protocol: &str, request: &str) -> impl Fn(&Fixture) {
    move |fixture| (0..4).for_each(|_| drop(send(fixture, protocol, request)))
}

fn token(fixture: &Fixture, name: &str) -> String {
    fixture.expect(0, &format!("token issue {name}")).text().trim().to_owned()
}

#[test]
#[ignore = "long suite"]
fn application_faults_are_named_first() {
    let mut fixture = Fixture::for_incidents("");
    let shop = token(&fixture, "shop");
    let old = token(&fixture, "old");
    let client = "token:shop at 127.0.0.1 (http)";

    fixture.expect(0, "put cart milk");
    let large = http("PUT", "", &shop, &"x".repeat(900_000));
    send(&fixture, "http", &large.replacen("cart", "large", 1));
    assert_eq!(fixture.json(0, "doctor --only rejected-requests")["notes"], 0, "a large value is no fault");

    let oversized = http("PUT", "", &shop, &"x".repeat(dynamo_types::key::VALUE_BYTES_MAX + 1));
    let words = format!("{client} writes oversized values in bucket default");
    let found = fixture.first(Check::RejectedRequests, &words, repeat("http", &oversized));
    fixture.follow(&found, "value-too-long");

    fixture.expect(0, "token revoke old --yes");
    let revoked = http("GET", "", &old, "");
    let found = fixture.first(
        Check::RejectedTokens,
        "the revoked token old is still in use",
        repeat("http", &revoked),
    );
    let secret = RefCell::new(old);
    fixture.fix(
        |fixture| serves(fixture, &http("GET", "", secret.borrow().trim(), ""), 1),
        |fixture| _ = secret.replace(fixture.run_quoted(&[&found], "token issue new").text().to_owned()),
    );

    let stream = "*2\r\n$4\r\nXLEN\r\n$1\r\nk\r\n";
    fixture.first(Check::RejectedRequests, "unsupported commands or options (XLEN)", repeat("redis", stream));

    let words = format!("{client} gets `bad-quorum` errors in bucket default on node-1");
    fixture.first(Check::ClientErrors, &words, repeat("http", &http("GET", "?r=7", &shop, "")));

    let read = http("GET", "", &shop, "");
    fixture.expect(0, "token set shop --rate 1");
    let found = fixture.first(
        Check::RejectedRequests,
        &format!("{client} exceeds its rate limit"),
        repeat("http", &read),
    );
    fixture.fix(
        |fixture| serves(fixture, &read, 20),
        |fixture| _ = fixture.run_quoted(&[&found], "token set shop --rate 1000"),
    );
    fixture.await_cleared(Check::RejectedRequests, None, &[]);

    leak(&mut fixture, &read, client);
    fixture.end(TRIGGERS, FIXES);
}

fn leak(fixture: &mut Fixture, request: &str, client: &str) {
    let file = fixture.cluster.node(1).join("node.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(&file, config.replace("[gateway]", "[gateway]\nconnections_max = 8")).unwrap();
    fixture.expect(0, "node reload node-1");
    let mut leaked = Vec::new();
    let words = format!("the http port of node-1 is at its connection limit (8 of 8 open); {client} holds 8");
    let found =
        fixture.first(Check::Connections, &words, |fixture| leaked.push(send(fixture, "http", request)));
    fixture.follow(&found, "shop");
    fixture.fix(
        |fixture| serves(fixture, request, 9),
        |fixture| {
            fs::write(&file, config.replace("[gateway]", "[gateway]\nconnections_max = 100")).unwrap();
            fixture.run_quoted(&[&found], "node reload node-1");
        },
    );
    fixture.await_cleared(Check::Connections, None, &[]);
    let _held = send(fixture, "http", request);

    let pid = fixture.cluster.pid(1);
    let found = fixture.first(Check::Descriptors, "out of file descriptors", |fixture| {
        let open = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().count();
        // A few stay free, or the store could fail at any time.
        fixture.lab.bash(&format!("prlimit --pid {pid} --nofile={}:", open + open / 10)).expect_code(0);
    });
    assert!(found.what.starts_with("node-1 ") && found.what.contains(client), "{found:?}");
    // Using up the last descriptors could stop the store, so connect only once there is room.
    let has_room = |fixture: &Fixture| {
        let limit = fixture.shell(&format!("prlimit --pid {pid} --nofile --noheadings --output SOFT"));
        let open = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().count();
        limit.text().trim().parse::<usize>().unwrap() > open + 60 && serves(fixture, request, 50)
    };
    fixture.fix(has_room, |fixture| fixture.run_steps(&found));
}
