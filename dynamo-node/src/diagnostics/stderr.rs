//! Non-blocking standard error: lines go through the bounded queue of `tracing_appender` to a writer thread.
//!
//! If the reader stalls or the disk is full, lines are dropped. Their count is logged once writing resumes.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, LazyLock, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use tracing::{Level, Metadata};
use tracing_appender::non_blocking::{ErrorCounter, NonBlocking, NonBlockingBuilder};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

/// The queue's capacity: about a megabyte, enough to cover a restart of the log collector.
const LINES_MAX: usize = 4096;

/// How long an exiting process waits for the queue to drain.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// How often a full non-blocking pipe is retried, or a draining queue checked.
const RETRY_DELAY: Duration = Duration::from_millis(2);

/// The process-wide queue.
static STANDARD_ERROR: LazyLock<Lines> = LazyLock::new(|| {
    // Use a duplicate descriptor: `io::Stderr` holds its lock during a blocked write, which would block other
    // threads.
    match io::stderr().as_fd().try_clone_to_owned() {
        Ok(own) => Lines::start(File::from(own)),
        Err(_) => Lines::start(io::stderr()),
    }
});

/// Queues one or more newline-terminated lines.
pub fn write(lines: &str) {
    STANDARD_ERROR.write(lines.as_bytes());
}

/// Waits for the queue to drain when it is dropped, with a timeout. `main` holds it, so that a panic is logged too.
#[derive(Debug)]
pub struct FlushOnExit;

impl Drop for FlushOnExit {
    fn drop(&mut self) {
        STANDARD_ERROR.drain(FLUSH_TIMEOUT);
    }
}

/// A writer for standard error that never blocks or fails.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StandardError(pub(crate) Level);

impl MakeWriter<'_> for StandardError {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        Self(*event.level())
    }
}

impl Write for StandardError {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        write(&with_priority(self.0, String::from_utf8_lossy(bytes).into_owned()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Set once the log is written in JSON.
pub(crate) static JSON: std::sync::Once = std::sync::Once::new();

/// Queues a fatal error. Later lines are dropped, so that the error is the last thing in the log.
pub fn write_last(text: &str) {
    let line = if JSON.is_completed() {
        stamped(Level::ERROR, text)
    } else {
        with_priority(Level::ERROR, format!("{text}\n"))
    };
    STANDARD_ERROR.write_last(line.as_bytes(), FLUSH_TIMEOUT);
}

/// Formats a log line without going through `tracing`.
pub(crate) fn stamped(level: Level, text: &str) -> String {
    let mut line = String::new();
    // If the time cannot be formatted, log the line without it.
    let _ = SystemTime.format_time(&mut Writer::new(&mut line));
    if JSON.is_completed() {
        let entry = serde_json::json!({ "timestamp": line, "level": level.as_str(), "message": text });
        return with_priority(level, format!("{entry}\n"));
    }
    with_priority(level, format!("{line} {level:>5} {text}\n"))
}

/// Whether standard error leads to systemd's journal. The variable outlives a redirection, so it names the stream.
static IS_JOURNAL: LazyLock<bool> = LazyLock::new(|| {
    let own = rustix::fs::fstat(io::stderr()).map(|file| format!("{}:{}", file.st_dev, file.st_ino));
    std::env::var("JOURNAL_STREAM").is_ok_and(|stream| own == Ok(stream))
});

/// The journal takes a line's syslog priority from a prefix, which it removes.
fn with_priority(level: Level, text: String) -> String {
    let prefix = match level {
        _ if !*IS_JOURNAL => return text,
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    };
    text.split_inclusive('\n').flat_map(|line| [prefix, line]).collect()
}

/// The sending side of the queue.
struct Lines {
    queue: NonBlocking,
    counts: Arc<Counts>,
    is_closed: AtomicBool,
}

/// What became of the lines.
#[derive(Default)]
struct Counts {
    offered: AtomicUsize,
    /// Those that found the queue full.
    refused: OnceLock<ErrorCounter>,
    /// Those that the writer thread had taken when it last emptied the queue.
    flushed: AtomicUsize,
}

impl Counts {
    fn refused(&self) -> usize {
        self.refused.get().map_or(0, ErrorCounter::dropped_lines)
    }
}

impl Lines {
    /// Starts the writer thread.
    fn start(out: impl Write + Send + 'static) -> Self {
        let counts = Arc::new(Counts::default());
        let sink =
            Sink { out, counts: Arc::clone(&counts), taken: 0, reported: 0, failed: None, is_torn: false };
        let (queue, guard) =
            NonBlockingBuilder::default().buffered_lines_limit(LINES_MAX).thread_name("log").finish(sink);
        // If the queue is full, dropping the guard prints to standard output, which may be the same blocked pipe.
        std::mem::forget(guard);
        counts.refused.get_or_init(|| queue.error_counter());
        Self { queue, counts, is_closed: AtomicBool::new(false) }
    }

    fn write(&self, line: &[u8]) {
        if !self.is_closed.load(Relaxed) {
            self.offer(line);
        }
    }

    /// Waits up to `limit` for room in the queue.
    fn write_last(&self, line: &[u8], limit: Duration) {
        self.is_closed.store(true, Relaxed);
        self.drain(limit);
        self.offer(line);
    }

    fn offer(&self, line: &[u8]) {
        self.counts.offered.fetch_add(1, Relaxed);
        // A full queue counts the line instead of failing.
        _ = self.queue.clone().write_all(line);
    }

    fn drain(&self, limit: Duration) {
        let began = Instant::now();
        let offered = self.counts.offered.load(Relaxed);
        while self.counts.flushed.load(Relaxed) + self.counts.refused() < offered && began.elapsed() < limit {
            thread::sleep(RETRY_DELAY);
        }
    }
}

/// The output stream, which reports the lines that were dropped.
struct Sink<W> {
    out: W,
    counts: Arc<Counts>,
    taken: usize,
    /// How many of the refused lines have been reported.
    reported: usize,
    /// The number of failed lines that have not been reported yet, and the last error.
    failed: Option<(usize, io::Error)>,
    /// Whether the last line was only partly written.
    is_torn: bool,
}

impl<W: Write> Write for Sink<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Err(error) = self.report_failed().and_then(|()| self.write_line(line)) {
            let earlier = self.failed.take().map_or(0, |(lines, _)| lines);
            self.failed = Some((earlier + 1, error));
        }
        self.taken += 1;
        // A reader that is always too slow never empties the queue.
        if self.taken.is_multiple_of(LINES_MAX) {
            self.report_refused();
        }
        Ok(line.len())
    }

    /// Called whenever the queue is empty.
    fn flush(&mut self) -> io::Result<()> {
        self.report_refused();
        self.counts.flushed.store(self.taken, Relaxed);
        Ok(())
    }
}

impl<W: Write> Sink<W> {
    fn report_refused(&mut self) {
        let refused = self.counts.refused();
        let lines = refused - self.reported;
        if lines > 0 && self.write_line(dropped(lines, "standard error was blocked").as_bytes()).is_ok() {
            self.reported = refused;
        }
    }

