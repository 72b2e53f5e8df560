//! `hint drop`: drops the hints for an absent owner.

use shared::wire::admin::Admin;
use shared::wire::cluster::NodeView;

use crate::command::hint::follow::{DeliveryHead, DeliveryRow, Outcome, begin, follow, verdict};
use crate::command::hint::read::{Kept, standing};
use crate::consent::Confirm;
use crate::prelude::*;
use crate::progress::Mode;

/// Drop the hints for an absent owner.
///
/// A hint counted towards a write's quorum. So each record first goes to the other owners of its key, and is dropped only
/// when W of them have synced it. No acknowledged write is lost, and the owner gets the records from the others when it
/// returns.
///
/// Hints that too few owners confirm stay, and the exit status is 3. --accept-loss drops them too, which loses any
/// acknowledged write that has no other copy. The command is refused while the owner answers.
#[derive(Debug, Args)]
pub(super) struct HintDrop {
    /// The absent owner.
    #[arg(long, value_name = "NODE")]
    owner: Name,
    /// Only hints that this node holds.
    #[arg(long, value_name = "NODE")]
    from: Option<Name>,
    /// Also drop unconfirmed hints. Acknowledged writes may be lost.
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    confirm: Confirm,
    /// Only say what would be given up.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Verb for HintDrop {
    const EFFECT: Effect = Effect::changes::<DeliveryRow>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl hint drop --owner node-3 --dry-run",
        "dynamo-ctl hint drop --owner node-3 --confirm=node-3",
        "dynamo-ctl hint drop --owner node-3 --from node-1 --accept-loss --confirm=node-3",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let owner = members.member(&self.owner)?.clone();
        refuse_one_that_answers(&owner)?;
        let mut kept = Kept::read(&members, self.from.as_ref()).await?;
        // What it keeps itself is for others, and that it is away is why this is done.
        kept.silent.retain(|(node, _)| node.node != owner.node);
        let mut lines = DeliveryRow::all(&members, &kept, Some(owner.node));
        if lines.is_empty() {
            app.output.note(&format!("nothing is kept for {}", owner.name));
        }
        if !self.dry_run && !lines.is_empty() {
            let hints: u64 = lines.iter().map(|line| line.before).sum();
            app.output.tell(&self.warning(&owner, hints));
            self.confirm.wait(&mut app.output, &owner.name).await?;
            self.give_up(app, &members, &kept, &owner, &mut lines).await?;
        }
        let judged = if self.dry_run { Ok(Exit::Ok) } else { verdict(&lines, "are not given up yet") };
        let head = DeliveryHead::of(&lines, self.dry_run);
        app.output.list("hints-dropped", head, lines)?;
        match (judged, kept.missing()) {
            (Ok(exit), None) => Ok(exit),
            (Err(problem), _) => {
                let hint = "they go by themselves when enough owners are back; --accept-loss forgets them all the same";
                let is_kept = problem.code == "hints-stay" && problem.hint.is_none();
                Err(if is_kept { problem.try_this(hint) } else { problem }.into())
            }
            (Ok(_), Some(problem)) => Err(problem.into()),
        }
    }
}

impl HintDrop {
    fn warning(&self, owner: &NodeView, hints: u64) -> Vec<String> {
        let (hints, name) = (count(hints, "hint"), &owner.name);
        let what = if self.accept_loss {
            format!(
                "{hints} for {name} would be forgotten as they are: acknowledged writes that are nowhere else would be LOST."
            )
        } else {
            format!(
                "{hints} for {name} would be given to the other owners, and forgotten where W of them have confirmed."
            )
        };
        vec![what]
    }

    async fn give_up(
        &self,
        app: &mut App,
        members: &Members,
        kept: &Kept,
        owner: &NodeView,
        lines: &mut [DeliveryRow],
    ) -> Result<(), Stop> {
        let change = Admin::DropHints { owner: owner.node, accepts_loss: self.accept_loss };
        let keepers = kept.keepers(Some(owner.node));
        begin(app, members, &keepers, &change, lines).await?;
        follow(app, members, &keepers, lines, Mode::None, |line, view| {
            // A node forgets what it was asked when it is started again: then nothing is under way there.
            let Some(drop) = view.drops.iter().find(|drop| drop.owner == line.owner_id) else {
                line.outcome = Outcome::Stays;
                line.why = Some("the node was started again meanwhile".to_owned());
                return;
            };
            if drop.ended_ms.is_some() {
                line.outcome =
                    if drop.stays == 0 && drop.reason.is_none() { Outcome::Done } else { Outcome::Stays };
                line.why.clone_from(&drop.reason);
            }
        })
        .await?;
        Ok(())
    }
}

fn refuse_one_that_answers(owner: &NodeView) -> Result<(), Problem> {
    if standing(Some(owner)) != "up" {
        return Ok(());
    }
    let error = format!("{} answers: what is kept for it goes home", owner.name);
    Err(Problem::new(Exit::Refused, "owner-answers", error)
        .try_this(format!("`dynamo-ctl hint send --owner {}` sends it at once", owner.name)))
}
