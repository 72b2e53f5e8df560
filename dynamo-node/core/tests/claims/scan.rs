//! Rule P16: a listing is complete or it fails.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::config::Config;
use dynamo_core::interface::message::{Body, ScanDetail, ScanSource};
use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::{LEAF_BITS, PartitionId, Partitions, leaf_of};
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::client::Got;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{Digest, RecordScan, Scan};
use dynamo_types::wire::update::Operation;

use crate::fixture::{Fixture, RequestOptions};
use crate::types;

type Keys = BTreeSet<String>;

fn write(fixture: &mut Fixture, node: u64, prefix: &str) -> Keys {
    let keys: Keys = (0..40).map(|n| format!("{prefix}-{n}")).collect();
    keys.iter().for_each(|key| _ = fixture.put(node, key, "milk"));
    keys
}

/// Lists in short pages, and resumes from the token alone.
fn list(fixture: &mut Fixture, node: u64, r: Option<u8>) -> Result<Keys, Failure> {
    let mut keys = Keys::new();
    let mut next = Some(Scan::new(fixture.bucket()));
    while let Some(mut scan) = next {
        scan.r = r;
        scan.limit = 3;
        let Answer::Scanned(page) = fixture.ask_within(4_000, node, None, Verb::Scan(scan.clone()))? else {
            panic!("no page")
        };
        assert!(page.keys.iter().all(|key| keys.insert(key.to_string())), "each key once");
        next = scan.following(&page);
    }
    Ok(keys)
}

/// Reads all records, in pages of at most `limit`.
fn pages(fixture: &mut Fixture, node: u64, limit: u32) -> Result<Vec<Vec<(String, Got)>>, Failure> {
    let mut pages = Vec::new();
    let mut scan = RecordScan::new(vec![fixture.bucket()]);
    scan.limit = limit;
    loop {
        let Answer::Records(page) = fixture.ask_within(4_000, node, None, Verb::Records(scan.clone()))?
        else {
            panic!("no page")
        };
        pages.push(
            page.records.into_iter().map(|record| (record.key.to_string(), record.got.unwrap())).collect(),
        );
        let Some(next) = page.next else { return Ok(pages) };
        scan.first = next;
    }
}

fn is_only(got: &Got, value: &str) -> bool {
    matches!(&got.siblings[..], [only] if only.value == Some(value.to_owned().into()))
}

fn digests(fixture: &mut Fixture, node: u64) -> BTreeMap<PartitionId, Digest> {
    let asked = Verb::Digests(RecordScan::new(vec![fixture.bucket()]));
    let Ok(Answer::Digests(page)) = fixture.ask_within(4_000, node, None, asked) else { panic!("no page") };
    assert_eq!(page.next, None);
    page.digests.into_iter().map(|digest| (digest.partition, digest)).collect()
}

/// Drops all messages that would update a stale replica.
fn stop_repairs(fixture: &mut Fixture) {
    fixture.is_lost =
        |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_));
}

/// Node 3 is cut off during some writes, and stays stale afterwards.
fn without_node_3(fixture: &mut Fixture, writes: impl FnOnce(&mut Fixture) -> Keys) -> Keys {
    (1..=2).for_each(|node| fixture.split(node, 3));
    let keys = writes(fixture);
    stop_repairs(fixture);
    fixture.heal();
    keys
}

#[test]
fn a_stale_replica_neither_hides_a_key_nor_lists_a_deleted_one() {
    let mut fixture = Fixture::of(3);
    let deleted = write(&mut fixture, 1, "old");
    let keys = without_node_3(&mut fixture, |fixture| {
        deleted.iter().for_each(|key| _ = fixture.delete(1, key));
        write(fixture, 1, "new")
    });
    fixture.stop(1);
    assert_eq!(list(&mut fixture, 3, None).unwrap(), keys);
    assert!(fixture.object(3, "new-0").is_none(), "it was stale throughout");
}

#[test]
fn a_single_owner_lists_only_with_an_r_of_1() {
    let mut fixture = Fixture::of(3);
    let keys = write(&mut fixture, 1, "key");
    (2..=3).for_each(|node| fixture.stop(node));
    assert_eq!(list(&mut fixture, 1, Some(1)).unwrap(), keys);
    fixture.run_for(6_000);
    assert_eq!(
        list(&mut fixture, 1, None),
        Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 })
    );
}

