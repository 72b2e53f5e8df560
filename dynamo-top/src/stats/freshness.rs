//! Classifies a node's data by age: live, stale after 3 seconds, down after 10.

use serde::Serialize;

pub const STALE_AFTER_MS: u64 = 3_000;

pub const DOWN_AFTER_MS: u64 = 10_000;

/// The age class of a node's data, freshest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Freshness {
    Live,
    Stale,
    /// Data is missing or too old to be useful.
    Down,
}

impl Freshness {
    /// Classifies an age. `None` means that there is no data.
    pub fn of_age(age_ms: Option<u64>) -> Self {
        match age_ms {
            Some(age) if age < STALE_AFTER_MS => Self::Live,
            Some(age) if age < DOWN_AFTER_MS => Self::Stale,
            _ => Self::Down,
        }
    }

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
    fn classifies_by_age() {
        let ages = [Some(0), Some(2_999), Some(3_000), Some(9_999), Some(10_000), None];
        let words: Vec<&str> = ages.into_iter().map(|age| Freshness::of_age(age).word()).collect();
        assert_eq!(words, ["LIVE", "LIVE", "STALE", "STALE", "DOWN", "DOWN"]);
    }
}
