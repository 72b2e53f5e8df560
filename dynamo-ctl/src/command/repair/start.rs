//! `repair start` and `repair verify`: each starts a task on the members.

use clap::Args;
use shared::id::Name;
use shared::wire::repair::TaskKind;

use crate::app::App;
use crate::command::repair::begin::{How, Line, begin};
use crate::command::repair::scope::Where;
use crate::exit::Exit;
use crate::problem::Stop;
use crate::verb::{Effect, Verb};

/// Compare replicas at once, and take in what either side lacks.
///
/// Every member compares the partitions that it holds with their other owners, as it does on a schedule anyway; nothing is
/// locked, and requests are served meanwhile. Without --wait this returns as soon as the work has begun. With it, progress
/// goes to standard error, and Ctrl-C ends the watching, not the work. Exits 3 where some nodes could not be asked, were
/// lost on the way or could not compare everything, 8 when it is not done after --timeout (which with --wait means how long to wait in all).
#[derive(Debug, Args)]
pub(super) struct RepairStart {
    #[command(flatten)]
    whereabouts: Where,
    /// Only comparisons with this node.
    #[arg(long, value_name = "NODE")]
    peer: Option<Name>,
    #[command(flatten)]
    how: How,
}

impl Verb for RepairStart {
    const EFFECT: Effect = Effect::changes::<Line>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair start",
        "dynamo-ctl repair start --wait",
        "dynamo-ctl repair start --node node-3 --bucket carts --wait",
        "dynamo-ctl repair start --partition 17 --peer node-2",
        "dynamo-ctl repair start --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        begin(app, TaskKind::Repair, &self.whereabouts, self.peer.as_ref(), &self.how).await
    }
}

/// Read back everything that is stored, and mend what is damaged.
///
/// Every member reads its records, checks their sums and the leaves of its hash trees. What is damaged is never served, and is filled
/// anew from the other owners; the node's log names it. Leaves that are wrong are set right. Exits 3 where some
/// nodes could not be asked or were lost on the way, 8 when it is not done after --timeout (which with --wait means how long
/// to wait in all), 10 where damaged records could not be filled anew.
#[derive(Debug, Args)]
pub(super) struct RepairVerify {
    #[command(flatten)]
    whereabouts: Where,
    #[command(flatten)]
    how: How,
}

impl Verb for RepairVerify {
    const EFFECT: Effect = Effect::changes::<Line>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair verify --wait",
        "dynamo-ctl repair verify --node node-3 --wait --progress plain",
        "dynamo-ctl repair verify --wait -o json | jq '.items[] | select(.told.damaged > 0)'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        begin(app, TaskKind::Verify, &self.whereabouts, None, &self.how).await
    }
}
