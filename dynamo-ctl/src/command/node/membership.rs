//! `node join`, `leave`, `replace`, `remove`, `weight` and `zone`: each stages a change of the ring for `plan commit`.

use std::collections::BTreeSet;

use dynamo_client::near::near;
use shared::wire::cluster::{ClusterView, NodeView, Status};
use shared::wire::plan::Change;

use crate::command::plan::staging::{of_these, stage};
use crate::consent::Confirm;
use crate::form::change::StagedForm;
use crate::lookup;
use crate::prelude::*;

/// Stage waiting nodes as new members.
///
/// A node waits when it runs with a certificate of this cluster, `seeds` that reach it, and an empty store; `node list`
/// shows who does. Several that join in one plan move less than one after the other. Nothing moves until `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeJoin {
    /// The nodes, by name or id.
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<Name>,
    /// Their share of the ring relative to the others'.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..), allow_negative_numbers = true)]
    weight: u32,
    /// Their failure zone [default: the one of each node's own configuration].
    #[arg(long, value_name = "ZONE")]
    zone: Option<Name>,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeJoin {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node join node-4",
        "dynamo-ctl node join node-4 node-5 node-6 --weight 2",
        "dynamo-ctl node join node-4 --dry-run",
        "dynamo-ctl node join node-4 && dynamo-ctl plan show && dynamo-ctl plan commit --wait",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let nodes = self.nodes.iter().map(|node| members.newcomer(node)).collect::<Result<_, _>>()?;
        let join = |node: &NodeView| Change::Join {
            node: lookup::newcomer(&members.view.nodes, node),
            weight: self.weight,
            zone: self.zone.clone(),
        };
        let changes = each_once(nodes)?.into_iter().map(join).collect();
        stage(app, &members, changes, self.dry.dry_run).await
    }
}

/// Stage the departure of live members.
///
/// The node hands over its data before it goes, so no replica is missing at any time. Its name and id are never used again.
/// Nothing moves until `plan commit`.
///
/// For a lost node, use `node replace` if a new node takes its place, and `node remove` if none does.
#[derive(Debug, Args)]
pub(super) struct NodeLeave {
    /// The nodes, by name or id.
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<Name>,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeLeave {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node leave node-3",
        "dynamo-ctl node leave node-3 node-4",
        "dynamo-ctl node leave node-3 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let nodes = self.nodes.iter().map(|node| members.member(node)).collect::<Result<_, _>>()?;
        let leave = |node: &NodeView| Change::Leave { node: node.name.clone() };
        let changes = each_once(nodes)?.into_iter().map(leave).collect();
        stage(app, &members, changes, self.dry.dry_run).await
    }
}

/// Stage a waiting node in the place of a member that is lost.
///
/// The new node takes over the lost one's partitions, weight and zone, and fills them from the other replicas; nothing
/// else moves. Until then those partitions have a replica less, and writes that only the lost node had are gone: see the
/// least live replicas in `plan show`. The lost node never comes back under its name. If it is only down, start it again
/// instead; if it is alive and to go, `node leave` loses no replica on the way; if nobody is to take its place,
/// `node remove`. Nothing moves until `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeReplace {
    /// The lost member.
    #[arg(value_name = "NODE")]
    node: Name,
    /// The waiting node.
    #[arg(long, value_name = "NEW")]
    by: Name,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeReplace {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node replace node-3 --by node-4",
        "dynamo-ctl node replace node-3 --by node-4 --confirm=node-3",
        "dynamo-ctl node replace node-3 --by node-4 --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        Some("node remove")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let (lost, newcomer) = (members.member(&self.node)?, members.newcomer(&self.by)?);
        each_once(vec![lost, newcomer])?;
        let by = lookup::newcomer(&members.view.nodes, newcomer);
        let change = Change::Replace { node: lost.name.clone(), by };
        if !self.dry.dry_run {
            consent_to_lose(app, &members, &lost.name, &change, &self.confirm).await?;
        }
        stage(app, &members, vec![change], self.dry.dry_run).await
    }
}

/// Stage the removal of a member that is lost for good.
///
/// What it held is made anew on the others, from the replicas that are left. Until that is done those partitions have a
/// replica less, and writes that only the lost node had are gone: see the least live replicas in `plan show`. The node
/// never comes back under its name. If it is only down, start it again instead; if it is alive and to go, `node leave`
/// loses no replica on the way; if a new node is to take its place, `node replace` moves least. Nothing moves until
/// `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeRemove {
    /// The node, by name or id.
    #[arg(value_name = "NODE")]
    node: Name,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeRemove {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node remove node-3",
        "dynamo-ctl node remove node-3 --confirm=node-3",
        "dynamo-ctl node remove node-3 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let name = members.member(&self.node)?.name.clone();
        let change = Change::Remove { node: name.clone() };
        if !self.dry.dry_run {
            consent_to_lose(app, &members, &name, &change, &self.confirm).await?;
        }
        stage(app, &members, vec![change], self.dry.dry_run).await
    }
}

