//! Batch: the same model as text, for pipes: a table, a JSON object or lines of CSV for each look, flushed each time. A closed
//! pipe is a quiet end.

pub mod sheet;

use std::io::{self, Write};
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout_at};

use crate::app::{App, Event};
use crate::cli::Output;
use crate::feed::Heard;
use crate::input::Input;
use crate::model::Model;
use crate::pane::Pane;
use crate::record::Recorder;

/// The version of the JSON objects; it grows when a field changes its meaning, not when one is added.
const SCHEMA: u32 = 1;

/// How often nodes are looked at again before the first look is written, while one has measured nothing, and after which rest.
const YOUNG_LOOKS: usize = 3;
const YOUNG_REST: Duration = Duration::from_millis(600);

/// How long a look waits for nodes that do not answer.
const LOOK_LIMIT: Duration = Duration::from_secs(1);

/// The same for the first look, in which links are made: where a packet of that is lost, another follows only after a second.
const FIRST_LOOK_LIMIT: Duration = Duration::from_secs(3);

/// How long the first look waits for what happened before, where that is what is written.
const LOOK_BACK_LIMIT: Duration = Duration::from_secs(5);

/// What is answered to the same questions comes within this time, milliseconds.
const TOGETHER_MS: u64 = 250;

/// How often is asked in a look, at most: whom the profile names, whom these name, and all of them about the cluster.
const ROUNDS: usize = 3;

/// Columns of time that percentiles are taken over.
const COLUMNS: usize = 60;

/// What is written, and how.
#[derive(Debug, Clone, Copy)]
pub struct Order {
    /// Which pane.
    pub pane: Pane,
    /// In which form.
    pub output: Output,
    /// How many looks; `None`: without end.
    pub looks: Option<u64>,
    /// How many times as fast as it was recorded a recording is played; `None`: as fast as it can be read.
    pub speed: Option<f64>,
}

/// Look after look.
#[derive(Debug)]
pub struct Batch {
    /// Where answers come from.
    pub input: Input,
    /// Everything.
    pub app: App,
    /// What is written.
    pub order: Order,
    /// Where answers are written to.
    pub recorder: Option<Recorder>,
    looked: u64,
}

impl Batch {
    /// Nothing is written yet.
    pub fn new(input: Input, app: App, order: Order, recorder: Option<Recorder>) -> Self {
        Self { input, app, order, recorder, looked: 0 }
    }

    /// Writes look after look; `true`: at least one node answered at some time. What does not work about a recording is in
    /// [`App::notices`] afterwards.
    pub async fn run(&mut self, to: &mut impl Write) -> io::Result<bool> {
        let written = match &self.input {
            Input::Live(_) => self.follow(to).await,
            Input::Replay(_) => self.play(to).await,
        };
        if let Some(broken) = self.input.broken() {
            self.app.notices.push(broken.to_string());
        }
        self.input.close().await;
        match written {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
            written => written?,
        }
        Ok(self.is_heard())
    }

    fn is_heard(&self) -> bool {
        self.app.world.sources.values().any(|source| source.heard_ms.is_some())
    }

    /// Whether a member answers and has measured nothing yet, which is so where it has only just started. Where nobody answers there
    /// is nothing to wait for.
    fn is_young(&self) -> bool {
        let Some(map) = self.app.world.map.as_ref().filter(|_| self.looked == 0) else { return false };
        let mut answering = self.app.world.sources.values().filter(|source| source.trouble.is_none());
        let is_member = |node| map.members.contains_key(&node);
        !self.is_heard()
            || answering.any(|source| source.heard_ms.is_none() && source.node.is_some_and(is_member))
    }

    fn is_over(&self) -> bool {
        self.order.looks.is_some_and(|looks| self.looked >= looks)
    }

