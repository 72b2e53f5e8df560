//! `node join`, `leave`, `replace`, `remove`, `weight` and `zone`: each stages a change of the ring, or runs it with `--wait`.

use std::collections::BTreeSet;

use dynamo_types::suggest::near;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::status::Liveness;

use crate::app::consent::{Confirm, announce};
use crate::members::freshness::require_current;
use crate::members::lookup;
use crate::operation::{WaitArgs, exit_of, follow, wait};
use crate::prelude::*;
use crate::schema::change::StagedForm;
use crate::staging::one_step::{Consent, OneStep};
use crate::staging::{plan_with, repeat, report, stage};

const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::NotFinished, Exit::OperationFailed]];

/// Add waiting nodes to the cluster.
///
/// A node is waiting once it runs with a certificate for this cluster, reachable `seeds` and an empty store;
/// see `node list`. Adding several nodes in one plan moves less data than adding them one by one.
///
/// Without --wait, this only stages the change for `plan commit`. It is safe to repeat: a node that has joined is left alone,
/// and --wait follows a join that is running.
#[derive(Debug, Args)]
pub(super) struct NodeJoin {
    /// The nodes, by name, id or address.
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<NodeRef>,
    /// Relative share of the ring for each node.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..), allow_negative_numbers = true)]
    weight: u32,
    /// Failure zone [default: from each node's configuration].
    #[arg(long, value_name = "ZONE")]
    zone: Option<Name>,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeJoin {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node join node-4 --wait",
        "dynamo-ctl node join node-4 node-5 node-6 --weight 2",
        "dynamo-ctl node join node-4 --dry-run",
        "dynamo-ctl node join node-4 && dynamo-ctl plan show && dynamo-ctl plan commit --wait",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape()
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let nodes = self.nodes.iter().map(|node| members.newcomer(node)).collect::<Result<_, _>>()?;
        let join = |node: &NodeView| Change::Join {
            node: lookup::newcomer(&members.view.nodes, node),
            weight: self.weight,
            zone: self.zone.clone(),
        };
        let changes = ensure_distinct(nodes)?.into_iter().map(|node| (join(node), node.clone())).collect();
        self.steps.take_remaining(app, members, changes).await
    }
}

/// Decommission live members.
///
/// The node streams its data to the new owners before it leaves, so no partition becomes under-replicated.
/// Its name can return with a new certificate and an empty store.
///
/// Without --wait, this only stages the change for `plan commit`. It is safe to repeat: a node that has left is left alone,
/// and --wait follows a leave that is running.
///
/// For a dead node, use `node replace` if you have a replacement, or `node remove` if not.
#[derive(Debug, Args)]
pub(super) struct NodeLeave {
    /// The nodes, by name, id or address.
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<NodeRef>,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeLeave {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node leave node-3 --wait",
        "dynamo-ctl node leave node-3 node-4",
        "dynamo-ctl node leave node-3 --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape()
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let nodes = self.nodes.iter().map(|node| members.member(node)).collect::<Result<_, _>>()?;
        let leave = |node: &NodeView| Change::Leave { node: node.name.clone() };
        let changes = ensure_distinct(nodes)?.into_iter().map(|node| (leave(node), node.clone())).collect();
        self.steps.take_remaining(app, members, changes).await
    }
}

/// Replace a dead member with a waiting node.
///
/// The new node inherits the dead node's partitions, weight and zone, and rebuilds the data from the other
/// replicas; nothing else moves. Until then those partitions are under-replicated (`plan show` gives the
/// minimum number of live replicas). Writes stored only on the dead node are lost, and it can never rejoin
/// under its name.
///
/// Without --wait, this only stages the change for `plan commit`.
///
/// If the node is only down, restart it instead. Use `node leave` to decommission a live node without losing
/// redundancy, or `node remove` if there is no replacement.
#[derive(Debug, Args)]
pub(super) struct NodeReplace {
    /// The dead member, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
    /// The waiting node that replaces it.
    #[arg(long, value_name = "NEW")]
    by: NodeRef,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeReplace {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node replace node-3 --by node-4",
        "dynamo-ctl node replace node-3 --by node-4 --confirm=node-3 --wait",
        "dynamo-ctl node replace node-3 --by node-4 --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape().or(Some("node remove"))
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let lost = members.member(&self.node)?;
        let newcomer = members.newcomer(&self.by)?;
        ensure_distinct(vec![lost, newcomer])?;
        let by = lookup::newcomer(&members.view.nodes, newcomer);
        let change = Change::Replace { node: lost.name.clone(), by };
        self.steps.declare_lost(app, members, change, &self.confirm).await
    }
}

