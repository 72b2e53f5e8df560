//! The fixture of the daemon's tests: a CA, nodes in a temporary directory, and raw protocol clients.
//!
//! Nodes run in the test process, over real QUIC on a loopback address that no other test uses. Tests of exit
//! codes and kill -9 run the real program.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use dynamo_node::{Config, Daemon, StartError};
use dynamo_transport::{
    Authority, Clock, Connection, Credentials, Endpoint, Issued, LinkError, Settings, Subject, Window,
};
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, ClusterId, Name, NodeId, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::admin::{AdminResult, Init, InitMember};
use dynamo_types::wire::client::{Ancestry, Get, Got, Put, Written};
use dynamo_types::wire::control::{self, Query, QueryResult, Report};
use dynamo_types::wire::envelope::{encode_command, encode_query};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use dynamo_types::wire::status::Whoami;
use dynamo_types::wire::{self, Plane};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::TempDir;
use tokio::time::Instant;

/// The timeout of all waits. It is generous, since these tests do not measure speed.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(1);

const DAY_S: u64 = 24 * 60 * 60;
const CLUSTER: ClusterId = ClusterId(0xc1);

pub(crate) fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub(crate) fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

/// A validity period from a year ago until a year from now.
pub(crate) fn valid_window() -> Window {
    Window { not_before: now_s() - 365 * DAY_S, not_after: now_s() + 365 * DAY_S }
}

/// A validity period that has ended.
pub(crate) fn expired_window() -> Window {
    Window { not_before: now_s() - 400 * DAY_S, not_after: now_s() - 35 * DAY_S }
}

pub(crate) fn node_subject(n: u8) -> Subject {
    Subject::Node { node: NodeId(n.into()), name: name(&format!("node-{n}")) }
}

pub(crate) fn authority() -> Authority {
    Authority::create(CLUSTER, valid_window()).unwrap()
}

