//! `version`: prints the version of this program.

use crate::prelude::*;

/// Print the version of dynamo-ctl.
///
/// Does not contact the cluster. Use `upgrade show` to see the nodes' versions.
#[derive(Debug, Args)]
pub(super) struct Version {}

impl Subcommand for Version {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] = &["dynamo-ctl version", "dynamo-ctl version --jq .version"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let version = env!("CARGO_PKG_VERSION");
        let head = serde_json::json!({ "version": version });
        app.output.summary("version", head, vec![format!("dynamo-ctl {version}")], version)?;
        Ok(Exit::Ok)
    }
}