#[test]
fn a_restarted_or_wiped_node_coordinates_but_does_not_count() {
    for is_wiped in [false, true] {
        let mut fixture = Fixture::of(3);
        fixture.stop(3);
        let keys = write(&mut fixture, 1, "key");
        stop_repairs(&mut fixture);
        if is_wiped {
            fixture.wipe(3);
        }
        fixture.start(3);
        fixture.run_for(2_000);
        assert_eq!(list(&mut fixture, 3, None).unwrap(), keys);
        fixture.stop(1);
        fixture.run_for(6_000);
        assert_eq!(
            list(&mut fixture, 3, None),
            Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 1 })
        );
    }
}

#[test]
fn a_restarted_cluster_lists_as_soon_as_every_owner_answers() {
    let mut fixture = Fixture::of(3);
    let keys = write(&mut fixture, 1, "key");
    stop_repairs(&mut fixture);
    (1..=3).for_each(|node| fixture.stop(node));
    fixture.start_serving(&[1, 2, 3]);
    assert_eq!(list(&mut fixture, 2, None).unwrap(), keys);
}

#[test]
fn a_write_that_only_fallbacks_hold_is_listed() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("key-0");
    let fallbacks: Vec<u64> = (1..=5).filter(|node| !owners.contains(node)).collect();
    for &owner in &owners {
        fallbacks.iter().for_each(|&fallback| fixture.split(owner, fallback));
    }
    fixture.run_for(6_000);
    let keys = write(&mut fixture, fallbacks[0], "key");
    stop_repairs(&mut fixture);
    fixture.heal();
    fixture.run_for(3_000);
    (1..=5).for_each(|node| assert_eq!(list(&mut fixture, node, None).unwrap(), keys));
    let records = pages(&mut fixture, owners[0], 7).unwrap().concat();
    assert!(records.len() == keys.len() && records.iter().all(|(_, got)| is_only(got, "milk")));
    let partition = Partitions::try_from(16).unwrap().of(fixture.row("key-0").token());
    assert!(!digests(&mut fixture, 1).contains_key(&partition), "its owners agree, but a hint is waiting");
    let leaf = leaf_of(fixture.row("key-0").token());
    assert_eq!(leaf_digests(&mut fixture, 1).0.get(&leaf), Some(&None));
    assert!(owners.iter().all(|&owner| fixture.object(owner, "key-0").is_none()));
}

#[test]
fn a_corrupt_row_is_never_taken_for_absent() {
    let mut fixture = Fixture::of(3);
    let keys = without_node_3(&mut fixture, |fixture| write(fixture, 1, "key"));
    let row = fixture.row("key-7");
    fixture.stop(1);
    fixture.run_for(6_000);
    fixture.store_mut(2).damaged.insert(row);
    let failure = list(&mut fixture, 3, None).unwrap_err();
    assert!(failure.to_string().contains("key-7 is corrupt"), "{failure}");
    assert_eq!(pages(&mut fixture, 3, 7), Err(failure));
    let failure = list(&mut fixture, 3, Some(1)).unwrap_err();
    assert!(failure.to_string().contains("key-7 is corrupt"), "it may be a tombstone: {failure}");
    fixture.start(1);
    fixture.run_for(6_000);
    assert_eq!(list(&mut fixture, 3, Some(1)).unwrap(), keys);
}

#[test]
fn a_thousand_partitions_take_three_round_trips() {
    let mut fixture = Fixture::with_partitions(1_024, 3, Quorum::majority(3).unwrap(), Config::default());
    let keys = write(&mut fixture, 1, "key");
    let asked = Verb::Scan(Scan::new(fixture.bucket()));
    let Ok(Answer::Scanned(page)) = fixture.ask_within(4_000, 1, None, asked) else { panic!("no page") };
    assert_eq!((page.keys.len(), page.next), (keys.len(), None));
    assert_eq!(fixture.count_delivered(|body| matches!(body, Body::Scan(_))), 3 * 2);
}

