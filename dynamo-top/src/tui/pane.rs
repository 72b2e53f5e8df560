//! The names and order of the panes.

use crate::tui::widget::table::Column;

/// A part of the screen that can be shown alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, clap::ValueEnum)]
pub enum Pane {
    /// Ring load, nodes and latency on one screen.
    #[default]
    Overview,
    /// Load by token range, and the hottest keys.
    Ring,
    /// Node list.
    Nodes,
    /// Read and write latency.
    Latency,
    /// Latency and peer status between nodes.
    Matrix,
    /// Staged changes, operations and transfers.
    Moves,
    /// Hinted handoff, anti-entropy repair, siblings and tombstones.
    #[value(alias = "upkeep")]
    Maintenance,
    /// Event log.
    Events,
    /// Problems and the commands that fix them.
    Findings,
    /// Connections, load, errors and latency by client.
    Clients,
    /// Keys, bytes and quota by bucket.
    Buckets,
    /// Slow requests and where their time went.
    Slowlog,
    /// Resources of nodes and their links to peers.
    NodeDetail,
    /// The largest keys. Opening it scans the data.
    LargestKeys,
    /// Round-trip time, traffic and replication backlog between zones.
    Zones,
    /// Keys with siblings in all buckets.
    Conflicts,
    /// Partitions, owners and hottest keys of one token range.
    RangeDetail,
    /// The versions of the key selected in the conflicts pane.
    #[value(hide = true)]
    ConflictDetail,
}

impl Pane {
    /// The panes that have a key, in the order in which Tab visits them.
    pub const TABS: [Self; 13] = [
        Self::Overview,
        Self::Ring,
        Self::Nodes,
        Self::Latency,
        Self::Matrix,
        Self::Moves,
        Self::Maintenance,
        Self::Events,
        Self::Findings,
        Self::Clients,
        Self::Buckets,
        Self::Slowlog,
        Self::Conflicts,
    ];

    /// The tabs, then the panes that are opened from them.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::TABS.into_iter().chain([
            Self::NodeDetail,
            Self::LargestKeys,
            Self::Zones,
            Self::RangeDetail,
            Self::ConflictDetail,
        ])
    }

    /// The tab that it belongs to.
    #[must_use]
    pub const fn tab(self) -> Self {
        match self {
            Self::NodeDetail | Self::Zones => Self::Nodes,
            Self::LargestKeys => Self::Buckets,
            Self::RangeDetail => Self::Ring,
            Self::ConflictDetail => Self::Conflicts,
            _ => self,
        }
    }

    /// Whether it is one table, which is the same on the screen and in batch mode.
    pub const fn is_listing(self) -> bool {
        matches!(
            self,
            Self::Clients
                | Self::Buckets
                | Self::Slowlog
                | Self::NodeDetail
                | Self::LargestKeys
                | Self::Zones
                | Self::Conflicts
                | Self::RangeDetail
                | Self::ConflictDetail
        )
    }

    /// Its name in the keymap and in the palette.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Overview => "overview",
            Self::Ring => "ring",
            Self::Nodes => "nodes",
            Self::Latency => "latency",
            Self::Matrix => "matrix",
            Self::Moves => "moves",
            Self::Maintenance => "maintenance",
            Self::Events => "events",
            Self::Findings => "findings",
            Self::Clients => "clients",
            Self::Buckets => "buckets",
            Self::Slowlog => "slowlog",
            Self::NodeDetail => "node-detail",
            Self::LargestKeys => "largest-keys",
            Self::Zones => "zones",
            Self::Conflicts => "conflicts",
            Self::RangeDetail => "range-detail",
            Self::ConflictDetail => "conflict-detail",
        }
    }

    /// Its stable name in JSON output, also accepted wherever [`Pane::name`] is.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Maintenance => "upkeep",
            _ => self.name(),
        }
    }

    /// Looks a pane up by name or id.
    pub fn named(name: &str) -> Option<Self> {
        clap::ValueEnum::from_str(name, false).ok()
    }

    /// The next pane, wrapping around.
    #[must_use]
    pub fn next(self) -> Self {
        self.skipped(1)
    }

    /// The previous pane, wrapping around.
    #[must_use]
    pub fn previous(self) -> Self {
        self.skipped(Self::TABS.len() - 1)
    }

    fn skipped(self, by: usize) -> Self {
        let at = Self::TABS.iter().position(|pane| *pane == self.tab()).unwrap_or(0);
        Self::TABS.get((at + by) % Self::TABS.len()).copied().unwrap_or_default()
    }
}

/// The columns of the nodes pane. Rows can be sorted by each.
pub const NODE_COLUMNS: [Column; 25] = [
    Column::text("NODE", 6, 21),
    Column::text("STATE", 5, 15),
    Column::numeric("OWNED", 5).drop_order(5),
    Column::numeric("STORED", 6).drop_order(4),
    Column::text("LOAD", 8, 24).drop_order(1),
    Column::numeric("SERVED/S", 8).drop_order(1),
    Column::text("TREND", 10, 20).drop_order(9),
    Column::numeric("REPLY-P99", 9).drop_order(2),
    Column::numeric("COORD/S", 7).drop_order(4),
    Column::numeric("PUT-P99", 7).drop_order(1),
    Column::numeric("GET-P99", 7).drop_order(3),
    Column::numeric("WAITED-ON", 9).drop_order(7),
    Column::numeric("HINTS", 5).drop_order(2),
    Column::numeric("FAIL/S", 6).drop_order(5),
    Column::numeric("GET/S", 5).drop_order(11),
    Column::numeric("PUT/S", 5).drop_order(11),
    Column::numeric("CONFLICTS", 9).drop_order(10),
    Column::numeric("CPU%", 4).drop_order(3),
    Column::numeric("MEM", 4).drop_order(4),
    Column::numeric("DISK-USED", 9).drop_order(6),
    Column::numeric("DISK-FREE", 9).drop_order(6),
    Column::numeric("DISK-R/S", 8).drop_order(8),
    Column::numeric("DISK-W/S", 8).drop_order(8),
    Column::text("ZONE", 4, 12).drop_order(12),
    Column::numeric("UPTIME", 7).drop_order(10),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_and_previous_wrap_around() {
        assert_eq!(Pane::Overview.next(), Pane::Ring);
        assert_eq!(Pane::Overview.previous(), Pane::Conflicts);
        assert!(Pane::TABS.iter().all(|pane| pane.next().previous() == *pane));
    }
}
