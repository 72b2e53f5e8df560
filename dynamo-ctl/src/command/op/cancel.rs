//! `op cancel`: takes an operation back.

use shared::wire::admin::{Admin, Done};

use crate::command::op::show::print;
use crate::form::operation::OperationForm;
use crate::members::strange;
use crate::prelude::*;

/// Cancel an operation.
///
/// Partitions that were not handed over yet stay where they were, and their partial copies are dropped. Partitions that were
/// handed over move back, unless the node that would receive them is down. To undo a finished operation, stage the opposite
/// change.
#[derive(Debug, Args)]
pub(super) struct OpCancel {
    /// The operation's id, or a prefix of it.
    #[arg(value_name = "ID")]
    id: String,
    /// Only say what would be taken back.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Verb for OpCancel {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl op cancel 0123456789abcdef", "dynamo-ctl op cancel 0123 --dry-run"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let operation = members.operation(&self.id)?;
        let (id, stay) = (operation.id, operation.waiting + operation.joint);
        let (back, form) =
            (operation.handed_over + operation.settled, OperationForm::new(operation, &members.view));
        if operation.state.is_over() {
            return Err(Problem::new(Exit::Conflict, "operation-over", format!("operation {id} is over"))
                .because(format!("it is {}", variant_name(&operation.state)))
                .try_this("stage the opposite to take back what it did")
                .into());
        }
        let stay = count(stay.into(), "partition");
        let unless = if back > 0 { ", unless a node that would take them in again is down" } else { "" };
        let what = format!("{stay} stay where they were, {back} move back{unless}");
        if self.dry_run {
            print(&mut app.output, form)?;
            app.output.note(&format!("would cancel it: {what}"));
            return Ok(Exit::Ok);
        }
        let Done::Cancelling { version } = members.change(app, &Admin::Cancel { operation: id }).await?
        else {
            return Err(strange().into());
        };
        let lines = vec![format!("operation {id} is being taken back: {what}")];
        let head = Cancelling { operation: id.to_string(), version };
        app.output.fact("cancelling", head, lines, &id.to_string())?;
        app.output.note(&format!("`dynamo-ctl op wait {id}` watches it"));
        Ok(Exit::Ok)
    }
}

/// What came of it, for programs.
#[derive(Debug, serde::Serialize)]
struct Cancelling {
    operation: String,
    version: u64,
}
