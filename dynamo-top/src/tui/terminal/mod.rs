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

pub use signals::{SignalEvent, Signals};

use crate::tui::clipboard;

/// Enables click and wheel reports in SGR encoding, which supports coordinates above 223. Motion is not
/// reported, to avoid a flood of events.
const ENABLE_MOUSE: &str = "\u{1b}[?1000h\u{1b}[?1006h";

/// Rust's standard exit code for a panic.
const PANIC_EXIT_CODE: i32 = 101;

/// Whether the terminal needs restoring. Global, because the panic hook can run on any thread.
static IS_ACTIVE: AtomicBool = AtomicBool::new(false);

/// Whether `TERM` supports a full-screen UI. `variable` reads the environment.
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

    /// Does nothing. [`FrameBuffer::send`] writes the frame once it is complete.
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
    /// Enters raw mode and the alternate screen, optionally capturing the mouse.
    pub fn open(has_mouse: bool) -> io::Result<Self> {
        restore_on_panic();
        let frame = FrameBuffer::default();
        let terminal = Terminal::new(CrosstermBackend::new(frame.clone()))?;
        let screen = Self { terminal, frame, has_mouse };
        // If this fails partway, `Drop` restores the terminal.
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

    /// Forces the next frame to repaint everything.
    pub fn invalidate(&mut self) -> io::Result<()> {
        // `Terminal::clear` would query the cursor position, and the input thread would consume the reply.
        let size = self.terminal.size()?;
        self.terminal.resize(Rect::from((Position::ORIGIN, size)))
    }

    /// Sends `text` to the terminal's clipboard, and returns a status message.
    pub fn copy(&self, text: &str) -> io::Result<String> {
        clipboard::copy(&mut io::stdout(), text)
    }

    /// Restores the terminal, suspends the process, and sets the terminal up again on resume. Without job
    /// control it returns an error message instead of suspending.
    pub fn suspend(&mut self) -> io::Result<Option<&'static str>> {
        if !has_job_control() {
            return Ok(Some("cannot suspend: not started from a shell with job control"));
        }
        restore()?;
        // Stop the whole process group, because the shell notices only when the leader stops.
        kill_current_process_group(Signal::STOP)?;
        self.resume()?;
        Ok(None)
    }

    /// Sets the terminal up again after another program has used it.
    pub fn resume(&mut self) -> io::Result<()> {
        restore()?;
        self.enter()?;
        self.invalidate()
    }

    fn enter(&self) -> io::Result<()> {
        IS_ACTIVE.store(true, Ordering::SeqCst);
        enable_raw_mode()?;
        execute!(io::stdout(), EnterAlternateScreen, EnableBracketedPaste)?;
        if self.has_mouse { execute!(io::stdout(), Print(ENABLE_MOUSE)) } else { Ok(()) }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        let _ = restore();
    }
}

/// Restores the terminal if it was set up. Attempts every step and returns the first error.
pub fn restore() -> io::Result<()> {
    if !IS_ACTIVE.swap(false, Ordering::SeqCst) {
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

/// Installs a hook that restores the terminal so that the panic message is readable, then exits. A panic on
/// any thread is fatal, because a dashboard that only appears to be live would mislead.
fn restore_on_panic() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            let was_active = IS_ACTIVE.load(Ordering::SeqCst);
            let _ = restore();
            previous_hook(panic);
            if was_active {
                std::process::exit(PANIC_EXIT_CODE);
            }
        }));
    });
}

/// The session leader's process group has no parent shell to resume it.
fn has_job_control() -> bool {
    getsid(None).is_ok_and(|session| session != getpgrp())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dumb_terminals_are_not_drawable() {
        let drawable = |term: Option<&str>| is_drawable(|_| term.map(str::to_owned));
        assert!(drawable(Some("xterm-256color")) && drawable(Some("linux")));
        assert!(!drawable(Some("dumb")) && !drawable(Some("")) && !drawable(None));
    }

    #[test]
    fn restore_without_setup_is_a_no_op() {
        assert!(restore().is_ok());
    }
}
