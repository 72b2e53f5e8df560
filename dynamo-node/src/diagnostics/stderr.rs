//! Non-blocking standard error: lines go through a bounded queue to a writer thread.
//!
//! If the reader stalls or the disk is full, lines are dropped. Their count is logged once writing resumes.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

/// The queue's capacity: a few thousand lines, enough to cover a restart of the log collector.
const BYTES_MAX: usize = 1024 * 1024;

/// How long an exiting process waits for the queue to drain.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The retry delay for a full non-blocking pipe.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The process-wide queue.
static STANDARD_ERROR: LazyLock<Arc<Lines>> = LazyLock::new(|| {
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

/// Waits for the queue to drain, with a timeout. Call it just before exiting.
pub fn finish() {
    STANDARD_ERROR.finish(FLUSH_TIMEOUT);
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
    STANDARD_ERROR.write_last(line.into_bytes());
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

/// The queue shared with the writer thread.
#[derive(Debug, Default)]
struct Lines {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Queue {
    waiting: VecDeque<Entry>,
    bytes: usize,
    is_writing: bool,
    is_closed: bool,
}

#[derive(Debug)]
enum Entry {
    Line(Vec<u8>),
    /// The number of lines dropped at this position.
    Gap(u64),
}

impl Lines {
    /// Starts the writer thread.
    fn start(out: impl Write + Send + 'static) -> Arc<Self> {
        let lines = Arc::new(Self::default());
        let shared = Arc::clone(&lines);
        let sink = Sink { out, lost: 0, reason: String::new(), is_torn: false };
        // If the thread cannot be spawned, nothing is logged: there is no non-blocking way to report that.
        let _ = thread::Builder::new().name("log".into()).spawn(move || shared.run(sink));
        lines
    }

    fn write_last(&self, line: Vec<u8>) {
        let mut queue = self.lock();
        queue.is_closed = true;
        queue.bytes += line.len();
        queue.waiting.push_back(Entry::Line(line));
        self.changed.notify_all();
    }

    fn write(&self, line: &[u8]) {
        let mut queue = self.lock();
        if queue.is_closed {
            return;
        }
        if queue.bytes == 0 || queue.bytes + line.len() <= BYTES_MAX {
            queue.bytes += line.len();
            queue.waiting.push_back(Entry::Line(line.to_owned()));
        } else if let Some(Entry::Gap(lines)) = queue.waiting.back_mut() {
            *lines += 1;
        } else {
            queue.waiting.push_back(Entry::Gap(1));
        }
        self.changed.notify_all();
    }

    fn finish(&self, limit: Duration) {
        let is_busy = |queue: &mut Queue| queue.is_writing || !queue.waiting.is_empty();
        drop(self.changed.wait_timeout_while(self.lock(), limit, is_busy));
    }

    /// Writes queued lines until the process exits.
    fn run(&self, mut sink: Sink<impl Write>) {
        loop {
            match self.next() {
                Entry::Line(line) => sink.line(&line),
                Entry::Gap(lines) => sink.gap(lines),
            }
        }
    }

    /// Marks the previous entry as written, and waits for the next.
    fn next(&self) -> Entry {
        let mut queue = self.lock();
        queue.is_writing = false;
        self.changed.notify_all();
        loop {
            if let Some(next) = queue.waiting.pop_front() {
                if let Entry::Line(line) = &next {
                    queue.bytes -= line.len();
                }
                queue.is_writing = true;
                return next;
            }
            queue = self.changed.wait(queue).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The output stream, with its count of dropped lines.
struct Sink<W> {
    out: W,
    /// Dropped lines that have not been reported yet.
    lost: u64,
    /// Why the last line was dropped.
    reason: String,
    /// Whether the last line was only partly written.
    is_torn: bool,
}

impl<W: Write> Sink<W> {
    fn line(&mut self, line: &[u8]) {
        if let Err(error) = self.report_dropped().and_then(|()| self.write(line)) {
            self.lost += 1;
            self.reason = error.to_string();
        }
    }

    fn gap(&mut self, lines: u64) {
        self.lost += lines;
        "standard error was blocked".clone_into(&mut self.reason);
        // Retried with the next line.
        let _ = self.report_dropped();
    }

    fn report_dropped(&mut self) -> io::Result<()> {
        if self.lost > 0 {
            let text = format!("{} log lines dropped: {}", self.lost, self.reason);
            self.write(stamped(Level::WARN, &text).as_bytes())?;
            self.lost = 0;
        }
        Ok(())
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.write_all(b"\n")?;
        }
        self.write_all(line)
    }

    fn write_all(&mut self, mut rest: &[u8]) -> io::Result<()> {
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

    fn lines() -> (Arc<Lines>, Sender<io::Result<usize>>, Receiver<String>) {
        let (gate, results) = mpsc::channel();
        let (taken, read) = mpsc::channel();
        (Lines::start(GatedSink { results, taken }), gate, read)
    }

    #[test]
    fn full_queue_drops_lines_and_reports_the_count() {
        let (lines, gate, read) = lines();
        let long = "x".repeat(BYTES_MAX / 4 - 1) + "\n";
        lines.write(b"first\n");
        // Wait until the writer has dequeued the first line.
        while !lines.lock().waiting.is_empty() {
            thread::yield_now();
        }
        for _ in 0..7 {
            lines.write(long.as_bytes());
        }
        drop(gate);
        lines.finish(TIMEOUT);
        lines.write(b"last\n");
        lines.finish(TIMEOUT);
        let read: Vec<String> = read.try_iter().collect();
        assert_eq!((read.len(), read[0].as_str(), read[6].as_str()), (7, "first\n", "last\n"));
        assert!(read[1..5].iter().all(|line| *line == long));
        assert!(read[5].contains("WARN") && read[5].contains(" 3 log lines dropped"), "{}", read[5]);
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
        lines.finish(TIMEOUT);
        drop(gate);
        lines.write(b"three\n");
        lines.finish(TIMEOUT);
        let read = read.try_iter().collect::<String>();
        let [torn, report, last] = read.lines().collect::<Vec<_>>()[..] else { panic!("{read}") };
        assert_eq!((torn, last), ("on", "three"));
        assert!(report.contains(" 2 log lines dropped: no storage space"), "{report}");
    }

    #[test]
    fn stalled_reader_does_not_block_logging() {
        let (lines, _gate, read) = lines();
        lines.write(b"one\n");
        lines.finish(Duration::ZERO);
        assert_eq!(read.try_iter().count(), 0);
    }

    #[test]
    fn fatal_error_is_the_last_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = Lines::start(file.reopen().unwrap());
        lines.write(b"ready\n");
        lines.write_last(b"error\n".to_vec());
        lines.write(b"late\n");
        lines.finish(Duration::from_mins(1));
        assert_eq!(std::fs::read_to_string(file).unwrap(), "ready\nerror\n");
    }
}
