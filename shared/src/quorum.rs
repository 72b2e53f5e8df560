//! N, R and W, valid by construction.

use std::fmt;

use serde::{Deserialize, Serialize};

/// N, R or W is out of range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{name}={given} is out of range: {name} must be between 1 and {max}")]
pub struct NotAQuorum {
    /// The invalid parameter: `n`, `r` or `w`.
    #[serde(skip, default = "unnamed")]
    pub name: &'static str,
    /// The requested value.
    pub given: u8,
    /// The maximum allowed value.
    pub max: u8,
}

fn unnamed() -> &'static str {
    "a quorum"
}

/// The replication factor N, read quorum R and write quorum W (Dynamo §4.5).
///
/// `1 <= R, W <= N <= 16`. R+W<=N is allowed, but reads may then miss the latest write: see
/// [`Quorum::overlaps`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "(u8, u8, u8)", into = "(u8, u8, u8)")]
pub struct Quorum {
    n: u8,
    r: u8,
    w: u8,
}

impl Quorum {
    /// The maximum replication factor.
    pub const N_MAX: u8 = 16;

    /// N=3, R=2, W=2, the common configuration in the Dynamo paper.
    pub const DEFAULT: Self = Self { n: 3, r: 2, w: 2 };

    /// Validates N, R and W.
    pub fn new(n: u8, r: u8, w: u8) -> Result<Self, NotAQuorum> {
        let within = |name, given, max| {
            if (1..=max).contains(&given) { Ok(()) } else { Err(NotAQuorum { name, given, max }) }
        };
        within("n", n, Self::N_MAX)?;
        within("r", r, n)?;
        within("w", w, n)?;
        Ok(Self { n, r, w })
    }

    /// A quorum in which R and W are both a majority of `n`.
    pub fn majority(n: u8) -> Result<Self, NotAQuorum> {
        Self::new(n, n / 2 + 1, n / 2 + 1)
    }

    /// The replication factor: the number of replicas of each key.
    pub fn n(self) -> u8 {
        self.n
    }

    /// The read quorum: the number of responses that a get waits for.
    pub fn r(self) -> u8 {
        self.r
    }

    /// The write quorum: the number of acknowledgements that a put waits for.
    pub fn w(self) -> u8 {
        self.w
    }

    /// Overrides R and W where given, and validates the result.
    pub fn with(self, r: Option<u8>, w: Option<u8>) -> Result<Self, NotAQuorum> {
        Self::new(self.n, r.unwrap_or(self.r), w.unwrap_or(self.w))
    }

    /// The R and W that a change of the replication factor to `n` leads to.
    ///
    /// A majority stays a majority, and all replicas stay all. Any other number is kept, up to `n`. If the
    /// quorums overlapped, R is then raised until they do again.
    pub fn resized(self, n: u8) -> Result<Self, NotAQuorum> {
        let resized = Self::new(n, self.scale(self.r, n), self.scale(self.w, n))?;
        let r = if self.overlaps() { resized.r.max(n - resized.w + 1) } else { resized.r };
        Ok(Self { r, ..resized })
    }

    /// Scales a count of replicas to the replication factor `n`, by the rules of [`Self::resized`].
    pub fn scale(self, count: u8, n: u8) -> u8 {
        if count == self.n / 2 + 1 {
            n / 2 + 1
        } else if count == self.n {
            n
        } else {
            count.min(n)
        }
    }

    /// Whether every read quorum intersects every write quorum: R+W>N.
    pub fn overlaps(self) -> bool {
        self.r.saturating_add(self.w) > self.n
    }
}

impl TryFrom<(u8, u8, u8)> for Quorum {
    type Error = NotAQuorum;

    fn try_from((n, r, w): (u8, u8, u8)) -> Result<Self, NotAQuorum> {
        Self::new(n, r, w)
    }
}

impl From<Quorum> for (u8, u8, u8) {
    fn from(quorum: Quorum) -> Self {
        (quorum.n, quorum.r, quorum.w)
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "N={} R={} W={}", self.n, self.r, self.w)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn r_and_w_lie_between_one_and_n() {
        for (n, r, w) in [(0, 1, 1), (3, 0, 2), (3, 2, 0), (3, 4, 2), (3, 2, 4), (17, 1, 1)] {
            assert!(Quorum::new(n, r, w).is_err(), "{n} {r} {w}");
        }
        assert!(Quorum::new(1, 1, 1).is_ok());
        assert!(Quorum::new(16, 16, 16).is_ok());
    }

    #[test]
    fn resizing_keeps_majorities_and_overlap() {
        let resized =
            |(n, r, w), to| <(u8, u8, u8)>::from(Quorum::new(n, r, w).unwrap().resized(to).unwrap());
        assert_eq!(resized((1, 1, 1), 3), (3, 2, 2));
        assert_eq!(resized((3, 2, 2), 5), (5, 3, 3));
        assert_eq!(resized((5, 3, 3), 3), (3, 2, 2));
        assert_eq!(resized((3, 1, 3), 5), (5, 1, 5));
        assert_eq!(resized((3, 1, 1), 5), (5, 1, 1));
        assert_eq!(resized((2, 1, 2), 3), (3, 2, 2));
        assert!(Quorum::DEFAULT.resized(0).is_err() && Quorum::DEFAULT.resized(17).is_err());
        let sizes = || 1..=Quorum::N_MAX;
        for (n, r, w) in sizes().flat_map(|n| (1..=n).flat_map(move |r| (1..=n).map(move |w| (n, r, w)))) {
            let quorum = Quorum::new(n, r, w).unwrap();
            assert_eq!(quorum.resized(n), Ok(quorum));
            assert!(
                !quorum.overlaps() || sizes().all(|to| quorum.resized(to).unwrap().overlaps()),
                "{quorum}"
            );
        }
    }

    #[test]
    fn quorums_overlap_when_r_plus_w_exceeds_n() {
        assert!(Quorum::DEFAULT.overlaps());
        assert!(!Quorum::new(3, 1, 2).unwrap().overlaps());
    }
}
