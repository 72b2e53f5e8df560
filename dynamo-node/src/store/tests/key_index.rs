//! The key index lists what the objects hold, whatever happened to the store.

use std::sync::Arc;

use dynamo_core::record::row::Row;
use dynamo_core::record::{Bounds, Record, Summary};
use dynamo_core::store::{Found, OpKind, ScanFilter, StoreOp, StoreQuery, TokenRange, WithRecords};
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::Protocol;

use super::migration::make_format_4;
use super::model::Rows;
use super::script::Script;
use super::sweeping::{op, write};
use super::{Fixture, await_condition, corrupt_object_in, fresh_dir, open, unlimited};
use crate::store::format::layout::{self, Space};
use crate::store::index::keys::Build;
use crate::store::write::key_build;

const RING: TokenRange = TokenRange { first: Token(0), last: Token(u128::MAX) };

type Listed = Vec<(Row, Summary)>;

fn filter(buckets: &[u64], prefix: &str) -> ScanFilter {
    ScanFilter { buckets: buckets.iter().copied().map(BucketId).collect(), prefix: prefix.into() }
}

fn expected(rows: &Rows, filter: &ScanFilter) -> Listed {
    let selected = rows.objects.iter().filter(|(row, _)| filter.matches(row));
    selected.map(|(row, record)| (row.clone(), record.summary(|| record.hash()))).collect()
}

impl Fixture {
    /// Does at once what the background thread would, as far as the store allows.
    pub(super) fn build_key_index(&self) {
        let state = &self.store.state;
        while key_build::step(state, &self.store.queues) {}
        await_condition("the commit", || {
            *state.keys.build() != Build::Done || state.keys.covers(RING.last) || state.is_stopped()
        });
    }

    /// Compares the entries on disk with the objects, which must be committed and readable.
    pub(super) fn check_key_index(&self) {
        let state = &self.store.state;
        let entries = || state.engine.range(Space::Index, layout::keys_of(layout::KEY)).count();
        if !state.directory.is_migrated() {
            return assert_eq!(entries(), 0, "an older release could not open the store");
        }
        await_condition("the key index", || {
            self.build_key_index();
            state.keys.covers(RING.last)
        });
        let rows = self.rows();
        let all = filter(&[1, 2, 3], "");
        let indexed = state.indexed(&all, RING, usize::MAX, false).unwrap().keys;
        let indexed: Listed = indexed.into_iter().map(|(row, summary)| (row, summary.unwrap())).collect();
        assert_eq!(indexed, expected(&rows, &all), "the key index");
        assert_eq!(entries(), rows.objects.len());
    }

    /// Lists in pages. Also returns how many rows were read.
    fn list(&mut self, filter: &ScanFilter, limit: usize, with_records: &WithRecords) -> (Listed, usize) {
        let mut listed = Listed::new();
        let mut rows = 0;
        let mut next = Some(0);
        while let Some(first) = next {
            let ranges = vec![TokenRange { first: Token(first), ..RING }];
            let filter = filter.clone();
            let query = StoreQuery::ScanKeys { ranges, limit, filter, with_records: with_records.clone() };
            let Ok(Found::Scanned(chunk)) = self.ask(query) else { panic!("no page") };
            assert!(chunk.rows <= limit);
            let records = chunk.entries.into_iter().map(|entry| (entry.row, entry.record.unwrap()));
            listed.extend(records.map(|(row, record)| (row, record.summary(|| record.hash()))));
            listed.extend(chunk.summaries);
            rows += chunk.rows;
            next = chunk.until.0.checked_add(1);
        }
        (listed, rows)
    }

    fn summaries(&mut self, filter: &ScanFilter, limit: usize) -> (Listed, usize) {
        self.list(filter, limit, &WithRecords::Only(Vec::new()))
    }

    fn write_keys(&mut self, bucket: u64, keys: impl Iterator<Item = String>) {
        let mut record = Record::default();
        record.mint(write(1, b"milk".to_vec()), &mut Minter::new(Actor(1)), Actor(0), &Bounds::NONE).unwrap();
        let merge = OpKind::Merge { record: Arc::new(record), purge_epoch: 0 };
        let rows = keys.map(|key| Row::new(BucketId(bucket), Key::new(key).unwrap()));
        let tickets: Vec<_> = rows.map(|row| self.submit(StoreOp::Row(op(&row, merge.clone())))).collect();
        tickets.into_iter().for_each(|ticket| _ = self.synced(ticket));
    }
}

