//! `plan commit`: starts the staged ring change.

use std::time::Instant;

use dynamo_types::id::{OperationId, PlanId};
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::replication::{PlanQuery, ReplicationReport};

use crate::app::consent::{Confirm, announce, confirm_or_prompt};
use crate::members::lost;
use crate::operation::{WaitArgs, wait};
use crate::prelude::*;
use crate::schema::plan::{PlanFile, PlanForm};
use crate::staging::commit::{POLL_INTERVAL, after_suspects_settle};
use crate::staging::file;
use crate::staging::report;
use crate::staging::{has_plan, plan_with, staged, staged_plan};

/// The warnings shown before a commit without a majority.
const RISKS: [&str; 4] = [
    "committing without a majority forks the cluster metadata into a new lineage.",
    "split-brain risk: if the unreachable members are still running, both sides will accept writes.",
    "returning members adopt this metadata and keep their data; removed nodes cannot rejoin. If they have \
     also changed their metadata, they stop serving until you choose a side.",
    "if you can restart a majority of the members, do that instead.",
];

/// Commit the staged changes and start rebalancing.
///
/// Shows a summary and asks for confirmation; use --yes in scripts. Commits exactly the plan shown, and exits
/// 5 if the ring or the staged changes have changed since. Exits 9 if the plan is blocked; --force overrides
/// some blockers. A member that responds to this host cannot be replaced or removed as lost: stop it first.
///
/// The cluster runs the plan as an operation, which continues after this command exits. Follow it with `op
/// wait`, or cancel it with `op cancel`. A plan that replaces or removes a member supersedes a running operation.
///
/// If a majority of the members is permanently lost, the rest cannot agree on any change. --without-majority
/// commits with the reachable members and forks the cluster metadata into a new lineage. A returning member
/// adopts this metadata and keeps its data; a removed node cannot rejoin. This risks split brain: if the lost
/// members are still running, both sides accept writes, and if they have also changed their metadata, you
/// have to choose a side. You must confirm with the cluster's name. The plan declares every
/// member that is down lost, and replaces those that N needs with waiting nodes. Use --file for another plan.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub(super) struct PlanCommit {
    /// Commit only the plan with this id [default: the staged plan, which is shown first].
    #[arg(value_name = "PLAN_ID")]
    plan: Option<PlanId>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Commit despite overridable blockers.
    #[arg(long)]
    force: bool,
    /// Wait for the operation, as `op wait` does.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    how: WaitArgs,
    /// Force the commit after a majority of the members is permanently lost.
    #[arg(long, conflicts_with = "yes")]
    without_majority: bool,
    /// The plan to commit without a majority; `-` for standard input [default: declare the down members lost].
    #[arg(long, value_name = "FILE", requires = "without_majority")]
    file: Option<PathBuf>,
    #[command(flatten)]
    confirm: Confirm,
    /// Only show the plan and check for blockers.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// Machine-readable result of `plan commit`.
#[derive(Debug, Serialize)]
struct Committed {
    operation: String,
    plan: String,
    version: u64,
}

impl Subcommand for PlanCommit {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::NotFinished, Exit::OperationFailed]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan commit",
        "dynamo-ctl plan commit 5f0c9a3d11e2b7c4 --yes --wait",
        "dynamo-ctl op wait $(dynamo-ctl plan commit --yes -o name)",
        "dynamo-ctl plan commit --without-majority --file lost.json --confirm=prod",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.wait.then_some("op wait")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let mut members = Members::find(app).await?;
        if let Some(read) = self.plan
            && !self.without_majority
            && self.file.is_none()
        {
            check_still_staged(read, &members.view, &members.replication().await?)?;
        }
        let plan = self.plan_after_suspects_settle(&mut members).await?;
        let id = pinned(self.plan, &plan)?;
        if let Some(problem) = report::blocked(&plan, self.force) {
            app.output.eprint(&report::overview(&plan));
            return Err(problem.into());
        }
        let changes = file::member_changes(&plan)?;
        members.check_are_lost(&changes).await?;
        if self.dry_run {
            return would_commit(&mut app.output, plan);
        }
        let asked = Instant::now();
        self.consent(&mut app.output, &members.view, &plan).await?;
        if asked.elapsed() > lost::RESPONSE_TIMEOUT {
            members.check_are_lost(&changes).await?;
        }
        let (version, operation) = match self.commit(app, &members, id, &plan).await {
            // Planning a large ring stalls a node, so its peers may briefly suspect it at the moment of the
            // commit, and an operation that is superseded may just have handed a partition over. Retry once.
            Err(Stop::Problem(refused)) if refused.exit == Exit::Refused => {
                tokio::time::sleep(POLL_INTERVAL).await;
                let again = self.plan_after_suspects_settle(&mut members).await?;
                if report::blocked(&again, self.force).is_some() || again.plan != plan.plan {
                    return Err(Stop::Problem(refused));
                }
                self.commit(app, &members, id, &plan).await?
            }
            other => other?,
        };
        if self.wait {
            app.output.note(&format!("started operation {operation} for plan {id}"));
            return wait(app, members, operation, &self.how).await;
        }
        let lines = vec![format!("committed: started operation {operation} for plan {id}")];
        let committed = Committed { operation: operation.to_string(), plan: id.to_string(), version };
        app.output.summary("commit", committed, lines, &operation.to_string())?;
        app.output.note(&format!("follow it with `dynamo-ctl op wait {operation}`"));
        Ok(Exit::Ok)
    }
}

