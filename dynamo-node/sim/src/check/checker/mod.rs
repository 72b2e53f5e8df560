//! Checks the history in one pass, in simulated time order.

mod ancestors;
mod listing;

use std::collections::BTreeMap;

use dynamo_core::version::Dot;
use dynamo_types::level::Durability;

use super::past::{CausalPasts, Removals};
use super::session::Sessions;
use super::{Check, CheckReport, RunConditions, Skew, StoredWrite, Violation};
use crate::history::{ClientEvent, History, Read, WriteEntry, WriteId, WriteOutcome};
use crate::set::Set;
use crate::world::exemptions::{duplicates, lost_copies};

/// The acknowledged writes at some time, and the writes that they superseded.
#[derive(Debug, Default, Clone)]
struct Acknowledged {
    writes: Set,
    superseded: Set,
}

impl Acknowledged {
    fn union_with(&mut self, other: &Self) {
        self.writes.union_with(&other.writes);
        self.superseded.union_with(&other.superseded);
    }
}

/// The result of one check on one read.
type CheckResult = Result<(), (Check, String)>;

pub(super) struct Checker<'a> {
    history: &'a History,
    conditions: RunConditions,
    skew: &'a Skew,
    pasts: CausalPasts,
    gone: Removals,
    sessions: Sessions,
    /// Acknowledged writes, by site, key index and number of acknowledging owners. The count is one higher for
    /// writes that predate a restored backup.
    acknowledged: BTreeMap<(usize, usize, u8), Acknowledged>,
    /// Acknowledged writes that must survive the run's disk losses, by key index.
    durable_writes: BTreeMap<usize, Acknowledged>,
    /// The writes that each read in flight must see.
    required: BTreeMap<usize, Acknowledged>,
    /// The writes that the running listing must reflect, by key index.
    required_by_listing: Vec<Acknowledged>,
    /// The write that each dot was first read with.
    dots: BTreeMap<Dot, WriteId>,
    report: CheckReport,
}

impl<'a> Checker<'a> {
    pub(super) fn new(history: &'a History, conditions: RunConditions, skew: &'a Skew) -> Self {
        Self {
            history,
            conditions,
            skew,
            pasts: CausalPasts::of(history),
            gone: Removals::of(history),
            sessions: Sessions::default(),
            acknowledged: BTreeMap::new(),
            durable_writes: BTreeMap::new(),
            required: BTreeMap::new(),
            required_by_listing: Vec::new(),
            dots: BTreeMap::new(),
            report: CheckReport::default(),
        }
    }

    pub(super) fn run(mut self, left: &[StoredWrite]) -> CheckReport {
        let mut last_us = 0;
        for &(at_us, event) in &self.history.events {
            last_us = at_us;
            match event {
                ClientEvent::Acknowledged(write) => self.acknowledge(write, at_us),
                ClientEvent::ListingBegan(number) => self.listing_began(number),
                ClientEvent::ListingEnded(number) => self.listing_ended(number, at_us),
                ClientEvent::ReadBegan(read) => {
                    let required = self.required(self.read(read.0));
                    self.required.insert(read.0, required);
                }
                ClientEvent::ReadEnded(read) => {
                    for (check, message) in self.read_ended(read.0, at_us) {
                        self.report.add(Violation { check, at_us, message });
                    }
                }
            }
        }
        for StoredWrite { write, disk } in left {
            let test_key = self.write_entry(*write).test_key;
            let superseded =
                self.durable_writes.get(&test_key).map(|durable_writes| &durable_writes.superseded);
            if let Err((check, message)) = self.stays_deleted(&[*write], superseded, disk) {
                self.report.add(Violation { check, at_us: last_us, message });
            }
        }
        self.report
    }

