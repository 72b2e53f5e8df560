//! Rebuilds, joins and hinted handoff move records in bulk (rules P8 and P15).

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_core::config::Config;
use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_core::record::row::Row;
use dynamo_core::record::{Content, Record};
use dynamo_core::store::RecordPage;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use proptest::prelude::*;

use crate::fixture::Fixture;
use crate::fixture::records::record_of;

/// Stores the same records on three nodes.
fn fill(fixture: &mut Fixture, keys: u64, record: impl Fn(u64) -> Arc<Record>) {
    for number in 0..keys {
        let record = record(number);
        (1..=3).for_each(|node| fixture.insert_record(node, &format!("key-{number}"), &record));
    }
    fixture.delivered.clear();
}

fn wipe(fixture: &mut Fixture, node: u64) {
    fixture.stop(node);
    fixture.wipe(node);
    fixture.start(node);
}

/// The pages that a node has received, with their sources.
fn pages(fixture: &Fixture, node: u64) -> impl Iterator<Item = (u64, &RecordPage)> {
    fixture.delivered.iter().filter_map(move |envelope| match &envelope.body {
        Body::AntiEntropy(AntiEntropyMessage::Page(reply)) if envelope.to.0 == node => {
            Some((envelope.from.0, &reply.page))
        }
        _ => None,
    })
}

/// The rows that were streamed to a node. None may have come twice.
fn streamed(fixture: &Fixture, node: u64) -> BTreeSet<Row> {
    let mut rows = BTreeSet::new();
    for (row, _) in pages(fixture, node).flat_map(|(_, page)| &page.records) {
        assert!(rows.insert(row.clone()), "{row:?} came twice");
    }
    rows
}

fn sent(fixture: &Fixture, from: u64, to: u64) -> usize {
    pages(fixture, to).filter(|(source, _)| *source == from).map(|(_, page)| page.records.len()).sum()
}

fn assert_rebuilt(fixture: &Fixture) {
    assert_eq!(fixture.lacks_data(3), Some(false));
    assert_eq!(fixture.store(3).objects, fixture.store(2).objects);
    assert_eq!(fixture.store(3).leaves(), fixture.store(2).leaves());
}

fn is_page(body: &Body) -> bool {
    matches!(body, Body::AntiEntropy(AntiEntropyMessage::Page(_)))
}

#[test]
fn a_wiped_node_gets_each_record_once_and_both_peers_send() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 6_000, record_of);
    wipe(&mut fixture, 3);
    fixture.run_for(500);
    assert_rebuilt(&fixture);
    assert_eq!(streamed(&fixture, 3).len(), 6_000);
    assert_eq!(pages(&fixture, 3).count(), 2 * 16);
    let sent = [1, 2].map(|from| sent(&fixture, from, 3));
    assert!(sent.iter().all(|&records| records > 1_000), "{sent:?}");
}

#[test]
fn a_joiner_gets_each_record_once_and_all_owners_send() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 2_000, record_of);
    fixture.add_node(4);
    let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!(streamed(&fixture, 4).len(), fixture.objects(4));
    assert_eq!((1..=4).map(|node| fixture.objects(node)).sum::<usize>(), 6_000);
    assert!((1..=3).all(|from| sent(&fixture, from, 4) > 0));
}

/// Node 3 restarts during a rebuild, with these keys and records.
fn resume_with(fixture: &mut Fixture, held: impl Iterator<Item = (u64, u64)>) {
    fixture.is_lost = is_page;
    wipe(fixture, 3);
    fixture.run_for(500);
    held.for_each(|(key, record)| fixture.insert_record(3, &format!("key-{key}"), &record_of(record)));
    fixture.stop(3);
    fixture.is_lost = |_| false;
    fixture.start(3);
    fixture.run_for(5_000);
}

