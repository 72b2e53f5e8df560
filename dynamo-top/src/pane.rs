//! The panes that there are: what they are called, and in which order.

use crate::widget::table::Column;

/// A part of the screen that can be shown alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Pane {
    /// The whole at a glance.
    #[default]
    Overview,
    /// Load over the token space.
    Ring,
    /// A row a node.
    Nodes,
    /// Latency of reads and writes.
    Latency,
    /// Coordinator by replica, and who sees whom.
    Matrix,
    /// Transfers, operations and the plan.
    Moves,
    /// Hints, comparing, siblings.
    Upkeep,
    /// What happened when.
    Events,
    /// What is wrong, and the command that mends it.
    Findings,
}

impl Pane {
    /// All of them, in the order of their digits.
    pub const ALL: [Self; 9] = [
        Self::Overview,
        Self::Ring,
        Self::Nodes,
        Self::Latency,
        Self::Matrix,
        Self::Moves,
        Self::Upkeep,
        Self::Events,
        Self::Findings,
    ];

    /// Its name in the keymap and in the palette.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Overview => "overview",
            Self::Ring => "ring",
            Self::Nodes => "nodes",
            Self::Latency => "latency",
            Self::Matrix => "matrix",
            Self::Moves => "moves",
            Self::Upkeep => "upkeep",
            Self::Events => "events",
            Self::Findings => "findings",
        }
    }

    /// The one behind it; the first behind the last.
    #[must_use]
    pub fn next(self) -> Self {
        self.skipped(1)
    }

    /// The one before it; the last before the first.
    #[must_use]
    pub fn previous(self) -> Self {
        self.skipped(Self::ALL.len() - 1)
    }

    fn skipped(self, by: usize) -> Self {
        let at = Self::ALL.iter().position(|pane| *pane == self).unwrap_or(0);
        Self::ALL.get((at + by) % Self::ALL.len()).copied().unwrap_or_default()
    }
}

/// The columns of the nodes pane. Rows can be sorted by each.
pub const NODE_COLUMNS: [Column; 20] = [
    Column::words("NODE", 6, 21),
    Column::words("ST", 2, 2),
    Column::numbers("OWN%", 5).gives_way(4),
    Column::numbers("STORED", 6).gives_way(3),
    Column { title: "own/load/target", width_min: 10, width_max: 30, is_right: false, gives_way: 2 },
    Column::numbers("op/s", 5).gives_way(1),
    Column::numbers("W p99", 5).gives_way(1),
    Column::numbers("R p99", 5).gives_way(1),
    Column::numbers("decides", 7).gives_way(3),
    Column::numbers("HINT", 5).gives_way(2),
    Column::numbers("fail/s", 6).gives_way(5),
    Column::numbers("get/s", 5).gives_way(6),
    Column::numbers("put/s", 5).gives_way(6),
    Column { title: "op/s over time", width_min: 12, width_max: 40, is_right: false, gives_way: 7 },
    Column::numbers("CONFL", 5).gives_way(8),
    Column::numbers("DISK", 5).gives_way(9),
    Column::numbers("FREE", 5).gives_way(9),
    Column::numbers("MEM", 5).gives_way(10),
    Column::words("ZONE", 4, 12).gives_way(11),
    Column::words("UP", 6, 7).gives_way(12),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_go_round() {
        assert_eq!(Pane::Overview.next(), Pane::Ring);
        assert_eq!(Pane::Overview.previous(), Pane::Findings);
        assert!(Pane::ALL.iter().all(|pane| pane.next().previous() == *pane));
    }
}
