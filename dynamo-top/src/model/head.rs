//! The header line: a cluster summary and the displayed time.

use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::service::{Outcomes, PRESENT_SECONDS};
use dynamo_types::wire::telemetry::StateSample;
use serde::Serialize;

use crate::model::nodes::Nodes;
use crate::model::scene::{Scene, per_second};
use crate::state::clock::Mode;
use crate::stats::freshness::Freshness;
use crate::stats::usage::ResourceUsage;

/// The cluster summary in the header line.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Headline {
    /// The name of the profile, live or recorded.
    pub profile: String,
    /// The cluster's name.
    pub cluster: Option<String>,
    /// Whether the display is live or frozen.
    pub mode: Mode,
    pub is_replay: bool,
    /// Whether the recording is built in.
    pub is_demo: bool,
    /// The best freshness of any node at the displayed time.
    pub freshness: Freshness,
    /// The age of the newest sample at the displayed time.
    pub age_ms: Option<u64>,
    /// The displayed Unix time.
    pub at_ms: u64,
    /// Seconds between polls.
    pub delay_s: f64,
    /// The version of the cluster metadata.
    pub state_version: Option<u64>,
    /// The version in which the replica lists last changed.
    pub ring_version: Option<u64>,
    /// N, R and W.
    pub quorum: Option<[u8; 3]>,
    /// Whether they apply within each zone.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub local_quorums: bool,
    /// The replication factor that a running operation leads to.
    pub n_target: Option<u8>,
    /// The partition count, Q.
    pub partitions: Option<u32>,
    /// The number of nodes, which the next three fields break down by freshness.
    pub nodes: usize,
    pub up: usize,
    pub stale: usize,
    pub down: usize,
    /// Summed over all nodes.
    pub gets_per_s: Option<f64>,
    /// Puts and deletes, summed over all nodes.
    pub puts_per_s: Option<f64>,
    /// Requests that failed, were rejected or have an unknown outcome.
    pub failures_per_s: Option<f64>,
    /// The Unix time at which the baseline window ended, if a baseline is set.
    pub baseline_ms: Option<u64>,
    /// This process's resource usage.
    pub cost: Option<ResourceUsage>,
}

impl Headline {
    pub fn of(scene: &Scene<'_>, nodes: &Nodes) -> Self {
        let map = scene.app.state.latest.map.as_ref();
        let newest = |version: fn(&StateSample) -> u64| scene.states().map(version).max();
        let count = |wanted| nodes.rows.iter().filter(|row| row.freshness == Some(wanted)).count();
        // Coordinators never see a request that is refused on arrival, so their rates are only the fallback.
        let service = scene.live_service();
        let arrived = |outcomes: Outcomes| per_second(outcomes.count(), PRESENT_SECONDS);
        let live = nodes.rows.iter().filter(|row| row.silent_ms.is_none());
        // Fall back to the last cluster view if there are no samples for this time.
        let viewed = scene.cluster.as_ref();
        let mut operations = viewed.iter().flat_map(|view| &view.operations);
        let running = operations.find(|operation| operation.state == OperationState::Running);
        let is_live = scene.app.clock.mode() == Mode::Live;
        let metadata = if is_live { map.map(|map| map.version) } else { None };
        Self {
            profile: scene.app.settings.profile.clone(),
            cluster: map.map(|map| map.name.to_string()),
            mode: scene.app.clock.mode(),
            is_replay: scene.app.settings.is_replay,
            is_demo: scene.app.settings.demo.is_some(),
            freshness: nodes.rows.iter().filter_map(|row| row.freshness).min().unwrap_or(Freshness::Down),
            age_ms: scene.moment.ages_ms.values().copied().min(),
            at_ms: scene.at_ms,
            delay_s: scene.app.settings.delay.as_secs_f64(),
            state_version: newest(|state| state.state_version)
                .or(metadata)
                .or(viewed.map(|view| view.version)),
            ring_version: newest(|state| state.ring_version).or(viewed.map(|view| view.ring_version)),
            quorum: map.map(|map| [map.quorum.n(), map.quorum.r(), map.quorum.w()]),
            local_quorums: scene.has_local_quorums(),
            n_target: running.and_then(|operation| Some(scene.replicas_change(operation.id)?.to)),
            partitions: map.map(|map| map.partitions.count()),
            nodes: nodes.rows.len(),
            up: count(Freshness::Live),
            stale: count(Freshness::Stale),
            down: count(Freshness::Down),
            gets_per_s: service
                .map(|it| arrived(it.present_reads))
                .or(scene.rate(|sample| sample.gets.count())),
            puts_per_s: service
                .map(|it| arrived(it.present_writes))
                .or(scene.rate(|sample| sample.puts.count())),
            failures_per_s: live.filter_map(|row| row.failures_per_s).reduce(|sum, rate| sum + rate),
            baseline_ms: scene.app.baseline.as_ref().map(|baseline| baseline.end_ms),
            cost: scene.app.cost,
        }
    }
}
