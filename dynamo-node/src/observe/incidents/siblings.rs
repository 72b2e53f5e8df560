//! Finds the keys closest to their sibling limit, by reading one page of the conflict index per second.

use std::cmp::Reverse;

use dynamo_core::metadata::ClusterState;
use dynamo_core::time::Instant;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::wire::conflict::{CONFLICTS_PAGE_MAX, Conflict, ConflictsAsked, ConflictsPage};

const KEYS_MAX: usize = 64;

/// The length of a page while background work is throttled: requests wait while it is read.
const SHORT_PAGE: u32 = 128;

/// A throttled scan pauses for this multiple of a page's read time. After many conflicts are resolved, even a
/// short page is slow until the index is compacted.
const PAUSE_FACTOR: u64 = 500;
const PAUSE_MS_MAX: u64 = 30_000;

/// An incremental scan of the conflict index.
#[derive(Debug, Default)]
pub(crate) struct SiblingScan {
    /// The result of the last complete scan.
    pub(super) crowded: Vec<Conflict>,
    found: Vec<Conflict>,
    after: Option<(BucketId, Key)>,
    reading_since: Option<Instant>,
    paused_until: Instant,
}

impl SiblingScan {
    /// The request for the next page, if one is due.
    pub(crate) fn next(
        &mut self,
        conflicts: u64,
        is_throttled: bool,
        now: Instant,
    ) -> Option<ConflictsAsked> {
        if conflicts == 0 {
            *self = Self { reading_since: self.reading_since, ..Self::default() };
            return None;
        }
        if self.reading_since.is_some() || (is_throttled && now < self.paused_until) {
            return None;
        }
        self.reading_since = Some(now);
        let limit = if is_throttled { SHORT_PAGE } else { CONFLICTS_PAGE_MAX };
        Some(ConflictsAsked { after: self.after.clone(), limit, ..ConflictsAsked::all() })
    }

    /// Processes a page, or `None` if the read failed.
    pub(crate) fn read(&mut self, page: Option<(ConflictsPage, &ClusterState)>, now: Instant) {
        let took_ms = self.reading_since.take().map_or(0, |since| now.since_ms(since));
        self.paused_until = now.plus_ms(took_ms.saturating_mul(PAUSE_FACTOR).min(PAUSE_MS_MAX));
        let Some((page, state)) = page else { return };
        self.found.extend(page.conflicts);
        let limit = |conflict: &Conflict| {
            let own = state.buckets.get(&conflict.bucket).and_then(|bucket| bucket.siblings_max);
            own.unwrap_or(state.siblings_max).max(1)
        };
        self.found.sort_by_cached_key(|conflict| {
            Reverse(u64::from(conflict.note.siblings) * 10_000 / u64::from(limit(conflict)))
        });
        // One key below half its limit shows `doctor` that the count of the others is exact.
        let near = self.found.iter().filter(|conflict| conflict.note.siblings >= limit(conflict) / 2).count();
        self.found.truncate((near + 1).min(KEYS_MAX));
        self.after = page.next;
        if self.after.is_none() {
            self.crowded = std::mem::take(&mut self.found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_scan_uses_short_pages_and_pauses() {
        let mut sibling_scan = SiblingScan::default();
        let at = |ms| Instant::default().plus_ms(ms);
        let limit = |sibling_scan: &mut SiblingScan, is_throttled, ms| {
            Some(sibling_scan.next(9, is_throttled, at(ms))?.limit)
        };
        assert_eq!(limit(&mut sibling_scan, true, 0), Some(SHORT_PAGE));
        sibling_scan.read(None, at(20));
        assert_eq!(limit(&mut sibling_scan, true, 9_000), None);
        assert_eq!(limit(&mut sibling_scan, true, 11_000), Some(SHORT_PAGE));
        sibling_scan.read(None, at(11_020));
        assert_eq!(limit(&mut sibling_scan, false, 12_000), Some(CONFLICTS_PAGE_MAX));
    }
}
