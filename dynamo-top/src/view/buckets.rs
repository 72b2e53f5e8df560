//! Lists buckets and the largest keys.

use jiff::tz::TimeZone;

use super::listing::{Listing, Row};
use super::value::Value;
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::buckets::{BucketRow, KeyRow};
use crate::text;
use crate::tui::widget::table::Column;

const BUCKETS: [(&str, Column); 7] = [
    ("bucket", Column::text("BUCKET", 12, 64)),
    ("keys", Column::numeric("KEYS", 6)),
    ("bytes", Column::numeric("BYTES", 6)),
    ("quota_keys", Column::numeric("MAX-KEYS", 9).drop_order(3)),
    ("quota_bytes", Column::numeric("MAX-BYTES", 10).drop_order(3)),
    ("quota_used", Column::numeric("QUOTA%", 7).drop_order(2)),
    ("state", Column::text("STATE", 10, 10).drop_order(2)),
];

const KEYS: [(&str, Column); 4] = [
    ("bytes", Column::numeric("BYTES", 5)),
    ("siblings", Column::numeric("SIBLINGS", 8).drop_order(3)),
    ("bucket", Column::text("BUCKET", 12, 32).drop_order(2)),
    ("key", Column::text("KEY", 10, 300)),
];

/// The buckets pane.
pub fn listing(model: &Model) -> Listing {
    let unknown = Listing::new(model, "BUCKETS", &BUCKETS);
    let Some(buckets) = &model.buckets else { return unknown };
    let row = |bucket: &BucketRow| Row {
        values: vec![
            Value::text(&bucket.name),
            Value::Count(Some(bucket.keys)),
            Value::Count(Some(bucket.bytes)),
            Value::Count(bucket.quota_keys).or_unset(),
            Value::Count(bucket.quota_bytes).or_unset(),
            Value::Share(bucket.quota_share).or_unset(),
            Value::text(if bucket.is_over_quota { "over-quota" } else { "ok" }),
        ],
        is_problem: bucket.is_over_quota,
        details: Vec::new(),
    };
    Listing {
        description: format!(
            "({}one replica, uncompressed)",
            if buckets.is_estimate { "estimate; " } else { "" }
        ),
        rows: buckets.rows.iter().map(row).collect(),
        empty: "no buckets".to_owned(),
        ..unknown
    }
}

/// The bucket under the cursor.
pub fn selected<'a>(model: &'a Model, ui: &Ui) -> Option<&'a BucketRow> {
    model.buckets.as_ref()?.rows.get(listing(model).selected(ui)?)
}

/// The result of the last scan.
pub fn largest_keys(model: &Model, zone: &TimeZone) -> Listing {
    let unknown = Listing::new(model, "LARGEST KEYS", &KEYS);
    let Some(scan) = &model.largest_keys else { return unknown };
    let row = |key: &KeyRow| Row {
        values: vec![
            Value::Count(Some(key.bytes)),
            Value::Count(Some(key.siblings)),
            Value::text(&key.bucket),
            Value::text(&key.key),
        ],
        ..Row::default()
    };
    let empty = match (&scan.error, scan.at_ms) {
        (Some(error), _) => format!("scan failed: {error}"),
        (None, Some(_)) => "no keys".to_owned(),
        (None, None) if model.head.is_replay || model.head.up == 0 => return unknown,
        (None, None) => "scanning; leave this pane to cancel".to_owned(),
    };
    let when = scan.at_ms.map_or_default(|at_ms| format!(" at {}", text::time(at_ms, zone)));
    let description = format!("of {}{when}", scan.bucket.as_deref().unwrap_or("all buckets"));
    Listing { description, rows: scan.rows.iter().map(row).collect(), empty, ..unknown }
}
