//! Derives the lineage of a new sibling from its context, and from the siblings that it replaces.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::wire::client::RestoredAncestor;

use super::kept::{Identity, Kept, ROOT, Tree};
use super::seen::Seen;
use super::{Details, Lineage, SIBLINGS_MAX, delta};
use crate::record::mint::survives_write;
use crate::record::{Record, Sibling};
use crate::time::Timestamp;
use crate::version::context::CausalContext;
use crate::version::{Actor, Dot};

/// A sibling keeps this many bytes, and a quarter of its own size.
const KEPT_BYTES: usize = 1 << 10;

/// The limit for all siblings of a key. It is small enough that two full records still merge into one message.
const RECORD_KEPT_BYTES_MAX: usize = 96 << 10;

/// An edit is small if its delta takes no more than what it removed, this many bytes, and a quarter of the rest.
const EDIT_BYTES: usize = 32;

/// A write that is about to become a sibling.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewVersion<'a> {
    pub(crate) dot: Dot,
    /// The time of its stamp.
    pub(crate) wall: Timestamp,
    /// The time by which replaced siblings have expired or not.
    pub(crate) now: Timestamp,
    pub(crate) past: &'a CausalContext,
    /// The requests in `past` that cannot have a duplicate.
    pub(crate) never_retried: &'a [RequestId],
    /// `None` if it must keep no replaced value, like a deletion.
    pub(crate) value: Option<&'a Value>,
}

impl Record {
    /// The lineage of a write that this record has not seen yet. A clock of `entries_max` entries is truncated.
    pub(crate) fn lineage_of(&self, new: NewVersion<'_>, entries_max: usize) -> Option<Arc<Lineage>> {
        let past = new.past;
        // A truncated context hides writes that its reader has seen.
        if past.clock.len() > entries_max / 2
            || past.requests.len() > SIBLINGS_MAX
            || self.active_typed().is_some()
        {
            return None;
        }
        // Otherwise no reader sees it alone, and its dot could cover a write that it has not seen.
        let is_alone = past.clock.descends(&self.clock);
        if past.clock.is_empty() && !is_alone {
            return None;
        }
        let parents = past.requests.iter().copied().filter(|request| !new.never_retried.contains(request));
        let read = Seen::new(past.clock.iter(), past.superseded.ids().chain(past.pins.ids()).chain(parents));
        let mut seen = read.clone();
        if is_alone {
            seen.advance(new.dot);
        }
        let details = Details {
            resent: past.pins.ids().collect(),
            has_dropped_ids: past.superseded.may_have_dropped_ids(),
            has_one_parent: !is_alone && past.requests.len() == 1,
            retirements: past.retirements,
        };
        let kept = new.value.map_or_default(|value| self.kept_by(new, value, &read, &seen));
        Some(Arc::new(Lineage { seen, details, kept }))
    }

    /// The lineage of a restored sibling. Its history is one write by an imaginary actor, which only its group shares.
    pub(crate) fn restored_lineage(&self, new: NewVersion<'_>, ancestor: &RestoredAncestor) -> Arc<Lineage> {
        let dot = Dot { actor: Actor(ancestor.group), counter: 1 };
        let seen = Seen::new([dot], []);
        let mut bytes = Vec::new();
        if let Some(value) = new.value
            && let bytes_max = self.kept_bytes_max(new.past, value)
            && let Some(delta) = delta::encode(value, &ancestor.value, bytes_max)
        {
            let identity = Identity { dot: Some(dot), request: None };
            let wall = Timestamp(ancestor.wall_ms);
            let version = Kept { successor: ROOT, identity, seen: seen.clone(), wall, delta };
            Tree::new(&seen, new.wall).push(version, &mut bytes, bytes_max);
        }
        Arc::new(Lineage { seen, details: Details::default(), kept: bytes.into() })
    }

    fn kept_bytes_max(&self, past: &CausalContext, value: &Value) -> usize {
        let staying = self.siblings.iter().filter(|(dot, sibling)| survives_write(past, **dot, sibling));
        let used = staying.map(|(_, sibling)| sibling.kept_bytes()).sum();
        (KEPT_BYTES + value.len() / 4).min(RECORD_KEPT_BYTES_MAX.saturating_sub(used))
    }

    /// Encodes the siblings that a write replaces and the versions that they kept, the nearest first.
    fn kept_by(&self, new: NewVersion<'_>, value: &Value, read: &Seen, seen: &Seen) -> Bytes {
        let past = new.past;
        let replaced = self.siblings.iter().filter(|(dot, sibling)| {
            !survives_write(past, **dot, sibling) && !sibling.is_under_lww() && sibling.is_visible(new.now)
        });
        let mut replaced = replaced.peekable();
        if replaced.peek().is_none() {
            return Bytes::new();
        }
        let bytes_max = self.kept_bytes_max(past, value);
        let mut tree = Tree::new(seen, new.wall);
        let mut bytes = Vec::new();
        let mut inherited = Vec::new();
        for (&dot, sibling) in replaced {
            let is_only_parent = past.requests.len() == 1 && past.requests.contains(&sibling.request);
            let history = match &sibling.lineage {
                _ if is_only_parent => Some(read),
                Some(lineage) if lineage.seen.contains(dot) => Some(&lineage.seen),
                _ => None,
            };
            let has_older = sibling.kept_bytes() > 0;
            if history.is_none() && !has_older {
                continue;
            }
            let Some(delta) = small_edit(value, sibling, bytes_max - bytes.len()) else { continue };
            let mut version = Kept { wall: sibling.stamp.wall, delta, seen: seen.clone(), ..Kept::default() };
            if let Some(history) = history {
                version.seen = history.clone();
                version.identity.dot = history.dots().find(|last| *last == dot);
                if read.requests.contains(&sibling.request) {
                    version.seen.requests.insert(sibling.request);
                    version.identity.request = Some(sibling.request);
                }
            }
            if let Some(position) = tree.push(version, &mut bytes, bytes_max)
                && has_older
                && let Some(older) = sibling.tree()
            {
                inherited.push((older.versions.into_iter().skip(1).peekable(), vec![Some(position)]));
            }
        }
        // Each pass takes one more generation from every replaced sibling. `positions` maps its tree to the new one.
        while !inherited.is_empty() {
            for (older, positions) in &mut inherited {
                let known = positions.len();
                while let Some(version) = older.next_if(|version| version.successor < known) {
                    let successor = positions.get(version.successor).copied().flatten();
                    let moved = successor.map(|successor| Kept { successor, ..version });
                    positions.push(moved.and_then(|version| tree.push(version, &mut bytes, bytes_max)));
                }
            }
            inherited.retain_mut(|(older, _)| older.peek().is_some());
        }
        bytes.into()
    }
}

impl Sibling {
    /// Whether its write returned no context. A Redis connection then replaces it by its request id, which alone
    /// shows that another writer has seen it too.
    pub(in crate::record) fn was_written_beside_others(&self, dot: Dot) -> bool {
        self.lineage.as_ref().is_some_and(|lineage| !lineage.seen.contains(dot))
    }
}

/// The delta from a new value back to a replaced one. An unrelated value has none.
fn small_edit(new: &Value, replaced: &Sibling, bytes_max: usize) -> Option<Bytes> {
    let old = replaced.content.value()?;
    let removed = old.len().saturating_sub(new.len());
    if removed > bytes_max {
        return None;
    }
    delta::encode(new, old, bytes_max.min(removed + EDIT_BYTES + (old.len() - removed) / 4))
}
