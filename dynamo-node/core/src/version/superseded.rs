//! The request ids of overwritten writes, kept to deduplicate retries (rule P3).
//!
//! Two coordinators may each apply a retried put. After one duplicate is overwritten, the other can still
//! arrive with a dot that no clock covers. Only its request id identifies it.
//!
//! Ids age by overwrites, not by time, because clocks can jump (invariant E1). A write that cannot have a
//! duplicate leaves no id, so most hot keys carry almost none. One that is known to have been resent is
//! also [pinned](super::pins).

use std::fmt;

use dynamo_types::id::RequestId;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The maximum ids per record. A key is rarely replaced 64 times while a retry or duplicate is in flight, and
/// the ids take just over 1 KiB.
pub const SUPERSEDED_MAX: usize = 64;

/// A placeholder for all replaced writes that cannot have a duplicate.
pub(crate) const PLACEHOLDER_ID: RequestId = RequestId(u64::from_be_bytes(*b"nameless") as u128);

/// An id expires when the placeholder is this many generations newer. This exceeds [`SUPERSEDED_MAX`],
/// because replacing an already replaced write also takes a generation.
pub(crate) const GENERATIONS_MAX: u64 = 128;

/// The newest [`SUPERSEDED_MAX`] unexpired request ids, each with the generation in which it was replaced.
///
/// Union is a join: eviction depends only on the set, and an id evicted from a subset is also evicted from
/// the union.
///
/// The ids are in a sorted vector, because every replica reads, copies and writes all of them on each put.
#[derive(Debug, PartialEq, Eq, Default)]
pub struct Superseded(Vec<(RequestId, u64)>);

/// A clone reserves capacity for the id that is about to be added.
impl Clone for Superseded {
    fn clone(&self) -> Self {
        let mut ids = Vec::with_capacity(self.len() + usize::from(!self.is_empty()));
        ids.extend_from_slice(&self.0);
        Self(ids)
    }
}

impl Superseded {
    /// Whether a request's write was replaced.
    pub fn contains(&self, request: RequestId) -> bool {
        request != PLACEHOLDER_ID && self.position(request).is_ok()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RequestId> + '_ {
        self.0.iter().map(|&(request, _)| request).filter(|&request| request != PLACEHOLDER_ID)
    }

    /// Whether the set is full, or old enough for ids to have expired.
    pub(crate) fn may_have_dropped_ids(&self) -> bool {
        self.len() >= SUPERSEDED_MAX || self.next_generation() > GENERATIONS_MAX
    }

    /// The generation after all that are known.
    pub(crate) fn next_generation(&self) -> u64 {
        let newest = self.0.iter().map(|&(_, generation)| generation).max();
        newest.map_or(1, |newest| newest.saturating_add(1))
    }

    /// Adds a request whose write was replaced in this generation.
    pub(crate) fn insert(&mut self, request: RequestId, generation: u64) {
        // Fast path for ascending ids, as in decoding.
        if self.0.last().is_none_or(|(last, _)| *last < request) {
            return self.0.push((request, generation));
        }
        match self.position(request) {
            Ok(at) => {
                if let Some((_, latest)) = self.0.get_mut(at) {
                    *latest = generation.max(*latest);
                }
            }
            Err(at) => self.0.insert(at, (request, generation)),
        }
    }

    /// Merges another set into this one. Returns the number of evicted ids.
    pub(crate) fn merge(&mut self, other: &Self) -> u64 {
        // Both sets are sorted and nearly equal, so one pass finds every position.
        let mut at = 0;
        for &(request, generation) in &other.0 {
            at += self.0.iter().skip(at).take_while(|(known, _)| *known < request).count();
            match self.0.get_mut(at) {
                Some((known, latest)) if *known == request => *latest = generation.max(*latest),
                _ => self.0.insert(at, (request, generation)),
            }
        }
        self.bound()
    }

    /// Evicts expired and excess ids, and returns their number.
    pub(crate) fn bound(&mut self) -> u64 {
        let before = self.0.len();
        if let Some(&(_, latest)) = self.position(PLACEHOLDER_ID).ok().and_then(|at| self.0.get(at)) {
            self.0.retain(|&(_, generation)| latest.saturating_sub(generation) < GENERATIONS_MAX);
        }
        let excess = self.0.len().saturating_sub(SUPERSEDED_MAX);
        if excess == 1 {
            // Fast path for every put to a key whose set is full.
            let oldest = self.0.iter().enumerate().min_by_key(|(_, (_, generation))| *generation);
            self.0.remove(oldest.map_or(0, |(at, _)| at));
        } else if excess > 1 {
            let mut ages: Vec<(u64, RequestId)> =
                self.0.iter().map(|&(request, age)| (age, request)).collect();
            let (_, oldest_kept, _) = ages.select_nth_unstable(excess);
            let oldest_kept = *oldest_kept;
            self.0.retain(|&(request, age)| (age, request) >= oldest_kept);
        }
        (before - self.0.len()) as u64
    }

    fn position(&self, request: RequestId) -> Result<usize, usize> {
        self.0.binary_search_by_key(&request, |&(known, _)| known)
    }
}

/// Serialised as a map.
impl Serialize for Superseded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(request, generation)| (request, generation)))
    }
}

impl<'de> Deserialize<'de> for Superseded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Entries)
    }
}

struct Entries;

impl<'de> Visitor<'de> for Entries {
    type Value = Superseded;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("request ids with their generations")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Superseded, A::Error> {
        // Do not trust the encoded length for the allocation.
        let capacity = map.size_hint().unwrap_or_default().min(SUPERSEDED_MAX);
        let mut read = Superseded(Vec::with_capacity(capacity));
        while let Some((request, generation)) = map.next_entry()? {
            read.insert(request, generation);
        }
        Ok(read)
    }
}
