//! Starts, reloads and stops a node.
//!
//! | module | purpose |
//! |---|---|
//! | `preflight`, `clone_check`, `replay_memory` | checks before the node starts |
//! | `host` | the host's disks and limits, and its description |
//! | `address`, `peer_list` | this node's address, and those of its peers |
//! | `reload`, `certificate` | live configuration and certificates |
//! | [`signals`], [`pid_file`], `systemd` | process supervision and graceful shutdown |
//! | `logging` | the log's level and format |
//! | `error`, `start_failure`, [`fatal`] | failures and exit statuses |

mod address;
mod certificate;
mod clone_check;
mod error;
pub mod fatal;
pub(crate) mod host;
pub(crate) mod logging;
pub(crate) mod peer_list;
pub mod pid_file;
pub(crate) mod preflight;
mod reload;
mod replay_memory;
pub mod signals;
pub(crate) mod start_failure;
pub(crate) mod systemd;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dynamo_core::durable::NodeIdentity;
use dynamo_core::entropy::Entropy;
use dynamo_core::ids::ShardCount;
use dynamo_core::interface::effect::Effects;
use dynamo_core::node::Node;
use dynamo_core::time::Instant;
use dynamo_transport::{Clock, Credentials, Endpoint, Identity, LinkError, Role, Settings};
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Program;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

pub(crate) use self::address::{advertised, fallback};
use self::address::{await_advertised, follow};
use self::certificate::files::CertificateFiles;
use self::certificate::{expiry, renewal};
pub use self::error::{Fault, StartError};
use self::host::describe::describe;
use self::reload::LiveConfig;
use crate::audit::Audit;
use crate::clocks::Clocks;
use crate::config::{Config, Tls};
use crate::context::ServerContext;
use crate::context::inbox::{self, Dispatcher, NodeEvent};
use crate::control::ReloadRequest;
use crate::gateway::{Gateway, GatewayConfig, GatewayTls};
use crate::observe::archiver::Archiver;
use crate::observe::http::MetricsServer;
use crate::observe::incidents::Monitor;
use crate::observe::telemetry::{Archive, Recorder};
use crate::observe::{process, usage};
use crate::peers::Peers;
use crate::runtime::{Runtime, StopReason, Worker};
use crate::server;
use crate::store::{Opened, Store};

/// How long in-flight responses get to be sent before connections are closed.
const LINGER: Duration = Duration::from_millis(100);

/// The time for peers to learn of a drain and stop forwarding updates, whose outcome would otherwise be unknown.
const DRAIN_MIN: Duration = Duration::from_millis(100);

/// The shortest drain of a node that leaves the cluster. Unlike a stop, it has no deadline, so it can always wait for a load balancer.
const DEPARTURE_MIN_MS: u64 = 2_000;

/// How long to wait for the remote ends to acknowledge that connections are closing.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A running node. Dropping it aborts the node like a crash; [`Daemon::stop`] shuts it down gracefully.
#[derive(Debug)]
pub struct Daemon {
    tls: Tls,
    pub(crate) certificate_files: Arc<CertificateFiles>,
    gateway_config: GatewayConfig,
    identity: Identity,
    /// Publishes the current certificate to the expiry monitor.
    certificate_updates: watch::Sender<Identity>,
    endpoint: Endpoint,
    pub(crate) server: Arc<ServerContext>,
    pub(crate) config: LiveConfig,
    /// Reload commands. The signal loop takes the receiver.
    pub(crate) reloads: Option<mpsc::UnboundedReceiver<ReloadRequest>>,
    /// Accepts QUIC connections.
    accept_task: JoinHandle<()>,
    /// Records connections that the transport rejects in the audit log.
    rejections_task: JoinHandle<()>,
    /// Refreshes the bucket usage.
    usage_task: JoinHandle<()>,
    runtime: JoinHandle<(StopReason, Store)>,
    /// Taken during graceful shutdown.
    audit: Option<Audit>,
    http: Option<MetricsServer>,
    pub(crate) gateway: Gateway,
    drain: Duration,
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.accept_task.abort();
        self.rejections_task.abort();
        self.usage_task.abort();
        self.runtime.abort();
    }
}

