//! The keys of the typed workload, and how hard they are used.

use crate::rng::Rng;

/// The type that clients give a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    Counter,
    Set,
    Map,
}

impl Shape {
    pub(super) const ALL: [Self; 3] = [Self::Counter, Self::Set, Self::Map];
}

/// How clients use a key. All but the last are in a last-writer-wins bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// Concurrent additions and removals, with any quorums.
    Edits,
    /// Like `Edits`, plus SET, DEL, replacements and TTLs.
    Resets,
    /// Concurrent additions of the same names, and a single removal of them.
    Cart,
    /// A rate limit: the first update sets a short TTL, and concurrent additions go on beyond it.
    Window,
    /// A session or cart of one user, whose requests renew its TTL. As a counter, it stays a plain string.
    Sliding,
    /// SET NX from every site, with no release.
    Lock,
    /// One addition, and then concurrent restores of the same backup.
    Restore,
    /// Any operations, one at a time, with overlapping quorums.
    Sequential,
    /// Any operations, concurrently, in the linearizable bucket.
    Linearizable,
}

impl Usage {
    /// Whether the first request has to reach all owners before others begin.
    pub(super) fn has_setup(self) -> bool {
        matches!(self, Self::Cart | Self::Window | Self::Restore)
    }
}

/// The typed workload of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// The kinds of keys. They take turns, so that each rests long enough to be purged.
    pub kinds: Vec<(Usage, Shape)>,
    /// The length of a turn, in milliseconds.
    pub turn_ms: u64,
    /// The longest time between two bursts of requests, in milliseconds.
    pub pause_ms: u64,
    /// How often a fault, a purge or a step of a ring change gets a burst of its own.
    pub aimed_per_mille: u64,
    /// How often an update needs consensus, where it could converge.
    pub conditional_per_mille: u64,
    /// Whether stores draw a new actor for every request, so that clocks are soon retired or truncated.
    pub changes_actors: bool,
}

impl Profile {
    /// A light workload.
    pub fn draw(rng: &mut Rng) -> Self {
        use Usage::{Cart, Edits, Linearizable, Resets, Restore, Sequential, Sliding, Window};
        let usages = [
            Edits,
            Edits,
            Resets,
            Resets,
            Resets,
            Cart,
            Window,
            Sliding,
            Sliding,
            Restore,
            Sequential,
            Sequential,
            Linearizable,
        ];
        let count = rng.pick(&[1, 2, 3, 3]);
        Self {
            kinds: (0..count).map(|_| (rng.pick(&usages), rng.pick(&Shape::ALL))).collect(),
            turn_ms: rng.pick(&[300, 1_500, 3_500]),
            pause_ms: 2_000,
            aimed_per_mille: 200,
            conditional_per_mille: rng.pick(&[0, 150, 400]),
            changes_actors: rng.chance(250),
        }
    }
}
