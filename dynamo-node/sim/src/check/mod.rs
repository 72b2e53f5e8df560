//! Checks safety properties against the clients' history.
//!
//! Causality is derived from what each writer had seen, transitively, and never from the cluster's clocks.
//! `run` checks that the disks converge.

pub mod catch_up;
pub(crate) mod conditional;
mod judge;
pub mod linearizable;
mod past;
pub(crate) mod sequential;
mod session;
#[cfg(test)]
mod tests;
pub(crate) mod typed;

use std::fmt;

use crate::history::{History, WriteId};

/// A check, by what it holds the cluster to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// 1: every acknowledged write survives, as a sibling or in the causal past of one.
    Survival,
    /// 2: no write that saw another is its sibling, and no write is its own.
    FalseSibling,
    /// 3: a dot never names two writes.
    OneDotOneWrite,
    /// 4: replicas are equal after healing, byte for byte, with true Merkle leaves and indexes; no hints are left, and what was
    /// deleted is reaped.
    Convergence,
    /// 5: a read that began after an acknowledgement sees that write or a descendant, while R+W>N; or, if it was deleted
    /// meanwhile, nothing of it.
    QuorumRead,
    /// 6: what an acknowledged write had replaced, a deletion above all, is never read again, whatever was reaped since; and
    /// at the end it lies on no disk (T1).
    StaysDeleted,
    /// 7: what a client has seen when it asked all owners is seen by it again when it asks all owners again, or a descendant of
    /// it, as long as no process ended meanwhile and no disk lost anything.
    Session,
    /// Commands on a last-writer-wins key that do not overlap give the results of a sequential model, whatever the clocks say.
    Sequential,
    /// All requests on a key of a linearizable bucket are linearizable. So are the updates of a key that nothing else writes.
    Linearizable,
    /// In an ordinary bucket, plain requests and updates see each other's acknowledged writes.
    MixedWrites,
    /// On a healthy cluster, all writes of a last-writer-wins key and its final state match one serial order.
    OneOrder,
    /// A version never names two writes, even after a purge.
    UniqueVersions,
    /// Each decided proposal includes all those of lower ballots.
    Chain,
    /// No replica shows a conditional write before it is decided.
    Undecided,
    /// Updates succeed after healing, and with one owner away.
    Progress,
    /// A deleted key leaves no acceptor state behind.
    Purged,
    /// An increment or another addition takes effect at most once, and never if it was refused.
    AppliedOnce,
    /// An acknowledged addition stays until a removal that has seen it, a reset or an expiry.
    AdditionSurvives,
    /// The same for additions after an expiry, wherever they were coordinated.
    AfterExpiry,
    /// Nothing that a removal, a reset or an expiry has seen returns.
    StaysRemoved,
    /// Requests on a typed key that do not overlap give the results of a reference model.
    Reference,
    /// Merging typed records is commutative, associative and idempotent, and stores do nothing else when they merge.
    JoinLaws,
    /// Restoring a typed key twice equals restoring it once.
    Restore,
    /// A value is not read after it has expired, where clocks are right.
    Expiry,
    /// A hint is forgotten only when its owner holds what it held, safely (H1). Judged from the disks.
    HintHome,
    /// A node whose "not found" counts holds what it could have missed (P7). Judged from the disks.
    CaughtUp,
    /// What nobody wrote to that key is never read.
    Invention,
    /// A write whose writer was told that nothing was changed is never read.
    RefusalKept,
    /// A context that was changed is never taken.
    Forgery,
    /// After healing, every key can be read and written.
    Availability,
    /// The same while a member is away and another was just restarted, with the cluster's own R and W. No request fails
    /// during planned maintenance.
    Service,
    /// A node takes its store for one that lacks data only if it does; and no longer than until it is refilled.
    Belief,
    /// A cluster in which everybody is there, and equal, and nobody asks for anything sends next to nothing.
    Quiet,
    /// The declared state comes to say where members are that have moved.
    Addresses,
    /// A key that lives is there for whoever asks, though one clock is wrong.
    WrongClock,
    /// Every owner that answers for a partition lists the keys in it that live, whatever its clock shows.
    Listing,
    /// A listing that succeeds during faults has every key acknowledged before it began, and none whose deletion was (P16).
    Scan,
    /// Of each version of the declared state there is one, everywhere; no node goes back; a commit that succeeded is in it
    /// (M1). Judged from the nodes, like all that follow.
    OneRing,
    /// Every replica list has N distinct members (M3). The cluster's N, R and W change only as planned.
    Distinct,
    /// A node that was told of a later start of its own speaks as a later one (M4).
    BootsGrow,
    /// A former member is none again, and serves nothing (M5).
    StaysOut,
    /// A new owner answers only when it has everything that was acknowledged before (X1); at the end all have (X4).
    NewOwnersWhole,
    /// An old copy goes only when every owner has what is in it, safely (X3).
    OldCopyLast,
    /// One change of the ring at a time (X5).
    OneTransition,
    /// A change of the ring comes to its end, with everybody there.
    RingRests,
    /// A node keeps to its contract with the world.
    Conduct,
}

/// A check that failed, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Which.
    pub check: Check,
    /// When, in microseconds of the world.
    pub at_us: u64,
    /// What was seen.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} at {}.{:06}: {}",
            self.check,
            self.at_us / 1_000_000,
            self.at_us % 1_000_000,
            self.what
        )
    }
}

/// Under which conditions a history came about.
#[derive(Debug, Clone, Copy)]
pub struct Circumstances {
    /// N, on the scale of the history.
    pub n: u8,
    /// How many owners of a key lost anything at most: were wiped, restored from a copy, or had a record damaged.
    pub wiped: u8,
    /// The same of all disks. A lost zone takes fallbacks too.
    pub disks_wiped: u8,
    /// How many of those were restored. A node that was not started again between the copy and the end of that disk cannot know that
    /// it was: until it is compared with all others, what it had confirmed since the copy is missing there.
    pub restored: u8,
    /// When the copy was made that is restored: what was acknowledged earlier is in it, and is to be found as if nothing had
    /// happened.
    pub copied_us: u64,
    /// R and W of the cluster where the ring moves: what is read or written with less is not promised to meet meanwhile. 1
    /// where it stands still.
    pub quorum_least: u8,
    /// Whether wall clocks jumped, so that nobody can say from outside when a value expires.
    pub clocks_jumped: bool,
}

/// A value that lies on a disk at the end, whether anybody reads it or not.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Left {
    /// The write that it is of.
    pub write: WriteId,
    /// Whose disk, in words.
    pub disk: String,
}

/// What came of judging a history.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Judgement {
    /// The first violation of each check that failed, in the order of time.
    pub violations: Vec<Violation>,
    /// How many reads were held against acknowledged writes.
    pub reads_held: u64,
    /// How many were held against what their client had seen before.
    pub sessions_held: u64,
    /// How many keys listings had to include.
    pub live_keys_checked: u64,
    /// How many deleted keys they had to leave out.
    pub dead_keys_checked: u64,
}

impl Judgement {
    fn add(&mut self, violation: Violation) {
        if self.violations.iter().all(|before| before.check != violation.check) {
            self.violations.push(violation);
        }
    }
}

/// Judges a history, and what it left on disks.
pub fn check(history: &History, circumstances: Circumstances, left: &[Left]) -> Judgement {
    judge::Judge::new(history, circumstances).judge(left)
}