#[test]
fn listings_follow_every_operation_before_and_after_its_commit() {
    let dir = fresh_dir();
    let mut script = Script::new(11);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    for _ in 0..600 {
        let op = script.any_op();
        _ = script.model.run(op.clone());
        _ = fixture.run_any(op);
        let filter = filter(&[1], if script.one_in(2) { "" } else { "key 1" });
        let limit = usize::try_from(1 + script.draw() % 20).unwrap();
        let with_records = if script.one_in(3) { WithRecords::All } else { WithRecords::Only(Vec::new()) };
        assert_eq!(fixture.list(&filter, limit, &with_records).0, expected(&script.model.rows(), &filter));
    }
}

#[test]
fn a_listing_reads_no_other_key_and_no_value() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    // Enough to seek within a segment.
    fixture.write_keys(2, (0..40_000).map(|number| format!("key:{number}")));
    fixture.write_keys(1, ["key:7".to_owned()].into_iter());
    fixture.write_keys(3, ["key:7".to_owned()].into_iter());
    fixture.check_usage();
    let rows = fixture.rows();
    for filter in [
        filter(&[1], ""),
        filter(&[1, 3], ""),
        filter(&[1, 2], "key:7"),
        filter(&[2], "absent"),
        filter(&[2], ""),
    ] {
        let expected = expected(&rows, &filter);
        assert_eq!(fixture.summaries(&filter, 25), (expected.clone(), expected.len()));
        let (records, read) = fixture.list(&filter, 100, &WithRecords::All);
        assert!(records == expected && read <= expected.len() + 2, "{read} rows for {filter:?}");
    }
    let small = expected(&rows, &filter(&[1], ""));
    corrupt_object_in(&fixture.store.state.engine, &small[0].0);
    assert_eq!(fixture.summaries(&filter(&[1], ""), 9).0, small);
    assert_eq!(fixture.store.damaged_records(), 0);
}

#[test]
fn a_page_sees_writes_to_a_segment_that_an_earlier_page_has_cached() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let is_in_first =
        |key: &String| layout::segment_of(Token::of(BucketId(1), &Key::new(key.clone()).unwrap())) == 0;
    let mut keys = (0..).map(|number: u32| number.to_string()).filter(is_in_first);
    for _ in 0..3 {
        fixture.write_keys(1, keys.by_ref().take(3));
        await_condition("the overlay", || fixture.store.state.overlays[0].read().unwrap().is_empty());
        let all = filter(&[1], "");
        assert_eq!(fixture.summaries(&all, 2).0, expected(&fixture.rows(), &all));
    }
}

#[test]
fn a_long_segment_ends_a_read_but_not_the_listing() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let is_in_first_two =
        |key: &String| layout::segment_of(Token::of(BucketId(1), &Key::new(key.clone()).unwrap())) < 2;
    fixture.write_keys(1, (0..).map(|number: u32| number.to_string()).filter(is_in_first_two).take(1_200));
    let rows = fixture.rows();
    let all = filter(&[1], "");
    let first_read = fixture.store.state.indexed(&all, RING, 2_000, false).unwrap();
    assert!(first_read.keys.iter().all(|(row, _)| layout::segment_of(row.token()) == 0));
    for limit in [2_000, 700, 100] {
        assert_eq!(fixture.summaries(&all, limit).0, expected(&rows, &all));
    }
}

#[test]
fn an_upgraded_store_lists_correctly_while_it_builds_the_index_under_writes_and_restarts() {
    let dir = fresh_dir();
    let mut script = Script::new(12);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.write_keys(2, (0..5_000).map(|number| format!("key:{number}")));
    fixture.store.close();
    make_format_4(dir.path());
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.check_key_index();
    fixture.store.state.directory.raise_format(Protocol::OLDEST_LIVE).unwrap();
    for _ in 0..10 {
        key_build::step(&fixture.store.state, &fixture.store.queues);
        for _ in 0..20 {
            let StoreOp::Row(op) = script.any_op() else { continue };
            _ = script.model.run(StoreOp::Row(op.clone()));
            _ = fixture.run(op);
        }
        let all = filter(&[1, 2], "key");
        assert_eq!(fixture.summaries(&all, 500).0, expected(&fixture.rows(), &all));
    }
    fixture.store.close();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.check_derived();
    assert_eq!(fixture.summaries(&filter(&[2], "key:4999"), 10).1, 1);
}
