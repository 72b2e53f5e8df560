//! The latest responses from one address.

use std::collections::VecDeque;
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::conditional::ConditionalReport;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::observed::background::BackgroundStatus;
use dynamo_types::wire::observed::clients::ClientsReport;
use dynamo_types::wire::observed::evidence::Evidence;
use dynamo_types::wire::observed::vitals::{CertificateSummary, DiskReading, Machine};
use dynamo_types::wire::repair::RepairStatus;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Histogram, Page, Resolution, Sample, StateSample};

use super::clock;
use crate::findings::facts::{DiskTrend, Recent};
use crate::findings::snapshot::{Offset, PRESENT_SECONDS};
use crate::findings::{Observed, clocks};

/// The newest sample overrides a status that is older by more than this.
const STATUS_STALE_MS: u64 = 1_500;

/// One hour of ten-second samples, for the disk trend of nodes that report no vitals.
const DISK_SAMPLES: u32 = 360;

/// A report and its arrival time.
pub(super) type Dated<T> = Option<(u64, T)>;

/// What is known from one address.
#[derive(Debug, Clone, Default)]
pub struct Source {
    /// Add this to the times in the node's samples and slow requests.
    pub correction_ms: i64,
    /// The background work that came with the last status.
    pub background: Option<BackgroundStatus>,
    /// The node that responds at this address.
    pub(super) responder: Option<NodeId>,
    pub(super) answered_ms: Option<u64>,
    pub(super) silence: Option<Silence>,
    pub(super) machine: Option<Machine>,
    /// The certificate from the handshake. Fetched only from a node that reports no status.
    pub(super) certificate: Option<CertificateSummary>,
    /// From its last status, if that round trip was timed.
    pub(super) clock_offset: Option<Offset>,
    /// When the last new sample arrived.
    pub(super) sampled_ms: Option<u64>,
    pub(super) clients: Dated<ClientsReport>,
    pub(super) replication: Dated<ReplicationReport>,
    pub(super) evidence: Dated<Arc<Evidence>>,
    /// Measurements that arrived without a status.
    measurements: Dated<NodeReport>,
    status: Dated<NodeReport>,
    repair: Dated<RepairStatus>,
    conditional: Dated<ConditionalReport>,
    service: Dated<ServiceReport>,
    /// When the last silence ended.
    resumed_ms: u64,
    is_waiting: bool,
    seconds: VecDeque<Sample>,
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
    /// Why the node does not respond.
    pub fn error(&self) -> Option<&str> {
        self.silence.as_ref().map(|silence| silence.why.as_str())
    }

    /// The last status, even from before an outage.
    pub fn last_status(&self) -> Option<&NodeReport> {
        self.status.as_ref().map(|(_, status)| status)
    }

    /// The last repair status, even from before an outage.
    pub fn last_repair(&self) -> Option<&RepairStatus> {
        self.repair.as_ref().map(|(_, repair)| repair)
    }

    /// The last outcomes of its clients' requests, even from before an outage.
    pub fn last_service(&self) -> Option<ServiceReport> {
        self.service.map(|(_, service)| service)
    }

    /// The metadata version in the last status.
    pub fn state_version(&self) -> Option<u64> {
        self.last_status()?.whoami.state_version
    }

    /// The node's resources and links.
    pub fn measured(&self) -> Option<&NodeReport> {
        self.current(self.status.as_ref())
            .filter(|status| status.is_measured())
            .or(self.current(self.measurements.as_ref()))
    }

    pub fn clients(&self) -> Option<&ClientsReport> {
        self.current(self.clients.as_ref())
    }

    pub fn conditional(&self) -> Option<&ConditionalReport> {
        self.current(self.conditional.as_ref())
    }

