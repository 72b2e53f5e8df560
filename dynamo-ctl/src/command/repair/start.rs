//! `repair start` and `repair verify`: each starts a task on the members.

use dynamo_types::wire::repair::TaskKind;

use crate::command::repair::begin::{TaskArgs, TaskRow, begin};
use crate::command::repair::integrity;
use crate::command::repair::scope::ScopeArgs;
use crate::prelude::*;

/// Run anti-entropy repair now.
///
/// Each member compares Merkle trees with the other replicas of its partitions, and exchanges missing
/// records. The same repair also runs on a schedule. It takes no locks, and requests are served throughout.
/// Without --wait, the command returns once the repair has started. With it, progress goes to standard error,
/// and Ctrl-C stops waiting but not the repair.
///
/// Exits 3 if some nodes were unreachable or did not complete the repair. With --wait, exits 8 if the total
/// wait exceeds --timeout.
#[derive(Debug, Args)]
pub(super) struct RepairStart {
    #[command(flatten)]
    scope_args: ScopeArgs,
    /// Repair only against this node.
    #[arg(long, value_name = "NODE")]
    peer: Option<NodeRef>,
    #[command(flatten)]
    how: TaskArgs,
}

impl Subcommand for RepairStart {
    const EFFECT: Effect = Effect::changes::<TaskRow>();
    const EXITS: Exits =
        &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Partly, Exit::Conflict, Exit::NotFinished]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair start",
        "dynamo-ctl repair start --wait",
        "dynamo-ctl repair start --node node-3 --bucket carts --wait",
        "dynamo-ctl repair start --partition 17 --peer node-2",
        "dynamo-ctl repair start --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        begin(app, TaskKind::Repair, &self.scope_args, self.peer.as_ref(), &self.how).await
    }
}

/// Scrub stored data, and repair any corruption.
///
/// Each member verifies its record checksums and Merkle tree leaves, and corrects wrong leaves. A corrupt
/// record is never served: it is logged and fetched again from another replica.
///
/// The result also counts the corrupt blocks and files that each node has found since it started.
///
/// Exits 3 if some nodes were unreachable or did not finish. With --wait, exits 10 if corrupt records could not
/// be repaired, data files are missing or a data loss is unacknowledged, and 8 if the total wait exceeds
/// --timeout.
#[derive(Debug, Args)]
pub(super) struct RepairVerify {
    #[command(flatten)]
    scope_args: ScopeArgs,
    /// First clear the `data-loss` findings; with --node, only those of these nodes. This restores nothing.
    #[arg(long, conflicts_with_all = ["bucket", "partition"])]
    acknowledge_loss: bool,
    #[command(flatten)]
    how: TaskArgs,
}

impl Subcommand for RepairVerify {
    const EFFECT: Effect = Effect::changes::<TaskRow>();
    const EXITS: Exits = &[
        exit::CONNECT,
        exit::NODE_ACTION,
        &[Exit::Partly, Exit::Conflict, Exit::NotFinished, Exit::Degraded],
    ];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair verify --wait",
        "dynamo-ctl repair verify --node node-3 --wait --progress plain",
        "dynamo-ctl repair verify --wait -o json | jq '.items[] | select(.told.damaged + .integrity.corruptions > 0)'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.acknowledge_loss {
            integrity::acknowledge(app, &self.scope_args, self.how.dry_run).await?;
        }
        begin(app, TaskKind::Verify, &self.scope_args, None, &self.how).await
    }
}
