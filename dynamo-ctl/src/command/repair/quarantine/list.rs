//! `repair quarantine list`: lists quarantined records.

use crate::command::repair::quarantine::read::Quarantine;
use crate::prelude::*;
use crate::schema::quarantine::QuarantinedForm;

/// List quarantined records.
///
/// Nodes quarantine corrupt records. A node that returns with a stale store, such as an old backup, also
/// quarantines records that no other replica has, because those keys may have been deleted since. Quarantined
/// records are not served; `restore` or `drop` them. Exits 3 if some members do not respond.
#[derive(Debug, Args)]
pub(super) struct QuarantineList {
    /// Only this node's quarantine.
    #[arg(long, value_name = "NODE")]
    node: Option<NodeRef>,
}

impl Subcommand for QuarantineList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair quarantine list",
        "dynamo-ctl repair quarantine list --node node-3",
        "dynamo-ctl repair quarantine list -o jsonl | jq -c '{node, bucket, key}'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let quarantine = Quarantine::read(app, &members, self.node.as_ref()).await?;
        let form = |(node, record): &(NodeView, _)| QuarantinedForm::new(node.name.as_str(), record, &map);
        let items: Vec<QuarantinedForm> = quarantine.records.iter().map(form).collect();
        if items.is_empty() && quarantine.silent.is_empty() {
            app.output.note("no quarantined records");
        }
        let silent = quarantine.silent.iter().map(|(node, _)| node.name.to_string()).collect();
        app.output.list("quarantine", QuarantineHead { silent }, items)?;
        quarantine.missing().map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
    }
}

#[derive(Debug, Serialize)]
struct QuarantineHead {
    /// Members that did not respond.
    silent: Vec<String>,
}
