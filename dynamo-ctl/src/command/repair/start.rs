//! `repair start` and `repair verify`: each starts a task on the members.

use shared::wire::repair::TaskKind;

use crate::command::repair::begin::{TaskArgs, TaskRow, begin};
use crate::command::repair::scope::ScopeArgs;
use crate::prelude::*;

/// Compare replicas now, and copy the records that either side lacks.
///
/// Every member compares its partitions with their other owners, as it also does on a schedule. Nothing is locked, and
/// requests are served meanwhile. Without --wait this returns once the work has begun. With it, progress goes to standard
/// error, and Ctrl-C stops the waiting, not the work.
///
/// Exits 3 if some nodes did not answer, were lost on the way or could not compare everything. With --wait, --timeout limits
/// the whole wait, and the exit status is 8 when it runs out.
#[derive(Debug, Args)]
pub(super) struct RepairStart {
    #[command(flatten)]
    scope_args: ScopeArgs,
    /// Only comparisons with this node.
    #[arg(long, value_name = "NODE")]
    peer: Option<Name>,
    #[command(flatten)]
    how: TaskArgs,
}

impl Verb for RepairStart {
    const EFFECT: Effect = Effect::changes::<TaskRow>();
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

/// Read back all stored data, and repair any damage.
///
/// Every member checks the checksums of its records and the leaves of its hash trees, and corrects wrong leaves. It never
/// serves a damaged record: it logs it, and fetches it again from the other owners.
///
/// Exits 3 if some nodes did not answer or were lost on the way, and 10 if damaged records could not be fetched again. With
/// --wait, --timeout limits the whole wait, and the exit status is 8 when it runs out.
#[derive(Debug, Args)]
pub(super) struct RepairVerify {
    #[command(flatten)]
    scope_args: ScopeArgs,
    #[command(flatten)]
    how: TaskArgs,
}

impl Verb for RepairVerify {
    const EFFECT: Effect = Effect::changes::<TaskRow>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair verify --wait",
        "dynamo-ctl repair verify --node node-3 --wait --progress plain",
        "dynamo-ctl repair verify --wait -o json | jq '.items[] | select(.told.damaged > 0)'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        begin(app, TaskKind::Verify, &self.scope_args, None, &self.how).await
    }
}