/// Remove a permanently dead member.
///
/// Its partitions are rebuilt on other nodes from the surviving replicas. Until then they are
/// under-replicated (`plan show` gives the minimum number of live replicas). Writes stored only on the dead
/// node are lost, and it can never rejoin under its name.
///
/// Without --wait, this only stages the change for `plan commit`.
///
/// If the node is only down, restart it instead. Use `node leave` to decommission a live node without losing
/// redundancy. If you have a replacement, `node replace` moves less data.
#[derive(Debug, Args)]
pub(super) struct NodeRemove {
    /// The node, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeRemove {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node remove node-3",
        "dynamo-ctl node remove node-3 --confirm=node-3 --wait",
        "dynamo-ctl node remove node-3 --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape()
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let change = Change::Remove { node: members.member(&self.node)?.name.clone() };
        self.steps.declare_lost(app, members, change, &self.confirm).await
    }
}

/// Explains the risk of declaring a member lost, and asks for confirmation. Plans the change first, so that
/// an invalid one fails before the prompt.
async fn confirm_loss(
    app: &mut App,
    members: &Members,
    node: &Name,
    change: &Change,
    confirm: &Confirm,
) -> Result<(), Problem> {
    let has_sites = members.sites().await?.are_several();
    let is_lost =
        matches!(change, Change::Remove { .. }) && members.member(node)?.liveness == Some(Liveness::Down);
    let effect = match plan_with(members, PlanQuery::new(vec![change.clone()], None)).await {
        Ok(file) => format!(
            "until the rebuild completes, some partitions will have only {} of {}{}.",
            count(file.plan.live_replicas_least.into(), "live replica"),
            file.plan.n,
            if has_sites { " in its zone" } else { "" }
        ),
        // A site is removed node by node, and has no plan in between. Staging still refuses an invalid change.
        Err(problem) if has_sites && problem.exit == Exit::Refused && is_lost => {
            format!("this cannot be committed yet: {}", problem.why())
        }
        Err(problem) => return Err(problem),
    };
    announce(&mut app.output, &members.view.name, &format!("stage the removal of {node}"));
    app.output.eprint(&[report::loss(node), effect]);
    confirm.wait(&mut app.output, node).await
}

/// Change a member's weight.
///
/// A node of weight 2 holds twice as many replicas as one of weight 1, if the number of nodes and zones
/// allows it.
///
/// Without --wait, this only stages the change for `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeWeight {
    /// The node, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
    /// Relative share of the ring; at least 1.
    #[arg(value_name = "WEIGHT", value_parser = clap::value_parser!(u32).range(1..), allow_negative_numbers = true)]
    weight: u32,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeWeight {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node weight node-3 2",
        "dynamo-ctl node weight node-3 2 --wait",
        "dynamo-ctl node weight node-3 2 --dry-run -o json",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape()
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.member(&self.node)?.name.clone();
        let change = Change::Weight { node, weight: self.weight };
        self.steps.take(app, members, vec![change], Consent::Yes(self.steps.yes)).await
    }
}

/// Move a member to another failure zone.
///
/// Replicas of a partition go to different zones if there are enough zones. A zone without members needs
/// --new, which guards against typos.
///
/// Without --wait, this only stages the change for `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeZone {
    /// The node, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
    /// The zone.
    #[arg(value_name = "ZONE")]
    zone: Name,
    /// Allow a zone that has no members yet.
    #[arg(long)]
    new: bool,
    #[command(flatten)]
    steps: Steps,
}

impl Subcommand for NodeZone {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXITS: Exits = EXITS;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node zone node-3 rack-b",
        "dynamo-ctl node zone node-3 rack-c --new",
        "dynamo-ctl node zone node-3 rack-b --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.steps.shape()
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.member(&self.node)?.name.clone();
        if !self.new {
            check_zone_exists(&self.zone, &members.view)?;
        }
        let change = Change::Zone { node, zone: self.zone.clone(), is_new: self.new };
        self.steps.take(app, members, vec![change], Consent::Yes(self.steps.yes)).await
    }
}

/// Fails unless the zone has a current or staged member.
fn check_zone_exists(zone: &Name, view: &ClusterView) -> Result<(), Problem> {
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
        Some(near) => format!("did you mean {near}? Use --new to create a zone"),
        None => "use --new to create the zone".to_owned(),
    };
    let known: Vec<&Name> = known.into_iter().collect();
    Err(Problem::new(Exit::NotFound, "unknown-zone", format!("unknown zone `{zone}`"))
        .because(format!("existing zones: {}", join_truncated(&known, 10)))
        .with_hint(hint))
}

