//! Paginates the conflict index and the quarantine.
//!
//! Work per page is bounded whatever the filter, so an empty page can still have a continuation.

use shared::error::Failure;
use shared::id::BucketId;
use shared::key::{Key, VALUE_BYTES_MAX};
use shared::wire::conflict::{CONFLICTS_PAGE_MAX, Conflict, ConflictNote, ConflictsAsked, ConflictsPage};
use shared::wire::look::Seen;
use shared::wire::repair::{QuarantinePage, Quarantined, QuarantinedValue};
use shared::wire::types::DataType;

use crate::context::Context;
use crate::effect::Reply;
use crate::ids::CallId;
use crate::pending::{Page, Pending};
use crate::record::{Content, Record, Sibling};
use crate::row::Row;
use crate::store::{Found, QuarantineEntry, Query};
use crate::time::Timestamp;
use crate::view::View;

/// How many entries of the conflict index one page looks at, at most.
const LOOKED_AT_MAX: usize = 4 * CONFLICTS_PAGE_MAX as usize;

/// How many records that were set aside one page shows.
const QUARANTINE_MAX: u32 = 64;

/// Asks the store for a page of the conflict index.
pub(super) fn conflicts(
    cx: &mut Context<'_>,
    view: View<'_>,
    call: CallId,
    asked: &ConflictsAsked,
) -> Result<(), Failure> {
    if asked.bucket.is_some_and(|bucket| !view.state().buckets.contains_key(&bucket)) {
        return Err(Failure::UnknownBucket);
    }
    let asked = ConflictsAsked { limit: asked.limit.clamp(1, CONFLICTS_PAGE_MAX), ..asked.clone() };
    // Without a filter, few entries are passed over. Writes wait while the store looks.
    let has_filter =
        ConflictsAsked { after: None, limit: CONFLICTS_PAGE_MAX, ..asked.clone() } != ConflictsAsked::all();
    let limit = if has_filter { LOOKED_AT_MAX } else { 2 * asked.limit as usize };
    let query = Query::Conflicts { after: asked.after.clone().map(row), limit, wall: cx.cluster_time };
    cx.query(query, Pending::Page(Box::new(Page::Conflicts(call, asked))));
    Ok(())
}

/// Asks the store for a page of what was set aside.
pub(super) fn quarantine(cx: &mut Context<'_>, call: CallId, after: Option<(BucketId, Key)>, limit: u32) {
    let limit = limit.clamp(1, QUARANTINE_MAX) as usize;
    let query = Query::Quarantined { after: after.map(row), limit };
    cx.query(query, Pending::Page(Box::new(Page::Quarantine(call))));
}

/// The store has looked.
pub(crate) fn found(cx: &mut Context<'_>, view: View<'_>, page: Page, found: Found) {
    let call = page.call();
    let seen = match (page, found) {
        (Page::Conflicts(_, asked), Found::Conflicts { rows, next }) => {
            Seen::Conflicts(Box::new(conflicts_page(cx, view, &asked, rows, next.as_ref())))
        }
        (Page::Quarantine(_), Found::Quarantined { rows, next }) => {
            Seen::Quarantine(Box::new(quarantine_page(rows, next.as_ref())))
        }
        _ => return,
    };
    cx.reply(call, Reply::Look(Ok(seen)));
}

/// Of the rows that were looked at, those that are asked for; up to as many as are wanted.
fn conflicts_page(
    cx: &Context<'_>,
    view: View<'_>,
    asked: &ConflictsAsked,
    rows: Vec<(Row, ConflictNote)>,
    next: Option<&Row>,
) -> ConflictsPage {
    let (state, me) = (view.state(), cx.me.node);
    let is_told = |row: &Row| {
        // A bucket that was deleted has no keys any more; an old copy is its owners' to tell of.
        state.buckets.contains_key(&row.bucket()) && view.placed(row).readers().contains(&me)
    };
    let mut page = ConflictsPage {
        conflicts: Vec::new(),
        next: next.map(named),
        uncompared: view.members.caught_up.owned() - view.members.caught_up.compared(),
    };
    let mut rows = rows.into_iter().peekable();
    while let Some((row, note)) = rows.next() {
        if !is_told(&row) || !is_wanted(asked, &row, &note) {
            continue;
        }
        let (bucket, key) = named(&row);
        page.conflicts.push(Conflict { bucket, key: key.clone(), note });
        if page.conflicts.len() >= asked.limit as usize {
            let more = rows.peek().is_some() || page.next.is_some();
            page.next = more.then_some((bucket, key));
            break;
        }
    }
    page
}

fn is_wanted(asked: &ConflictsAsked, row: &Row, note: &ConflictNote) -> bool {
    asked.bucket.is_none_or(|bucket| row.bucket() == bucket)
        && row.key().as_bytes().starts_with(&asked.prefix)
        && note.siblings >= asked.siblings_min
        && asked.since_ms.is_none_or(|since_ms| note.since_ms >= since_ms)
        && asked.until_ms.is_none_or(|until_ms| note.since_ms <= until_ms)
}

/// As many as fit into a message; one in any case.
fn quarantine_page(rows: Vec<(Row, QuarantineEntry)>, next: Option<&Row>) -> QuarantinePage {
    let mut page = QuarantinePage { records: Vec::new(), next: next.map(named) };
    let mut bytes = 0;
    for (row, aside) in rows {
        bytes += aside.bytes;
        if bytes > VALUE_BYTES_MAX as u64
            && let Some(last) = page.records.last()
        {
            page.next = Some((last.bucket, last.key.clone()));
            break;
        }
        let (bucket, key) = named(&row);
        page.records.push(Quarantined {
            bucket,
            key,
            at_ms: aside.at.0,
            values: aside.record.as_ref().map_or_else(Vec::new, |record| values_of(record, aside.at)),
            bytes: aside.bytes,
        });
    }
    page
}

/// Never empty, which would mean that the record is corrupt.
fn values_of(record: &Record, wall: Timestamp) -> Vec<QuarantinedValue> {
    let record = record.at(wall);
    let Some(typed) = record.synthetic_sibling(wall) else {
        let deletion = QuarantinedValue { value: None, wall_ms: wall.0, expires_ms: None };
        return if record.siblings.is_empty() {
            vec![deletion]
        } else {
            record.siblings.values().map(shown).collect()
        };
    };
    let data_type = DataType::of_sibling(&typed);
    let value = QuarantinedValue { value: typed.value, wall_ms: typed.wall_ms, expires_ms: typed.expires_ms };
    match data_type.filter(|data_type| data_type.is_collection()) {
        Some(data_type) => QuarantinedValue::of_collection(data_type, value),
        None => vec![value],
    }
}

fn shown(sibling: &Sibling) -> QuarantinedValue {
    QuarantinedValue {
        value: match &sibling.content {
            Content::Value(value) => Some(value.clone()),
            Content::Tombstone => None,
        },
        wall_ms: sibling.stamp.wall.0,
        expires_ms: sibling.expires.map(|expires| expires.0),
    }
}

fn row((bucket, key): (BucketId, Key)) -> Row {
    Row::new(bucket, key)
}

fn named(row: &Row) -> (BucketId, Key) {
    (row.bucket(), row.key().clone())
}
