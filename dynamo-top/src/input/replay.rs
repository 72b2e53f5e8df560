//! Streams responses from a recording in order, one line at a time.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use dynamo_files::text::TextReader;
use dynamo_types::wire::Protocol;
use flate2::bufread::MultiGzDecoder;

use crate::input::migration::Measurements;
use crate::input::poller::Response;
use crate::input::recording::{self, Header, ParseError};

/// More than twice the size of a page of samples.
const LINE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// The read buffer holds a few responses from a busy node.
const READ_BYTES: usize = 64 * 1024;

/// A failure to open a recording or to read it to the end.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// An I/O error.
    #[error("cannot read the recording {}: {source}", .path.display())]
    File { path: PathBuf, source: io::Error },
    /// The file is not a recording, or has an invalid line. Earlier lines are still replayed.
    #[error("the recording {} is corrupt or truncated at line {line}: {source}", .path.display())]
    Corrupt {
        path: PathBuf,
        /// One-based.
        line: u64,
        source: ParseError,
    },
}

/// A recording that is being read.
pub struct Replay {
    path: PathBuf,
    header: Header,
    protocol: Protocol,
    measurements: Measurements,
    input: Box<dyn BufRead + Send>,
    /// The line that was read last, and its number.
    text: String,
    line: u64,
    next: Option<Response>,
    failure: Option<ReplayError>,
}

impl std::fmt::Debug for Replay {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replay").field("path", &self.path).field("line", &self.line).finish_non_exhaustive()
    }
}

impl Replay {
    /// Opens a file and reads its header and first response.
    pub fn open(path: &Path) -> Result<Self, ReplayError> {
        let text = open_decompressed(path).and_then(TextReader::new);
        let text = text.map_err(|source| ReplayError::File { path: path.to_owned(), source })?;
        Self::read(path, BufReader::with_capacity(READ_BYTES, text))
    }

    /// Reads a recording from `input`. `path` is used only in errors.
    pub fn read(path: &Path, input: impl BufRead + Send + 'static) -> Result<Self, ReplayError> {
        let mut replay = Self {
            path: path.to_owned(),
            header: Header::new(String::new(), 0, Vec::new()),
            protocol: Protocol::NEWEST,
            measurements: Measurements::default(),
            input: Box::new(input),
            text: String::new(),
            line: 0,
            next: None,
            failure: None,
        };
        replay.next_line()?;
        replay.header = Header::read(&replay.text).map_err(|source| replay.corrupt(source))?;
        replay.protocol = replay.header.protocol().unwrap_or(Protocol::NEWEST);
        replay.advance();
        Ok(replay)
    }

    pub fn header(&self) -> &Header {
        &self.header
    }

    /// The Unix time of the next response, or `None` at the end.
    pub fn next_ms(&self) -> Option<u64> {
        self.next.as_ref().map(|response| response.at_ms)
    }

    /// Takes the next response if it was recorded at or before `until_ms`.
    pub fn take_until(&mut self, until_ms: u64) -> Option<Response> {
        if self.next_ms()? > until_ms {
            return None;
        }
        let response = self.next.take();
        self.advance();
        response
    }

    /// The error that ended the replay early, if any.
    pub fn failure(&self) -> Option<&ReplayError> {
        self.failure.as_ref()
    }

    fn advance(&mut self) {
        self.next = match self.next_line() {
            Ok(true) => match recording::read(self.protocol, &self.text) {
                Ok(mut response) => {
                    self.measurements.complete(&mut response);
                    Some(response)
                }
                Err(source) => {
                    self.failure = Some(self.corrupt(source));
                    None
                }
            },
            Ok(false) => None,
            Err(error) => {
                self.failure = Some(error);
                None
            }
        };
    }

    /// Reads the next line, returning false at the end. Skips blank lines, which editors may append.
    fn next_line(&mut self) -> Result<bool, ReplayError> {
        loop {
            let has_line = self.next_text()?;
            if !has_line || !self.text.trim().is_empty() {
                return Ok(has_line);
            }
        }
    }