#[test]
fn a_slow_page_keeps_the_round_that_it_has_begun() {
    let mut fixture = Fixture::with_partitions(1_024, 3, Quorum::majority(3).unwrap(), Config::default());
    fixture.delay_links(&[[1, 2], [1, 3]], 350);
    let scan = Scan::new(fixture.bucket());
    let call = fixture.begin(4_000, 1, None, Verb::Scan(scan));
    let Ok(Answer::Scanned(page)) = fixture.await_reply(call) else { panic!("no page") };

    let asked = fixture.delivered.iter().filter_map(|sent| match &sent.body {
        Body::Scan(read) if let ScanSource::Objects(partitions) = &read.source => Some(partitions.last()?.0),
        _ => None,
    });
    let partitions = fixture.metadata(1).unwrap().state.partitions;
    let unlisted = partitions.of(page.next.unwrap());
    assert!(unlisted > PartitionId(100) && asked.max() < Some(unlisted), "{unlisted:?}");
}

#[test]
fn records_equal_quorum_gets_even_if_the_coordinator_is_stale() {
    let mut fixture = Fixture::of(3);
    write(&mut fixture, 1, "old");
    without_node_3(&mut fixture, |fixture| {
        fixture.delete(1, "old-0");
        fixture.update(1, "old-1", "eggs");
        fixture.put(1, "old-2", "sibling");
        fixture.put(1, "old-3", "");
        write(fixture, 1, "new")
    });
    let scans =
        [(3, 3), (3, 4_096), (1, 7)].map(|(node, limit)| pages(&mut fixture, node, limit).unwrap().concat());
    for records in scans {
        assert_eq!(records.len(), 79);
        for (key, scanned) in records {
            let got = fixture.get_with(1, &key, &RequestOptions::default()).unwrap();
            assert_eq!(Got { replicas: got.replicas, ..scanned }, got, "{key}");
        }
    }
}

#[test]
fn a_scan_by_majority_follows_the_replication_factor() {
    let mut fixture = Fixture::of(5);
    let mut scan = RecordScan::new(vec![fixture.bucket()]);
    // A majority of the old factor.
    scan.r = Some(2);
    scan.majority = true;
    fixture.admin(1, Command::stage(Vec::new(), Some(5))).unwrap();
    let commit = Commit { plan: fixture.plan(1).id, insist: false, without_majority: None };
    let Ok(Done::Committed { operation, .. }) = fixture.admin(1, Command::Commit(commit)) else {
        panic!("refused")
    };
    fixture.wait(1, operation);

    (1..=2).for_each(|node| (3..=5).for_each(|other| fixture.split(node, other)));
    fixture.run_for(8_000);
    let keys = write(&mut fixture, 3, "new");
    let result = fixture.ask_within(4_000, 1, None, Verb::Records(scan.clone()));
    assert!(matches!(result, Err(Failure::QuorumNotMet { needed: 3, reached: 2, .. })), "{result:?}");
    let Ok(Answer::Records(page)) = fixture.ask_within(4_000, 3, None, Verb::Records(scan)) else {
        panic!("no page")
    };
    assert_eq!(page.records.iter().map(|record| record.key.to_string()).collect::<Keys>(), keys);
}

#[test]
fn pages_are_bounded_in_bytes_and_owners_that_agree_send_no_values() {
    let mut fixture = Fixture::of(3);
    let value = "v".repeat(300_000);
    (0..20).for_each(|n| _ = fixture.put(1, &format!("key-{n}"), &value));
    let pages = pages(&mut fixture, 1, 4_096).unwrap();
    assert!(pages.iter().all(|page| page.len() <= 4));
    assert_eq!(pages.concat().iter().filter(|(_, got)| is_only(got, &value)).count(), 20);
    assert_eq!(
        fixture.count_delivered(|body| matches!(body, Body::Scan(read) if read.detail == ScanDetail::Values)),
        0
    );
}

