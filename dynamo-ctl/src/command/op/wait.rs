//! `op wait`: follows an operation to completion, failing over between nodes.

use crate::operation::{WaitArgs, wait};
use crate::prelude::*;

/// Wait for an operation to finish, and show its progress.
///
/// Polls any reachable member, so it survives node failures. Progress goes to standard error: on a terminal,
/// a bar with rate and time remaining for each pair of nodes; otherwise plain lines. The last line shows what
/// limits the rate. Ctrl-C stops waiting but does not cancel the operation.
///
/// Exits 0 when the operation completes, 14 if it was cancelled, and 8 if it is still running after
/// --timeout, which here limits the total wait.
#[derive(Debug, Args)]
pub(super) struct OpWait {
    /// The operation's id, or a prefix of it [default: the running one, else the last].
    #[arg(value_name = "ID")]
    id: Option<String>,
    #[command(flatten)]
    how: WaitArgs,
}

impl Subcommand for OpWait {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::NotFinished, Exit::OperationFailed]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl op wait",
        "dynamo-ctl op wait 0123456789abcdef --timeout 10m",
        "dynamo-ctl op wait --progress plain",
        "dynamo-ctl op wait -o json 2> progress.jsonl",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let id = members.operation_or_latest(self.id.as_deref())?.id;
        wait(app, members, id, &self.how).await
    }
}
