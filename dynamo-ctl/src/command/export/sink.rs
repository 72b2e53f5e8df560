//! Writes export lines and then their checkpoint. It has its own thread, because a slow pipe can block it.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use dynamo_types::id::Name;
use tokio::sync::mpsc::Receiver;
use tokio::sync::mpsc::error::TryRecvError;

use super::ExportFormat;
use super::job::{Event, Events, Job};
use super::partial::PartialFile;
use super::resume::ExportCheckpoint;
use crate::bulk::checkpoint;
use crate::bulk::flow::Totals;
use crate::dump::line::{self, End};
use crate::exit::Exit;
use crate::problem::{Problem, Stop};
use crate::text::escape_json_controls;

/// Abort after this many consecutive unreadable keys, since the rest would fail too.
const CONSECUTIVE_FAILURES_MAX: u32 = 256;

const BUFFER_BYTES: usize = 256 * 1024;

/// Progress counters, shared with the display.
#[derive(Debug, Default)]
pub(super) struct Counters {
    records: AtomicU64,
    failed: AtomicU64,
    bytes: AtomicU64,
    listed: AtomicU64,
    to_list: u64,
}

impl Counters {
    pub(super) fn of(state: &ExportCheckpoint, jobs: &[Job]) -> Self {
        let size = |job: &Job| match job {
            Job::Scan { buckets, partitions, .. } => (buckets.len() * partitions.len()) as u64,
            Job::Keys(_) => 0,
        };
        let to_list = jobs.iter().map(size).sum();
        Self { records: AtomicU64::new(state.records), to_list, ..Self::default() }
    }

    pub(super) fn totals(&self) -> Totals {
        Totals {
            records: self.records.load(Relaxed),
            failed: self.failed.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
            parts: Some((self.listed.load(Relaxed), self.to_list)),
        }
    }
}

#[derive(Debug)]
pub(super) struct ExportOutcome {
    pub(super) end: End,
    /// The error of the first missing partition or key.
    pub(super) first_missing: Option<String>,
    /// The path of the incomplete export, if the previous file was left in place.
    pub(super) partial_path: Option<PathBuf>,
    pub(super) is_interrupted: bool,
}

pub(super) struct Sink {
    out: BufWriter<Box<dyn Write + Send>>,
    staging: Option<(PartialFile, Arc<File>)>,
    is_terminal: bool,
    state: ExportCheckpoint,
    checkpoint: Option<PathBuf>,
    saved: Instant,
    counters: Arc<Counters>,
    partitions_missing: u64,
    first_missing: Option<String>,
    consecutive_failures: u32,
    pub(super) may_lack_buckets: bool,
}

impl Sink {
    /// Opens the output. Saves the checkpoint before writing anything, because a file without one cannot be
    /// resumed.
    pub(super) fn open(
        state: ExportCheckpoint,
        checkpoint: Option<PathBuf>,
        is_terminal: bool,
        counters: Arc<Counters>,
    ) -> Result<Self, Problem> {
        let (staging, out): (_, Box<dyn Write + Send>) = match &state.file {
            Some(path) => {
                let (staging, file) = PartialFile::open(path, state.file_bytes, &state.first_line())?;
                let file = Arc::new(file);
                (Some((staging, Arc::clone(&file))), Box::new(file))
            }
            None => (None, Box::new(io::stdout())),
        };
        if let Some(path) = &checkpoint {
            checkpoint::save(path, &state)?;
        }
        Ok(Self {
            out: BufWriter::with_capacity(BUFFER_BYTES, out),
            staging,
            is_terminal: is_terminal && state.file.is_none(),
            state,
            checkpoint,
            saved: Instant::now(),
            counters,
            partitions_missing: 0,
            first_missing: None,
            consecutive_failures: 0,
            may_lack_buckets: false,
        })
    }

    /// Writes events until the channel closes.
    pub(super) fn run(mut self, mut events: Receiver<Events>) -> Result<ExportOutcome, Stop> {
        self.state.is_finished = false;
        if self.state.file_bytes == 0 {
            self.write(&self.state.first_line())?;
        }
        loop {
            let page = match events.try_recv() {
                Ok(page) => page,
                Err(TryRecvError::Disconnected) => break,
                Err(TryRecvError::Empty) => {
                    // Flush before blocking, so that the consumer is not kept waiting.
                    self.out.flush()?;
                    let Some(page) = events.blocking_recv() else { break };
                    page
                }
            };
            page.into_iter().try_for_each(|(bucket, event)| self.take(&bucket, event))?;
            if self.saved.elapsed() >= checkpoint::INTERVAL {
                self.save()?;
            }
        }
        self.end()
    }

