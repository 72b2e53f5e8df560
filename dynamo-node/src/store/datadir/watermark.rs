//! The durable sequence watermark, kept outside the database in `WITNESS`.
//!
//! A truncated journal looks like one that was never longer. So the last synced batch is recorded here before
//! it is acknowledged. The file is not synced, which would double the cost of a commit. After a power failure
//! it may be too low, never too high.

use std::fmt;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use dynamo_types::id::Boot;

use crate::store::engine::journal::BatchId;
use crate::store::engine::{Engine, RowWrite};

/// Numbers have a fixed width, so that they can be overwritten in place.
const DIGITS: usize = 20;

/// The contents of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Watermark {
    /// The incarnation that wrote it.
    pub(crate) start: Boot,
    /// The newest journal at startup.
    pub(crate) journal: u64,
    /// The last batch that was synced.
    pub(crate) synced: BatchId,
}

impl fmt::Display for Watermark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "start {}\njournal {}\nsynced {}\n", self.start, self.journal, line(self.synced))
    }
}

impl Watermark {
    /// Accepts only the exact output of `Display`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (start, rest) = text.strip_prefix("start ")?.split_once("\njournal ")?;
        let (journal, synced) = rest.split_once("\nsynced ")?;
        let (number, checksum) = synced.trim_end().split_once(' ')?;
        let synced = BatchId { number: number.parse().ok()?, checksum: checksum.parse().ok()? };
        let watermark = Self { start: Boot(start.parse().ok()?), journal: journal.parse().ok()?, synced };
        (watermark.to_string() == text).then_some(watermark)
    }
}

/// Formats a batch at a fixed width.
fn line(BatchId { number, checksum }: BatchId) -> String {
    format!("{number:0DIGITS$} {checksum:0DIGITS$}")
}

/// Updates the file while the store is open.
#[derive(Default)]
pub(crate) struct SyncWatermark {
    /// The file, and the offset of the part that changes.
    file: OnceLock<(File, u64)>,
    synced: AtomicU64,
    /// The checksum of the batch that was committed last.
    checksum: AtomicU64,
}

impl SyncWatermark {
    /// Opens the file that was just written.
    pub(crate) fn begin(&self, path: &Path, bytes: usize, watermark: Watermark) -> io::Result<()> {
        let file = File::options().write(true).open(path)?;
        self.synced.store(watermark.synced.number, Relaxed);
        _ = self.file.set((file, bytes.saturating_sub(line(watermark.synced).len() + 1) as u64));
        Ok(())
    }

    /// Records the last batch. Call this after a sync, before acknowledging anything.
    pub(crate) fn record_synced(&self, engine: &Engine) {
        if let Some(number) = engine.last_in_memtables()
            && self.synced.fetch_max(number, Relaxed) < number
            && let Some((file, at)) = self.file.get()
        {
            let synced = BatchId { number, checksum: self.checksum.load(Relaxed) };
            // A failure leaves the watermark too low, which is safe.
            _ = file.write_all_at(line(synced).as_bytes(), *at);
        }
    }

    /// Remembers the checksum of the batch that is about to be committed.
    pub(crate) fn record_batch(&self, engine: &Engine, rows: &[RowWrite]) {
        self.checksum.store(engine.batch_checksum(rows), Relaxed);
    }
}
