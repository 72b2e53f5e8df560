//! `node restart`: a rolling restart or upgrade.

use std::process::Stdio;
use std::time::Instant;

use dynamo_types::id::Boot;
use dynamo_types::shell::quoted;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::status::Liveness;

use super::drain::{check_may_stop, drain, start_failure};
use crate::app::consent::announce;
use crate::cluster::readiness::readiness;
use crate::cluster::survey::STATUS_TIMEOUT;
use crate::poll::Poller;
use crate::prelude::*;

const STEP_TIMEOUT: Duration = Duration::from_mins(10);

/// A node stops within 35 seconds. One that runs on for longer was not told to.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Restart or upgrade the nodes one at a time.
///
/// For each node, this checks that it would start with its current files and that the others have every quorum, drains it, runs
/// --command, and waits until the node has restarted and caught up. It stops at the first failure, and prints how to continue.
/// A member that is down must be named, and the command then runs for it first.
///
/// The command runs on this machine with `sh -c`, and its output goes to standard error. It gets the node in the variables
/// NODE_NAME, NODE_HOST (its IP address), NODE_ADDRESS (with the port) and NODE_ZONE, so put it in single quotes.
///
/// --timeout limits each step, by default to 10 minutes.
#[derive(Debug, Args)]
pub(super) struct NodeRestart {
    /// The nodes, in this order [default: all members].
    #[arg(value_name = "NODE")]
    nodes: Vec<NodeRef>,
    /// The shell command that restarts one node.
    #[arg(long, value_name = "COMMAND", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    command: String,
    /// Only check the nodes, and list them.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct RestartedNode {
    node: Name,
    /// `restarted` or `would restart`.
    result: &'static str,
    /// The release that the node runs now.
    release: String,
    took_ms: u64,
}

impl Item for RestartedNode {
    const KIND: &str = "restarted-node";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("RESULT", |row| cell(row.result)),
        Column::new("RELEASE", |row| cell(&row.release)),
        Column::new("DURATION", |row| cell(format_duration(row.took_ms))),
    ];
}

impl Subcommand for NodeRestart {
    const EFFECT: Effect = Effect::changes::<RestartedNode>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::NotFinished]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node restart --command ./restart-node.sh",
        r#"dynamo-ctl node restart --command 'ssh "root@$NODE_HOST" systemctl restart dynamo-node'"#,
        r#"dynamo-ctl node restart node-2 node-3 --command 'kubectl delete pod "$NODE_NAME"' --dry-run"#,
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let limit = app.take_timeout().unwrap_or(STEP_TIMEOUT);
        let mut members = Members::find(app).await?;
        let selected = self.selected(&members)?;
        let down = down_members(app, &mut members).await?;
        let up: Vec<NodeView> = selected.iter().filter(|node| !contains(&down, node)).cloned().collect();
        let nodes = [&*down, &up].concat();
        if let Some(unnamed) = down.iter().find(|node| self.nodes.is_empty() || !contains(&selected, node)) {
            return Err(Problem::refused("nothing was restarted")
                .because(format!("{} does not respond", unnamed.name))
                .with_hint(format!("to start it first, name it: {}", self.command_for(&nodes)))
                .into());
        }
        if !self.dry_run {
            app.check_may_change()?;
            let names: Vec<_> = nodes.iter().map(|node| &node.name).collect();
            announce(&mut app.output, &members.view.name, &format!("restart {}", join_truncated(&names, 20)));
        }
        let mut rows = Vec::new();
        self.restart_all(app, &nodes, &down, limit, &mut rows).await.map_err(|stop| {
            let Stop::Problem(problem) = stop else { return stop };
            let resume = self.command_for(nodes.get(rows.len()..).unwrap_or_default());
            let problem =
                problem.with_hint(format!("see `dynamo-ctl doctor`, fix the cause, then run {resume}"));
            if rows.is_empty() || self.dry_run { problem } else { problem.after_change() }.into()
        })?;
        app.if_interrupted = None;
        app.output.list("restarted-nodes", (), rows)?;
        Ok(Exit::Ok)
    }
}

