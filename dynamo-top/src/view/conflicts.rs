//! Lists the keys with siblings, and the versions of one key with the command that resolves them.

use dynamo_types::wire::conflict::Cause;
use jiff::tz::TimeZone;
use ratatui::layout::Rect;

use super::canvas::{Canvas, FRAME_ROWS, Frame, rows, split};
use super::findings::wrap_command;
use super::listing::{self, Listing, Row};
use super::value::Value;
use crate::app::ui::Ui;
use crate::input::poller::PathChange;
use crate::model::Model;
use crate::model::conflicts::{ConflictRow, VersionRow};
use crate::state::clock::Mode;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::table::{Cell, Column};

const KEYS: [(&str, Column); 6] = [
    ("bucket", Column::text("BUCKET", 10, 32).drop_order(1)),
    ("siblings", Column::numeric("SIBLINGS", 8)),
    ("bytes", Column::numeric("BYTES", 5).drop_order(4)),
    ("age_ms", Column::numeric("AGE", 7).drop_order(2)),
    ("cause", Column::text("LIKELY-CAUSE", 19, 19).drop_order(3)),
    ("key", Column::text("KEY", 16, 300)),
];

const VERSIONS: [(&str, Column); 5] = [
    ("age_ms", Column::numeric("AGE", 7)),
    ("coordinator", Column::text("WRITTEN-VIA", 11, 24).drop_order(3)),
    ("replicas", Column::text("STORED-ON", 20, 60).drop_order(4)),
    ("bytes", Column::numeric("BYTES", 5).drop_order(2)),
    ("value", Column::text("VALUE", 16, 300)),
];

/// The headings of the versions in the table of changes.
const NUMBERS: [&str; 6] = ["#1", "#2", "#3", "#4", "#5", "#6"];

/// The conflicts pane.
pub fn listing(model: &Model) -> Listing {
    let mut listing = Listing::new(model, "CONFLICTS", &KEYS);
    let Some(conflicts) = &model.conflicts else { return listing };
    let head = &model.head;
    let listed = conflicts.rows.len();
    let of_all = match conflicts.estimated_keys {
        all if all > listed as u64 => format!(" of about {}", text::count(Some(all))),
        _ => String::new(),
    };
    listing.description = format!("{listed}{of_all} in all buckets");
    if head.up < head.nodes {
        listing.summary.push(format!("may be incomplete: {} of {} nodes are up", head.up, head.nodes));
    }
    if conflicts.estimated_keys == 0 {
        "no keys with siblings".clone_into(&mut listing.empty);
    } else if !head.is_replay && head.mode == Mode::Live {
        "waiting for the nodes to list their keys".clone_into(&mut listing.empty);
    }
    listing.rows = conflicts.rows.iter().map(key_row).collect();
    listing
}

fn key_row(row: &ConflictRow) -> Row {
    let cause = match row.cause {
        Cause::TruncatedClock => Value::Labelled("truncated-clock", "truncated clock"),
        Cause::Split => Value::Labelled("split", "partition or outage"),
        Cause::NoContext => Value::Labelled("no-context", "no context"),
        Cause::ConcurrentClients => Value::Labelled("concurrent-clients", "concurrent clients"),
    };
    let values = vec![
        Value::text(row.bucket.as_str()),
        Value::Count(Some(row.siblings.into())),
        Value::Count(Some(row.bytes)),
        Value::Ms(Some(row.age_ms)),
        cause,
        Value::text(&row.key),
    ];
    Row { values, ..Row::default() }
}

/// The key under the cursor.
pub fn selected<'a>(model: &'a Model, ui: &Ui) -> Option<&'a ConflictRow> {
    model.conflicts.as_ref()?.rows.get(listing(model).selected(ui)?)
}

/// The `dynamo-ctl` arguments that resolve the open key, or show the selected one. They discard nothing unseen.
pub fn command(model: &Model, ui: &Ui) -> String {
    if let Some(open) = &model.conflict_detail {
        format!("conflict resolve {}", text::key_arguments(open.bucket.as_str(), open.key.as_bytes()))
    } else if let Some(row) = selected(model, ui) {
        format!("conflict show {}", text::key_arguments(row.bucket.as_str(), row.raw_key.as_bytes()))
    } else {
        "conflict stats".to_owned()
    }
}

