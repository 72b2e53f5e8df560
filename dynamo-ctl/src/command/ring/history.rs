//! `ring history`: lists past ring changes.

use dynamo_types::wire::cluster::RingChange;
use dynamo_types::wire::replication::ReplicationReport;

use crate::prelude::*;
use crate::schema::change::{ChangeForm, describe};

/// List recent ring changes, newest first.
#[derive(Debug, Args)]
pub(super) struct RingHistory {}

impl Subcommand for RingHistory {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl ring history", "dynamo-ctl ring history -o json | jq '.items[0].changes'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let report = members.replication().await?;
        let items: Vec<Version> =
            members.view.history.iter().map(|change| Version::new(change, &report)).collect();
        app.output.list("ring-history", (), items)?;
        Ok(Exit::Ok)
    }
}

/// A version of the ring.
#[derive(Debug, Serialize)]
struct Version {
    #[serde(rename = "ring_version")]
    number: u64,
    at: String,
    author: String,
    /// Null for the bootstrap.
    operation: Option<String>,
    changes: Vec<ChangeForm>,
    replicas_moved: u32,
    /// Whether the previous ring can be reconstructed.
    is_remembered: bool,
}

impl Version {
    fn new(change: &RingChange, report: &ReplicationReport) -> Self {
        let replicas = change.operation.and_then(|operation| ChangeForm::of_operation(operation, report));
        Self {
            number: change.ring_version,
            at: format_timestamp(change.at_ms),
            author: change.author.clone(),
            operation: change.operation.map(|operation| operation.to_string()),
            changes: change.changes.iter().map(ChangeForm::from).chain(replicas).collect(),
            replicas_moved: change.replicas_moved,
            is_remembered: !change.before.is_empty(),
        }
    }
}

impl Item for Version {
    const KIND: &str = "ring-version";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("RING", |row| cell(row.number)),
        Column::new("WHEN", |row| cell(&row.at)),
        Column::new("BY", |row| cell(&row.author)),
        Column::new("MOVED", |row| cell(row.replicas_moved)),
        Column::new("CHANGES", |row| match row.operation {
            Some(_) => cell(describe(&row.changes)),
            None if row.number > 1 => cell("set the zones without primaries"),
            None => cell("bootstrap"),
        }),
        Column::wide("OPERATION", |row| or_dash(row.operation.as_ref())),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn the_bootstrap_is_the_first_version() {
        let rows: Vec<String> = sample::view()
            .history
            .iter()
            .map(|change| {
                Version::new(change, &sample::replication())
                    .cells(false)
                    .into_iter()
                    .map(|cell| cell.text + "|")
                    .collect()
            })
            .collect();
        assert_eq!(
            rows,
            [
                "3|2026-11-22T12:00:00Z|alice|2|join node-4 (weight 1)|",
                "1|2026-11-22T12:00:00Z|alice|24|bootstrap|"
            ]
        );
    }
}
