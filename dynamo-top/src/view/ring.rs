//! Draws ring load, the range under the cursor and the hottest keys.

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::{Canvas, split};
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::ring::{HotKey, Mark, RangeCell, median};
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::strip::{Cell, Marks, Strip};
use crate::tui::widget::table::{Cell as TableCell, Column};

const FEW_RANGES: usize = 16;

/// From this height, markers have lines of their own, and hide no load.
pub(super) const HEIGHT_WITH_MARKERS: u16 = 10;

/// The shade of the median load.
const MEDIAN_SHADE: f64 = 0.375;

const KEYS: [Column; 8] = [
    Column::text("BUCKET", 8, 16).drop_order(2),
    Column::text("KEY", 16, 60),
    Column::numeric("op/s", 6),
    Column::numeric("put/s", 6).drop_order(3),
    Column::numeric("B/s", 6).drop_order(4),
    Column::numeric("RANGE", 5).drop_order(5),
    Column::numeric("PARTITION", 9).drop_order(6),
    Column::text("REPLICAS", 20, 40).drop_order(1),
];

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let keys_height = super::canvas::rows(canvas.model.ring.keys.len() + 2).min(area.height / 3);
    let (upper, lower) = split(area, area.height - keys_height);
    section(canvas, upper);
    if lower.height >= 3 {
        keys(canvas, lower, &canvas.model.ring.keys);
    }
}

/// Draws a titled table of hot keys.
pub fn keys(canvas: &mut Canvas<'_>, area: Rect, keys: &[HotKey]) {
    let rest = canvas.title(area, Pane::Ring, "HOTTEST KEYS", "estimated", "");
    if keys.is_empty() {
        canvas.line(rest, " none among the 20 hottest keys of any node", Role::Dim);
        return;
    }
    let matches_filter = |key: &&HotKey| {
        let names = key.owners.iter().chain([&key.key, &key.bucket]).map(String::as_str);
        canvas.ui.active_filter().is_none() || canvas.ui.matches_filter_any(names)
    };
    let rows: Vec<_> = keys.iter().filter(matches_filter).map(key).collect();
    canvas.table(rest, &KEYS, &rows, (None, None), |_| None);
}

fn key(key: &HotKey) -> Vec<TableCell> {
    let number = |number| TableCell::number(text::amount(Some(number)), Some(number));
    vec![
        TableCell::text(key.bucket.clone()),
        TableCell::text(key.key.clone()),
        number(key.ops_per_s),
        number(key.puts_per_s),
        number(key.bytes_per_s),
        TableCell::text(key.range.to_string()),
        TableCell::text(key.partition.map(|partition| partition.to_string()).unwrap_or_default()),
        TableCell::text(key.owners.join(",")),
    ]
}

/// Draws the titled strip.
pub fn section(canvas: &mut Canvas<'_>, area: Rect) {
    let ring = &canvas.model.ring;
    let cells = cells(canvas.model, canvas.ui, area.height >= HEIGHT_WITH_MARKERS);
    let hot = match ring.hot.len() {
        0 => String::new(),
        1 => "1 hot range ".to_owned(),
        count => format!("{count} hot ranges "),
    };
    let owners = if ring.is_known { "" } else { "; current replicas" };
    let description = format!("{hot}({}{owners})", legend(canvas, &cells));
    let rest = canvas.title(area, Pane::Ring, "RING LOAD", &description, "");
    let is_focused = canvas.ui.focused() == Pane::Ring;
    let notes = notes(canvas.model);
    let readout = if is_focused {
        readout(canvas.model, ring.cursor.into())
    } else {
        let counts = notes.iter().take(notes.len() - ring.hot.len()).cloned();
        busiest(&ring.ranges)
            .into_iter()
            .chain(counts)
            .chain(spread(&ring.ranges))
            .collect::<Vec<_>>()
            .join("; ")
    };
    let strip = Strip {
        cells: &cells,
        cursor: is_focused.then_some(ring.cursor.into()),
        readout: (rest.height > 2).then_some(readout.as_str()),
        notes: &notes,
        skin: canvas.skin,
    };
    (&strip).render(rest, canvas.buf);
    if let Some(layout) = strip.layout(rest) {
        canvas.hits.add(Rect { height: layout.height().min(rest.height), ..rest }, Target::Strip(layout));
    }
}

/// Explains the shades, and the markers that are on the strip.
fn legend(canvas: &Canvas<'_>, cells: &[Cell]) -> String {
    let (glyphs, unit) = (canvas.skin.glyphs, if canvas.ui.by_bytes { "B/s" } else { "op/s" });
    let mut legend =
        vec![format!("{unit}: {} median, {} 3x median", glyphs.shade(MEDIAN_SHADE), glyphs.shade(1.0))];
    for (mark, glyph) in [
        (Mark::NoQuorum, glyphs.lost()),
        (Mark::ShortQuorum, glyphs.short()),
        (Mark::Transfer, glyphs.transfer()),
        (Mark::Siblings, glyphs.siblings()),
    ] {
        if cells.iter().any(|cell| cell.marks == marks(Some(mark), [true; 2])) {
            legend.push(format!("{glyph} {}", mark.label()));
        }
    }
    legend.join(", ")
}

fn busiest(ranges: &[RangeCell]) -> Option<String> {
    let loaded = ranges
        .iter()
        .enumerate()
        .filter_map(|(at, cell)| Some((cell.ops_per_s.filter(|rate| *rate > 0.0)?, at, cell)));
    let (rate, at, cell) = loaded.max_by(|one, other| one.0.total_cmp(&other.0))?;
    Some(format!("busiest: range {at}, {} op/s on {}", text::amount(Some(rate)), cell.owners.join(",")))
}

