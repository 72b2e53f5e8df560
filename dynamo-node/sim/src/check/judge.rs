//! Checks the history in one pass, in simulated time order.

mod listing;

use std::collections::BTreeMap;

use dynamo_core::version::Dot;
use shared::level::Durability;

use super::past::{Gone, Pasts};
use super::session::Sessions;
use super::{Check, Circumstances, Judgement, Left, Violation};
use crate::history::{History, Moment, Read, WriteId, WriteOutcome, Wrote};
use crate::set::Set;

/// The acknowledged writes at some time, and the writes that they superseded.
#[derive(Debug, Default, Clone)]
struct Acknowledged {
    writes: Set,
    overcome: Set,
}

impl Acknowledged {
    fn unite(&mut self, other: &Self) {
        self.writes.unite(&other.writes);
        self.overcome.unite(&other.overcome);
    }
}

/// The result of one check on one read.
type Verdict = Result<(), (Check, String)>;

pub(super) struct Judge<'a> {
    history: &'a History,
    circumstances: Circumstances,
    pasts: Pasts,
    gone: Gone,
    sessions: Sessions,
    /// Acknowledged writes, by key index and number of acknowledging owners. The count is one higher for
    /// writes that predate a restored backup.
    acknowledged: BTreeMap<(usize, u8), Acknowledged>,
    /// Acknowledged writes that must survive the run's disk losses, by key index.
    lasting: BTreeMap<usize, Acknowledged>,
    /// The writes that each read in flight must see.
    owed: BTreeMap<usize, Acknowledged>,
    /// The writes that the running listing must reflect, by key index.
    owed_to_listing: Vec<Acknowledged>,
    /// The write that each dot was first read with.
    dots: BTreeMap<Dot, WriteId>,
    judgement: Judgement,
}

impl<'a> Judge<'a> {
    pub(super) fn new(history: &'a History, circumstances: Circumstances) -> Self {
        Self {
            history,
            circumstances,
            pasts: Pasts::of(history),
            gone: Gone::of(history),
            sessions: Sessions::default(),
            acknowledged: BTreeMap::new(),
            lasting: BTreeMap::new(),
            owed: BTreeMap::new(),
            owed_to_listing: Vec::new(),
            dots: BTreeMap::new(),
            judgement: Judgement::default(),
        }
    }

    pub(super) fn judge(mut self, left: &[Left]) -> Judgement {
        let mut last_us = 0;
        for &(at_us, moment) in &self.history.moments {
            last_us = at_us;
            match moment {
                Moment::Acknowledged(write) => self.acknowledge(write, at_us),
                Moment::ListingBegan(number) => self.listing_began(number),
                Moment::ListingEnded(number) => self.listing_ended(number, at_us),
                Moment::ReadBegan(read) => {
                    let owed = self.owed(self.read(read.0));
                    self.owed.insert(read.0, owed);
                }
                Moment::ReadEnded(read) => {
                    for (check, what) in self.read_ended(read.0, at_us) {
                        self.judgement.add(Violation { check, at_us, what });
                    }
                }
            }
        }
        for Left { write, disk } in left {
            let place = self.wrote(*write).place;
            let overcome = self.lasting.get(&place).map(|lasting| &lasting.overcome);
            if let Err((check, what)) = self.stays_deleted(&[*write], overcome, disk) {
                self.judgement.add(Violation { check, at_us: last_us, what });
            }
        }
        self.judgement
    }

