//! `repair quarantine drop`: deletes quarantined records.

use std::collections::BTreeMap;

use crate::app::consent::{announce, confirm_or_prompt};
use crate::command::repair::quarantine::read::{Quarantine, QuarantinedKey};
use crate::command::repair::quarantine::report::{Outcome, OutcomeRow, print};
use crate::command::repair::quarantine::selection::Selection;
use crate::prelude::*;

/// Maximum keys per request.
const BATCH_KEYS: usize = 256;

/// Delete quarantined records permanently.
///
/// Data that exists only in these records is lost. Exits 3 if some could not be deleted, or some members do
/// not respond.
#[derive(Debug, Args)]
pub(super) struct QuarantineDrop {
    #[command(flatten)]
    selection: Selection,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Only list the records that would be deleted.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for QuarantineDrop {
    const EFFECT: Effect = Effect::changes::<OutcomeRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair quarantine drop cart:42",
        "dynamo-ctl repair quarantine drop --all --node node-3 --yes",
        "dynamo-ctl repair quarantine drop --all --bucket carts --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let (held, missing) = Quarantine::select(app, &members, &map, &self.selection).await?;
        let outcome = if self.dry_run { Outcome::WouldDrop } else { Outcome::Dropped };
        let mut lines: Vec<OutcomeRow> =
            held.iter().map(|held| OutcomeRow::new(held, outcome, &map)).collect();
        if !self.dry_run {
            let effect = format!("permanently delete {} from quarantine", count(held.len() as u64, "key"));
            announce(&mut app.output, &map.name, &effect);
            confirm_or_prompt(&mut app.output, self.yes, "delete them?").await?;
            let everywhere = held.iter().map(|held| held.nodes.iter().chain(&held.corrupt).collect());
            let failed = drop_all(app, &members, held.iter().zip(everywhere)).await?;
            for (held, line) in held.iter().zip(&mut lines) {
                if let Some(problem) = failed.get(&(held.bucket, held.key.clone())) {
                    line.fail(problem.clone());
                }
            }
        }
        print(&mut app.output, "quarantine-dropped", self.dry_run, lines, missing)
    }
}

/// Deletes each key from the quarantine of the given nodes. Returns the keys that failed on any node, with
/// the errors.
pub(super) async fn drop_all<'a>(
    app: &mut App,
    members: &Members,
    keys: impl Iterator<Item = (&'a QuarantinedKey, Vec<&'a NodeView>)>,
) -> Result<BTreeMap<(BucketId, Key), Problem>, Stop> {
    let mut by_node = BTreeMap::<NodeId, (&NodeView, Vec<(BucketId, Key)>)>::new();
    for (held, nodes) in keys {
        for node in nodes {
            let (_, keys) = by_node.entry(node.node).or_insert_with(|| (node, Vec::new()));
            keys.push((held.bucket, held.key.clone()));
        }
    }
    let mut failed = BTreeMap::new();
    for (node, keys) in by_node.into_values() {
        for keys in keys.chunks(BATCH_KEYS) {
            let change = Command::DropQuarantined { keys: keys.to_vec() };
            let mut answers = members.command_each(app, std::slice::from_ref(node), &change).await?;
            if let Some(Err(problem)) = answers.pop() {
                failed.extend(keys.iter().map(|key| (key.clone(), problem.clone())));
            }
        }
    }
    Ok(failed)
}
