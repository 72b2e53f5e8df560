//! Previews and runs the ring changes of `apply` as one plan.

use dynamo_types::id::PlanId;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use crate::operation::{WaitArgs, exit_of, follow};
use crate::poll::Poller;
use crate::prelude::*;
use crate::schema::plan::PlanForm;
use crate::staging::is_staged;
use crate::staging::report;
use crate::staging::{plan_with, staged};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct RingChange {
    /// `None` if an interrupted run has staged them.
    unstaged: Option<PlanQuery>,
    pub(super) plan: PlanForm,
}

impl RingChange {
    /// Fails if the plan is blocked. A node that has just started gets until the timeout to be seen.
    pub(super) async fn preview(
        app: &App,
        members: &mut Members,
        changes: &PlanQuery,
    ) -> Result<Self, Problem> {
        let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
        let mut changes = changes.clone();
        let assumes_local_quorums = std::mem::take(&mut changes.assumes_local_quorums);
        loop {
            let problem = if let Some(name) = absent_newcomer(&members.view, &changes) {
                absent(&members.view, name)
            } else {
                let is_resumed = is_staged(&staged(&members.view, &members.replication().await?), &changes)?;
                let unstaged = if is_resumed { None } else { Some(changes.clone()) };
                let mut query = unstaged.clone().unwrap_or_default();
                query.assumes_local_quorums = assumes_local_quorums;
                let plan = plan_with(members, query).await?.plan;
                match report::blocked(&plan, false) {
                    None => {
                        members.check_are_lost(&changes.changes).await?;
                        return Ok(Self { unstaged, plan });
                    }
                    Some(problem) if plan.blockers.iter().all(|blocker| blocker.code == "unreachable") => problem
                        .with_hint("nothing was changed; bring that node back, or if it is lost, use `dynamo-ctl node remove` or `node replace`"),
                    Some(problem) => return Err(problem.with_hint("nothing was changed; to override this, stage the changes with `dynamo-ctl node`, and use `plan commit --force`")),
                }
            };
            if !poller.again().await {
                return Err(problem);
            }
            members.refresh().await?;
        }
    }

    /// Commits exactly the previewed plan, and waits for it.
    pub(super) async fn run(self, app: &mut App, members: Members, how: &WaitArgs) -> Result<(), Stop> {
        let plan: PlanId = self.plan.plan.and_then(|id| id.parse().ok()).ok_or_else(unexpected_response)?;
        if let Some(changes) = self.unstaged {
            members.command(app, &Command::Stage(changes), &["plan show"]).await?;
        }
        let commit = Command::Commit(Commit { plan, insist: false, without_majority: None });
        let Done::Committed { operation, .. } =
            members.command(app, &commit, &["plan show", "op list"]).await?
        else {
            return Err(unexpected_response().into());
        };
        exit_of(&follow(app, members, operation, how).await?.0).map(drop)
    }
}

fn absent(view: &ClusterView, name: &Name) -> Problem {
    let install = "run `dynamo-ctl cluster prepare`, install the node's bundle with `dynamo-node install`";
    let (state, hint) = if view.nodes.iter().any(|node| node.name == *name && node.status == Status::Left) {
        ("has left the cluster", format!("remove it from the file; to add it as a new node, {install}"))
    } else {
        ("has not asked to join", format!("{install}, and open its UDP port"))
    };
    Problem::new(Exit::Unavailable, "node-unreachable", format!("{name} {state}; nothing was changed"))
        .with_hint(hint)
}

fn absent_newcomer<'a>(view: &ClusterView, changes: &'a PlanQuery) -> Option<&'a Name> {
    let joining =
        changes.changes.iter().filter(|change| matches!(change, Change::Join { .. })).map(Change::node);
    joining
        .into_iter()
        .find(|name| !view.nodes.iter().any(|node| node.name == **name && node.status == Status::Waiting))
}
