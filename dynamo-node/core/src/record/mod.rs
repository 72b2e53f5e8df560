//! A record: the siblings of one key under one vector clock. It changes by a client's write or by a merge.
//!
//! Merging is commutative, associative and idempotent (invariant C2), unless the superseded request ids
//! overflow or a clock was pruned. Even then two replicas converge after one exchange, and more after
//! several. Merging never reads settings: each sibling stores the conflict policy that it was written under
//! (rule P5).

mod conflict;
mod encoded;
mod garbage;
mod history;
pub(crate) mod lineage;
mod merge;
mod mint;
mod overtaking;
mod pins;
mod propose;
pub mod row;
mod summary;
mod typed;
pub mod update;
mod votes;

use std::fmt;
use std::sync::Arc;

use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::protocol::{DemandSince, InfoSince};
use serde::{Deserialize, Serialize};

use crate::collections::small::SmallMap;
use crate::time::Timestamp;
use crate::version::context::CausalContext;
use crate::version::{Actor, Dot, Stamp, VectorClock};

pub use crate::version::pins::Pins;
pub use crate::version::superseded::{SUPERSEDED_MAX, Superseded};
pub use encoded::Encoded;
pub use garbage::{Garbage, SPARE_ENTRIES_MAX, STAMP_AGE_MAX_MS};
pub use history::History;
pub use lineage::Lineage;
pub use merge::Losses;
pub use mint::{Bounds, Minted, RecordTooLarge, Write};
pub use overtaking::Late;
pub(crate) use overtaking::is_additive;
pub use summary::Summary;
pub(crate) use typed::Author;
pub use typed::{Applied, Entry, Item, Read, SiteContext, Ttl, Typed, UpdateBatch};
pub use votes::{Ballot, Motion, Proposal, Votes};

/// The context of a typed key omits the entries of a longer clock that no put needs.
const TYPED_CONTEXT_ENTRIES_MAX: usize = 64;

/// A context has to fit in an HTTP header. The owners have the other pins.
const CONTEXT_PINS_MAX: usize = 64;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    Value(Value),
    Tombstone,
}

impl Content {
    pub(crate) fn value(&self) -> Option<&Value> {
        match self {
            Self::Value(value) => Some(value),
            Self::Tombstone => None,
        }
    }

    pub(crate) fn value_bytes(&self) -> usize {
        self.value().map_or(0, Value::len)
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => value.fmt(f),
            Self::Tombstone => f.write_str("tombstone"),
        }
    }
}

/// One version of a key. The record indexes it by its dot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The client's request that wrote it (rule P3).
    pub request: RequestId,
    /// When it was written.
    pub stamp: Stamp,
    /// An absolute time, so that all replicas agree.
    pub expires: Option<Timestamp>,
    /// The policy it was written under.
    pub policy: ConflictPolicy,
    /// The conditions that its coordinator observed, for explaining conflicts.
    pub circumstances: Circumstances,
    /// The clock entries that this write truncated (rule P6). Merging does not restore them while this
    /// sibling lives.
    pub cut: Vec<Dot>,
    pub content: Content,
    /// What it descends from (rule P23). The canonical bytes have it in a part of its own.
    #[serde(with = "InfoSince::<8>")]
    pub lineage: Option<Arc<Lineage>>,
}

impl Sibling {
    pub fn is_expired(&self, wall: Timestamp) -> bool {
        self.expires.is_some_and(|expires| expires <= wall)
    }

    /// Whether it is an unexpired value.
    pub fn is_visible(&self, wall: Timestamp) -> bool {
        matches!(self.content, Content::Value(_)) && !self.is_expired(wall)
    }
}

pub type Siblings = SmallMap<Dot, Sibling, 1>;

/// A replica's state for one key.
///
/// Invariants: every sibling's dot is in the clock. At most one sibling was written under last-writer-wins.
/// The others have distinct request ids, none of which is in `superseded`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Record {
    /// The writes that this record has seen.
    pub clock: VectorClock,
    /// The versions that no write seen here has replaced.
    pub siblings: Siblings,
    /// The ids of replaced writes, for recognising their late duplicates.
    pub superseded: Superseded,
    /// The greatest last-writer-wins version that a write has seen and replaced. Versions at or below it are
    /// dropped.
    pub lww_floor: Option<(Stamp, Dot)>,
    /// The acceptor state, if the key was ever the subject of consensus (rule P17).
    #[serde(with = "DemandSince::<3>")]
    pub votes: Option<Arc<Votes>>,
    /// The counter, set or map, if the key ever held one (rule P18).
    #[serde(with = "DemandSince::<3>")]
    pub typed: Option<Arc<Typed>>,
    /// The ids of resent writes, whose duplicates may appear after any number of later writes (rule P3).
    #[serde(with = "DemandSince::<8>")]
    pub pins: Pins,
    /// How often clock entries were retired beside a lineage. Clocks from both sides of that do not show which writes
    /// they share (rule P23).
    #[serde(with = "DemandSince::<8>")]
    pub retirements: u64,
}

/// The 128-bit hash of a record's canonical bytes. Replicas compare it, since equal clocks are not enough
/// (rule P10).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RecordHash(pub u128);

