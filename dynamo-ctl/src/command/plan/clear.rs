//! `plan clear`: discards staged changes.

use crate::app::consent::announce;
use crate::members::freshness::require_current;
use crate::prelude::*;
use crate::schema::change::{StagedForm, staged};

/// Discard staged changes.
///
/// This discards all of them, or those with the given numbers. Each staging command prints its numbers, and `plan clear
/// --dry-run` lists them. To undo a committed plan, use `op cancel`.
#[derive(Debug, Args)]
pub(super) struct PlanClear {
    /// Numbers of staged changes [default: all].
    #[arg(value_name = "NUMBER")]
    numbers: Vec<u64>,
    /// Only show what would be discarded.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for PlanClear {
    const EFFECT: Effect = Effect::changes::<StagedForm>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl plan clear", "dynamo-ctl plan clear 7 8", "dynamo-ctl plan clear --dry-run"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let mut items = chosen(staged(&members.view, &members.replication().await?), &self.numbers)?;
        if items.is_empty() {
            require_current(app)?;
            app.output.note("nothing is staged");
            return Ok(Exit::Ok);
        }
        let mut lines = vec!["would discard:".to_owned()];
        if !self.dry_run {
            let effect = format!("discard {}", count(items.len() as u64, "staged change"));
            announce(&mut app.output, &members.view.name, &effect);
            // An empty list would also discard what someone else has staged since.
            let numbers = items.iter().map(|item| item.number).collect();
            let done = members.command(app, &Command::Clear { numbers }, &["plan show", "op list"]).await?;
            if let Done::Cleared { numbers, .. } = done {
                items.retain(|item| numbers.contains(&item.number));
            }
            lines = vec!["discarded:".to_owned()];
        }
        app.output.document(&Document { kind: "cleared", head: (), lines, items })?;
        Ok(Exit::Ok)
    }
}

/// Selects staged changes by number, or all if no number is given.
fn chosen(mut staged: Vec<StagedForm>, numbers: &[u64]) -> Result<Vec<StagedForm>, Problem> {
    if let Some(number) = numbers.iter().find(|number| staged.iter().all(|known| known.number != **number)) {
        let unknown = Problem::new(
            Exit::NotFound,
            "unknown-number",
            format!("no staged change has the number {number}"),
        );
        return Err(unknown.with_hint("run `dynamo-ctl plan clear --dry-run` to list the staged changes"));
    }
    staged.retain(|known| numbers.is_empty() || numbers.contains(&known.number));
    Ok(staged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn selects_all_by_default_and_rejects_unknown_numbers() {
        let chosen = |numbers| chosen(staged(&sample::view(), &sample::replication()), numbers);
        assert_eq!(chosen(&[]).unwrap().len(), 1);
        assert_eq!(chosen(&[7]).unwrap()[0].number, 7);
        assert_eq!(chosen(&[7, 8]).unwrap_err().exit.code(), 4);
    }
}
