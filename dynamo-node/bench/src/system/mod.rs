//! The three-node clusters under test, and their clients.

#[cfg(feature = "cassandra")]
mod cassandra;
pub(crate) mod dev;
mod dynamo;
mod etcd;
pub(crate) mod http;
pub(crate) mod process;
mod protobuf;
pub(crate) mod redis;
pub(crate) mod servers;

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;

use self::dev::DevCluster;
use self::servers::Servers;
use crate::BoxError;
use crate::cost::Cost;
use crate::data::Values;
use crate::options::SystemKind;
use crate::report;
use crate::workload::{
    Cell, Change, KeyUsage, OVERWRITES, Operation, Workload, member, overwritten_key, read_key, read_keys,
    set_key,
};

pub(crate) const ETCD: &str = "etcd";

/// The number of concurrent workers that load the initial data.
const PRELOAD_WORKERS: u32 = 64;

/// The size of initial values that are only ever overwritten.
const PLACEHOLDER_BYTES: usize = 16;

/// When Cassandra syncs its commit log.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CommitLog {
    /// Before it acknowledges a write, like Dynamo.
    Batch,
    /// Every 10 s, which is its default.
    Periodic,
}

impl CommitLog {
    pub(crate) fn system_name(self) -> &'static str {
        match self {
            Self::Batch => "Cassandra, syncing",
            Self::Periodic => "Cassandra, default",
        }
    }
}

/// Three servers, and connections to them.
pub(crate) struct System {
    pub(crate) name: String,
    servers: Servers,
    connections: Connections,
    sessions: Vec<WorkerSession>,
    /// The value sizes whose read keys are loaded.
    filled: BTreeSet<u64>,
    /// The number of workers whose keys have had their initial overwrites.
    overwritten: u32,
}

/// Creates the workers' sessions.
enum Connections {
    Dynamo(dynamo::Connections),
    Unshared(dynamo::Connections),
    Etcd(etcd::Connections),
    Redis(redis::Connections),
    #[cfg(feature = "cassandra")]
    Cassandra(cassandra::Driver),
}

/// One worker's connection and client state.
pub(crate) enum WorkerSession {
    Dynamo(dynamo::WorkerSession),
    Etcd(etcd::WorkerSession),
    Redis(redis::WorkerSession),
    #[cfg(feature = "cassandra")]
    Cassandra(cassandra::Driver),
}

impl System {
    /// Starts a system in its own part of `directory`. Skips one that is not installed, with a warning.
    pub(crate) async fn start(
        kind: SystemKind,
        programs: &Path,
        directory: &Path,
    ) -> Result<Option<Self>, BoxError> {
        let skip = |program, package| {
            report::print_error(&format!("{program} is skipped: it is not installed (Debian: {package})"));
            None
        };
        Ok(match kind {
            SystemKind::Etcd if !servers::is_installed("etcd") => skip("etcd", "etcd-server"),
            SystemKind::Redis if !servers::is_installed("redis-server") => {
                skip("redis-server", "redis-server")
            }
            SystemKind::Etcd => Some(Self::new(ETCD, etcd::start(directory).await?)),
            SystemKind::Redis => Some(Self::new("Redis", redis::start(directory).await?)),
            SystemKind::Dynamo | SystemKind::Unshared | SystemKind::Resp => {
                let cluster = DevCluster::start(programs, &directory.join(format!("{kind:?}")), &[]).await?;
                let mut system = Self::attach(kind, &cluster).await?;
                system.servers = cluster.servers;
                Some(system)
            }
        })
    }

    #[cfg(feature = "cassandra")]
    pub(crate) async fn cassandra(
        jars: &Path,
        commit_log: CommitLog,
        directory: &Path,
    ) -> Result<Self, BoxError> {
        Ok(Self::new(commit_log.system_name(), cassandra::start(jars, commit_log, directory).await?))
    }

    #[cfg(not(feature = "cassandra"))]
    pub(crate) fn cassandra(_: &Path, _: CommitLog, _: &Path) -> std::future::Ready<Result<Self, BoxError>> {
        std::future::ready(Err(
            "this build has no driver for Cassandra; build it with `--features cassandra`".into(),
        ))
    }

    /// One interface of a running cluster, which has to outlive it.
    pub(crate) async fn attach(kind: SystemKind, cluster: &DevCluster) -> Result<Self, BoxError> {
        let mut servers = Servers::default();
        let mut addresses = Vec::new();
        for node in 1..=cluster.profile.addresses.len() {
            servers.processes.push(cluster.pid(node)?);
            if kind == SystemKind::Resp {
                addresses.push(cluster.gateways(node)?[1]);
            }
        }
        let native = dynamo::connect(&cluster.profile).await?;
        let (name, connections) = match kind {
            SystemKind::Resp => {
                ("this store, RESP", Connections::Redis(redis::Connections { addresses, needs_wait: false }))
            }
            SystemKind::Unshared => ("separate clients", Connections::Unshared(native)),
            _ => (report::STORE, Connections::Dynamo(native)),
        };
        Ok(Self::new(name, (servers, connections)))
    }

