//! Nodes behind a load balancer: readiness, draining, orderly stops, certificates and the connection limit.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, await_until, own_network};

use crate::fixture::SCRIPTS;

const OPERATIONS: &str = include_str!("../../../shared/docs/guides/operations.md");

const RSA: &str = "rsa:2048";
const ECDSA: &str = "ec -pkeyopt ec_paramgen_curve:P-256";

/// Killed when the test ends.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

/// Restarts a node with `top` added to its configuration, and with another `[gateway]`.
fn reconfigure(cluster: &mut Cluster, node: usize, top: &str, host: &str, gateway: &str) {
    let file = cluster.node(node).join("node.toml");
    let old = fs::read_to_string(&file).unwrap();
    let (head, tls) = old.split_once("[tls]").unwrap();
    let head = head.split("[gateway]").next().unwrap();
    let ports = format!("http_listen = \"{host}:7443\"\nredis_listen = \"{host}:6380\"");
    fs::write(file, format!("{top}\n{head}[gateway]\n{ports}\n{gateway}\n[tls]{tls}")).unwrap();
    cluster.terminate(node);
    cluster.restart(node);
}

/// Writes a self-signed `gateway.pem` and a group-readable key. Returns the settings that name them.
fn certificate(lab: &Lab, algorithm: &str, host: &str) -> String {
    lab.bash(&format!(
        "openssl req -x509 -nodes -newkey {algorithm} -subj /CN=shop -addext subjectAltName=IP:{host} \
         -keyout gateway.key -out gateway.pem && chmod 640 gateway.key"
    ))
    .expect_code(0);
    format!("cert = '{0}/gateway.pem'\nkey = '{0}/gateway.key'", lab.path().display())
}

fn connect(address: &str) -> BufReader<TcpStream> {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    BufReader::new(stream)
}

/// The first line of the reply; empty if the connection was closed.
fn ask(connection: &mut BufReader<TcpStream>, request: &str) -> String {
    connection.get_mut().write_all(format!("{request}\r\n").as_bytes()).unwrap();
    let mut line = String::new();
    connection.read_line(&mut line).unwrap();
    line.trim_end().to_owned()
}

fn await_readiness(cluster: &Cluster, node: usize, status: &str, reason: &str) {
    let mut response = String::new();
    let is_reported = await_until(TIMEOUT, || {
        let mut connection = connect(&cluster.gateway(node, "http"));
        response = ask(&mut connection, "GET /health/ready HTTP/1.0\r\n");
        connection.read_to_string(&mut response).unwrap();
        response.split(' ').nth(1) == Some(status) && response.contains(reason)
    });
    assert!(is_reported, "{response}");
    let pong = ask(&mut connect(&cluster.gateway(node, "redis")), "PING");
    assert!(pong.starts_with(if status == "200" { "+PONG" } else { "-LOADING" }), "{pong}");
}

fn expect_refusal(lab: &Lab, arguments: &str, reason: &str) {
    let refused = lab.bash(&format!("dynamo-ctl node drain {arguments}")).expect_code(9);
    assert!(refused.stderr.contains(reason), "{refused:?}");
}

