//! The responses from one address, with their arrival times.

use std::collections::VecDeque;

use shared::id::NodeId;
use shared::wire::look::{Liveness, NodeStatus, PeerStatus, Seen};
use shared::wire::repair::RepairStatus;
use shared::wire::telemetry::{Histogram, Page, Resolution, Sample, StateSample};
use shared::wire::vitals::{CertificateSummary, DiskReading, Machine, Vitals};

use super::PRESENT_SECONDS;
use crate::findings::clock_skew::Offset;
use crate::findings::clocks;
use crate::findings::facts::{DiskTrend, Recent, SelfReport};

/// Smaller clock offsets are not corrected, so that all tools display the same times.
pub(super) const CLOCK_TOLERANCE_MS: u64 = 2_500;

/// The newest sample overrides a status that is older by more than this.
const STATUS_STALE_MS: u64 = 1_500;

/// One hour of ten-second samples.
const DISK_READINGS_MAX: usize = 360;

#[derive(Debug, Clone, Default)]
pub(super) struct Source {
    /// The node that responds at this address.
    pub(super) responder: Option<NodeId>,
    pub(super) answered_ms: Option<u64>,
    pub(super) silence: Option<Silence>,
    pub(super) machine: Option<Machine>,
    /// The certificate from the handshake. Fetched only from releases that report no vitals.
    pub(super) certificate: Option<CertificateSummary>,
    /// From its last status, if that round trip was timed.
    pub(super) clock_offset: Option<Offset>,
    status: Option<(u64, NodeStatus)>,
    is_waiting: bool,
    repair: Option<RepairStatus>,
    seconds: VecDeque<Sample>,
    sampled_ms: u64,
    disk: VecDeque<DiskReading>,
    ahead_ms: Option<i64>,
}

/// A run of consecutive failed requests.
#[derive(Debug, Clone)]
pub(super) struct Silence {
    pub(super) first_ms: u64,
    pub(super) last_ms: u64,
    pub(super) why: String,
}

impl Source {
    pub(super) fn fail(&mut self, at_ms: u64, why: &str) {
        let first_ms = self.silence.as_ref().map_or(at_ms, |silence| silence.first_ms);
        self.silence = Some(Silence { first_ms, last_ms: at_ms, why: why.to_owned() });
    }

    pub(super) fn hear(&mut self, at_ms: u64, seen: &Seen) {
        match seen {
            Seen::Status(status) => {
                self.answered(at_ms, status.whoami.node);
                self.clock_offset = None;
                let mut status = NodeStatus::clone(status);
                if let Some(vitals) = &mut status.vitals {
                    let ahead_ms = vitals.wall_ms.cast_signed().saturating_sub(at_ms.cast_signed());
                    if ahead_ms.unsigned_abs() > CLOCK_TOLERANCE_MS {
                        shift(vitals, ahead_ms.saturating_neg());
                    }
                    (self.ahead_ms, self.machine) = (Some(ahead_ms), Some(vitals.machine.clone()));
                }
                (self.status, self.is_waiting) = (Some((at_ms, status)), false);
            }
            Seen::Whoami(whoami) => {
                self.answered(at_ms, whoami.node);
                self.is_waiting = whoami.state_version.is_none();
            }
            Seen::Repair(repair) => self.repair = Some(RepairStatus::clone(repair)),
            Seen::Telemetry(page) if page.resolution == Resolution::Second => {
                self.record_seconds(at_ms, page)
            }
            Seen::Telemetry(page) if self.machine.is_none() => {
                let samples = page.samples.iter().rev().take(DISK_READINGS_MAX).rev();
                self.disk.extend(samples.filter_map(|packed| DiskTrend::reading(&packed.unpack().ok()?)));
                self.disk.drain(..self.disk.len().saturating_sub(DISK_READINGS_MAX));
            }
            _ => {}
        }
    }

    /// Records a response. Data from before an outage is discarded as stale.
    fn answered(&mut self, at_ms: u64, node: NodeId) {
        if self.silence.take().is_some() {
            (self.status, self.repair) = (None, None);
            self.seconds.clear();
        }
        (self.responder, self.answered_ms) = (Some(node), Some(at_ms));
    }

