//! `node drain`: moves traffic away from a node or a zone before it is stopped.

use std::fmt;

use dynamo_client::ClientError;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::checkup::StartCheck;
use futures_util::future::join_all;

use crate::app::consent::announce;
use crate::cluster::health::stop::{QuorumLoss, if_stopped};
use crate::cluster::survey::{STATUS_TIMEOUT, Survey};
use crate::members::lookup;
use crate::poll::Poller;
use crate::prelude::*;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const NODES_SHOWN: usize = 5;

/// Move traffic away from a node or a zone, so that it can be stopped without disruption.
///
/// The node keeps its data, still responds, and counts towards quorums, but clients and peers prefer other
/// nodes. It forwards requests, serves as a fallback only if no other node can, and delivers its hints. Its
/// readiness check fails, so load balancers stop sending it connections.
///
/// Exits 9 if stopping the node would leave a partition without a read or write quorum in any bucket. Other
/// draining nodes count as stopped. If a node is still catching up after a restart, this waits for it for up
/// to --timeout.
///
/// A zone is drained as a whole, and the check assumes that all its nodes stop at once. It also requires the
/// majorities for conditional writes and metadata changes. Nodes that do not respond are skipped.
///
/// The command returns when the node is idle, or exits 8 if it is still busy after --timeout. Restarting the
/// node or running --undo ends the drain.
#[derive(Debug, Args)]
pub(super) struct NodeDrain {
    /// The node, by name, id or address, or a zone.
    #[arg(value_name = "NODE", required_unless_present = "zone")]
    node: Option<NodeRef>,
    /// The zone, even if a node has the same name.
    #[arg(long, value_name = "ZONE", conflicts_with = "node")]
    zone: Option<Name>,
    /// End the drain.
    #[arg(long)]
    undo: bool,
    /// Drain even if stopping the node would lose a quorum.
    #[arg(long, conflicts_with = "undo")]
    force: bool,
    /// Only check the quorums and show what would happen.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for NodeDrain {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::NotFinished]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node drain node-2",
        "dynamo-ctl node drain node-2 --timeout 5m",
        "dynamo-ctl node drain node-2 --undo",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let target = self.target(&members)?;
        let (nodes, mut statuses) = responding(app, &members, &target).await?;
        if !self.undo {
            for (node, status) in nodes.iter().zip(&statuses) {
                if let Ok(Some(error)) = start_failure(&members, node).await {
                    app.output.note(&format!("{} would not start again: {error}", status.whoami.name));
                }
            }
        }
        let mut loss = self.check(app, &target, "nothing was changed", app.timeout()).await?;
        if loss.is_none() && !self.undo {
            warn_of_others(app, &members, &target);
        }
        if !self.dry_run {
            if !self.undo {
                announce(&mut app.output, &members.view.name, &format!("drain {target}"));
            }
            for answer in members.command_each(app, &nodes, &Command::Drain { drain: !self.undo }).await? {
                let Done::Begun = answer.map_err(|problem| target.partly_done(problem))? else {
                    return Err(unexpected_response().into());
                };
            }
            if !self.undo {
                wait(app, &members, &target, &nodes, &mut statuses, app.timeout()).await;
            }
            // Another node may have failed, or been drained by someone else, since the first check.
            loss = self.check(app, &target, "it stays drained until --undo", app.timeout()).await?;
        }
        if let Some(loss) = &loss {
            app.output.note(&format!("if {target} stops, {}", loss.effect));
        }
        let drained = Drained::new(self, &target, &statuses);
        let is_finished = self.undo || self.dry_run || drained.is_over;
        let left = format!(
            "requests in flight: {}; {} to deliver",
            drained.coordinating,
            count(drained.hints, "hint")
        );
        let line = self.line(&target, &drained, loss.is_none());
        let names = drained.nodes.join("\n");
        app.output.summary("drain", drained, vec![line], &names)?;
        if is_finished {
            return Ok(Exit::Ok);
        }
        Err(Problem::new(Exit::NotFinished, "not-finished", format!("{target} is not drained yet"))
            .because(left)
            .with_hint(format!("run `{}` again to keep waiting, or add --undo to cancel", target.command()))
            .into())
    }
}

/// Fails if stopping the node would lose a quorum, once the others have had `limit` to catch up.
pub(super) async fn check_may_stop(app: &mut App, node: &NodeView, limit: Duration) -> Result<(), Stop> {
    let drain = NodeDrain { node: None, zone: None, undo: false, force: false, dry_run: false };
    drain.check(app, &Target::of(node), "it was not restarted", limit).await.map(drop)
}

