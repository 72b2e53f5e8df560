//! App: everything that is known, which moment of it is shown, and how an event changes that. Pure: it is told the time
//! with every event.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::findings::{Thresholds, Viewpoint};
use jiff::tz::TimeZone;

use crate::baseline::Baseline;
use crate::clock::Clock;
use crate::cost::Cost;
use crate::demo::Demo;
use crate::feed::{Heard, Wanted};
use crate::freshness::DOWN_AFTER_MS;
use crate::judge::Judge;
use crate::scale::Scale;
use crate::ui::Ui;
use crate::widget::Skin;
use crate::world::World;

/// What does not change while the program runs.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The profile, or the file that is played.
    pub profile: String,
    /// How a `dynamo-ctl` command for this cluster begins.
    pub ctl: String,
    /// The time between two looks.
    pub delay: Duration,
    /// What no operation should take longer than, microseconds.
    pub objective_us: u64,
    /// From where on something is worth saying, as for `dynamo-ctl doctor`.
    pub thresholds: Thresholds,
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
    Heard(Heard),
    /// Time passed: it is so late, milliseconds since 1970.
    Ticked {
        /// When it is.
        now_ms: u64,
    },
    /// What looking costs.
    Costs(Cost),
    /// Something that whoever looks should know of this program itself.
    Noticed(String),
}

/// Everything.
#[derive(Debug, Clone)]
pub struct App {
    /// What does not change.
    pub settings: Settings,
    /// Everything that was heard.
    pub world: World,
    /// What is amiss.
    pub judge: Judge,
    /// Which moment is shown.
    pub clock: Clock,
    /// What it is compared with.
    pub baseline: Option<Baseline>,
    /// Which durations were shown last, of reads and of writes.
    pub scales: [Option<Scale>; 2],
    /// What looking costs; `None`: nobody wants to know.
    pub cost: Option<Cost>,
    /// What whoever looks should know of this program itself.
    pub notices: Vec<String>,
    /// What has been chosen.
    pub ui: Ui,
}

impl App {
    /// Nothing is known but whom to ask.
    pub fn new(settings: Settings, addresses: &[SocketAddr], skin: Skin) -> Self {
        Self {
            judge: Judge::new(settings.thresholds.clone(), settings.viewpoint.clone()),
            settings,
            world: World::new(addresses),
            clock: Clock::default(),
            baseline: None,
            scales: [None, None],
            cost: None,
            notices: Vec::new(),
            ui: Ui::new(skin),
        }
    }

    /// Takes in what happened.
    pub fn update(&mut self, event: Event) {
        match event {
            Event::Heard(heard) => {
                self.judge.hear(&heard);
                self.world.background.hear(&heard, |address| self.world.sources.contains_key(address));
                self.world.hear(heard.at_ms, heard.from, heard.answer);
                // What is declared is often told before the first samples are.
                if self.world.newest_ms > 0 {
                    self.clock.note(self.world.newest_ms);
                }
                if let Some(oldest_ms) = self.world.history.oldest_ms() {
                    self.clock.note(oldest_ms);
                }
            }
            Event::Ticked { now_ms } => self.world.now_ms = self.world.now_ms.max(now_ms),
            Event::Costs(cost) => self.cost = Some(cost),
            Event::Noticed(notice) => self.notices.push(notice),
        }
    }

    /// Forgets everything that was heard, as a recording begins again; what was chosen stays.
    pub fn begin_again(&mut self, addresses: &[SocketAddr]) {
        self.world = World::new(addresses);
        self.judge = Judge::new(self.settings.thresholds.clone(), self.settings.viewpoint.clone());
        self.clock.begin_again();
        self.baseline = None;
    }

    /// What is to be asked.
    pub fn wanted(&self) -> Wanted {
        let world = &self.world;
        let known = world.map.as_ref().map(|map| map.version);
        let newest = world.newest_state().map(|(version, _)| version);
        let moves = world
            .cluster
            .as_ref()
            .is_some_and(|view| view.operations.iter().any(|operation| !operation.state.is_over()));
        let ring = world.ring.as_ref().map(|ring| ring.ring_version);
        Wanted {
            addresses: world.addresses(),
            conflicts: self.with_conflicts(),
            up: self.up(),
            map: known.is_none() || newest > known,
            ring: moves || ring < world.cluster.as_ref().map(|view| view.ring_version),
        }
    }

    /// Who answers, the one with the newest state first.
    fn up(&self) -> Vec<SocketAddr> {
        let world = &self.world;
        let mut up: Vec<(u64, SocketAddr)> = world
            .sources
            .iter()
            .filter(|(_, source)| {
                source.trouble.is_none()
                    && source.age_ms(world.now_ms).is_some_and(|age_ms| age_ms < DOWN_AFTER_MS)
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
        let has = self.world.sources.iter().filter(|(_, source)| source.conflicts() > 0);
        has.map(|(address, _)| *address).collect()
    }
}
