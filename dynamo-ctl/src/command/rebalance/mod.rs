//! `rebalance`: plans by measured load, asks, and commits the plan.

mod hot_key;
mod report;

use clap::ValueEnum;
use dynamo_types::balance::Measure;
use dynamo_types::wire::replication::PlanQuery;

use crate::app::consent::{announce, confirm_or_prompt};
use crate::operation::{WaitArgs, exit_of, follow};
use crate::prelude::*;
use crate::staging;
use crate::staging::by_load;
use crate::staging::one_step::stage_and_commit;
use crate::staging::report::{blocked, blockers_and_warnings};
use crate::staging::staged;

/// Even out skew in the nodes' measured requests and data.
///
/// Shows each node's load now and as predicted, asks, and commits the plan. Follow it with `op wait`, or reverse
/// it with `op cancel`. If no change gains more than the noise of the measurements, it does nothing and exits 0.
///
/// A node's load has three parts: the requests that it served as a replica, those that it coordinated, and the
/// bytes that it stores. Each is relative to the node's share by weight. Requests are counted over the last 60s,
/// or as little as 10s if the traffic or the ring has changed.
///
/// Primaries change first, since that moves no data. Weights never change, replicas stay spread over the zones,
/// and a node receives at most half of its usable disk space. A key that is too hot for any placement is named,
/// with its top client.
///
/// With replicas per zone and several zones, only bytes are balanced, within each zone.
///
/// Exits 5 if another ring change is staged or running, and 9 if a member is down or draining.
#[derive(Debug, Args)]
pub(super) struct Rebalance {
    /// What to even out. Balancing only one can make the other uneven.
    #[arg(long, value_name = "LOAD", default_value = "both")]
    by: By,
    /// Maximum number of replicas to move; 0 changes only primaries [default: unlimited].
    #[arg(long, value_name = "N")]
    max_moves: Option<u32>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Wait for the operation, as `op wait` does.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    how: WaitArgs,
    /// Only show the plan.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum By {
    Requests,
    Bytes,
    Both,
}

impl Subcommand for Rebalance {
    const EFFECT: Effect = Effect::changes::<report::LoadRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::NotFinished, Exit::OperationFailed]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl rebalance --dry-run",
        "dynamo-ctl rebalance --yes --wait",
        "dynamo-ctl rebalance --by bytes --max-moves 20 --yes --wait",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.check_may_monitor()?;
        let mut members = Members::find(app).await?;
        // A commit takes everything that is staged.
        staging::is_staged(&staged(&members.view, &members.replication().await?), &PlanQuery::default())?;
        let measures: &[Measure] = match self.by {
            By::Requests => &[Measure::Served, Measure::Coordinated],
            By::Bytes => &[Measure::Stored],
            By::Both => &Measure::ALL,
        };
        let rebalancing = by_load::plan(app, &members, measures, self.max_moves).await?;
        let (mut document, summary) = report::of(&rebalancing, self.max_moves);
        let plan = &rebalancing.plan.plan;
        let Some(change) = rebalancing.change else {
            app.output.document_with_footer(&document, &summary)?;
            return Ok(Exit::Ok);
        };
        if let Some(problem) = blocked(plan, false) {
            app.output.eprint(&blockers_and_warnings(plan));
            return Err(problem.with_hint("nothing was changed; fix the blockers, then try again").into());
        }
        // Machine formats print one document, at the end.
        let is_table = app.output.format().is_table();
        if is_table || self.dry_run {
            app.output.document_with_footer(&document, &summary)?;
        } else {
            app.output.eprint(&summary);
        }
        if self.dry_run {
            app.output.note("nothing was changed");
            return Ok(Exit::Ok);
        }
        announce(&mut app.output, &members.view.name, "change the ring as shown");
        confirm_or_prompt(&mut app.output, self.yes, "rebalance?").await?;
        let operation = stage_and_commit(app, &mut members, Some(change), plan).await?;
        app.output
            .note(&format!("started operation {operation}; `dynamo-ctl op cancel {operation}` reverses it"));
        if self.wait {
            exit_of(&follow(app, members, operation, &self.how).await?.0)?;
            app.output.note(&format!("operation {operation} is done"));
        } else {
            app.output.note(&format!("follow it with `dynamo-ctl op wait {operation}`"));
        }
        if !is_table {
            document.head.operation = Some(operation.to_string());
            app.output.document(&document)?;
        }
        Ok(Exit::Ok)
    }
}
