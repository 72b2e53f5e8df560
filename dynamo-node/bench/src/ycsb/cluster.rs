//! A cluster with its interfaces.

use std::f64::consts::GOLDEN_RATIO;
use std::path::Path;
use std::time::{Duration, Instant};

use dynamo_testkit::machine::Machine;
use futures_util::future::try_join_all;

use super::figures::Sample;
use super::threads::{ThreadUsage, Threads};
use super::{CLIENTS, NODES, Options, VALUE_BYTES};
use crate::cost::Cost;
use crate::data::Values;
use crate::options::SystemKind;
use crate::report::{mib, print_error, ratio, rounded, row, warn_of_failures};
use crate::scenario::rig::Rig;
use crate::system::System;
use crate::workload::{Cell, Mix, Workload, ycsb_key, zipf};
use crate::{BoxError, load};

const PARTITIONS: u32 = 1024;
const LOADERS: u32 = 8;
/// The most that etcd takes in a transaction.
const BATCH: usize = 128;
const RETRIES: u32 = 60;

pub(super) const INTERFACES: [(&str, SystemKind); 2] =
    [("Rust client", SystemKind::Unshared), ("Redis port", SystemKind::Resp)];
pub(super) const LOAD_HEADINGS: [&str; 7] = [
    "",
    "writes",
    "seconds",
    "CPU each, us",
    "written per value byte and replica",
    "flushes per node",
    "compacted per node",
];

pub(super) struct Cluster {
    pub(super) name: String,
    pub(super) interfaces: Vec<System>,
    processes: Vec<u32>,
    threads: Threads,
    turns: u32,
    /// Dynamo's nodes. Other systems own their servers.
    rig: Option<Rig>,
}

impl Cluster {
    pub(super) fn of(system: System) -> Self {
        Self {
            name: system.name.clone(),
            processes: system.processes().to_vec(),
            interfaces: vec![system],
            threads: Threads::default(),
            turns: 0,
            rig: None,
        }
    }

    pub(super) async fn dynamo(name: &str, programs: &Path, options: &Options) -> Result<Self, BoxError> {
        let mut rig = Rig::of_build(programs, &options.locations, NODES.into(), PARTITIONS).await?;
        rig.settings.clear();
        for node in 1..=NODES.into() {
            rig.start(node, Machine { processors: options.processors.unwrap_or(0), ..Machine::default() })
                .await?;
        }
        rig.await_health().await?;
        let attach = async |(interface, kind)| {
            let mut system = System::attach(kind, &rig.cluster).await?;
            system.name = format!("{name}, {interface}");
            Ok::<_, BoxError>(system)
        };
        let mut cluster = Self::of(attach(INTERFACES[0]).await?);
        cluster.interfaces.push(attach(INTERFACES[1]).await?);
        Ok(Self {
            name: name.to_owned(),
            threads: Threads::of(&cluster.processes),
            rig: Some(rig),
            ..cluster
        })
    }

    /// Writes every key, and takes a store of Dynamo through further compactions.
    pub(super) async fn load(&mut self, keys: u32, overwrites: u32) -> Result<(), BoxError> {
        self.write_all("new keys", keys, |number| number).await?;
        if self.rig.is_some() && overwrites > 0 {
            // Multiples of the golden ratio are spread evenly modulo 1.
            self.write_all("overwrites", overwrites, |number| {
                zipf((f64::from(number) * GOLDEN_RATIO).fract(), keys)
            })
            .await?;
        }
        Ok(())
    }

    /// Writes in batches, waits for the servers to settle, and prints a row.
    async fn write_all(&mut self, what: &str, count: u32, key: impl Fn(u32) -> u32) -> Result<(), BoxError> {
        let system = self.interfaces.first_mut().ok_or("the cluster has no interface")?;
        let (began, before) = (Instant::now(), system.cost());
        let (written, mut threads) = self.threads.during(write_batches(system, count, key)).await;
        written?;
        threads.add(self.settle().await);
        let used = Cost::of(&self.processes).since(before);
        row(&[
            self.name.clone(),
            format!("{count} {what}"),
            rounded(began.elapsed().as_secs_f64()),
            rounded(used.cpu.as_secs_f64() * 1e6 / f64::from(count)),
            ratio(used.written_bytes, u64::from(count) * u64::from(VALUE_BYTES) * u64::from(NODES)),
            ratio(threads.flushes, NODES.into()),
            mib(threads.compacted_bytes / u64::from(NODES)),
        ]);
        Ok(())
    }

    async fn settle(&mut self) -> ThreadUsage {
        self.threads.during(Cost::when_idle(|| Cost::of(&self.processes), Duration::MAX)).await.1
    }

    /// Runs one turn through an interface, and waits for the servers to settle.
    pub(super) async fn turn(
        &mut self,
        interface: usize,
        mix: Mix,
        duration: Duration,
        rate: Option<u32>,
    ) -> Result<Sample, BoxError> {
        let system = self.interfaces.get_mut(interface).ok_or("there is no such interface")?;
        let cell =
            Cell { workload: Workload::Ycsb(mix), value_bytes: VALUE_BYTES.into(), in_flight: CLIENTS };
        // Each turn draws other keys, or the caches would hold them all.
        self.turns += 1;
        let (turn, mut threads) =
            self.threads.during(load::run(system, cell, self.turns, duration, rate)).await;
        let (mut turn, ended) = (turn?, system.cost());
        warn_of_failures(&system.name, &turn.done);
        threads.add(self.settle().await);
        let later = Cost::of(&self.processes).since(ended);
        turn.used.cpu += later.cpu;
        turn.used.written_bytes += later.written_bytes;
        Ok(Sample { turn, threads, turns: Vec::new() })
    }
}

/// Retries, because servers refuse writes while their background work lags.
async fn write_batches(system: &mut System, count: u32, key: impl Fn(u32) -> u32) -> Result<(), BoxError> {
    let (mut sessions, values) = (system.take_sessions(LOADERS).await?, Values::new(VALUE_BYTES.into()));
    let (pair, name) = (&|number| (ycsb_key(key(number)), values.get(number as usize)), &system.name);
    let loaders = sessions.iter_mut().enumerate().map(|(loader, session)| async move {
        for first in (0..count).step_by(BATCH).skip(loader).step_by(LOADERS as usize) {
            let (batch, mut retries): (Vec<_>, _) =
                ((first..count).take(BATCH).map(pair).collect(), 0..RETRIES);
            while let Err(error) = session.put_all(&batch).await {
                retries.next().ok_or_else(|| format!("{name} cannot be loaded: {error}"))?;
                print_error(&format!("{name}: retrying: {error}"));
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        Ok::<_, BoxError>(())
    });
    // The sessions are not reused, because a client that was refused holds back for a while.
    try_join_all(loaders).await.map(drop)
}
