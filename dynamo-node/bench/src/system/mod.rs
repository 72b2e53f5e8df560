//! The three-node clusters under test, and their clients.

mod baseline;
pub(crate) mod dev;
mod dynamo;
mod etcd;
mod protobuf;
pub(crate) mod redis;
mod servers;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use self::servers::{Frozen, Servers};
use crate::Problem;
use crate::cost::Cost;
use crate::options::{Choice, Options};
use crate::report;
use crate::workload::{
    Cell, Change, How, OVERWRITES, Operation, Workload, member, overwritten_key, read_key, read_keys, set_key,
};

/// The number of concurrent workers that load the initial data.
const PREPARING: u32 = 64;

/// The size of initial values that are only ever overwritten.
const PLACEHOLDER_BYTES: usize = 16;

/// Three servers, and connections to them.
pub(crate) struct System {
    pub(crate) name: String,
    servers: Servers,
    connections: Connections,
    hands: Vec<Hand>,
    /// The value sizes whose read keys are loaded.
    filled: BTreeSet<u64>,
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
pub(crate) enum Hand {
    Baseline(baseline::Hand),
    Dynamo(dynamo::Hand),
    Etcd(etcd::Hand),
    Redis(redis::Hand),
}

impl System {
    /// Starts the selected systems. Skips those that are not installed, with a warning.
    pub(crate) async fn start(options: &Options, directory: &Path) -> Result<Vec<Self>, Problem> {
        let mut systems = Vec::new();
        let programs = options.programs.clone().map_or_else(own_directory, Ok)?;
        for choice in &options.systems {
            match choice {
                Choice::Baseline => systems.push(Self::new(report::BASELINE, baseline::start(directory)?)),
                Choice::Dynamo => {
                    let (servers, shared) =
                        dynamo::start(&programs, &directory.join("dynamo"), options).await?;
                    systems.push(Self::new(report::STORE, (servers, Connections::Dynamo(shared))));
                    if let Some(before) = &options.before {
                        let (servers, shared) =
                            dynamo::start(before, &directory.join("before"), options).await?;
                        systems.push(Self::new(report::BEFORE, (servers, Connections::Dynamo(shared))));
                    }
                }
                Choice::Unshared => {
                    let (servers, shared) =
                        dynamo::start(&programs, &directory.join("unshared"), options).await?;
                    systems.push(Self::new("separate clients", (servers, Connections::Unshared(shared))));
                }
                Choice::Resp => {
                    let directory = directory.join("resp");
                    let (servers, _) = dynamo::start(&programs, &directory, options).await?;
                    let connections = redis::Connections {
                        address: dev::gateway(&directory, 1, "redis")?,
                        asks_to_wait: false,
                    };
                    systems.push(Self::new("this store, RESP", (servers, Connections::Redis(connections))));
                }
                Choice::Etcd if servers::is_installed("etcd") => {
                    systems.push(Self::new("etcd", etcd::start(directory).await?));
                }
                Choice::Redis if servers::is_installed("redis-server") => {
                    systems.push(Self::new("Redis", redis::start(directory).await?));
                }
                Choice::Etcd => {
                    report::complain("etcd is skipped: cannot find `etcd` (Debian: etcd-server)");
                }
                Choice::Redis => {
                    report::complain("Redis is skipped: cannot find `redis-server` (Debian: redis-server)");
                }
            }
        }
        if let Some(cpus) = &options.server_cpus {
            systems.iter().try_for_each(|system| system.servers.pin(cpus))?;
        }
        Ok(systems)
    }

    fn new(name: &str, (servers, connections): (Servers, Connections)) -> Self {
        let (hands, filled) = (Vec::new(), BTreeSet::new());
        Self { name: name.to_owned(), servers, connections, hands, filled, overwritten: 0 }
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
    pub(crate) async fn redis_benchmark(&self) -> Result<(), Problem> {
        let Connections::Redis(connections) = &self.connections else { return Ok(()) };
        for depth in [1, 16] {
            let said = connections.benchmark(depth).await?;
            report::say(&format!(
                "\n**redis-benchmark, {}, pipeline of {depth}**\n\n{}",
                self.name,
                said.trim_end()
            ));
        }
        Ok(())
    }

    /// Pauses the last server until the guard is dropped.
    pub(crate) fn freeze_one(&self) -> Frozen {
        Frozen::new(self.servers.processes.last().copied())
    }

    /// Loads the data that a cell needs.
    pub(crate) async fn prepare(&mut self, cell: Cell) -> Result<(), Problem> {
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
                self.each(cell.in_flight, Bytes::new(), fill).await
            }
            Workload::Get | Workload::Mixed => self.fill(cell.value_bytes).await,
            Workload::Overwritten => self.overwrite(cell.in_flight).await,
            Workload::Hot => {
                self.each(1, value(PLACEHOLDER_BYTES), |_| vec![put("hot".into(), How::Shared)]).await
            }
        }
    }

    async fn fill(&mut self, value_bytes: u64) -> Result<(), Problem> {
        if !self.filled.insert(value_bytes) {
            return Ok(());
        }
        let value = value(usize::try_from(value_bytes)?);
        let keys = |worker: u32| (u64::from(worker)..read_keys(value_bytes)).step_by(PREPARING as usize);
        let puts = |worker| keys(worker).map(|key| put(read_key(value_bytes, key), How::New)).collect();
        self.each(PREPARING, value, puts).await
    }