    fn new(name: &str, (servers, connections): (Servers, Connections)) -> Self {
        let sessions = Vec::new();
        let filled = BTreeSet::new();
        Self { name: name.to_owned(), servers, connections, sessions, filled, overwritten: 0 }
    }

    /// Whether it takes part in a workload. An earlier build may lack conditional writes and types.
    pub(crate) fn runs(&self, workload: Workload) -> bool {
        match self.connections {
            Connections::Redis(_) => !workload.is_conditional(),
            Connections::Etcd(_) => !workload.is_typed(),
            Connections::Dynamo(_) | Connections::Unshared(_) if self.name != report::BEFORE => true,
            _ => !workload.is_conditional() && !workload.is_typed(),
        }
    }

    /// The servers' resource usage so far.
    pub(crate) fn cost(&self) -> Cost {
        Cost::of(&self.servers.processes)
    }

    pub(crate) fn processes(&self) -> &[u32] {
        &self.servers.processes
    }

    /// Runs etcd's command line against its leader.
    pub(crate) async fn etcdctl(&self, arguments: impl Iterator<Item = &str>) -> Result<(), BoxError> {
        let Connections::Etcd(connections) = &self.connections else { return Err("it is not etcd".into()) };
        let mut command = tokio::process::Command::new("etcdctl");
        command.arg("--endpoints").arg(connections.leader()?.to_string()).args(arguments);
        dev::stdout("etcdctl", command.kill_on_drop(true).output().await?, &[0]).map(drop)
    }

    /// Connects all later sessions to the other servers, and returns the last one's process.
    #[cfg_attr(
        not(feature = "cassandra"),
        expect(clippy::unused_async, reason = "only that driver connects here")
    )]
    pub(crate) async fn avoid_last_server(&mut self) -> Result<u32, BoxError> {
        self.sessions.clear();
        match &mut self.connections {
            Connections::Redis(connections) if !connections.needs_wait => _ = connections.addresses.pop(),
            #[cfg(feature = "cassandra")]
            Connections::Cassandra(driver) => *driver = driver.without_last_node().await?,
            _ => return Err(format!("{} chooses its own servers", self.name).into()),
        }
        self.processes().last().copied().ok_or_else(|| "there is no server".into())
    }

    /// Loads the data that a cell needs.
    pub(crate) async fn prepare(&mut self, cell: Cell) -> Result<(), BoxError> {
        match cell.workload {
            Workload::New
            | Workload::CasNew
            | Workload::CasOverwritten
            | Workload::CasHot
            | Workload::Lww
            | Workload::Counter
            | Workload::CounterHot
            | Workload::Ycsb(_) => Ok(()),
            Workload::Set10 | Workload::Set100 | Workload::Set4000 => {
                let members: Vec<_> = (0..cell.workload.members().unwrap_or_default()).map(member).collect();
                let fill = |worker| {
                    vec![Operation::Update {
                        key: set_key(cell.workload, worker),
                        change: Change::Add(members.clone()),
                    }]
                };
                self.run_workers(cell.in_flight, 0, fill).await
            }
            Workload::Get | Workload::Mixed => self.fill(cell.value_bytes).await,
            Workload::Overwritten => self.overwrite(cell.in_flight).await,
            Workload::Hot => {
                self.run_workers(1, PLACEHOLDER_BYTES, |_| vec![put("hot".into(), KeyUsage::Shared)]).await
            }
        }
    }

    async fn fill(&mut self, value_bytes: u64) -> Result<(), BoxError> {
        if !self.filled.insert(value_bytes) {
            return Ok(());
        }
        let puts = |worker| {
            let numbers = (u64::from(worker)..read_keys(value_bytes)).step_by(PRELOAD_WORKERS as usize);
            numbers.map(|number| put(read_key(value_bytes, number), KeyUsage::New)).collect()
        };
        self.run_workers(PRELOAD_WORKERS, usize::try_from(value_bytes)?, puts).await
    }

    async fn overwrite(&mut self, workers: u32) -> Result<(), BoxError> {
        let already = self.overwritten;
        self.overwritten = already.max(workers);
        let times = |worker| if worker < already { 0 } else { 1 + OVERWRITES as usize };
        let puts = |worker| vec![put(overwritten_key(worker), KeyUsage::Overwritten); times(worker)];
        self.run_workers(workers, PLACEHOLDER_BYTES, puts).await
    }

    /// Runs each worker's operations, with all workers in parallel.
    async fn run_workers(
        &mut self,
        workers: u32,
        value_bytes: usize,
        operations: impl Fn(u32) -> Vec<Operation>,
    ) -> Result<(), BoxError> {
        let mut busy = Vec::new();
        let values = Values::new(value_bytes);
        for (worker, mut session) in (0..).zip(self.take_sessions(workers).await?) {
            let values = values.clone();
            let operations = operations(worker);
            busy.push(tokio::spawn(async move {
                for (number, operation) in (worker as usize..).step_by(workers as usize).zip(operations) {
                    session.execute(&operation, &values.get(number)).await?;
                }
                Ok::<_, BoxError>(session)
            }));
        }
        let mut sessions = Vec::new();
        for session in busy {
            sessions
                .push(session.await?.map_err(|error| format!("{} cannot be prepared: {error}", self.name))?);
        }
        self.return_sessions(sessions);
        Ok(())
    }

    /// Takes the first `count` sessions from the pool. The order is stable, so a worker always gets the same
    /// one.
    pub(crate) async fn take_sessions(&mut self, count: u32) -> Result<Vec<WorkerSession>, BoxError> {
        let count = count as usize;
        while self.sessions.len() < count {
            let session = self.connections.session(self.sessions.len()).await;
            self.sessions.push(session.map_err(|error| format!("{} cannot be reached: {error}", self.name))?);
        }
        Ok(self.sessions.drain(..count).collect())
    }

    /// Returns the sessions from [`Self::take_sessions`] to the pool.
    pub(crate) fn return_sessions(&mut self, sessions: Vec<WorkerSession>) {
        // Dynamo's Redis port closes a connection after ten idle minutes, and other systems' turns can take longer.
        if !matches!(self.connections, Connections::Redis(_)) {
            self.sessions.splice(..0, sessions);
        }
    }
}