    fn next_text(&mut self) -> Result<bool, ReplayError> {
        let mut bytes = std::mem::take(&mut self.text).into_bytes();
        bytes.clear();
        let read = self.input.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes);
        let read = read.map_err(|source| ReplayError::File { path: self.path.clone(), source })?;
        self.line += u64::from(read > 0);
        self.text = String::from_utf8(bytes)
            .map_err(|error| self.corrupt(ParseError::Malformed(error.to_string())))?;
        Ok(read > 0)
    }

    fn corrupt(&self, source: ParseError) -> ReplayError {
        ReplayError::Corrupt { path: self.path.clone(), line: self.line.max(1), source }
    }
}

/// Opens a file, decompressing it if it is gzipped.
fn open_decompressed(path: &Path) -> io::Result<Box<dyn Read + Send>> {
    let mut file = BufReader::new(File::open(path)?);
    let is_gzip = file.fill_buf()?.starts_with(&[0x1f, 0x8b]);
    Ok(if is_gzip { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(answers: u64) -> String {
        let mut text = Header::new("prod".into(), 100, Vec::new()).write() + "\n";
        for at_ms in 1..=answers {
            let from = "127.0.0.1:1".parse().unwrap();
            text += &recording::write(&Response::new(at_ms, from, Err("gone".into())));
            text.push('\n');
        }
        text
    }

    fn open(text: String) -> Result<Replay, ReplayError> {
        Replay::read(Path::new("some.jsonl"), io::Cursor::new(text.into_bytes()))
    }

    fn played(replay: &mut Replay) -> Vec<u64> {
        std::iter::from_fn(|| replay.take_until(u64::MAX)).map(|response| response.at_ms).collect()
    }

    #[test]
    fn yields_responses_up_to_a_time() {
        let mut replay = open(text(5)).unwrap();
        assert_eq!(replay.header().profile, "prod");
        assert_eq!(replay.take_until(0), None);
        assert_eq!(replay.take_until(2).map(|response| response.at_ms), Some(1));
        assert_eq!(replay.next_ms(), Some(2));
        assert_eq!(played(&mut replay), [2, 3, 4, 5]);
        assert!(replay.failure().is_none());
    }

    #[test]
    fn unclosed_gzip_replays_flushed_data() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("some.jsonl.gz");
        let mut plain = open(text(500)).unwrap();
        let mut recorder = crate::input::recorder::Recorder::create(&path, plain.header()).unwrap();
        std::iter::from_fn(|| plain.take_until(u64::MAX))
            .for_each(|response| recorder.write(&response).unwrap());
        recorder.flush().unwrap();
        assert_eq!(played(&mut Replay::open(&path).unwrap()).len(), 500);
        drop(recorder);
        let mut replay = Replay::open(&path).unwrap();
        assert_eq!((played(&mut replay).len(), replay.failure().is_none()), (500, true));
        assert!(std::fs::read(&path).unwrap().len() < text(500).len() / 3);
    }

    #[test]
    fn accepts_bom_crlf_and_blank_lines() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("some.jsonl");
        std::fs::write(&path, ["\u{feff}", &text(3).replace('\n', "\r\n"), "\r\n\n"].concat()).unwrap();
        let mut replay = Replay::open(&path).unwrap();
        assert_eq!(played(&mut replay), [1, 2, 3]);
        assert!(replay.failure().is_none(), "{:?}", replay.failure());
    }

    #[test]
    fn truncated_recording_replays_complete_lines() {
        let whole = text(3);
        let header = whole.find('\n').unwrap() + 1;
        for length in header..whole.len() {
            let mut replay = open(whole[..length].to_owned()).unwrap();
            let count = whole[header..length].matches('\n').count() as u64;
            let is_whole_line = whole[..length].ends_with('\n') || whole[length..].starts_with('\n');
            let count = count + u64::from(whole[length..].starts_with('\n'));
            assert_eq!(played(&mut replay), (1..=count).collect::<Vec<_>>(), "{length} bytes");
            assert_eq!(replay.failure().is_none(), is_whole_line, "{length} bytes");
            if let Some(failure) = replay.failure() {
                let message = failure.to_string();
                assert!(
                    message.contains("some.jsonl") && message.contains(&format!("line {}", count + 2)),
                    "{message}"
                );
            }
        }
        for length in 0..header - 1 {
            assert!(open(whole[..length].to_owned()).is_err(), "{length} bytes of a header");
        }
    }
}
