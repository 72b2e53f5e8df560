//! Decides which writes need free space. The others must succeed on a nearly full disk, or space could never
//! be reclaimed.

use std::collections::BTreeSet;

use super::change::Change;
use super::view::{HintBody, StoreView};
use crate::record::{Content, Record};
use crate::version::Dot;

/// Whether the changes store a new value. Deletes do not, nor does resolving several siblings into one. This
/// depends on the result instead of the kind of operation, so that all owners of a key decide alike.
pub fn needs_free_space(changes: &[Change], store: &impl StoreView) -> bool {
    changes.iter().any(|change| match change {
        Change::Object { row, record, .. } => {
            grows(store.object(row).ok().flatten().as_deref().unwrap_or(&Record::default()), record)
        }
        Change::Hint { owner, row, body: Some(HintBody::Full(record)), .. } => {
            let before = match store.hint(*owner, row) {
                Ok(Some(HintBody::Full(before))) => Some(before),
                _ => store.object(row).ok().flatten(),
            };
            grows(before.as_deref().unwrap_or(&Record::default()), record)
        }
        _ => false,
    })
}

fn grows(before: &Record, after: &Record) -> bool {
    // A proposal is charged when it is accepted, so that its commit cannot be refused.
    let [was_pending, pending] =
        [before, after].map(|record| record.pending().and_then(|pending| pending.decode().ok()));
    let known: BTreeSet<Dot> = was_pending.iter().chain([before]).flat_map(values).collect();
    pending.iter().chain([after]).any(|after| {
        let is_resolved = after.siblings.len() < before.siblings.len();
        !is_resolved && !values(after).is_subset(&known)
    })
}

fn values(record: &Record) -> BTreeSet<Dot> {
    let values = record.siblings.iter().filter(|(_, sibling)| sibling.content != Content::Tombstone);
    values.map(|(&dot, _)| dot).chain(record.entries().iter().map(|entry| entry.dot)).collect()
}