/// Drains a node, and returns whether it became idle within `limit`.
pub(super) async fn drain(
    app: &mut App,
    members: &Members,
    node: &NodeView,
    limit: Duration,
) -> Result<bool, Stop> {
    let nodes = std::slice::from_ref(node);
    let mut statuses = [NodeReport::default()];
    for answer in members.command_each(app, nodes, &Command::Drain { drain: true }).await? {
        answer?;
    }
    wait(app, members, &Target::of(node), nodes, &mut statuses, limit).await;
    Ok(statuses.iter().all(is_drained))
}

/// A node, or all members of a zone.
struct Target {
    name: Name,
    is_zone: bool,
    nodes: Vec<NodeView>,
}

impl Target {
    fn of(node: &NodeView) -> Self {
        Self { name: node.name.clone(), is_zone: false, nodes: vec![node.clone()] }
    }

    fn command(&self) -> String {
        format!("dynamo-ctl node drain {}{}", if self.is_zone { "--zone " } else { "" }, self.name)
    }

    fn partly_done(&self, problem: Problem) -> Problem {
        if !self.is_zone {
            return problem;
        }
        problem.with_hint(format!(
            "the other nodes of {self} may have changed; repeat the command, or run `{} --undo`",
            self.command()
        ))
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_zone { "zone " } else { "" }, self.name)
    }
}

impl NodeDrain {
    fn target(&self, members: &Members) -> Result<Target, Problem> {
        let all = &members.view.nodes;
        let zone = self.zone.as_ref().or_else(|| lookup::as_zone(all, self.node.as_ref()?));
        let nodes = match zone {
            Some(zone) => lookup::zone(all, zone)?,
            None => lookup::node_or_zone(all, self.node.as_ref().ok_or_else(unexpected_response)?)?,
        };
        let is_zone = zone.is_some();
        let name = zone.or(nodes.first().map(|node| &node.name)).ok_or_else(unexpected_response)?.clone();
        if nodes.iter().any(|node| !matches!(node.status, Status::Joining | Status::Active | Status::Leaving))
        {
            return Err(Problem::new(Exit::Refused, "not-a-member", format!("{name} is not a member")));
        }
        Ok(Target { name, is_zone, nodes: nodes.into_iter().cloned().collect() })
    }

    /// Fails if stopping the target would lose a quorum. With --force, returns the loss instead.
    async fn check(
        &self,
        app: &mut App,
        target: &Target,
        outcome: &str,
        limit: Duration,
    ) -> Result<Option<QuorumLoss>, Stop> {
        if self.undo {
            return Ok(None);
        }
        let stopping: Vec<NodeId> = target.nodes.iter().map(|node| node.node).collect();
        let poller = Poller::new(CHECK_INTERVAL, Some(limit));
        let QuorumLoss { effect, causes, .. } = loop {
            let members = Members::find(app).await?;
            let survey = Survey::take(app, &members).await?;
            match if_stopped(&survey, &stopping, target.is_zone) {
                Some(loss) if !self.force => {
                    if !loss.is_transient || !poller.again().await {
                        break loss;
                    }
                }
                accepted => return Ok(accepted),
            }
        };
        let (cause, advice) = if causes.is_empty() {
            (effect, "--force accepts the outage")
        } else {
            (
                format!("{effect}: {}", causes.join(", ")),
                "return those nodes to service first (see `dynamo-ctl doctor`); --force accepts the outage",
            )
        };
        let error = format!("{target} cannot be stopped without losing a quorum; {outcome}");
        Err(Problem::refused(error).because(cause).with_hint(advice).into())
    }

    fn line(&self, target: &Target, drained: &Drained, is_safe: bool) -> String {
        let kept = count(drained.hints_kept, "hint");
        let name = if target.is_zone {
            format!("{target} ({})", join_truncated(&drained.nodes, NODES_SHOWN))
        } else {
            target.to_string()
        };
        match (self.dry_run, self.undo) {
            (true, true) => format!("would return {name} to service"),
            (true, false) => format!("would drain {name}, which holds {kept}"),
            (false, true) => format!("{name} is back in service"),
            (false, false) if drained.is_over => {
                let verdict = if is_safe { "it can be stopped" } else { "stopping it will cause an outage" };
                let stay = match drained.hints_kept {
                    0 => String::new(),
                    _ => format!("; it still holds {kept} for unreachable members"),
                };
                format!("{name} is drained: {verdict}{stay}")
            }
            (false, false) => format!("{name} is draining"),
        }
    }
}