impl fmt::Debug for RecordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{:08x}", self.0 >> 96)
    }
}

impl RecordHash {
    pub fn of_bytes(canonical: &[u8]) -> Self {
        let hash = blake3::hash(canonical);
        Self(u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    /// The upper half, for where a hash is only compared with a few others.
    pub fn shortened(self) -> u64 {
        (self.0 >> u64::BITS) as u64
    }
}

impl Record {
    /// Whether the record has seen neither a write nor a vote.
    pub fn is_empty(&self) -> bool {
        self.clock.is_empty() && self.votes.is_none()
    }

    /// The canonical encoding: equal records have equal bytes on every node.
    pub fn to_canonical_bytes(&self) -> bytes::Bytes {
        self.with_canonical(bytes::Bytes::copy_from_slice)
    }

    /// The canonical hash.
    pub fn hash(&self) -> RecordHash {
        self.with_canonical(RecordHash::of_bytes)
    }

    /// The causal context of a reader of this record.
    pub fn past(&self) -> CausalContext {
        let siblings = || self.siblings.iter();
        let mut past = CausalContext {
            clock: self.clock.clone(),
            stamp: siblings().map(|(_, sibling)| sibling.stamp).max(),
            requests: siblings().map(|(_, sibling)| sibling.request).collect(),
            superseded: self.superseded.clone(),
            lww: siblings()
                .find(|(_, sibling)| sibling.is_under_lww())
                .map(|(&dot, sibling)| (sibling.stamp, dot)),
            pins: self.pins.foremost(CONTEXT_PINS_MAX, |request| self.dot_of(request).is_some()),
            retirements: self.retirements,
        };
        if let Some(typed) = &self.typed {
            past.lww = past.lww.max(typed.latest());
            past.stamp = past.stamp.max(self.lww_stamp());
            // Such a clock is never truncated, and could outgrow a context. Typed entries are replaced by their stamps.
            if self.clock.len() > TYPED_CONTEXT_ENTRIES_MAX {
                let is_needed =
                    |actor| actor == Actor::CONSENSUS || siblings().any(|(dot, _)| dot.actor == actor);
                self.clock
                    .iter()
                    .filter(|dot| !is_needed(dot.actor))
                    .for_each(|dot| past.clock.forget(dot.actor));
            }
        }
        past
    }

    /// Whether a reader finds any value.
    pub fn is_visible(&self, wall: Timestamp) -> bool {
        if self.active_typed().is_some() {
            return self.at(wall).has_value();
        }
        self.siblings.values().any(|sibling| sibling.is_visible(wall))
    }

    /// The dots of its siblings and typed entries.
    pub fn dots(&self) -> impl Iterator<Item = Dot> + '_ {
        self.siblings.keys().copied().chain(self.entries().iter().map(|entry| entry.dot))
    }

    /// Whether it holds any value, expired or not.
    pub fn has_value(&self) -> bool {
        !self.entries().is_empty()
            || self.siblings.values().any(|sibling| sibling.content != Content::Tombstone)
    }

    /// Whether the record has only tombstones. Expired values do not qualify, since clocks may be wrong.
    ///
    /// Always false once last-writer-wins was used. There, duplicates of a request need the same stamp on any
    /// coordinator, so a write must not inherit a context that its client did not see.
    fn is_deleted(&self) -> bool {
        let deletes = |sibling: &Sibling| sibling.content == Content::Tombstone && !sibling.is_under_lww();
        self.lww_floor.is_none() && !self.siblings.is_empty() && self.siblings.values().all(deletes)
    }

    /// The total size of its values and typed entries.
    pub fn value_bytes(&self) -> usize {
        let typed = self.typed.as_ref().map_or(0, |typed| typed.bytes());
        typed + self.siblings.values().map(|sibling| sibling.content.value_bytes()).sum::<usize>()
    }

    /// The approximate size in a message, including kept versions and a pending proposal.
    pub fn payload_bytes(&self) -> usize {
        let kept = self.siblings.values().map(Sibling::kept_bytes).sum::<usize>();
        self.value_bytes() + kept + self.pending().map_or(0, |pending| pending.bytes().len())
    }

    /// Whether there is more than one sibling.
    pub fn is_conflict(&self) -> bool {
        self.siblings.len() > 1
    }

    /// The first violated invariant, if any. Checked before storing and after loading.
    pub fn broken_invariant(&self) -> Option<&'static str> {
        if !self.siblings.keys().all(|&dot| self.clock.contains(dot)) {
            return Some("a sibling's dot is not in the clock");
        }
        if let Some(broken) = self.typed.as_ref().and_then(|typed| typed.broken_invariant(&self.clock)) {
            return Some(broken);
        }
        let causal_siblings = || self.siblings.values().filter(|sibling| !sibling.is_under_lww());
        if causal_siblings().any(|sibling| self.superseded.contains(sibling.request)) {
            return Some("a sibling's request is superseded");
        }
        (self.siblings.len() - causal_siblings().count() > 1).then_some("two siblings under last-writer-wins")
    }
}

#[cfg(test)]
mod laws;
#[cfg(test)]
mod tests;
