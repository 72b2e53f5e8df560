//! `node reload`: makes a node reread its configuration file and certificates.

use dynamo_types::wire::node::ConfigurationReport;

use crate::cluster::node_config::fetch;
use crate::prelude::*;

/// Reload a node's configuration file and certificates, as SIGHUP does.
///
/// The node applies the log level and its limits, and names each changed setting that needs a restart.
/// `node config NODE` shows which settings a reload applies.
///
/// Exits 9 if the file is invalid, in which case no setting changes, or if the certificates are, in which
/// case the current ones stay in use.
#[derive(Debug, Args)]
pub(super) struct NodeReload {
    /// The node, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
}

#[derive(Debug, Serialize)]
struct Reloaded {
    node: Name,
    applied: Vec<String>,
    pending_restart: Vec<String>,
}

impl Subcommand for NodeReload {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl node reload node-1", "dynamo-ctl node reload node-1 --jq .pending_restart"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.known(&self.node)?;
        members.command_each(app, std::slice::from_ref(node), &Command::Reload).await?.pop().transpose()?;
        let report: ConfigurationReport = fetch(&members, node, &Query::Configuration, app.timeout())
            .await
            .map_err(Problem::after_change)?;
        let applied = report.reload.unwrap_or_default().applied;
        let mut lines = vec![format!("reloaded {}", node.name)];
        let mut pending_restart = Vec::new();
        for setting in report.settings {
            if applied.contains(&setting.name) {
                lines.push(format!("applied: {} = {}", setting.name, setting.value));
            } else if setting.pending.is_some() {
                pending_restart.push(setting.name);
            }
        }
        if !pending_restart.is_empty() {
            lines.push(format!("restart required to apply: {}", pending_restart.join(", ")));
        } else if applied.is_empty() {
            lines.push("no settings changed".to_owned());
        }
        let reloaded = Reloaded { node: node.name.clone(), applied, pending_restart };
        app.output.summary("node-reload", reloaded, lines, node.name.as_str())?;
        Ok(Exit::Ok)
    }
}