#[test]
#[ignore = "long suite"]
fn nodes_restart_and_leave_behind_the_haproxy_of_the_manual_without_an_exception() {
    let lab = Lab::new();
    lab.require("PATH=$PATH:/usr/sbin; type haproxy openssl curl && python3 -c 'import redis'");
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    assert_eq!(ask(&mut connect(&cluster.gateway(1, "redis")), "SET first 1"), "+OK");
    let token = lab.ctl(&["token", "issue", "shop"]).expect_code(0);
    let network = own_network();
    let ca = lab.path().join("gateway.pem");
    let host = format!("{network}.10");
    let tls = certificate(&lab, ECDSA, &host);
    for node in 1..=4 {
        reconfigure(&mut cluster, node, "drain_ms = '2s'", &format!("{network}.{node}"), &tls);
    }
    lab.await_health();

    let config = OPERATIONS.split_once("```haproxy\n").unwrap().1.split_once("```").unwrap().0;
    let config = config.replace("192.0.2", &network).replace("/etc/haproxy/ca.pem", ca.to_str().unwrap());
    fs::write(lab.path().join("haproxy.cfg"), config).unwrap();
    let start = "PATH=$PATH:/usr/sbin; exec haproxy -db -n 100 -f haproxy.cfg >haproxy.log 2>&1";
    let _haproxy = Process(Command::new("sh").args(["-c", start]).current_dir(lab.path()).spawn().unwrap());
    let log = || fs::read_to_string(lab.path().join("haproxy.log")).unwrap();
    let probe = format!("curl -sf --noproxy '*' --cacert gateway.pem https://{host}:7443/health/ready");
    assert!(await_until(TIMEOUT, || lab.bash(&probe).code == 0), "{}", log());

    let mut python = Command::new("python3");
    python.arg(format!("{SCRIPTS}/rolling_restart.py"));
    python.env("HOST", &host).env("TOKEN", token.text().trim()).env("CA", &ca);
    let mut application = Process(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
    let mut output = BufReader::new(application.0.stdout.take().unwrap()).lines();
    assert_eq!(output.next().unwrap().unwrap(), "working");
    for (node, server) in (1..).zip(["a", "b", "c", "d"]) {
        let await_server = |state: &str| {
            let has_state =
                || log().rsplit(&format!("ready/{server} is ")).next().unwrap().starts_with(state);
            assert!(await_until(TIMEOUT, has_state), "{server} is not {state}: {}", log());
        };
        // Half of the nodes get only the signal, as from an orchestrator.
        if node % 2 == 1 {
            lab.ctl(&["node", "drain", &format!("node-{node}"), "--timeout", "50s"]).expect_code(0);
            await_server("DOWN");
        }
        cluster.terminate(node);
        await_server("DOWN");
        cluster.restart(node);
        lab.await_health();
        await_server("UP");
    }
    lab.bash("dynamo-ctl node leave node-4").expect_code(0);
    lab.commit_plan(&["--wait"]);
    // Waiting closes its standard input.
    assert!(application.0.wait().unwrap().success(), "{}", log());
}

/// Sends requests through a node until it closes the connections, which it must do while unready but still serving.
fn expect_drain_before_departure(cluster: &Cluster, node: usize, depart: impl FnOnce() + Send) {
    await_readiness(cluster, node, "200", "ok");
    let mut redis = connect(&cluster.gateway(node, "redis"));
    let mut idle = connect(&cluster.gateway(node, "http"));
    assert_eq!(ask(&mut redis, "SET k v"), "+OK");
    assert_eq!(ask(&mut idle, "GET /health/live HTTP/1.1\r\nhost: localhost\r\n"), "HTTP/1.1 200 OK");
    std::thread::scope(|scope| {
        scope.spawn(depart);
        scope.spawn(|| await_readiness(cluster, node, "503", "about to leave the cluster"));
        let is_closed = await_until(TIMEOUT, || {
            let mut reply = String::new();
            // A command that races with the close resets the connection.
            _ = redis.get_mut().write_all(b"SET k v\r\n").and_then(|()| redis.read_line(&mut reply));
            assert!(reply.is_empty() || reply == "+OK\r\n", "{reply}");
            reply.is_empty()
        });
        assert!(is_closed);
        idle.read_to_string(&mut String::new()).expect("the idle connection is closed");
    });
}

#[test]
fn a_cancelled_joiner_and_a_leaver_drain_first() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    let joiner = cluster.add(None);
    reconfigure(
        &mut cluster,
        joiner,
        "",
        &format!("{}.5", own_network()),
        "plain_text = true\nanonymous = true",
    );
    assert!(await_until(TIMEOUT, || lab.bash("dynamo-ctl node join node-5").code == 0));
    lab.bash("dynamo-ctl transfer pause").expect_code(0);
    lab.commit_plan(&[]);
    expect_drain_before_departure(&cluster, joiner, || {
        let cancel = "dynamo-ctl op cancel $(dynamo-ctl op list -o name | head -n 1)";
        lab.bash(&format!("{cancel} && dynamo-ctl transfer resume")).expect_code(0);
    });
    await_readiness(&cluster, joiner, "503", "waiting to join a cluster");

    lab.bash("dynamo-ctl node leave node-4").expect_code(0);
    expect_drain_before_departure(&cluster, 4, || drop(lab.commit_plan(&["--wait"])));
    await_readiness(&cluster, 4, "503", "no longer a cluster member");
}

