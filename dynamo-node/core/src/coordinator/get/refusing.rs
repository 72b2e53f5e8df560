//! Reads beside owners that have refused writes for lack of space (rule P7).
//!
//! They stay behind for as long as their disks are full. Another owner has coordinated the writes that they lack, so
//! the responses of all owners together are as good as a quorum.

use super::Get;

impl Get {
    /// Counts those without the record, once every owner has responded and one has it.
    pub(super) fn count_refusing_owners(&mut self) {
        let attempt = &mut self.attempt;
        let owners = || self.list.readers.iter();
        if !attempt.refusing.is_empty()
            && attempt.merged.as_ref().is_some_and(|record| !record.clock.is_empty())
            && owners().all(|owner| attempt.intact_owners.contains(owner))
        {
            for &owner in owners().filter(|owner| attempt.refusing.contains(owner)) {
                attempt.tally.count(owner);
            }
        }
    }

    /// Whether that can still happen, although the responses that count are too few.
    pub(super) fn may_count_refusing_owners(&self) -> bool {
        let attempt = &self.attempt;
        let may_respond = |&owner| attempt.intact_owners.contains(&owner) || attempt.tally.awaits(owner);
        !attempt.refusing.is_empty()
            && !attempt.tally.is_complete()
            && self.list.readers.iter().all(may_respond)
    }
}
