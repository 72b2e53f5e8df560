//! Reads and writes, which are measured separately.

use serde::Serialize;
use shared::wire::telemetry::{OperationSample, Sample};

/// Which operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum OpKind {
    /// Gets.
    Reads,
    /// Puts and deletes.
    Writes,
}

impl OpKind {
    /// What of a sample is about these.
    pub fn operations(self, sample: &Sample) -> &OperationSample {
        match self {
            Self::Reads => &sample.gets,
            Self::Writes => &sample.puts,
        }
    }

    /// Reads or writes.
    pub fn of<T>(self, [reads, writes]: &[T; 2]) -> &T {
        match self {
            Self::Reads => reads,
            Self::Writes => writes,
        }
    }
}
