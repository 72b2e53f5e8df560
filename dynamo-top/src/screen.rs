//! The interactive main loop: polls on a timer and redraws on new data, input or a resize.

use std::io;
use std::time::Duration;

use crossterm::event::{self, Event as TerminalEvent, KeyEventKind, MouseButton, MouseEvent, MouseEventKind};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep_until};

use crate::app::{App, Event};
use crate::control::Effect;
use crate::input::Input;
use crate::input::demo;
use crate::input::poller::Response;
use crate::input::recorder::{self, Recorder};
use crate::model::Model;
use crate::state::clock::Mode;
use crate::stats::usage::Meter;
use crate::tui::keymap::{Action, Keymap};
use crate::tui::mouse::{Hits, Target};
use crate::tui::terminal::{Screen, SignalEvent, Signals};
use crate::view;

/// How long a frame waits for pending responses before it is drawn anyway.
const RESPONSE_WAIT: Duration = Duration::from_millis(250);

/// Polling is at least this frequent regardless of the refresh rate, because a node is stale after 3 s.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// An interactive session.
#[derive(Debug)]
pub struct Dashboard {
    pub input: Input,
    pub app: App,
    pub keymap: Keymap,
    pub recorder: Option<Recorder>,
    /// Whether to capture the mouse.
    pub has_mouse: bool,
}

/// The model and click targets of the frame on screen.
struct LastFrame {
    model: Model,
    hits: Hits<Target>,
}

impl Dashboard {
    /// Runs until the user quits or a signal arrives.
    pub async fn run(mut self) -> io::Result<Self> {
        let mut screen = Screen::open(self.has_mouse)?;
        let ended = self.event_loop(&mut screen).await;
        drop(screen);
        self.input.close().await;
        ended.map(|()| self)
    }

    async fn event_loop(&mut self, screen: &mut Screen) -> io::Result<()> {
        let mut terminal_events = terminal_events();
        let mut signals = Signals::listen()?;
        let mut polls = ticks(self.app.settings.delay.min(POLL_INTERVAL_MAX));
        let mut draws = ticks(self.app.settings.delay);
        let mut meter = Meter::default();
        let mut drawn = self.draw(screen)?;
        // The deadline for the next frame; `None` if no frame is pending.
        let mut due: Option<Instant> = None;
        loop {
            tokio::select! {
                Some(response) = self.input.next() => {
                    let is_awaited = response.versions.is_some();
                    self.ingest(response);
                    if is_awaited || (due.is_some() && self.input.is_settled()) {
                        due = None;
                        drawn = self.draw(screen)?;
                    }
                }
                input = terminal_events.recv() => {
                    // The terminal has closed.
                    let Some(input) = input else { return Ok(()) };
                    if self.press(input, &drawn, screen)? {
                        return Ok(());
                    }
                    self.input.poll_details(&self.app.poll_targets());
                    // Draw once for all queued input.
                    if terminal_events.is_empty() {
                        drawn = self.draw(screen)?;
                        due = due.or(self.catch_up_deadline());
                    }
                }
                _ = polls.tick() => {
                    self.tick(&mut meter);
                }
                _ = draws.tick() => due = Some(Instant::now() + RESPONSE_WAIT),
                () = until(due) => {
                    drawn = self.draw(screen)?;
                    due = self.catch_up_deadline();
                }
                interruption = signals.next() => {
                    match interruption {
                        SignalEvent::Terminate => return Ok(()),
                        SignalEvent::Suspend => self.effect(Effect::Suspend, screen)?,
                        SignalEvent::Continue => screen.resume()?,
                    }
                    drawn = self.draw(screen)?;
                }
            }
        }
    }

    /// The deadline for the next frame while a replay catches up after a seek; otherwise `None`.
    fn catch_up_deadline(&self) -> Option<Instant> {
        self.input.is_behind().then(|| Instant::now() + RESPONSE_WAIT)
    }

    /// Restarts a finished demo after a delay, unless the display is frozen.
    fn loop_demo(&mut self) {
        let Input::Replay(player) = &mut self.input else { return };
        if self.app.clock.mode() == Mode::Frozen {
            return;
        }
        if player.since_end().is_some_and(|over| over >= demo::LOOP_DELAY)
            && let Some(Ok(replay)) = self.app.settings.demo.map(demo::Demo::open)
        {
            player.play(replay);
            self.app.reset(&self.input.addresses());
        }
    }

