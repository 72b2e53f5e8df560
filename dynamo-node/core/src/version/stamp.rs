//! Hybrid logical clock timestamps, for last-writer-wins and for display (rule P5).

use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{LATE_MS, Rank};
use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// The minimum gap between a last-writer-wins write and the stamp that it saw. A TTL change takes one step,
/// so it ranks below such a write.
const WRITE_GAP: u32 = 1 << 20;

/// A conditional change of a value lies between a change of its TTL and a write.
const UPDATE_GAP: u32 = 1 << 10;

/// Wall time, plus a counter for writes within one millisecond or after a stamp from a fast clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Stamp {
    /// Milliseconds since 1970.
    pub wall: Timestamp,
    /// Orders stamps of the same millisecond.
    pub logical: u32,
}

impl Stamp {
    /// A stamp at `now`, or just above the highest stamp that the writer saw.
    ///
    /// A write must outrank the version that it replaces, even if that came from a fast clock.
    pub fn mint(now: Timestamp, seen: Option<Self>) -> Self {
        match seen {
            Some(seen) if seen.wall >= now => seen.plus(1),
            _ => Self { wall: now, logical: 0 },
        }
    }

    /// The first stamp of a millisecond.
    pub fn at(wall: Timestamp) -> Self {
        Self { wall, logical: 0 }
    }

    /// The first stamp of a microsecond since 1970. [`Self::next_write`] stays within the same microsecond.
    pub fn at_us(wall_us: u64) -> Self {
        let within_ms = u32::try_from(wall_us % 1_000).expect("below 1,000");
        Self { wall: Timestamp(wall_us / 1_000), logical: within_ms * (u32::MAX / 1_000) }
    }

    /// The stamp of a last-writer-wins write above this one. The distance depends on the request, so that concurrent writes do not tie.
    #[must_use]
    pub fn next_write(self, request: RequestId) -> Self {
        // Fibonacci hashing, since a gateway's ids are consecutive.
        let hash = request.0.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835) >> (128 - 21);
        self.plus(WRITE_GAP + u32::try_from(hash).expect("21 bits"))
    }

    /// The stamp of a conditional change of the value with this stamp.
    pub(crate) fn next_update(self) -> Self {
        self.plus(UPDATE_GAP)
    }

    /// Like [`Self::next_update`], but above the writes that arrived well before this time (rule P22).
    pub(crate) fn next_update_at(self, wall: Timestamp) -> Self {
        self.next_update().max(Self::at(Timestamp(wall.0.saturating_sub(LATE_MS))))
    }

    fn plus(self, steps: u32) -> Self {
        let (logical, carry) = self.logical.overflowing_add(steps);
        Self { wall: Timestamp(self.wall.0.saturating_add(u64::from(carry))), logical }
    }
}

impl From<Rank> for Stamp {
    fn from(Rank(wall_ms, logical): Rank) -> Self {
        Self { wall: Timestamp(wall_ms), logical }
    }
}

impl From<Stamp> for Rank {
    fn from(stamp: Stamp) -> Self {
        Self(stamp.wall.0, stamp.logical)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise it would need a second round.
    #[test]
    fn a_write_outranks_one_of_the_microsecond_before() {
        let write = |wall_us: u64| Stamp::at_us(wall_us).next_write(RequestId(wall_us.into()));
        assert!((0..3_000).all(|wall_us| write(wall_us) < write(wall_us + 1)));
    }

    #[test]
    fn a_new_stamp_exceeds_one_from_a_fast_clock() {
        let ahead = Stamp { wall: Timestamp(9_000), logical: u32::MAX };
        let minted = Stamp::mint(Timestamp(5), Some(ahead));
        assert!(minted > ahead);
        assert_eq!(
            Stamp::mint(Timestamp(10_000), Some(ahead)),
            Stamp { wall: Timestamp(10_000), logical: 0 }
        );
    }
}