#[test]
fn nearly_empty_partitions_come_in_whole_pages() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 3_000, record_of);
    resume_with(&mut fixture, (0..150).map(|key| (key, key)));
    assert_rebuilt(&fixture);
    assert_eq!(streamed(&fixture, 3).len(), 2_850);
    assert_eq!(pages(&fixture, 3).count(), 16);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: prop::test_runner::RngSeed::Fixed(48), ..ProptestConfig::default() })]

    #[test]
    fn an_interrupted_rebuild_gets_what_it_lacks_and_keeps_what_it_has(
        held in prop::collection::btree_map(0_u64..400, prop::bool::weighted(0.8), 0..300),
        compare_page_rows in 1_usize..12,
    ) {
        let config = Config { compare_page_rows, ..Config::default() };
        let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
        fill(&mut fixture, 300, record_of);
        let record = |key, is_same| if is_same { key } else { key + 1_000 };
        resume_with(&mut fixture, held.iter().map(|(&key, &is_same)| (key, record(key, is_same))));
        assert_rebuilt(&fixture);
        let came: BTreeSet<&Row> = pages(&fixture, 3).flat_map(|(_, page)| &page.records).map(|(row, _)| row).collect();
        for key in 0..300 {
            let name = format!("key-{key}");
            let is_same = held.get(&key).copied();
            prop_assert_eq!(came.contains(&fixture.row(&name)), is_same != Some(true));
            let siblings = fixture.object(3, &name).unwrap().siblings.len();
            prop_assert_eq!(siblings, 1 + usize::from(is_same == Some(false)));
        }
    }
}

#[test]
fn large_records_in_flight_stay_within_the_memory_limit() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 8, |number| {
        let mut record = Arc::unwrap_or_clone(record_of(number));
        let value = Content::Value(vec![7; if number == 0 { 9 << 20 } else { 2 << 20 }].into());
        record.siblings.values_mut().for_each(|sibling| sibling.content = value.clone());
        Arc::new(record)
    });
    wipe(&mut fixture, 3);
    fixture.run_for(500);
    assert_rebuilt(&fixture);
    assert_eq!(streamed(&fixture, 3).len(), 8);
    let mut open = std::collections::BTreeMap::new();
    for envelope in &fixture.delivered {
        match &envelope.body {
            Body::AntiEntropy(AntiEntropyMessage::Stream(request)) => {
                _ = open.insert(request.op, request.read.bytes_max);
            }
            Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => {
                let bytes = reply.page.records.iter().map(|(_, encoded)| encoded.bytes().len());
                assert!(bytes.sum::<usize>() <= open.remove(&reply.op).unwrap());
            }
            _ => {}
        }
        assert!(open.len() == 1 || open.values().sum::<usize>() <= 8 << 20, "{open:?}");
    }
}

#[test]
fn a_record_that_is_corrupt_at_one_source_comes_from_the_other() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 200, record_of);
    let rows: Vec<Row> = (0..20).map(|number| fixture.row(&format!("key-{number}"))).collect();
    fixture.store_mut(1).damaged.extend(rows);
    wipe(&mut fixture, 3);
    fixture.run_for(5_000);
    assert!(pages(&fixture, 3).any(|(_, page)| !page.corrupt.is_empty()));
    assert_rebuilt(&fixture);
}

#[test]
fn a_source_that_answers_only_pings_holds_no_partition_back() {
    let mut fixture = Fixture::of(3);
    fill(&mut fixture, 200, record_of);
    fixture.stall_disk(1);
    wipe(&mut fixture, 3);
    fixture.run_for(8_000);
    assert_eq!(fixture.objects(3), 200);
}

#[test]
fn four_pages_of_hints_are_sent_before_any_is_confirmed() {
    let config = Config { handoff_window: 5, ..Config::default() };
    let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
    fixture.stop(3);
    fixture.run_for(8_000);
    (0..50).for_each(|number| _ = fixture.put(1, &format!("key-{number}"), "milk"));
    fixture.delivered.clear();
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    fixture.start(3);
    fixture.run_for(1_000);
    assert_eq!(fixture.count_delivered(|body| matches!(body, Body::ReplicateEncoded(_))), 20);
    assert_eq!(fixture.hints(1, 3), 50);
    fixture.is_lost = |_| false;
    fixture.run_for(3_000);
    assert_eq!((fixture.hints(1, 3), fixture.objects(3)), (0, 50));
}
