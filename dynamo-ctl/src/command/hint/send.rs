//! `hint send`: delivers hints now.

use crate::command::hint::follow::{DeliveryHead, DeliveryRow, Outcome, begin, check_outcomes, follow};
use crate::command::hint::read::{HintReports, owner_state};
use crate::prelude::*;
use crate::progress::Mode;

/// Deliver hints now, and wait for completion.
///
/// Hinted handoff starts automatically when a node returns. This makes the nodes rescan all hints, and waits
/// up to --timeout. Hints for an unreachable node are kept. Hints for a former owner go to the current
/// owners. Exits 3 if some hints cannot be delivered, and 8 if delivery is still in progress.
#[derive(Debug, Args)]
pub(super) struct HintSend {
    /// Only hints for this node.
    #[arg(long, value_name = "NODE")]
    owner: Option<NodeRef>,
    /// Only hints that this node holds.
    #[arg(long, value_name = "NODE")]
    from: Option<NodeRef>,
    /// Progress display; `auto` shows it only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
    /// Only show what would be sent.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for HintSend {
    const EFFECT: Effect = Effect::changes::<DeliveryRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Partly, Exit::NotFinished]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl hint send",
        "dynamo-ctl hint send --owner node-3 --timeout 10m",
        "dynamo-ctl hint send --from node-1 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let owner = self.owner.as_ref().map(|name| members.member(name)).transpose()?.map(|node| node.node);
        let kept = HintReports::read(&members, self.from.as_ref()).await?;
        let mut lines = DeliveryRow::all(&members, &kept, owner);
        if lines.is_empty() && kept.silent.is_empty() {
            app.output.note("no pending hints");
        }
        if !self.dry_run && !lines.is_empty() {
            let holders = kept.holders(owner);
            begin(app, &members, &holders, &Command::SendHints { owner }, &mut lines).await?;
            let down_reason = |line: &DeliveryRow| {
                let node = members.view.nodes.iter().find(|node| node.node == line.owner_id);
                let state = owner_state(node);
                matches!(state, "down" | "suspect").then(|| format!("{} is {state}", line.owner))
            };
            follow(app, &members, &holders, &mut lines, self.progress.quiet_unless_terminal(), |line, _| {
                if line.left == 0 {
                    line.outcome = Outcome::Done;
                } else if let Some(why) = down_reason(line) {
                    line.outcome = Outcome::Stays;
                    line.why = Some(why);
                }
            })
            .await?;
        }
        let result = check_outcomes(&lines, "not delivered yet");
        let head = DeliveryHead::of(&lines, self.dry_run);
        app.output.list("hints-sent", head, lines)?;
        result?;
        kept.missing().map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
    }
}
