//! Writes export lines and then their checkpoint. It has its own thread, because a slow pipe can block it.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use shared::id::Name;
use tokio::sync::mpsc::Receiver;
use tokio::sync::mpsc::error::TryRecvError;

use super::job::{Event, Events, Job};
use super::partial::PartialFile;
use super::resume::ExportCheckpoint;
use crate::dump::checkpoint;
use crate::dump::flow::Level;
use crate::dump::line::{self, End};
use crate::exit::Exit;
use crate::problem::{Problem, Stop};
use crate::text::json_for_a_terminal;

const BETWEEN_CHECKPOINTS: Duration = Duration::from_secs(1);

/// Abort after this many consecutive unreadable keys, since the rest would fail too.
const UNREAD_IN_A_ROW_MAX: u32 = 256;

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
    pub(super) fn of(reached: &ExportCheckpoint, jobs: &[Job]) -> Self {
        let size = |job: &Job| match job {
            Job::Scan { buckets, partitions, .. } => (buckets.len() * partitions.len()) as u64,
            Job::Keys(_) => 0,
        };
        let to_list = jobs.iter().map(size).sum();
        Self { records: AtomicU64::new(reached.records), to_list, ..Self::default() }
    }

    pub(super) fn level(&self) -> Level {
        Level {
            records: self.records.load(Relaxed),
            failed: self.failed.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
            parts: Some((self.listed.load(Relaxed), self.to_list)),
        }
    }
}

#[derive(Debug)]
pub(super) struct Ended {
    /// Keys written, across all runs.
    pub(super) records: u64,
    pub(super) end: End,
    /// The error of the first missing partition or key.
    pub(super) first_missing: Option<String>,
    /// The path of the incomplete export, if the previous file was left in place.
    pub(super) stays: Option<PathBuf>,
    pub(super) is_interrupted: bool,
}

pub(super) struct Sink {
    out: BufWriter<Out>,
    beside: Option<PartialFile>,
    is_terminal: bool,
    reached: ExportCheckpoint,
    checkpoint: Option<PathBuf>,
    saved: Instant,
    counters: Arc<Counters>,
    partitions_missing: u64,
    first_missing: Option<String>,
    unread_in_a_row: u32,
}

enum Out {
    Stdout(io::Stdout),
    File(File),
}

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Stdout(out) => out.write(bytes),
            Self::File(out) => out.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Stdout(out) => out.flush(),
            Self::File(out) => out.flush(),
        }
    }
}

impl Sink {
    /// Opens the output. Saves the checkpoint before writing anything, because a file without one cannot be
    /// resumed.
    pub(super) fn open(
        reached: ExportCheckpoint,
        checkpoint: Option<PathBuf>,
        is_terminal: bool,
        counters: Arc<Counters>,
    ) -> Result<Self, Problem> {
        let (beside, out) = match &reached.file {
            Some(path) => {
                let (beside, file) =
                    PartialFile::open(path, reached.file_bytes, &line::header(&reached.header))?;
                (Some(beside), Out::File(file))
            }
            None => (None, Out::Stdout(io::stdout())),
        };
        if let Some(path) = &checkpoint {
            checkpoint::save(path, &reached)?;
        }
        Ok(Self {
            out: BufWriter::with_capacity(BUFFER_BYTES, out),
            beside,
            is_terminal: is_terminal && reached.file.is_none(),
            reached,
            checkpoint,
            saved: Instant::now(),
            counters,
            partitions_missing: 0,
            first_missing: None,
            unread_in_a_row: 0,
        })
    }