    fn record_seconds(&mut self, at_ms: u64, page: &Page) {
        self.answered(at_ms, page.node);
        let is_present =
            |sequence: u64| sequence <= page.newest && page.newest - sequence < u64::from(PRESENT_SECONDS);
        self.seconds.retain(|sample| is_present(sample.sequence));
        let known = self.seconds.back().map_or(0, |sample| sample.sequence);
        let new = page.samples.iter().filter(|packed| packed.sequence > known && is_present(packed.sequence));
        for mut sample in new.filter_map(|packed| packed.unpack().ok()) {
            // Keep only the median: the checks need no more, and a large cluster produces 10,000 histograms a
            // second.
            for answers in
                sample.peers.iter_mut().flat_map(|peer| [&mut peer.gets.latencies, &mut peer.puts.latencies])
            {
                let median = answers.quantile_us(500_000).map(|us| vec![(us, answers.count())]);
                *answers = median.and_then(|median| Histogram::new(median).ok()).unwrap_or_default();
            }
            if self.machine.is_none() {
                self.ahead_ms = clocks::ahead_ms(&sample, at_ms).filter(|_| sample.late_us < 1_000_000);
            }
            self.sampled_ms = at_ms;
            self.seconds.push_back(sample);
        }
    }

    /// The node's report and its arrival time, or `None` if too little has arrived. `others` are the other
    /// members.
    pub(super) fn report(&self, others: impl Iterator<Item = NodeId>) -> Option<(u64, SelfReport)> {
        let newest = self.seconds.back();
        let sampled = SelfReport {
            uptime_ms: newest.map_or(0, |sample| sample.sequence.saturating_mul(1000)),
            ..SelfReport::default()
        };
        if self.is_waiting {
            return Some((self.answered_ms?, sampled));
        }
        let state = newest.and_then(|sample| sample.state.as_ref());
        let (at_ms, mut report) = match (&self.status, state) {
            (Some((at_ms, status)), Some(state)) if self.sampled_ms > at_ms + STATUS_STALE_MS => (
                self.sampled_ms,
                with_state(SelfReport { uptime_ms: sampled.uptime_ms, ..of_status(status) }, state, others),
            ),
            (Some((at_ms, status)), _) => (*at_ms, of_status(status)),
            (None, Some(state)) if self.machine.is_none() => {
                (self.sampled_ms, with_state(sampled, state, others))
            }
            (None, _) => return None,
        };
        report.repair.clone_from(&self.repair);
        report.transfers = state.map(|state| state.transfers.clone()).unwrap_or_default();
        let mut sum = Sample::default();
        self.seconds.iter().for_each(|sample| sum.absorb(sample));
        let disk = match &report.vitals {
            Some(vitals) => DiskTrend::between(&vitals.disk),
            None => DiskTrend::between(&Vec::from(self.disk.clone())),
        };
        let failed = |sample: &Sample| {
            (sample.gets.count() - sample.gets.done).saturating_add(sample.puts.count() - sample.puts.done)
        };
        let failing_seconds = self.seconds.iter().rev().take_while(|sample| failed(sample) > 0).count();
        report.recent = Recent { sum, disk, ahead_ms: self.ahead_ms, failing_seconds };
        Some((at_ms, report))
    }
}

fn of_status(status: &NodeStatus) -> SelfReport {
    SelfReport {
        program: Some(status.whoami.release()),
        state_version: status.whoami.state_version,
        uptime_ms: status.uptime_ms,
        peers: status.peers.clone(),
        partitions_owned: status.partitions_owned,
        partitions_compared: status.partitions_compared,
        lacking: status.lacking.clone(),
        reaping: status.reaping.clone(),
        damaged_records: status.counters.damaged_records,
        store: status.store.clone(),
        drain: status.drain,
        vitals: status.vitals.as_deref().cloned(),
        ..SelfReport::default()
    }
}

/// Updates a report from a sample, because older recordings have a status only every ten seconds.
fn with_state(report: SelfReport, state: &StateSample, others: impl Iterator<Item = NodeId>) -> SelfReport {
    let peer = |node| {
        let noted = state.noted.iter().find(|other| other.node == node);
        PeerStatus {
            node,
            liveness: noted.map_or(Liveness::Up, |other| other.liveness),
            since_ms: noted.map_or(report.uptime_ms, |other| other.since_ms),
            hints: noted.map_or(0, |other| other.hints),
            state_version: noted.map_or(Some(state.state_version), |other| other.state_version),
            machines: None,
        }
    };
    SelfReport {
        state_version: Some(state.state_version),
        peers: others.map(peer).collect(),
        partitions_owned: state.partitions_owned,
        partitions_compared: state.partitions_compared,
        store: state.store.clone(),
        ..report
    }
}

/// Converts a node's timestamps to the observer's clock.
fn shift(vitals: &mut Vitals, by_ms: i64) {
    let episodes = vitals
        .episodes
        .iter_mut()
        .flat_map(|episode| episode.until_ms.iter_mut().chain([&mut episode.from_ms]));
    let absentees = vitals.absentees.iter_mut().map(|absentee| &mut absentee.heard_ms);
    for moment in episodes.chain(absentees).chain([&mut vitals.wall_ms, &mut vitals.adopted_ms]) {
        *moment = moment.saturating_add_signed(by_ms);
    }
}
