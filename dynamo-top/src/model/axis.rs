//! The time axis shared by all panes, with its event markers.

use serde::Serialize;

use crate::state::cluster::ClusterState;
use crate::state::event_log::{Entry, EntryKind};

/// Percentiles cover this many of the newest columns, whatever the terminal's width.
pub const WINDOW_COLUMNS: usize = 60;

/// A time range divided into equal columns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Axis {
    /// When the first column begins, in Unix milliseconds.
    pub from_ms: u64,
    /// When the last column ends.
    pub to_ms: u64,
    /// The duration of a column.
    pub step_ms: u64,
    pub columns: usize,
    /// The number of leading columns that precede all history. They are not drawn as gaps.
    #[serde(skip)]
    pub unknown: usize,
    /// The events in the range, oldest first.
    pub markers: Vec<Marker>,
}

/// An event on the time axis.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Marker {
    /// Zero-based.
    pub column: usize,
    /// Unix time.
    pub at_ms: u64,
    pub kind: EntryKind,
    pub text: String,
}

impl Axis {
    /// An axis of `columns` steps that ends at `to_ms`.
    pub fn ending(to_ms: u64, step_ms: u64, columns: usize) -> Self {
        let span_ms = step_ms.saturating_mul(columns as u64);
        let from_ms = to_ms.saturating_sub(span_ms);
        Self { from_ms, to_ms, step_ms, columns, unknown: 0, markers: Vec::new() }
    }

    /// Sets the Unix time at which history begins; `None` if there is no history.
    pub fn begin_at(&mut self, first_ms: Option<u64>) {
        self.unknown = match first_ms {
            Some(first_ms) if first_ms < self.from_ms => 0,
            Some(first_ms) => self.column_of(first_ms).unwrap_or(self.columns),
            None => self.columns,
        };
    }

    /// The column that contains `at_ms`, or `None` if it is out of range.
    pub fn column_of(&self, at_ms: u64) -> Option<usize> {
        let offset = at_ms.checked_sub(self.from_ms)? / self.step_ms.max(1);
        usize::try_from(offset).ok().filter(|column| *column < self.columns)
    }

    /// The first column that percentiles cover.
    pub fn window_start(&self) -> usize {
        self.columns.saturating_sub(WINDOW_COLUMNS).max(self.unknown)
    }

    /// When a column begins, in Unix milliseconds.
    pub fn start_of(&self, column: usize) -> u64 {
        self.from_ms.saturating_add(self.step_ms.saturating_mul(column as u64))
    }
}

/// The markers for the events within the axis.
pub fn markers(state: &ClusterState, axis: &Axis) -> Vec<Marker> {
    let marker = |entry: &Entry| {
        Some(Marker {
            column: axis.column_of(entry.at_ms)?,
            at_ms: entry.at_ms,
            kind: entry.kind.marker().and(Some(entry.kind))?,
            text: describe(state, entry),
        })
    };
    state.event_log.between(axis.from_ms, axis.to_ms).filter_map(marker).collect()
}

/// Describes an event, prefixed with its node's name.
pub fn describe(state: &ClusterState, entry: &Entry) -> String {
    let name = entry.node.map_or_default(|node| state.name_of(node) + " ");
    name + &super::events::text(state, entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_times_to_columns() {
        let axis = Axis::ending(100_000, 1_000, 60);
        assert_eq!((axis.from_ms, axis.to_ms), (40_000, 100_000));
        assert_eq!(axis.column_of(40_000), Some(0));
        assert_eq!(axis.column_of(99_999), Some(59));
        assert_eq!(axis.column_of(100_000), None);
        assert_eq!(axis.column_of(39_999), None);
        assert_eq!(axis.start_of(59), 99_000);
    }

    #[test]
    fn counts_columns_before_history() {
        let unknown = |first_ms| {
            let mut axis = Axis::ending(100_000, 1_000, 60);
            axis.begin_at(first_ms);
            axis.unknown
        };
        assert_eq!([None, Some(100_000), Some(99_000), Some(9_000)].map(unknown), [60, 60, 59, 0]);
    }
}