/// A test cluster's directory, IP address and CA.
pub(crate) struct Fixture {
    home: TempDir,
    ip: Ipv4Addr,
    pub(crate) authority: Authority,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        let ip = format!("{}.1", dynamo_testkit::own_network()).parse().unwrap();
        Self { home: tempfile::tempdir().unwrap(), ip, authority: authority() }
    }

    /// Where node `n` listens, whether it runs or not.
    pub(crate) fn address(&self, n: u8) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(self.ip), 7000 + u16::from(n))
    }

    pub(crate) fn node_dir(&self, n: u8) -> PathBuf {
        self.home.path().join(format!("node-{n}"))
    }

    /// Writes the configuration and certificate files of node `n`, and returns the configuration's path.
    pub(crate) fn config_file(&self, n: u8) -> PathBuf {
        let node_dir = self.node_dir(n);
        self.write_certificate(n);
        let file = node_dir.join("node.toml");
        let more = std::fs::read_to_string(node_dir.join("more.toml")).unwrap_or_default();
        let store = std::fs::read_to_string(node_dir.join("store.toml")).unwrap_or_default();
        let listen = format!("listen = \"{}\"\n", self.address(n));
        let listen = if more.contains("listen = ") { String::new() } else { listen };
        let text = format!(
            "{listen}data_dir = \"data\"\n{more}\
             [tls]\nca = \"ca.crt\"\ncert = \"node.crt\"\nkey = \"node.key\"\n\
             [store]\ndisk_free_bytes_min = 0\n{store}",
        );
        std::fs::write(&file, text).unwrap();
        file
    }

    /// Sets the extra top-level configuration lines of node `n`, replacing any earlier ones.
    pub(crate) fn configure(&self, n: u8, lines: &str) {
        std::fs::create_dir_all(self.node_dir(n)).unwrap();
        std::fs::write(self.node_dir(n).join("more.toml"), lines).unwrap();
    }

    /// Sets the extra lines of its `[store]` table.
    pub(crate) fn configure_store(&self, n: u8, lines: &str) {
        std::fs::create_dir_all(self.node_dir(n)).unwrap();
        std::fs::write(self.node_dir(n).join("store.toml"), lines).unwrap();
    }

    /// The log of node `n`, if it ran as a process.
    pub(crate) fn log(&self, n: u8) -> String {
        std::fs::read_to_string(self.node_dir(n).join("log")).unwrap_or_default()
    }

    /// Waits until the process of node `n` has logged a line with all these substrings.
    pub(crate) async fn await_log(&self, n: u8, words: &[&str]) {
        self.await_log_times(n, words, 1).await;
    }

    /// Like [`Self::await_log`], for `times` matching lines.
    pub(crate) async fn await_log_times(&self, n: u8, words: &[&str], times: usize) {
        let deadline = Instant::now() + TIMEOUT;
        let has_all = |line: &&str| words.iter().all(|word| line.contains(word));
        while self.log(n).lines().filter(has_all).count() < times {
            assert!(Instant::now() < deadline, "node {n} never said {words:?}:\n{}", self.log(n));
            pause().await;
        }
    }

    /// Issues and installs a new certificate for node `n`.
    pub(crate) fn write_certificate(&self, n: u8) -> Issued {
        let node_dir = self.node_dir(n);
        let issued = self.authority.issue(&node_subject(n), valid_window()).unwrap();
        issued.write(&node_dir.join("node.crt"), &node_dir.join("node.key")).unwrap();
        std::fs::write(node_dir.join("ca.crt"), self.authority.certificate_pem()).unwrap();
        issued
    }

    pub(crate) fn config(&self, n: u8) -> Config {
        Config::read(&self.config_file(n)).unwrap()
    }

    /// Starts node `n` in the test process. Retries while a previous instance releases its port and
    /// directory.
    pub(crate) async fn start(&self, n: u8) -> Daemon {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match Box::pin(Daemon::start(self.config(n))).await {
                Ok(daemon) => return daemon,
                Err(
                    StartError::Address(LinkError::AddressInUse { .. })
                    | StartError::Running { .. }
                    | StartError::Store(_),
                ) if Instant::now() < deadline => {
                    pause().await;
                }
                Err(error) => panic!("node {n} does not start: {error}"),
            }
        }
    }

    /// A node in the test process keeps its port after it stops, until its last connection has drained.
    pub(crate) async fn await_free_port(&self, n: u8) {
        let deadline = Instant::now() + TIMEOUT;
        while let Err(error) = UdpSocket::bind(self.address(n)) {
            assert!(Instant::now() < deadline, "the port of node {n} is not released: {error}");
            pause().await;
        }
    }

    /// Runs the real program until it ends.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        self.program(arguments).output().unwrap()
    }

    /// Starts node `n` as a process that logs to a file in its directory.
    pub(crate) fn spawn(&self, n: u8) -> Process {
        std::fs::create_dir_all(self.node_dir(n)).unwrap();
        let log = std::fs::File::options().create(true).append(true).open(self.node_dir(n).join("log"));
        self.spawn_logging_to(n, log.unwrap())
    }

    /// Like [`Self::spawn`], with another destination for the log.
    pub(crate) fn spawn_logging_to(&self, n: u8, log: impl Into<Stdio>) -> Process {
        let config = self.config_file(n);
        let mut program = self.program(&["run", "--config", config.to_str().unwrap()]);
        Process(program.stderr(log).spawn().unwrap())
    }

    fn program(&self, arguments: &[&str]) -> Command {
        let mut program = Command::new(env!("CARGO_BIN_EXE_dynamo-node"));
        program.args(arguments).env_clear().env("HOME", self.home.path());
        program.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        program
    }

    /// Issues credentials from the cluster's CA.
    pub(crate) fn credentials(&self, subject: &Subject, window: Window) -> Credentials {
        credentials(&self.authority, &self.authority, subject, window)
    }

    /// A dialler with the cluster's credentials.
    pub(crate) fn dialler(&self, subject: &Subject) -> Endpoint {
        Endpoint::dialer(&self.credentials(subject, valid_window()), Settings::default()).unwrap()
    }

    /// Connects to a plane of node `n`, retrying until it is up.
    pub(crate) async fn caller(&self, n: u8, subject: &Subject, plane: Plane) -> Caller {
        let endpoint = self.dialler(subject);
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match endpoint.dial(self.address(n), plane).await {
                Ok(connection) => return Caller { connection },
                Err(error) if Instant::now() >= deadline => panic!("node {n} is not there: {error}"),
                Err(_) => pause().await,
            }
        }
    }

    /// A client of node `n`.
    pub(crate) async fn client(&self, n: u8) -> Caller {
        self.caller(n, &Subject::Client(name("carl")), Plane::Client).await
    }

    /// An operator's status connection to node `n`.
    pub(crate) async fn observer(&self, n: u8) -> Caller {
        self.caller(n, &Subject::Operator(name("olga")), Plane::Status).await
    }

    /// Bootstraps a cluster of waiting nodes through the first of them.
    pub(crate) async fn bootstrap(&self, nodes: &[u8], quorum: Quorum) -> AdminResult {
        let mut members = Vec::new();
        for &n in nodes {
            members.push(self.observer(n).await.whoami().await);
        }
        self.bootstrap_with(nodes[0], &members, quorum).await
    }

    /// A cluster of one node, which runs inside the test.
    pub(crate) async fn start_single_node(&self) -> Daemon {
        let daemon = self.start(1).await;
        self.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
        daemon
    }

    /// Asks one node to bootstrap a cluster, whether or not its members are running.
    pub(crate) async fn bootstrap_with(
        &self,
        founder: u8,
        members: &[Whoami],
        quorum: Quorum,
    ) -> AdminResult {
        let member = |who: &Whoami| InitMember {
            node: who.node,
            name: who.name.clone(),
            address: who.address,
            zone: who.zone.clone(),
            weight: 1,
        };
        let init = Init {
            name: name("test"),
            quorum,
            partitions: Partitions::new(16).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 64 * 1024,
            buckets: Vec::new(),
            members: members.iter().map(member).collect(),
        };
        let admin = self.caller(founder, &Subject::Admin(name("alice")), Plane::Admin).await;
        admin.command(&control::Command::Init(init)).await
    }
}

