//! `op cancel`: rolls back a running operation.

use crate::app::consent::announce;
use crate::operation::print;
use crate::prelude::*;
use crate::schema::change::describe;
use crate::schema::operation::OperationForm;

/// Cancel a running operation.
///
/// Partitions not yet handed off stay with their current owners, and partial copies are deleted. Partitions
/// already handed off move back, unless a node that this needs is down. To undo a finished operation, stage
/// the opposite change. If a joiner and a member are both down, it waits for one of them, because they may hold
/// the only copies of some writes.
///
/// An operation that replaces or removes a member cannot be cancelled, because a lost member never returns. If
/// it waits for another dead node, declare that one lost too.
///
/// A cancelled change of the replication factor leaves N, R and W as they were. Partitions that cannot move
/// back keep the new factor, as `cluster show` reports, until the next `plan commit`.
#[derive(Debug, Args)]
pub(super) struct OpCancel {
    /// The operation's id, or a prefix of it [default: the running one].
    #[arg(value_name = "ID")]
    id: Option<String>,
    /// Only show what would be rolled back.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for OpCancel {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl op cancel",
        "dynamo-ctl op cancel 0123456789abcdef",
        "dynamo-ctl op cancel 0123 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let operation = match &self.id {
            Some(id) => members.operation(id)?,
            None => members.running_operation().ok_or_else(|| {
                Problem::new(Exit::NotFound, "no-operation", "no operation is running; nothing was changed")
                    .with_hint(
                        "`dynamo-ctl plan clear` discards staged changes, and `op list` shows finished ones",
                    )
            })?,
        };
        let id = operation.id;
        let stay = operation.waiting + operation.joint;
        let back = operation.handed_over + operation.settled;
        if operation.state.is_over() {
            return Err(Problem::new(
                Exit::Conflict,
                "operation-over",
                format!("operation {id} has already finished"),
            )
            .because(format!("it is {}", variant_name(&operation.state)))
            .with_hint("to undo a finished operation, stage the opposite change")
            .into());
        }
        let stay = count(stay.into(), "partition");
        let unless = if back > 0 { ", unless a receiving node is down" } else { "" };
        let what = format!("{stay} will stay in place, {back} will move back{unless}");
        if self.dry_run {
            print(&mut app.output, OperationForm::fetch(operation, &members).await?)?;
            app.output.note(&format!("would cancel: {what}"));
            return Ok(Exit::Ok);
        }
        // A failed query must not block the cancellation.
        let form = OperationForm::fetch(operation, &members).await;
        let changes =
            describe(&form.unwrap_or_else(|_| OperationForm::new(operation, &members.view)).changes);
        announce(&mut app.output, &members.view.name, &format!("cancel operation {id} ({changes})"));
        let Done::Cancelling { version } =
            members.command(app, &Command::Cancel { operation: id }, &["plan show", "op list"]).await?
        else {
            return Err(unexpected_response().into());
        };
        let lines = vec![format!("cancelling operation {id}: {what}")];
        let head = Cancelling { operation: id.to_string(), version };
        app.output.summary("cancelling", head, lines, &id.to_string())?;
        app.output.note(&format!("follow it with `dynamo-ctl op wait {id}`"));
        Ok(Exit::Ok)
    }
}

/// Machine-readable result of `op cancel`.
#[derive(Debug, serde::Serialize)]
struct Cancelling {
    operation: String,
    version: u64,
}
