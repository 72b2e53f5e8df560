//! Checks safety properties against the clients' history.
//!
//! Causality is derived from what each writer had seen, transitively, and never from the cluster's clocks.
//! `run` checks that the disks converge.
//!
//! | Check | Property |
//! |---|---|
//! | Client history | No lost, resurrected or dropped write; sessions read their own writes. A value may expire early only if the clocks of all its owners had passed its deadline when it was purged. |
//! | Ancestors | The ancestor that a read gives for two siblings is the newest write that both clients had seen. |
//! | Redis commands | Non-overlapping commands with strict quorums and skewed clocks match a sequential model, unless a disk loses data. |
//! | One order | In races, the replies to all writes of a key, and its value and TTL afterwards, match a serial order that respects real time. A write with an unknown outcome, or without a majority of the owners, is optional in it. |
//! | Late writes | No write undoes an acknowledged one that began over 500 ms after it. |
//! | Failover | In races, no request through a healthy node fails. Beside an outage, an update may be overtaken, or have an unknown outcome within 1.1 s. If the node still responds to some peer, that may take twice as long. |
//! | Conditional writes | Each key is linearizable, including false conditions, unknown outcomes and expiry. In ordinary buckets, plain and conditional requests see each other's acknowledged writes. |
//! | Consensus | Decided proposals form a chain, no undecided value is visible, versions never repeat, and deleted keys leave no rows. |
//! | Concurrent typed updates | An acknowledged addition counts once, an unknown one at most once, a refused one never. It stays until a removal that saw it, a reset or an expiry. Nothing that those saw returns. |
//! | Exact typed updates | Non-overlapping requests with majority quorums, and all requests in a linearizable bucket, match a reference model. |
//! | Typed records | Merging is a join, and a store does nothing else when it merges. Restoring twice equals restoring once. |
//! | Listings | They reflect every write and deletion that a quorum of owners acknowledged beforehand. |
//! | Convergence | After healing, replicas are equal and all background work ends. |
//! | Availability | Every key can be read, written, updated and incremented with one member gone and another restarted. |
//! | Changes of N | A read at its list's R sees every write acknowledged at each list's W. Every owner on a resized list is complete before it serves. |
//! | Zones | With one zone cut off, the others serve reads, writes and updates if they hold every quorum. |
//! | Recovery | In a burst, writes reach 80% of the link's capacity, the rest are refused at once, and small requests are not delayed. Service is normal 10 s after it, and 5 s after a disk becomes slow. |
//! | Lasting faults | Plain writes succeed while members are gone, if W nodes are left. |
//! | Lost nodes | The advice leads to a healthy cluster, which has every acknowledged write that a survivor held. |
//! | Metadata changes | An undecided change is decided or discarded within 10 s of healing, and its node logs the outcome. Only lost members diverge, and they are then suspended instead of evicted. |
//! | Renewal | A key lives until its last renewed deadline. This holds across sites too. |
//! | Invariants | The core reports no violation of its own invariants. |
//! | Status | Reported liveness, addresses and stalls are true. |

pub mod catch_up;
mod checker;
pub(crate) mod conditional;
pub(crate) mod gray;
pub mod linearizable;
mod past;
pub(crate) mod sequential;
mod session;
#[cfg(test)]
mod tests;
pub(crate) mod typed;

use std::fmt;

use crate::history::{History, WriteId};
pub use crate::world::exemptions::clocks::Skew;

