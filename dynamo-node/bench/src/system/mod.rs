//! The three-node clusters under test, and their clients.

mod baseline;
pub(crate) mod dev;
mod dynamo;
mod etcd;
pub(crate) mod process;
mod protobuf;
pub(crate) mod redis;
mod servers;

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;

use self::servers::{Frozen, Servers};
use crate::BoxError;
use crate::cost::Cost;
use crate::data::Values;
use crate::options::{Options, SystemKind};
use crate::report;
use crate::workload::{
    Cell, Change, KeyUsage, OVERWRITES, Operation, Workload, member, overwritten_key, read_key, read_keys,
    set_key, ycsb_key,
};

/// The number of concurrent workers that load the initial data.
const PRELOAD_WORKERS: u32 = 64;

/// The size of initial values that are only ever overwritten.
const PLACEHOLDER_BYTES: usize = 16;

/// Three servers, and connections to them.
pub(crate) struct System {
    pub(crate) name: String,
    servers: Servers,
    connections: Connections,
    sessions: Vec<WorkerSession>,
    /// The first key of each data set that is loaded.
    filled: BTreeSet<String>,
    /// The number of workers whose keys have had their initial overwrites.
    overwritten: u32,
}

/// Creates the workers' sessions.
enum Connections {
    Baseline(baseline::Connections),
    Dynamo(dynamo::Connections),
    Unshared(dynamo::Connections),
    Etcd(etcd::Connections),
    Redis(redis::Connections),
}

/// One worker's connection and client state.
pub(crate) enum WorkerSession {
    Baseline(baseline::WorkerSession),
    Dynamo(dynamo::WorkerSession),
    Etcd(etcd::WorkerSession),
    Redis(redis::WorkerSession),
}

impl System {
    /// Starts the selected systems. Skips those that are not installed, with a warning.
    pub(crate) async fn start(options: &Options, directory: &Path) -> Result<Vec<Self>, BoxError> {
        let mut systems = Vec::new();
        let programs = options.locations.programs()?;
        for choice in &options.systems {
            match choice {
                SystemKind::Baseline => {
                    systems.push(Self::new(report::BASELINE, baseline::start(directory)?));
                }
                SystemKind::Dynamo => {
                    let (servers, shared) =
                        dynamo::start(&programs, &directory.join("dynamo"), options).await?;
                    systems.push(Self::new(report::STORE, (servers, Connections::Dynamo(shared))));
                    if let Some(before) = &options.before {
                        let (servers, shared) =
                            dynamo::start(before, &directory.join("before"), options).await?;
                        systems.push(Self::new(report::BEFORE, (servers, Connections::Dynamo(shared))));
                    }
                }
                SystemKind::Unshared => {
                    let (servers, shared) =
                        dynamo::start(&programs, &directory.join("unshared"), options).await?;
                    systems.push(Self::new("separate clients", (servers, Connections::Unshared(shared))));
                }
                SystemKind::Resp => {
                    let directory = directory.join("resp");
                    let (servers, _) = dynamo::start(&programs, &directory, options).await?;
                    let connections = redis::Connections {
                        address: dev::gateway(&directory, 1, "redis")?,
                        needs_wait: false,
                    };
                    systems.push(Self::new("this store, RESP", (servers, Connections::Redis(connections))));
                }
                SystemKind::Etcd if servers::is_installed("etcd") => {
                    systems.push(Self::new("etcd", etcd::start(directory).await?));
                }
                SystemKind::Redis if servers::is_installed("redis-server") => {
                    systems.push(Self::new("Redis", redis::start(directory).await?));
                }
                SystemKind::Etcd => {
                    report::print_error("etcd is skipped: cannot find `etcd` (Debian: etcd-server)");
                }
                SystemKind::Redis => {
                    report::print_error(
                        "Redis is skipped: cannot find `redis-server` (Debian: redis-server)",
                    );
                }
            }
        }
        if let Some(cpus) = &options.server_cpus {
            systems.iter().try_for_each(|system| system.servers.pin(cpus))?;
        }
        Ok(systems)
    }

    fn new(name: &str, (servers, connections): (Servers, Connections)) -> Self {
        let (sessions, filled) = (Vec::new(), BTreeSet::new());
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

    /// Runs `redis-benchmark` and prints its output, if the system speaks RESP.
    pub(crate) async fn redis_benchmark(&self) -> Result<(), BoxError> {
        let Connections::Redis(connections) = &self.connections else { return Ok(()) };
        for depth in [1, 16] {
            let text = connections.benchmark(depth).await?;
            report::print_line(&format!(
                "\n**redis-benchmark, {}, pipeline of {depth}**\n\n{}",
                self.name,
                text.trim_end()
            ));
        }
        Ok(())
    }

    /// Pauses the last server until the guard is dropped.
    pub(crate) fn freeze_one(&self) -> Frozen {
        Frozen::new(self.servers.processes.last().copied())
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
            | Workload::CounterHot => Ok(()),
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
            Workload::Get | Workload::Mixed => {
                let keys = u32::try_from(read_keys(cell.value_bytes))?;
                self.fill(cell, keys, |number| read_key(cell.value_bytes, number.into()), KeyUsage::New).await
            }
            Workload::YcsbA | Workload::YcsbB => {
                self.fill(cell, cell.keys, |number| ycsb_key(cell.value_bytes, number), KeyUsage::Shared)
                    .await
            }
            Workload::Overwritten => self.overwrite(cell.in_flight).await,
            Workload::Hot => {
                self.run_workers(1, PLACEHOLDER_BYTES, |_| vec![put("hot".into(), KeyUsage::Shared)]).await
            }
        }
    }

    async fn fill(
        &mut self,
        cell: Cell,
        keys: u32,
        key: impl Fn(u32) -> String,
        usage: KeyUsage,
    ) -> Result<(), BoxError> {
        if !self.filled.insert(key(0)) {
            return Ok(());
        }
        let puts = |worker| {
            (worker..keys).step_by(PRELOAD_WORKERS as usize).map(|number| put(key(number), usage)).collect()
        };
        self.run_workers(PRELOAD_WORKERS, usize::try_from(cell.value_bytes)?, puts).await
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
        let (mut busy, values) = (Vec::new(), Values::new(value_bytes));
        for (worker, mut session) in (0..).zip(self.take_sessions(workers).await?) {
            let (values, operations) = (values.clone(), operations(worker));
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
        self.sessions.splice(..0, sessions);
    }
}

impl Connections {
    async fn session(&self, worker: usize) -> Result<WorkerSession, BoxError> {
        match self {
            Self::Baseline(connections) => connections.session(worker).map(WorkerSession::Baseline),
            Self::Dynamo(connections) => Ok(WorkerSession::Dynamo(connections.session())),
            Self::Unshared(connections) => {
                connections.session_with_own_client().await.map(WorkerSession::Dynamo)
            }
            Self::Etcd(connections) => Ok(WorkerSession::Etcd(connections.session(worker))),
            Self::Redis(connections) => connections.session().await.map(WorkerSession::Redis),
        }
    }
}

impl WorkerSession {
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
            (Operation::Put { key, .. }, Self::Baseline(session)) => {
                return session.put(key, value).await.map(|()| true);
            }
            (Operation::Put { key, usage }, Self::Dynamo(session)) => {
                return session.put(key, value, *usage).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Etcd(session)) => {
                return session.put(key, value).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Redis(session)) => {
                return session.put(key, value).await.map(|()| true);
            }
            (Operation::Get { key, .. }, Self::Baseline(session)) => session.get(key).await?,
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