/// Asks for consent to take a member for lost, with what is at risk. What the cluster would refuse is refused before.
async fn consent_to_lose(
    app: &mut App,
    members: &Members,
    node: &Name,
    change: &Change,
    confirm: &Confirm,
) -> Result<(), Problem> {
    let plan = of_these(members, vec![change.clone()]).await?.plan;
    app.output.tell(&[
        format!(
            "{node} would be taken for lost: what only it has would be gone for good, and it could never come back under this name."
        ),
        format!(
            "until its partitions were filled anew, some of them would have {} live, of {}.",
            count(plan.live_replicas_least.into(), "replica"),
            plan.n
        ),
    ]);
    confirm.wait(&mut app.output, node).await
}

/// Stage another weight for a member.
///
/// A node of weight 2 holds twice as many replicas as one of weight 1, as far as there are enough nodes and zones to put
/// the others on. Nothing moves until `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeWeight {
    /// The node, by name or id.
    #[arg(value_name = "NODE")]
    node: Name,
    /// Its share relative to the others'; at least 1.
    #[arg(value_name = "WEIGHT", value_parser = clap::value_parser!(u32).range(1..), allow_negative_numbers = true)]
    weight: u32,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeWeight {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl node weight node-3 2", "dynamo-ctl node weight node-3 2 --dry-run -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.member(&self.node)?.name.clone();
        let change = Change::Weight { node, weight: self.weight };
        stage(app, &members, vec![change], self.dry.dry_run).await
    }
}

/// Stage another failure zone for a member.
///
/// Replicas of a partition go to different zones if there are enough zones. A zone without members needs --new, which guards
/// against typing mistakes. Nothing moves until `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeZone {
    /// The node, by name or id.
    #[arg(value_name = "NODE")]
    node: Name,
    /// The zone.
    #[arg(value_name = "ZONE")]
    zone: Name,
    /// Allow a zone that has no members yet.
    #[arg(long)]
    new: bool,
    #[command(flatten)]
    dry: DryRun,
}

impl Verb for NodeZone {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node zone node-3 rack-b",
        "dynamo-ctl node zone node-3 rack-c --new",
        "dynamo-ctl node zone node-3 rack-b --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.member(&self.node)?.name.clone();
        if !self.new {
            is_known(&self.zone, &members.view)?;
        }
        let change = Change::Zone { node, zone: self.zone.clone(), is_new: self.new };
        stage(app, &members, vec![change], self.dry.dry_run).await
    }
}

/// Whether a member is in the zone, or is staged to be.
fn is_known(zone: &Name, view: &ClusterView) -> Result<(), Problem> {
    let members = view.nodes.iter().filter(|node| !matches!(node.status, Status::Waiting | Status::Left));
    let staged = view.staged.iter().filter_map(|staged| match &staged.change {
        Change::Zone { zone, .. } | Change::Join { zone: Some(zone), .. } => Some(zone),
        _ => None,
    });
    let known: BTreeSet<&Name> = members.map(|node| &node.zone).chain(staged).collect();
    if known.contains(zone) {
        return Ok(());
    }
    let near = near(zone.as_str(), known.iter().copied());
    let hint = match near.first() {
        Some(near) => format!("did you mean {near}? --new makes it a new one"),
        None => "--new makes it a new one".to_owned(),
    };
    let known: Vec<&Name> = known.into_iter().collect();
    Err(Problem::new(Exit::NotFound, "unknown-zone", format!("no member is in a zone `{zone}`"))
        .because(format!("there is {}", few(&known, 10)))
        .try_this(hint))
}

/// Whether a change is only looked at.
#[derive(Debug, Args)]
struct DryRun {
    /// Only show the plan that this would give, together with what is staged; stage nothing.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// Nodes, each of which must be named once.
fn each_once(nodes: Vec<&NodeView>) -> Result<Vec<&NodeView>, Problem> {
    let mut seen = BTreeSet::new();
    match nodes.iter().find(|node| !seen.insert(node.node)) {
        Some(twice) => Err(Problem::usage(format!("{} is named twice", twice.name))),
        None => Ok(nodes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::form::sample;

    #[test]
    fn a_zone_without_members_is_taken_for_mistyped() {
        let view = sample::view();
        assert_eq!(is_known(&"z1".parse().unwrap(), &view), Ok(()));
        let unknown = is_known(&"z11".parse().unwrap(), &view).unwrap_err();
        assert_eq!((unknown.exit.code(), unknown.code), (4, "unknown-zone"));
        assert!(unknown.hint.unwrap().starts_with("did you mean z1?"));
        assert!(is_known(&"z4".parse().unwrap(), &view).is_err(), "a node that waits makes no zone");
    }
}
