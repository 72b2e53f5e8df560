//! The built-in recordings of real clusters. `demo/README.md` says how they are made.

use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use flate2::bufread::GzDecoder;

use crate::replay::{CannotReplay, Replay};

/// How long the end of a recording is shown before it begins again.
pub const REST: Duration = Duration::from_secs(8);

/// One of the recordings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Demo {
    /// A node joins, a key is hot, another node dies and comes back
    Tour,
    /// A node is killed, and started again
    Killed,
    /// A node stands still
    Frozen,
    /// One direction between two nodes is cut
    Cut,
    /// A disk is full
    FullDisk,
    /// One key has most of the load
    HotKey,
    /// A disk is slow
    SlowDisk,
    /// A node's certificate ends
    Certificate,
    /// A join loses its target, then a source
    StuckTransfer,
    /// A client writes blindly, and siblings pile up
    Siblings,
    /// A node starts with an old copy of its data, then with none
    OldCopy,
}

impl Demo {
    /// Opens it.
    pub fn open(self) -> Result<Replay, CannotReplay> {
        let packed: &[u8] = match self {
            Self::Tour => {
                return Replay::read(Path::new("demo"), include_bytes!("../demo/tape.jsonl").as_slice());
            }
            Self::Killed => include_bytes!("../demo/killed.jsonl.gz"),
            Self::Frozen => include_bytes!("../demo/frozen.jsonl.gz"),
            Self::Cut => include_bytes!("../demo/cut.jsonl.gz"),
            Self::FullDisk => include_bytes!("../demo/full-disk.jsonl.gz"),
            Self::HotKey => include_bytes!("../demo/hot-key.jsonl.gz"),
            Self::SlowDisk => include_bytes!("../demo/slow-disk.jsonl.gz"),
            Self::Certificate => include_bytes!("../demo/certificate.jsonl.gz"),
            Self::StuckTransfer => include_bytes!("../demo/stuck-transfer.jsonl.gz"),
            Self::Siblings => include_bytes!("../demo/siblings.jsonl.gz"),
            Self::OldCopy => include_bytes!("../demo/old-copy.jsonl.gz"),
        };
        Replay::read(Path::new("demo"), BufReader::new(GzDecoder::new(packed)))
    }
}
