//! Pagination of key listings, the conflict index and the quarantine.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_core::config::Config;
use dynamo_core::store::QuarantineEntry;
use dynamo_core::time::Timestamp;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::conflict::{ConflictsAsked, ConflictsPage};
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::repair::QuarantinePage;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::Scan;

use crate::fixture::{Fixture, RequestOptions};

fn conflicts(fixture: &mut Fixture, node: u64, asked: ConflictsAsked) -> ConflictsPage {
    match fixture.query(node, Query::Conflicts(asked)) {
        Ok(Report::Conflicts(page)) => *page,
        other => panic!("no conflicts but {other:?}"),
    }
}

fn quarantine(fixture: &mut Fixture, node: u64, limit: u32) -> QuarantinePage {
    match fixture.query(node, Query::Quarantine { after: None, limit }) {
        Ok(Report::Quarantine(page)) => *page,
        other => panic!("no quarantine but {other:?}"),
    }
}

/// Gives each of these keys two siblings.
fn with_conflicts(keys: &[&str]) -> Fixture {
    let mut fixture = Fixture::of(3);
    for key in keys {
        fixture.put(1, key, "milk");
        fixture.put(2, key, "eggs");
    }
    fixture.put(1, "plain", "bread");
    fixture
}

#[test]
fn a_small_bucket_among_many_other_keys_is_listed_whole_in_short_reads() {
    let mut fixture = Fixture::with_partitions(8, 3, Quorum::majority(3).unwrap(), Config::default());
    let bucket = fixture.bucket();
    let keys: BTreeSet<String> = (0..12).map(|n| format!("key-{n}")).collect();
    keys.iter().for_each(|key| _ = fixture.put(1, key, "milk"));
    let name = "large".parse().unwrap();
    let expects = BucketExpects::Either;
    let made = fixture.admin(1, Command::ConfigureBucket { name, expects, patch: Box::default() });
    let Ok(Done::BucketSet { id, .. }) = made else { panic!("{made:?}") };
    fixture.run_for(500);
    fixture.current_bucket = Some(id);
    (0..4_000).for_each(|n| _ = fixture.put(1, &format!("other-{n}"), "eggs"));
    let expected: Vec<String> = keys.into_iter().collect();
    let sorted = |keys: Vec<Key>| {
        let mut keys: Vec<String> = keys.iter().map(Key::to_string).collect();
        keys.sort();
        keys
    };
    for (limit, lacks_key_index) in [(4_096, false), (1, false), (4_096, true), (1, true)] {
        fixture.store_mut(1).lacks_key_index = lacks_key_index;
        let mut found = Vec::new();
        let mut scan = Scan::new(bucket);
        scan.limit = limit;
        let mut next = Some(scan.first);
        while let Some(first) = next {
            scan.first = first;
            let Ok(Answer::Scanned(page)) = fixture.ask_within(4_000, 1, None, Verb::Scan(scan.clone()))
            else {
                panic!("no page")
            };
            found.extend(page.keys);
            next = page.next;
        }
        assert_eq!(sorted(found), expected, "{limit} a page");
        assert!(
            lacks_key_index || fixture.pages(1).iter().max() <= Some(&expected.len()),
            "it read other keys"
        );
    }
    assert_eq!(fixture.pages(1).iter().max(), Some(&128));
}

#[test]
fn the_conflict_index_lists_keys_with_siblings_and_nothing_else() {
    let mut fixture = with_conflicts(&["cart:1", "cart:2", "list:1"]);
    let page = conflicts(&mut fixture, 3, ConflictsAsked::all());
    let keys: BTreeSet<String> = page.conflicts.iter().map(|conflict| conflict.key.to_string()).collect();
    assert_eq!(keys, ["cart:1", "cart:2", "list:1"].map(str::to_owned).into());
    assert!(page.conflicts.iter().all(|conflict| conflict.note.siblings == 2));
    assert_eq!((page.next, page.uncompared), (None, 0));
    fixture.update(1, "cart:1", "milk and eggs");
    fixture.run_for(100);
    assert_eq!(conflicts(&mut fixture, 3, ConflictsAsked::all()).conflicts.len(), 2);
}

#[test]
fn conflicts_can_be_filtered() {
    let mut fixture = with_conflicts(&["cart:1", "cart:2", "list:1"]);
    fixture.put(3, "cart:2", "tea");
    fixture.run_for(100);
    let mut count = |asked| conflicts(&mut fixture, 1, asked).conflicts.len();
    let all = ConflictsAsked::all;
    assert_eq!(count(ConflictsAsked { prefix: b"cart:".to_vec(), ..all() }), 2);
    assert_eq!(count(ConflictsAsked { siblings_min: 3, ..all() }), 1);
    assert_eq!(count(ConflictsAsked { since_ms: Some(u64::MAX), ..all() }), 0);
    assert_eq!(count(ConflictsAsked { until_ms: Some(0), ..all() }), 0);
    assert_eq!(count(ConflictsAsked { until_ms: Some(u64::MAX), ..all() }), 3);
    let asked = ConflictsAsked { bucket: Some(BucketId(4_711)), ..all() };
    assert_eq!(fixture.query(1, Query::Conflicts(asked)), Err(Failure::UnknownBucket));
}