impl NodeRestart {
    fn selected(&self, members: &Members) -> Result<Vec<NodeView>, Problem> {
        if let Some(operation) = members.view.operations.iter().find(|operation| !operation.state.is_over()) {
            let error = format!("operation {} is changing the ring; nothing was restarted", operation.id);
            return Err(Problem::refused(error).with_hint("wait for it with `dynamo-ctl op wait`"));
        }
        if self.nodes.is_empty() {
            return Ok(members.members().cloned().collect());
        }
        self.nodes.iter().map(|name| members.member(name).cloned()).collect()
    }

    /// This command line for other nodes.
    fn command_for(&self, nodes: &[NodeView]) -> String {
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        format!("`dynamo-ctl node restart {} --command {}`", names.join(" "), quoted(&self.command))
    }

    /// Adds a row for each node that is done. `nodes` begins with those that are `down`.
    async fn restart_all(
        &self,
        app: &mut App,
        nodes: &[NodeView],
        down: &[NodeView],
        limit: Duration,
        rows: &mut Vec<RestartedNode>,
    ) -> Result<(), Stop> {
        let mut started = Instant::now();
        // They start together, since none is healthy until it sees all members.
        if !self.dry_run {
            for node in down {
                app.output.eprint(&[format!(
                    "starting {}, which is down; its last address was {}",
                    node.name, node.address
                )]);
                self.run_command(node, limit).await?;
            }
        }
        for node in nodes {
            let rest = nodes.get(rows.len()..).unwrap_or_default();
            let status = match (contains(down, node), self.dry_run) {
                (true, true) => NodeReport::default(),
                (true, false) => await_restart(app, node, None, limit).await?,
                (false, true) => check(app, node, rest, down, limit).await?.1,
                (false, false) => self.restart(app, node, rest, limit).await?,
            };
            rows.push(RestartedNode {
                node: node.name.clone(),
                result: if self.dry_run { "would restart" } else { "restarted" },
                release: status.whoami.program,
                took_ms: in_ms(std::mem::replace(&mut started, Instant::now()).elapsed()),
            });
        }
        Ok(())
    }

    /// Restarts the first node of `rest`, and returns its status afterwards.
    async fn restart(
        &self,
        app: &mut App,
        node: &NodeView,
        rest: &[NodeView],
        limit: Duration,
    ) -> Result<NodeReport, Stop> {
        let (members, before) = check(app, node, rest, &[], limit).await?;
        let resume = self.command_for(rest);
        let name = &node.name;
        app.output.eprint(&[format!("restarting {name}")]);
        let stopped = async {
            if !drain(app, &members, node, limit).await? {
                return Err(Problem::new(
                    Exit::NotFinished,
                    "restart-failed",
                    format!("{name} did not finish draining, so it was not restarted"),
                )
                .into());
            }
            app.if_interrupted =
                Some(format!("{name} may be drained or down; check `dynamo-ctl status`, then run {resume}"));
            check_may_stop(app, node, limit).await?;
            self.run_command(node, limit).await?;
            Ok(await_restart(app, node, Some(before.whoami.boot), limit).await?)
        };
        let result: Result<NodeReport, Stop> = stopped.await;
        if result.is_err() {
            // It fails if the node is down, and a restart ends the drain anyway.
            _ = members.command_each(app, std::slice::from_ref(node), &Command::Drain { drain: false }).await;
        }
        result
    }