#[test]
fn a_digest_changes_with_a_write_and_needs_every_owner_to_agree() {
    let mut fixture = Fixture::of(3);
    write(&mut fixture, 1, "key");
    let before = digests(&mut fixture, 1);
    assert_eq!((before.len(), &digests(&mut fixture, 2)), (16, &before));
    fixture.delete(1, "key-0");
    let after = digests(&mut fixture, 1);
    assert_eq!(after.values().filter(|digest| digest.root != before[&digest.partition].root).count(), 1);

    without_node_3(&mut fixture, |fixture| {
        fixture.delete(1, "key-1");
        Keys::new()
    });
    assert_eq!(digests(&mut fixture, 3).len(), 15);
    fixture.stop(3);
    assert_eq!(digests(&mut fixture, 1).len(), 0);
}

#[test]
fn keys_are_counted_only_where_every_owner_agrees_and_none_expires() {
    let mut fixture = Fixture::of(3);
    let counts = |fixture: &mut Fixture| {
        let asked = Verb::Digests(RecordScan::new(vec![fixture.bucket()]));
        let Ok(Answer::Digests(page)) = fixture.ask_within(4_000, 1, None, asked) else { panic!("no page") };
        (page.key_counts.len(), page.key_counts.iter().map(|(_, keys)| keys).sum::<u64>())
    };
    write(&mut fixture, 1, "key");
    fixture.delete(1, "key-0");
    assert_eq!(counts(&mut fixture), (16, 39));

    let mut put = fixture.put_of("session", Some("milk"), &RequestOptions::default());
    put.time_to_live_ms = Some(60_000);
    fixture.ask_within(4_000, 1, None, Verb::Put(put)).unwrap();
    assert_eq!(counts(&mut fixture).0, 15);
    fixture.delete(1, "session");
    assert_eq!(counts(&mut fixture), (16, 39));

    without_node_3(&mut fixture, |fixture| {
        fixture.delete(1, "key-1");
        Keys::new()
    });
    assert_eq!(counts(&mut fixture).0, 15);
}

/// How many records and summaries the owners have sent.
fn rows_sent(fixture: &Fixture) -> (usize, usize) {
    let batches = fixture.delivered.iter().filter_map(|message| match &message.body {
        Body::Scanned((_, Ok(batch))) => Some((batch.entries.len(), batch.summaries.len())),
        _ => None,
    });
    batches.fold((0, 0), |sum, batch| (sum.0 + batch.0, sum.1 + batch.1))
}

#[test]
fn owners_send_only_keys_with_the_prefix_and_records_only_where_they_disagree() {
    for lacks_key_index in [false, true] {
        let mut fixture = Fixture::of(3);
        write(&mut fixture, 1, "other");
        let mut keys = write(&mut fixture, 1, "cart");
        without_node_3(&mut fixture, |fixture| {
            fixture.delete(1, "cart-7");
            fixture.update(1, "cart-8", "eggs");
            Keys::new()
        });
        keys.remove("cart-7");
        fixture.store_mut(3).lacks_key_index = lacks_key_index;
        fixture.delivered.clear();
        let mut scan = Scan::new(fixture.bucket());
        scan.prefix = b"cart".to_vec();
        let Ok(Answer::Scanned(page)) = fixture.ask_within(4_000, 1, None, Verb::Scan(scan)) else {
            panic!("no page")
        };
        assert_eq!((page.keys.iter().map(Key::to_string).collect::<Keys>(), page.next), (keys, None));
        let (records, summaries) = rows_sent(&fixture);
        assert!(records == 2 && summaries < 2 * 2 * 40, "{records} records, {summaries} summaries");
    }
}

#[test]
fn a_set_that_has_members_on_every_owner_but_none_after_the_merge_is_not_listed() {
    let (mut fixture, [a, b, c, spare]) = types::cluster();
    types::run(&mut fixture, a, Operation::AddMembers(vec!["milk".into(), "eggs".into()])).unwrap();
    fixture.run_for(1_000);
    let both = fixture.object(a, types::KEY).unwrap();
    let [without_milk, without_eggs] = ["milk", "eggs"].map(|member| {
        for node in [a, b, c] {
            let row = fixture.row(types::KEY);
            fixture.store_mut(node).objects.insert(row, both.clone());
        }
        types::run(&mut fixture, a, Operation::RemoveMembers(vec![member.into()])).unwrap();
        fixture.run_for(100);
        fixture.object(a, types::KEY).unwrap()
    });
    stop_repairs(&mut fixture);
    for (node, record) in [(a, &without_milk), (b, &without_eggs), (c, &without_eggs)] {
        assert!(record.has_value());
        let row = fixture.row(types::KEY);
        fixture.store_mut(node).objects.insert(row, record.clone());
    }
    assert_eq!(list(&mut fixture, spare, None).unwrap(), Keys::new());
}

