//! Checks a successful listing as a quorum read of every key in its bucket.

use super::{Acknowledged, Judge};
use crate::check::{Check, Violation};
use crate::history::{Listing, WriteId, WriteOutcome};

impl Judge<'_> {
    pub(super) fn listing_began(&mut self, number: usize) {
        let Some(listing) = self.history.listings.get(number) else { return };
        self.owed_to_listing =
            (0..self.history.places.len()).map(|place| self.owed_to_quorum(place, listing.r)).collect();
    }

    pub(super) fn listing_ended(&mut self, number: usize, at_us: u64) {
        let Some(listing) = self.history.listings.get(number) else { return };
        let places = self.history.places.iter().zip(std::mem::take(&mut self.owed_to_listing)).enumerate();
        for (at, (place, owed)) in places.filter(|(_, (place, _))| place.bucket == listing.bucket) {
            let (is_listed, key) = (listing.keys.contains(&place.key), &place.key);
            let wrong = if let Some(write) = self.surviving_write(at, &owed, at_us) {
                self.judgement.live_keys_checked += 1;
                (!is_listed).then(|| format!("lacks {key}, written by {}", self.told(write)))
            } else if listing.has_versions && self.is_dead(listing, at, &owed, at_us) {
                self.judgement.dead_keys_checked += u64::from(!owed.overcome.is_empty());
                is_listed.then(|| format!("has {key}, whose values were all deleted or had expired"))
            } else {
                None
            };
            if let Some(wrong) = wrong {
                let what =
                    format!("a listing with r={} that began at {} us {wrong}", listing.r, listing.at_us);
                self.judgement.add(Violation { check: Check::Scan, at_us, what });
            }
        }
    }

    /// An acknowledged write that no deletion or expiry can have removed by the end of the listing.
    fn surviving_write(&mut self, place: usize, owed: &Acknowledged, ended_us: u64) -> Option<WriteId> {
        let keeps_siblings = self.keeps_siblings(place);
        let gone = self.gone.by(ended_us, place, &self.pasts);
        // Under last-writer-wins a deletion also removes what it has not seen.
        let nth = owed.writes.first_not_in(gone).filter(|_| keeps_siblings || gone.is_empty())?;
        self.pasts.at(place, nth)
    }

    /// Whether every value attempted by the end of the listing was replaced, or had expired, before it began.
    fn is_dead(&self, listing: &Listing, place: usize, owed: &Acknowledged, ended_us: u64) -> bool {
        (0..usize::MAX).map_while(|nth| self.pasts.at(place, nth)).all(|write| {
            let wrote = self.wrote(write);
            let has_expired = wrote.hides_us.is_some_and(|hides_us| hides_us < listing.at_us);
            wrote.deletes
                || wrote.at_us > ended_us
                || wrote.told == WriteOutcome::Refused
                || (has_expired && !self.circumstances.clocks_jumped)
                || (owed.overcome.contains(self.pasts.nth(write)) && !self.may_return(write))
        })
    }
}
