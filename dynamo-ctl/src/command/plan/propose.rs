//! `plan propose`: compares rebalancing options.

use clap::ValueEnum;
use dynamo_types::balance::Measure;
use dynamo_types::wire::plan::{Objective, Proposal};
use dynamo_types::wire::replication::PlanQuery;

use crate::prelude::*;
use crate::schema::change::{ChangeForm, Kind, describe};
use crate::schema::plan::PlanFile;
use crate::staging::by_load::{self, Rebalancing};
use crate::staging::staged;
use crate::units::percent;

/// Compare options for rebalancing the cluster.
///
/// Shows candidate plans with their cost and benefit, best first, followed by the commands for each. The
/// candidate `by load` is the plan of `dynamo-ctl rebalance`. SKEW compares replica counts with weights.
/// Nothing is staged. -o json includes the plans in the format that `plan apply` reads.
#[derive(Debug, Args)]
pub(super) struct PlanPropose {
    /// What to optimise: balance (load), network traffic (bytes) or replicas moved (moves).
    #[arg(long, value_name = "OBJECTIVE", default_value = "load")]
    objective: Aim,
    /// Maximum number of replicas to move [default: unlimited].
    #[arg(long, value_name = "N")]
    max_moves: Option<u32>,
}

/// What a proposal is to be good at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Aim {
    Bytes,
    Load,
    Moves,
}

impl From<Aim> for Objective {
    fn from(aim: Aim) -> Self {
        match aim {
            Aim::Bytes => Self::Bytes,
            Aim::Load => Self::Load,
            Aim::Moves => Self::Moves,
        }
    }
}

impl Subcommand for PlanPropose {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::PLAN];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan propose",
        "dynamo-ctl plan propose --objective moves --max-moves 100",
        "dynamo-ctl plan propose -o json | jq '.items[0].plan' | dynamo-ctl plan apply -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let proposals = members
            .observer()
            .proposals_of_any(members.order(), self.objective.into(), self.max_moves)
            .await?;
        let staged = staged(&members.view, &members.replication().await?);
        let mut items: Vec<Candidate> =
            proposals.iter().map(|proposal| Candidate::new(proposal, &members.view, &staged)).collect();
        match by_load::plan(app, &members, &Measure::ALL, self.max_moves).await {
            Ok(rebalance) => self.add_by_load(&mut items, rebalance),
            Err(problem) => app.output.note(&format!("no proposal by load: {}", problem.error)),
        }
        let after: Vec<String> = items.iter().flat_map(|item| item.instructions(self.max_moves)).collect();
        let head = ProposalsHead { objective: self.objective.into(), moves_max: self.max_moves };
        app.output
            .document_with_footer(&Document { kind: "proposals", head, lines: Vec::new(), items }, &after)?;
        Ok(Exit::Ok)
    }
}

impl PlanPropose {
    fn add_by_load(&self, items: &mut Vec<Candidate>, rebalance: Rebalancing) {
        let plan = &rebalance.plan.plan;
        let position = match self.objective {
            _ if self.max_moves.is_some_and(|most| plan.replicas_moved > most) => return,
            _ if rebalance.change.is_none() => items.len(),
            Aim::Load => 0,
            Aim::Bytes => items.partition_point(|item| item.plan.plan.bytes <= plan.bytes),
            Aim::Moves => items.partition_point(|item| item.plan.plan.replicas_moved <= plan.replicas_moved),
        };
        let why = format!("Places partitions by {}; {}.", rebalance.window(), rebalance.peaks());
        items.insert(position, Candidate { title: "by load".to_owned(), why, plan: rebalance.plan });
    }
}

/// The parameters of the request.
#[derive(Debug, Serialize)]
struct ProposalsHead {
    objective: Objective,
    moves_max: Option<u32>,
}

/// One rebalancing option.
#[derive(Debug, Serialize)]
struct Candidate {
    title: String,
    why: String,
    plan: PlanFile,
}

impl Candidate {
    fn new(proposal: &Proposal, view: &ClusterView, staged: &PlanQuery) -> Self {
        let plan = PlanFile::of_cluster(&proposal.plan, view, staged);
        Self { title: proposal.title.clone(), why: proposal.why.clone(), plan }
    }

