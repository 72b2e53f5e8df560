//! Stages changes of the ring, and asks the cluster for their plan.

pub(crate) mod by_load;
pub(crate) mod commit;
pub(crate) mod diff;
pub(crate) mod file;
pub(crate) mod measurements;
pub(crate) mod one_step;
pub(crate) mod repeat;
pub(crate) mod report;
pub(crate) mod sites;

use dynamo_types::wire::balance::Reassignment;
use dynamo_types::wire::plan::{Change, Plan};
use dynamo_types::wire::replication::{PlanQuery, ReplicationReport};

use self::report::print;
use self::sites::affected_buckets;
use crate::prelude::*;
use crate::schema::change::{ChangeForm, StagedForm, describe};
use crate::schema::plan::PlanFile;
use crate::schema::replication::ReplicationForm;

/// Everything that is staged.
pub(crate) fn staged(view: &ClusterView, report: &ReplicationReport) -> PlanQuery {
    let changes = view.staged.iter().map(|staged| staged.change.clone()).collect();
    let mut all = PlanQuery::new(changes, report.staged.as_ref().map(|staged| staged.replicas));
    all.reassignments = report.reassignments.iter().map(|staged| staged.change.clone()).collect();
    all
}

/// Whether a commit would do anything. Restoring a mixed replication factor needs no staged change.
pub(crate) fn has_plan(view: &ClusterView, report: &ReplicationReport) -> bool {
    staged(view, report) != PlanQuery::default() || ReplicationForm::new(report, view).needs_restoring()
}

/// Fetches the plan for the staged changes. Fails if nothing is staged.
pub(crate) async fn staged_plan(members: &Members) -> Result<PlanFile, Problem> {
    let report = members.replication().await?;
    if !has_plan(&members.view, &report) {
        return Err(Problem::new(Exit::NotFound, "nothing-staged", "nothing is staged, so there is no plan")
            .with_hint("stage a change, such as `dynamo-ctl node join NAME`; `dynamo-ctl node list` shows waiting nodes"));
    }
    plan(members, PlanQuery::default(), &report).await
}

/// Fetches the plan for these changes together with the staged ones.
pub(crate) async fn plan_with(members: &Members, changes: PlanQuery) -> Result<PlanFile, Problem> {
    plan(members, changes, &members.replication().await?).await
}

async fn plan(
    members: &Members,
    changes: PlanQuery,
    report: &ReplicationReport,
) -> Result<PlanFile, Problem> {
    let mut all = staged(&members.view, report);
    if changes.is_override {
        // An override changes only the members.
        all = PlanQuery::new(all.changes, None);
    }
    all.replicas = changes.replicas.or(all.replicas);
    all.reassignments.extend_from_slice(&changes.reassignments);
    let local_quorums = report.local_quorums || changes.assumes_local_quorums;
    let mut plan: Plan = members.fetch(&Query::Plan(changes)).await?;
    if local_quorums && let Some(buckets) = affected_buckets(members, &plan).await? {
        plan.warnings.push(buckets);
    }
    Ok(PlanFile::of_cluster(&plan, &members.view, &all))
}

/// The current lists, and those that a new reassignment would apply to, with the plan that leads there.
pub(crate) async fn reassignment_base(members: &Members) -> Result<Base, Problem> {
    let nothing = PlanQuery::reassigning(Reassignment::default());
    let plan: Plan = members.fetch(&Query::Plan(nothing)).await?;
    let map = members.map().await?;
    let mut lists = map.replicas.clone();
    for moved in &plan.moves {
        lists.get_mut(moved.partition.0 as usize).ok_or_else(unexpected_response)?.clone_from(&moved.after);
    }
    Ok(Base { map, lists, plan })
}

pub(crate) struct Base {
    pub(crate) map: ClusterMap,
    pub(crate) lists: Vec<Vec<NodeId>>,
    pub(crate) plan: Plan,
}

impl Base {
    pub(crate) fn names(&self, list: &[NodeId]) -> Vec<Name> {
        let share = |node: &NodeId| self.plan.shares.iter().find(|share| share.node == *node);
        list.iter().filter_map(share).map(|share| share.name.clone()).collect()
    }
}

/// [`stage_all`] for membership changes.
pub(crate) async fn stage(
    app: &mut App,
    members: &Members,
    changes: Vec<Change>,
    dry_run: bool,
) -> Result<Exit, Stop> {
    stage_all(app, members, PlanQuery::new(changes, None), dry_run).await
}

/// Stages changes and prints the next steps. A dry run shows the resulting plan instead.
pub(crate) async fn stage_all(
    app: &mut App,
    members: &Members,
    changes: PlanQuery,
    dry_run: bool,
) -> Result<Exit, Stop> {
    if dry_run {
        let plan = plan_with(members, changes).await?;
        print(&mut app.output, plan, Some("resulting plan:"))?;
        app.output.note("nothing was staged");
        return Ok(Exit::Ok);
    }
    let forms = ChangeForm::all(&changes);
    let resized = changes.replicas.and_then(|n| members.view.quorum.resized(n).ok());
    let command = Command::Stage(changes);
    let Done::Staged { numbers, .. } = members.command(app, &command, &["plan show"]).await? else {
        return Err(unexpected_response().into());
    };
    let staged = numbers.into_iter().zip(forms).map(|(number, change)| StagedForm {
        number,
        change,
        author: None,
        author_serial: None,
        staged: None,
    });
    let lines = vec!["staged:".to_owned()];
    app.output.document(&Document { kind: "staged", head: (), lines, items: staged.collect() })?;
    if let Some(after) = resized {
        app.output.note(&format!("{} becomes {after} when the operation completes", members.view.quorum));
    }
    app.output
        .note("no data moves yet: review with `dynamo-ctl plan show`, then run `dynamo-ctl plan commit`");
    Ok(Exit::Ok)
}

/// Whether exactly these changes are staged. Fails if others are, because the combination would be a
/// different plan.
pub(crate) fn is_staged(staged: &PlanQuery, changes: &PlanQuery) -> Result<bool, Problem> {
    if *staged == PlanQuery::default() {
        return Ok(false);
    }
    if staged == changes {
        return Ok(true);
    }
    let staged = describe(&ChangeForm::all(staged));
    Err(Problem::new(Exit::Conflict, "others-staged", "other changes are staged")
        .because(format!("they would alter this plan: {staged}"))
        .with_hint("commit them, or discard them with `dynamo-ctl plan clear`"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;
    use dynamo_types::wire::plan::Change;

    #[test]
    fn a_plan_is_not_mixed_with_what_others_staged() {
        let staged = staged(&sample::view(), &sample::replication());
        assert_eq!(is_staged(&staged, &PlanQuery::new(sample::plan().changes, None)), Ok(true));
        let leave = PlanQuery::new(vec![Change::Leave { node: sample::name(1) }], None);
        for other in [leave, PlanQuery::new(sample::plan().changes, Some(4))] {
            assert_eq!(is_staged(&staged, &other).unwrap_err().exit.code(), 5);
            assert_eq!(is_staged(&PlanQuery::default(), &other), Ok(false));
        }
    }
}