    /// Writes events until the channel closes.
    pub(super) fn run(mut self, mut events: Receiver<Events>) -> Result<Ended, Stop> {
        self.reached.is_finished = false;
        if self.reached.file_bytes == 0 {
            self.write(&line::header(&self.reached.header))?;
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
            if self.saved.elapsed() >= BETWEEN_CHECKPOINTS {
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
                self.unread_in_a_row = 0;
                self.reached.wrote(bucket, partition, &key, line.is_some());
            }
            Event::Unread { partition, key, error } => {
                self.reached.could_not_read(bucket, partition, &key);
                self.counters.failed.fetch_add(1, Relaxed);
                self.first_missing.get_or_insert_with(|| format!("key `{key}` in bucket {bucket}: {error}"));
                self.unread_in_a_row += 1;
                if self.unread_in_a_row > UNREAD_IN_A_ROW_MAX {
                    self.save()?;
                    let count = self.unread_in_a_row;
                    return Err(Problem::new(
                        Exit::Partly,
                        "export-partial",
                        format!("cannot read {count} consecutive keys"),
                    )
                    .because(error)
                    .try_this(
                        "run `dynamo-ctl status` to see which nodes are down; a run started with \
                         --resume can be continued",
                    )
                    .into());
                }
            }
            Event::Listed(partitions) => {
                self.counters.listed.fetch_add(partitions.len() as u64, Relaxed);
                self.reached.listed(bucket, partitions);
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
            self.out.write_all(json_for_a_terminal(&String::from_utf8_lossy(line)).as_bytes())?;
        } else {
            self.out.write_all(line)?;
        }
        self.reached.file_bytes += if self.reached.file.is_some() { line.len() as u64 } else { 0 };
        self.counters.bytes.fetch_add(line.len() as u64, Relaxed);
        Ok(())
    }

    /// Saves the checkpoint, after flushing and syncing the output that it covers.
    fn save(&mut self) -> Result<(), Stop> {
        self.out.flush()?;
        if let Some(path) = &self.checkpoint {
            if let Out::File(file) = self.out.get_ref() {
                file.sync_data()?;
            }
            checkpoint::save(path, &self.reached)?;
        }
        self.saved = Instant::now();
        Ok(())
    }

    fn end(mut self) -> Result<Ended, Stop> {
        let end = End {
            records: self.reached.records,
            partitions_missing: self.partitions_missing,
            keys_missing: self.reached.unread(),
        };
        let listed = self.counters.listed.load(Relaxed) + self.partitions_missing;
        // An interrupted export gets no trailer.
        if listed == self.counters.to_list {
            self.write(&line::end(&end))?;
            self.reached.is_finished = self.partitions_missing == 0;
        }
        self.out.flush()?;
        // Rename first, so that the checkpoint never claims a complete file that does not exist.
        let stays = match (&self.beside, self.out.get_ref()) {
            (Some(beside), Out::File(file)) => {
                beside.put_in_place(file, self.reached.is_finished && end.is_whole())?
            }
            _ => None,
        };
        self.save()?;
        let first_missing = if end.is_whole() { None } else { self.first_missing };
        Ok(Ended { records: self.reached.records, end, first_missing, stays, is_interrupted: false })
    }
}

#[cfg(test)]
mod tests {
    use shared::id::ClusterId;

    use super::*;
    use crate::dump::line::Header;

    #[test]
    fn whoever_dies_at_once_leaves_a_checkpoint_to_go_on_from() {
        let home = tempfile::tempdir().unwrap();
        let (file, checkpoint) = (home.path().join("out.partial"), home.path().join("far"));
        let header = Header {
            export: "07".into(),
            cluster: "dev".into(),
            buckets: vec!["default".parse().unwrap()],
            prefix: b""[..].into(),
            partitions: None,
            began: "2023-11-14T22:13:20Z".into(),
        };
        let reached = ExportCheckpoint::new(ClusterId(1), header, Some(home.path().join("out")));
        let open = |reached: &ExportCheckpoint| {
            Sink::open(reached.clone(), Some(checkpoint.clone()), false, Arc::default())
        };
        drop(open(&reached).unwrap());
        assert!(file.exists());
        assert_eq!(checkpoint::load(&checkpoint).unwrap(), Some(reached.clone()));
        std::fs::write(&file, "half a li").unwrap();
        drop(open(&reached).unwrap());
        assert_eq!(std::fs::read(&file).unwrap(), b"", "what no checkpoint tells of is cut off");
    }
}
