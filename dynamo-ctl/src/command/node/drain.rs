//! `node drain`: moves traffic away from a node before it is stopped.

use shared::wire::admin::{Admin, Done};
use shared::wire::cluster::{NodeView, Status};
use shared::wire::look::NodeStatus;

use crate::command::health::stop::{QuorumLoss, if_stopped};
use crate::members::{not_done_by, strange};
use crate::poll::Poller;
use crate::prelude::*;
use crate::survey::Survey;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Move traffic away from a node, so that it can be stopped without disruption.
///
/// The node keeps its data, still responds, and counts towards quorums, but clients and peers prefer other
/// nodes. It forwards requests, serves as a fallback only if no other node can, and delivers its hints. Its
/// readiness check fails, so load balancers stop sending it connections.
///
/// Exits 9 if stopping the node would leave a partition without a read or write quorum in any bucket. Other
/// draining nodes count as stopped. If a node is still catching up after a restart, this waits for it for up
/// to --timeout.
///
/// The command returns when the node is idle, or exits 8 if it is still busy after --timeout. Restarting the
/// node or running --undo ends the drain.
#[derive(Debug, Args)]
pub(super) struct NodeDrain {
    /// The node, by name or id.
    #[arg(value_name = "NODE")]
    node: Name,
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

impl Verb for NodeDrain {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node drain node-2",
        "dynamo-ctl node drain node-2 --timeout 5m",
        "dynamo-ctl node drain node-2 --undo",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.member(&self.node)?.clone();
        if !matches!(node.status, Status::Joining | Status::Active | Status::Leaving) {
            return Err(Problem::new(
                Exit::Refused,
                "not-a-member",
                format!("{} is not a member", node.name),
            )
            .into());
        }
        let status = members.observer().status(node.address).await;
        let mut status = status.map_err(|error| not_done_by(&node.name, error))?;
        let mut loss = self.check(app, &node, "nothing was changed").await?;
        if loss.is_none() {
            warn_of_others(app, &members, &node, self.undo);
        }
        if !self.dry_run {
            let change = Admin::Drain { drain: !self.undo };
            let answer = members.change_each(app, std::slice::from_ref(&node), &change).await?.pop();
            let Done::Begun = answer.unwrap_or_else(|| Err(strange()))? else { return Err(strange().into()) };
            status = if self.undo { status } else { self.wait(app, &members, &node, status).await };
            // Another node may have failed, or been drained by someone else, since the first check.
            loss = self.check(app, &node, "it stays drained until --undo").await?;
        }
        if let Some(loss) = &loss {
            app.output.note(&format!("if {} stops, {}", node.name, loss.effect));
        }
        let drained = Drained::new(self, &status);
        let is_finished = self.undo || self.dry_run || drained.is_over;
        let left = format!(
            "requests in flight: {}; {} to deliver",
            drained.coordinating,
            count(drained.hints, "hint")
        );
        app.output.fact(
            "drain",
            drained,
            self.lines(&node.name, &status, loss.is_none()),
            node.name.as_str(),
        )?;
        if is_finished {
            return Ok(Exit::Ok);
        }
        Err(Problem::new(Exit::NotFinished, "not-finished", format!("{} is not drained yet", node.name))
            .because(left)
            .try_this(format!(
                "run `dynamo-ctl node drain {}` again to keep waiting, or add --undo to cancel",
                node.name
            ))
            .into())
    }
}

impl NodeDrain {
    /// Fails if stopping the node would lose a quorum. With --force, returns the loss instead.
    async fn check(&self, app: &mut App, node: &NodeView, outcome: &str) -> Result<Option<QuorumLoss>, Stop> {
        if self.undo {
            return Ok(None);
        }
        let poller = Poller::new(CHECK_INTERVAL, Some(app.timeout()));
        let QuorumLoss { effect, causes, .. } = loop {
            let members = Members::find(app).await?;
            let survey = Survey::take(app, &members).await?;
            match if_stopped(&survey, node) {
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
        let error = format!("{} cannot be stopped without losing a quorum; {outcome}", node.name);
        Err(Problem::new(Exit::Refused, "refused", error).because(cause).try_this(advice).into())
    }

    async fn wait(&self, app: &mut App, members: &Members, node: &NodeView, first: NodeStatus) -> NodeStatus {
        let come_back = format!(
            "{} is still draining; cancel with `dynamo-ctl node drain {} --undo`",
            node.name, node.name
        );
        app.if_interrupted = Some(come_back);
        let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
        let mut last = first;
        loop {
            if let Ok(status) = members.observer().status(node.address).await {
                last = status;
            }
            if last.drain.is_some_and(|drain| drain.is_drained()) || !poller.again().await {
                break;
            }
        }
        app.if_interrupted = None;
        last
    }

    fn lines(&self, name: &Name, status: &NodeStatus, is_safe: bool) -> Vec<String> {
        let kept = status.store.hints;
        let stay = if kept == 0 {
            String::new()
        } else {
            format!("; it still holds {} for unreachable members", count(kept, "hint"))
        };
        vec![match (self.dry_run, self.undo, status.drain) {
            (true, true, _) => format!("would return {name} to service"),
            (true, false, _) => {
                format!("would drain {name}, which holds {}", count(kept, "hint"))
            }
            (false, true, _) => format!("{name} is back in service"),
            (false, false, Some(drain)) if drain.is_drained() => {
                let verdict = if is_safe { "it can be stopped" } else { "stopping it will cause an outage" };
                format!("{name} is drained: {verdict}{stay}")
            }
            (false, false, _) => format!("{name} is draining"),
        }]
    }
}

/// Two at a time leave some partitions to one owner that works.
fn warn_of_others(app: &mut App, members: &Members, node: &NodeView, is_undone: bool) {
    let is_spared = |other: &&NodeView| other.node != node.node && (other.is_draining || is_away(other));
    let others: Vec<&str> = members.members().filter(is_spared).map(|other| other.name.as_str()).collect();
    if !others.is_empty() && !is_undone {
        let others = others.join(", ");
        app.output.note(&format!("capacity is already reduced; draining or unreachable: {others}"));
    }
}

fn is_away(node: &NodeView) -> bool {
    use shared::wire::look::Liveness;
    matches!(node.liveness, Some(Liveness::Down | Liveness::Suspect))
}

/// What came of it, for programs.
#[derive(Debug, Serialize)]
struct Drained {
    dry_run: bool,
    node: String,
    /// Whether it leaves its work to others.
    draining: bool,
    /// Whether nothing is left to wait for.
    #[serde(rename = "drained")]
    is_over: bool,
    /// Requests that it still coordinates.
    coordinating: u64,
    /// Hints on their way to members that answer.
    hints: u64,
    /// Hints that it keeps in all.
    hints_kept: u64,
}

impl Drained {
    fn new(asked: &NodeDrain, status: &NodeStatus) -> Self {
        let drain = status.drain.filter(|_| !asked.undo || asked.dry_run);
        Self {
            dry_run: asked.dry_run,
            node: asked.node.to_string(),
            draining: drain.is_some(),
            is_over: drain.is_some_and(|drain| drain.is_drained()),
            coordinating: drain.map_or(0, |drain| drain.coordinating),
            hints: drain.map_or(0, |drain| drain.hints),
            hints_kept: status.store.hints,
        }
    }
}
