//! Sets up the terminal and restores it on exit, error, panic or suspend. Each frame is a diff, written as
//! one synchronized update.

mod signals;

use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use crossterm::cursor::Show;
use crossterm::event::{DisableBracketedPaste, DisableMouseCapture, EnableBracketedPaste};
use crossterm::style::Print;
use crossterm::terminal::{
    BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use crossterm::{execute, queue};
use ratatui::backend::CrosstermBackend;
use ratatui::layout::{Position, Rect};
use ratatui::{Frame, Terminal};
use rustix::process::{Signal, getpgrp, getsid, kill_current_process_group};

pub use signals::{Interruption, Signals};

use crate::tui::clipboard;

/// Clicks and the wheel are told, in numbers that have no end at 223. Moves are not: each would be an event.
const CLICKS: &str = "\u{1b}[?1000h\u{1b}[?1006h";

/// The exit code of a program that panicked, as Rust has it.
const PANICKED: i32 = 101;

/// Whether the terminal is ours; a panic anywhere must know.
static IS_TAKEN: AtomicBool = AtomicBool::new(false);

/// Whether the environment says that a screen can be drawn at all; `variable` looks one up.
pub fn is_drawable(variable: impl Fn(&str) -> Option<String>) -> bool {
    !matches!(variable("TERM").as_deref(), None | Some("" | "dumb"))
}

/// A shared buffer for the frame being drawn.
#[derive(Debug, Clone, Default)]
struct FrameBuffer(Rc<RefCell<Vec<u8>>>);

impl Write for FrameBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    /// Nothing leaves before the frame is whole: see [`FrameBuffer::send`].
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl FrameBuffer {
    fn send(&self) -> io::Result<()> {
        let mut stdout = io::stdout().lock();
        stdout.write_all(&self.0.take())?;
        stdout.flush()
    }
}

/// The terminal in raw mode. Dropping it restores the terminal.
pub struct Screen {
    terminal: Terminal<CrosstermBackend<FrameBuffer>>,
    frame: FrameBuffer,
    has_mouse: bool,
}

impl Screen {
    /// Takes the terminal: raw, on its other screen, with the mouse if that is wanted.
    pub fn take(has_mouse: bool) -> io::Result<Self> {
        restore_on_panic();
        let frame = FrameBuffer::default();
        let terminal = Terminal::new(CrosstermBackend::new(frame.clone()))?;
        let screen = Self { terminal, frame, has_mouse };
        // What fails half-way is given back as it is dropped.
        screen.enter()?;
        Ok(screen)
    }

    /// Draws a frame.
    pub fn draw(&mut self, paint: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        queue!(self.frame, BeginSynchronizedUpdate)?;
        self.terminal.draw(paint)?;
        queue!(self.frame, EndSynchronizedUpdate)?;
        self.frame.send()
    }

    /// Forgets what was drawn, so that the next frame draws everything.
    pub fn forget(&mut self) -> io::Result<()> {
        // `Terminal::clear` would ask for the cursor's place, and whoever reads keys would get the answer.
        let size = self.terminal.size()?;
        self.terminal.resize(Rect::from((Position::ORIGIN, size)))
    }

    /// Asks the terminal to take a text into its clipboard. Returns what to tell the user.
    pub fn copy(&self, text: &str) -> io::Result<String> {
        clipboard::copy(&mut io::stdout(), text)
    }

    /// Restores the terminal, stops until the shell continues the program, and takes it again. Returns what
    /// to tell the user if there is no shell that could: then nothing stops.
    pub fn suspend(&mut self) -> io::Result<Option<&'static str>> {
        if !can_be_continued() {
            return Ok(Some("cannot suspend: not started from a shell with job control"));
        }
        restore()?;
        // All of the job, since a shell only notices when its leader stops.
        kill_current_process_group(Signal::STOP)?;
        self.resume()?;
        Ok(None)
    }

    /// Takes the terminal again, whatever others did to it meanwhile.
    pub fn resume(&mut self) -> io::Result<()> {
        restore()?;
        self.enter()?;
        self.forget()
    }

    fn enter(&self) -> io::Result<()> {
        IS_TAKEN.store(true, Ordering::SeqCst);
        enable_raw_mode()?;
        execute!(io::stdout(), EnterAlternateScreen, EnableBracketedPaste)?;
        if self.has_mouse { execute!(io::stdout(), Print(CLICKS)) } else { Ok(()) }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // The terminal is gone, or it is as it was.
        let _ = restore();
    }
}

/// Restores the terminal, if it is ours. Tries everything, and says what failed first.
pub fn restore() -> io::Result<()> {
    if !IS_TAKEN.swap(false, Ordering::SeqCst) {
        return Ok(());
    }
    let mut stdout = io::stdout();
    let shown = execute!(
        stdout,
        EndSynchronizedUpdate,
        DisableMouseCapture,
        DisableBracketedPaste,
        LeaveAlternateScreen,
        Show
    );
    let cooked = disable_raw_mode();
    let flushed = stdout.flush();
    shown.and(cooked).and(flushed)
}

/// A panic in any thread ends the program: a screen that looks alive and is not would be worse. What it says
/// is written where it can be read, on the terminal as it was.
fn restore_on_panic() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            let was_taken = IS_TAKEN.load(Ordering::SeqCst);
            let _ = restore();
            before(panic);
            if was_taken {
                std::process::exit(PANICKED);
            }
        }));
    });
}

/// The group of a session's leader has nobody above it that could continue it.
fn can_be_continued() -> bool {
    getsid(None).is_ok_and(|session| session != getpgrp())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_screen_needs_a_terminal_that_can_move_its_cursor() {
        let drawable = |term: Option<&str>| is_drawable(|_| term.map(str::to_owned));
        assert!(drawable(Some("xterm-256color")) && drawable(Some("linux")));
        assert!(!drawable(Some("dumb")) && !drawable(Some("")) && !drawable(None));
    }

    #[test]
    fn what_was_not_taken_is_not_given_back() {
        assert!(restore().is_ok());
    }
}
