//! Queries nodes about purges, conflicts and quarantined records.

use std::collections::BTreeMap;

use dynamo_testkit::await_until;
use shared::key::Key;
use shared::wire::conflict::{ConflictNote, ConflictsAsked};
use shared::wire::look::{Look, NodeStatus, Seen};
use shared::wire::repair::Reaping;

use crate::door::text;
use crate::fixture::Fixture;
use crate::ledger::Ledger;
use crate::steward::LONG;

/// A configuration with fast failure detection and the earliest possible purges.
pub(crate) const REAPS_SOON: &str = "[core]\ndown_after_ms = 2500\nrequest_timeout_max_ms = 4000\n\
     reap_after_ms = 4500\nreap_interval_ms = 500\n";

/// The largest allowed page size.
const PAGE_MAX: u32 = 1_024;

impl Fixture {
    /// Deletes all these keys. Panics on any failure.
    pub(crate) fn delete(&self, ledger: &Ledger) {
        self.runtime.block_on(ledger.delete(&self.client, &self.bucket));
    }

    /// Overwrites all these keys. Panics on any failure.
    pub(crate) fn replace(&self, ledger: &Ledger) {
        self.runtime.block_on(ledger.replace(&self.client, &self.bucket));
    }

    /// Asserts that one node finds none of these keys.
    pub(crate) fn miss_at(&self, n: usize, ledger: &Ledger, r: u8) {
        self.runtime.block_on(ledger.miss_at(&self.door(n), r));
    }

    /// How many of these keys have a value.
    pub(crate) fn alive(&self, keys: impl IntoIterator<Item = String>) -> usize {
        let door = self.door(1);
        let is_alive = |key: &String| !self.runtime.block_on(door.get(key, 3, false)).unwrap().is_empty();
        keys.into_iter().filter(is_alive).count()
    }

    /// The total number of records on these nodes. Panics if one does not respond.
    pub(crate) fn copies(&self, nodes: &[usize]) -> u64 {
        nodes.iter().map(|n| self.status(*n).unwrap().store.records).sum()
    }

    /// Polls these nodes' purge status until it matches.
    pub(crate) fn await_reaping(&self, nodes: &[usize], what: &str, wanted: impl Fn(&[Reaping]) -> bool) {
        let mut last = Vec::new();
        let come_true = await_until(LONG, || {
            let told = nodes.iter().filter_map(|n| self.status(*n));
            last = told.map(|NodeStatus { reaping, .. }| reaping).collect();
            last.len() == nodes.len() && wanted(&last)
        });
        assert!(come_true, "not in time: {what}; of reaping is said {last:#?}");
    }

    /// Waits until no purge is pending or blocked.
    pub(crate) fn await_reaped(&self) {
        self.await_reaping(&self.members(), "nothing waits", |told| {
            told.iter().all(|reaping| reaping.waiting == 0 && reaping.held_up.is_empty())
        });
    }

    /// A node's quarantined keys and their values.
    pub(crate) fn quarantined_at(&self, n: usize) -> BTreeMap<String, Vec<String>> {
        let (address, mut all, mut after) = (self.cluster.addresses()[n - 1], BTreeMap::new(), None);
        loop {
            let page = self.runtime.block_on(self.observer.quarantine(address, after, PAGE_MAX)).unwrap();
            for record in page.records {
                let values = record.values.iter().flat_map(|one| &one.value).map(text).collect();
                assert_eq!(all.insert(word(&record.key), values), None, "twice: {}", record.key);
            }
            after = page.next;
            if after.is_none() {
                return all;
            }
        }
    }

    /// Waits until a node's quarantine holds exactly these entries. It starts with whole partitions, and
    /// drops the records that peers also have.
    pub(crate) fn await_quarantined(&self, n: usize, wanted: &Ledger) {
        let entry = |(key, value): (&str, &str)| (key.to_owned(), vec![value.to_owned()]);
        let wanted: BTreeMap<String, Vec<String>> = wanted.iter().map(entry).collect();
        let mut last = BTreeMap::new();
        let are_there = await_until(LONG, || {
            last = self.quarantined_at(n);
            last == wanted
        });
        let missing: Vec<_> = wanted.iter().filter(|(key, _)| !last.contains_key(*key)).collect();
        let others: Vec<_> = last.iter().filter(|(key, values)| wanted.get(*key) != Some(values)).collect();
        assert!(are_there, "{} has not set aside {missing:#?}, and has {others:#?}", Self::name(n));
    }

    /// The entries of a node's conflict index.
    pub(crate) fn conflicts_at(&self, n: usize) -> BTreeMap<String, ConflictNote> {
        let look = Look::Conflicts(ConflictsAsked { limit: PAGE_MAX, ..ConflictsAsked::all() });
        let seen = self.runtime.block_on(self.observer.ask(self.cluster.addresses()[n - 1], look)).unwrap();
        let Seen::Conflicts(page) = seen else { panic!("{seen:?}") };
        assert_eq!((page.next, page.uncompared), (None, 0), "that is not all");
        page.conflicts.into_iter().map(|conflict| (word(&conflict.key), conflict.note)).collect()
    }
}

fn word(key: &Key) -> String {
    String::from_utf8(key.as_bytes().to_vec()).unwrap()
}