#[test]
fn drain_and_readiness_follow_the_quorum() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    await_readiness(&cluster, 1, "200", "ok");
    lab.bash("dynamo-ctl bucket set all --create --r 3").expect_code(0);
    expect_refusal(&lab, "node-2", "reads would fail in 16 of 16 partitions of bucket all");
    lab.bash("dynamo-ctl bucket set all --r 2").expect_code(0);

    let mut client = connect(&cluster.gateway(3, "redis"));
    assert_eq!(ask(&mut client, "SET k v"), "+OK");
    lab.bash("dynamo-ctl node drain node-3 --timeout 50s").expect_code(0);
    await_readiness(&cluster, 3, "503", "draining");
    expect_refusal(&lab, "node-2", "node-3 is draining");
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.terminate(3));
        let last = std::iter::repeat_with(|| ask(&mut client, "SET k v")).find(|reply| reply != "+OK");
        assert_eq!(last.unwrap(), "", "every command is served until the connection closes");
    });

    expect_refusal(&lab, "node-2", "node-3 is down");
    expect_refusal(&lab, "node-2 --dry-run", "node-3 is down");
    await_readiness(&cluster, 2, "200", "ok");
    let forced = lab.bash("dynamo-ctl node drain node-2 --force 2>&1").expect_code(0);
    assert!(forced.text().contains("will cause an outage"), "{forced:?}");
    cluster.terminate(2);
    await_readiness(&cluster, 1, "503", "cannot reach a quorum for 16 of 16 partitions");
    cluster.restart(2);
    await_readiness(&cluster, 1, "200", "ok");
    let waiting = cluster.add(None);
    reconfigure(&mut cluster, waiting, "", &format!("{}.4", own_network()), "plain_text = true");
    await_readiness(&cluster, waiting, "503", "waiting to join a cluster");
}

#[test]
fn the_gateway_presents_an_ordinary_certificate_and_reloads_it() {
    let lab = Lab::new();
    lab.require("type openssl curl");
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let host = format!("{}.1", own_network());
    reconfigure(&mut cluster, 1, "", &host, &certificate(&lab, RSA, &host));
    let client = cluster.directory().join("certificates/client").display().to_string();
    let is_served = || {
        ["--tls-max 1.2", "--tlsv1.3"].iter().all(|version| {
            let curl = format!("curl -sf --noproxy '*' --cacert gateway.pem {version} https://{host}:7443");
            lab.bash(&format!(
                "{curl}/health/live && {curl}/v1/buckets --cert {client}.pem --key {client}.key"
            ))
            .code
                == 0
        })
    };
    assert!(is_served());
    lab.bash("cp gateway.key old.key").expect_code(0);
    certificate(&lab, ECDSA, &host);
    assert!(!is_served());
    cluster.reload(1);
    assert!(await_until(TIMEOUT, is_served));

    let check = format!("dynamo-node check --config {}/node.toml", cluster.node(1).display());
    assert!(lab.bash(&check).expect_code(0).text().contains("gateway certificate: CN=shop"));
    let refused = lab.bash(&format!("mv old.key gateway.key && {check}")).expect_code(2);
    assert!(refused.stderr.contains("gateway.key does not match"), "{refused:?}");
    cluster.reload(1);
    assert!(await_until(TIMEOUT, || cluster.log(1).contains("certificate reload failed")));
    assert!(is_served());
}

#[test]
fn clients_over_the_connection_limit_get_an_error() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let host = format!("{}.1", own_network());
    reconfigure(&mut cluster, 1, "", &host, "plain_text = true\nanonymous = true\nconnections_max = 1");
    let get = "GET /v1/buckets HTTP/1.1\r\nhost: localhost\r\n";
    for (protocol, request, served, rejected) in [
        ("redis", "PING", "+PONG", "-ERR max number of clients reached"),
        ("http", get, "HTTP/1.1 200 OK", "HTTP/1.1 503 Service Unavailable"),
    ] {
        let address = cluster.gateway(1, protocol);
        let mut first = connect(&address);
        assert_eq!(ask(&mut first, request), served);
        for _ in 0..100 {
            assert_eq!(ask(&mut connect(&address), request), rejected);
        }
        drop(first);
        assert!(await_until(TIMEOUT, || ask(&mut connect(&address), request) == served));
    }
    assert!(await_until(TIMEOUT, || cluster.log(1).contains("connection limit")));
}

#[test]
fn a_single_node_advertises_a_host_name_and_cannot_be_drained() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let file = cluster.node(1).join("node.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("advertise = '127.0.0.9'\n{config}")).unwrap();
    let address = cluster.addresses()[0];
    let checked =
        lab.bash(&format!("dynamo-node check -c {} --advertise localhost", file.display())).expect_code(0);
    assert!(checked.text().contains(&format!("advertised address: {address}")), "{checked:?}");
    cluster.terminate(1);
    cluster.restart_with(1, &[("DYNAMO_NODE_ADVERTISE", "localhost")]);
    lab.await_health();
    assert!(!cluster.log(1).contains("127.0.0.9"), "{}", cluster.log(1));
    expect_refusal(&lab, "node-1", "reads and writes would fail in 16 of 16 partitions (N=1");
}
