//! Reads records, numbered from 1, from a file or standard input. It has its own thread, so that a blocked
//! read does not delay Ctrl-C.

mod cells;
#[cfg(fuzzing)]
pub mod fuzz;
mod kind;
mod table;
mod unpack;
mod values;

use std::fs::File;
use std::io::{self, BufRead, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tokio::sync::{mpsc, oneshot};

use self::kind::DetectedInput;
pub(super) use self::kind::FormatArgs;
use self::table::Table;
use self::values::Values;
use crate::dump::line::Record;
use crate::exit::Exit;
use crate::problem::Problem;

/// Size limit of a record. It leaves room for several siblings of the maximum value size.
pub(super) const LINE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Give up after this many bytes without a newline: the input is not text, and may be endless.
const SKIPPED_BYTES_MAX: u64 = 4 * 1024 * 1024 * 1024;

const BUFFER_BYTES: usize = 256 * 1024;

/// Maximum records queued by the reader thread.
const QUEUE_CAPACITY: usize = 64;

/// A raw record and its position in the input.
#[derive(Debug)]
pub(super) struct RawRecord {
    /// The line number, or the record's ordinal for multi-line JSON.
    pub(super) number: u64,
    pub(super) bytes: u64,
    pub(super) content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    /// JSON, without the newline.
    Json(Vec<u8>),
    /// A row of a table.
    Row(Result<Record, String>),
    /// A line that exceeds [`LINE_BYTES_MAX`].
    TooLong,
}

/// The stream of input records.
pub(super) struct Input {
    records: mpsc::Receiver<io::Result<RawRecord>>,
    /// Taken from the channel together, so that the reading thread is not woken for each. The next one is last.
    taken: Vec<io::Result<RawRecord>>,
    /// The unit of record numbers in messages: "line" or "record".
    pub(super) noun: &'static str,
    /// A description of the detected format, unless it is plain JSON lines.
    pub(super) format_description: Option<String>,
    /// Bytes read so far.
    read_bytes: Arc<AtomicU64>,
    /// The total size, if the input is a regular file.
    bytes: Option<u64>,
}

impl Input {
    /// Opens a file, or standard input for `-`, and detects its format.
    pub(super) async fn open(path: &Path, format: &FormatArgs) -> Result<Self, Problem> {
        let (source, bytes): (Box<dyn Read + Send>, _) = if path == Path::new("-") {
            (Box::new(io::stdin()), None)
        } else {
            let file = File::open(path).map_err(|error| Problem::unreadable(path, &error))?;
            let bytes =
                file.metadata().ok().filter(std::fs::Metadata::is_file).map(|metadata| metadata.len());
            (Box::new(file), bytes)
        };
        let read_bytes = Arc::<AtomicU64>::default();
        let source = CountingReader { source, bytes: Arc::clone(&read_bytes) };
        let (sender, records) = mpsc::channel(QUEUE_CAPACITY);
        let (format_sender, seen) = oneshot::channel();
        let format = format.clone();
        tokio::task::spawn_blocking(move || match kind::detect(source, &format) {
            Ok(DetectedInput { records, noun, format_description }) => {
                if format_sender.send(Ok((noun, format_description))).is_ok() {
                    send_records(records, &sender);
                }
            }
            Err(error) => drop(format_sender.send(Err(error))),
        });
        let seen = seen.await.unwrap_or_else(|_| Err(io::Error::other("the reader stopped unexpectedly")));
        let (noun, format_description) = seen.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => unknown_format(path, &error),
            _ => Problem::unreadable(path, &error),
        })?;
        Ok(Self { records, taken: Vec::new(), noun, format_description, read_bytes, bytes })
    }

    /// The next record, or `None` at the end of the input.
    pub(super) async fn next(&mut self) -> Option<io::Result<RawRecord>> {
        if self.taken.is_empty() {
            self.records.recv_many(&mut self.taken, QUEUE_CAPACITY).await;
            self.taken.reverse();
        }
        self.taken.pop()
    }

    /// The bytes read and the total size; `None` if the size is unknown.
    pub(super) fn reached(&self) -> Option<(u64, u64)> {
        self.bytes.map(|bytes| (self.read_bytes.load(Relaxed).min(bytes), bytes))
    }
}