#[test]
fn conflict_pagination_skips_nothing() {
    let mut fixture = with_conflicts(&["a", "b", "c", "d"]);
    let mut asked = ConflictsAsked { limit: 1, ..ConflictsAsked::all() };
    let mut keys = BTreeSet::new();
    for _ in 0..4 {
        let page = conflicts(&mut fixture, 1, asked.clone());
        assert_eq!(page.conflicts.len(), 1);
        keys.insert(page.conflicts[0].key.to_string());
        asked.after = page.next;
    }
    assert_eq!(keys, ["a", "b", "c", "d"].map(str::to_owned).into());
    assert_eq!(asked.after, None);
}

/// Expired siblings are not purged while a member is down. If they were listed, a loop that resolves
/// conflicts until none is left would never end.
#[test]
fn expired_siblings_are_not_listed_as_conflicts() {
    let mut fixture = Fixture::of(4);
    let expiring = RequestOptions { time_to_live_ms: Some(2_000), ..RequestOptions::default() };
    fixture.put(1, "cart", "stays");
    fixture.put_with(1, "cart", Some("goes"), &expiring).unwrap();
    fixture.put_with(1, "session", Some("one"), &expiring).unwrap();
    fixture.put_with(1, "session", Some("other"), &expiring).unwrap();
    let listed = |fixture: &mut Fixture| {
        (1..=3).map(|node| conflicts(fixture, node, ConflictsAsked::all()).conflicts.len()).max().unwrap()
    };
    assert_eq!(listed(&mut fixture), 2);
    fixture.stop(4);
    fixture.run_for(2_500);
    assert_eq!(listed(&mut fixture), 0);
}

/// A node lists conflicts only in partitions that it owns, not in old copies.
#[test]
fn only_owners_list_a_conflict() {
    let mut fixture = Fixture::of(5);
    fixture.put(1, "cart", "milk");
    fixture.put(2, "cart", "eggs");
    fixture.run_for(100);
    let owners = fixture.owners("cart");
    let note = fixture.store(owners[0]).conflicts[&fixture.row("cart")];
    let row = fixture.row("cart");
    for node in 1..=5 {
        fixture.store_mut(node).conflicts.insert(row.clone(), note);
        let found = conflicts(&mut fixture, node, ConflictsAsked::all()).conflicts.len();
        assert_eq!(found, usize::from(owners.contains(&node)), "node {node}");
    }
}

#[test]
fn quarantined_records_are_listed_and_dropped() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let mut record = fixture.object(1, "cart").unwrap();
    Arc::make_mut(&mut record).siblings.values_mut().for_each(|sibling| sibling.expires = Some(Timestamp(9)));
    let whole = fixture.row("cart");
    let damaged = fixture.row("list");
    let quarantined = &mut fixture.store_mut(1).quarantined;
    quarantined.insert(whole.clone(), QuarantineEntry { record: Some(record), bytes: 50, at: Timestamp(7) });
    quarantined.insert(damaged.clone(), QuarantineEntry { record: None, bytes: 60, at: Timestamp(8) });
    let page = quarantine(&mut fixture, 1, 16);
    assert_eq!(page.next, None);
    let shown = |key: &str| page.records.iter().find(|record| record.key.to_string() == key).unwrap();
    let value = &shown("cart").values[0];
    assert_eq!((value.value.clone(), value.expires_ms), (Some("milk".into()), Some(9)));
    assert_eq!((shown("cart").at_ms, shown("cart").bytes), (7, 50));
    assert!(shown("list").values.is_empty(), "it was damaged");
    assert!(quarantine(&mut fixture, 1, 1).next.is_some());
    assert!(quarantine(&mut fixture, 2, 16).records.is_empty(), "each node has its own");

    let keys = vec![(whole.bucket(), whole.key().clone()), (whole.bucket(), whole.key().clone())];
    assert_eq!(fixture.admin(1, Command::DropQuarantined { keys }), Ok(Done::Dropped { records: 1 }));
    let left = quarantine(&mut fixture, 1, 16).records;
    assert_eq!(left.iter().map(|record| record.key.clone()).collect::<Vec<_>>(), [damaged.key().clone()]);
    let nothing = Command::DropQuarantined { keys: Vec::new() };
    assert_eq!(fixture.admin(1, nothing), Ok(Done::Dropped { records: 0 }));
}

/// Records with large values: a page has as many as fit into a message, and says where to go on.
#[test]
fn a_page_of_large_records_fits_a_message() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let record = fixture.object(1, "cart").unwrap();
    for number in 0..5 {
        let row = fixture.row(&format!("key-{number}"));
        let bytes = dynamo_types::key::VALUE_BYTES_MAX as u64 / 2;
        let entry = QuarantineEntry { record: Some(record.clone()), bytes, at: Timestamp(7) };
        fixture.store_mut(1).quarantined.insert(row, entry);
    }
    let mut after = None;
    let mut pages = Vec::new();
    loop {
        let page = match fixture.query(1, Query::Quarantine { after, limit: 16 }) {
            Ok(Report::Quarantine(page)) => page,
            other => panic!("no quarantine but {other:?}"),
        };
        pages.push(page.records.len());
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(pages, [2, 2, 1]);
}
