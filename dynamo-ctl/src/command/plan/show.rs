//! `plan show`: what committing would do.

use crate::command::plan::file;
use crate::command::plan::report::print;
use crate::command::plan::staging::of_what_is_staged;
use crate::prelude::*;

/// Show what the staged changes would do.
///
/// The table shows each node's replicas and share of the ring before and after, and how much it receives and gives up. DISK
/// PEAK is its disk usage when it has received everything and given up nothing yet.
///
/// The report also lists the transfers between nodes, their duration at the current limits, the fewest live replicas of any
/// partition on the way, and anything that blocks a commit. Nothing changes until `plan commit`. Exits 4 if nothing is
/// staged.
#[derive(Debug, Args)]
pub(super) struct PlanShow {
    /// Show the plan in this file, as it was when it was written, without asking anybody; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

impl Verb for PlanShow {
    const EFFECT: Effect = Effect::Monitors;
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
        let plan = of_what_is_staged(&members).await?;
        let (id, is_free) = (plan.plan.plan.clone().unwrap_or_default(), plan.plan.blockers.is_empty());
        print(&mut app.output, plan, None)?;
        if is_free {
            app.output
                .note(&format!("`dynamo-ctl plan commit {id}` does it; `dynamo-ctl plan clear` forgets it"));
        } else {
            app.output.note("this cannot be committed as it is; `dynamo-ctl plan clear` forgets it");
        }
        Ok(Exit::Ok)
    }
}