/// The error for an unrecognised or ambiguous format.
fn unknown_format(path: &Path, error: &io::Error) -> Problem {
    let name = if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() };
    Problem::new(Exit::Usage, "no-records", format!("cannot import {name}"))
        .because(error.to_string())
        .with_hint(
            "import reads JSON, CSV and TSV, also in gzip or zstd: convert or unpack other files, such as spreadsheets; \
             see `man dynamo-ctl-import`",
        )
}

/// A reader that counts bytes.
struct CountingReader<R> {
    source: R,
    bytes: Arc<AtomicU64>,
}

impl<R: Read> Read for CountingReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(into)?;
        self.bytes.fetch_add(read as u64, Relaxed);
        Ok(read)
    }
}

/// A record parser for each input format.
enum Records<R> {
    /// JSON lines, with the number of lines read.
    Lines(R, u64),
    /// Multi-line JSON, with the number of values read.
    Values(Values<R>, u64),
    Table(Box<Table<R>>),
}

impl<R: BufRead> Records<R> {
    fn next(&mut self) -> io::Result<Option<RawRecord>> {
        match self {
            Self::Lines(source, number) => {
                *number += 1;
                let next = line(source, LINE_BYTES_MAX, SKIPPED_BYTES_MAX);
                let next =
                    next.map_err(|error| io::Error::new(error.kind(), format!("line {number}: {error}")))?;
                let content = |text: Option<_>| text.map_or(Content::TooLong, Content::Json);
                Ok(next.map(|(text, bytes)| RawRecord { number: *number, bytes, content: content(text) }))
            }
            Self::Values(values, number) => {
                *number += 1;
                let next = values.next()?;
                Ok(next.map(|text| RawRecord {
                    number: *number,
                    bytes: text.len() as u64,
                    content: Content::Json(text),
                }))
            }
            Self::Table(table) => table.next(),
        }
    }
}

fn send_records(mut records: Records<impl BufRead>, to: &mpsc::Sender<io::Result<RawRecord>>) {
    while let Some(next) = records.next().transpose() {
        let is_last = next.is_err();
        if to.blocking_send(next).is_err() || is_last {
            return;
        }
    }
}

/// Reads a line and its size in bytes, or `None` at the end of the input. An oversized line is skipped, up to
/// `skipped_max` bytes, and has no text.
fn line(
    source: &mut impl BufRead,
    bytes_max: usize,
    skipped_max: u64,
) -> io::Result<Option<(Option<Vec<u8>>, u64)>> {
    let mut text = Vec::new();
    let mut bytes = source.take(bytes_max as u64 + 1).read_until(b'\n', &mut text)? as u64;
    if bytes == 0 {
        return Ok(None);
    }
    if text.pop_if(|last| *last == b'\n').is_some() || text.len() <= bytes_max {
        return Ok(Some((Some(text), bytes)));
    }
    drop(text);
    loop {
        let rest = source.fill_buf()?;
        let end = rest.iter().position(|byte| *byte == b'\n');
        let passed = end.map_or(rest.len(), |end| end + 1);
        source.consume(passed);
        bytes += passed as u64;
        if bytes > skipped_max {
            return Err(io::Error::other(format!("no line break in more than {skipped_max} bytes")));
        }
        if end.is_some() || passed == 0 {
            return Ok(Some((None, bytes)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    #[test]
    fn an_oversized_line_is_skipped() {
        let mut source = BufReader::with_capacity(3, &b"ab\n\nabcdefgh\nabcd\nlast"[..]);
        let mut lines = Vec::new();
        while let Some((text, bytes)) = line(&mut source, 4, 100).unwrap() {
            lines.push((text.map(|text| String::from_utf8(text).unwrap()), bytes));
        }
        let text = |text: &str| Some(text.to_owned());
        assert_eq!(lines, [(text("ab"), 3), (text(""), 1), (None, 9), (text("abcd"), 5), (text("last"), 4)]);
    }

    #[test]
    fn an_endless_line_is_an_error() {
        let error = line(&mut BufReader::new(io::repeat(0)), 4, 100).unwrap_err();
        assert!(error.to_string().contains("more than 100 bytes"), "{error}");
    }
}
