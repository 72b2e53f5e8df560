//! Classifies a node's data by age: live, stale after 3 seconds, down after 10.

use serde::Serialize;

/// From this age on numbers are called stale, milliseconds.
pub const STALE_AFTER_MS: u64 = 3_000;

/// From this age on a source is called down, milliseconds.
pub const DOWN_AFTER_MS: u64 = 10_000;

/// How fresh something is; the freshest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Freshness {
    /// Of now.
    Live,
    /// Of a moment ago.
    Stale,
    /// There is nothing, or nothing that still means anything.
    Down,
}

impl Freshness {
    /// Of something so old; `None`: there is nothing.
    pub fn of_age(age_ms: Option<u64>) -> Self {
        match age_ms {
            Some(age) if age < STALE_AFTER_MS => Self::Live,
            Some(age) if age < DOWN_AFTER_MS => Self::Stale,
            _ => Self::Down,
        }
    }

    /// As it is written: `LIVE`, `STALE`, `DOWN`.
    pub fn word(self) -> &'static str {
        match self {
            Self::Live => "LIVE",
            Self::Stale => "STALE",
            Self::Down => "DOWN",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_ages_from_live_over_stale_to_down() {
        let ages = [Some(0), Some(2_999), Some(3_000), Some(9_999), Some(10_000), None];
        let words: Vec<&str> = ages.into_iter().map(|age| Freshness::of_age(age).word()).collect();
        assert_eq!(words, ["LIVE", "LIVE", "STALE", "STALE", "DOWN", "DOWN"]);
    }
}