    /// The option's rationale, and the commands that stage it.
    fn instructions(&self, moves_max: Option<u32>) -> Vec<String> {
        let mut lines = vec![format!("{}: {}", self.title, self.why)];
        if self.plan.plan.changes.is_empty() {
            lines.push("  nothing to stage".to_owned());
        }
        let changes = &self.plan.plan.changes;
        lines.extend(changes.iter().filter_map(command).map(|command| format!("  dynamo-ctl {command}")));
        if changes.iter().any(|change| !change.load.is_empty()) {
            let first = if changes.len() > 1 { "dynamo-ctl plan commit --wait && " } else { "" };
            let limit = moves_max.map_or_else(String::new, |most| format!(" --max-moves {most}"));
            lines.push(format!("  {first}dynamo-ctl rebalance{limit}"));
        }
        lines
    }
}

/// The command that stages a change.
fn command(form: &ChangeForm) -> Option<String> {
    let ChangeForm { change, node, weight, zone, is_new_zone, by, replicas, .. } = form;
    let node = node.as_ref().map_or("", Name::as_str);
    let weight = weight.unwrap_or(1);
    let zone = zone.as_ref().map(ToString::to_string);
    Some(match change {
        Kind::Join => {
            let zone = zone.map_or_else(String::new, |zone| format!(" --zone {zone}"));
            format!("node join {node} --weight {weight}{zone}")
        }
        Kind::Leave => format!("node leave {node}"),
        Kind::Replace => {
            format!("node replace {node} --by {}", by.as_ref().map_or_default(ToString::to_string))
        }
        Kind::Remove => format!("node remove {node}"),
        Kind::Weight => format!("node weight {node} {weight}"),
        Kind::Zone => {
            let new = if *is_new_zone == Some(true) { " --new" } else { "" };
            format!("node zone {node} {}{new}", zone.unwrap_or_default())
        }
        Kind::Replicas => format!("cluster set --replicas {}", replicas.unwrap_or_default()),
        Kind::Reassign => return None,
    })
}

impl Item for Candidate {
    const KIND: &str = "proposal";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("PROPOSAL", |row| cell(&row.title)),
        Column::new("PLAN", |row| cell(row.name())),
        Column::new("MOVES", |row| cell(row.plan.plan.replicas_moved)),
        Column::new("BYTES", |row| cell(format_bytes(row.plan.plan.bytes))),
        Column::new("TIME", |row| or_dash(row.plan.plan.estimate_ms().map(format_duration))),
        Column::new("SKEW", |row| {
            let before = row.plan.plan.skew_before_permille;
            let after = row.plan.plan.skew_after_permille;
            cell(percent(before.into())).becomes(&cell(percent(after.into())))
        }),
        Column::new("LIVE", |row| {
            cell(format!("{} of {}", row.plan.plan.live_replicas_least, row.plan.plan.n))
        }),
        Column::wide("ZONED", |row| {
            cell(row.plan.plan.zoned_before).becomes(&cell(row.plan.plan.zoned_after))
        }),
        Column::wide("CHANGES", |row| {
            cell(describe(&row.plan.plan.changes)).dash_if(row.plan.plan.changes.is_empty())
        }),
    ];

    fn name(&self) -> String {
        self.plan.plan.plan.clone().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::plan::Change;

    use super::*;
    use crate::schema::sample;

    #[test]
    fn every_change_has_a_command_that_the_command_line_understands() {
        let name = sample::name;
        for change in [
            Change::Join { node: name(4), weight: 2, zone: Some(name(9)) },
            Change::Join { node: name(4), weight: 1, zone: None },
            Change::Leave { node: name(1) },
            Change::Replace { node: name(1), by: name(4) },
            Change::Remove { node: name(1) },
            Change::Weight { node: name(1), weight: 3 },
            Change::Zone { node: name(1), zone: name(9), is_new: true },
        ] {
            let line = format!("dynamo-ctl {}", command(&ChangeForm::from(&change)).unwrap());
            crate::cli::command()
                .try_get_matches_from(line.split(' '))
                .unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }
}