/// The versions of the open key.
pub fn versions(model: &Model, zone: &TimeZone) -> Listing {
    let mut listing = Listing::new(model, "VERSIONS", &VERSIONS);
    let Some(detail) = &model.conflict_detail else {
        return Listing { empty: "no key is selected: open one in the conflicts pane".to_owned(), ..listing };
    };
    let when = detail.at_ms.map_or_default(|at_ms| format!(" at {}", text::time(at_ms, zone)));
    listing.description = format!("of {} in {}{when}", text::key(detail.key.as_bytes()), detail.bucket);
    listing.empty = match (&detail.error, detail.at_ms) {
        (Some(error), _) => format!("cannot read the versions: {error}"),
        (None, Some(_)) => "the key no longer exists".to_owned(),
        (None, None) if model.head.is_replay => "recordings contain no values".to_owned(),
        (None, None) if model.head.up == 0 => return listing,
        (None, None) => "reading the key".to_owned(),
    };
    listing.rows = detail.rows.iter().map(version_row).collect();
    listing
}

fn version_row(row: &VersionRow) -> Row {
    let values = vec![
        Value::Ms(Some(row.age_ms)),
        Value::optional(row.coordinator.as_deref()),
        Value::text(&row.replicas.join(",")),
        Value::Count(row.value.as_ref().map(|_| row.bytes)).or_unset(),
        Value::text(row.value.as_deref().unwrap_or("(tombstone)")),
    ];
    Row {
        values,
        is_problem: false,
        details: row.value.iter().map(|value| format!("value: {value}")).collect(),
    }
}

/// Draws what each version changed, by path. Versions are numbered from the oldest.
fn draw_changes(canvas: &mut Canvas<'_>, area: Rect, changes: &[PathChange]) {
    let versions = changes.first().map_or(0, |change| change.versions.len());
    let shown = versions.min(NUMBERS.len());
    let description = if shown < versions {
        format!("the oldest {shown} versions")
    } else {
        "#1 is the oldest version".to_owned()
    };
    let inner = canvas.title(area, Pane::Conflicts, "Changes", &description);
    let mut columns = vec![Column::text("PATH", 11, 60), Column::text("ANCESTOR", 8, 30).drop_order(1)];
    columns.extend(
        (2..)
            .zip(NUMBERS)
            .take(shown)
            .map(|(order, title)| Column::text(title, 8, 30).drop_order(if order < 4 { 0 } else { order })),
    );
    columns.push(Column::text("MERGED", 11, 30));
    let cells = |change: &PathChange| {
        let role = if change.merged.is_some() { Role::Good } else { Role::Warn };
        let version = |version: &Option<String>| match version {
            Some(text) => Cell::text(text.clone()).role(role),
            None => Cell::text("-").role(Role::Dim),
        };
        let mut cells = vec![Cell::text(change.path.clone()), Cell::text(change.ancestor.clone())];
        cells.extend(change.versions.iter().take(shown).map(version));
        cells.push(Cell::text(change.merged.as_deref().unwrap_or("! undecided")).role(role));
        cells
    };
    canvas.table(inner, &columns, &changes.iter().map(cells).collect::<Vec<_>>(), (None, None), |_| None);
}

/// Draws the versions above the command that resolves them.
pub fn draw_detail(canvas: &mut Canvas<'_>, area: Rect) {
    let mut command = wrap_command(&format!("$ {}", canvas.command), area.width);
    if rows(command.len()) > area.height / 2 {
        command = vec!["   the command is too long to show; :copy copies it".to_owned()];
    }
    let is_unresolved = canvas
        .model
        .conflict_detail
        .as_ref()
        .is_some_and(|detail| detail.rows.len() > 1 || detail.error.is_some() || detail.at_ms.is_none());
    let height = if is_unresolved && area.height > 5 { rows(command.len() + 1) } else { 0 };
    let (upper, lower) = split(area, area.height - height);
    let detail = canvas.model.conflict_detail.as_ref().filter(|detail| !detail.changes.is_empty());
    let paths = detail.map_or(0, |detail| rows(detail.changes.len()).saturating_add(FRAME_ROWS));
    let paths = Some(paths.min(upper.height / 2)).filter(|height| *height > FRAME_ROWS).unwrap_or(0);
    let (versions, changes) = split(upper, upper.height - paths);
    listing::draw(canvas, versions, Pane::ConflictDetail);
    if let Some(detail) = detail {
        draw_changes(canvas, changes, &detail.changes);
    }
    let advice = "merges the changes, and asks about those that overlap";
    let rest = canvas.frame(
        lower,
        Pane::Conflicts,
        Frame { name: "Resolve", description: advice, is_open: true, ..Frame::default() },
    );
    command.iter().fold(rest, |rest, line| canvas.line(rest, line, Role::Accent));
}
