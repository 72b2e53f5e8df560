//! `client errors`: which client gets which error.

use dynamo_ops::clients::merge_errors;

use crate::args::clients::{Who, is_selected};
use crate::cluster::reports::{Head, Reports};
use crate::prelude::*;

/// List the errors that clients get, by code, bucket and Redis command.
///
/// The most frequent in the last minute come first. Missing keys, false conditions and the probes of client
/// libraries are not errors. `-o wide` adds a sample message, and `dynamo-ctl explain CODE` describes a code. Exits 3 if some members do not respond.
#[derive(Debug, Args)]
pub(super) struct ClientErrorList {
    /// Only the clients of this node.
    #[arg(long, value_name = "NAME")]
    node: Option<Name>,
    /// Only this token, certificate or IP address.
    #[arg(long, value_name = "WHO")]
    client: Option<String>,
}

impl Subcommand for ClientErrorList {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Refused]];
    const EXAMPLES: &[&str] = &["dynamo-ctl client errors", "dynamo-ctl client errors --client shop -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.check_may_monitor()?;
        let reports = Reports::of_clients(&Members::find(app).await?, self.node.as_ref()).await?.any()?;
        let mut errors = merge_errors(reports.iter());
        errors.retain(|errors| is_selected(&errors.client, self.client.as_deref()));
        if errors.is_empty() {
            app.output.note("no matching errors since the nodes started");
        }
        let rows = errors.into_iter().map(|errors| ErrorRow {
            who: Who::from(&errors.client),
            code: errors.code,
            bucket: errors.bucket,
            command: errors.command,
            recent: errors.recent,
            total: errors.total,
            message: errors.message,
            last_seen: format_timestamp(errors.last_ms),
        });
        app.output.list("client-errors", Head { silent: reports.silent() }, rows.collect())?;
        reports.exit()
    }
}

#[derive(Debug, Serialize)]
struct ErrorRow {
    #[serde(flatten)]
    who: Who,
    code: String,
    bucket: Option<Name>,
    command: Option<String>,
    recent: u64,
    total: u64,
    last_seen: String,
    /// A sample, if it cannot quote a secret or a value.
    message: Option<String>,
}

impl Item for ErrorRow {
    const KIND: &str = "client-error";
    const OPTIONAL: &[&str] = &["PROTOCOL", "ADDRESS", "TOTAL"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("CLIENT", |row| or_dash(row.who.client.as_ref())),
        Column::new("ADDRESS", |row| or_dash(row.who.address.as_ref())),
        Column::new("PROTOCOL", |row| or_dash(row.who.protocol)),
        Column::new("CODE", |row| cell(&row.code)),
        Column::new("BUCKET", |row| or_dash(row.bucket.as_ref())),
        Column::new("COMMAND", |row| or_dash(row.command.as_ref())),
        Column::new("LAST MINUTE", |row| cell(row.recent).bad_if(row.recent > 0)),
        Column::new("TOTAL", |row| cell(row.total)),
        Column::wide("LAST SEEN", |row| cell(&row.last_seen)),
        Column::wide("MESSAGE", |row| or_dash(row.message.as_ref())),
    ];
}
