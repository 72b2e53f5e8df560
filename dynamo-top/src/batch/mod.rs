//! Batch mode: prints the model as a table, JSON lines or CSV, and flushes after each update. A closed pipe
//! ends it without an error.

pub mod sheet;

use std::io::{self, Write};
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_ops::health::is_cut_off;
use dynamo_ops::poll::probe_timeout;
use dynamo_ops::verdict::Standing;
use dynamo_types::shell::printable;
use dynamo_types::wire::status::Liveness;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout, timeout_at};

use crate::app::{App, Event};
use crate::cli::Output;
use crate::input::Input;
use crate::input::poller::Response;
use crate::input::recorder::{self, Recorder};
use crate::model::Model;
use crate::model::axis::WINDOW_COLUMNS;
use crate::tui::pane::Pane;
use crate::view::listing::Listing;
use crate::view::{conditional, zones};

/// The JSON schema version. Incremented when a field changes meaning, not when one is added.
const SCHEMA: u32 = 1;

/// The number and interval of extra polls before the first update, while a node has no samples yet.
const WARM_UP_POLLS: usize = 3;
const WARM_UP_DELAY: Duration = Duration::from_millis(600);

/// How long a poll waits for unresponsive nodes.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// The first poll also connects, and a lost handshake packet is retransmitted only after a second.
const FIRST_POLL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the first update of the events pane waits for history.
const BACKFILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Responses within this window belong to the same poll.
const POLL_WINDOW_MS: u64 = 250;

/// Request rounds per poll: the seed nodes, the nodes discovered through them, then the cluster view.
const ROUNDS: usize = 3;

/// The most links between zones that the overview prints.
const OVERVIEW_LINKS: usize = 6;

/// What batch mode prints.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    pub pane: Pane,
    pub output: Output,
    /// The number of updates to print; `None` for no limit.
    pub iterations: Option<u64>,
    /// The playback speed multiplier; `None` replays as fast as possible.
    pub speed: Option<f64>,
}

/// A batch-mode session.
#[derive(Debug)]
pub struct Batch {
    pub input: Input,
    pub app: App,
    pub options: Options,
    pub recorder: Option<Recorder>,
    written: u64,
}

impl Batch {
    pub fn new(input: Input, mut app: App, options: Options, recorder: Option<Recorder>) -> Self {
        app.ui.pane = options.pane;
        Self { input, app, options, recorder, written: 0 }
    }

    /// Prints updates, and returns whether any node ever responded. Recording and replay errors are left in
    /// [`App::notices`].
    pub async fn run(&mut self, to: &mut impl Write) -> io::Result<bool> {
        let written = match &self.input {
            Input::Live(_) => self.run_live(to).await,
            Input::Replay(_) => self.run_replay(to).await,
        };
        if let Some(failure) = self.input.failure() {
            self.app.notices.push(failure.to_string());
        }
        self.input.close().await;
        match written {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
            written => written?,
        }
        Ok(self.has_samples())
    }

    fn has_samples(&self) -> bool {
        self.app.state.sources.values().any(|source| source.last_seen_ms.is_some())
    }

    /// Whether a responsive member has no samples yet because it has just started. False if no node responds,
    /// since waiting would not help.
    fn is_warming_up(&self) -> bool {
        if self.written != 0 {
            return false;
        }
        let Some(map) = self.app.state.latest.map.as_ref() else { return false };
        let state = &self.app.state;
        let mut answering =
            state.sources.iter().filter(|(at, _)| state.latest.source(**at).error().is_none());
        let is_member = |node| map.members.contains_key(&node);
        !self.has_samples()
            || answering
                .any(|(_, source)| source.last_seen_ms.is_none() && source.node.is_some_and(is_member))
    }

    fn is_finished(&self) -> bool {
        self.options.iterations.is_some_and(|iterations| self.written >= iterations)
    }