    async fn overwrite(&mut self, workers: u32) -> Result<(), Problem> {
        let already = self.overwritten;
        self.overwritten = already.max(workers);
        let times = |worker| if worker < already { 0 } else { 1 + OVERWRITES as usize };
        let puts = |worker| vec![put(overwritten_key(worker), How::Again); times(worker)];
        self.each(workers, value(PLACEHOLDER_BYTES), puts).await
    }

    /// Runs each worker's operations, with all workers in parallel.
    async fn each(
        &mut self,
        workers: u32,
        value: Bytes,
        operations: impl Fn(u32) -> Vec<Operation>,
    ) -> Result<(), Problem> {
        let mut busy = Vec::new();
        for (worker, mut hand) in (0..).zip(self.take_hands(workers).await?) {
            let (value, operations) = (value.clone(), operations(worker));
            busy.push(tokio::spawn(async move {
                for operation in operations {
                    hand.operate(&operation, &value).await?;
                }
                Ok::<_, Problem>(hand)
            }));
        }
        let mut hands = Vec::new();
        for hand in busy {
            hands
                .push(hand.await?.map_err(|problem| format!("{} cannot be prepared: {problem}", self.name))?);
        }
        self.give_back(hands);
        Ok(())
    }

    /// Takes the first `count` sessions from the pool. The order is stable, so a worker always gets the same
    /// one.
    pub(crate) async fn take_hands(&mut self, count: u32) -> Result<Vec<Hand>, Problem> {
        let count = count as usize;
        while self.hands.len() < count {
            let hand = self.connections.hand(self.hands.len()).await;
            self.hands.push(hand.map_err(|problem| format!("{} cannot be reached: {problem}", self.name))?);
        }
        Ok(self.hands.drain(..count).collect())
    }

    /// Returns the sessions from [`Self::take_hands`] to the pool.
    pub(crate) fn give_back(&mut self, hands: Vec<Hand>) {
        self.hands.splice(..0, hands);
    }
}

impl Connections {
    async fn hand(&self, worker: usize) -> Result<Hand, Problem> {
        match self {
            Self::Baseline(connections) => connections.hand(worker).map(Hand::Baseline),
            Self::Dynamo(connections) => Ok(Hand::Dynamo(connections.hand())),
            Self::Unshared(connections) => connections.hand_with_own_client().await.map(Hand::Dynamo),
            Self::Etcd(connections) => Ok(Hand::Etcd(connections.hand(worker))),
            Self::Redis(connections) => connections.hand().await.map(Hand::Redis),
        }
    }
}

impl Hand {
    /// Runs one operation. A get that finds nothing fails, since all read keys are preloaded. Returns false
    /// if a swap found another version, which the next attempt then expects.
    pub(crate) async fn operate(&mut self, operation: &Operation, value: &Bytes) -> Result<bool, Problem> {
        let found_bytes = match (operation, self) {
            (Operation::Swap { key, how }, Self::Dynamo(hand)) => return hand.swap(key, value, *how).await,
            (Operation::Swap { key, how }, Self::Etcd(hand)) => return hand.swap(key, value, *how).await,
            (Operation::Swap { .. }, _) => return Err("compare-and-swap is not supported".into()),
            (Operation::Update { key, change }, Self::Dynamo(hand)) => {
                return hand.update(key, change).await.map(|()| true);
            }
            (Operation::Update { key, change }, Self::Redis(hand)) => {
                return hand.update(key, change).await.map(|()| true);
            }
            (Operation::Update { .. }, _) => return Err("counters and sets are not supported".into()),
            (Operation::Put { key, .. }, Self::Baseline(hand)) => {
                return hand.put(key, value).await.map(|()| true);
            }
            (Operation::Put { key, how }, Self::Dynamo(hand)) => {
                return hand.put(key, value, *how).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Etcd(hand)) => {
                return hand.put(key, value).await.map(|()| true);
            }
            (Operation::Put { key, .. }, Self::Redis(hand)) => {
                return hand.put(key, value).await.map(|()| true);
            }
            (Operation::Get { key, .. }, Self::Baseline(hand)) => hand.get(key).await?,
            (Operation::Get { key, how }, Self::Dynamo(hand)) => hand.get(key, *how).await?,
            (Operation::Get { key, .. }, Self::Etcd(hand)) => hand.get(key).await?,
            (Operation::Get { key, .. }, Self::Redis(hand)) => hand.get(key).await?,
        };
        if found_bytes == 0 { Err("a get found nothing where a value was written".into()) } else { Ok(true) }
    }
}

fn put(key: String, how: How) -> Operation {
    Operation::Put { key, how }
}

/// An incompressible value.
pub(crate) fn value(bytes: usize) -> Bytes {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = || {
        // Marsaglia's xorshift.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()
    };
    let words = std::iter::repeat_with(&mut next).take(bytes.div_ceil(8));
    words.flatten().take(bytes).collect()
}

pub(crate) fn own_directory() -> Result<PathBuf, Problem> {
    let program = std::env::current_exe()?;
    Ok(program.parent().ok_or("this program lies in no directory")?.to_owned())
}
