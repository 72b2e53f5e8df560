//! Applies a client's write to a record, creating (*minting*) a sibling with a new dot.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use shared::id::RequestId;
use shared::map::ConflictPolicy;
use shared::wire::conflict::Circumstances;

use super::{Content, Losses, Record, Sibling};
use crate::time::Timestamp;
use crate::version::actor::Minter;
use crate::version::context::Past;
use crate::version::superseded::NAMELESS;
use crate::version::{Actor, Dot, Stamp};

/// A client's write, with its context opened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The request, the same at every retry.
    pub request: RequestId,
    /// What the writer saw and now replaces; empty: nothing.
    pub past: Past,
    /// The requests of that past which can have no twin: the record need not remember them.
    pub twinless: Vec<RequestId>,
    /// What is written.
    pub content: Content,
    /// The bucket's policy now.
    pub policy: ConflictPolicy,
    /// When the value hides.
    pub expires: Option<Timestamp>,
    /// When the client first sent the request, so that twins of one request have one stamp.
    pub wall: Timestamp,
    /// Its stamp, if the request alone decides it. Such a write replaces only what its context saw.
    pub stamp: Option<Stamp>,
    /// How it comes about, as far as its coordinator knows.
    pub circumstances: Circumstances,
}

/// How many times as many siblings as may be read a record may have, those that have expired and not gone yet included: they go when all
/// owners are there.
pub(super) const EXPIRED_TIMES_MAX: u32 = 16;

/// How far a record may grow. They hold for writes alone: what another replica holds is always taken in (riak_kv #1156).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    /// Most siblings that have not expired.
    pub siblings_max: u32,
    /// Most bytes of all siblings' values together.
    pub bytes_max: u64,
    /// Most entries of the clock (Dynamo §4.4); beyond them the oldest are cut off.
    pub entries_max: usize,
    /// What was written later than this is not cut off.
    pub entries_until: Timestamp,
    /// What is stamped later than this under last-writer-wins comes from a clock that was wrong, and shuts no later write out.
    pub stamps_until: Timestamp,
    /// Whether the write loses entirely to typed entries with a higher stamp, instead of replacing only their base (rule P19).
    pub is_all_or_nothing: bool,
}

impl Bounds {
    /// None at all.
    pub const NONE: Self = Self {
        siblings_max: u32::MAX,
        bytes_max: u64::MAX,
        entries_max: usize::MAX,
        entries_until: Timestamp(0),
        stamps_until: Timestamp(u64::MAX),
        is_all_or_nothing: false,
    };
}

/// A write that would let a record grow beyond its bounds: it is refused, and nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overgrown {
    /// There are so many siblings already.
    Siblings(u32),
    /// Their values have so many bytes together already.
    Bytes(u64),
}

/// What became of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Minted {
    /// It has a dot now.
    Fresh {
        /// The dot.
        dot: Dot,
        /// What the change cost.
        losses: Losses,
    },
    /// The record knows the request already: a retry, which is not written twice.
    Duplicate,
}

impl Record {
    /// Adds a write to everything this node holds of the key (rule P1: never to less).
    ///
    /// What the writer saw is replaced; what it did not see stays beside it as a sibling. Where there are only deletions, whoever
    /// saw nothing saw all that there was to see: a key that is deleted and written again is no conflict. The minter changes to `fresh`
    /// if the record or the writer has seen more of its actor than it minted: then its own past was lost
    /// (rule P4), and counting on would give a dot twice.
    ///
    /// A write that adds a sibling to as many as there may be, or bytes to as many, is refused; one that replaces any, or all of
    /// the bytes, never is.
    pub fn mint(
        &mut self,
        mut write: Write,
        minter: &mut Minter,
        fresh: Actor,
        bounds: &Bounds,
    ) -> Result<Minted, Overgrown> {
        if self.knows(write.request) && !self.is_second_round(&write) {
            return Ok(Minted::Duplicate);
        }
        let is_blind = write.past.clock.is_empty() && write.stamp.is_none();
        if is_blind && write.policy == ConflictPolicy::Siblings && self.is_deleted() {
            write.past = self.past();
        }
        self.refuse_growth(&write, bounds)?;
        let dot = minter.next(self.clock.get(minter.actor).max(write.past.clock.get(minter.actor)), fresh);
        let stamp = write.stamp.unwrap_or_else(|| self.stamp_for(&write, bounds));
        if bounds.is_all_or_nothing && self.active_typed().is_some() && self.lww_stamp() > Some(stamp) {
            self.clock.insert(dot, stamp.wall);
            return Ok(Minted::Fresh { dot, losses: Losses::default() });
        }
        self.clock.merge(&write.past.clock);
        // Only its id keeps a write away whose entry is cut off, or which the context names without its dot.
        let is_short = self.clock.len() <= bounds.entries_max / 4;
        write.twinless.retain(|request| {
            let mut seen = self.siblings.iter().filter(|(dot, _)| write.past.clock.contains(**dot));
            is_short && seen.any(|(_, sibling)| sibling.request == *request)
        });
        let united = self.replace_seen(&write.past, &write.twinless);
        self.clock.insert(dot, stamp.wall);
        let Write { request, content, policy, expires, circumstances, .. } = write;
        let cut = Vec::new();
        self.siblings.insert(dot, Sibling { request, stamp, expires, policy, circumstances, cut, content });
        let superseded_overflow = united + self.superseded.bound();
        let lww = self.settle();
        let cut = self.too_much(bounds);
        let truncated_entries = cut.len() as u64;
        if let Some(written) = self.siblings.get_mut(&dot).filter(|_| truncated_entries > 0) {
            written.circumstances.truncated = true;
            written.cut = cut;
        }
        self.cut_off();
        Ok(Minted::Fresh { dot, losses: Losses { lww, superseded_overflow, truncated_entries } })
    }