    fn read(&self, number: usize) -> &'a Read {
        self.history.reads.get(number).expect("a read of the history")
    }

    fn wrote(&self, write: WriteId) -> &'a Wrote {
        self.history.writes.get(write.0).expect("a write of the history")
    }

    fn acknowledge(&mut self, write: WriteId, at_us: u64) {
        let wrote = self.wrote(write);
        let WriteOutcome::Done { replicas, owners, durability: Durability::Synced } = wrote.told else {
            return;
        };
        let add = |acknowledged: &mut Acknowledged| {
            acknowledged.writes.insert(self.pasts.nth(write));
            acknowledged.overcome.unite(self.pasts.before(write));
        };
        let Circumstances { n, wiped, disks_wiped, restored, copied_us, .. } = self.circumstances;
        if owners > wiped {
            // A restore loses no write that predates the backup, so such a write needs no extra owner.
            let spared = if at_us < copied_us { restored } else { 0 };
            let worth = owners.saturating_add(spared).min(n);
            add(self.acknowledged.entry((wrote.place, worth)).or_default());
        }
        if owners > wiped || replicas > disks_wiped {
            add(self.lasting.entry(wrote.place).or_default());
        }
    }

    /// The writes that a read starting now must see, because every R owners include one that acknowledged
    /// them.
    fn owed(&self, read: &Read) -> Acknowledged {
        if read.owners_only { self.owed_to_quorum(read.place, read.r) } else { Acknowledged::default() }
    }

    fn owed_to_quorum(&self, place: usize, r: u8) -> Acknowledged {
        let mut owed = Acknowledged::default();
        let Circumstances { n, quorum_least, restored, .. } = self.circumstances;
        if r < quorum_least {
            return owed;
        }
        for owners in (n + 1 + restored).saturating_sub(r).max(quorum_least)..=n {
            if let Some(acknowledged) = self.acknowledged.get(&(place, owners)) {
                owed.unite(acknowledged);
            }
        }
        owed
    }

    fn keeps_siblings(&self, place: usize) -> bool {
        self.history.places.get(place).is_some_and(|place| place.keeps_siblings)
    }

    /// Checks a completed read, and returns all its violations.
    fn read_ended(&mut self, number: usize, at_us: u64) -> Vec<(Check, String)> {
        let read = self.read(number);
        let seen = match self.what_was_seen(read) {
            Ok(seen) => seen,
            Err(wrong) => return vec![wrong],
        };
        let owed = self.owed.remove(&number).unwrap_or_default();
        let asks_all = read.owners_only && read.r >= self.circumstances.n;
        let before = if asks_all { self.sessions.before(read) } else { Vec::new() };
        let reader = format!("a read with r={}", read.r);

        let mut judged = vec![self.nothing_expired(read, &seen)];
        judged.push(self.stays_deleted(&seen, Some(&owed.overcome), &reader));
        if read.is_last {
            let overcome = self.lasting.get(&read.place).map(|lasting| &lasting.overcome);
            judged.push(self.stays_deleted(&seen, overcome, &reader));
        }
        judged.push(self.goes_on(&seen, &before));
        if self.keeps_siblings(read.place) {
            let mut covered = self.pasts.covered_by(&seen);
            covered.unite(self.gone.by(at_us, read.place, &self.pasts));
            self.judgement.reads_held += u64::from(!owed.writes.is_empty());
            judged.push(self.covers(read, &seen, &owed.writes, &covered, Check::QuorumRead));
            let mut session = Set::default();
            before.iter().for_each(|&write| session.insert(self.pasts.nth(write)));
            judged.push(self.covers(read, &seen, &session, &covered, Check::Session));
            judged.push(self.no_false_siblings(&seen));
            if let Some(lasting) = self.lasting.get(&read.place).filter(|_| read.is_last) {
                judged.push(self.covers(read, &seen, &lasting.writes, &covered, Check::Survival));
            }
        }
        if asks_all {
            self.judgement.sessions_held += u64::from(!before.is_empty());
            self.sessions.ended(read, &seen);
        }
        judged.into_iter().filter_map(Result::err).collect()
    }

    /// Maps a read's siblings to writes. Fails on an unknown value, a reused dot or a rejected write.
    fn what_was_seen(&mut self, read: &Read) -> Result<Vec<WriteId>, (Check, String)> {
        let mut seen = Vec::new();
        for sibling in &read.siblings {
            let known = sibling.write.filter(|write| self.history.writes.get(write.0).is_some());
            let Some(write) = known.filter(|&write| self.wrote(write).place == read.place) else {
                return Err((Check::Invention, format!("{sibling:?} was read, which nobody wrote there")));
            };
            let before = *self.dots.entry(sibling.dot).or_insert(write);
            if before != write {
                let what =
                    format!("{:?} names both {} and {}", sibling.dot, self.told(before), self.told(write));
                return Err((Check::OneDotOneWrite, what));
            }
            if self.wrote(write).told == WriteOutcome::Refused {
                return Err((Check::RefusalKept, format!("{} was read", self.told(write))));
            }
            seen.push(write);
        }
        Ok(seen)
    }

    /// Whether a superseded write may legitimately reappear. A duplicate of it can have a later timestamp
    /// under last-writer-wins (rule P5), or arrive after its request id was dropped (rule P3). The key's
    /// clock can also be truncated (rule P6).
    fn may_return(&self, write: WriteId) -> bool {
        let wrote = self.wrote(write);
        let place = self.history.places.get(wrote.place);
        let was_cut = place.is_some_and(|place| place.was_cut);
        let goes_by_stamps = place.is_some_and(|place| !place.keeps_siblings);
        let forgot_requests = place.is_some_and(|place| place.forgot_requests);
        was_cut || (wrote.has_twins && (goes_by_stamps || forgot_requests))
    }

    fn nothing_expired(&self, read: &Read, seen: &[WriteId]) -> Verdict {
        let is_expired = |write: &&WriteId| {
            let hides_us = self.wrote(**write).hides_us;
            !self.circumstances.clocks_jumped && hides_us.is_some_and(|hides_us| hides_us < read.at_us)
        };
        let Some(&expired) = seen.iter().find(is_expired) else { return Ok(()) };
        Err((Check::Expiry, format!("{} was read after it had expired", self.told(expired))))
    }

    /// Checks that no value superseded by an acknowledged write reappears.
    fn stays_deleted(&self, seen: &[WriteId], overcome: Option<&Set>, by: &str) -> Verdict {
        let Some(overcome) = overcome else { return Ok(()) };
        let is_back =
            |write: &&WriteId| overcome.contains(self.pasts.nth(**write)) && !self.may_return(**write);
        let returned = seen.iter().find(is_back);
        let Some(&returned) = returned else { return Ok(()) };
        let what = format!("{} is back after it was replaced: {by} has it", self.told(returned));
        Err((Check::StaysDeleted, what))
    }

    /// Checks that a client never rereads a value after seeing its successor, acknowledged or not.
    fn goes_on(&self, seen: &[WriteId], before: &[WriteId]) -> Verdict {
        let overcome = self.pasts.overcome_by(before);
        let is_back =
            |write: &&WriteId| overcome.contains(self.pasts.nth(**write)) && !self.may_return(**write);
        let returned = seen.iter().find(is_back);
        let Some(&returned) = returned else { return Ok(()) };
        let what = format!("{} is back for a client that had seen what replaced it", self.told(returned));
        Err((Check::Session, what))
    }

    fn no_false_siblings(&self, seen: &[WriteId]) -> Verdict {
        for (position, &one) in seen.iter().enumerate() {
            for (other_position, &other) in seen.iter().enumerate() {
                let twins = one == other && position < other_position;
                let is_false =
                    twins || (one != other && self.pasts.before(other).contains(self.pasts.nth(one)));
                if is_false && !self.may_return(one) {
                    let what = format!("{} is a sibling of {}", self.told(one), self.told(other));
                    return Err((Check::FalseSibling, what));
                }
            }
        }
        Ok(())
    }

    fn covers(&self, read: &Read, seen: &[WriteId], owed: &Set, covered: &Set, check: Check) -> Verdict {
        let Some(missing) = owed.first_not_in(covered) else { return Ok(()) };
        let missing = self.pasts.at(read.place, missing).map_or_else(String::new, |write| self.told(write));
        let saw: Vec<String> = seen.iter().map(|&write| self.told(write)).collect();
        let place =
            self.history.places.get(read.place).map_or_else(String::new, |place| place.key.to_string());
        Err((check, format!("a read of {place} with r={} misses {missing}; it saw {saw:?}", read.r)))
    }

    fn told(&self, write: WriteId) -> String {
        let wrote = self.wrote(write);
        let what = if wrote.deletes { "delete" } else { "put" };
        format!("{what} w{} ({:?}, {:?})", write.0, wrote.request, wrote.told)
    }
}
