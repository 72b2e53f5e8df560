//! Runs a program with a timeout and captures its output.

use std::io::{Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use crate::wait::{TIMEOUT, await_until};

/// A script may run thousands of commands on a loaded machine.
const RUN_TIMEOUT: Duration = Duration::from_mins(4);

/// The exit status and output of a finished program.
#[derive(Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit status, or 128 plus the number of the terminating signal, as in a shell.
    pub code: i32,
    pub stdout: Vec<u8>,
    /// Standard error, with invalid UTF-8 replaced.
    pub stderr: String,
}

impl std::fmt::Debug for Output {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "exit {}\nstdout: {}\nstderr: {}",
            self.code,
            String::from_utf8_lossy(&self.stdout),
            self.stderr
        )
    }
}

impl Output {
    /// The standard output as text.
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.stdout).expect("standard output is text")
    }

    /// Asserts the exit status. The panic message includes the program's output.
    #[expect(clippy::return_self_not_must_use, reason = "often the code is all that matters")]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{self:?}");
        self
    }
}

/// Runs a ring change, waiting while it is refused because a node is suspected, as after a restart.
///
/// Such a refusal changes nothing, and is printed. Any other failure, including a timeout, is returned at once.
#[expect(clippy::print_stderr, reason = "it belongs in the test's output")]
pub fn once_unblocked(mut command: impl FnMut() -> Output) -> Output {
    let mut last = None;
    await_until(TIMEOUT, || {
        let Output { code, stderr, .. } = last.insert(command());
        let is_blocked =
            *code == 9 && ["cause: unreachable", "is suspect"].iter().any(|why| stderr.contains(why));
        if is_blocked {
            eprintln!("waiting for a suspected node: {stderr}");
        }
        !is_blocked
    });
    last.expect("the command runs at least once")
}

/// The exit status as a shell reports it.
pub(crate) fn code(status: ExitStatus) -> i32 {
    status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(-1)
}

/// Runs a program to completion with the given standard input. Panics after `RUN_TIMEOUT`.
pub(crate) fn run(mut command: Command, stdin: &[u8]) -> Output {
    let described = format!("{command:?}");
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("cannot start {described}: {error}"));
    let mut input = child.stdin.take().expect("it was asked for");
    let stdout = drain(child.stdout.take().expect("it was asked for"));
    let stderr = drain(child.stderr.take().expect("it was asked for"));
    let bytes = stdin.to_vec();
    // A program need not read all its input.
    let writer = thread::spawn(move || input.write_all(&bytes).is_ok());
    let status = await_exit_within(&mut child, RUN_TIMEOUT);
    if status.is_none() {
        let _ = child.kill();
        let _ = child.wait();
        let are_closed = await_until(Duration::from_secs(5), || stdout.is_finished() && stderr.is_finished());
        assert!(are_closed, "{described} timed out, and its children are still running");
    }
    let collect = |reader: thread::JoinHandle<Vec<u8>>| reader.join().unwrap_or_default();
    let stdout = collect(stdout);
    let stderr = String::from_utf8_lossy(&collect(stderr)).into_owned();
    let _ = writer.join();
    let Some(status) = status else {
        panic!(
            "{described} did not end within {} s\nstdout: {}\nstderr: {stderr}",
            RUN_TIMEOUT.as_secs(),
            String::from_utf8_lossy(&stdout)
        );
    };
    Output { code: code(status), stdout, stderr }
}

/// Waits for a child to exit. Returns `None` on timeout.
pub(crate) fn await_exit(child: &mut Child) -> Option<ExitStatus> {
    await_exit_within(child, TIMEOUT)
}

fn await_exit_within(child: &mut Child, timeout: Duration) -> Option<ExitStatus> {
    let mut status = None;
    await_until(timeout, || {
        status = child.try_wait().ok().flatten();
        status.is_some()
    });
    status
}

/// Reads a pipe on another thread, so that the program never blocks on a full pipe.
pub(crate) fn drain(mut pipe: impl Read + Send + 'static) -> thread::JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        // On error, return the bytes read so far.
        let _ = pipe.read_to_end(&mut bytes);
        bytes
    })
}
