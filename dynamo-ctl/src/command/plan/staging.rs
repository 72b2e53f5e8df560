//! Stages changes of the ring, and asks the cluster for their plan.

use shared::wire::admin::{Admin, Done};
use shared::wire::plan::Change;

use crate::command::plan::report::print;
use crate::form::change::StagedForm;
use crate::form::plan::PlanFile;
use crate::members::strange;
use crate::prelude::*;

/// The plan of what is staged. There is none where nothing is.
pub(super) async fn of_what_is_staged(members: &Members) -> Result<PlanFile, Problem> {
    if members.view.staged.is_empty() {
        return Err(Problem::new(Exit::NotFound, "nothing-staged", "nothing is staged, so there is no plan")
            .try_this("stage a change, such as `dynamo-ctl node join NAME`; `dynamo-ctl node list` shows waiting nodes"));
    }
    of_these(members, Vec::new()).await
}

/// The plan of these changes on top of what is staged.
pub(crate) async fn of_these(members: &Members, changes: Vec<Change>) -> Result<PlanFile, Problem> {
    let plan = members.plan(changes).await?;
    Ok(PlanFile::of_cluster(&plan, &members.view))
}

/// Stages changes and says how to go on; or shows the plan that they would give.
pub(crate) async fn stage(
    app: &mut App,
    members: &Members,
    changes: Vec<Change>,
    dry_run: bool,
) -> Result<Exit, Stop> {
    if dry_run {
        let plan = of_these(members, changes).await?;
        print(&mut app.output, plan, Some("resulting plan:"))?;
        app.output.note("nothing was staged");
        return Ok(Exit::Ok);
    }
    let forms: Vec<_> = changes.iter().map(Into::into).collect();
    let Done::Staged { numbers, .. } = members.change(app, &Admin::Stage { changes }).await? else {
        return Err(strange().into());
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
    app.output
        .note("no data moves yet: review with `dynamo-ctl plan show`, then run `dynamo-ctl plan commit`");
    Ok(Exit::Ok)
}