impl Daemon {
    /// Loads certificates, binds the listeners, opens the store and starts serving. Requires a tokio runtime.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        let certificate_files = CertificateFiles::new(&config);
        let (credentials, node) = credentials(&config.tls)?;
        let gateway_tls =
            GatewayTls::read(&config.gateway, &credentials).map_err(StartError::GatewayCertificate)?;
        let identity = credentials.identity().clone();
        let endpoint = Endpoint::bind(config.listen, &credentials, Settings::default()).map_err(|error| {
            match (&error, crate::store::holder(&config.data_dir)) {
                (LinkError::AddressInUse { .. }, Some(pid)) => {
                    StartError::Running { name: identity.name.clone(), pid, source: error }
                }
                _ => error.into(),
            }
        })?;
        let (dispatcher, inboxes) = inbox::dispatcher(ShardCount::up_to(config.threads()));
        let opened = open(&config, &identity, node, dispatcher.clone()).await?;
        let state = opened.durable.persisted.as_ref().map(|persisted| &persisted.metadata.state);
        let recorded = state.and_then(|state| Some(state.members.get(&node)?.address));
        let address = await_advertised(&config, endpoint.local_addr(), recorded).await;
        if let Some(address) = clone_check::find_original(&endpoint, node, recorded, address).await {
            return Err(StartError::Cloned { name: identity.name, address });
        }
        let me = NodeIdentity {
            cluster: identity.cluster,
            node,
            name: identity.name.clone(),
            address,
            zone: config.zone.clone(),
            program: Program::this(),
        };
        tracing::info!(
            name = %me.name, %node, cluster = %me.cluster, listen = %endpoint.local_addr(), advertise = %address,
            zone = %me.zone, boot = %opened.durable.boot, recovery = %opened.outcome(),
            corruptions = Some(opened.store.integrity().corruptions).filter(|&count| count > 0),
            "node {} is ready", me.name,
        );
        let (certificate_updates, watched) = watch::channel(identity.clone());
        tokio::spawn(expiry::watch(watched, Clock::system()));
        let audit = open_audit(&config, &opened).await?;
        let server = Arc::new(ServerContext::new(node, identity.name.clone(), dispatcher, audit.auditor()));
        server.pauses.start().map_err(|error| StartError::Interrupted(error.to_string()))?;
        server.lifecycle.watch_outdated(opened.store.outdated_flag());
        opened.store.limit_memory(&server.records);
        server.tls.set(&credentials, gateway_tls.certificate.as_ref());
        process::prepare();
        server.backups.load(&config.data_dir);
        let live = LiveConfig::new(&config, &server);
        let service = Arc::clone(&server.usage);
        let metadata = server.metadata.subscribe();
        let usage = usage::start(service, node, metadata, opened.store.usage(), endpoint.clone());
        let (reload_sender, reloads) = mpsc::unbounded_channel();
        let runtime = build_runtime(&config, me, opened, &endpoint, &server, reload_sender)?;
        runtime.update_readiness();
        let http = start_http(&config, &runtime).await?;
        server.metadata.send_replace(runtime.node.metadata().cloned());
        let gateway = Gateway::start(&config.gateway, gateway_tls, &server, getrandom::u64()?);
        let gateway = gateway.map_err(|(address, source)| StartError::Gateway { address, source })?;
        tokio::spawn(expiry::watch(gateway.watch_tls(), Clock::system()));
        if let Some(name) = config.advertise {
            let events = server.dispatcher.control.clone();
            tokio::spawn(follow(name, endpoint.local_addr(), address, events, Arc::clone(&server.failing)));
        }
        Ok(Self {
            gateway,
            config: live,
            reloads: Some(reloads),
            drain: Duration::from_millis(config.drain_ms),
            gateway_config: config.gateway,
            tls: config.tls,
            certificate_files,
            identity,
            certificate_updates,
            accept_task: tokio::spawn(server::accept(endpoint.clone(), Arc::clone(&server))),
            rejections_task: tokio::spawn(server::rejections::record(endpoint.clone(), audit.auditor())),
            runtime: tokio::spawn(runtime.run(inboxes)),
            usage_task: tokio::spawn(usage),
            audit: Some(audit),
            http,
            endpoint,
            server,
        })
    }

    /// The bound QUIC address.
    pub fn address(&self) -> SocketAddr {
        self.endpoint.local_addr()
    }

    /// The address for metrics and health checks, if enabled.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http.as_ref().map(MetricsServer::address)
    }

    /// The identity in the node's certificate.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Reloads the CA, and the certificates and keys of the node and the gateway; an error changes nothing.
    pub async fn reload(&self) -> Result<(), StartError> {
        let tls = self.tls.clone();
        let files = Arc::clone(&self.certificate_files);
        let read = move || {
            files.loading();
            credentials(&tls)
        };
        let (credentials, _) = blocking(read).await??;
        let config = self.gateway_config.clone();
        let own = credentials.clone();
        let gateway_tls = blocking(move || GatewayTls::read(&config, &own))
            .await?
            .map_err(StartError::GatewayCertificate)?;
        self.endpoint.reload(&credentials)?;
        self.server.tls.set(&credentials, gateway_tls.certificate.as_ref());
        self.gateway.reload(gateway_tls);
        let renewed = NodeEvent::CertificateRenewed(credentials.identity().summary());
        // Fails only if the runtime has exited.
        _ = self.server.dispatcher.control.send(renewed);
        self.certificate_updates.send_replace(credentials.identity().clone());
        Ok(())
    }

    /// Stores a certificate for the key that the node has generated. [`Self::reload`] puts it to use.
    pub(crate) async fn store_certificate(&self, pem: String) -> Result<(), String> {
        let tls = self.tls.clone();
        let own = self.identity.clone();
        let key = self.server.tls.take_next_key();
        blocking(move || renewal::store(&tls, &own, pem, key)).await.map_err(|error| error.to_string())?
    }

    /// Waits for a fatal error. Must not be called again once it has returned.
    pub async fn failed(&mut self) -> Fault {
        let (ended, store) = match (&mut self.runtime).await {
            Ok(ended) => ended,
            Err(error) => return Fault::Defect(error.to_string()),
        };
        // Not awaited: closing the store joins its threads, which may be stuck.
        tokio::task::spawn_blocking(move || store.close());
        match ended {
            StopReason::Poisoned(reason) => Fault::Store(reason),
            StopReason::Stopped => Fault::Defect("the runtime exited unexpectedly".into()),
        }
    }

    /// Shuts down gracefully: fails readiness, drains, closes the gateway, finishes the other requests within
    /// five seconds, and closes the store.
    pub async fn stop(mut self) -> Result<(), Fault> {
        self.server.lifecycle.begin_stop();
        if self.server.dispatcher.control.send(NodeEvent::Drain).is_ok() {
            tokio::time::sleep(self.drain.max(DRAIN_MIN)).await;
        }
        self.gateway.stop().await;
        self.server.is_stopping.store(true, Relaxed);
        self.accept_task.abort();
        // If the runtime has already exited, no requests are in flight.
        let _ = self.server.dispatcher.control.send(NodeEvent::Stop);
        let (ended, store) = (&mut self.runtime).await.map_err(|error| Fault::Defect(error.to_string()))?;
        if let Some(audit) = self.audit.take() {
            // Admin responses wait for their audit entries, so flush those before closing connections.
            blocking(move || audit.close()).await.map_err(|error| Fault::Defect(error.to_string()))?;
        }
        tokio::time::sleep(LINGER).await;
        self.endpoint.shutdown("the node is stopping", CLOSE_TIMEOUT).await;
        if let Some(http) = self.http.take() {
            http.stop().await;
        }
        if let StopReason::Poisoned(reason) = ended {
            return Err(Fault::Store(reason));
        }
        blocking(move || store.close()).await.map_err(|error| Fault::Defect(error.to_string()))
    }
}