    fn take(&mut self, bucket: &Name, event: Event) -> Result<(), Stop> {
        match event {
            Event::Read { partition, key, line } => {
                if let Some(line) = &line {
                    self.write(line)?;
                    self.counters.records.fetch_add(1, Relaxed);
                }
                self.consecutive_failures = 0;
                self.state.record_exported(bucket, partition, &key, line.is_some());
            }
            Event::Unread { partition, key, error } => {
                self.state.record_unread(bucket, partition, &key);
                self.counters.failed.fetch_add(1, Relaxed);
                self.first_missing.get_or_insert_with(|| format!("key `{key}` in bucket {bucket}: {error}"));
                self.consecutive_failures += 1;
                if self.consecutive_failures > CONSECUTIVE_FAILURES_MAX {
                    self.save()?;
                    let what = format!("cannot read {} consecutive keys", self.consecutive_failures);
                    let problem = Problem::new(Exit::Partly, "export-partial", what).because(error);
                    return Err(problem.with_hint(checkpoint::OUTAGE_HINT).into());
                }
            }
            Event::Listed(partitions) => {
                self.counters.listed.fetch_add(partitions.len() as u64, Relaxed);
                self.state.listed(bucket, partitions);
            }
            Event::Missing { error } => {
                self.partitions_missing += 1;
                self.counters.failed.fetch_add(1, Relaxed);
                self.first_missing.get_or_insert(error);
            }
        }
        Ok(())
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_terminal {
            self.out.write_all(escape_json_controls(&String::from_utf8_lossy(line)).as_bytes())?;
        } else {
            self.out.write_all(line)?;
        }
        self.state.file_bytes += if self.state.file.is_some() { line.len() as u64 } else { 0 };
        self.counters.bytes.fetch_add(line.len() as u64, Relaxed);
        Ok(())
    }

    /// Saves the checkpoint, after flushing and syncing the output that it covers.
    fn save(&mut self) -> Result<(), Stop> {
        self.out.flush()?;
        if let Some(path) = &self.checkpoint {
            if let Some((_, file)) = &self.staging {
                file.sync_data()?;
            }
            checkpoint::save(path, &self.state)?;
        }
        self.saved = Instant::now();
        Ok(())
    }

    fn end(mut self) -> Result<ExportOutcome, Stop> {
        let end = End {
            records: self.state.records,
            partitions_missing: self.partitions_missing,
            keys_missing: self.state.unread(),
        };
        let listed = self.counters.listed.load(Relaxed) + self.partitions_missing;
        // An interrupted export gets no trailer, and neither does one that it would wrongly declare whole.
        if listed == self.counters.to_list && !(self.may_lack_buckets && end.is_whole()) {
            if self.state.format == ExportFormat::Jsonl {
                self.write(&line::end(&end))?;
            }
            self.state.is_finished = self.partitions_missing == 0;
        }
        self.out.flush()?;
        // Rename first, so that the checkpoint never claims a complete file that does not exist.
        let partial_path = match &self.staging {
            Some((staging, file)) => staging.commit(file, self.state.is_finished && end.is_whole())?,
            None => None,
        };
        self.save()?;
        let first_missing = if end.is_whole() { None } else { self.first_missing };
        Ok(ExportOutcome { end, first_missing, partial_path, is_interrupted: false })
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::ClusterId;

    use super::*;
    use crate::dump::line::Header;

    #[test]
    fn an_immediate_crash_leaves_a_resumable_checkpoint() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("out.partial");
        let checkpoint = home.path().join("far");
        let header = Header {
            export: "07".into(),
            cluster: "dev".into(),
            buckets: vec!["default".parse().unwrap()],
            prefix: b""[..].into(),
            partitions: None,
            began: "2023-11-14T22:13:20Z".into(),
            bucket_ids: Vec::new(),
            purge_epochs: Vec::new(),
        };
        let state = ExportCheckpoint::new(ClusterId(1), header, Some(home.path().join("out")));
        let open = |state: &ExportCheckpoint| {
            Sink::open(state.clone(), Some(checkpoint.clone()), false, Arc::default())
        };
        drop(open(&state).unwrap());
        assert!(file.exists());
        assert_eq!(checkpoint::load(&checkpoint).unwrap(), Some(state.clone()));
        std::fs::write(&file, "half a li").unwrap();
        drop(open(&state).unwrap());
        assert_eq!(std::fs::read(&file).unwrap(), b"", "what no checkpoint tells of is cut off");
    }
}
