//! The last five minutes of the node's use of resources, for comparison with other nodes.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::evidence::{READING_SECONDS, Reading};

use super::clients::Clients;
use super::process;

const KEPT: usize = 60;

/// Calls come once a second, and some are slightly early.
const INTERVAL: Duration = Duration::from_millis(READING_SECONDS * 1_000 - 500);

#[derive(Debug, Default)]
pub(crate) struct Readings(Mutex<History>);

#[derive(Debug, Default)]
struct History {
    last: Option<(Instant, Totals)>,
    /// Oldest first.
    readings: VecDeque<(Instant, Reading)>,
}

/// Counts since the node started.
#[derive(Debug, Clone, Copy, Default)]
struct Totals {
    cpu_us: u64,
    timeslices: u64,
    scheduling_delay_us: u64,
    syncs: u64,
    sync_us: u64,
    sent_bytes: u64,
    requests: u64,
}

impl Readings {
    /// Takes a reading if one is due. `syncs` is the number of syncs so far, and their total time. This reads files.
    pub(crate) fn observe(&self, status: &NodeReport, syncs: (u64, u64), clients: &Clients) {
        let now = Instant::now();
        let last = self.0.lock().unwrap_or_else(PoisonError::into_inner).last;
        if last.is_some_and(|(at, _)| now.duration_since(at) < INTERVAL) {
            return;
        }
        let totals = Totals::of(status, syncs, clients);
        let stall_us = clients.take_longest_stall_us();
        let mut history = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        history.last = Some((now, totals));
        let Some((at, earlier)) = last else { return };
        let reading = Reading {
            stall_us,
            memory_bytes: status.memory_bytes.unwrap_or(0),
            round_trip_us: status.peers.iter().filter_map(|link| link.rtt_us).min().unwrap_or(0),
            ..totals.since(earlier, now.duration_since(at))
        };
        if history.readings.len() == KEPT {
            history.readings.pop_front();
        }
        history.readings.push_back((now, reading));
    }

    /// Oldest first.
    pub(crate) fn report(&self) -> Vec<Reading> {
        let history = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let aged = |(at, reading): &(Instant, Reading)| Reading {
            age_ms: u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..*reading
        };
        history.readings.iter().map(aged).collect()
    }
}

impl Totals {
    fn of(status: &NodeReport, (syncs, sync_us): (u64, u64), clients: &Clients) -> Self {
        let (timeslices, scheduling_delay_us) = process::scheduling();
        let ports = clients.ports();
        let to_peers = status.peers.iter().map(|link| link.sent_bytes);
        Self {
            cpu_us: process::totals().cpu_us.unwrap_or(0),
            timeslices,
            scheduling_delay_us,
            syncs,
            sync_us,
            sent_bytes: to_peers.chain(ports.iter().map(|(_, traffic)| traffic.bytes_out)).sum(),
            requests: ports.iter().map(|(_, traffic)| traffic.requests).sum(),
        }
    }

    /// A total falls when a thread ends or a peer leaves. That period then reads as zero.
    fn since(self, earlier: Self, elapsed: Duration) -> Reading {
        let increase = |field: fn(&Self) -> u64| field(&self).saturating_sub(field(&earlier));
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX).max(1);
        let rate = |field| increase(field).saturating_mul(1_000) / elapsed_ms;
        let mean = |sum, count| increase(sum).checked_div(increase(count)).unwrap_or(0);
        Reading {
            cpu_us: rate(|totals| totals.cpu_us),
            scheduling_delay_us: mean(|totals| totals.scheduling_delay_us, |totals| totals.timeslices),
            sync_us: mean(|totals| totals.sync_us, |totals| totals.syncs),
            sent_bytes: rate(|totals| totals.sent_bytes),
            requests: rate(|totals| totals.requests),
            ..Reading::default()
        }
    }
}
