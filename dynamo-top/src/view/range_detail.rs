//! Shows a token range's partitions and their owners above its hottest keys.

use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split};
use super::listing::{self, Listing, Row};
use super::ring;
use super::value::Value;
use crate::model::Model;
use crate::model::range_detail::PartitionRow;
use crate::model::ring::Mark;
use crate::tui::pane::Pane;
use crate::tui::widget::table::Column;

const COLUMNS: [(&str, Column); 5] = [
    ("partition", Column::numeric("PARTITION", 9).drop_order(0)),
    ("owners", Column::text("OWNERS (PRIMARY FIRST)", 22, 120)),
    ("state", Column::text("STATE", 16, 16).drop_order(1)),
    ("next_owners", Column::text("MOVING-TO", 20, 120).drop_order(2)),
    ("hottest_key", Column::text("HOTTEST-KEY", 11, 60).drop_order(3)),
];

/// The partitions of the range.
pub fn listing(model: &Model) -> Listing {
    let mut listing = Listing::new(model, "RANGE", &COLUMNS);
    let Some(detail) = &model.range_detail else { return listing };
    let row = |row: &PartitionRow| {
        let key = detail.keys.iter().find(|key| key.partition == Some(row.partition));
        let values = vec![
            Value::Exact(Some(row.partition.into())),
            Value::text(&row.owners.join(" ")),
            Value::text(row.mark.map_or(if model.ring.is_known { "ok" } else { "unknown" }, Mark::label)),
            Value::text(&row.next.join(" ")),
            Value::optional(key.map(|key| key.key.as_str())),
        ];
        Row {
            values,
            is_problem: matches!(row.mark, Some(Mark::NoQuorum | Mark::ShortQuorum)),
            details: Vec::new(),
        }
    };
    let owners = if model.ring.is_known { "" } else { "; current owners" };
    listing.description = format!("{0} (tokens starting with {0:02x}{owners})", detail.range);
    listing.summary.extend(model.ring.ranges.get(usize::from(detail.range)).map(ring::load));
    if let Some(hot) = model.ring.hot.iter().find(|hot| hot.range == detail.range) {
        let times = hot.times_median;
        listing.summary.push(format!(
            "hot: {times:.0} times the median; `dynamo-ctl rebalance` evens out the nodes' load"
        ));
    }
    listing.rows = detail.partitions.iter().map(row).collect();
    listing
}

pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let Some(detail) = &canvas.model.range_detail else { return };
    let wanted = rows(detail.partitions.len() + 5);
    let keys = rows(detail.keys.len().max(1) + 3).min(area.height / 2);
    let (upper, lower) = split(area, wanted.min(area.height - keys));
    listing::draw(canvas, upper, Pane::RangeDetail);
    ring::tables::keys(canvas, lower, &detail.keys);
}
