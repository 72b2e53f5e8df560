//! `hint drop`: drops the hints for an unreachable node.

use crate::app::consent::{Confirm, announce};
use crate::command::hint::follow::{DeliveryHead, DeliveryRow, Outcome, begin, check_outcomes, follow};
use crate::command::hint::read::{HintReports, owner_state};
use crate::prelude::*;
use crate::progress::Mode;

/// Drop the hints for an unreachable node.
///
/// Hints count towards write quorums, so each is first copied to the key's other replicas, and dropped only
/// once W of them have synced it. No acknowledged write is lost, and the node catches up through anti-entropy
/// repair when it returns.
///
/// Hints that too few replicas confirm are kept, and the exit status is 3. --accept-loss drops them too,
/// which loses any acknowledged write that has no other copy. The command is refused while the node is up.
#[derive(Debug, Args)]
pub(super) struct HintDrop {
    /// The unreachable node that the hints are for.
    #[arg(long, value_name = "NODE")]
    owner: NodeRef,
    /// Only hints that this node holds.
    #[arg(long, value_name = "NODE")]
    from: Option<NodeRef>,
    /// Also drop unconfirmed hints. Acknowledged writes may be lost.
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    confirm: Confirm,
    /// Only show what would be dropped.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for HintDrop {
    const EFFECT: Effect = Effect::changes::<DeliveryRow>();
    const EXITS: Exits =
        &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Partly, Exit::Conflict, Exit::NotFinished]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl hint drop --owner node-3 --dry-run",
        "dynamo-ctl hint drop --owner node-3 --confirm=node-3",
        "dynamo-ctl hint drop --owner node-3 --from node-1 --accept-loss --confirm=node-3",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let owner = members.member(&self.owner)?.clone();
        ensure_unreachable(&owner)?;
        let mut kept = HintReports::read(&members, self.from.as_ref()).await?;
        // The owner is expected to be unreachable, and any hints that it holds are for other nodes.
        kept.silent.retain(|(node, _)| node.node != owner.node);
        let mut lines = DeliveryRow::all(&members, &kept, Some(owner.node));
        if lines.is_empty() && kept.silent.is_empty() {
            app.output.note(&format!("no hints for {}", owner.name));
        }
        if !self.dry_run && !lines.is_empty() {
            let hints: u64 = lines.iter().map(|line| line.before).sum();
            announce(&mut app.output, &members.view.name, &self.effect(&owner, hints));
            self.confirm.wait(&mut app.output, &owner.name).await?;
            self.drop_hints(app, &members, &kept, &owner, &mut lines).await?;
        }
        let result = check_outcomes(&lines, "not dropped yet");
        let head = DeliveryHead::of(&lines, self.dry_run);
        app.output.list("hints-dropped", head, lines)?;
        result.map_err(|problem| {
            let hint = "retry when more replicas are up, or use --accept-loss to drop them anyway";
            if problem.code == "hints-stay" { problem.with_hint(hint) } else { problem }
        })?;
        kept.missing().map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
    }
}

impl HintDrop {
    fn effect(&self, owner: &NodeView, hints: u64) -> String {
        let hints = count(hints, "hint");
        let name = &owner.name;
        if self.accept_loss {
            format!(
                "drop {hints} for {name} without confirmation from other replicas: acknowledged writes with no other copy will be LOST"
            )
        } else {
            format!("copy {hints} for {name} to the other replicas, and drop those that W replicas confirm")
        }
    }

    async fn drop_hints(
        &self,
        app: &mut App,
        members: &Members,
        kept: &HintReports,
        owner: &NodeView,
        lines: &mut [DeliveryRow],
    ) -> Result<(), Stop> {
        let change = Command::DropHints { owner: owner.node, accepts_loss: self.accept_loss };
        let holders = kept.holders(Some(owner.node));
        begin(app, members, &holders, &change, lines).await?;
        follow(app, members, &holders, lines, Mode::None, |line, view| {
            // A drop request does not survive a restart of the node.
            let Some(drop) = view.drops.iter().find(|drop| drop.owner == line.owner_id) else {
                line.outcome = Outcome::Stays;
                line.why = Some("the node restarted".to_owned());
                return;
            };
            if drop.ended_ms.is_some() {
                line.outcome =
                    if drop.stays == 0 && drop.reason.is_none() { Outcome::Done } else { Outcome::Stays };
                line.why.clone_from(&drop.reason);
            }
        })
        .await
    }
}

fn ensure_unreachable(owner: &NodeView) -> Result<(), Problem> {
    if owner_state(Some(owner)) != "up" {
        return Ok(());
    }
    let error = format!("{} is up, so its hints will be delivered", owner.name);
    Err(Problem::new(Exit::Refused, "owner-answers", error)
        .with_hint(format!("run `dynamo-ctl hint send --owner {}` to deliver them now", owner.name)))
}
