//! `plan apply`: stages the changes in a plan file.

use dynamo_types::id::PlanId;

use crate::members::freshness::require_current;
use crate::prelude::*;
use crate::schema::change::StagedForm;
use crate::staging::{file, is_staged};
use crate::staging::{plan_with, stage_all, staged};

/// Stage the changes in a plan file.
///
/// Stages all changes or none. Exits 9 if the plan is for another cluster. Exits 5 if it is based on an older
/// ring, if its changes now produce a different plan, or if other changes are staged. No data moves until
/// `plan commit`.
#[derive(Debug, Args)]
pub(super) struct PlanApply {
    /// The plan; `-` for standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Only show the plan.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for PlanApply {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan apply friday.json",
        "dynamo-ctl plan apply friday.json --dry-run",
        "dynamo-ctl plan propose -o json | jq '.items[0].plan' | dynamo-ctl plan apply -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let plan = file::read(&self.file).await?.plan;
        let changes = file::changes(&plan)?;
        let id = file::id(&plan)?;
        let members = Members::find(app).await?;
        file::check(&plan, &members.view)?;
        if is_staged(&staged(&members.view, &members.replication().await?), &changes)? {
            require_current(app)?;
            app.output.note("these changes are already staged; see `dynamo-ctl plan show`");
            return Ok(Exit::Ok);
        }
        let now = plan_with(&members, changes.clone()).await?;
        if let Some(id) = id {
            check_plan_id(id, now.plan.plan.as_deref())?;
        }
        stage_all(app, &members, changes, self.dry_run).await
    }
}

/// Fails unless the changes still produce the plan that the file names.
fn check_plan_id(id: PlanId, now: Option<&str>) -> Result<(), Problem> {
    let now = now.unwrap_or_default();
    if id.to_string() == now {
        return Ok(());
    }
    Err(Problem::new(Exit::Conflict, "stale-plan", "the plan is stale")
        .because(format!("these changes now produce plan {now}, not {id}"))
        .with_hint("remove the `plan` field from the file to stage its changes anyway"))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_different_plan_id_is_stale() {
        assert_eq!(check_plan_id(PlanId(0xfeed), Some("000000000000feed")), Ok(()));
        assert_eq!(check_plan_id(PlanId(0xfeed), Some("000000000000beef")).unwrap_err().exit.code(), 5);
    }
}
