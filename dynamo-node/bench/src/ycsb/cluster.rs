//! A cluster with its interfaces.

use std::f64::consts::GOLDEN_RATIO;
use std::path::Path;
use std::time::{Duration, Instant};

use dynamo_testkit::machine::Machine;
use futures_util::future::try_join_all;
use rustix::process::Signal;

use super::control::Control;
use super::figures::Sample;
use super::threads::{ThreadUsage, Threads};
use super::{CLIENTS, DYNAMO, MIXES, NODES, Options, VALUE_BYTES, stalls};
use crate::cost::Cost;
use crate::data::Values;
use crate::load::OperationStats;
use crate::options::SystemKind;
use crate::report::{BEFORE, mib, print_error, print_line, ratio, rounded, row, warn_of_failures};
use crate::scenario::rig::Rig;
use crate::system::System;
use crate::system::process::signal;
use crate::system::servers::Frozen;
use crate::workload::{Cell, Mix, Workload, ycsb_key, zipf};
use crate::{BoxError, load};

const PARTITIONS: u32 = 1024;
const LOADERS: u32 = 8;
/// The most that etcd takes in a transaction.
const BATCH: usize = 128;
const RETRIES: u32 = 60;

pub(super) const INTERFACES: [(&str, SystemKind); 2] =
    [("Rust client", SystemKind::Unshared), ("Redis port", SystemKind::Resp)];

/// The length of the unmeasured turn that fills the caches, and has each Rust client connect to every node.
const WARM_UP_MAX: Duration = Duration::from_secs(4);

/// Cassandra is warm once its last two minutes are less than 3% faster than the two before. Its rate is too noisy
/// for a shorter comparison.
const LEVEL_TURN: Duration = Duration::from_secs(20);
const LEVEL_TURNS: usize = 6;
const LEVEL_GAIN: f64 = 1.03;

/// A replica fails under load, this long after the turn has begun.
const FAULT_DELAY: Duration = Duration::from_secs(1);
const FAULT_DURATION: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Dynamo,
    /// Another build of Dynamo.
    Before,
    Cassandra,
    Other,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Paused,
    Killed,
}

pub(super) struct Cluster {
    name: String,
    pub(super) kind: Kind,
    pub(super) interfaces: Vec<System>,
    processes: Vec<u32>,
    threads: Threads,
    turns: u32,
    /// Dynamo's nodes. Other systems own their servers.
    rig: Option<Rig>,
}

impl Cluster {
    pub(super) fn of(system: System, kind: Kind) -> Self {
        Self {
            kind,
            name: system.name.clone(),
            processes: system.processes().to_vec(),
            interfaces: vec![system],
            threads: Threads::default(),
            turns: 0,
            rig: None,
        }
    }

