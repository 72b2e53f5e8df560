//! `upgrade show`: shows each member's release and the next upgrade step.

use dynamo_types::wire::Protocol;

use crate::command::upgrade::running::{MemberRelease, behind, newest, releases};
use crate::prelude::*;

/// Show each member's release and the next step of an upgrade.
///
/// Members of different releases can run together. The cluster's protocol version limits it to features that
/// all of them support, and changes only with `dynamo-ctl upgrade finish`. Until then, any member can be
/// downgraded. See dynamo-upgrade(7).
#[derive(Debug, Args)]
pub(super) struct UpgradeShow {}

impl Subcommand for UpgradeShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl upgrade show",
        "dynamo-ctl upgrade show --jq '.items[] | select(.release != \"0.8.0\").name'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let running = releases(app, &members).await;
        let protocol = members.view.protocol;
        let newest = newest(&running);
        let waits_for = behind(&running, newest);
        let next = match (protocol < newest, waits_for.is_empty()) {
            _ if protocol < Protocol::OLDEST_LIVE => {
                "`dynamo-ctl upgrade finish`: release 0.8 and later need protocol 7"
            }
            (false, true) => "nothing: no upgrade is in progress",
            (true, true) => "`dynamo-ctl upgrade finish`, once you no longer need to downgrade",
            (_, false) => "install the newest release on the remaining members",
        };
        let mut lines = vec![format!(
            "cluster {} is at protocol {protocol}; its members support up to {newest}",
            members.view.name
        )];
        lines.extend(waits_for.iter().map(|line| format!("! {line}")));
        lines.push(format!("next: {next}"));
        let head = Upgrade {
            cluster: members.view.name.to_string(),
            protocol: protocol.number(),
            newest: newest.number(),
            is_finished: protocol >= newest && waits_for.is_empty(),
            waits_for,
            next,
        };
        let items = running.iter().map(ReleaseRow::new).collect();
        app.output.document(&Document { kind: "upgrade", head, lines, items })?;
        Ok(Exit::Ok)
    }
}

/// The state of an upgrade.
#[derive(Debug, Serialize)]
struct Upgrade {
    cluster: String,
    /// The cluster's protocol, which every member must support.
    protocol: u16,
    /// The newest protocol that any member supports.
    newest: u16,
    is_finished: bool,
    waits_for: Vec<String>,
    next: &'static str,
}

#[derive(Debug, Serialize)]
struct ReleaseRow {
    name: String,
    /// Null if the member did not respond.
    release: Option<String>,
    /// The newest protocol that the member supports.
    protocol: Option<u16>,
    error: Option<String>,
}

impl ReleaseRow {
    fn new((node, program): &MemberRelease) -> Self {
        let known = program.as_ref().ok();
        Self {
            name: node.name.to_string(),
            release: known.map(|program| program.version.clone()),
            protocol: known.map(|program| program.speaks.number()),
            error: program.as_ref().err().cloned(),
        }
    }
}

impl Item for ReleaseRow {
    const KIND: &str = "release";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name).bad_if(row.error.is_some())),
        Column::new("RELEASE", |row| or_unknown(row.release.as_ref()).bad_if(row.error.is_some())),
        Column::new("PROTOCOL", |row| or_unknown(row.protocol).bad_if(row.error.is_some())),
    ];
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::Protocol;
    use dynamo_types::wire::control::{Query, Report};

    use crate::schema::sample::whoami;
    use crate::tests::fake::FakeCluster;

    #[tokio::test]
    async fn an_older_release_with_the_same_protocol_is_named() {
        let cluster = FakeCluster::new();
        cluster.with(|fake| {
            fake.view.protocol = Protocol::NEWEST;
            fake.view.nodes.truncate(2);
            fake.queries = Box::new(|number, query| {
                let mut whoami = whoami(number as u64 + 1);
                whoami.program = format!("0.{}.0", 9 + number);
                whoami.speaks = Protocol::NEWEST;
                matches!(query, Query::Whoami).then_some(Ok(Report::Whoami(whoami)))
            });
        });
        let shown = cluster.run("upgrade show -o json").await.json();
        assert_eq!(shown["waits_for"], serde_json::json!(["node-1 still runs release 0.9.0"]));
        assert_eq!(shown["is_finished"], false);
    }
}
