//! `op list`: what is under way, and what was last.

use crate::form::operation::OperationForm;
use crate::prelude::*;

/// List operations: the one under way, and the last that ended, the newest first.
///
/// MOVED counts partitions whose new owners answer. `ring history` shows all that ever changed the ring.
#[derive(Debug, Args)]
pub(super) struct OpList {}

impl Verb for OpList {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl op list",
        "dynamo-ctl op list -o wide",
        "dynamo-ctl op list -o json | jq '.items[] | select(.state == \"running\")'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let view = Members::find(app).await?.view;
        let items: Vec<OperationForm> =
            view.operations.iter().map(|operation| OperationForm::new(operation, &view)).collect();
        if items.is_empty() {
            app.output.note("there is no operation");
        }
        app.output.list("operations", (), items)?;
        Ok(Exit::Ok)
    }
}
