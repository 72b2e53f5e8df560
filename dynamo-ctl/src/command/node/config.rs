//! `node config`: the effective configuration of one node, or the differences between all.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::wire::node::{ConfigurationReport, Setting};
use futures_util::future::join_all;

use crate::cluster::node_config::fetch;
use crate::cluster::reports::Head;
use crate::prelude::*;

/// Show a node's effective configuration, or where nodes differ.
///
/// With NODE, lists every setting in effect, including defaults. Without it, lists the settings that differ
/// between members or wait for a restart; addresses, paths, seeds and zones are not compared, but a gateway port
/// that only some nodes open is shown. Exits 3 if some
/// members did not answer.
///
/// PENDING is the value that the last reload found in the file but could not apply. For cluster-wide
/// settings, see `cluster show`.
#[derive(Debug, Args)]
pub(super) struct NodeConfig {
    /// The node, by name, id or address [default: compare all members].
    #[arg(value_name = "NODE")]
    node: Option<NodeRef>,
}

#[derive(Debug, Serialize)]
struct SettingRow {
    setting: String,
    /// Empty if it is unset.
    value: String,
    pending: Option<String>,
    default: bool,
    reloadable: bool,
    nodes: Vec<Name>,
}

impl Item for SettingRow {
    const KIND: &str = "node-setting";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("SETTING", |row| cell(&row.setting)),
        Column::new("NODES", |row| cell(join_truncated(&row.nodes, 3))),
        Column::new("APPLIED BY", |row| cell(if row.reloadable { "reload" } else { "restart" })),
        Column::wide("DEFAULT", |row| cell(if row.default { "yes" } else { "no" })),
        Column::new("PENDING", |row| {
            or_dash(row.pending.as_deref().map(shown)).warning_if(row.pending.is_some())
        }),
        Column::new("VALUE", |row| cell(shown(&row.value))),
    ];
}

fn shown(value: &str) -> &str {
    if value.is_empty() { "(unset)" } else { value }
}

impl Subcommand for NodeConfig {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Refused]];
    const EXAMPLES: &[&str] = &["dynamo-ctl node config", "dynamo-ctl node config node-1"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.check_may_monitor()?;
        let members = Members::find(app).await?;
        let nodes = selected(&members, self.node.as_ref())?;
        let answers: Vec<Result<ConfigurationReport, _>> =
            join_all(nodes.iter().map(|node| fetch(&members, node, &Query::Configuration, app.timeout())))
                .await;
        let is_answered = answers.iter().any(Result::is_ok);
        let mut reports = Vec::new();
        let mut silent = Vec::new();
        let mut lines = Vec::new();
        for (NodeView { name, .. }, answer) in nodes.into_iter().zip(answers) {
            match answer {
                Ok(report) => {
                    if let Some(error) = report.reload.and_then(|reload| reload.error) {
                        app.output.note(&format!("the last reload of {name} failed: {error}"));
                    }
                    if self.node.is_some() {
                        lines.extend(report.file.map(|file| format!("file: {file}")));
                    }
                    reports.push((name, report.settings));
                }
                Err(problem) if is_answered => {
                    app.output.note(&format!("{name} was not compared: {}", problem.why()));
                    silent.push(name.clone());
                }
                Err(problem) => return Err(problem.into()),
            }
        }
        let items = rows(&reports, self.node.is_some());
        if items.is_empty() {
            lines.push(format!(
                "no differences and no pending restarts ({} compared)",
                count(reports.len() as u64, "node")
            ));
        }
        let exit = if silent.is_empty() { Exit::Ok } else { Exit::Partly };
        app.output.document(&Document { kind: "node-config", head: Head { silent }, lines, items })?;
        Ok(exit)
    }
}

/// The named node, or else all members sorted by name.
fn selected<'a>(members: &'a Members, node: Option<&NodeRef>) -> Result<Vec<&'a NodeView>, Problem> {
    let mut nodes = match node {
        Some(node) => vec![members.known(node)?],
        None => members.members().collect(),
    };
    nodes.sort_by_key(|node| &node.name);
    Ok(nodes)
}

/// One row for each distinct state of a setting.
fn rows(reports: &[(&Name, Vec<Setting>)], shows_all: bool) -> Vec<SettingRow> {
    let known: BTreeMap<_, _> =
        reports.iter().flat_map(|(_, settings)| settings).map(|setting| (&setting.name, setting)).collect();
    let mut rows = Vec::new();
    for (name, known) in known {
        let mut states = BTreeMap::new();
        for (node, settings) in reports {
            let own = settings.iter().find(|setting| setting.name == *name);
            let Setting { value, pending, .. } = own.cloned().unwrap_or_default();
            let row = states.entry((value.clone(), pending.clone())).or_insert_with(|| SettingRow {
                setting: name.clone(),
                value,
                pending,
                default: own.is_none_or(|own| own.is_default),
                reloadable: known.is_reloadable,
                nodes: Vec::new(),
            });
            row.nodes.push((*node).clone());
        }
        let values: BTreeSet<_> = states.values().map(|row| &row.value).collect();
        // Some defaults depend on the machine.
        let differs = values.len() > 1 && !known.is_per_node && !states.values().all(|row| row.default);
        let is_port = name.starts_with("gateway.") && name.ends_with("_listen");
        let differs = differs || (is_port && values.len() > 1 && values.iter().any(|value| value.is_empty()));
        rows.extend(states.into_values().filter(|row| shows_all || differs || row.pending.is_some()));
    }
    rows
}