    fn tick(&mut self, meter: &mut Meter) {
        self.loop_demo();
        let now_ms = self.input.now_ms();
        self.app.update(Event::Tick { now_ms });
        self.input.send_due(&self.app.poll_targets());
        // The meter uses real time, even in a replay.
        if let Some(cost) = meter.read() {
            self.app.update(Event::Usage(cost));
        }
        self.app.notices.extend(recorder::attempt(&mut self.recorder, Recorder::flush));
        if let Some(failure) = self.input.failure().map(ToString::to_string)
            && !self.app.notices.contains(&failure)
        {
            self.app.update(Event::Notice(failure));
        }
    }

    fn ingest(&mut self, response: Response) {
        self.app.notices.extend(recorder::attempt(&mut self.recorder, |recorder| recorder.write(&response)));
        self.app.update(Event::Response(response));
    }

    fn draw(&mut self, screen: &mut Screen) -> io::Result<LastFrame> {
        self.app.update(Event::Tick { now_ms: self.input.now_ms() });
        let mut drawn = None;
        let app = &self.app;
        let keymap = &self.keymap;
        screen.draw(|frame| {
            let area = frame.area();
            let model = Model::for_screen(app, view::columns(area.width));
            let hits = view::draw(&model, &app.ui, &app.settings, keymap, area, frame.buffer_mut());
            drawn = Some(LastFrame { model, hits });
        })?;
        let drawn = drawn.ok_or_else(|| io::Error::other("nothing was drawn"))?;
        self.app.after_draw(&drawn.model);
        self.app.ui.after_draw(&drawn.hits);
        Ok(drawn)
    }

    /// Handles terminal input. Returns true to quit.
    fn press(&mut self, input: TerminalEvent, drawn: &LastFrame, screen: &mut Screen) -> io::Result<bool> {
        let model = &drawn.model;
        let effect = match input {
            TerminalEvent::Key(key) if key.kind != KeyEventKind::Release => {
                self.app.press(key, &self.keymap, model)
            }
            TerminalEvent::Paste(text) => self.app.paste(&text, model),
            TerminalEvent::Mouse(mouse) => self.mouse(mouse, drawn),
            _ => None,
        };
        match effect {
            Some(Effect::Quit) => return Ok(true),
            Some(effect) => self.effect(effect, screen)?,
            None => {}
        }
        Ok(false)
    }

    fn mouse(&mut self, mouse: MouseEvent, drawn: &LastFrame) -> Option<Effect> {
        match mouse.kind {
            MouseEventKind::Down(MouseButton::Left) => {
                let target = drawn.hits.at(mouse.column, mouse.row)?;
                self.app.click(target, (mouse.column, mouse.row), &drawn.model)
            }
            MouseEventKind::ScrollUp => self.app.act(Action::Up, &drawn.model),
            MouseEventKind::ScrollDown => self.app.act(Action::Down, &drawn.model),
            _ => None,
        }
    }

    fn effect(&mut self, effect: Effect, screen: &mut Screen) -> io::Result<()> {
        match effect {
            Effect::Quit => {}
            Effect::Copy(text) => self.app.ui.message = Some(screen.copy(&text)?),
            Effect::Seek(to_ms) => {
                if let Input::Replay(player) = &mut self.input {
                    player.seek(to_ms);
                }
            }
            Effect::Redraw => screen.invalidate()?,
            Effect::Suspend => self.app.ui.message = screen.suspend()?.map(str::to_owned),
        }
        Ok(())
    }
}

fn ticks(every: Duration) -> Interval {
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

/// Sleeps until the deadline, or forever if there is none.
async fn until(due: Option<Instant>) {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
}

/// Reads terminal events on a dedicated thread, because the read blocks.
fn terminal_events() -> UnboundedReceiver<TerminalEvent> {
    let (sender, terminal_events) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        while let Ok(input) = event::read() {
            if sender.send(input).is_err() {
                return;
            }
        }
    });
    terminal_events
}