impl PlanCommit {
    async fn plan_after_suspects_settle(&self, members: &mut Members) -> Result<PlanForm, Problem> {
        if self.force || self.dry_run {
            return Ok(self.chosen(members).await?.plan);
        }
        Ok(after_suspects_settle(members, async |members: &Members| self.chosen(members).await).await?.plan)
    }

    async fn chosen(&self, members: &Members) -> Result<PlanFile, Problem> {
        let Some(path) = &self.file else {
            if self.without_majority {
                let recovery = plan_with(members, PlanQuery::overriding()).await?;
                if !recovery.plan.changes.is_empty() {
                    return Ok(recovery);
                }
            }
            return staged_plan(members).await;
        };
        let plan = file::read(path).await?.plan;
        file::check(&plan, &members.view)?;
        let changes = file::changes(&plan)?;
        if crate::staging::is_staged(&staged(&members.view, &members.replication().await?), &changes)? {
            return staged_plan(members).await;
        }
        if !changes.reassignments.is_empty() {
            let error = "moving single partitions needs a majority of the members; nothing was changed";
            return Err(Problem::refused(error).with_hint("commit the file's other changes first"));
        }
        if changes.replicas.is_some() {
            let error = "staging a replication factor needs a majority of the members; nothing was changed";
            return Err(Problem::refused(error).with_hint(
                "commit the file's other changes first, then run `dynamo-ctl cluster set --replicas N`",
            ));
        }
        plan_with(members, changes).await
    }

    async fn consent(&self, output: &mut Output, view: &ClusterView, plan: &PlanForm) -> Result<(), Problem> {
        announce(output, &view.name, "change the ring");
        output.eprint(&report::overview(plan));
        if self.without_majority {
            output.eprint(&RISKS.map(|risk| format!("! {risk}")));
            return self.confirm.wait(output, &view.name).await;
        }
        confirm_or_prompt(output, self.yes, "commit this plan?").await
    }

    async fn commit(
        &self,
        app: &mut App,
        members: &Members,
        id: PlanId,
        plan: &PlanForm,
    ) -> Result<(u64, OperationId), Stop> {
        let without_majority = self.without_majority.then(|| file::changes(plan)).transpose()?;
        let without_majority = without_majority.map(|all| all.changes);
        let commit = Commit { plan: id, insist: self.force, without_majority };
        app.if_interrupted = Some("the plan may have been committed; check `dynamo-ctl op list`".to_owned());
        let done = members.command(app, &Command::Commit(commit), &["plan show", "op list"]).await?;
        app.if_interrupted = None;
        match done {
            Done::Committed { version, operation } => Ok((version, operation)),
            _ => Err(unexpected_response().into()),
        }
    }
}

/// Fails if nothing is staged, since the plan that the user reviewed is then gone.
fn check_still_staged(read: PlanId, view: &ClusterView, report: &ReplicationReport) -> Result<(), Problem> {
    if has_plan(view, report) {
        return Ok(());
    }
    let stale = Problem::new(Exit::Conflict, "stale-plan", format!("plan {read} is no longer staged"));
    Err(match view.operations.iter().find(|operation| operation.plan == read) {
        Some(operation) => stale
            .because(format!("{} committed it: operation {}", operation.author.name, operation.id))
            .with_hint(format!("follow it with `dynamo-ctl op wait {}`", operation.id)),
        None => stale.with_hint("see `dynamo-ctl ring history` for recent ring changes"),
    })
}

/// Returns the id of the staged plan. Fails if the user asked for a different one.
fn pinned(read: Option<PlanId>, now: &PlanForm) -> Result<PlanId, Problem> {
    let now_id = file::id(now)?.ok_or_else(unexpected_response)?;
    match read {
        Some(read) if read != now_id => {
            Err(Problem::new(Exit::Conflict, "stale-plan", "another plan is staged now")
                .because(format!(
                    "the changes staged on ring version {} produce plan {now_id}, not {read}",
                    now.base_ring_version
                ))
                .with_hint("review it with `dynamo-ctl plan show`"))
        }
        _ => Ok(now_id),
    }
}

fn would_commit(output: &mut Output, plan: PlanForm) -> Result<Exit, Stop> {
    let lines = [vec!["would commit:".to_owned()], report::overview(&plan)].concat();
    let name = plan.plan.clone().unwrap_or_default();
    output.summary(crate::schema::plan::KIND, plan, lines, &name)?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_committed_plan_is_stale() {
        let mut view = sample::view();
        let check_still_staged =
            |id, view: &ClusterView| check_still_staged(id, view, &sample::replication());
        assert_eq!(check_still_staged(PlanId(0xfeed), &view), Ok(()));
        view.staged.clear();
        let stale = check_still_staged(PlanId(0xfeed), &view).unwrap_err();
        assert_eq!(stale.exit.code(), 5);
        assert_eq!(stale.cause.unwrap(), "alice committed it: operation 0123456789abcdef");
        assert_eq!(check_still_staged(PlanId(1), &view).unwrap_err().exit.code(), 5);
    }

    #[test]
    fn only_the_plan_that_was_read_is_committed() {
        let plan = PlanFile::new(&sample::plan(), 8, 3).plan;
        assert_eq!(pinned(None, &plan), Ok(PlanId(0xfeed)));
        assert_eq!(pinned(Some(PlanId(0xfeed)), &plan), Ok(PlanId(0xfeed)));
        let stale = pinned(Some(PlanId(1)), &plan).unwrap_err();
        assert_eq!((stale.exit.code(), stale.code), (5, "stale-plan"));
    }
}
