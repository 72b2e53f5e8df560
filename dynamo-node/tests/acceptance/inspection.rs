//! Queries nodes about purges, conflicts and quarantined records.

use std::collections::BTreeMap;

use dynamo_testkit::await_until;
use dynamo_types::key::Key;
use dynamo_types::wire::conflict::{ConflictNote, ConflictsAsked};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::repair::Reaping;

use crate::admin::LONG_TIMEOUT;
use crate::dataset::Dataset;
use crate::fixture::Fixture;
use crate::node_client::text;

/// A configuration with fast failure detection and the earliest possible purges.
pub(crate) const FAST_PURGE: &str = "[core]\ndown_after_ms = 2500\nrequest_timeout_max_ms = 4000\n\
     reap_after_ms = 4500\nreap_interval_ms = 500\n";

/// The largest allowed page size.
const PAGE_MAX: u32 = 1_024;

impl Fixture {
    /// Deletes all these keys. Panics on any failure.
    pub(crate) fn delete(&self, dataset: &Dataset) {
        self.runtime.block_on(dataset.delete(&self.client, &self.bucket));
    }

    /// Overwrites all these keys. Panics on any failure.
    pub(crate) fn replace(&self, dataset: &Dataset) {
        self.runtime.block_on(dataset.replace(&self.client, &self.bucket));
    }

    /// Asserts that one node finds none of these keys.
    pub(crate) fn assert_absent_at(&self, n: usize, dataset: &Dataset, r: u8) {
        self.runtime.block_on(dataset.assert_absent_at(&self.node_client(n), r));
    }

    /// How many of these keys have a value.
    pub(crate) fn alive(&self, keys: impl IntoIterator<Item = String>) -> usize {
        let node_client = self.node_client(1);
        let is_alive =
            |key: &String| !self.runtime.block_on(node_client.get(key, 3, false)).unwrap().is_empty();
        keys.into_iter().filter(is_alive).count()
    }

    /// The total number of records on these nodes. Panics if one does not respond.
    pub(crate) fn copies(&self, nodes: &[usize]) -> u64 {
        nodes.iter().map(|n| self.status(*n).unwrap().store.records).sum()
    }

    /// Polls these nodes' purge status until it matches.
    pub(crate) fn await_purge_status(
        &self,
        nodes: &[usize],
        what: &str,
        wanted: impl Fn(&[Reaping]) -> bool,
    ) {
        let mut last = Vec::new();
        let succeeded = await_until(LONG_TIMEOUT, || {
            let reported = nodes.iter().filter_map(|n| self.status(*n));
            last = reported.map(|NodeReport { reaping, .. }| reaping).collect();
            last.len() == nodes.len() && wanted(&last)
        });
        assert!(succeeded, "not in time: {what}; of reaping is said {last:#?}");
    }

    /// Waits until no purge is pending or blocked.
    pub(crate) fn await_purged(&self) {
        self.await_purge_status(&self.members(), "nothing waits", |reported| {
            reported.iter().all(|reaping| reaping.waiting == 0 && reaping.held_up.is_empty())
        });
    }

    /// A node's quarantined keys and their values.
    pub(crate) fn quarantined_at(&self, n: usize) -> BTreeMap<String, Vec<String>> {
        let address = self.cluster.addresses()[n - 1];
        let mut all = BTreeMap::new();
        let mut after = None;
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
    pub(crate) fn await_quarantined(&self, n: usize, wanted: &Dataset) {
        let entry = |(key, value): (&str, &str)| (key.to_owned(), vec![value.to_owned()]);
        let wanted: BTreeMap<String, Vec<String>> = wanted.iter().map(entry).collect();
        let mut last = BTreeMap::new();
        let succeeded = await_until(LONG_TIMEOUT, || {
            last = self.quarantined_at(n);
            last == wanted
        });
        let missing: Vec<_> = wanted.iter().filter(|(key, _)| !last.contains_key(*key)).collect();
        let others: Vec<_> = last.iter().filter(|(key, values)| wanted.get(*key) != Some(values)).collect();
        assert!(succeeded, "{} has not set aside {missing:#?}, and has {others:#?}", Self::name(n));
    }

    /// The entries of a node's conflict index.
    pub(crate) fn conflicts_at(&self, n: usize) -> BTreeMap<String, ConflictNote> {
        let query = Query::Conflicts(ConflictsAsked { limit: PAGE_MAX, ..ConflictsAsked::all() });
        let report =
            self.runtime.block_on(self.observer.query(self.cluster.addresses()[n - 1], &query)).unwrap();
        let Report::Conflicts(page) = report else { panic!("{report:?}") };
        assert_eq!((page.next, page.uncompared), (None, 0), "that is not all");
        page.conflicts.into_iter().map(|conflict| (word(&conflict.key), conflict.note)).collect()
    }
}

fn word(key: &Key) -> String {
    String::from_utf8(key.as_bytes().to_vec()).unwrap()
}