    fn report_failed(&mut self) -> io::Result<()> {
        if let Some((lines, error)) = &self.failed {
            self.write_line(dropped(*lines, &error.to_string()).as_bytes())?;
            self.failed = None;
        }
        Ok(())
    }

    fn write_line(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.write_fully(b"\n")?;
        }
        self.write_fully(line)
    }

    fn write_fully(&mut self, mut rest: &[u8]) -> io::Result<()> {
        while !rest.is_empty() {
            match self.out.write(rest) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => {
                    rest = rest.get(written..).unwrap_or_default();
                    self.is_torn = !rest.is_empty();
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => thread::sleep(RETRY_DELAY),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn dropped(lines: usize, reason: &str) -> String {
    stamped(Level::WARN, &format!("{lines} log lines dropped: {reason}"))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{self, Receiver, Sender};

    use super::*;

    /// Far longer than any of these tests takes.
    const TIMEOUT: Duration = Duration::from_mins(1);

    /// A sink whose writes block until the test supplies their result.
    struct GatedSink {
        results: Receiver<io::Result<usize>>,
        taken: Sender<String>,
    }

    impl Write for GatedSink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let length = self.results.recv().unwrap_or(Ok(usize::MAX))?.min(bytes.len());
            let _ = self.taken.send(String::from_utf8_lossy(&bytes[..length]).into_owned());
            Ok(length)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn lines() -> (Lines, Sender<io::Result<usize>>, Receiver<String>) {
        let (gate, results) = mpsc::channel();
        let (taken, read) = mpsc::channel();
        (Lines::start(GatedSink { results, taken }), gate, read)
    }

    #[test]
    fn full_queue_drops_lines_and_reports_the_count() {
        let (lines, gate, read) = lines();
        let offered = LINES_MAX + 10;
        (0..offered).for_each(|_| lines.write(b"line\n"));
        drop(gate);
        lines.write_last(b"fatal\n", TIMEOUT);
        lines.drain(TIMEOUT);
        let read: Vec<String> = read.try_iter().collect();
        // The writer thread may have taken one line before the queue filled up.
        let kept = read.iter().filter(|line| *line == "line\n").count();
        assert!((LINES_MAX..=LINES_MAX + 1).contains(&kept), "{kept}");
        let report = format!(" WARN {} log lines dropped: standard error was blocked\n", offered - kept);
        assert_eq!(read.iter().filter(|line| line.ends_with(&report)).count(), 1);
        assert_eq!(read.last().unwrap(), "fatal\n");
    }

    #[test]
    fn failed_writes_are_reported_after_recovery() {
        let (lines, gate, read) = lines();
        let full = || Err(ErrorKind::StorageFull.into());
        // Half of the first line fits. The rest fails, and so does the drop report before the second line.
        for answer in [Ok(2), full(), full()] {
            gate.send(answer).unwrap();
        }
        lines.write(b"one\n");
        lines.write(b"two\n");
        lines.drain(TIMEOUT);
        drop(gate);
        lines.write(b"three\n");
        lines.drain(TIMEOUT);
        let read = read.try_iter().collect::<String>();
        let [torn, report, last] = read.lines().collect::<Vec<_>>()[..] else { panic!("{read}") };
        assert_eq!((torn, last), ("on", "three"));
        assert!(report.contains(" 2 log lines dropped: no storage space"), "{report}");
    }

    #[test]
    fn stalled_reader_does_not_block_logging() {
        let (lines, _gate, read) = lines();
        (0..2 * LINES_MAX).for_each(|_| lines.write(b"line\n"));
        lines.write_last(b"fatal\n", Duration::ZERO);
        lines.drain(Duration::ZERO);
        assert_eq!(read.try_iter().count(), 0);
    }

    #[test]
    fn fatal_error_is_the_last_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = Lines::start(file.reopen().unwrap());
        lines.write(b"ready\n");
        lines.write_last(b"error\n", TIMEOUT);
        lines.write(b"late\n");
        lines.drain(TIMEOUT);
        assert_eq!(std::fs::read_to_string(file).unwrap(), "ready\nerror\n");
    }
}