/// Loads the configured credentials, and returns them with the node id in the certificate.
pub(crate) fn credentials(tls: &Tls) -> Result<(Credentials, NodeId), StartError> {
    let credentials = Credentials::read(&tls.ca, &tls.cert, &tls.key)?;
    let identity = credentials.identity();
    match identity.node {
        Some(node) if identity.role == Role::Node => Ok((credentials, node)),
        _ => Err(StartError::NotANode { path: tls.cert.clone(), identity: Box::new(identity.clone()) }),
    }
}

async fn start_http(config: &Config, runtime: &Runtime) -> Result<Option<MetricsServer>, StartError> {
    let Some(address) = config.http.listen else { return Ok(None) };
    let http = MetricsServer::start(address, runtime.archiver.clone(), Arc::clone(&runtime.server.lifecycle));
    let http = http.await.map_err(|source| StartError::Http { address, source })?;
    tracing::info!(address = %http.address(), "serving /metrics, /health/live and /health/ready over HTTP");
    Ok(Some(http))
}

async fn open(
    config: &Config,
    identity: &Identity,
    node: NodeId,
    dispatcher: Dispatcher,
) -> Result<Opened, StartError> {
    let dir = config.data_dir.clone();
    if let Some(shortage) = blocking(move || replay_memory::shortage(&dir, process::memory_limit()?)).await? {
        tracing::warn!("{}; {}", shortage.cause, shortage.hint);
        start_failure::report(config, shortage).await;
    }
    let dir = config.data_dir.clone();
    let mut settings = config.store.clone();
    let cluster = identity.cluster;
    settings.purge_interval_ms = config.core.reap_interval_ms;
    let complete = Box::new(move |completions| dispatcher.complete(completions));
    Ok(blocking(move || Store::open(&dir, cluster, node, settings, complete)).await??)
}

