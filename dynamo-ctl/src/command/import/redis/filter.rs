//! Selects keys by Redis glob patterns.

use dynamo_types::redis::matches;

use crate::prelude::*;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(super) struct Filter {
    /// Copy, compare and delete only keys that match this pattern of SCAN, such as 'session:*'. Can be repeated.
    #[arg(long = "match", value_name = "PATTERN")]
    include: Vec<OsString>,
    /// Ignore keys that match this pattern, on both sides. It overrides --match, and can be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<OsString>,
}

impl Filter {
    pub(super) fn is_given(&self) -> bool {
        *self != Self::default()
    }

    pub(super) fn selects(&self, key: &[u8]) -> bool {
        let any =
            |patterns: &[OsString]| patterns.iter().any(|pattern| matches(pattern.as_encoded_bytes(), key));
        (self.include.is_empty() || any(&self.include)) && !any(&self.exclude)
    }
}
