//! Built-in recordings of real clusters. See `demo/README.md` for how to regenerate them.

use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use flate2::bufread::GzDecoder;

use crate::input::replay::{Replay, ReplayError};

/// How long the last frame is shown before the demo restarts.
pub const LOOP_DELAY: Duration = Duration::from_secs(8);

/// One of the recordings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Demo {
    /// A node joins, keys become hot, another node crashes and recovers
    Tour,
    /// A node is killed and restarted
    Killed,
    /// A node stalls
    Frozen,
    /// A one-way network partition separates two nodes
    Cut,
    /// A disk is full
    FullDisk,
    /// One key gets most of the load
    HotKey,
    /// A disk is slow
    SlowDisk,
    /// A node's certificate expires
    Certificate,
    /// A join loses its target, then a source
    StuckTransfer,
    /// A client writes without a context, and siblings pile up
    Siblings,
    /// A node starts with an old copy of its data, then with none
    OldCopy,
}

impl Demo {
    pub fn open(self) -> Result<Replay, ReplayError> {
        let packed: &[u8] = match self {
            Self::Tour => include_bytes!("../../demo/tour.jsonl.gz"),
            Self::Killed => include_bytes!("../../demo/killed.jsonl.gz"),
            Self::Frozen => include_bytes!("../../demo/frozen.jsonl.gz"),
            Self::Cut => include_bytes!("../../demo/cut.jsonl.gz"),
            Self::FullDisk => include_bytes!("../../demo/full-disk.jsonl.gz"),
            Self::HotKey => include_bytes!("../../demo/hot-key.jsonl.gz"),
            Self::SlowDisk => include_bytes!("../../demo/slow-disk.jsonl.gz"),
            Self::Certificate => include_bytes!("../../demo/certificate.jsonl.gz"),
            Self::StuckTransfer => include_bytes!("../../demo/stuck-transfer.jsonl.gz"),
            Self::Siblings => include_bytes!("../../demo/siblings.jsonl.gz"),
            Self::OldCopy => include_bytes!("../../demo/old-copy.jsonl.gz"),
        };
        Replay::read(Path::new("demo"), BufReader::new(GzDecoder::new(packed)))
    }
}
