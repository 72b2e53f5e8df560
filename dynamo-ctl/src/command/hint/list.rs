//! `hint list`: shows the hinted handoff backlog.

use dynamo_ops::findings::background::Activity;
use dynamo_types::wire::hint::HintsKept;
use dynamo_types::wire::observed::background::JobKind;

use crate::command::hint::read::{HintReports, owner_state};
use crate::prelude::*;

/// List hints: writes held for unreachable replicas.
///
/// Each row shows a target node, the number and size of its hints, the age of the oldest, and the nodes that
/// hold them. Hints are delivered when the target returns, and never expire. After a restart, a node reports
/// only a lower bound for their age. Exits 3 if some members do not respond.
#[derive(Debug, Args)]
pub(super) struct HintList {
    /// Only hints for this node.
    #[arg(long, value_name = "NODE")]
    owner: Option<NodeRef>,
    /// Only hints that this node holds.
    #[arg(long, value_name = "NODE")]
    from: Option<NodeRef>,
}

impl Subcommand for HintList {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl hint list",
        "dynamo-ctl hint list --owner node-3 -o wide",
        "dynamo-ctl hint list -o jsonl | jq -c '{owner, hints, oldest_ms}'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let owner = self.owner.as_ref().map(|name| members.member(name)).transpose()?.map(|node| node.node);
        let kept = HintReports::read(&members, self.from.as_ref()).await?;
        let is_wanted = |(of, _): &(NodeId, _)| owner.is_none_or(|owner| owner == *of);
        let owners = kept.by_owner().into_iter().filter(is_wanted);
        let mut items: Vec<HintRow> =
            owners.map(|(owner, keepers)| HintRow::new(&members, owner, &keepers)).collect();
        items.sort_by(|one, other| one.owner.cmp(&other.owner));
        if items.is_empty() {
            app.output.note("no pending hints");
        }
        let is_all = owner.is_none() && self.from.is_none() && !items.is_empty();
        let background = Vec::from_iter(if is_all { members.activity(JobKind::Handoff).await } else { None });
        // On standard error, so that the table still starts with its header.
        if app.output.format().is_table() {
            for activity in &background {
                app.output.eprint(&activity.lines());
            }
        }
        let head = HintsHead {
            hints: items.iter().map(|line| line.hints).sum(),
            silent: kept.silent.iter().map(|(node, _)| node.name.to_string()).collect(),
            background,
        };
        app.output.list("hints", head, items)?;
        kept.missing().map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
    }
}

#[derive(Debug, Serialize)]
struct HintsHead {
    hints: u64,
    /// Members that did not respond.
    silent: Vec<String>,
    /// The handoff of the whole cluster; empty if the list is filtered.
    background: Vec<Activity>,
}

/// The hints pending for one owner.
#[derive(Debug, Serialize)]
struct HintRow {
    owner: String,
    id: String,
    /// The owner's state: `up`, `suspect`, `down`, `given up`, `left` or `unknown`.
    standing: &'static str,
    hints: u64,
    /// Null if no holder knows the size.
    bytes: Option<u64>,
    /// The age of the oldest hint; only a lower bound if `is_older`.
    oldest_ms: u64,
    /// Whether some hints may be older, because their holder has restarted.
    is_older: bool,
    keepers: Vec<Holder>,
}

/// A node that holds hints for the owner.
#[derive(Debug, Serialize)]
struct Holder {
    node: String,
    hints: u64,
    bytes: Option<u64>,
    oldest_ms: u64,
    is_older: bool,
    /// Hints delivered by the running handoff; null if none is running.
    delivered: Option<u64>,
}

impl HintRow {
    fn new(members: &Members, owner: NodeId, keepers: &[(&NodeView, &HintsKept)]) -> Self {
        let node = members.view.nodes.iter().find(|node| node.node == owner);
        let bytes: Vec<u64> = keepers.iter().filter_map(|(_, kept)| kept.bytes).collect();
        let holder = |(node, kept): &(&NodeView, &HintsKept)| Holder {
            node: node.name.to_string(),
            hints: kept.count,
            bytes: kept.bytes,
            oldest_ms: kept.kept_ms,
            is_older: kept.is_older,
            delivered: kept.delivered,
        };
        Self {
            owner: members.name_of(owner),
            id: owner.to_string(),
            standing: owner_state(node),
            hints: keepers.iter().map(|(_, kept)| kept.count).sum(),
            bytes: (!bytes.is_empty()).then(|| bytes.iter().sum()),
            oldest_ms: keepers.iter().map(|(_, kept)| kept.kept_ms).max().unwrap_or(0),
            is_older: keepers.iter().any(|(_, kept)| kept.is_older),
            keepers: keepers.iter().map(holder).collect(),
        }
    }

    fn holders_cell(&self, wide: bool) -> Cell {
        let by = self.keepers.iter().map(|holder| match holder.delivered {
            Some(delivered) if wide => format!("{} {}, {delivered} delivered", holder.node, holder.hints),
            _ => format!("{} {}", holder.node, holder.hints),
        });
        cell(by.collect::<Vec<_>>().join(", "))
    }
}

impl Item for HintRow {
    const KIND: &str = "hint";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("OWNER", |row| cell(&row.owner)),
        Column::new("STATUS", |row: &Self| cell(row.standing).good().warning_if(row.standing != "up")),
        Column::new("HINTS", |row| cell(row.hints)),
        Column::new("BYTES", |row| or_dash(row.bytes.map(format_bytes))),
        Column::new("OLDEST", |row| {
            let age = format_duration(row.oldest_ms);
            cell(if row.is_older { format!("over {age}") } else { age })
        }),
        Column::narrow("HELD BY", |row: &Self| row.holders_cell(false)),
        Column::wide("HELD BY", |row: &Self| row.holders_cell(true)),
    ];
}
