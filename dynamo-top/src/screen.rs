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
use crate::input::recorder::Recorder;
use crate::model::Model;
use crate::state::clock::Mode;
use crate::stats::usage::Meter;
use crate::tui::keymap::{Action, Keymap};
use crate::tui::mouse::{Hits, Target};
use crate::tui::terminal::{Interruption, Screen, Signals};
use crate::view;

/// How long a frame waits for pending responses before it is drawn anyway.
const ANSWERS: Duration = Duration::from_millis(250);

/// Polling is at least this frequent regardless of the refresh rate, because a node is stale after 3 s.
const ASK_MAX: Duration = Duration::from_secs(1);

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
struct Drawn {
    model: Model,
    hits: Hits<Target>,
}

impl Dashboard {
    /// Runs until the user quits or a signal arrives.
    pub async fn run(mut self) -> io::Result<Self> {
        let mut screen = Screen::take(self.has_mouse)?;
        let ended = self.draw_until_the_end(&mut screen).await;
        drop(screen);
        self.input.close().await;
        ended.map(|()| self)
    }

    async fn draw_until_the_end(&mut self, screen: &mut Screen) -> io::Result<()> {
        let mut pressed = pressed();
        let mut signals = Signals::listen()?;
        let mut asks = ticks(self.app.settings.delay.min(ASK_MAX));
        let mut draws = ticks(self.app.settings.delay);
        let mut meter = Meter::default();
        let mut drawn = self.draw(screen)?;
        // The deadline for the next frame; `None` if no frame is pending.
        let mut due: Option<Instant> = None;
        loop {
            tokio::select! {
                Some(response) = self.input.next() => {
                    self.ingest(response);
                    if due.is_some() && self.input.is_settled() {
                        (due, drawn) = (None, self.draw(screen)?);
                    }
                }
                input = pressed.recv() => {
                    // The terminal has closed.
                    let Some(input) = input else { return Ok(()) };
                    if self.press(input, &drawn, screen)? {
                        return Ok(());
                    }
                    // Draw once for all queued input.
                    if pressed.is_empty() {
                        drawn = self.draw(screen)?;
                        due = due.or(self.catches_up());
                    }
                }
                _ = asks.tick() => {
                    self.tick(&mut meter);
                }
                _ = draws.tick() => due = Some(Instant::now() + ANSWERS),
                () = until(due) => (drawn, due) = (self.draw(screen)?, self.catches_up()),
                interruption = signals.next() => {
                    match interruption {
                        Interruption::End => return Ok(()),
                        Interruption::Suspend => self.effect(Effect::Suspend, screen)?,
                        Interruption::Continue => screen.resume()?,
                    }
                    drawn = self.draw(screen)?;
                }
            }
        }
    }

    /// The deadline for the next frame while a replay catches up after a seek; otherwise `None`.
    fn catches_up(&self) -> Option<Instant> {
        self.input.is_behind().then(|| Instant::now() + ANSWERS)
    }

    /// Restarts a finished demo after a delay, unless the display is frozen.
    fn repeat(&mut self) {
        let Input::Replay(player) = &mut self.input else { return };
        if self.app.clock.mode() == Mode::Frozen {
            return;
        }
        if player.over_for().is_some_and(|over| over >= demo::LOOP_DELAY)
            && let Some(Ok(replay)) = self.app.settings.demo.map(demo::Demo::open)
        {
            player.play(replay);
            self.app.reset(&self.input.addresses());
        }
    }

    fn tick(&mut self, meter: &mut Meter) {
        self.repeat();
        let now_ms = self.input.now_ms();
        self.app.update(Event::Ticked { now_ms });
        self.input.ask(&self.app.wanted());
        // The meter uses real time, even in a replay.
        if let Some(cost) = meter.read() {
            self.app.update(Event::Usage(cost));
        }
        let broken = self.recorder.as_mut().and_then(|recorder| recorder.flush().err());
        if let Some(error) = broken {
            self.stop_recording(error.to_string());
        }
        if let Some(broken) = self.input.broken().map(ToString::to_string)
            && !self.app.notices.contains(&broken)
        {
            self.app.update(Event::Noticed(broken));
        }
    }

    fn ingest(&mut self, response: Response) {
        let broken = self.recorder.as_mut().and_then(|recorder| recorder.write(&response).err());
        if let Some(error) = broken {
            self.stop_recording(error.to_string());
        }
        self.app.update(Event::Response(response));
    }

    fn stop_recording(&mut self, why: String) {
        self.recorder = None;
        self.app.update(Event::Noticed(why));
    }

    fn draw(&mut self, screen: &mut Screen) -> io::Result<Drawn> {
        self.app.update(Event::Ticked { now_ms: self.input.now_ms() });
        let mut drawn = None;
        let (app, keymap) = (&self.app, &self.keymap);
        screen.draw(|frame| {
            let area = frame.area();
            let model = Model::drawn(app, view::columns(area.width));
            let hits = view::draw(&model, &app.ui, &app.settings, keymap, area, frame.buffer_mut());
            drawn = Some(Drawn { model, hits });
        })?;
        let drawn = drawn.ok_or_else(|| io::Error::other("nothing was drawn"))?;
        self.app.drew(&drawn.model);
        self.app.ui.drew(&drawn.hits);
        Ok(drawn)
    }

    /// Handles terminal input. Returns true to quit.
    fn press(&mut self, input: TerminalEvent, drawn: &Drawn, screen: &mut Screen) -> io::Result<bool> {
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

    fn mouse(&mut self, mouse: MouseEvent, drawn: &Drawn) -> Option<Effect> {
        match mouse.kind {
            MouseEventKind::Down(MouseButton::Left) => {
                let (target, at) = drawn.hits.at(mouse.column, mouse.row)?;
                self.app.click(target, at, (mouse.column, mouse.row), &drawn.model)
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
            Effect::Redraw => screen.forget()?,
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
fn pressed() -> UnboundedReceiver<TerminalEvent> {
    let (tell, pressed) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        while let Ok(input) = event::read() {
            if tell.send(input).is_err() {
                return;
            }
        }
    });
    pressed
}
