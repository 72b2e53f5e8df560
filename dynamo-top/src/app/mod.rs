//! The application state and the events that update it. Events carry the time, so no clock is read.

pub mod time_input;
pub mod ui;

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_ops::findings::{Criteria, Viewpoint};
use dynamo_ops::observe::Focus;
use jiff::tz::TimeZone;

use crate::app::ui::Ui;
use crate::input::demo::Demo;
use crate::input::poller::{Lookup, PollTargets, Response};
use crate::state::baseline::Baseline;
use crate::state::clock::Clock;
use crate::state::cluster::ClusterState;
use crate::state::diagnostics::Diagnostics;
use crate::state::scale::Scale;
use crate::stats::usage::ResourceUsage;
use crate::tui::pane::Pane;
use crate::tui::widget::Skin;

/// Settings that are fixed at startup.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The name of the profile, live or recorded.
    pub profile: String,
    /// The prefix of `dynamo-ctl` commands for this cluster.
    pub ctl: String,
    /// The time between polls.
    pub delay: Duration,
    /// The latency objective.
    pub objective_us: u64,
    /// Thresholds for findings, shared with `dynamo-ctl doctor`.
    pub thresholds: Criteria,
    /// Facts about this machine that findings depend on.
    pub viewpoint: Viewpoint,
    /// The time zone for display.
    pub zone: TimeZone,
    pub is_replay: bool,
    /// The built-in recording being replayed, if any.
    pub demo: Option<Demo>,
}

/// An input to [`App::update`].
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A request completed or failed.
    Response(Response),
    /// The clock advanced.
    Tick {
        /// Unix time.
        now_ms: u64,
    },
    /// This process's resource usage.
    Usage(ResourceUsage),
    /// An error in dynamo-top itself, to show to the user.
    Notice(String),
}

/// The whole application state.
#[derive(Debug, Clone)]
pub struct App {
    pub settings: Settings,
    /// The observed cluster state.
    pub state: ClusterState,
    /// Current and past findings.
    pub diagnostics: Diagnostics,
    /// The displayed time.
    pub clock: Clock,
    /// Saved measurements to compare against.
    pub baseline: Option<Baseline>,
    /// The latency scales of the last frame, for reads and writes.
    pub scales: [Option<Scale>; 2],
    /// The busiest ranges of the last frame, in their order.
    pub ranking: Vec<u8>,
    /// This process's resource usage, if measured.
    pub cost: Option<ResourceUsage>,
    /// Errors in dynamo-top itself, shown as findings.
    pub notices: Vec<String>,
    pub ui: Ui,
}

impl App {
    /// Creates an empty state with the seed addresses to poll.
    pub fn new(settings: Settings, addresses: &[SocketAddr], skin: Skin) -> Self {
        Self {
            diagnostics: Diagnostics::new(settings.thresholds.clone(), settings.viewpoint.clone()),
            settings,
            state: ClusterState::new(addresses),
            clock: Clock::default(),
            baseline: None,
            scales: [None, None],
            ranking: Vec::new(),
            cost: None,
            notices: Vec::new(),
            ui: Ui::new(skin),
        }
    }

    /// Applies an event.
    pub fn update(&mut self, event: Event) {
        match event {
            Event::Response(response) => {
                self.diagnostics.before_change(response.at_ms, &self.state.latest);
                self.state.ingest(response);
                // Cluster metadata often arrives before the first samples.
                if self.state.newest_ms > 0 {
                    self.clock.extend_to(self.state.newest_ms);
                }
                if let Some(oldest_ms) = self.state.history.oldest_ms() {
                    self.clock.extend_to(oldest_ms);
                }
            }
            Event::Tick { now_ms } => self.state.now_ms = self.state.now_ms.max(now_ms),
            Event::Usage(cost) => self.cost = Some(cost),
            Event::Notice(notice) => self.notices.push(notice),
        }
    }

    /// Clears the observed state when a recording restarts. Keeps the UI state.
    pub fn reset(&mut self, addresses: &[SocketAddr]) {
        self.state = ClusterState::new(addresses);
        self.diagnostics =
            Diagnostics::new(self.settings.thresholds.clone(), self.settings.viewpoint.clone());
        self.clock.reset();
        self.baseline = None;
    }

    /// The nodes and data to poll next.
    pub fn poll_targets(&self) -> PollTargets<'_> {
        let pane = self.ui.pane;
        let detail = if pane == Pane::NodeDetail { self.ui.node.as_ref() } else { None };
        PollTargets {
            collector: &self.state.latest,
            focus: Focus {
                node: detail.and_then(|address| address.parse().ok()),
                slow_log: pane == Pane::Slowlog,
                conflicts: pane == Pane::Conflicts,
            },
            lookup: match pane {
                Pane::LargestKeys => Some(Lookup::LargestKeys(self.ui.scope)),
                Pane::ConflictDetail => self.ui.conflict.clone().map(Lookup::Versions),
                _ => None,
            },
        }
    }
}