/// A property that the simulator checks. Violation reports print these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// 1: every acknowledged write survives, as a sibling or in the causal past of one.
    Survival,
    /// 2: a write is never a sibling of itself or of a write that it superseded.
    FalseSibling,
    /// 3: a dot never names two writes.
    OneDotOneWrite,
    /// 4: after healing, replicas are byte-identical with correct Merkle leaves and indexes, no hints remain,
    /// and tombstones are purged.
    Convergence,
    /// 5: with R+W>N, a read that starts after an acknowledgement sees that write or a descendant, unless it
    /// was deleted since.
    QuorumRead,
    /// 6: a value superseded by an acknowledged write or deletion is never read again, even after a purge,
    /// and ends up on no disk (T1).
    StaysDeleted,
    /// 7: a client's reads from all owners are monotonic, as long as no process stops and no disk loses data
    /// between them.
    Session,
    /// The ancestor of two siblings is the newest write that both of their writers had seen (P23).
    Ancestor,
    /// Commands on a last-writer-wins key that do not overlap give the results of a sequential model, whatever the clocks say.
    Sequential,
    /// All requests on a key of a linearizable bucket are linearizable. So are the updates of a key that nothing else writes.
    Linearizable,
    /// In an ordinary bucket, plain requests and updates see each other's acknowledged writes.
    MixedWrites,
    /// With at most one node impaired, the writes that a majority of a key's owners acknowledged match one serial order.
    OneOrder,
    /// A version never names two writes, even after a purge.
    UniqueVersions,
    /// Each decided proposal includes all those of lower ballots.
    Chain,
    /// No replica shows a conditional write before it is decided.
    Undecided,
    /// Updates succeed after healing, and with one owner down.
    Progress,
    /// A deleted key leaves no acceptor state behind.
    Purged,
    /// An increment or another addition takes effect at most once, and never if it was refused.
    AppliedOnce,
    /// An acknowledged addition stays until a removal that has seen it, a reset or an expiry.
    AdditionSurvives,
    /// The same for additions after an expiry, wherever they were coordinated.
    AfterExpiry,
    /// A key whose TTL was renewed keeps its contents and its later deadline.
    Renewal,
    /// Nothing that a removal, a reset or an expiry has seen returns.
    StaysRemoved,
    /// Requests on a typed key that do not overlap give the results of a reference model.
    Reference,
    /// Merging typed records is commutative, associative and idempotent, and stores do nothing else when they merge.
    JoinLaws,
    /// Restoring a typed key twice equals restoring it once.
    Restore,
    /// An expired value is not read, provided that clocks are correct.
    Expiry,
    /// A hint is deleted only after its owner has synced its contents (H1). Checked on the disks.
    HintHome,
    /// A node's "not found" counts only once it has the writes that it missed (P7). Checked on the disks.
    CaughtUp,
    /// A read returns only values that were written to its key.
    Invention,
    /// A write that failed with nothing written is never read.
    RefusalKept,
    /// A tampered context is never accepted.
    Forgery,
    /// After healing, every key can be read and written.
    Availability,
    /// Every key is available at the cluster's R and W while one member is down and another has just
    /// restarted. No request fails during planned maintenance.
    Service,
    /// Nodes report their state correctly. In particular, a store is marked as lacking data only from an
    /// actual loss until it is rebuilt.
    Belief,
    /// An idle, converged cluster sends almost no traffic.
    Quiet,
    /// The cluster metadata eventually has each member's new address.
    Addresses,
    /// A live key is readable through every node while one clock is wrong.
    WrongClock,
    /// Every owner that serves a partition lists its live keys, regardless of its clock.
    Listing,
    /// A listing that succeeds during faults has every key acknowledged before it began, and none whose deletion was (P16).
    Scan,
    /// All nodes agree on each metadata version, none regresses, and no successful commit is lost (M1). This
    /// and the following are checked on the nodes.
    OneRing,
    /// A change with an unknown outcome is decided or discarded soon after a majority is back, and its node logs which (P12).
    Settled,
    /// Every replica list has N distinct members (M3). The cluster's N, R and W change only as planned.
    Distinct,
    /// A node never uses a lower boot number than a peer has reported for it (M4).
    BootsGrow,
    /// A former member never rejoins or serves requests (M5).
    StaysOut,
    /// A new owner serves reads only once it has all earlier acknowledged writes (X1). When the change ends,
    /// all owners have them (X4).
    NewOwnersWhole,
    /// An old copy is deleted only after every owner has synced its contents (X3).
    OldCopyLast,
    /// Only one ring change runs at a time (X5).
    OneTransition,
    /// A ring change completes once all members are up.
    RingRests,
    /// After any nodes are lost, the advised commands remove them, whatever operation was running.
    WayOut,
    /// A commit that loses an acknowledged write has warned of it, with a period that includes the write (P24).
    Warned,
    /// A partition that has lost every replica is reported as `data-loss`.
    LossReported,
    /// Plain writes succeed while nodes are gone for good, also during a ring change.
    Writable,
    /// During a burst, writes succeed or are refused at once, and small requests are not delayed. Service is normal soon
    /// after it, and soon after one disk becomes slow. A node that has healed coordinates again.
    Recovery,
    /// Of writes that arrive together, each succeeds or is refused, and a fair number succeed.
    Admission,
    /// Beside one impaired node, no get or put fails or takes over a second. In a batch, 99.9% take at most 300 ms.
    PlainLatency,
    /// The same for updates. When coordination moves, one may take two seconds, be overtaken or have an unknown outcome.
    UpdateLatency,
    /// No coordinator starts a write after its request's deadline.
    Deadline,
    /// A write never undoes an acknowledged one that began over half a second later (P22).
    Undone,
    /// Coordination does not keep moving to and from an impaired node.
    Flapping,
    /// A node honours its contract with the runtime, such as sending valid messages and not busy-looping, and
    /// reports no violation of its own invariants.
    Conduct,
}

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub check: Check,
    /// Simulated time.
    pub at_us: u64,
    /// A description of the failure.
    pub message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} at {}.{:06}: {}",
            self.check,
            self.at_us / 1_000_000,
            self.at_us % 1_000_000,
            self.message
        )
    }
}