/// Credentials issued by `signed_by` that also trust the CA `trusts`.
pub(crate) fn credentials(
    signed_by: &Authority,
    trusts: &Authority,
    subject: &Subject,
    window: Window,
) -> Credentials {
    // Validate them at a time within their window, so that expired credentials load and only the server
    // rejects them.
    let clock = Clock::new(move || u64::midpoint(window.not_before, window.not_after));
    let issued = signed_by.issue(subject, window).unwrap();
    let both = format!("{}{}", signed_by.certificate_pem(), trusts.certificate_pem());
    Credentials::from_pem(&both, &issued.certificate_pem, &issued.key_pem, &clock).unwrap()
}

pub(crate) async fn pause() {
    tokio::time::sleep(Duration::from_millis(20)).await;
}

/// A real process; killed when it is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Sends SIGKILL and waits for the process to exit.
    pub(crate) fn kill_9(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }

    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        let pid = rustix::process::Pid::from_child(&self.0);
        rustix::process::kill_process(pid, signal).unwrap();
    }

    /// Waits for the process to exit, and returns its code.
    pub(crate) async fn code(&mut self) -> Option<i32> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(status) = self.0.try_wait().unwrap() {
                return status.code();
            }
            assert!(Instant::now() < deadline, "it does not end");
            pause().await;
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A raw connection with helpers for typed requests.
pub(crate) struct Caller {
    pub(crate) connection: Connection,
}

impl Caller {
    pub(crate) async fn try_ask<T: Serialize, R: DeserializeOwned>(
        &self,
        message: &T,
    ) -> Result<R, LinkError> {
        let answer = self.connection.ask(wire::encode(message), Instant::now() + TIMEOUT).await?;
        Ok(wire::decode("answer", &answer).unwrap())
    }

    pub(crate) async fn ask<T: Serialize, R: DeserializeOwned>(&self, message: &T) -> R {
        self.try_ask(message).await.unwrap()
    }

    pub(crate) async fn query(&self, query: &Query) -> QueryResult {
        self.send(encode_query(self.connection.protocol(), query).unwrap()).await
    }

