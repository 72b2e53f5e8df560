//! `plan show`: what committing would do.

use dynamo_ops::findings::background::describe;
use dynamo_types::id::OperationId;
use dynamo_types::wire::observed::background::{BackgroundSettings, JobKind, Limit};

use crate::prelude::*;
use crate::schema::operation::OperationForm;
use crate::schema::plan::PlanFile;
use crate::staging::file;
use crate::staging::report::print;
use crate::staging::staged_plan;

/// Show what the staged changes would do.
///
/// The table shows each node's replicas and share of the ring before and after, and how much it gains and
/// loses. DISK PEAK is its disk usage after receiving all new replicas and before deleting old ones.
///
/// The report also lists the transfers between nodes, their duration at the current limits, the fewest live
/// replicas of any partition during the change, and anything that blocks a commit. If the replication factor
/// changes, it gives the resulting R and W. Nothing changes until `plan commit`. Exits 4 if nothing is staged.
///
/// The estimate assumes that a node receives 25,000 records/s or 30MiB/s, whichever is slower. During a ring
/// change, its measured rate, time remaining and limit go to standard error.
#[derive(Debug, Args)]
pub(super) struct PlanShow {
    /// Show a saved plan without contacting the cluster; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

impl Subcommand for PlanShow {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, exit::PLAN];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan show",
        "dynamo-ctl plan show -o wide",
        "dynamo-ctl plan show -o json | jq '.blockers[].reason'",
        "dynamo-ctl plan show --file friday.json",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if let Some(path) = &self.file {
            let plan = file::read(path).await?;
            print(&mut app.output, plan, None)?;
            return Ok(Exit::Ok);
        }
        let members = Members::find(app).await?;
        let running = show_running(app, &members).await;
        let plan = staged_plan(&members).await.map_err(|problem| match running {
            Some(id) if problem.exit == Exit::NotFound => {
                problem.with_hint(format!("follow the running change with `dynamo-ctl op wait {id}`"))
            }
            _ => problem,
        })?;
        let settings = members.settings().await;
        let settings = if app.output.format().is_table() { settings.ok() } else { None };
        let notes = settings.and_then(|settings| {
            explain_estimate(&plan, members.view.limits.bytes_per_second, settings.background?)
        });
        let id = plan.plan.plan.clone().unwrap_or_default();
        let is_free = plan.plan.blockers.is_empty();
        print(&mut app.output, plan, None)?;
        notes.iter().flatten().for_each(|note| app.output.note(note));
        if is_free {
            app.output.note(&format!(
                "commit with `dynamo-ctl plan commit {id}`, or discard with `dynamo-ctl plan clear`"
            ));
        } else {
            app.output
                .note("the plan is blocked; fix the blockers, or discard it with `dynamo-ctl plan clear`");
        }
        Ok(Exit::Ok)
    }
}

/// Shows the progress of the running ring change, and returns its id.
async fn show_running(app: &mut App, members: &Members) -> Option<OperationId> {
    let operation = members.view.operations.iter().find(|operation| !operation.state.is_over())?;
    if app.output.format().is_table() {
        if let Ok(form) = OperationForm::fetch(operation, members).await {
            app.output.eprint(&[form.line()]);
        }
        if let Some(activity) = members.activity(JobKind::Transfer).await {
            app.output.eprint(&activity.lines());
        }
    }
    Some(operation.id)
}

/// The rate behind a plan's estimate, what limits it, and the time under load.
fn explain_estimate(
    plan: &PlanFile,
    bytes_per_second: u64,
    settings: BackgroundSettings,
) -> Option<Vec<String>> {
    let ms = plan.plan.estimate_ms()?;
    let bytes = plan.items.iter().map(|share| share.bytes_in).max()?;
    let rate = bytes.saturating_mul(1_000).checked_div(ms)?;
    if bytes_per_second > 0 && bytes.saturating_mul(1_000).div_ceil(bytes_per_second) >= ms {
        return Some(vec![describe(&Limit::TransferRate { bytes_per_second })]);
    }
    let BackgroundSettings { latency_objective_ms, min_percent, max_percent, .. } = settings;
    let limit = if max_percent < 100 { Limit::Maximum { percent: max_percent } } else { Limit::Hardware };
    let mut notes = vec![format!("assumes {}/s per node, {}", format_bytes(rate), describe(&limit))];
    let loaded_ms = ms.saturating_mul(max_percent.into()).checked_div(min_percent.into())?;
    if loaded_ms.saturating_sub(ms) >= 2_000 {
        let time = format_duration(loaded_ms);
        notes.push(format!("about {time} if requests miss the pacing target of {latency_objective_ms}ms"));
        notes.push("to speed it up under load, raise `dynamo-ctl cluster set --background-min`".to_owned());
    }
    Some(notes)
}