async fn open_audit(config: &Config, opened: &Opened) -> Result<Audit, StartError> {
    let dir = config.data_dir.clone();
    let boot = opened.durable.boot;
    let audit = blocking(move || Audit::open(&dir, boot)).await?;
    audit.map_err(|source| StartError::Audit { path: config.data_dir.clone(), source })
}

fn build_runtime(
    config: &Config,
    me: NodeIdentity,
    Opened { store, durable }: Opened,
    endpoint: &Endpoint,
    server: &Arc<ServerContext>,
    reloads: mpsc::UnboundedSender<ReloadRequest>,
) -> Result<Runtime, StartError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed)?;
    let clocks = Clocks::new();
    let mut effects = Effects::default();
    let own = [me.address, endpoint.local_addr()];
    let peers = Peers::new(own, endpoint.clone(), Arc::clone(server), &config.seeds);
    let archiver = Archiver::start(Archive::new(me.node, durable.boot), Arc::clone(&server.clients));
    let archiver = archiver.map_err(|error| StartError::Interrupted(error.to_string()))?;
    let monitor = Monitor::new(describe(config, endpoint.identity()), durable.recovery, durable.boot);
    let shards = server.dispatcher.shards;
    let now = clocks.now();
    let mut seeds = Entropy::new(seed);
    let departure_ms = config.drain_ms.max(DEPARTURE_MIN_MS);
    let core = dynamo_core::config::Config { shards, departure_ms, ..config.core.clone() };
    let node = Node::new(now, me, core, durable, seeds.draw_block(), &mut effects);
    let workers = shards.ids().map(|id| Mutex::new(Worker::new(id, now, seeds.draw_block())));
    // Set before serving, because audit entries record the metadata version that a request saw.
    server.state_version.store(node.metadata().map_or(0, |metadata| metadata.state.version), Relaxed);
    Ok(Runtime {
        node,
        store,
        peers,
        endpoint: endpoint.clone(),
        server: Arc::clone(server),
        clocks,
        workers: workers.collect(),
        effects,
        queries: HashMap::new(),
        commands: HashMap::new(),
        unknown_outcomes: HashMap::new(),
        reloads,
        calls: 0,
        recorder: Recorder::new(now),
        archiver,
        transfers: Vec::new(),
        next_load_report: Instant::default(),
        next_backlog_report: Instant::default(),
        stop_deadline: None,
        sent_machine: monitor.machine.clone(),
        monitor: Box::new(monitor),
    })
}