    pub(crate) async fn command(&self, command: &control::Command) -> AdminResult {
        self.send(encode_command(self.connection.protocol(), command).unwrap()).await
    }

    async fn send<R: DeserializeOwned>(&self, payload: Bytes) -> R {
        let response = self.connection.ask(payload, Instant::now() + TIMEOUT).await.unwrap();
        wire::decode("response", &response).unwrap()
    }

    pub(crate) async fn whoami(&self) -> Whoami {
        match self.query(&Query::Whoami).await {
            Ok(Report::Whoami(whoami)) => whoami,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn status(&self) -> NodeReport {
        match self.query(&Query::Status).await {
            Ok(Report::Status(status)) => *status,
            other => panic!("{other:?}"),
        }
    }

    /// Polls the status until it matches.
    pub(crate) async fn await_status(&self, what: &str, wanted: impl Fn(&NodeReport) -> bool) -> NodeReport {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let status = self.status().await;
            if wanted(&status) {
                return status;
            }
            assert!(Instant::now() < deadline, "not in time: {what}; {status:#?}");
            pause().await;
        }
    }

    /// Waits until the bucket usage is exact.
    pub(crate) async fn await_usage(&self) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let report = self.query(&Query::BucketUsage).await;
            if matches!(&report, Ok(Report::BucketUsage(usage)) if !usage.is_estimate) {
                return;
            }
            assert!(Instant::now() < deadline, "still counting: {report:?}");
            pause().await;
        }
    }

    pub(crate) async fn request(&self, verb: Verb) -> Result<Answer, Failure> {
        self.ask::<_, Response>(&request(verb)).await.result
    }

    /// The id of the default bucket.
    pub(crate) async fn bucket(&self) -> BucketId {
        match self.request(Verb::Map { known_version: 0 }).await {
            Ok(Answer::Map(Some(map))) => map.bucket_named(&name("default")).unwrap().0,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn get(&self, bucket: BucketId, key: &str) -> Result<Got, Failure> {
        match self.request(get(bucket, key)).await? {
            Answer::Got(got) => Ok(got),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn put(
        &self,
        bucket: BucketId,
        key: &str,
        value: Option<&str>,
        context: Option<Context>,
    ) -> Result<Written, Failure> {
        match self.request(Verb::Put(put(bucket, key, value, context))).await? {
            Answer::Written(written) => Ok(written),
            other => panic!("{other:?}"),
        }
    }

    /// The single value of a key, or `None` if it is absent or deleted.
    pub(crate) async fn value(&self, bucket: BucketId, key: &str) -> Option<String> {
        let got = self.get(bucket, key).await.unwrap();
        assert!(got.siblings.len() <= 1, "{got:?}");
        let value = got.siblings.into_iter().next()?.value?;
        Some(String::from_utf8(value.as_bytes().to_vec()).unwrap())
    }
}

/// A request with a unique id.
pub(crate) fn request(verb: Verb) -> Request {
    static REQUESTS: AtomicU64 = AtomicU64::new(0);
    let id = u128::from(std::process::id()) << 64 | u128::from(REQUESTS.fetch_add(1, Relaxed));
    let sent_ms = u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
    Request::new(RequestId(id), sent_ms, 30_000, verb)
}

pub(crate) fn key(text: &str) -> Key {
    Key::new(Bytes::copy_from_slice(text.as_bytes())).unwrap()
}

pub(crate) fn get(bucket: BucketId, of: &str) -> Verb {
    Verb::Get(Get { bucket, key: key(of), r: None, strict: None })
}

pub(crate) fn put(bucket: BucketId, of: &str, value: Option<&str>, context: Option<Context>) -> Put {
    let value = value.map(|text| Value::from(text.as_bytes().to_vec()));
    let w = None;
    let strict = None;
    let durability = None;
    let time_to_live_ms = None;
    Put {
        bucket,
        key: key(of),
        value,
        context,
        w,
        strict,
        durability,
        time_to_live_ms,
        ancestry: Ancestry::Context,
        protects_unseen: false,
    }
}
