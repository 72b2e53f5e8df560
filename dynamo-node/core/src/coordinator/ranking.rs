//! Makes last-writer-wins respect real order (rule P5).
//!
//! Replicas report a higher stamp with their acknowledgement. It may belong to a write that was acknowledged before this one began, so the
//! write is repeated above the highest stamp of its quorum. Whatever outranks that second round is concurrent, so there is no third,
//! unless the key's turn has passed to other writes in between (rule P19).
//!
//! - A TTL change is stamped one step above the version that it read, and a write at least 2^20 steps above. So if both
//!   start from the same version, the write wins.
//! - A version from a backup keeps its original time, or gets that of 15 s ago if that is earlier. So it loses to writes
//!   that race with the restore.
//! - A write that a reader has already replaced gets no second round, which would bring it back. TTL changes and restored
//!   versions get none because they are meant to lose.
//! - A write stamped over 5 s ago gets a second round at the current time. It could otherwise lose to a tombstone that its
//!   quorum has purged and another owner still holds. Newer writes are safe, because a tombstone stays until it is 5 s old
//!   on every owner's clock.
//!
//! The coordinator runs the round for them if the request is under 200 ms old; an older one may be a duplicate. It also
//! clamps their time to within `skew_max_ms` of its own. If it holds a stamp that is over three times `skew_max_ms` ahead,
//! it stamps their write above that, so that a wrong clock cannot block them.
//!
//! Reads that overlap a two-round write can see it twice. With R+W<=N, a TTL change is a read and a put. If it reads a
//! write's first round, that write stays ordered by its clock, and can lose to an earlier one. A restored version loses to
//! a newer tombstone that only an unconsulted owner still holds.

use dynamo_types::error::Failure;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::rpc::Stamping;

use super::intake::RequestIdentity;
use crate::context::Context;
use crate::record::{Late, Record, STAMP_AGE_MAX_MS, Write};
use crate::time::{Instant, Timestamp};
use crate::version::Stamp;

/// With [`Stamping::Coordinator`], an older request may be a late duplicate of one that its sender has retried.
const NOT_YET_RETRIED_MS: u64 = 200;

/// The stamp of a write, if its request determines it.
pub(super) fn stamp_of(
    cx: &Context<'_>,
    identity: RequestIdentity,
    policy: ConflictPolicy,
    seen: Option<Stamp>,
) -> Option<Stamp> {
    let base = match (identity.stamping, policy) {
        (Stamping::At(wall_us), ConflictPolicy::Lww) => Stamp::at_us(wall_us),
        (Stamping::Above(rank), ConflictPolicy::Lww) => rank.into(),
        (Stamping::Backdated(origin), ConflictPolicy::Lww) => {
            // The original clock may have been ahead. The version must still lose to writes that race with it.
            let latest_ms = identity.sent_ms.min(cx.cluster_time.0).saturating_sub(3 * STAMP_AGE_MAX_MS);
            return Some(Stamp::mint(Timestamp(origin.wall_ms.min(latest_ms)), seen));
        }
        (Stamping::Backdated(origin), ConflictPolicy::Siblings) => {
            return Some(Stamp::mint(Timestamp(origin.wall_ms), seen));
        }
        _ => return None,
    };
    Some(base.max(seen.unwrap_or_default()).next_write(identity.id))
}

/// What follows the first round of a write that was outranked.
pub(super) enum SecondRound {
    /// The sender repeats its request above this stamp.
    BySender(Stamp),
    /// The sender does not support second rounds, so the coordinator writes this.
    Here(Box<Write>),
    /// It would undo a later write (rule P22).
    Never {
        /// `None` if this round was stored.
        failure: Option<Failure>,
        /// Whether it was stored, or would have lost to a later put anyway.
        is_merged: bool,
    },
}