/// Runs `work` on the blocking thread pool.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, StartError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| StartError::Interrupted(error.to_string()))
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Subject, Window};
    use dynamo_types::id::ClusterId;

    use super::*;
    use crate::daemon::fatal::FatalError;
    use crate::store::Completion;

    fn config(home: &std::path::Path) -> Config {
        let window = Window::days_from(Clock::system().now(), 1);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let subject = Subject::Node { node: NodeId(1), name: "node-1".parse().unwrap() };
        let issued = authority.issue(&subject, window).unwrap();
        issued.write(&home.join("node.crt"), &home.join("node.key")).unwrap();
        std::fs::write(home.join("ca.crt"), authority.certificate_pem()).unwrap();
        let text = "listen = \"127.0.0.1:0\"\ndata_dir = \"data\"\n\
                    [tls]\nca = \"ca.crt\"\ncert = \"node.crt\"\nkey = \"node.key\"\n";
        Config::parse(text, &home.join("node.toml")).unwrap()
    }

    /// Sends an HTTP request, and returns the status and body.
    async fn fetch(address: SocketAddr, request: &str) -> (u16, String) {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        let request = format!("{request} HTTP/1.1\r\nHost: here\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
    }

    #[tokio::test]
    async fn serves_metrics_and_health_when_enabled() {
        let home = tempfile::tempdir().unwrap();
        let mut config = config(home.path());
        config.http.listen = Some(([127, 0, 0, 1], 0).into());
        let daemon = Daemon::start(config.clone()).await.unwrap();
        let address = daemon.http_address().unwrap();
        let (status, metrics) = fetch(address, "GET /metrics").await;
        assert_eq!(status, 200);
        assert!(metrics.contains("dynamo_node_info{node=\"0000000000000001\",boot=\"1\"} 1\n"), "{metrics}");
        assert_eq!(fetch(address, "GET /health/live").await, (200, "ok\n".to_owned()));
        assert_eq!(
            fetch(address, "GET /health/ready").await,
            (503, "waiting to join a cluster\n".to_owned())
        );
        assert_eq!(fetch(address, "GET /data").await.0, 404);
        assert_eq!(fetch(address, "POST /metrics").await.0, 405);

        let taken = config.http.listen.insert(address).to_string();
        config.data_dir = home.path().join("other");
        let error = Daemon::start(config).await.unwrap_err();
        assert!(error.to_string().contains(&taken), "{error}");
        assert_eq!(FatalError::from(error).exit.code(), 4);
        daemon.stop().await.unwrap();
        // A process forked by another test inherits the socket until it calls exec.
        let closed = async { while tokio::net::TcpStream::connect(address).await.is_ok() {} };
        tokio::time::timeout(Duration::from_secs(20), closed).await.expect("the port is released");
    }

    #[tokio::test]
    async fn idle_connections_do_not_block_health_checks() {
        let home = tempfile::tempdir().unwrap();
        let mut config = config(home.path());
        config.http.listen = Some(([127, 0, 0, 1], 0).into());
        let daemon = Daemon::start(config).await.unwrap();
        let address = daemon.http_address().unwrap();
        let mut silent = Vec::new();
        for _ in 0..400 {
            silent.push(tokio::net::TcpStream::connect(address).await.unwrap());
        }
        let answer = tokio::time::timeout(Duration::from_mins(1), fetch(address, "GET /health/live")).await;
        assert_eq!(answer.expect("a response despite the idle connections"), (200, "ok\n".to_owned()));
    }

    #[test]
    fn remote_metrics_are_opt_in() {
        let text = "data_dir = \"data\"\n[tls]\nca = \"a\"\ncert = \"b\"\nkey = \"c\"\n[http]\nlisten = \"0.0.0.0:9107\"\n";
        let error = Config::parse(text, std::path::Path::new("node.toml")).unwrap_err().to_string();
        assert!(error.contains("not a loopback address"), "{error}");
        Config::parse(&format!("{text}allow_remote = true"), std::path::Path::new("node.toml")).unwrap();
    }

    #[tokio::test]
    async fn store_failure_exits_with_status_5() {
        let home = tempfile::tempdir().unwrap();
        let mut daemon = Daemon::start(config(home.path())).await.unwrap();
        let poisoned = Completion::Poisoned("the disk is gone".into());
        daemon.server.dispatcher.complete(vec![poisoned]);
        let fault = daemon.failed().await;
        assert_eq!(fault, Fault::Store("the disk is gone".into()));
        let fatal = FatalError::from(fault);
        assert_eq!(fatal.exit.code(), 5);
        assert!(fatal.cause.contains("the disk is gone"), "{fatal}");
    }

    #[tokio::test]
    async fn store_failure_during_shutdown_is_reported() {
        let home = tempfile::tempdir().unwrap();
        let daemon = Daemon::start(config(home.path())).await.unwrap();
        let poisoned = Completion::Poisoned("the disk is gone".into());
        daemon.server.dispatcher.complete(vec![poisoned]);
        assert_eq!(daemon.stop().await, Err(Fault::Store("the disk is gone".into())));
    }
}
