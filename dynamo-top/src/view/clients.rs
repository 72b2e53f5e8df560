//! Lists clients with their load and errors.

use jiff::tz::TimeZone;

use super::listing::{Listing, Row};
use super::value::Value;
use crate::model::Model;
use crate::model::clients::{ClientRow, ErrorCount};
use crate::text;
use crate::tui::widget::table::Column;

const COLUMNS: [(&str, Column); 12] = [
    ("client", Column::text("CLIENT", 18, 48)),
    ("address", Column::text("ADDRESS", 15, 39).drop_order(2)),
    ("protocol", Column::text("PROTO", 5, 5).drop_order(3)),
    ("connections", Column::numeric("CONNS", 5).drop_order(2)),
    ("requests_per_s", Column::numeric("req/s", 5)),
    ("errors_per_s", Column::numeric("err/s", 5)),
    ("bytes_in_per_s", Column::numeric("in-B/s", 6).drop_order(4)),
    ("bytes_out_per_s", Column::numeric("out-B/s", 7).drop_order(4)),
    ("p99_us", Column::numeric("p99", 4).drop_order(2)),
    ("error", Column::text("TOP-ERROR", 15, 40).drop_order(5)),
    ("bucket", Column::text("BUCKET", 10, 32).drop_order(6)),
    ("work", Column::numeric("WORK%", 5)),
];

/// The clients pane.
pub fn listing(model: &Model, zone: &TimeZone) -> Listing {
    let unknown = Listing::new(model, "CLIENTS", &COLUMNS);
    let Some(clients) = &model.clients else { return unknown };
    let mut notes = vec![format!("at {}", text::time(clients.at_ms, zone))];
    if clients.nodes < model.head.nodes {
        notes.push(format!("{} of {} nodes reporting", clients.nodes, model.head.nodes));
    }
    if clients.omitted > 0 {
        notes.push(format!("{} more not shown", clients.omitted));
    }
    let rows = clients.rows.iter().map(row).collect();
    Listing { description: notes.join(", "), rows, empty: "no clients".to_owned(), ..unknown }
}

fn row(client: &ClientRow) -> Row {
    let values = vec![
        Value::text(&client.client),
        Value::optional(client.address.as_deref()),
        Value::text(client.protocol),
        Value::Count(Some(client.connections)),
        Value::Rate(Some(client.requests_per_s)),
        Value::Rate(Some(client.errors_per_s)),
        Value::Rate(Some(client.bytes_in_per_s)),
        Value::Rate(Some(client.bytes_out_per_s)),
        Value::Us(client.p99_us),
        Value::optional(client.errors.first().map(label).as_deref()),
        Value::optional(client.bucket.as_deref()),
        Value::Share(client.work_share),
    ];
    let detail = |error: &ErrorCount| {
        let bucket = error.bucket.as_ref().map_or_default(|bucket| format!(" in bucket {bucket}"));
        format!("{}{bucket}: {} in the last minute", label(error), error.count)
    };
    Row { values, is_problem: client.errors_per_s > 0.0, details: client.errors.iter().map(detail).collect() }
}

fn label(error: &ErrorCount) -> String {
    error.command.as_ref().map_or_else(|| error.code.clone(), |command| format!("{} ({command})", error.code))
}
