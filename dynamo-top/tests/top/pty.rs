//! Runs a program in a pseudo-terminal, sends it keys and inspects the screen. Waits are for conditions,
//! never fixed delays.

use std::io::{Read, Write};
use std::process::{Child, Command, ExitStatus};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use pty_process::{Size, blocking};
use rustix::process::Pid;
use rustix::termios::{LocalModes, tcgetattr};

/// Generous, because only a failing test reaches it. Waits normally take under a second.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The delimiters of a synchronized update.
pub(crate) const FRAME_BEGIN: &str = "\u{1b}[?2026h";
pub(crate) const FRAME_END: &str = "\u{1b}[?2026l";

/// The program's output.
struct Output {
    parser: vt100::Parser,
    raw: Vec<u8>,
    is_over: bool,
}

/// A pseudo-terminal and its child process.
pub(crate) struct Pty {
    master: Arc<blocking::Pty>,
    child: Child,
    written: Arc<(Mutex<Output>, Condvar)>,
    local_flags_before: LocalModes,
}

impl Pty {
    /// Spawns a command with its environment, defaulting to a 256-colour terminal and a UTF-8 locale.
    pub(crate) fn start(command: &Command, columns: u16, rows: u16) -> Self {
        let (master, slave) = blocking::open().unwrap();
        let master = Arc::new(master);
        master.resize(Size::new(rows, columns)).unwrap();
        let mut builder = Command::new(command.get_program());
        builder.args(command.get_args());
        for (name, value) in
            [("TERM", "xterm-256color"), ("LC_ALL", "C.UTF-8"), ("PS1", "shell> "), ("ENV", "")]
        {
            builder.env(name, value);
        }
        for name in ["COLORTERM", "NO_COLOR"] {
            builder.env_remove(name);
        }
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => builder.env(name, value),
                None => builder.env_remove(name),
            };
        }
        let local_flags_before = local_flags(&master);
        let written = Arc::new((Mutex::new(Output::new(columns, rows)), Condvar::new()));
        spawn_reader(Arc::clone(&master), Arc::clone(&written));
        let child = blocking::Command::from(builder).spawn(slave).unwrap();
        Self { master, child, written, local_flags_before }
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.master.as_ref().write_all(keys.as_bytes()).unwrap();
    }

    pub(crate) fn resize(&mut self, columns: u16, rows: u16) {
        self.lock().parser.screen_mut().set_size(rows.try_into().unwrap(), columns.try_into().unwrap());
        self.master.resize(Size::new(rows, columns)).unwrap();
    }

    /// Waits until the screen satisfies the predicate, and returns its contents.
    pub(crate) fn wait_for(&self, what: &str, predicate: impl Fn(&vt100::Screen) -> bool) -> String {
        let end = Instant::now() + TIMEOUT;
        let mut written = self.lock();
        while written.is_within_frame() || !predicate(written.parser.screen()) {
            let left = end.saturating_duration_since(Instant::now());
            let shown = written.parser.screen().contents();
            assert!(!left.is_zero() && !written.is_over, "waited for {what}, but there is:\n{shown}");
            (written, _) = self.written.1.wait_timeout(written, left).unwrap();
        }
        written.parser.screen().contents()
    }

    /// Waits until the screen contains `text`.
    pub(crate) fn wait_for_text(&self, text: &str) -> String {
        self.wait_for(text, |screen| screen.contents().contains(text))
    }

    /// The current offset in the raw output.
    pub(crate) fn mark(&self) -> usize {
        self.lock().raw.len()
    }

    /// The raw output after an offset.
    pub(crate) fn since(&self, mark: usize) -> String {
        String::from_utf8_lossy(&self.lock().raw[mark..]).into_owned()
    }

    pub(crate) fn wait_for_exit(&mut self) -> ExitStatus {
        let end = Instant::now() + TIMEOUT;
        let mut written = self.lock();
        while !written.is_over {
            let left = end.saturating_duration_since(Instant::now());
            assert!(!left.is_zero(), "it did not end:\n{}", written.parser.screen().contents());
            (written, _) = self.written.1.wait_timeout(written, left).unwrap();
        }
        drop(written);
        self.child.wait().unwrap()
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Whether the main screen and cursor are shown, with mouse capture and bracketed paste off.
    pub(crate) fn looks_restored(screen: &vt100::Screen) -> bool {
        !screen.alternate_screen()
            && !screen.hide_cursor()
            && !screen.bracketed_paste()
            && screen.mouse_protocol_mode() == vt100::MouseProtocolMode::None
    }

    /// Asserts that the terminal is back in its initial state.
    pub(crate) fn assert_restored(&self) {
        let written = self.lock();
        let screen = written.parser.screen();
        assert!(Self::looks_restored(screen), "{}", screen.contents());
        drop(written);
        assert_eq!(local_flags(&self.master), self.local_flags_before, "echo, lines and signals");
    }

    fn lock(&self) -> MutexGuard<'_, Output> {
        self.written.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Pty {
    fn drop(&mut self) {
        // The child has usually exited already.
        let _ = self.child.kill();
    }
}

impl Output {
    /// Whether a synchronized update is incomplete. A real terminal would not show it yet.
    fn is_within_frame(&self) -> bool {
        let last = |mark: &[u8]| self.raw.windows(mark.len()).rposition(|window| window == mark);
        last(FRAME_BEGIN.as_bytes()) > last(FRAME_END.as_bytes())
    }

    fn new(columns: u16, rows: u16) -> Self {
        let parser = vt100::Parser::new(rows.try_into().unwrap(), columns.try_into().unwrap(), 0);
        Self { parser, raw: Vec::new(), is_over: false }
    }
}

/// The termios flags that raw mode clears: echo, line buffering and signals.
fn local_flags(master: &blocking::Pty) -> LocalModes {
    tcgetattr(master).unwrap().local_modes
}

fn spawn_reader(master: Arc<blocking::Pty>, written: Arc<(Mutex<Output>, Condvar)>) {
    thread::spawn(move || {
        let mut bytes = [0; 8192];
        loop {
            // Some systems report EOF on a pseudo-terminal as an error.
            let count = master.as_ref().read(&mut bytes).unwrap_or(0);
            let mut known = written.0.lock().unwrap_or_else(PoisonError::into_inner);
            known.parser.process(&bytes[..count]);
            known.raw.extend_from_slice(&bytes[..count]);
            known.is_over = count == 0;
            written.1.notify_all();
            if count == 0 {
                return;
            }
        }
    });
}
