//! Finds the keys that are nearest to their limit of siblings, by reading one page of the conflict index a second.

use std::cmp::Reverse;

use dynamo_core::state::ClusterState;
use shared::id::BucketId;
use shared::key::Key;
use shared::wire::conflict::{CONFLICTS_PAGE_MAX, Conflict, ConflictsAsked, ConflictsPage};

const KEYS_MAX: usize = 5;

/// How long a page is beside requests: they wait while it is read.
const SHORT_PAGE: u32 = 128;

/// The walk through the index.
#[derive(Debug, Default)]
pub(crate) struct Crowding {
    /// The result of the last whole walk.
    pub(super) crowded: Vec<Conflict>,
    found: Vec<Conflict>,
    after: Option<(BucketId, Key)>,
    is_reading: bool,
}

impl Crowding {
    /// The next page to read, if there is any reason to.
    pub(crate) fn next(&mut self, conflicts: u64, has_foreground: bool) -> Option<ConflictsAsked> {
        if conflicts == 0 {
            *self = Self { is_reading: self.is_reading, ..Self::default() };
            return None;
        }
        let was_reading = std::mem::replace(&mut self.is_reading, true);
        let limit = if has_foreground { SHORT_PAGE } else { CONFLICTS_PAGE_MAX };
        (!was_reading).then(|| ConflictsAsked { after: self.after.clone(), limit, ..ConflictsAsked::all() })
    }

    /// Takes in the page, or that it could not be read.
    pub(crate) fn read(&mut self, page: Option<(ConflictsPage, &ClusterState)>) {
        self.is_reading = false;
        let Some((page, state)) = page else { return };
        self.found.extend(page.conflicts);
        self.found.sort_by_cached_key(|conflict| {
            let limit = state.buckets.get(&conflict.bucket).and_then(|bucket| bucket.siblings_max);
            Reverse(
                u64::from(conflict.note.siblings) * 10_000
                    / u64::from(limit.unwrap_or(state.siblings_max).max(1)),
            )
        });
        self.found.truncate(KEYS_MAX);
        self.after = page.next;
        if self.after.is_none() {
            self.crowded = std::mem::take(&mut self.found);
        }
    }
}