    /// Under last-writer-wins there is one sibling, whatever is written.
    fn refuse_growth(&self, write: &Write, bounds: &Bounds) -> Result<(), Overgrown> {
        let stays = |(dot, sibling): &(&Dot, &Sibling)| stays_beside(&write.past, **dot, sibling);
        let staying = || self.siblings.iter().filter(stays);
        if write.policy == ConflictPolicy::Lww || staying().next().is_none() {
            return Ok(());
        }
        let (count, before) = (staying().count(), self.siblings.len());
        let live = self.siblings.values().filter(|sibling| !sibling.is_expired(write.wall)).count();
        let [live, all] = [live, before].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        if count == before && live >= bounds.siblings_max {
            return Err(Overgrown::Siblings(live));
        }
        if count == before && all / EXPIRED_TIMES_MAX >= bounds.siblings_max {
            return Err(Overgrown::Siblings(all));
        }
        let bytes_of = |content: &Content| match content {
            Content::Value(value) => value.len() as u64,
            Content::Tombstone => 0,
        };
        let bytes = staying().map(|(_, sibling)| bytes_of(&sibling.content)).sum::<u64>();
        let added = bytes_of(&write.content);
        if added > 0 && bytes.saturating_add(added) > bounds.bytes_max {
            return Err(Overgrown::Bytes(bytes));
        }
        Ok(())
    }

    /// Dynamo §4.4: when a clock has too many entries, the oldest go. Never the entry of a live sibling, and never while the
    /// record has a tombstone or a typed part, where the clock is all that keeps the deleted from coming back.
    fn too_much(&self, bounds: &Bounds) -> Vec<Dot> {
        let excess = self.clock.len().saturating_sub(bounds.entries_max);
        if excess == 0 || self.needs_whole_clock() {
            return Vec::new();
        }
        let spare: BTreeSet<Actor> = self.spare_entries().collect();
        let may_go = |(dot, at): &(Dot, Timestamp)| spare.contains(&dot.actor) && *at <= bounds.entries_until;
        let mut oldest_first: Vec<(Dot, Timestamp)> = self.clock.entries().filter(may_go).collect();
        oldest_first.sort_by_key(|&(dot, at)| (at, dot));
        oldest_first.into_iter().take(excess).map(|(dot, _)| dot).collect()
    }

    /// Whether a request's write is here, or was and has been replaced.
    pub fn knows(&self, request: RequestId) -> bool {
        self.superseded.contains(request) || self.siblings.values().any(|sibling| sibling.request == request)
    }

    /// Whether a write raises the stamp of its own first round, which no reader has replaced yet (rule P5).
    fn is_second_round(&self, write: &Write) -> bool {
        let is_first_round = |sibling: &Sibling| {
            sibling.request == write.request && sibling.is_under_lww() && Some(sibling.stamp) < write.stamp
        };
        !self.superseded.contains(write.request) && self.siblings.values().any(is_first_round)
    }

    /// Under last-writer-wins it also exceeds a stored stamp that no correct clock can have made, which would otherwise block old clients.
    fn stamp_for(&self, write: &Write, bounds: &Bounds) -> Stamp {
        if write.policy == ConflictPolicy::Siblings {
            return Stamp::mint(write.wall, write.past.stamp);
        }
        let seen = write.past.stamp.max(self.lww_stamp().filter(|stamp| stamp.wall > bounds.stamps_until));
        Stamp::at(write.wall).max(seen.unwrap_or_default()).next_write(write.request)
    }

    /// The stamp that a last-writer-wins write has to exceed here.
    pub fn lww_stamp(&self) -> Option<Stamp> {
        let winner = self.siblings.values().find(|sibling| sibling.is_under_lww());
        let others = self.lww_floor.max(self.typed.as_ref().and_then(|typed| typed.latest()));
        winner.map(|sibling| sibling.stamp).max(others.map(|(stamp, _)| stamp))
    }

    /// Drops what the writer saw, and leaves word of it for replicas that hold what is not held here. Says how many request
    /// ids found no room.
    fn replace_seen(&mut self, past: &Past, twinless: &[RequestId]) -> u64 {
        let forgotten = self.superseded.unite(&past.superseded);
        let Self { siblings, superseded, lww_floor, .. } = self;
        let generation = superseded.next_generation();
        let mut remember = |request| {
            superseded.insert(if twinless.contains(&request) { NAMELESS } else { request }, generation);
        };
        siblings.retain(|&dot, sibling| {
            let seen = past.clock.contains(dot);
            // A last-writer-wins version may have lost in the reader's merge without being shown. It still needs its second round.
            if seen && !sibling.is_under_lww() {
                remember(sibling.request);
            }
            if seen && sibling.is_under_lww() {
                *lww_floor = (*lww_floor).max(Some((sibling.stamp, dot)));
            }
            !seen
        });
        past.requests.iter().copied().for_each(remember);
        *lww_floor = (*lww_floor).max(past.lww);
        forgotten
    }
}

/// Whether a sibling stays when somebody writes who has seen this: neither it, nor a twin of it, nor what replaced one.
fn stays_beside(past: &Past, dot: Dot, sibling: &Sibling) -> bool {
    let is_replaced = if sibling.is_under_lww() {
        past.lww >= Some((sibling.stamp, dot))
    } else {
        past.requests.contains(&sibling.request) || past.superseded.contains(sibling.request)
    };
    !is_replaced && !past.clock.contains(dot)
}
