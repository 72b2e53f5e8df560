//! The application state and the events that update it. Events carry the time, so no clock is read.

pub mod time_input;
pub mod ui;

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::findings::{Criteria, Viewpoint};
use jiff::tz::TimeZone;

use crate::app::ui::Ui;
use crate::input::demo::Demo;
use crate::input::poller::{PollTargets, Response};
use crate::state::baseline::Baseline;
use crate::state::clock::Clock;
use crate::state::cluster::ClusterState;
use crate::state::diagnostics::Diagnostics;
use crate::state::scale::Scale;
use crate::stats::freshness::DOWN_AFTER_MS;
use crate::stats::usage::ResourceUsage;
use crate::tui::pane::Pane;
use crate::tui::widget::Skin;

/// What does not change while the program runs.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The profile, or the file that is played.
    pub profile: String,
    /// How a `dynamo-ctl` command for this cluster begins.
    pub ctl: String,
    /// The time between polls.
    pub delay: Duration,
    /// What no operation should take longer than, microseconds.
    pub objective_us: u64,
    /// From where on something is worth saying, as for `dynamo-ctl doctor`.
    pub thresholds: Criteria,
    /// What this machine knows, for findings.
    pub viewpoint: Viewpoint,
    /// Where times are told.
    pub zone: TimeZone,
    /// Whether a recording is played.
    pub is_replay: bool,
    /// Which, if it is one that is built in.
    pub demo: Option<Demo>,
}

/// Something that happened.
#[expect(clippy::large_enum_variant, reason = "each is handled at once, and nearly all of them are answers")]
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A node answered, or did not.
    Response(Response),
    /// Time passed: it is so late, Unix milliseconds.
    Ticked {
        /// When it is.
        now_ms: u64,
    },
    /// This process's resource usage.
    Usage(ResourceUsage),
    /// Something that whoever looks should know of this program itself.
    Noticed(String),
}

/// The whole application state.
#[derive(Debug, Clone)]
pub struct App {
    /// What does not change.
    pub settings: Settings,
    /// The observed cluster state.
    pub state: ClusterState,
    /// Current and past findings.
    pub diagnostics: Diagnostics,
    /// Which moment is shown.
    pub clock: Clock,
    /// What it is compared with.
    pub baseline: Option<Baseline>,
    /// Which durations were shown last, of reads and of writes.
    pub scales: [Option<Scale>; 2],
    /// This process's resource usage; `None`: nobody wants to know.
    pub cost: Option<ResourceUsage>,
    /// What whoever looks should know of this program itself.
    pub notices: Vec<String>,
    /// What has been chosen.
    pub ui: Ui,
}

impl App {
    /// Nothing is known but whom to ask.
    pub fn new(settings: Settings, addresses: &[SocketAddr], skin: Skin) -> Self {
        Self {
            diagnostics: Diagnostics::new(settings.thresholds.clone(), settings.viewpoint.clone()),
            settings,
            state: ClusterState::new(addresses),
            clock: Clock::default(),
            baseline: None,
            scales: [None, None],
            cost: None,
            notices: Vec::new(),
            ui: Ui::new(skin),
        }
    }

    /// Ingests what happened.
    pub fn update(&mut self, event: Event) {
        match event {
            Event::Response(response) => {
                self.diagnostics.ingest(&response);
                self.state.background.ingest(&response, |address| self.state.sources.contains_key(address));
                let Response { at_ms, from, answer, reports, scan } = response;
                if let Some(answer) = answer {
                    self.state.ingest(at_ms, from, answer);
                }
                self.state.reports.ingest(at_ms, from, reports, &self.state.sources);
                if let Some(scan) = scan {
                    self.state.reports.scans.record(at_ms, &(at_ms, scan));
                }
                // What is declared is often told before the first samples are.
                if self.state.newest_ms > 0 {
                    self.clock.note(self.state.newest_ms);
                }
                if let Some(oldest_ms) = self.state.history.oldest_ms() {
                    self.clock.note(oldest_ms);
                }
            }
            Event::Ticked { now_ms } => self.state.now_ms = self.state.now_ms.max(now_ms),
            Event::Usage(cost) => self.cost = Some(cost),
            Event::Noticed(notice) => self.notices.push(notice),
        }
    }

    /// Forgets everything that was heard, as a recording begins again; what was chosen stays.
    pub fn reset(&mut self, addresses: &[SocketAddr]) {
        self.state = ClusterState::new(addresses);
        self.diagnostics =
            Diagnostics::new(self.settings.thresholds.clone(), self.settings.viewpoint.clone());
        self.clock.reset();
        self.baseline = None;
    }

    /// What is to be asked.
    pub fn wanted(&self) -> PollTargets {
        let state = &self.state;
        let known = state.map.as_ref().map(|map| map.version);
        let newest = state.newest_state().map(|(version, _)| version);
        let moves = state
            .cluster
            .as_ref()
            .is_some_and(|view| view.operations.iter().any(|operation| !operation.state.is_over()));
        let ring = state.ring.as_ref().map(|ring| ring.ring_version);
        PollTargets {
            addresses: state.addresses(),
            conflicts: self.with_conflicts(),
            up: self.up(),
            map: known.is_none() || newest > known,
            ring: moves || ring < state.cluster.as_ref().map(|view| view.ring_version),
            detail: self
                .ui
                .node
                .as_ref()
                .filter(|_| self.ui.pane == Pane::NodeDetail)
                .and_then(|address| address.parse().ok()),
            slow_log: self.ui.pane == Pane::Slowlog,
            largest_keys: (self.ui.pane == Pane::LargestKeys).then_some(self.ui.scope),
        }
    }

    /// Who answers, the one with the newest state first.
    fn up(&self) -> Vec<SocketAddr> {
        let state = &self.state;
        let mut up: Vec<(u64, SocketAddr)> = state
            .sources
            .iter()
            .filter(|(_, source)| {
                source.trouble.is_none()
                    && source.age_ms(state.now_ms).is_some_and(|age_ms| age_ms < DOWN_AFTER_MS)
            })
            .map(|(address, source)| {
                let status = source.status.as_ref();
                (status.and_then(|status| status.whoami.state_version).unwrap_or(0), *address)
            })
            .collect();
        up.sort_by_key(|(version, address)| (std::cmp::Reverse(*version), *address));
        up.into_iter().map(|(_, address)| address).collect()
    }

    fn with_conflicts(&self) -> Vec<SocketAddr> {
        let has = self.state.sources.iter().filter(|(_, source)| source.conflicts() > 0);
        has.map(|(address, _)| *address).collect()
    }
}
