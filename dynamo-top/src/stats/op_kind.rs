//! Reads and writes, which are measured separately.

use dynamo_types::wire::telemetry::{OperationSample, Sample};
use serde::Serialize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum OpKind {
    /// Gets.
    Reads,
    /// Puts and deletes.
    Writes,
}

impl OpKind {
    /// Selects this kind's statistics from a sample.
    pub fn operations(self, sample: &Sample) -> &OperationSample {
        self.pick(&sample.gets, &sample.puts)
    }

    /// Selects this kind's element of a `[reads, writes]` pair.
    pub fn of<T>(self, [reads, writes]: &[T; 2]) -> &T {
        self.pick(reads, writes)
    }

    #[must_use]
    pub fn other(self) -> Self {
        self.pick(Self::Writes, Self::Reads)
    }

    pub fn pick<T>(self, reads: T, writes: T) -> T {
        match self {
            Self::Reads => reads,
            Self::Writes => writes,
        }
    }
}
