//! The keys of the conditional workload, and how hard they are used.

use crate::rng::Rng;

/// The bucket of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BucketKind {
    /// Every operation is linearizable.
    Linearizable,
    /// An ordinary bucket that keeps siblings.
    Siblings,
    /// An ordinary last-writer-wins bucket.
    Lww,
}

/// How clients use a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// All conditions, with unique values. Plain writes are mixed in if the bucket is linearizable.
    Register,
    /// Like `Register`, with short TTLs.
    Lease,
    /// Like `Register`, but reads reserve the key for the next write, as scripts and RENAME do.
    Script,
    /// Increments and deletions.
    Counter,
    /// Django's sessions: a conditional creation, then plain writes and a plain deletion.
    Session,
}

/// The conditional workload of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// The keys. They take turns, so that each rests long enough to be purged.
    pub keys: Vec<(BucketKind, Usage)>,
    /// The length of a turn, in milliseconds.
    pub turn_ms: u64,
    /// The longest time between two bursts of requests, in milliseconds.
    pub pause_ms: u64,
    /// How often a fault, a purge or a step of a ring change gets a burst of its own.
    pub aimed_per_mille: u64,
    /// When a cluster of mixed releases is upgraded, in microseconds.
    pub upgrade_us: Option<u64>,
    /// Whether a new owner is wiped while a key moves to it.
    pub wipes_joiner: bool,
}

impl Profile {
    /// A light workload.
    pub fn draw(rng: &mut Rng) -> Self {
        use BucketKind::{Linearizable, Lww, Siblings};
        use Usage::{Counter, Lease, Register, Script, Session};
        let key = |_| {
            let bucket = rng.pick(&[Linearizable, Linearizable, Siblings, Lww]);
            let favoured = if bucket == Linearizable { Register } else { Session };
            (bucket, rng.pick(&[Register, Lease, Script, Counter, favoured, favoured]))
        };
        let mut keys: Vec<_> = (0..3).map(key).collect();
        keys.truncate(rng.pick(&[1, 2, 3, 3]));
        Self {
            keys,
            turn_ms: rng.pick(&[300, 1_500, 3_500]),
            pause_ms: 3_000,
            aimed_per_mille: 150,
            upgrade_us: rng.chance(500).then(|| rng.between(1_000_000, 6_000_000)),
            wipes_joiner: false,
        }
    }
}
