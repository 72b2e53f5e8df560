//! Writes the effect of an update into a record, for convergent and conditional updates alike.

use std::sync::Arc;

use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::rpc::LATE_MS;
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::Contents;

use super::super::{Content, Losses, Record, Sibling};
use super::{Entry, Item, Ttl, Typed};
use crate::record::update::Change;
use crate::time::Timestamp;
use crate::version::{Actor, Dot, Stamp};

/// Bounds what a flapping node adds to a counter.
const TOTALS_MAX: usize = 16;

/// The write that makes a change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Author {
    pub(crate) dot: Dot,
    pub(crate) request: RequestId,
    /// When a node received it.
    pub(crate) wall: Timestamp,
    /// When it runs, which is also when its TTL starts.
    pub(crate) now: Timestamp,
    /// The policy of a new base.
    pub(crate) policy: ConflictPolicy,
    /// When its coordinator took the key from one that had failed.
    pub(crate) takeover: Option<Timestamp>,
    /// Whether other sites write the key concurrently (rule P21).
    pub(crate) has_sites: bool,
    #[cfg(feature = "flaws")]
    pub(crate) flaws: crate::flaws::Flaws,
}

impl Author {
    /// Whether an increment starts a new total. A failed coordinator may hold a reset that would drop the old one, and
    /// with it increments from long after that reset (rule P22). Offsets allow only one total for each actor.
    fn closes_total(self, first: Stamp) -> bool {
        let is_exposed = self.takeover.is_some_and(|at| first.wall.0 < at.0.saturating_add(LATE_MS));
        is_exposed && self.wall.0 > first.wall.0.saturating_add(LATE_MS) && !self.has_sites
    }

    /// A plain version by this write.
    pub(crate) fn sibling(self, content: Content, expires: Option<Timestamp>) -> Sibling {
        Sibling {
            request: self.request,
            stamp: Stamp::at(self.wall),
            expires,
            policy: self.policy,
            circumstances: Circumstances::default(),
            cut: Vec::new(),
            content,
            lineage: None,
        }
    }
}

impl Record {
    /// Applies a change that was evaluated on this record's contents.
    pub(crate) fn apply(&mut self, mut change: Change, author: Author) -> Losses {
        if change.is_reset {
            let (content, expires_ms) = match &change.contents {
                Contents::Value(value, expires_ms) => (Content::Value(value.clone()), *expires_ms),
                _ => (Content::Tombstone, None),
            };
            self.replace_all(author.dot, author.sibling(content, expires_ms.map(Timestamp)));
            let Contents::Collection(collection, _) = &change.contents else { return Losses::default() };
            change.names = collection.iter().map(|(name, _)| name.clone()).collect();
        }
        self.clock.advance(author.dot, author.wall);
        let seen = self.reset_stamp().max(self.lww_stamp()).unwrap_or_default();
        // A conditional change is dated back, so that it cannot undo a concurrent put or delete (rule P17).
        let stamp = if author.dot.actor == Actor::CONSENSUS && change.before.is_some() {
            seen.next_update_at(author.wall)
        } else {
            Stamp::at(author.wall).max(seen).next_write(author.request)
        };
        let has_new_ttl = self.write_ttl(&change, author, stamp);
        if author.has_sites && (has_new_ttl || change.is_reset || change.before.is_none()) {
            self.begin_lifetime(author.dot, stamp);
        }
        // What is added while the key lives has to expire with it.
        let stamp = self.expiry_stamp().map_or(stamp, |latest| stamp.min(latest));
        let typed = Arc::make_mut(self.typed.get_or_insert_default());
        typed.changed = Stamp::mint(author.wall, Some(typed.changed));
        let has_loser = typed.entries.iter().any(|entry| !entry.item.belongs_to(change.before));
        let after = change.contents.data_type();
        typed.entries.retain(|Entry { item, .. }| {
            item.belongs_to(change.before)
                && item.belongs_to(after)
                && item.name().is_none_or(|name| !change.names.contains(name))
        });
        match (&change.contents, change.increment) {
            (Contents::Collection(collection, _), _) => {
                let items = change.names.iter().filter_map(|name| item_of(collection, name));
                typed.entries.extend(items.map(|item| Entry { item, dot: author.dot, stamp }));
            }
            (Contents::Value(..), Some(by)) => typed.increment(by, author, stamp),
            _ => {}
        }
        // The stable sort merges the two sorted runs in linear time.
        typed.entries.sort_by(|one, other| one.id().cmp(&other.id()));
        Losses { lww: has_loser.into(), ..Losses::default() }
    }

    /// This also clears the TTL that an emptied collection had. Returns whether it changed the TTL.
    fn write_ttl(&mut self, change: &Change, author: Author, stamp: Stamp) -> bool {
        let expires = change.contents.expires_ms().map(Timestamp);
        let is_kept = flaw!(author, keeps_emptied_ttl) && change.before.is_none() && expires.is_none();
        if change.contents == Contents::Absent || expires == self.expires() || is_kept {
            return false;
        }
        // Of the sites' concurrent renewals, the last to start must win.
        let stamp = if author.has_sites {
            stamp.max(Stamp::at(author.now).next_write(author.request))
        } else {
            stamp
        };
        // Another site may have a newer value. That cannot be partly purged while this one is still here.
        let renews_string =
            author.has_sites && self.siblings.values().any(|base| base.content != Content::Tombstone);
        let overrides = if renews_string { Some(stamp) } else { self.reset_stamp() };
        Arc::make_mut(self.typed.get_or_insert_default()).ttl =
            Some(Ttl { stamp, dot: author.dot, expires, overrides });
        true
    }
}

impl Typed {
    /// A total keeps its first stamp. With a new one, it would carry counts past a reset that its actor has not seen.
    fn increment(&mut self, by: i128, author: Author, stamp: Stamp) {
        let totals = self.entries.iter().filter(|entry| entry.dot.actor == author.dot.actor).count();
        let is_closed = |first| totals < TOTALS_MAX && author.closes_total(first);
        match self.entries.iter_mut().rfind(|entry| entry.dot.actor == author.dot.actor) {
            Some(Entry { item: Item::Total(total), dot, stamp: first }) if !is_closed(*first) => {
                *total = total.saturating_add(by);
                *dot = author.dot;
                if flaw!(author, restamps_totals) {
                    *first = stamp;
                }
            }
            _ => self.entries.push(Entry { item: Item::Total(by), dot: author.dot, stamp }),
        }
    }
}

impl Item {
    fn belongs_to(&self, data_type: Option<DataType>) -> bool {
        data_type == Some(if matches!(self, Self::Total(_)) { DataType::String } else { self.data_type() })
    }
}

fn item_of(collection: &Collection, name: &Value) -> Option<Item> {
    match collection {
        Collection::Map(fields) => Some(Item::Field(name.clone(), fields.get(name)?.clone())),
        _ => collection.contains(name).then(|| Item::Member(name.clone())),
    }
}