/// The faults and settings that a history's checks must allow for.
#[derive(Debug, Clone, Copy)]
pub struct RunConditions {
    /// The normalised N; see `world::exemptions::low_quorums`.
    pub n: u8,
    /// The most owners of one key that lost data to a wipe, a restore or corruption.
    pub wiped: u8,
    /// The number of disks that lost data, which includes a lost zone's fallbacks.
    pub disks_wiped: u8,
    /// How many of them were restored. A node that did not restart between backup and restore cannot detect
    /// the rollback, and lacks later writes until it has repaired from all peers.
    pub restored: u8,
    /// When the restored backup was taken. The restore must not affect writes acknowledged before then.
    pub backup_us: u64,
    /// The smallest R and W that are guaranteed to overlap: the cluster's own if the ring changes,
    /// otherwise 1.
    pub quorum_min: u8,
}

/// A write that is still on a disk when the run ends, whether or not it was read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredWrite {
    pub write: WriteId,
    /// Names the disk in a violation.
    pub disk: String,
}

/// The result of checking a history.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CheckReport {
    /// The first violation of each check, in time order.
    pub violations: Vec<Violation>,
    /// The number of reads checked against acknowledged writes.
    pub reads_checked: u64,
    /// The number of reads checked against their client's earlier reads.
    pub sessions_checked: u64,
    /// How many keys listings had to include.
    pub live_keys_checked: u64,
    /// How many deleted keys they had to leave out.
    pub dead_keys_checked: u64,
    /// The number of operations of which a fault has relaxed a check.
    pub excused: usize,
}

impl CheckReport {
    fn add(&mut self, violation: Violation) {
        if self.violations.iter().all(|before| before.check != violation.check) {
            self.violations.push(violation);
        }
    }
}

/// Checks a history, and the writes that remain on disk.
pub fn check(history: &History, conditions: RunConditions, skew: &Skew, left: &[StoredWrite]) -> CheckReport {
    checker::Checker::new(history, conditions, skew).run(left)
}
