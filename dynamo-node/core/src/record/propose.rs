//! The changes that an update makes to the siblings of a record (rule P17).
//!
//! - Decided versions share one actor, which P6 never removes. Its counter is at least the purge epoch times 2^32, so no
//!   ETag repeats.
//! - A ballot starts with the purge epoch, and a round rejected for its epoch prepares again. The leader of a purge
//!   completes pending proposals first.
//! - Under last-writer-wins, a changed value is dated 400 ms back, and ranks at least just above the old one. It therefore
//!   loses to a concurrent plain put or delete, but not to an earlier one (P22). A new TTL keeps the old timestamp.
//! - Expiry goes by the majority's earliest clock, and a TTL starts at the latest. A round removes the expired values that
//!   it finds, so a slower clock cannot revive them.

use dynamo_types::map::ConflictPolicy;

use super::{Content, Record, Sibling, Typed};
use crate::time::Timestamp;
use crate::version::superseded::PLACEHOLDER_ID;
use crate::version::{Actor, Dot, Stamp};

impl Record {
    /// The dot of a proposal's next write. The epoch keeps counters rising across a purge.
    pub(crate) fn next_dot(&self, actor: Actor, epoch: u64) -> Dot {
        Dot { actor, counter: self.clock.get(actor).saturating_add(1).max(epoch.saturating_mul(1 << 32)) }
    }

    /// Replaces all siblings and typed entries. The new one's stamp is its time, and is adjusted to rank above them.
    pub(crate) fn replace_all(&mut self, dot: Dot, mut sibling: Sibling) {
        let at = sibling.stamp.wall;
        if sibling.policy == ConflictPolicy::Lww {
            sibling.stamp = self.rank_for(dot, &sibling);
        }
        match self.typed.as_ref().and_then(|typed| typed.latest()) {
            Some(latest) => self.reset_to(latest),
            None => self.remove_siblings(|_| true),
        }
        self.clock.advance(dot, at);
        self.siblings.insert(dot, sibling);
    }

    /// Writes a plain value again with another TTL. It ranks one step higher, so it loses to any concurrent write.
    pub(super) fn rewrite(&mut self, dot: Dot, mut sibling: Sibling) {
        let seen = self.siblings.values().map(|sibling| sibling.stamp).max().max(self.lww_stamp());
        self.remove_siblings(|_| true);
        self.clock.advance(dot, sibling.stamp.wall);
        sibling.stamp = Stamp::mint(Timestamp(0), seen);
        self.siblings.insert(dot, sibling);
    }

    /// Whether it holds a plain value that consensus wrote.
    pub(crate) fn is_decided_string(&self, wall: Timestamp) -> bool {
        self.active_typed().is_none()
            && self
                .siblings
                .iter()
                .any(|(dot, sibling)| dot.actor == Actor::CONSENSUS && sibling.is_visible(wall))
    }

    /// Removes expired siblings for good, so that a slower clock cannot revive them. Returns whether there were any.
    pub(crate) fn remove_expired(&mut self, wall: Timestamp) -> bool {
        if self.active_typed().is_some() {
            return self.expire(wall);
        }
        let has_expired = self.siblings.values().any(|sibling| sibling.is_expired(wall));
        if has_expired {
            self.remove_siblings(|sibling| sibling.is_expired(wall));
        }
        has_expired
    }

    /// Marks the put that an update builds on as complete. If its sender failed over, another round would apply it twice.
    /// The update must have read a majority of the put's site, which shows that nothing outranks the put.
    /// Returns whether that has changed the record.
    pub(crate) fn confirm_put(&mut self) -> bool {
        let Some((dot, put)) = self.siblings.iter().next() else { return false };
        let is_plain = self.active_typed().is_none() && put.is_under_lww() && dot.actor != Actor::CONSENSUS;
        if !is_plain || self.superseded.contains(put.request) {
            return false;
        }
        self.superseded.insert(put.request, self.superseded.next_generation());
        self.superseded.bound();
        true
    }

    /// A value that consensus changes loses to a concurrent plain put or delete. A new TTL loses to any that it has not seen.
    fn rank_for(&self, dot: Dot, new: &Sibling) -> Stamp {
        let is_value = |sibling: &Sibling| sibling.is_under_lww() && sibling.content != Content::Tombstone;
        let seen = self.lww_stamp().unwrap_or_default();
        if dot.actor == Actor::CONSENSUS
            && is_value(new)
            && (self.siblings.values().any(is_value) || !self.entries().is_empty())
        {
            let is_renewal = self.siblings.values().any(|old| old.content == new.content);
            if is_renewal { seen.next_update() } else { seen.next_update_at(new.stamp.wall) }
        } else {
            new.stamp.max(seen).next_write(new.request)
        }
    }

    pub(super) fn remove_siblings(&mut self, is_removed: impl Fn(&Sibling) -> bool) {
        let generation = self.superseded.next_generation();
        // No reader has seen a hidden put, so it still needs its second round (rule P5).
        let is_hidden = self.active_typed().is_some_and(Typed::hides_base);
        for (&dot, sibling) in self.siblings.iter().filter(|(_, sibling)| is_removed(sibling)) {
            // Only a plain write can have a duplicate under another dot (rule P3).
            if dot.actor != Actor::CONSENSUS && !(is_hidden && sibling.is_under_lww()) {
                self.superseded.insert(sibling.request, generation);
            } else if !self.superseded.is_empty() {
                self.superseded.insert(PLACEHOLDER_ID, generation);
            }
            if sibling.is_under_lww() {
                self.lww_floor = self.lww_floor.max(Some((sibling.stamp, dot)));
            }
        }
        self.siblings.retain(|_, sibling| !is_removed(sibling));
        self.superseded.bound();
    }
}