impl Connections {
    async fn session(&self, worker: usize) -> Result<WorkerSession, BoxError> {
        match self {
            Self::Dynamo(connections) => Ok(WorkerSession::Dynamo(connections.session())),
            Self::Unshared(connections) => {
                connections.session_with_own_client().await.map(WorkerSession::Dynamo)
            }
            Self::Etcd(connections) => connections.session(worker).await.map(WorkerSession::Etcd),
            Self::Redis(connections) => connections.session(worker).await.map(WorkerSession::Redis),
            #[cfg(feature = "cassandra")]
            Self::Cassandra(driver) => Ok(WorkerSession::Cassandra(driver.clone())),
        }
    }
}

impl WorkerSession {
    /// Writes shared keys in one batch, transaction or pipeline.
    pub(crate) async fn put_all(&mut self, pairs: &[(String, Bytes)]) -> Result<(), BoxError> {
        match self {
            Self::Dynamo(session) => session.put_all(pairs).await,
            Self::Etcd(session) => session.put_all(pairs).await,
            Self::Redis(session) => session.put_all(pairs).await,
            #[cfg(feature = "cassandra")]
            Self::Cassandra(driver) => driver.put_all(pairs).await,
        }
    }

    /// Runs one operation. A get that finds nothing fails, since all read keys are preloaded. Returns false
    /// if a swap found another version, which the next attempt then expects.
    pub(crate) async fn execute(&mut self, operation: &Operation, value: &Bytes) -> Result<bool, BoxError> {
        let found_bytes = match (operation, self) {
            (Operation::Swap { key, usage }, Self::Dynamo(session)) => {
                return session.swap(key, value, *usage).await;
            }
            (Operation::Swap { key, usage }, Self::Etcd(session)) => {
                return session.swap(key, value, *usage).await;
            }
            (Operation::Swap { .. }, _) => return Err("compare-and-swap is not supported".into()),
            (Operation::Update { key, change }, Self::Dynamo(session)) => {
                return session.update(key, change).await.map(|()| true);
            }
            (Operation::Update { key, change }, Self::Redis(session)) => {
                return session.update(key, change).await.map(|()| true);
            }
            (Operation::Update { .. }, _) => return Err("counters and sets are not supported".into()),
            (Operation::Put { key, usage }, Self::Dynamo(session)) => {
                return session.put(key, value, *usage).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Etcd(session)) => {
                return session.put(key, value).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Redis(session)) => {
                return session.put(key, value).await.map(|()| true);
            }
            #[cfg(feature = "cassandra")]
            (Operation::Put { key, .. }, Self::Cassandra(driver)) => {
                return driver.put(key, value).await.map(|()| true);
            }
            #[cfg(feature = "cassandra")]
            (Operation::Get { key, .. }, Self::Cassandra(driver)) => driver.get(key).await?,
            (Operation::Get { key, usage }, Self::Dynamo(session)) => session.get(key, *usage).await?,
            (Operation::Get { key, .. }, Self::Etcd(session)) => session.get(key).await?,
            (Operation::Get { key, .. }, Self::Redis(session)) => session.get(key).await?,
        };
        if found_bytes == 0 { Err("a get found nothing where a value was written".into()) } else { Ok(true) }
    }
}

fn put(key: String, usage: KeyUsage) -> Operation {
    Operation::Put { key, usage }
}