// How far a command takes its change.
#[derive(Debug, Args)]
struct Steps {
    /// Show the plan, ask, commit it and follow the operation.
    ///
    /// Exits 5 if another change is staged, and 9 if the plan is blocked. Nothing stays staged if the plan is refused
    /// or not confirmed. Ctrl-C only stops the waiting, and --timeout limits it.
    #[arg(long)]
    wait: bool,
    /// Do not ask for confirmation, except to declare a member lost.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    how: WaitArgs,
    /// Show the resulting plan, including changes already staged, without staging anything.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Steps {
    fn shape(&self) -> Option<&'static str> {
        (self.wait && !self.dry_run).then_some("op wait")
    }

    async fn take(
        &self,
        app: &mut App,
        mut members: Members,
        changes: Vec<Change>,
        consent: Consent<'_>,
    ) -> Result<Exit, Stop> {
        if !self.wait {
            return stage(app, &members, changes, self.dry_run).await;
        }
        let step = OneStep::plan(&mut members, PlanQuery::new(changes, None)).await?;
        if self.dry_run {
            report::print(&mut app.output, step.plan, Some("resulting plan:"))?;
            app.output.note("nothing was changed");
            return Ok(Exit::Ok);
        }
        step.run(app, members, consent, &self.how).await
    }

    /// Like [`Self::take`], but skips the changes that an earlier run has made.
    async fn take_remaining(
        &self,
        app: &mut App,
        mut members: Members,
        changes: Vec<(Change, NodeView)>,
    ) -> Result<Exit, Stop> {
        let (begun, remaining): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|(change, node)| repeat::has_begun(change, node));
        begun.iter().for_each(|(_, node)| app.output.note(&repeat::describe(node)));
        let mut remaining: Vec<_> = remaining.into_iter().map(|(change, _)| change).collect();
        if !self.wait {
            remaining.retain(|change| members.view.staged.iter().all(|staged| staged.change != *change));
        }
        let operations = begun.iter().filter_map(|(_, node)| repeat::operation_of(&members.view, node));
        let earlier =
            operations.min_by_key(|operation| operation.state.is_over()).map(|operation| operation.id);
        if self.wait
            && !self.dry_run
            && let Some(operation) = earlier
        {
            if remaining.is_empty() {
                return wait(app, members, operation, &self.how).await;
            }
            exit_of(&follow(app, members, operation, &self.how).await?.0)?;
            members = Members::find(app).await?;
        }
        if remaining.is_empty() && !self.dry_run {
            require_current(app)?;
            let lines = vec!["nothing more to stage".to_owned()];
            app.output.document(&Document::<_, StagedForm> {
                kind: "staged",
                head: (),
                lines,
                items: Vec::new(),
            })?;
            return Ok(Exit::Ok);
        }
        self.take(app, members, remaining, Consent::Yes(self.yes)).await
    }

    async fn declare_lost(
        &self,
        app: &mut App,
        members: Members,
        change: Change,
        confirm: &Confirm,
    ) -> Result<Exit, Stop> {
        let node = change.node().clone();
        if !self.wait && !self.dry_run {
            confirm_loss(app, &members, &node, &change, confirm).await?;
        }
        self.take(app, members, vec![change], Consent::Loss(&node, confirm)).await
    }
}

/// Fails if a node is listed twice.
fn ensure_distinct(nodes: Vec<&NodeView>) -> Result<Vec<&NodeView>, Problem> {
    let mut seen = BTreeSet::new();
    match nodes.iter().find(|node| !seen.insert(node.node)) {
        Some(twice) => Err(Problem::usage(format!("{} is listed twice", twice.name))),
        None => Ok(nodes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn an_empty_zone_is_rejected_as_a_typo() {
        let view = sample::view();
        assert_eq!(check_zone_exists(&"z1".parse().unwrap(), &view), Ok(()));
        let unknown = check_zone_exists(&"z11".parse().unwrap(), &view).unwrap_err();
        assert_eq!((unknown.exit.code(), unknown.code), (4, "unknown-zone"));
        assert!(unknown.hint.unwrap().starts_with("did you mean z1?"));
        assert!(check_zone_exists(&"z4".parse().unwrap(), &view).is_err(), "a node that waits makes no zone");
    }
}