/// The digests of the leaves that are not empty, and whether every member has answered.
fn leaf_digests(fixture: &mut Fixture, node: u64) -> (BTreeMap<u32, Option<u64>>, bool) {
    let mut scan = RecordScan::new(vec![fixture.bucket()]);
    scan.wants_leaf_digests = true;
    let Ok(Answer::Digests(page)) = fixture.ask_within(4_000, node, None, Verb::Digests(scan)) else {
        panic!("no page")
    };
    assert_eq!(page.leaves.iter().map(|leaves| leaves.last - leaves.first + 1).sum::<u32>(), 1 << LEAF_BITS);
    let digests = page.leaves.iter().flat_map(|leaves| leaves.digests.clone()).collect();
    (digests, page.leaves.iter().all(|leaves| leaves.has_all_members))
}

#[test]
fn leaf_digests_single_out_the_changed_keys_while_an_owner_is_down_or_stale() {
    let mut fixture = Fixture::of(3);
    write(&mut fixture, 1, "key");
    let (mut expected, has_all_members) = leaf_digests(&mut fixture, 1);
    assert!(has_all_members && expected.values().flatten().count() == 40);
    let leaf = leaf_of(fixture.row("key-0").token());
    without_node_3(&mut fixture, |fixture| {
        fixture.update(1, "key-0", "eggs");
        Keys::new()
    });
    let before = expected.insert(leaf, None).unwrap();
    assert_eq!(leaf_digests(&mut fixture, 1), (expected.clone(), true));

    fixture.stop(3);
    fixture.run_for(6_000);
    let (digests, has_all_members) = leaf_digests(&mut fixture, 1);
    assert!(!has_all_members && digests[&leaf].is_some() && digests[&leaf] != before);
    expected.insert(leaf, digests[&leaf]);
    assert_eq!(digests, expected);

    let mut scan = RecordScan::new(vec![fixture.bucket()]);
    scan.leaves = vec![(leaf, leaf)];
    let Ok(Answer::Records(page)) = fixture.ask_within(4_000, 1, None, Verb::Records(scan.clone())) else {
        panic!("no page")
    };
    assert!(matches!(&page.records[..], [only] if is_only(only.got.as_ref().unwrap(), "eggs")));
    scan.leaves = vec![(9, 9), (3, 3)];
    assert!(matches!(
        fixture.ask_within(4_000, 1, None, Verb::Records(scan)),
        Err(Failure::Malformed { .. })
    ));
}

#[test]
fn a_page_reads_records_once_its_summaries_keep_changing() {
    let mut fixture = Fixture::of(3);
    let mut keys = Vec::from_iter(write(&mut fixture, 1, "key"));
    keys.sort_by_key(|key| fixture.row(key).token());
    without_node_3(&mut fixture, |fixture| {
        fixture.delete(1, &keys[0]);
        fixture.delete(1, &keys[2]);
        Keys::new()
    });
    // The second round is held up, and another key changes meanwhile.
    fixture.is_lost = |body| match body {
        Body::Scan(read) => !read.disputed.is_empty(),
        other => matches!(other, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_)),
    };
    let call = fixture.begin(4_000, 1, None, Verb::Scan(Scan::new(fixture.bucket())));
    let context = Some(fixture.context(1, &keys[1]));
    let delete =
        fixture.put_of(&keys[1], None, &RequestOptions { context, w: Some(1), ..RequestOptions::default() });
    fixture.ask_within(4_000, 2, None, Verb::Put(delete)).unwrap();
    stop_repairs(&mut fixture);
    let Ok(Answer::Scanned(page)) = fixture.await_reply(call) else { panic!("no page") };
    assert_eq!(page.keys.iter().map(Key::to_string).collect::<Vec<_>>(), keys[3..]);
    assert!(
        fixture.count_delivered(|body| matches!(body, Body::Scan(read) if read.detail == ScanDetail::Keys))
            > 0
    );
}