/// A round of a last-writer-wins write that its sender has stamped.
#[derive(Debug)]
pub(super) struct FirstRound {
    identity: RequestIdentity,
    /// `None` if the store chooses it.
    stamp: Option<Stamp>,
    outranked_by: Option<Stamp>,
    /// The time of a second round that a write needs because of its old stamp.
    renewal: Option<Stamp>,
    /// Set if the write was late when it began.
    late: Option<Late>,
    /// Kept if the sender does not support second rounds.
    write: Option<Box<Write>>,
}

impl FirstRound {
    /// `None`: this write needs no second round, whatever the replicas hold.
    pub(super) fn of(
        cx: &Context<'_>,
        identity: RequestIdentity,
        write: &Write,
        late: Option<Late>,
    ) -> Option<Self> {
        let write_to_keep = match (write.policy, identity.stamping) {
            (ConflictPolicy::Lww, Stamping::At(_) | Stamping::Above(_)) => None,
            (ConflictPolicy::Lww, Stamping::Coordinator) => Some(Box::new(write.clone())),
            _ => return None,
        };
        // A stamp this old may be below a tombstone that some owners have already purged.
        let is_old = !matches!(identity.stamping, Stamping::Above(_))
            && write
                .stamp
                .is_some_and(|stamp| stamp.wall.0.saturating_add(STAMP_AGE_MAX_MS) < cx.cluster_time.0);
        Some(Self {
            identity,
            stamp: write.stamp,
            outranked_by: None,
            renewal: is_old.then(|| Stamp::at(cx.cluster_time)),
            late,
            write: write_to_keep,
        })
    }

    pub(super) fn is_resent(&self) -> bool {
        self.identity.is_resent
    }

    /// Records a higher stamp that a replica reported.
    pub(super) fn note(&mut self, outranked_by: Option<Stamp>) {
        self.outranked_by = self.outranked_by.max(outranked_by);
    }

    /// The quorum has stored `record`, as of `read_at`. `None`: the write is complete. A traced request is never retried,
    /// so it has no duplicates.
    pub(super) fn end(
        mut self,
        cx: &Context<'_>,
        record: &Record,
        read_at: Instant,
        is_traced: bool,
    ) -> Option<SecondRound> {
        let RequestIdentity { id, sent_ms, stamping, repeats_rounds, arrival, .. } = self.identity;
        // A reader has seen and replaced it. A second round would bring it back.
        if record.superseded.contains(id) {
            return None;
        }
        self.note(record.pending_stamp().filter(|&stamp| Some(stamp) > record.lww_stamp()));
        // Typed entries that survive beside it are stamped higher.
        let is_outranked_here = !record.knows(id) || record.active_typed().is_some();
        if let Some(late) = self.late.or_else(|| arrival.late(cx, cx.cluster_time)) {
            let may_hold_later_write = self.late.is_some() || read_at > arrival.cutoff();
            let is_overtaken_here = may_hold_later_write && is_outranked_here && record.has_overtaken(late);
            if is_overtaken_here || self.outranked_by.is_some_and(|rival| late.precedes(rival.wall)) {
                let is_stored = record.knows(id);
                let failure = (!is_stored).then(|| late.failure());
                return Some(SecondRound::Never {
                    failure,
                    is_merged: is_stored || record.has_later_put(late, self.stamp),
                });
            }
        }
        if matches!(stamping, Stamping::Above(_)) && !repeats_rounds {
            return None;
        }
        let local_rival = if is_outranked_here { record.lww_stamp() } else { None };
        let rival = self.outranked_by.max(self.renewal).max(local_rival)?;
        let Some(mut write) = self.write else { return Some(SecondRound::BySender(rival)) };
        write.stamp = Some(rival.next_write(id));
        let may_be_duplicate = !is_traced && cx.cluster_time.0.abs_diff(sent_ms) >= NOT_YET_RETRIED_MS;
        if may_be_duplicate { None } else { Some(SecondRound::Here(write)) }
    }
}
