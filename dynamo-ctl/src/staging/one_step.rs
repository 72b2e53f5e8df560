//! Stages and commits a change in one command, for `rebalance` and for `node join --wait` and its relatives.

use std::time::Instant;

use dynamo_types::id::OperationId;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::replication::PlanQuery;

use crate::app::consent::{Confirm, announce, confirm_or_prompt};
use crate::members::lost;
use crate::operation::{WaitArgs, wait};
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::schema::plan::{PlanFile, PlanForm};
use crate::staging::commit::{after_suspects_settle, plan_is_still_free};
use crate::staging::file;
use crate::staging::is_staged;
use crate::staging::report;
use crate::staging::{plan_with, staged};

const SHOWN_BY: &[&str] = &["plan show", "op list"];

/// How a plan is confirmed.
pub(crate) enum Consent<'a> {
    /// With `--yes`, if this is set, or else at a prompt.
    Yes(bool),
    /// With the name of the member that the plan declares lost.
    Loss(&'a Name, &'a Confirm),
}

/// A ring change that includes nothing else.
pub(crate) struct OneStep {
    changes: PlanQuery,
    /// What is left to stage. `None` if exactly these changes are staged, as after an interrupted run.
    unstaged: Option<PlanQuery>,
    pub(crate) plan: PlanFile,
}

impl OneStep {
    /// Fails if other changes are staged, because a commit takes them all.
    pub(crate) async fn plan(members: &mut Members, changes: PlanQuery) -> Result<Self, Problem> {
        let is_resumed = are_staged(members, &changes).await?;
        let unstaged = if is_resumed { None } else { Some(changes.clone()) };
        let fetch = async |members: &Members| plan_with(members, unstaged.clone().unwrap_or_default()).await;
        let plan = after_suspects_settle(members, fetch).await?;
        // The plan includes whatever was staged meanwhile. From here on, its id guards against that.
        members.refresh().await?;
        if are_staged(members, &changes).await? != is_resumed {
            let error = "the staged changes were altered during planning; nothing was changed";
            return Err(Problem::new(Exit::Conflict, "stale-plan", error).with_hint("try again"));
        }
        Ok(Self { changes, unstaged, plan })
    }

    /// Shows the plan, asks, commits it and follows the operation.
    pub(crate) async fn run(
        self,
        app: &mut App,
        mut members: Members,
        consent: Consent<'_>,
        how: &WaitArgs,
    ) -> Result<Exit, Stop> {
        let plan = &self.plan.plan;
        let changes = &self.changes.changes;
        if let Some(problem) = report::blocked(plan, false) {
            app.output.eprint(&report::overview(plan));
            let hint = if plan.blockers.iter().all(|blocker| blocker.may_insist) {
                "fix the blockers; to override them, omit --wait, then run `dynamo-ctl plan commit --force`"
            } else {
                "fix the blockers, then try again"
            };
            return Err(problem.with_hint(format!("nothing was changed; {hint}")).into());
        }
        members.check_are_lost(changes).await?;
        announce(&mut app.output, &members.view.name, "change the ring");
        app.output.eprint(&report::review(&self.plan));
        let asked = Instant::now();
        match consent {
            Consent::Yes(yes) => confirm_or_prompt(&mut app.output, yes, "commit this plan?").await?,
            Consent::Loss(node, confirm) => {
                app.output.eprint(&[report::loss(node)]);
                confirm.wait(&mut app.output, node).await?;
            }
        }
        if asked.elapsed() > lost::RESPONSE_TIMEOUT {
            members.check_are_lost(changes).await?;
        }
        let operation = stage_and_commit(app, &mut members, self.unstaged, plan).await?;
        app.output.note(&format!("started operation {operation}"));
        wait(app, members, operation, how).await
    }
}

async fn are_staged(members: &Members, changes: &PlanQuery) -> Result<bool, Problem> {
    is_staged(&staged(&members.view, &members.replication().await?), changes)
}

/// Stages the changes and commits their plan. If the commit is refused, they are discarded again.
pub(crate) async fn stage_and_commit(
    app: &mut App,
    members: &mut Members,
    unstaged: Option<PlanQuery>,
    plan: &PlanForm,
) -> Result<OperationId, Stop> {
    let id = file::id(plan)?.ok_or_else(unexpected_response)?;
    app.if_interrupted =
        Some("the plan may be staged or committed; check `dynamo-ctl plan show` and `op list`".to_owned());
    let numbers = match unstaged {
        Some(changes) => match members.command(app, &Command::Stage(changes), SHOWN_BY).await? {
            Done::Staged { numbers, .. } => numbers,
            _ => return Err(unexpected_response().into()),
        },
        None => Vec::new(),
    };
    let commit = Command::Commit(Commit { plan: id, insist: false, without_majority: None });
    let mut result = members.command(app, &commit, SHOWN_BY).await;
    let is_refused = matches!(&result, Err(Stop::Problem(problem)) if problem.exit == Exit::Refused);
    if is_refused && plan_is_still_free(members, plan).await {
        result = members.command(app, &commit, SHOWN_BY).await;
    }
    match result {
        Ok(Done::Committed { operation, .. }) => Ok(operation),
        Ok(_) => Err(unexpected_response().into()),
        // Without numbers, `Clear` would discard everything.
        Err(Stop::Problem(problem)) if problem.outcome != StateAfter::Unknown && !numbers.is_empty() => {
            if members.command(app, &Command::Clear { numbers }, SHOWN_BY).await.is_err() {
                app.output.note("the plan may still be staged; see `dynamo-ctl plan show`");
            }
            Err(Stop::Problem(problem))
        }
        Err(stop) => Err(stop),
    }
}