    fn read(&self, number: usize) -> &'a Read {
        self.history.reads.get(number).expect("a read of the history")
    }

    fn write_entry(&self, write: WriteId) -> &'a WriteEntry {
        self.history.writes.get(write.0).expect("a write of the history")
    }

    fn acknowledge(&mut self, write: WriteId, at_us: u64) {
        let write_entry = self.write_entry(write);
        let WriteOutcome::Done { replicas, owners, durability: Durability::Synced } = write_entry.outcome
        else {
            return;
        };
        let add = |acknowledged: &mut Acknowledged| {
            acknowledged.writes.insert(self.pasts.nth(write));
            acknowledged.superseded.union_with(self.pasts.before(write));
        };
        let RunConditions { n, restored, backup_us, quorum_min, .. } = self.conditions;
        let lost_copies::Remains { wiped, has_owner_left, must_survive } =
            lost_copies::remains(self.conditions, write_entry, replicas, owners);
        self.report.excused += usize::from(!must_survive);
        if has_owner_left && owners >= quorum_min {
            // A restore loses no write that predates the backup, so such a write needs no extra owner.
            let spared = if at_us < backup_us || wiped == 0 { restored } else { 0 };
            let worth = owners.saturating_add(spared).min(n);
            add(self.acknowledged.entry((write_entry.site, write_entry.test_key, worth)).or_default());
        }
        if must_survive {
            add(self.durable_writes.entry(write_entry.test_key).or_default());
        }
    }

    /// The writes that a read starting now must see, because every R owners include one that acknowledged
    /// them.
    fn required(&self, read: &Read) -> Acknowledged {
        if read.owners_only {
            self.required_by_quorum(read.site, read.test_key, read.r)
        } else {
            Acknowledged::default()
        }
    }

    fn required_by_quorum(&self, site: usize, test_key: usize, r: u8) -> Acknowledged {
        let mut required = Acknowledged::default();
        let RunConditions { n, quorum_min, restored, .. } = self.conditions;
        if r < quorum_min {
            return required;
        }
        for owners in (n + 1 + restored).saturating_sub(r).max(quorum_min)..=n {
            if let Some(acknowledged) = self.acknowledged.get(&(site, test_key, owners)) {
                required.union_with(acknowledged);
            }
        }
        required
    }

    fn keeps_siblings(&self, test_key: usize) -> bool {
        self.history.test_keys.get(test_key).is_some_and(|test_key| test_key.keeps_siblings)
    }

    /// Checks a completed read, and returns all its violations.
    fn read_ended(&mut self, number: usize, at_us: u64) -> Vec<(Check, String)> {
        let read = self.read(number);
        let seen = match self.resolve_siblings(read) {
            Ok(seen) => seen,
            Err(problem) => return vec![problem],
        };
        let test_key = self.history.test_keys.get(read.test_key);
        self.report.excused += usize::from(test_key.is_some_and(|test_key| test_key.was_truncated));
        let required = self.required.remove(&number).unwrap_or_default();
        let asks_all = read.owners_only && read.r >= self.conditions.n;
        let before = if asks_all { self.sessions.before(read) } else { Vec::new() };
        let reader = format!("a read with r={}", read.r);

        let mut results = vec![self.nothing_expired(read, &seen, at_us)];
        results.push(self.stays_deleted(&seen, Some(&required.superseded), &reader));
        if read.is_final {
            let superseded =
                self.durable_writes.get(&read.test_key).map(|durable_writes| &durable_writes.superseded);
            results.push(self.stays_deleted(&seen, superseded, &reader));
        }
        results.push(self.is_monotonic(&seen, &before));
        if self.keeps_siblings(read.test_key) {
            let mut covered = self.pasts.covered_by(&seen);
            covered.union_with(self.gone.by(at_us, read.test_key, &self.pasts));
            self.report.reads_checked += u64::from(!required.writes.is_empty());
            results.push(self.covers(read, &seen, &required.writes, &covered, Check::QuorumRead));
            let mut session = Set::default();
            before.iter().for_each(|&write| session.insert(self.pasts.nth(write)));
            results.push(self.covers(read, &seen, &session, &covered, Check::Session));
            results.push(self.no_false_siblings(&seen));
            results.push(self.true_ancestors(read, &seen, at_us));
            if read.is_final
                && let Some(durable_writes) = self.durable_writes.get(&read.test_key)
            {
                results.push(self.covers(read, &seen, &durable_writes.writes, &covered, Check::Survival));
            }
        }
        if asks_all {
            self.report.sessions_checked += u64::from(!before.is_empty());
            self.sessions.ended(read, &seen);
        }
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Maps a read's siblings to writes. Fails on an unknown value, a reused dot or a rejected write.
    fn resolve_siblings(&mut self, read: &Read) -> Result<Vec<WriteId>, (Check, String)> {
        let mut seen = Vec::new();
        for sibling in &read.siblings {
            let known = sibling.write.filter(|write| self.history.writes.get(write.0).is_some());
            let Some(write) = known.filter(|&write| self.write_entry(write).test_key == read.test_key) else {
                return Err((Check::Invention, format!("{sibling:?} was read, which nobody wrote there")));
            };
            let before = *self.dots.entry(sibling.dot).or_insert(write);
            if before != write {
                let message = format!(
                    "{:?} names both {} and {}",
                    sibling.dot,
                    self.describe(before),
                    self.describe(write)
                );
                return Err((Check::OneDotOneWrite, message));
            }
            if self.write_entry(write).outcome == WriteOutcome::Refused {
                return Err((Check::RefusalKept, format!("{} was read", self.describe(write))));
            }
            seen.push(write);
        }
        Ok(seen)
    }

    fn may_return(&self, write: WriteId) -> bool {
        let write_entry = self.write_entry(write);
        let test_key = self.history.test_keys.get(write_entry.test_key);
        test_key.is_some_and(|test_key| duplicates::may_return(test_key, write_entry))
    }

    fn nothing_expired(&self, read: &Read, seen: &[WriteId], ended_us: u64) -> CheckResult {
        let is_expired = |write: &&WriteId| {
            let expires_us = self.write_entry(**write).expires_us;
            expires_us.is_some_and(|expires_us| self.skew.has_expired(expires_us, read.at_us, ended_us))
        };
        let Some(&expired) = seen.iter().find(is_expired) else { return Ok(()) };
        Err((Check::Expiry, format!("{} was read after it had expired", self.describe(expired))))
    }

    /// Checks that no value superseded by an acknowledged write reappears.
    fn stays_deleted(&self, seen: &[WriteId], superseded: Option<&Set>, by: &str) -> CheckResult {
        let Some(superseded) = superseded else { return Ok(()) };
        let is_back =
            |write: &&WriteId| superseded.contains(self.pasts.nth(**write)) && !self.may_return(**write);
        let returned = seen.iter().find(is_back);
        let Some(&returned) = returned else { return Ok(()) };
        let message = format!("{} is back after it was replaced: {by} has it", self.describe(returned));
        Err((Check::StaysDeleted, message))
    }

    /// Checks that a client never rereads a value after seeing its successor, acknowledged or not.
    fn is_monotonic(&self, seen: &[WriteId], before: &[WriteId]) -> CheckResult {
        let superseded = self.pasts.superseded_by(before);
        let is_back =
            |write: &&WriteId| superseded.contains(self.pasts.nth(**write)) && !self.may_return(**write);
        let returned = seen.iter().find(is_back);
        let Some(&returned) = returned else { return Ok(()) };
        let message =
            format!("{} is back for a client that had seen what replaced it", self.describe(returned));
        Err((Check::Session, message))
    }

    fn no_false_siblings(&self, seen: &[WriteId]) -> CheckResult {
        for (position, &one) in seen.iter().enumerate() {
            for (other_position, &other) in seen.iter().enumerate() {
                let is_duplicate = one == other && position < other_position;
                let is_false =
                    is_duplicate || (one != other && self.pasts.before(other).contains(self.pasts.nth(one)));
                if is_false && !self.may_return(one) {
                    let message = format!("{} is a sibling of {}", self.describe(one), self.describe(other));
                    return Err((Check::FalseSibling, message));
                }
            }
        }
        Ok(())
    }

    fn covers(
        &self,
        read: &Read,
        seen: &[WriteId],
        required: &Set,
        covered: &Set,
        check: Check,
    ) -> CheckResult {
        let Some(missing) = required.first_not_in(covered) else { return Ok(()) };
        let missing =
            self.pasts.at(read.test_key, missing).map_or_else(String::new, |write| self.describe(write));
        let saw: Vec<String> = seen.iter().map(|&write| self.describe(write)).collect();
        let test_key = self
            .history
            .test_keys
            .get(read.test_key)
            .map_or_else(String::new, |test_key| test_key.key.to_string());
        Err((check, format!("a read of {test_key} with r={} misses {missing}; it saw {saw:?}", read.r)))
    }

    fn describe(&self, write: WriteId) -> String {
        let write_entry = self.write_entry(write);
        let message = if write_entry.deletes { "delete" } else { "put" };
        format!("{message} w{} ({:?}, {:?})", write.0, write_entry.request, write_entry.outcome)
    }
}
