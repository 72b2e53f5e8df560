//! Measurements saved from one time window, for comparison with later ones.

use std::collections::BTreeMap;

use crate::stats::op_kind::OpKind;

/// Saved measurements.
#[derive(Debug, Clone, PartialEq)]
pub struct Baseline {
    /// When the window began, Unix milliseconds.
    pub from_ms: u64,
    /// When it ended.
    pub end_ms: u64,
    pub(crate) reads: Percentiles,
    pub(crate) writes: Percentiles,
    pub(crate) ranges_per_s: Vec<Option<f64>>,
    pub(crate) nodes: BTreeMap<String, NodeBaseline>,
}

/// Median and the 99th percentile, microseconds.
type Percentiles = (Option<u64>, Option<u64>);

/// Operations a second, and the 99th percentile of puts in microseconds.
type NodeBaseline = (Option<f64>, Option<u64>);

impl Baseline {
    /// Median and the 99th percentile, microseconds.
    pub fn percentiles_us(&self, kind: OpKind) -> Percentiles {
        match kind {
            OpKind::Reads => self.reads,
            OpKind::Writes => self.writes,
        }
    }

    /// Operations a second of a range.
    pub fn range_per_s(&self, range: u8) -> Option<f64> {
        self.ranges_per_s.get(usize::from(range)).copied().flatten()
    }

    /// Operations a second of a node, and the 99th percentile of its puts in microseconds; `None`: it was not
    /// there.
    pub fn node(&self, name: &str) -> Option<NodeBaseline> {
        self.nodes.get(name).copied()
    }
}
