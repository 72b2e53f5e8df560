//! The data of all panes at one point in time, shared by interactive and batch mode. Unknown values are
//! `None`, never zero. Field names are the JSON output and must stay stable.
//!
//! There is one submodule per pane. All are computed from a [`Scene`] and share one time [`Axis`].

pub mod axis;
pub mod buckets;
pub mod clients;
pub mod conditional;
pub mod conflicts;
pub mod events;
pub mod findings;
pub mod head;
pub mod latency;
pub mod maintenance;
pub mod matrix;
pub mod moves;
pub mod node_detail;
pub mod node_graphs;
pub mod nodes;
pub mod range_detail;
pub mod ring;
pub mod scene;
pub mod slow_log;
pub mod verdict;
pub mod zones;

use dynamo_ops::zones::Topology;
use serde::Serialize;

use crate::app::App;
use crate::state::baseline::Baseline;
use crate::stats::op_kind::OpKind;
use crate::tui::pane::Pane;

pub use axis::Axis;
pub use events::EventRow;
pub use findings::{FindingRow, Severity};
pub use head::Headline;
pub use latency::Latency;
pub use maintenance::Maintenance;
pub use matrix::Matrix;
pub use moves::Moves;
pub use nodes::Nodes;
pub use ring::Ring;
pub use scene::Scene;

/// The data for one frame or batch update.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Model {
    /// The cluster summary.
    pub head: Headline,
    /// The displayed time range.
    pub axis: Axis,
    /// Most severe first.
    pub findings: Vec<FindingRow>,
    /// Whether the checks covered all members. If not, empty `findings` do not imply a healthy cluster.
    pub is_judged: bool,
    pub ring: Ring,
    pub nodes: Nodes,
    /// The zones and the links between them.
    pub topology: Topology,
    /// Gets.
    pub reads: Latency,
    /// Puts and deletes.
    pub writes: Latency,
    /// Latency for each pair of coordinator and replica.
    pub matrix: Matrix,
    /// Ring changes.
    pub moves: Moves,
    /// Hinted handoff, repair and tombstone collection.
    #[serde(rename = "upkeep")]
    pub maintenance: Maintenance,
    /// Newest first.
    pub events: Vec<EventRow>,
    /// Conditional writes, while there are any.
    pub conditional: Option<conditional::Conditional>,
    /// Load and errors by client.
    pub clients: Option<clients::Clients>,
    /// Usage by bucket.
    pub buckets: Option<buckets::Buckets>,
    /// Slow requests; only in their own pane, like all that follow.
    pub slowlog: Option<slow_log::SlowRequests>,
    /// Resources and links of nodes.
    pub node_detail: Option<Vec<node_detail::NodeDetail>>,
    #[serde(skip)]
    pub node_graphs: Option<node_graphs::NodeGraphs>,
    pub largest_keys: Option<buckets::LargestKeys>,
    pub range_detail: Option<range_detail::RangeDetail>,
    /// Keys with siblings.
    pub conflicts: Option<conflicts::Conflicts>,
    #[serde(skip)]
    pub conflict_detail: Option<conflicts::ConflictDetail>,
}

impl Model {
    /// Builds the model for the displayed time, with `columns` columns of history.
    pub fn of(app: &App, columns: usize) -> Self {
        Self::from_scene(&Scene::of(app, columns, None))
    }

    /// Like [`Self::of`], but skips expensive data that only hidden panes need.
    pub fn for_screen(app: &App, columns: usize) -> Self {
        Self::from_scene(&Scene::of(app, columns, Some(app.ui.pane)))
    }

    fn from_scene(scene: &Scene<'_>) -> Self {
        let verdicts = verdict::of(scene);
        let nodes = Nodes::of(scene);
        let ring = Ring::of(scene);
        let topology = zones::of(scene);
        let (findings, is_judged) = findings::of(scene);
        let is_open = |pane| scene.app.ui.pane == pane;
        Self {
            head: Headline::of(scene, &nodes),
            conditional: conditional::Conditional::of(scene),
            clients: scene.shows(Pane::Clients).then(|| clients::Clients::of(scene)).flatten(),
            buckets: scene.shows(Pane::Buckets).then(|| buckets::Buckets::of(scene)).flatten(),
            slowlog: is_open(Pane::Slowlog).then(|| slow_log::SlowRequests::of(scene)).flatten(),
            node_detail: is_open(Pane::NodeDetail).then(|| node_detail::of(scene, &nodes)),
            node_graphs: matches!(scene.pane, Some(Pane::Nodes | Pane::NodeDetail))
                .then(|| node_graphs::NodeGraphs::of(scene, &nodes))
                .flatten(),
            largest_keys: is_open(Pane::LargestKeys).then(|| buckets::LargestKeys::of(scene)),
            range_detail: is_open(Pane::RangeDetail)
                .then(|| range_detail::RangeDetail::of(scene, ring.cursor)),
            conflicts: is_open(Pane::Conflicts).then(|| conflicts::Conflicts::of(scene)).flatten(),
            conflict_detail: is_open(Pane::ConflictDetail)
                .then(|| conflicts::ConflictDetail::of(scene))
                .flatten(),
            findings,
            is_judged,
            ring,
            nodes,
            reads: Latency::of(scene, OpKind::Reads, verdicts.reads),
            writes: Latency::of(scene, OpKind::Writes, verdicts.writes),
            matrix: if scene.shows(Pane::Matrix) { Matrix::of(scene, &topology) } else { Matrix::default() },
            topology,
            moves: Moves::of(scene),
            maintenance: Maintenance::of(scene),
            events: events::of(scene),
            axis: scene.axis.clone(),
        }
    }

    /// Captures the displayed values as a baseline.
    pub fn baseline(&self) -> Baseline {
        let percentiles = |latency: &Latency| (latency.p50_us, latency.p99_us);
        let nodes = self.nodes.rows.iter().map(|row| (row.name.clone(), (row.ops_per_s, row.write_p99_us)));
        Baseline {
            from_ms: self.axis.start_of(self.axis.window_start()),
            end_ms: self.axis.to_ms,
            reads: percentiles(&self.reads),
            writes: percentiles(&self.writes),
            ranges_per_s: self.ring.ranges.iter().map(|range| range.ops_per_s).collect(),
            nodes: nodes.collect(),
        }
    }

    pub fn latency(&self, kind: OpKind) -> &Latency {
        kind.pick(&self.reads, &self.writes)
    }
}
