//! Measurements saved from one time window, for comparison with later ones.

use std::collections::BTreeMap;

use crate::stats::op_kind::OpKind;

/// Saved measurements.
#[derive(Debug, Clone, PartialEq)]
pub struct Baseline {
    /// The start of the window, as Unix time.
    pub from_ms: u64,
    /// The end of the window.
    pub end_ms: u64,
    pub(crate) reads: Percentiles,
    pub(crate) writes: Percentiles,
    pub(crate) ranges_per_s: Vec<Option<f64>>,
    pub(crate) nodes: BTreeMap<String, NodeBaseline>,
}

/// p50 and p99, in microseconds.
type Percentiles = (Option<u64>, Option<u64>);

/// Requests per second, and write p99 in microseconds.
type NodeBaseline = (Option<f64>, Option<u64>);

impl Baseline {
    pub fn percentiles_us(&self, kind: OpKind) -> Percentiles {
        kind.pick(self.reads, self.writes)
    }

    /// The request rate of a range.
    pub fn range_per_s(&self, range: u8) -> Option<f64> {
        self.ranges_per_s.get(usize::from(range)).copied().flatten()
    }

    /// A node's measurements, or `None` if it did not exist when the baseline was taken.
    pub fn node(&self, name: &str) -> Option<NodeBaseline> {
        self.nodes.get(name).copied()
    }
}