    pub(super) async fn dynamo(kind: Kind, programs: &Path, options: &Options) -> Result<Self, BoxError> {
        let name = if kind == Kind::Before { BEFORE } else { DYNAMO };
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
        let mut cluster = Self::of(attach(INTERFACES[0]).await?, kind);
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
        let began = Instant::now();
        let before = system.cost();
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

    pub(super) async fn warm_up(&mut self, options: &Options) -> Result<(), BoxError> {
        let mixes = MIXES.map(|get_percent| Mix { get_percent, keys: options.keys });
        if self.kind != Kind::Cassandra {
            for interface in 0..self.interfaces.len() {
                self.turn(interface, mixes[0], options.duration.min(WARM_UP_MAX), None).await?;
            }
            return Ok(());
        }
        // The JVM compiles its code for minutes. The mix that is measured first comes last.
        for mix in mixes.into_iter().rev() {
            let mut rates = Vec::new();
            while !is_level(&rates) {
                rates.push(self.turn(0, mix, LEVEL_TURN, None).await?.figures().per_second);
            }
            let rates: Vec<_> = rates.into_iter().map(rounded).collect();
            print_line(&format!(
                "\n{} warmed up with {}% gets: {}",
                self.name,
                mix.get_percent,
                rates.join(", ")
            ));
        }
        Ok(())
    }

    /// Below saturation, Cassandra runs other code, which the JVM has yet to compile.
    pub(super) async fn warm_up_at(&mut self, rate: u32, options: &Options) -> Result<(), BoxError> {
        if self.kind == Kind::Cassandra {
            let mix = Mix { get_percent: MIXES[0], keys: options.keys };
            self.turn(0, mix, options.latency_duration / 2, Some(rate)).await?;
        }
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
        // Each turn draws other keys, or the caches would hold them all.
        self.turns += 1;
        let (turn, mut threads) =
            self.threads.during(load::run(system, cell(mix), self.turns, duration, rate)).await;
        let mut turn = turn?;
        let ended = system.cost();
        warn_of_failures(&system.name, &turn.done);
        threads.add(self.settle().await);
        let later = Cost::of(&self.processes).since(ended);
        turn.used.cpu += later.cpu;
        turn.used.written_bytes += later.written_bytes;
        Ok(Sample { turn, threads, ..Sample::default() })
    }

    /// Runs a turn at a fixed rate beside a control in `directory`, and finds its stalls.
    pub(super) async fn latency_turn(
        &mut self,
        interface: usize,
        mix: Mix,
        duration: Duration,
        rate: u32,
        directory: &Path,
    ) -> Result<Sample, BoxError> {
        let control = Control::start(directory)?;
        self.threads.activities = Some(Vec::new());
        let mut sample = self.turn(interface, mix, duration, Some(rate)).await?;
        let activities = self.threads.activities.take().unwrap_or_default();
        let slow = std::mem::take(&mut sample.turn.done.slow);
        sample.stalls = stalls::find(slow, &control.finish()?, &activities);
        Ok(sample)
    }

    /// Pauses a replica in one turn, and kills it in the next. Clients use the other nodes, through the last interface.
    pub(super) async fn fail_replica(
        &mut self,
        mix: Mix,
        rate: u32,
    ) -> Result<Vec<((Fault, String), OperationStats)>, BoxError> {
        let interface = self.interfaces.len().saturating_sub(1);
        let replica =
            self.interfaces.last_mut().ok_or("the cluster has no interface")?.avoid_last_server().await?;
        let mut results = Vec::new();
        for fault in [Fault::Paused, Fault::Killed] {
            // The new connections warm up, or the replica receives its hints.
            self.turn(interface, mix, 2 * FAULT_DURATION, Some(rate)).await?;
            let system = self.interfaces.last_mut().ok_or("the cluster has no interface")?;
            let fail = async {
                tokio::time::sleep(FAULT_DELAY).await;
                match fault {
                    Fault::Paused => Ok(Some(Frozen::new(Some(replica)))),
                    Fault::Killed => signal(replica, Signal::KILL).map(|()| None),
                }
            };
            self.turns += 1;
            let load = load::run(system, cell(mix), self.turns, FAULT_DELAY + FAULT_DURATION, Some(rate));
            let (turn, _frozen) = tokio::try_join!(load, fail)?;
            warn_of_failures(&system.name, &turn.done);
            results.push(((fault, system.name.clone()), turn.done));
        }
        Ok(results)
    }
}

fn cell(mix: Mix) -> Cell {
    Cell { workload: Workload::Ycsb(mix), value_bytes: VALUE_BYTES.into(), in_flight: CLIENTS }
}

fn is_level(rates: &[f64]) -> bool {
    let mut sums = rates.rchunks_exact(LEVEL_TURNS).map(|turns| turns.iter().sum::<f64>());
    sums.next().zip(sums.next()).is_some_and(|(last, before)| last <= before * LEVEL_GAIN)
}

/// Retries, because servers refuse writes while their background work lags.
async fn write_batches(system: &mut System, count: u32, key: impl Fn(u32) -> u32) -> Result<(), BoxError> {
    let mut sessions = system.take_sessions(LOADERS).await?;
    let values = Values::new(VALUE_BYTES.into());
    let pair = &|number| (ycsb_key(key(number)), values.get(number as usize));
    let name = &system.name;
    let loaders = sessions.iter_mut().enumerate().map(|(loader, session)| async move {
        for first in (0..count).step_by(BATCH).skip(loader).step_by(LOADERS as usize) {
            let batch: Vec<_> = (first..count).take(BATCH).map(pair).collect();
            let mut retries = 0..RETRIES;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_plateau_does_not_end_the_warm_up() {
        let rates = [&[1000.0; 2][..], &[2000.0; 8], &[3000.0; 20]].concat();
        assert_eq!((0..=rates.len()).find(|&turns| is_level(&rates[..turns])), Some(22));
    }
}
