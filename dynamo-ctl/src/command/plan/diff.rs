//! `plan diff`: what changes, partition by partition.

use crate::prelude::*;
use crate::staging::diff::{between, document, moves};
use crate::staging::file;
use crate::staging::staged_plan;

/// Show the partitions that a plan reassigns.
///
/// With no file, compares the current ring with the staged plan. With one file, compares that plan with its
/// base ring. With two, compares the results of both plans, which must have the same base ring. Unchanged
/// partitions are omitted.
#[derive(Debug, Args)]
pub(super) struct PlanDiff {
    /// A plan file; `-` for standard input.
    #[arg(value_name = "A")]
    first: Option<PathBuf>,
    /// A second plan file to compare with.
    #[arg(value_name = "B")]
    second: Option<PathBuf>,
}

impl Subcommand for PlanDiff {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::PLAN];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan diff",
        "dynamo-ctl plan diff friday.json",
        "dynamo-ctl plan diff friday.json monday.json -o csv",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (from, to, items) = match (&self.first, &self.second) {
            (None, _) => {
                let members = Members::find(app).await?;
                moves(&staged_plan(&members).await?.plan)
            }
            (Some(path), None) => moves(&file::read(path).await?.plan),
            (Some(first), Some(second)) => {
                between(&file::read(first).await?.plan, &file::read(second).await?.plan)?
            }
        };
        app.output.document(&document(from, to, items))?;
        Ok(Exit::Ok)
    }
}