/// If nearly all ranges are idle, the rest set the median, and so none counts as hot.
fn spread(ranges: &[RangeCell]) -> Option<String> {
    let busy = ranges.iter().filter(|range| range.ops_per_s > Some(0.0)).count();
    (1..=FEW_RANGES).contains(&busy).then(|| format!("all load is on {busy} of {} ranges", ranges.len()))
}

/// The `dynamo-ctl` arguments for the selected range, or for its hottest key if known.
pub fn command(model: &Model) -> String {
    let keys = model.range_detail.as_ref().map_or(&model.ring.keys, |detail| &detail.keys);
    let key = keys.iter().find(|key| key.range == model.ring.cursor);
    key.map_or_else(|| "ring show".to_owned(), |key| key.command.clone())
}

/// Shades a load relative to the median of non-idle ranges, one shade per doubling. The median is in the
/// middle of the second shade, and the darkest starts at three times the median. Scaling to the maximum would
/// let one hot range wash out the rest.
fn shade(load: f64, median: f64) -> f64 {
    if load > 0.0 && median > 0.0 {
        (MEDIAN_SHADE + 0.25 * (load / median).log2()).clamp(0.001, 1.0)
    } else {
        0.0
    }
}

fn cells(model: &Model, ui: &Ui, has_marker_lines: bool) -> Vec<Cell> {
    let load = |range: &RangeCell| if ui.by_bytes { range.bytes_per_s } else { range.ops_per_s };
    let median = median(model.ring.ranges.iter().filter_map(load));
    let count = |mark| model.ring.ranges.iter().filter(|range| range.mark == Some(mark)).count();
    let is_rare = |mark| count(mark) * 2 <= model.ring.ranges.len();
    let too_common = [Mark::Transfer, Mark::Siblings]
        .map(|mark| Some(mark).filter(|_| count(mark) > FEW_RANGES && !(has_marker_lines && is_rare(mark))));
    let are_rare = [Mark::NoQuorum, Mark::ShortQuorum].map(is_rare);
    let shown = |range: &RangeCell| Cell {
        load: load(range).map(|load| shade(load, median)),
        marks: marks(range.mark.filter(|_| !too_common.contains(&range.mark)), are_rare),
    };
    model.ring.ranges.iter().map(shown).collect()
}

/// The markers to draw for a range. A quorum problem that affects most of the ring is reported in a note
/// instead, because its markers would hide the load.
fn marks(mark: Option<Mark>, [lost_are_rare, short_are_rare]: [bool; 2]) -> Marks {
    Marks {
        no_quorum: mark == Some(Mark::NoQuorum) && lost_are_rare,
        // If lost quorums are not marked, these would be mistaken for the worst ranges.
        short_quorum: mark == Some(Mark::ShortQuorum) && short_are_rare && lost_are_rare,
        transfer: mark == Some(Mark::Transfer),
        siblings: mark == Some(Mark::Siblings),
    }
}

fn readout(model: &Model, range: usize) -> String {
    let Some(cell) = model.ring.ranges.get(range) else { return String::new() };
    format!("range {range}: {}  {}", cell.owners.join(","), load(cell))
}

/// A range's load, size and state.
pub fn load(cell: &RangeCell) -> String {
    let mark = cell.mark.map(|mark| format!("  {}", mark.label()));
    let stored = cell.stored_bytes.map(|bytes| format!("  {}B stored", text::count(Some(bytes))));
    let before = cell.baseline_per_s.map(|rate| format!(" (was {})", text::amount(Some(rate))));
    format!(
        "{} op/s{}  {} put/s  {}B/s{}{}",
        text::amount(cell.ops_per_s),
        before.unwrap_or_default(),
        text::amount(cell.puts_per_s),
        text::amount(cell.bytes_per_s),
        stored.unwrap_or_default(),
        mark.unwrap_or_default()
    )
}

fn notes(model: &Model) -> Vec<String> {
    let ring = &model.ring;
    let count = |wanted| ring.ranges.iter().filter(|range| range.mark == Some(wanted)).count();
    let hot = ring.hot.iter().map(|hot| format!("range {} hot: {:.0}x median", hot.range, hot.times_median));
    let counted = [
        (ring.partitions_without_quorum, "partition", "without a quorum"),
        (ring.partitions_short_of_owners, "partition", "with no spare replica"),
        (count(Mark::Transfer), "range", "moving"),
        (count(Mark::Siblings), "range", "with siblings"),
    ];
    let counted = counted.iter().filter(|(count, ..)| *count > 0).map(|(count, what, how)| {
        let s = if *count == 1 { "" } else { "s" };
        format!("{count} {what}{s} {how}")
    });
    counted.chain(hot).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tui::glyphs::Glyphs;

    #[test]
    fn hot_range_does_not_wash_out_others() {
        let loads = [0.0, 2.0, 4.0, 4.0, 8.0, 4_000.0];
        let median = median(loads.into_iter());
        let shades = loads.map(|load| Glyphs::Blocks.shade(shade(load, median)));
        assert_eq!(shades, [' ', '░', '▒', '▒', '▓', '█']);
        assert!(shade(1.0, 0.0) + shade(0.0, 1.0) < 1e-9);
    }

    #[test]
    fn short_quorums_are_unmarked_if_lost_ones_are() {
        let (lost, short) = (Some(Mark::NoQuorum), Some(Mark::ShortQuorum));
        assert_eq!([marks(lost, [false, true]), marks(short, [false, true])], [Marks::default(); 2]);
        assert!(marks(lost, [true, false]).no_quorum && marks(short, [true, true]).short_quorum);
    }
}
