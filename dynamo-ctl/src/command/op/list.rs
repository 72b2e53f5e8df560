//! `op list`: lists running and recent operations.

use crate::prelude::*;
use crate::schema::operation::OperationForm;

/// List running and recent operations, newest first.
///
/// MOVED counts partitions now served by their new owners. See `ring history` for older ring changes.
#[derive(Debug, Args)]
pub(super) struct OpList {}

impl Subcommand for OpList {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl op list",
        "dynamo-ctl op list -o wide",
        "dynamo-ctl op list -o json | jq '.items[] | select(.state == \"running\")'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let view = &members.view;
        let report = members.replication().await?;
        let form = |operation| OperationForm::new(operation, view).with_replication(&report);
        let items: Vec<OperationForm> = view.operations.iter().map(form).collect();
        if items.is_empty() {
            app.output.note("no operations");
        }
        app.output.list("operations", (), items)?;
        Ok(Exit::Ok)
    }
}