    async fn run_live(&mut self, to: &mut impl Write) -> io::Result<()> {
        let mut ticks = interval(self.app.settings.delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        while !self.is_finished() {
            let next = ticks.tick().await + self.app.settings.delay;
            self.poll().await;
            for _ in 0..WARM_UP_POLLS {
                if !self.is_warming_up() {
                    break;
                }
                tokio::time::sleep(WARM_UP_DELAY).await;
                self.poll().await;
            }
            self.poll_reports().await;
            if self.written == 0 && self.options.pane == Pane::Events {
                self.backfill().await;
            }
            self.write(to)?;
            // Ingest history and late responses until the next tick.
            while !self.is_finished()
                && let Ok(Some(response)) = timeout_at(next, self.input.next()).await
            {
                self.ingest(response);
            }
        }
        Ok(())
    }

    /// Sends requests and ingests responses until every node has sent its latest data or timed out.
    async fn poll(&mut self) {
        let limit = if self.written == 0 { FIRST_POLL_TIMEOUT } else { POLL_TIMEOUT };
        let mut until = Instant::now() + limit;
        let down_limit = probe_timeout(Some(Liveness::Down), limit);
        let mut down_until = None;
        self.app.update(Event::Tick { now_ms: self.input.now_ms() });
        // The first responses reveal more nodes, and which of them can serve the cluster view.
        for round in 0..ROUNDS {
            let known = self.app.state.sources.len();
            self.input.send_due(&self.app.poll_targets());
            let mut deadline = until;
            while let Ok(Some(response)) = timeout_at(deadline, self.input.next()).await {
                self.ingest(response);
                let state = &self.app.state;
                let has_metadata =
                    state.latest.map.is_some() && (round == 0 || state.latest.cluster.is_some());
                if has_metadata && self.input.is_settled() {
                    break;
                }
                if has_metadata && self.input.pending().into_iter().all(|address| self.is_down(address)) {
                    deadline = until.min(*down_until.get_or_insert(Instant::now() + down_limit));
                }
            }
            let state = &self.app.state;
            let is_same = known == state.sources.len();
            if is_same && (state.latest.cluster.is_some() || state.latest.up(state.now_ms).is_empty()) {
                break;
            }
            // Newly discovered nodes get the full timeout.
            if !is_same {
                until = Instant::now() + limit;
            }
        }
        for from in self.input.pending() {
            let waited = if self.is_down(from) { down_limit } else { limit };
            let answer = Err(format!("no response within {} s", waited.as_secs_f64()));
            self.ingest(Response::new(self.input.now_ms(), from, answer));
        }
        self.app.update(Event::Tick { now_ms: self.input.now_ms() });
        self.app.notices.extend(recorder::attempt(&mut self.recorder, Recorder::flush));
    }

    /// Whether every node that reports on the member at this address sees it as down.
    fn is_down(&self, address: SocketAddr) -> bool {
        let latest = &self.app.state.latest;
        let Some(&Some(node)) = latest.addresses().get(&address) else { return false };
        let responsive = latest.polled().filter(|(_, source)| source.error().is_none());
        let links =
            responsive.filter_map(|(_, source)| source.last_status()).flat_map(|status| &status.peers);
        is_cut_off(links.filter(|link| link.node == node).map(|link| link.liveness))
    }

    /// Waits for the reports that are due. The second round asks for bucket usage, of a node that answered the
    /// first.
    async fn poll_reports(&mut self) {
        let started = Instant::now();
        // The first update waits for everything, including a scan. Each request has its own timeout.
        let limit =
            if self.written == 0 { Duration::MAX } else { POLL_TIMEOUT.min(self.app.settings.delay) / 2 };
        let rounds = async {
            for _ in 0..2 {
                self.input.poll_details(&self.app.poll_targets());
                while matches!(&self.input, Input::Live(poller) if poller.awaits_details())
                    && let Some(response) = self.input.next().await
                {
                    self.ingest(response);
                }
            }
        };
        // After a long scan, the samples would look stale.
        if timeout(limit, rounds).await.is_ok() && started.elapsed() > POLL_TIMEOUT {
            self.poll().await;
        }
    }

    /// Fetches the nodes' history, up to a timeout. Most events are derived from it.
    async fn backfill(&mut self) {
        let until = Instant::now() + BACKFILL_TIMEOUT;
        loop {
            self.input.send_due(&self.app.poll_targets());
            if !self.input.is_backfilling() {
                return;
            }
            // History arrives in pages.
            while self.input.is_backfilling() {
                let Ok(Some(response)) = timeout_at(until, self.input.next()).await else { return };
                self.ingest(response);
            }
        }
    }

    /// Prints one update per `delay` of recorded time, skipping intervals without responses.
    async fn run_replay(&mut self, to: &mut impl Write) -> io::Result<()> {
        let pace = self.options.speed.map(|speed| self.app.settings.delay.div_f64(speed));
        let mut due = Instant::now();
        let delay_ms = u64::try_from(self.app.settings.delay.as_millis()).unwrap_or(u64::MAX).max(1);
        let mut until_ms = self.next_ms().unwrap_or(0).saturating_add(POLL_WINDOW_MS);
        while let Some(next_ms) = self.next_ms()
            && !self.is_finished()
        {
            let delays = next_ms.saturating_sub(until_ms).div_ceil(delay_ms).max(1);
            until_ms = until_ms.saturating_add(delays.saturating_mul(delay_ms));
            if let Some(pace) = pace {
                due += pace.saturating_mul(u32::try_from(delays).unwrap_or(u32::MAX));
                sleep_until(due).await;
            }
            if let Input::Replay(player) = &mut self.input {
                player.skip(until_ms, |response| self.app.update(Event::Response(response)));
            }
            self.write(to)?;
        }
        Ok(())
    }

    /// The Unix time of the next recorded response, if any.
    fn next_ms(&self) -> Option<u64> {
        match &self.input {
            Input::Live(_) => None,
            Input::Replay(player) => player.replay().next_ms(),
        }
    }

    fn ingest(&mut self, response: Response) {
        self.app.notices.extend(recorder::attempt(&mut self.recorder, |recorder| recorder.write(&response)));
        self.app.update(Event::Response(response));
    }

    fn write(&mut self, to: &mut impl Write) -> io::Result<()> {
        let mut model = Model::of(&self.app, WINDOW_COLUMNS);
        // Use the current time, because the newest sample stops advancing while no node responds.
        model.head.at_ms = self.app.state.now_ms;
        let text = match self.options.output {
            Output::Table => self.table(&model),
            Output::Json => json(&model, self.options.pane)? + "\n",
            Output::Csv => {
                let sheet = sheet::of(&model, self.options.pane);
                let mut text = if self.written == 0 { sheet.csv_header() } else { String::new() };
                text += &sheet.csv(model.head.at_ms);
                text
            }
        };
        self.written += 1;
        to.write_all(text.as_bytes())?;
        to.flush()
    }

    fn table(&self, model: &Model) -> String {
        let mut text = sheet::headline(model);
        let pane = self.options.pane;
        if pane == Pane::Overview {
            text.extend(model.findings.iter().map(sheet::finding));
        }
        if matches!(pane, Pane::Overview | Pane::Latency) {
            for (name, verdict) in [("writes", &model.writes.verdict), ("reads", &model.reads.verdict)] {
                if verdict.standing() > Standing::Met {
                    text.extend([format!("! {name}: {verdict}\n")]);
                }
            }
        }
        if let (Pane::Overview | Pane::Latency, Some(stats)) = (pane, &model.conditional) {
            text.extend(["conditional writes: ", &conditional::lines(stats).join(" "), "\n"]);
        }
        if pane.is_listing() {
            let listing = Listing::of(model, pane, &TimeZone::UTC);
            let title = format!("{} {}", listing.title, listing.description);
            text.extend([title].iter().chain(&listing.summary).map(|line| printable(line.trim_end()) + "\n"));
            if listing.rows.is_empty() {
                return text + &printable(&listing.empty) + "\n\n";
            }
        }
        text += &sheet::of(model, if pane == Pane::Overview { Pane::Nodes } else { pane }).table();
        if pane == Pane::Overview && !model.topology.links.is_empty() {
            let mut links = sheet::of(model, Pane::Zones);
            let more = match links.truncate(OVERVIEW_LINKS) {
                0 => String::new(),
                more => format!("{more} more links; use --pane zones\n"),
            };
            text.extend(["zones: ", &zones::summary(&model.topology), "\n", &links.table(), &more]);
        }
        text + "\n"
    }
}

/// Serializes one pane, or the whole model for the overview.
fn json(model: &Model, pane: Pane) -> io::Result<String> {
    #[derive(Serialize)]
    struct Update<'a> {
        schema: u32,
        pane: &'static str,
        #[serde(flatten)]
        model: &'a Model,
    }
    let update = Update { schema: SCHEMA, pane: pane.id(), model };
    let mut value = serde_json::to_value(&update).map_err(io::Error::other)?;
    let fields: &[&str] = match pane {
        Pane::Overview => return serde_json::to_string(&update).map_err(io::Error::other),
        Pane::Ring => &["ring"],
        Pane::Nodes => &["nodes"],
        Pane::Zones => &["topology"],
        Pane::Latency => &["reads", "writes", "conditional"],
        Pane::Matrix => &["matrix"],
        Pane::Moves => &["moves"],
        Pane::Maintenance => &["upkeep"],
        Pane::Events => &["events"],
        Pane::Findings => &["findings", "is_judged"],
        Pane::Clients => &["clients"],
        Pane::Buckets => &["buckets"],
        Pane::Slowlog => &["slowlog"],
        Pane::NodeDetail => &["node_detail"],
        Pane::RangeDetail => &["range_detail"],
        Pane::Conflicts => &["conflicts"],
        Pane::ConflictDetail => &[],
        Pane::LargestKeys => &["largest_keys"],
    };
    if let Value::Object(object) = &mut value {
        object.retain(|name, _| {
            matches!(name.as_str(), "schema" | "pane" | "head") || fields.contains(&name.as_str())
        });
    }
    serde_json::to_string(&value).map_err(io::Error::other)
}