    /// A report, unless the node has been unreachable since.
    fn current<'a, T>(&self, entry: Option<&'a (u64, T)>) -> Option<&'a T> {
        entry
            .filter(|(at_ms, _)| self.silence.is_none() && *at_ms >= self.resumed_ms)
            .map(|(_, report)| report)
    }

    /// Whether the node has keys with siblings.
    pub fn has_conflicts(&self) -> bool {
        let sampled = self.seconds.back().and_then(|sample| Some(&sample.state.as_ref()?.store));
        sampled.or(self.last_status().map(|status| &status.store)).is_some_and(|store| store.conflicts > 0)
    }

    pub(super) fn fail(&mut self, at_ms: u64, why: &str) {
        let first_ms = self.silence.as_ref().map_or(at_ms, |silence| silence.first_ms);
        self.silence = Some(Silence { first_ms, last_ms: at_ms, why: why.to_owned() });
        self.background = None;
    }

    pub(super) fn record(&mut self, at_ms: u64, report: &Report) {
        match report {
            Report::Status(status) => {
                self.answered(at_ms, status.whoami.node);
                if let Some(vitals) = &status.vitals {
                    self.ahead_ms = Some(clock::behind_ms(at_ms, vitals.wall_ms).saturating_neg());
                    self.machine = Some(vitals.machine.clone());
                }
                self.status = Some((at_ms, clock::corrected(at_ms, status)));
                self.is_waiting = false;
                self.background = None;
                self.clock_offset = None;
            }
            Report::Whoami(whoami) => {
                self.answered(at_ms, whoami.node);
                self.is_waiting = whoami.state_version.is_none();
                self.background = None;
            }
            Report::Node(measured) => self.measurements = Some((at_ms, clock::corrected(at_ms, measured))),
            Report::Background(background) => self.background = Some(background.clone()),
            Report::Repair(repair) => self.repair = Some((at_ms, RepairStatus::clone(repair))),
            Report::Clients(clients) => self.clients = Some((at_ms, clients.clone())),
            Report::Conditional(conditional) => self.conditional = Some((at_ms, conditional.clone())),
            Report::Evidence(evidence) => self.evidence = Some((at_ms, Arc::new(Evidence::clone(evidence)))),
            Report::Service(service) => self.service = Some((at_ms, *service)),
            Report::Replication(replication) => self.replication = Some((at_ms, replication.clone())),
            Report::Telemetry(page) if page.resolution == Resolution::Second => {
                self.record_seconds(at_ms, page);
            }
            Report::Telemetry(page) if self.machine.is_none() => {
                let samples = page.samples.iter().rev().take(DISK_SAMPLES as usize).rev();
                self.disk.extend(samples.filter_map(|packed| DiskTrend::reading(&packed.unpack().ok()?)));
                self.disk.drain(..self.disk.len().saturating_sub(DISK_SAMPLES as usize));
            }
            _ => {}
        }
    }

    /// Records a response. Data from before an outage becomes stale.
    fn answered(&mut self, at_ms: u64, node: NodeId) {
        if self.silence.take().is_some() {
            self.resumed_ms = at_ms;
            self.seconds.clear();
        }
        self.responder = Some(node);
        self.answered_ms = Some(at_ms);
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
                let is_punctual = sample.late_us < 1_000_000;
                self.ahead_ms = if is_punctual { clocks::ahead_ms(&sample, at_ms) } else { None };
            }
            if sample.sequence == page.newest {
                self.correction_ms = clock::sample_correction_ms(self.correction_ms, at_ms, &sample);
            }
            self.sampled_ms = Some(at_ms);
            self.seconds.push_back(sample);
        }
    }

    /// What the node reports and when that arrived, or `None` if too little has. `others` are the other members.
    pub(super) fn observed(&self, others: impl Iterator<Item = NodeId>) -> Dated<Observed> {
        let newest = self.seconds.back();
        let uptime_ms = newest.map_or(0, |sample| sample.sequence.saturating_mul(1000));
        let mut report = Observed::default();
        if self.is_waiting {
            report.uptime_ms = uptime_ms;
            return Some((self.answered_ms?, report));
        }
        let status = self.status.as_ref().filter(|(at_ms, _)| *at_ms >= self.resumed_ms);
        if let Some((_, status)) = status {
            report.program = Some(status.whoami.release());
            report.state_version = status.whoami.state_version;
            report.report = status.clone();
        }
        let state = newest.and_then(|sample| sample.state.as_ref());
        let is_sample_newer = status
            .map_or(self.machine.is_none(), |(at_ms, _)| self.sampled_ms > Some(at_ms + STATUS_STALE_MS));
        let at_ms = if let Some(state) = state
            && is_sample_newer
        {
            report.uptime_ms = uptime_ms;
            apply_state(&mut report, state, others);
            self.sampled_ms?
        } else {
            status?.0
        };
        report.repair = self.current(self.repair.as_ref()).cloned();
        report.service = self.current(self.service.as_ref()).copied();
        report.transfers = state.map_or_default(|state| state.transfers.clone());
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

/// Updates a report from a sample: a status may be late, and older recordings have one only every ten seconds.
fn apply_state(report: &mut Observed, state: &StateSample, others: impl Iterator<Item = NodeId>) {
    let peer = |node: NodeId| {
        let known = report.peers.iter().find(|link| link.node == node).cloned();
        let mut link = known.unwrap_or_else(|| PeerLink::new(node, node.to_string()));
        (link.liveness, link.since_ms, link.hints, link.state_version) =
            match state.noted.iter().find(|other| other.node == node) {
                Some(other) => (other.liveness, other.since_ms, other.hints, other.state_version),
                None => (Liveness::Up, report.uptime_ms, 0, Some(state.state_version)),
            };
        link
    };
    report.report.peers = others.map(peer).collect();
    report.state_version = Some(state.state_version);
    report.partitions_owned = state.partitions_owned;
    report.partitions_compared = state.partitions_compared;
    report.store = state.store.clone();
}
