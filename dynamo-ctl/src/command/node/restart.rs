//! `node restart`: a rolling restart or upgrade.

use std::process::Stdio;
use std::time::Instant;

use shared::id::Boot;
use shared::wire::node::NodeReport;
use shared::wire::status::Liveness;

use super::drain::{check_may_stop, drain, start_failure};
use crate::poll::Poller;
use crate::prelude::*;
use crate::survey::STATUS_TIMEOUT;

const STEP_TIMEOUT: Duration = Duration::from_mins(10);

/// A node stops within 35 seconds. One that runs on for longer was not told to.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Restart or upgrade the nodes one at a time.
///
/// For each node, this checks that the others have every quorum, drains it, runs --command, and waits until the node has restarted
/// and caught up. It stops at the first failure, and prints how to continue. All members must be up.
///
/// The command runs on this machine with `sh -c`, and its output goes to standard error. It gets the node in the variables
/// NODE_NAME, NODE_HOST (its IP address), NODE_ADDRESS (with the port) and NODE_ZONE, so put it in single quotes.
///
/// --timeout limits each step, by default to 10 minutes.
#[derive(Debug, Args)]
pub(super) struct NodeRestart {
    /// The nodes, in this order [default: all members].
    #[arg(value_name = "NODE")]
    nodes: Vec<Name>,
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
        let members = Members::find(app).await?;
        let nodes = self.selected(&members)?;
        let mut rows = Vec::new();
        for (done, node) in nodes.iter().enumerate() {
            let (started, rest) =
                (Instant::now(), nodes.iter().skip(done).map(|node| node.name.as_str()).collect::<Vec<_>>());
            let resume = format!(
                "`dynamo-ctl{} node restart {} --command ...`",
                app.cluster_options(),
                rest.join(" ")
            );
            let status = self.restart(app, node, &nodes, limit, &resume).await.map_err(|stop| {
                let Stop::Problem(problem) = stop else { return stop };
                let problem =
                    problem.with_hint(format!("see `dynamo-ctl doctor`, fix the cause, then run {resume}"));
                if done > 0 && !self.dry_run { problem.after_change() } else { problem }.into()
            })?;
            let result = if self.dry_run { "would restart" } else { "restarted" };
            rows.push(RestartedNode {
                node: node.name.clone(),
                result,
                release: status.whoami.program,
                took_ms: in_ms(started.elapsed()),
            });
        }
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
            return members.selected(None);
        }
        self.nodes.iter().map(|name| members.member(name).cloned()).collect()
    }

    /// Returns the node's status afterwards.
    async fn restart(
        &self,
        app: &mut App,
        node: &NodeView,
        all: &[NodeView],
        limit: Duration,
        resume: &str,
    ) -> Result<NodeReport, Stop> {
        let members = Members::find(app).await?;
        let before = check_members(app, &members, node, all).await?;
        check_may_stop(app, node, limit).await?;
        if self.dry_run {
            return Ok(before);
        }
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
            Ok(await_restart(app, node, before.whoami.boot, limit).await?)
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

/// Fails if a member is down, or if one of `all` knows that it would not start again. Returns the status of `node`.
async fn check_members(
    app: &App,
    members: &Members,
    node: &NodeView,
    all: &[NodeView],
) -> Result<NodeReport, Problem> {
    let refused = |cause: String| Problem::refused(format!("{} was not restarted", node.name)).because(cause);
    let (statuses, mut own) = (members.statuses_of(app.timeout(), |_| true).await, None);
    for (member, (_, status)) in members.members().zip(statuses) {
        let status = status.map_err(|_| refused(format!("{} does not respond", member.name)))?;
        if let Some(error) =
            start_failure(&status).filter(|_| all.iter().any(|listed| listed.node == member.node))
        {
            return Err(refused(format!("{} would not start again: {error}", member.name)));
        }
        own = own.or((member.node == node.node).then_some(status));
    }
    own.ok_or_else(|| refused("it is not a member".to_owned()))
}

async fn await_restart(
    app: &mut App,
    node: &NodeView,
    boot: Boot,
    limit: Duration,
) -> Result<NodeReport, Problem> {
    let (poller, stopping) =
        (Poller::new(POLL_INTERVAL, Some(limit)), Poller::new(POLL_INTERVAL, Some(STOP_TIMEOUT)));
    loop {
        // A container may return at another address, so the members are found anew.
        let state = match Members::find_within(app, STATUS_TIMEOUT).await {
            Ok(members) => readiness(&members, node.node).await,
            Err(_) => Err("no member responds".to_owned()),
        };
        let (cause, is_hopeless) = match state {
            Ok(status) if status.whoami.boot != boot => return Ok(status),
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

/// A member's status if it has caught up and is in contact with all others, or else what it lacks.
pub(in crate::command) async fn readiness(members: &Members, node: NodeId) -> Result<NodeReport, String> {
    let statuses: Vec<NodeReport> = members
        .statuses_of(STATUS_TIMEOUT, |_| true)
        .await
        .into_iter()
        .filter_map(|(_, status)| status.ok())
        .collect();
    let own = statuses.iter().find(|status| status.whoami.node == node).ok_or("it does not respond")?;
    let is_cut = |status: &&NodeReport| {
        status
            .peers
            .iter()
            .any(|peer| peer.liveness != Liveness::Up && (peer.node == node || status.whoami.node == node))
    };
    if let Some(status) = statuses.iter().find(is_cut) {
        return Err(format!("{} does not see all members", status.whoami.name));
    }
    if let Some(reason) = &own.store.refuses_writes {
        return Err(format!("it rejects writes: {reason}"));
    }
    if own.partitions_compared < own.partitions_owned || !own.lacking.is_empty() {
        return Err(format!(
            "{} of its {} partitions have caught up",
            own.partitions_compared, own.partitions_owned
        ));
    }
    Ok(own.clone())
}