    async fn follow(&mut self, to: &mut impl Write) -> io::Result<()> {
        let mut ticks = interval(self.app.settings.delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        while !self.is_over() {
            let next = ticks.tick().await + self.app.settings.delay;
            self.look().await;
            for _ in 0..YOUNG_LOOKS {
                if !self.is_young() {
                    break;
                }
                tokio::time::sleep(YOUNG_REST).await;
                self.look().await;
            }
            if self.looked == 0 && self.order.pane == Pane::Events {
                self.look_back().await;
            }
            self.write(to)?;
            // History comes meanwhile, and what is late.
            while let Ok(Some(heard)) = timeout_at(next, self.input.next()).await {
                if self.is_over() {
                    break;
                }
                self.hear(heard);
            }
        }
        Ok(())
    }

    /// Asks, and takes in what comes until everybody has said what is newest, or has had the time for it.
    async fn look(&mut self) {
        let limit = if self.looked == 0 { FIRST_LOOK_LIMIT } else { LOOK_LIMIT };
        let mut until = Instant::now() + limit;
        self.app.update(Event::Ticked { now_ms: self.input.now_ms() });
        // The first answers tell of other nodes, and who can be asked about the cluster.
        for round in 0..ROUNDS {
            let known = self.app.world.sources.len();
            self.input.ask(&self.app.wanted());
            while let Ok(Some(heard)) = timeout_at(until, self.input.next()).await {
                self.hear(heard);
                let world = &self.app.world;
                let is_told = world.map.is_some() && (round == 0 || world.cluster.is_some());
                if is_told && self.input.is_settled() {
                    break;
                }
            }
            let is_same = known == self.app.world.sources.len();
            if is_same && (self.app.world.cluster.is_some() || self.app.wanted().up.is_empty()) {
                break;
            }
            // Who was only just heard of has as long as the others.
            if !is_same {
                until = Instant::now() + limit;
            }
        }
        for from in self.input.owing() {
            let answer = Err(format!("no answer within {} s", limit.as_secs()));
            self.hear(Heard::new(self.input.now_ms(), from, answer));
        }
        self.app.update(Event::Ticked { now_ms: self.input.now_ms() });
        if let Some(error) = self.recorder.as_mut().and_then(|recorder| recorder.flush().err()) {
            self.stop_recording(error.to_string());
        }
    }

    /// Takes in what nodes remember of the time before, as far as there is time for it: most of what happened is told by that.
    async fn look_back(&mut self) {
        let until = Instant::now() + LOOK_BACK_LIMIT;
        loop {
            self.input.ask(&self.app.wanted());
            if !self.input.owes_past() {
                return;
            }
            // They come page by page.
            while self.input.owes_past() {
                let Ok(Some(heard)) = timeout_at(until, self.input.next()).await else { return };
                self.hear(heard);
            }
        }
    }

    /// A look for each delay of a recording's own time in which anything was heard: while nobody was asked there is nothing to write.
    async fn play(&mut self, to: &mut impl Write) -> io::Result<()> {
        let pace = self.order.speed.map(|speed| self.app.settings.delay.div_f64(speed));
        let mut due = Instant::now();
        let delay_ms = u64::try_from(self.app.settings.delay.as_millis()).unwrap_or(u64::MAX).max(1);
        let mut until_ms = self.next_ms().unwrap_or(0).saturating_add(TOGETHER_MS);
        while let Some(next_ms) = self.next_ms().filter(|_| !self.is_over()) {
            let delays = next_ms.saturating_sub(until_ms).div_ceil(delay_ms).max(1);
            until_ms = until_ms.saturating_add(delays.saturating_mul(delay_ms));
            if let Some(pace) = pace {
                due += pace.saturating_mul(u32::try_from(delays).unwrap_or(u32::MAX));
                sleep_until(due).await;
            }
            if let Input::Replay(player) = &mut self.input {
                player.skip(until_ms, |heard| self.app.update(Event::Heard(heard)));
            }
            self.write(to)?;
        }
        Ok(())
    }

    /// When the next answer of a recording was heard, milliseconds since 1970; `None`: there is none.
    fn next_ms(&self) -> Option<u64> {
        match &self.input {
            Input::Live(_) => None,
            Input::Replay(player) => player.replay().next_ms(),
        }
    }

    fn hear(&mut self, heard: Heard) {
        if let Some(error) = self.recorder.as_mut().and_then(|recorder| recorder.write(&heard).err()) {
            self.stop_recording(error.to_string());
        }
        self.app.update(Event::Heard(heard));
    }

    fn stop_recording(&mut self, why: String) {
        self.recorder = None;
        self.app.update(Event::Noticed(why));
    }

    fn write(&mut self, to: &mut impl Write) -> io::Result<()> {
        let mut model = Model::of(&self.app, COLUMNS);
        // While nobody answers the newest samples stay the same, and time goes on.
        model.head.at_ms = self.app.world.now_ms;
        let text = match self.order.output {
            Output::Table => self.table(&model),
            Output::Json => json(&model, self.order.pane)? + "\n",
            Output::Csv => {
                let sheet = sheet::of(&model, self.order.pane);
                let mut text = if self.looked == 0 { sheet.csv_head() } else { String::new() };
                text += &sheet.csv(model.head.at_ms);
                text
            }
        };
        self.looked += 1;
        to.write_all(text.as_bytes())?;
        to.flush()
    }

    fn table(&self, model: &Model) -> String {
        let mut text = sheet::headline(model);
        if self.order.pane == Pane::Overview {
            for finding in &model.findings {
                text += &sheet::finding(finding);
            }
            return text + &sheet::of(model, Pane::Nodes).table() + "\n";
        }
        text + &sheet::of(model, self.order.pane).table() + "\n"
    }
}

/// The whole model, or a pane of it.
fn json(model: &Model, pane: Pane) -> io::Result<String> {
    #[derive(Serialize)]
    struct Look<'a> {
        schema: u32,
        pane: &'static str,
        #[serde(flatten)]
        model: &'a Model,
    }
    let look = Look { schema: SCHEMA, pane: pane.name(), model };
    let mut value = serde_json::to_value(&look).map_err(io::Error::other)?;
    let fields: &[&str] = match pane {
        Pane::Overview => return serde_json::to_string(&look).map_err(io::Error::other),
        Pane::Ring => &["ring"],
        Pane::Nodes => &["nodes"],
        Pane::Latency => &["reads", "writes"],
        Pane::Matrix => &["matrix"],
        Pane::Moves => &["moves"],
        Pane::Upkeep => &["upkeep"],
        Pane::Events => &["events"],
        Pane::Findings => &["findings", "is_judged"],
    };
    if let Value::Object(object) = &mut value {
        object.retain(|name, _| {
            matches!(name.as_str(), "schema" | "pane" | "head") || fields.contains(&name.as_str())
        });
    }
    serde_json::to_string(&value).map_err(io::Error::other)
}
