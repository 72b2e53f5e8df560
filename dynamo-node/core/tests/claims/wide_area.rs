//! Scans and catch-up between distant zones. Nodes and disks take no time here, so time counts round trips.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use dynamo_core::interface::message::{AntiEntropyMessage, Body, ScanDetail, ScanSource};
use dynamo_core::record::row::Row;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{RecordScan, Scan};

use crate::fixture::records::record_of;
use crate::fixture::{Fixture, RequestOptions};

const ROUND_TRIP_MS: u64 = 80;

/// Stores records on their owners, except the `missing` nodes. Returns the rows that those missed.
fn insert_record(fixture: &mut Fixture, keys: Range<u64>, missing: &[u64]) -> BTreeSet<Row> {
    let mut missed = BTreeSet::new();
    for number in keys {
        let key = format!("key-{number}");
        let record = record_of(number);
        for owner in fixture.owners(&key) {
            if missing.contains(&owner) {
                missed.insert(fixture.row(&key));
            } else {
                fixture.insert_record(owner, &key, &record);
            }
        }
    }
    fixture.delivered.clear();
    missed
}

/// The answer of node 1, and how many milliseconds it took.
fn ask(fixture: &mut Fixture, verb: Verb) -> (Answer, u64) {
    let call = fixture.submit(10_000, 1, None, verb);
    let mut answer = None;
    let ms = fixture.time_until(|fixture| {
        answer = fixture.take_result(call);
        answer.is_some()
    });
    (answer.unwrap().unwrap(), ms)
}

fn has_caught_up(fixture: &mut Fixture, node: u64) -> bool {
    let Ok(Report::Status(status)) = fixture.query(node, Query::Status) else { return false };
    status.partitions_owned > 0 && status.partitions_compared == status.partitions_owned
}

/// The rows that were streamed to a node, each with its source.
fn streamed(fixture: &Fixture, node: u64) -> Vec<(u64, Row)> {
    let mut rows = Vec::new();
    for envelope in fixture.delivered.iter().filter(|envelope| envelope.to.0 == node) {
        if let Body::AntiEntropy(AntiEntropyMessage::Page(reply)) = &envelope.body {
            rows.extend(reply.page.records.iter().map(|(row, _)| (envelope.from.0, row.clone())));
        }
    }
    rows
}

fn has_all(fixture: &Fixture, node: u64, rows: &BTreeSet<Row>) -> bool {
    rows.iter().all(|row| fixture.store(node).objects.contains_key(row))
}

#[test]
fn a_page_of_keys_takes_one_round_trip_for_hints_and_one_for_owners() {
    for partitions in [256, 1_024] {
        let mut fixture = Fixture::spread(partitions, 6, 3, ROUND_TRIP_MS);
        insert_record(&mut fixture, 0..1_000, &[]);
        let scan = Verb::Scan(Scan::new(fixture.bucket()));
        let (Answer::Scanned(page), ms) = ask(&mut fixture, scan) else { panic!("no page") };
        assert_eq!((page.keys.len(), page.next, ms), (1_000, None, 2 * ROUND_TRIP_MS));
    }
}

#[test]
fn the_values_of_a_scan_come_from_the_zone_of_its_coordinator() {
    let mut fixture = Fixture::spread(64, 6, 3, ROUND_TRIP_MS);
    insert_record(&mut fixture, 0..200, &[]);
    let scan = Verb::Records(RecordScan::new(vec![fixture.bucket()]));
    let (Answer::Records(page), ms) = ask(&mut fixture, scan) else { panic!("no page") };
    assert_eq!(page.records.iter().filter(|record| record.got.is_some()).count(), 200);
    assert_eq!(ms, 2 * ROUND_TRIP_MS);
    for envelope in &fixture.delivered {
        if let Body::Scan(read) = &envelope.body
            && read.source != ScanSource::Hints
        {
            assert_eq!(read.detail == ScanDetail::Values, fixture.zone_of(envelope.to.0) == 0);
        }
    }
}

#[test]
fn a_scan_neither_skips_a_distant_member_nor_asks_it_twice() {
    let mut fixture = Fixture::spread(64, 4, 2, 450);
    let scan = Verb::Digests(RecordScan::new(vec![fixture.bucket()]));
    let (Answer::Digests(page), _) = ask(&mut fixture, scan) else { panic!("no page") };
    fixture.run_for(1_000);
    assert_eq!((page.digests.len(), page.next), (64, None));
    assert_eq!(fixture.count_delivered(|body| matches!(body, Body::Scan(_))), 2 * 3);
}