    async fn run_command(&self, node: &NodeView, limit: Duration) -> Result<(), Problem> {
        let mut command = tokio::process::Command::new("sh");
        command
            .args(["-c", &self.command])
            .stdin(Stdio::null())
            .stdout(std::io::stderr())
            .kill_on_drop(true)
            .envs([
                ("NODE_NAME", node.name.to_string()),
                ("NODE_HOST", node.address.ip().to_string()),
                ("NODE_ADDRESS", node.address.to_string()),
                ("NODE_ZONE", node.zone.to_string()),
            ]);
        let (exit, cause) = match tokio::time::timeout(limit, command.status()).await {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(Ok(status)) => (Exit::Other, status.to_string()),
            Ok(Err(error)) => (Exit::Other, format!("cannot run sh: {error}")),
            Err(_) => {
                (Exit::NotFinished, format!("it was still running after {}", format_duration(in_ms(limit))))
            }
        };
        Err(Problem::new(exit, "restart-failed", format!("the restart command failed for {}", node.name))
            .because(cause)
            .after_change())
    }
}

fn contains(nodes: &[NodeView], node: &NodeView) -> bool {
    nodes.iter().any(|listed| listed.node == node.node)
}

/// The members that respond neither to this machine nor to their peers. One that only this machine cannot reach may be serving.
async fn down_members(app: &App, members: &mut Members) -> Result<Vec<NodeView>, Problem> {
    let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
    loop {
        let statuses = members.statuses_of(STATUS_TIMEOUT, |_| true).await;
        let silent = members.members().zip(statuses).filter(|(_, (_, status))| status.is_err());
        let (down, unsure): (Vec<_>, Vec<_>) =
            silent.map(|(node, _)| node.clone()).partition(|node| node.liveness == Some(Liveness::Down));
        if unsure.is_empty() || !poller.again().await {
            return Ok(down);
        }
        members.refresh().await?;
    }
}

/// Fails unless `node` may stop, and all of `rest` would start again. Returns its status.
///
/// A dry run passes the nodes that a real run would have started by now as `down`.
async fn check(
    app: &mut App,
    node: &NodeView,
    rest: &[NodeView],
    down: &[NodeView],
    limit: Duration,
) -> Result<(Members, NodeReport), Stop> {
    let members = Members::find(app).await?;
    let refused = |cause: String| Problem::refused(format!("{} was not restarted", node.name)).because(cause);
    let statuses = members.statuses_of(app.timeout(), |_| true).await;
    let mut own = None;
    for (member, (_, status)) in members.members().zip(statuses).filter(|(member, _)| !contains(down, member))
    {
        let status = status.map_err(|_| refused(format!("{} does not respond", member.name)))?;
        let unchecked =
            |error| refused(format!("cannot check that {} would start again: {error}", member.name));
        if contains(rest, member)
            && let Some(error) = start_failure(&members, member).await.map_err(unchecked)?
        {
            return Err(refused(format!("{} would not start again: {error}", member.name)).into());
        }
        own = own.or((member.node == node.node).then_some(status));
    }
    let own = own.ok_or_else(|| refused("it is not a member".to_owned()))?;
    if down.is_empty() {
        check_may_stop(app, node, limit).await?;
    }
    Ok((members, own))
}

/// Waits until the node is healthy in another incarnation than `boot`.
async fn await_restart(
    app: &mut App,
    node: &NodeView,
    boot: Option<Boot>,
    limit: Duration,
) -> Result<NodeReport, Problem> {
    let poller = Poller::new(POLL_INTERVAL, Some(limit));
    let stopping = Poller::new(POLL_INTERVAL, Some(STOP_TIMEOUT));
    loop {
        // A container may return at another address, so the members are found anew.
        let state = match Members::find_within(app, STATUS_TIMEOUT).await {
            Ok(members) => readiness(&members, node.node).await,
            Err(_) => Err("no member responds".to_owned()),
        };
        let (cause, is_hopeless) = match state {
            Ok(status) if Some(status.whoami.boot) != boot => return Ok(status),
            Ok(_) => ("the same process is still running".to_owned(), stopping.is_over()),
            Err(cause) => (cause, false),
        };
        if is_hopeless || !poller.again().await {
            let error = format!("{} has not restarted and become healthy", node.name);
            return Err(Problem::new(Exit::NotFinished, "restart-failed", error)
                .because(cause)
                .after_change());
        }
    }
}
