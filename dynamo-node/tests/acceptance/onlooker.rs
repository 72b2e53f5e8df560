//! The onlooker: what nodes say of deleted keys, of conflicts, and of what they have set aside.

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

/// Everything that is deleted goes as soon as may be; nobody is missed for long.
pub(crate) const REAPS_SOON: &str = "[core]\ndown_after_ms = 2500\nrequest_timeout_max_ms = 4000\n\
     reap_after_ms = 4500\nreap_interval_ms = 500\n";

/// As many as one page may have.
const PAGE_MAX: u32 = 1_024;

impl Fixture {
    /// Deletes all of it through the client; nothing may fail.
    pub(crate) fn delete(&self, ledger: &Ledger) {
        self.runtime.block_on(ledger.delete(&self.client, &self.bucket));
    }

    /// Replaces all of it by these values through the client; nothing may fail.
    pub(crate) fn replace(&self, ledger: &Ledger) {
        self.runtime.block_on(ledger.replace(&self.client, &self.bucket));
    }

    /// Reads it all through one node, which must have none of it.
    pub(crate) fn miss_at(&self, n: usize, ledger: &Ledger, r: u8) {
        self.runtime.block_on(ledger.miss_at(&self.door(n), r));
    }

    /// How many of these keys have a value.
    pub(crate) fn alive(&self, keys: impl IntoIterator<Item = String>) -> usize {
        let door = self.door(1);
        let is_alive = |key: &String| !self.runtime.block_on(door.get(key, 3, false)).unwrap().is_empty();
        keys.into_iter().filter(is_alive).count()
    }

    /// How many copies these nodes hold together; a node that does not answer is not asked again.
    pub(crate) fn copies(&self, nodes: &[usize]) -> u64 {
        nodes.iter().map(|n| self.status(*n).unwrap().store.records).sum()
    }

    /// What all members say of reaping, until it is as wanted.
    pub(crate) fn await_reaping(&self, nodes: &[usize], what: &str, wanted: impl Fn(&[Reaping]) -> bool) {
        let mut last = Vec::new();
        let come_true = await_until(LONG, || {
            let told = nodes.iter().filter_map(|n| self.status(*n));
            last = told.map(|NodeStatus { reaping, .. }| reaping).collect();
            last.len() == nodes.len() && wanted(&last)
        });
        assert!(come_true, "not in time: {what}; of reaping is said {last:#?}");
    }

    /// Waits until nothing waits to be reaped, and nobody holds anything up.
    pub(crate) fn await_reaped(&self) {
        self.await_reaping(&self.members(), "nothing waits", |told| {
            told.iter().all(|reaping| reaping.waiting == 0 && reaping.held_up.is_empty())
        });
    }

    /// What a node has set aside: each key with its values, in order.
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

    /// Waits until a node has set just these keys aside: a whole partition at first, of which it forgets what others had too.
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

    /// What the conflict index of a node has.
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