#[test]
fn hinted_handoff_fills_a_distant_link() {
    let mut fixture = Fixture::spread(16, 3, 3, ROUND_TRIP_MS);
    fixture.stop(3);
    fixture.run_for(8_000);
    for batch in 0..10 {
        for number in 0..1_000 {
            let put =
                fixture.put_of(&format!("key-{batch}-{number}"), Some("milk"), &RequestOptions::default());
            fixture.submit(10_000, 1, None, Verb::Put(put));
        }
        fixture.run_for(300);
    }
    assert_eq!(fixture.hints(1, 3), 10_000);
    fixture.start(3);
    fixture.time_until(|fixture| fixture.objects(3) > 0);
    let round_trips = fixture.time_until(|fixture| fixture.hints(1, 3) == 0) / ROUND_TRIP_MS;
    // Four pages at a time would take 20.
    assert!(round_trips <= 7, "{round_trips}");
    assert_eq!(fixture.objects(3), 10_000);
}

#[test]
fn a_restarted_node_without_hints_catches_up_in_few_round_trips_and_gets_each_record_once() {
    for (partitions, round_trips_max) in [(256, 40), (1_024, 60)] {
        let mut fixture = Fixture::spread(partitions, 6, 3, ROUND_TRIP_MS);
        insert_record(&mut fixture, 0..20_000, &[]);
        fixture.stop(3);
        let missed = insert_record(&mut fixture, 20_000..30_000, &[3]);
        fixture.start(3);
        let round_trips = fixture.time_until(|fixture| has_caught_up(fixture, 3)) / ROUND_TRIP_MS;
        assert!(has_all(&fixture, 3, &missed));
        assert_eq!(streamed(&fixture, 3).len(), missed.len());
        assert!(round_trips <= round_trips_max, "{partitions} partitions: {round_trips}");
    }
}

#[test]
fn a_zone_that_was_cut_off_is_repaired_in_few_round_trips() {
    let mut fixture = Fixture::spread(256, 3, 3, ROUND_TRIP_MS);
    insert_record(&mut fixture, 0..10_000, &[]);
    (1..=2).for_each(|node| fixture.split(node, 3));
    fixture.run_for(8_000);
    let missed = insert_record(&mut fixture, 10_000..15_000, &[3]);
    fixture.heal();
    let round_trips = fixture.time_until(|fixture| fixture.objects(3) == 15_000) / ROUND_TRIP_MS;
    assert!(round_trips <= 50, "{round_trips}");
    let sent = streamed(&fixture, 3).len();
    assert!(sent < missed.len() * 11 / 10, "{sent}");
}

#[test]
fn a_rebuild_takes_from_its_own_zone_what_is_there() {
    let mut fixture = Fixture::spread(64, 4, 2, ROUND_TRIP_MS);
    insert_record(&mut fixture, 0..4_000, &[]);
    let held = fixture.store(1).objects.clone();
    fixture.stop(1);
    fixture.wipe(1);
    fixture.start(1);
    fixture.time_until(|fixture| has_caught_up(fixture, 1));
    assert_eq!(fixture.store(1).objects, held);
    let streamed = streamed(&fixture, 1);
    assert!(streamed.iter().any(|(source, _)| *source == 3));
    for (source, row) in streamed {
        assert_eq!(source == 3, fixture.store(3).objects.contains_key(&row));
    }
}

#[test]
fn a_near_source_that_cannot_read_is_not_waited_for() {
    let mut fixture = Fixture::spread(16, 3, 2, ROUND_TRIP_MS);
    fixture.stop(1);
    let missed = insert_record(&mut fixture, 0..200, &[1]);
    fixture.store_mut(3).damaged.extend(missed.iter().cloned());
    fixture.start(1);
    fixture.time_until(|fixture| has_caught_up(fixture, 1));
    assert!(has_all(&fixture, 1, &missed));
}

#[test]
fn pages_that_are_lost_side_by_side_are_fetched_again_within_the_memory_limit() {
    let mut fixture = Fixture::spread(256, 3, 3, ROUND_TRIP_MS);
    fixture.stop(3);
    let missed = insert_record(&mut fixture, 0..10_000, &[3]);
    fixture.start(3);
    fixture.time_until(|fixture| fixture.objects(3) > 5_000);

    let mut open = BTreeMap::new();
    let mut bytes_max = 0;
    for envelope in &fixture.delivered {
        match &envelope.body {
            Body::AntiEntropy(AntiEntropyMessage::Stream(request)) => {
                _ = open.insert(request.op, request.read.bytes_max);
            }
            Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => _ = open.remove(&reply.op),
            _ => {}
        }
        bytes_max = bytes_max.max(open.values().sum::<usize>());
    }
    assert!((9 << 20..=32 << 20).contains(&bytes_max), "{bytes_max}");

    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(AntiEntropyMessage::Page(_)));
    fixture.run_for(6_000);
    assert!(!has_caught_up(&mut fixture, 3));
    fixture.is_lost = |_| false;
    fixture.time_until(|fixture| has_caught_up(fixture, 3));
    assert!(has_all(&fixture, 3, &missed));
}
