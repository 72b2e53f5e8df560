//! Lists slow requests and where their time went.

use jiff::tz::TimeZone;

use super::listing::{Listing, Row};
use super::value::Value;
use crate::model::Model;
use crate::model::slow_log::SlowRow;
use crate::text;
use crate::tui::widget::table::Column;

const COLUMNS: [(&str, Column); 14] = [
    ("when", Column::text("TIME", 8, 8)),
    ("total_us", Column::numeric("TOTAL", 5)),
    ("queue_us", Column::numeric("QUEUE", 5).drop_order(2)),
    ("disk_us", Column::numeric("DISK", 5).drop_order(2)),
    ("network_us", Column::numeric("NET", 5).drop_order(2)),
    ("replica", Column::text("REPLICA", 10, 24).drop_order(3)),
    ("client", Column::text("CLIENT", 12, 40).drop_order(3)),
    ("address", Column::text("ADDRESS", 15, 39).drop_order(7)),
    ("node", Column::text("NODE", 10, 24).drop_order(6)),
    ("operation", Column::text("OP", 6, 6).drop_order(3)),
    ("value_bytes", Column::numeric("SIZE", 4).drop_order(5)),
    ("error", Column::text("ERROR", 11, 20).drop_order(6)),
    ("bucket", Column::text("BUCKET", 10, 24).drop_order(4)),
    ("key", Column::text("KEY", 14, 140).drop_order(1)),
];

/// The slow log pane.
pub fn listing(model: &Model, zone: &TimeZone) -> Listing {
    let unknown = Listing::new(model, "SLOW REQUESTS", &COLUMNS);
    let Some(log) = &model.slowlog else { return unknown };
    let time = |at_ms| text::time(at_ms, zone);
    let when =
        log.interval_ms.map_or("latest".to_owned(), |(from, to)| format!("{} to {}", time(from), time(to)));
    let previous = log.previous_ms.map(|at_ms| format!("; the previous one was at {}", time(at_ms)));
    let threshold = text::latency(Some(log.threshold_us));
    Listing {
        description: format!("over {threshold}, {when}"),
        rows: log.rows.iter().map(row).collect(),
        empty: format!("no request over {threshold} is in the log{}", previous.unwrap_or_default()),
        ..unknown
    }
}

fn row(request: &SlowRow) -> Row {
    let key = request.key.as_deref().unwrap_or(if request.operation == "scan" { "" } else { "(hidden)" });
    let values = vec![
        Value::Time(request.at_ms),
        Value::Us(Some(request.total_us)),
        Value::Us(Some(request.queue_us)),
        Value::Us(Some(request.disk_us)),
        Value::Us(Some(request.network_us)),
        Value::optional(request.replica.as_deref()),
        Value::text(&request.client),
        Value::optional(request.address.as_deref()),
        Value::text(&request.node),
        Value::text(&request.operation),
        Value::Count(Some(request.value_bytes)),
        Value::optional(request.error.as_deref()),
        Value::optional(request.bucket.as_deref()),
        Value::text(key),
    ];
    let SlowRow { client, protocol, node, operation, .. } = request;
    let [address, bucket] =
        [&request.address, &request.bucket].map(|name| name.as_deref().unwrap_or(text::UNKNOWN));
    let reason = if request.key.is_none() && !key.is_empty() { " this role may not see keys" } else { "" };
    let details = vec![
        format!(
            "{client} at {address} ({protocol}) via {node}: {}",
            request.error.as_deref().unwrap_or("ok")
        ),
        format!("{operation} of {}B in {bucket}: {key}{reason}", text::count(Some(request.value_bytes))),
    ];
    Row { values, is_problem: request.error.is_some(), details }
}
