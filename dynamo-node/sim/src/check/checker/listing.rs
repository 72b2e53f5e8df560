//! Checks a successful listing as a quorum read of every key in its bucket.

use super::{Acknowledged, Checker};
use crate::check::{Check, Violation};
use crate::history::{Listing, WriteId, WriteOutcome};
use crate::world::exemptions::lost_copies;

impl Checker<'_> {
    pub(super) fn listing_began(&mut self, number: usize) {
        let Some(listing) = self.history.listings.get(number) else { return };
        self.required_by_listing = (0..self.history.test_keys.len())
            .map(|test_key| self.required_by_quorum(0, test_key, listing.r))
            .collect();
    }

    pub(super) fn listing_ended(&mut self, number: usize, at_us: u64) {
        let Some(listing) = self.history.listings.get(number) else { return };
        let test_keys =
            self.history.test_keys.iter().zip(std::mem::take(&mut self.required_by_listing)).enumerate();
        for (at, (test_key, required)) in
            test_keys.filter(|(_, (test_key, _))| test_key.bucket == listing.bucket)
        {
            let is_listed = listing.keys.contains(&test_key.key);
            let key = &test_key.key;
            let problem = if let Some(write) = self.surviving_write(at, &required, at_us) {
                self.report.live_keys_checked += 1;
                (!is_listed).then(|| format!("lacks {key}, written by {}", self.describe(write)))
            } else if self.is_dead(listing, at, &required, at_us) {
                self.report.dead_keys_checked += u64::from(!required.superseded.is_empty());
                is_listed.then(|| format!("has {key}, whose values were all deleted or had expired"))
            } else {
                None
            };
            if let Some(problem) = problem {
                let message =
                    format!("a listing with r={} that began at {} us {problem}", listing.r, listing.at_us);
                self.report.add(Violation { check: Check::Scan, at_us, message });
            }
        }
    }

    /// An acknowledged write that no deletion or expiry can have removed by the end of the listing.
    fn surviving_write(
        &mut self,
        test_key: usize,
        required: &Acknowledged,
        ended_us: u64,
    ) -> Option<WriteId> {
        let keeps_siblings = self.keeps_siblings(test_key);
        let gone = self.gone.by(ended_us, test_key, &self.pasts);
        // Under last-writer-wins a deletion also removes what it has not seen.
        if !keeps_siblings && !gone.is_empty() {
            return None;
        }
        let nth = required.writes.first_not_in(gone)?;
        self.pasts.at(test_key, nth)
    }

    /// Whether every value attempted by the end of the listing was replaced, or had expired, before it began.
    fn is_dead(&self, listing: &Listing, test_key: usize, required: &Acknowledged, ended_us: u64) -> bool {
        (0..usize::MAX).map_while(|nth| self.pasts.at(test_key, nth)).all(|write| {
            let write_entry = self.write_entry(write);
            let has_expired = write_entry
                .expires_us
                .is_some_and(|expires_us| self.skew.has_expired(expires_us, listing.at_us, ended_us));
            if lost_copies::may_be_unreadable(self.conditions, write_entry) {
                return false;
            }
            write_entry.deletes
                || write_entry.at_us > ended_us
                || write_entry.outcome == WriteOutcome::Refused
                || has_expired
                || (required.superseded.contains(self.pasts.nth(write)) && !self.may_return(write))
        })
    }
}