/// The target's nodes that respond, with their statuses. Fails if none does.
async fn responding(
    app: &mut App,
    members: &Members,
    target: &Target,
) -> Result<(Vec<NodeView>, Vec<NodeReport>), Problem> {
    let ask = |node: &NodeView| {
        let observer = members.observer().clone();
        let address = node.address;
        // A zone's nodes that are known to be down must not cost the whole timeout.
        let observer = if target.is_zone && is_unreachable(node) {
            observer.with_timeout(STATUS_TIMEOUT)
        } else {
            observer
        };
        async move { observer.fetch::<NodeReport>(address, &Query::Status).await }
    };
    let mut up = Vec::new();
    let mut silent = Vec::new();
    for (node, answer) in target.nodes.iter().zip(join_all(target.nodes.iter().map(ask)).await) {
        match answer {
            Ok(status) => up.push((node.clone(), status)),
            Err(error) => silent.push((&node.name, error)),
        }
    }
    if up.is_empty() {
        return Err(silent.pop().map_or_else(unexpected_response, |(_, error)| node_error(target, error)));
    }
    silent.iter().for_each(|(name, _)| app.output.note(&format!("skipping {name}, which does not respond")));
    Ok(up.into_iter().unzip())
}

/// Updates `statuses` until all nodes are drained, or the timeout.
async fn wait(
    app: &mut App,
    members: &Members,
    target: &Target,
    nodes: &[NodeView],
    statuses: &mut [NodeReport],
    limit: Duration,
) {
    app.if_interrupted =
        Some(format!("{target} is still draining; cancel with `{} --undo`", target.command()));
    let addresses: Vec<_> = nodes.iter().map(|node| node.address).collect();
    let poller = Poller::new(POLL_INTERVAL, Some(limit));
    loop {
        let answers = members.observer().fetch_all(&addresses, &Query::Status).await;
        for (last, (_, answer)) in statuses.iter_mut().zip(answers) {
            if let Ok(status) = answer {
                *last = status;
            }
        }
        if statuses.iter().all(is_drained) || !poller.again().await {
            break;
        }
    }
    app.if_interrupted = None;
}

/// Why the node could not start with the files that it has now.
pub(super) async fn start_failure(members: &Members, node: &NodeView) -> Result<Option<String>, ClientError> {
    let StartCheck { error, hint, .. } = members.observer().fetch(node.address, &Query::StartCheck).await?;
    Ok(error.into_iter().chain(hint).reduce(|error, hint| format!("{error}; {hint}")))
}

fn is_drained(status: &NodeReport) -> bool {
    status.drain.is_some_and(|drain| drain.is_drained())
}

/// Warns if other members are draining or unreachable, since some partitions may then be left with one
/// working owner.
fn warn_of_others(app: &mut App, members: &Members, target: &Target) {
    let is_out_of_service = |other: &&NodeView| {
        target.nodes.iter().all(|node| node.node != other.node)
            && (other.is_draining || is_unreachable(other))
    };
    let others: Vec<&str> =
        members.members().filter(is_out_of_service).map(|other| other.name.as_str()).collect();
    if !others.is_empty() {
        let others = others.join(", ");
        app.output.note(&format!("capacity is already reduced; draining or unreachable: {others}"));
    }
}

fn is_unreachable(node: &NodeView) -> bool {
    use dynamo_types::wire::status::Liveness;
    matches!(node.liveness, Some(Liveness::Down | Liveness::Suspect))
}

/// Machine-readable result of `node drain`.
#[derive(Debug, Serialize)]
struct Drained {
    dry_run: bool,
    /// The node or zone, as given on the command line.
    node: String,
    /// Null for a single node.
    zone: Option<String>,
    /// The nodes that the other fields aggregate.
    nodes: Vec<String>,
    /// Whether any of the nodes is in drain mode.
    draining: bool,
    /// Whether the drain is complete.
    #[serde(rename = "drained")]
    is_over: bool,
    /// Requests that the nodes still coordinate.
    coordinating: u64,
    /// Hints still to be delivered to reachable members.
    hints: u64,
    /// All hints held, including those for unreachable members.
    hints_kept: u64,
}

impl Drained {
    fn new(asked: &NodeDrain, target: &Target, statuses: &[NodeReport]) -> Self {
        let is_undone = asked.undo && !asked.dry_run;
        let draining: &[_] = if is_undone { &[] } else { statuses };
        let drains = || draining.iter().filter_map(|status| status.drain);
        Self {
            dry_run: asked.dry_run,
            node: asked.node.as_ref().and_then(NodeRef::name).unwrap_or(&target.name).to_string(),
            zone: target.is_zone.then(|| target.name.to_string()),
            nodes: statuses.iter().map(|status| status.whoami.name.to_string()).collect(),
            draining: drains().next().is_some(),
            is_over: !is_undone && statuses.iter().all(is_drained),
            coordinating: drains().map(|drain| drain.coordinating).sum(),
            hints: drains().map(|drain| drain.hints).sum(),
            hints_kept: statuses.iter().map(|status| status.store.hints).sum(),
        }
    }
}
