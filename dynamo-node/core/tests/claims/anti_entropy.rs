//! Anti-entropy finds and repairs differences, at a cost proportional to their size (Dynamo §4.7).

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::config::Config;
use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_core::record::row::Row;
use dynamo_core::store::Change;
use dynamo_core::store::change::leaf_of;
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::plan;
use dynamo_types::wire::repair::{RepairStatus, Scope, Task, TaskKind};
use dynamo_types::wire::settings::BucketConfigPatch;
use proptest::prelude::*;

use crate::fixture::Fixture;
use crate::fixture::records::record_of;

const HOUR_MS: u64 = 3_600_000;

/// A cluster whose scheduled repairs are too rare to run during a test.
fn quiet(nodes: u64) -> Fixture {
    with_interval(nodes, HOUR_MS)
}

fn with_interval(nodes: u64, repair_interval_ms: u64) -> Fixture {
    let config = Config { repair_interval_ms, reap_interval_ms: HOUR_MS, ..Config::default() };
    Fixture::configured(nodes, quorum(nodes), config)
}

/// Makes every node a replica of every key.
fn quorum(nodes: u64) -> Quorum {
    Quorum::new(u8::try_from(nodes).unwrap(), 2, 2).unwrap()
}

fn status(fixture: &mut Fixture, node: u64) -> RepairStatus {
    match fixture.query(node, Query::Repair) {
        Ok(Report::Repair(status)) => *status,
        other => panic!("no repairs but {other:?}"),
    }
}

fn task(fixture: &mut Fixture, node: u64, kind: TaskKind) -> Task {
    status(fixture, node).tasks.into_iter().find(|task| task.kind == kind).unwrap()
}

/// Runs a repair or verification task to completion.
fn run(fixture: &mut Fixture, node: u64, admin: Command) -> Task {
    let kind = if matches!(admin, Command::Repair(_)) { TaskKind::Repair } else { TaskKind::Verify };
    assert_eq!(fixture.admin(node, admin), Ok(Done::Begun));
    for _ in 0..1_000 {
        let task = task(fixture, node, kind);
        if task.ended_ms.is_some() {
            return task;
        }
        fixture.run_for(50);
    }
    panic!("it does not end: {:?}", task(fixture, node, kind));
}

fn repair(fixture: &mut Fixture, node: u64) -> Task {
    run(fixture, node, Command::Repair(Scope::default()))
}

/// The recorded anti-entropy messages, each with its recipient.
fn exchange_messages(fixture: &Fixture) -> Vec<(u64, &AntiEntropyMessage)> {
    let compares = fixture.delivered.iter().filter_map(|envelope| match &envelope.body {
        Body::AntiEntropy(message) => Some((envelope.to.0, message)),
        _ => None,
    });
    compares.collect()
}

fn sums(fixture: &Fixture) -> usize {
    let sums = |message: &AntiEntropyMessage| {
        if let AntiEntropyMessage::Sums { sums, .. } = message { sums.len() } else { 0 }
    };
    exchange_messages(fixture).iter().map(|(_, message)| sums(message)).sum()
}

/// The rows that a node has fetched. Asserts that none was sent twice.
fn fetched_rows(fixture: &Fixture, node: u64) -> BTreeSet<Row> {
    let mut rows = BTreeSet::new();
    for (to, message) in exchange_messages(fixture) {
        if let (true, AntiEntropyMessage::Records { records, .. }) = (to == node, message) {
            for (row, _) in records {
                assert!(rows.insert(row.clone()), "{row:?} came twice");
            }
        }
    }
    rows
}

fn assert_equal(fixture: &Fixture, nodes: &[u64]) {
    for &node in nodes {
        assert_eq!(fixture.store(node).objects, fixture.store(nodes[0]).objects, "node {node}");
        assert_eq!(fixture.store(node).leaves(), fixture.store(node).leaves_by_objects(), "node {node}");
    }
}

#[test]
fn equal_replicas_cost_one_round_trip() {
    let mut fixture = quiet(2);
    for number in 0..500 {
        [1, 2]
            .into_iter()
            .for_each(|node| fixture.insert_record(node, &format!("key-{number}"), &record_of(number)));
    }
    let before = fixture.counters(1).exchanges;
    fixture.delivered.clear();
    let task = repair(&mut fixture, 1);
    assert_eq!((task.total, task.done, task.records), (16, 16, 0));
    let message = exchange_messages(&fixture);
    assert!(matches!(message[0], (2, AntiEntropyMessage::Roots { roots, .. }) if roots.len() == 16));
    assert!(
        matches!(message[1], (1, AntiEntropyMessage::RootsReply { partitions, .. }) if partitions.is_empty())
    );
    assert_eq!(message.len(), 2);
    assert_eq!(fixture.counters(1).exchanges, before + 1);
}

/// Each of 16 partitions has 2^14 leaves, four levels below its root: 16, 16, 16 and 4 sums.
#[test]
fn one_stale_key_costs_four_tree_levels_and_one_record() {
    let mut fixture = quiet(2);
    for number in 0..20_000 {
        fixture.insert_record(1, &format!("key-{number}"), &record_of(number));
    }
    *fixture.store_mut(2) = fixture.store(1).clone();
    fixture.insert_record(2, "key-77", &record_of(1 << 40));
    fixture.delivered.clear();
    let task = repair(&mut fixture, 1);
    assert_eq!((task.done, task.records), (16, 1));
    fixture.run_for(100);
    let kinds = exchange_messages(&fixture).into_iter().map(|(to, message)| match message {
        AntiEntropyMessage::Roots { roots, .. } => format!("{to}: roots of {}", roots.len()),
        AntiEntropyMessage::RootsReply { partitions, .. } => format!("{to}: differ {}", partitions.len()),
        AntiEntropyMessage::Sums { sums, .. } => format!("{to}: sums {}", sums.len()),
        AntiEntropyMessage::SumsReply { places, .. } => format!("{to}: apart {}", places.len()),
        AntiEntropyMessage::List { spans, .. } => format!("{to}: list {} spans", spans.len()),
        AntiEntropyMessage::Rows { rows, .. } => format!("{to}: rows {}", rows.len()),
        AntiEntropyMessage::Fetch { rows, .. } => format!("{to}: fetch {}", rows.len()),
        AntiEntropyMessage::Records { records, .. } => format!("{to}: records {}", records.len()),
        AntiEntropyMessage::Invite { partitions } => format!("{to}: invite {}", partitions.len()),
        AntiEntropyMessage::Stream(_) | AntiEntropyMessage::Page(_) => format!("{to}: stream"),
        AntiEntropyMessage::Unavailable { .. } => format!("{to}: unable"),
        AntiEntropyMessage::KeepAsHints { rows, .. } => format!("{to}: keep {}", rows.len()),
    });
    let expected = [
        "2: roots of 16",
        "1: differ 1",
        "2: sums 16",
        "1: apart 1",
        "2: sums 16",
        "1: apart 1",
        "2: sums 16",
        "1: apart 1",
        "2: sums 4",
        "1: apart 1",
        "2: list 1 spans",
        "1: rows 1",
        "2: fetch 1",
        "1: records 1",
        "2: invite 1",
        "1: roots of 1",
        "2: differ 0",
    ];
    assert_eq!(kinds.collect::<Vec<_>>(), expected);
    assert_equal(&fixture, &[1, 2]);
}

#[test]
fn one_missing_key_is_found_by_either_side() {
    for asked in [1, 2] {
        let mut fixture = quiet(2);
        for number in 0..5_000 {
            fixture.insert_record(1, &format!("key-{number}"), &record_of(number));
        }
        *fixture.store_mut(2) = fixture.store(1).clone();
        fixture.insert_record(2, "one more", &record_of(1 << 40));
        fixture.delivered.clear();
        repair(&mut fixture, asked);
        fixture.run_for(100);
        assert_eq!(fetched_rows(&fixture, 1).len(), 1, "asked by {asked}");
        assert_eq!(fetched_rows(&fixture, 2).len(), 0, "asked by {asked}");
        assert!(sums(&fixture) <= 2 * 52, "{}", sums(&fixture));
        assert_equal(&fixture, &[1, 2]);
    }
}

/// Random keys, each with the record that either replica has.
fn sides() -> impl Strategy<Value = BTreeMap<u16, (u8, u8)>> {
    proptest::collection::btree_map(0_u16..2_000, (0_u8..3, 0_u8..3), 0..250)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    /// Exactly the differing records are transferred, each once, and the replicas end up equal.
    #[test]
    fn only_differing_records_are_transferred(sides in sides(), page in 1_usize..40) {
        let config = Config {
            repair_interval_ms: HOUR_MS,
            reap_interval_ms: HOUR_MS,
            compare_page_rows: page,
            ..Config::default()
        };
        let mut fixture = Fixture::configured(2, quorum(2), config);
        let mut lacking = BTreeSet::new();
        let mut theirs_lacking = BTreeSet::new();
        for (&key, &(left, right)) in &sides {
            // 0 means absent. 1 and 2 are different records.
            let name = format!("key-{key}");
            for (node, what) in [(1, left), (2, right)] {
                if what > 0 {
                    fixture.insert_record(node, &name, &record_of(u64::from(key) * 2 + u64::from(what)));
                }
            }
            if right > 0 && left != right {
                lacking.insert(fixture.row(&name));
            }
            if left > 0 && left != right {
                theirs_lacking.insert(fixture.row(&name));
            }
        }
        fixture.delivered.clear();
        repair(&mut fixture, 1);
        fixture.run_for(200);
        prop_assert_eq!(fetched_rows(&fixture, 1), lacking);
        prop_assert_eq!(fetched_rows(&fixture, 2), theirs_lacking);
        prop_assert_eq!(&fixture.store(1).objects, &fixture.store(2).objects);
        prop_assert_eq!(fixture.store(1).leaves(), fixture.store(2).leaves());
        prop_assert_eq!(fixture.store(1).leaves(), fixture.store(1).leaves_by_objects());
    }
}

#[test]
fn scheduled_repair_makes_replicas_converge() {
    let mut fixture = with_interval(3, 5_000);
    for number in 0..60 {
        fixture.insert_record(1 + number % 3, &format!("key-{number}"), &record_of(number));
    }
    fixture.run_for(15_000);
    assert_equal(&fixture, &[1, 2, 3]);
    assert_eq!(fixture.store(1).objects.len(), 60);
    let counters = [1, 2, 3].map(|node| fixture.counters(node));
    assert_eq!(counters.iter().map(|counters| counters.repaired_records).sum::<u64>(), 120);
    let rounds = status(&mut fixture, 1).rounds;
    assert_eq!(rounds.iter().map(|round| round.peer.0).collect::<Vec<_>>(), [2, 3]);
    assert!(rounds.iter().all(|round| round.partitions == 16 && round.ended_ms_ago.is_some()));
}

#[test]
fn a_new_member_is_included_in_scheduled_repair() {
    let mut fixture = with_interval(3, 2_000);
    fixture.run_for(3_000);
    fixture.add_node(4);
    fixture.run_for(3_000);
    let join = plan::Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    fixture.wait(1, operation);
    fixture.run_for(3_000);
    let key =
        (0..99).map(|number| format!("key-{number}")).find(|key| fixture.owners(key).contains(&4)).unwrap();
    fixture.insert_record(4, &key, &record_of(1));
    fixture.run_for(3_000);
    assert!(fixture.owners(&key).into_iter().all(|owner| fixture.object(owner, &key).is_some()));
    assert_eq!(status(&mut fixture, 1).rounds.len(), 3);
}

#[test]
fn a_returning_node_is_repaired_immediately() {
    let mut fixture = quiet(3);
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.run_for(8_000);
    [1, 2].into_iter().for_each(|node| fixture.insert_record(node, "cart", &record_of(1)));
    fixture.insert_record(3, "list", &record_of(2));
    fixture.heal();
    fixture.run_for(3_000);
    assert!(fixture.object(3, "cart").is_some() && fixture.object(1, "list").is_some());
    assert_equal(&fixture, &[1, 2, 3]);
}

/// A leaf that does not match its rows differs forever. Mutual invitations would loop on it.
#[test]
fn a_persistent_difference_is_checked_once_per_interval() {
    let mut fixture = with_interval(2, 10_000);
    for number in 0..50 {
        [1, 2]
            .into_iter()
            .for_each(|node| fixture.insert_record(node, &format!("key-{number}"), &record_of(number)));
    }
    fixture.store_mut(1).apply(&Change::Leaf { leaf: 4_711, delta: 1 });
    fixture.delivered.clear();
    fixture.run_for(100_000);
    let invited = exchange_messages(&fixture)
        .iter()
        .filter(|(_, message)| matches!(message, AntiEntropyMessage::Invite { .. }))
        .count();
    assert!((10..=30).contains(&invited), "{invited}");
    assert_eq!([1, 2].map(|node| fetched_rows(&fixture, node).len()), [0, 0]);
}

#[test]
fn verification_repairs_leaves_and_corrupt_records() {
    let mut fixture = quiet(3);
    for number in 0..100 {
        fixture.put(1, &format!("key-{number}"), "milk");
    }
    let damaged = fixture.row("key-7");
    let empty = 4_711;
    let full = leaf_of(fixture.row("key-9").token());
    let store = fixture.store_mut(2);
    [empty, full].into_iter().for_each(|leaf| store.apply(&Change::Leaf { leaf, delta: 5 }));
    store.damaged.insert(damaged.clone());
    let task = run(&mut fixture, 2, Command::Verify(Scope::default()));
    assert_eq!((task.total, task.done, task.records), (16, 16, 99));
    assert_eq!((task.damaged, task.refilled, task.leaves_mended), (1, 1, 2));
    assert_eq!(task.stalled, None);
    assert!(fixture.store(2).damaged.is_empty());
    assert_equal(&fixture, &[1, 2, 3]);
    let again = run(&mut fixture, 2, Command::Verify(Scope::default()));
    assert_eq!((again.records, again.damaged, again.leaves_mended), (100, 0, 0));
}

/// One intact owner of three may lack acknowledged writes, so the corrupt record is only reported.
#[test]
fn an_unrepairable_record_is_counted_and_kept() {
    let mut fixture = quiet(3);
    fixture.put(1, "cart", "milk");
    fixture.stop(1);
    fixture.run_for(6_000);
    let row = fixture.row("cart");
    fixture.store_mut(2).damaged.insert(row.clone());
    let task = run(&mut fixture, 2, Command::Verify(Scope::default()));
    assert_eq!((task.damaged, task.refilled), (1, 0));
    assert!(fixture.store(2).damaged.contains(&row));
}

/// Pages end at leaf boundaries. Leaves larger than a page, and empty ones, must still be checked.
#[test]
fn verification_checks_every_leaf_across_pages() {
    let mut fixture = quiet(2);
    let rows: Vec<Row> = (0..2_000).map(|number| fixture.row(&format!("key-{number}"))).collect();
    let partition = |row: &Row| row.token().0 >> 124;
    for (number, row) in rows.iter().enumerate().filter(|(_, row)| partition(row) == 3) {
        fixture.insert_row(1, row.clone(), &record_of(number as u64));
    }
    let leaves: Vec<u32> = (3 << 14..4 << 14).step_by(97).chain([3 << 14, (4 << 14) - 1]).collect();
    let distinct: BTreeSet<u32> = leaves.iter().copied().collect();
    for &leaf in &distinct {
        fixture.store_mut(1).apply(&Change::Leaf { leaf, delta: 1 });
    }
    let scope = Scope { partition: Some(PartitionId(3)), ..Scope::default() };
    let task = run(&mut fixture, 1, Command::Verify(scope));
    assert_eq!((task.total, task.done), (1, 1));
    assert_eq!(task.leaves_mended, distinct.len() as u64);
    assert_eq!(fixture.store(1).leaves(), fixture.store(1).leaves_by_objects());
}

#[test]
fn a_bucket_repair_fetches_only_that_bucket() {
    let mut fixture = quiet(2);
    let name = "carts".parse().unwrap();
    let expects = BucketExpects::Absent;
    let made = fixture
        .admin(1, Command::ConfigureBucket { name, expects, patch: Box::new(BucketConfigPatch::default()) });
    let Ok(Done::BucketSet { id: carts, .. }) = made else { panic!("no bucket: {made:?}") };
    fixture.run_for(2_000);
    let plain = fixture.bucket_named("default").unwrap();
    for number in 0..40 {
        let bucket = if number % 4 == 0 { carts } else { plain };
        let row = Row::new(bucket, Key::new(format!("key-{number}")).unwrap());
        fixture.insert_row(2, row, &record_of(number));
    }
    let task = run(&mut fixture, 1, Command::Repair(Scope { bucket: Some(carts), ..Scope::default() }));
    assert_eq!(task.records, 10);
    assert!(fixture.store(1).objects.keys().all(|row| row.bucket() == carts));
    assert_eq!(repair(&mut fixture, 1).records, 30);
    assert_equal(&fixture, &[1, 2]);
}

#[test]
fn a_scope_narrows_a_repair_to_a_partition_and_a_peer() {
    let mut fixture = quiet(3);
    for number in 0..64 {
        fixture.insert_record(2, &format!("key-{number}"), &record_of(number));
        fixture.insert_record(3, &format!("list-{number}"), &record_of(number));
    }
    let partition = PartitionId(5);
    let scope = Scope { partition: Some(partition), peer: Some(NodeId(2)), bucket: None };
    let task = run(&mut fixture, 1, Command::Repair(scope));
    assert_eq!((task.total, task.done, task.scope), (1, 1, scope));
    let is_there = |row: &&Row| row.token().0 >> 124 == 5;
    let of_two: BTreeSet<Row> = fixture.store(2).objects.keys().filter(is_there).cloned().collect();
    assert!(!of_two.is_empty());
    assert_eq!(fixture.store(1).objects.keys().cloned().collect::<BTreeSet<Row>>(), of_two);
}

#[test]
fn invalid_repair_requests_are_rejected() {
    let mut fixture = quiet(3);
    let refused = |fixture: &mut Fixture, admin: Command| match fixture.admin(1, admin) {
        Err(Failure::Refused { reason }) => reason,
        other => panic!("not refused: {other:?}"),
    };
    let beyond = Scope { partition: Some(PartitionId(16)), ..Scope::default() };
    assert_eq!(refused(&mut fixture, Command::Repair(beyond)), "there is no partition 16; the ring has 16");
    assert_eq!(refused(&mut fixture, Command::Verify(beyond)), "there is no partition 16; the ring has 16");
    let stranger = Scope { peer: Some(NodeId(9)), ..Scope::default() };
    assert!(refused(&mut fixture, Command::Repair(stranger)).starts_with("there is no member"));
    let oneself = Scope { peer: Some(NodeId(1)), ..Scope::default() };
    assert_eq!(refused(&mut fixture, Command::Repair(oneself)), "node-1 shares no partition with node-1");
    let other = Scope { peer: Some(NodeId(2)), ..Scope::default() };
    assert!(refused(&mut fixture, Command::Verify(other)).contains("takes no peer"));
    let nowhere = Scope { bucket: Some(BucketId(4_711)), ..Scope::default() };
    assert_eq!(fixture.admin(1, Command::Repair(nowhere)), Err(Failure::UnknownBucket));
    fixture.stop(2);
    fixture.run_for(6_000);
    assert_eq!(refused(&mut fixture, Command::Repair(other)), "node-2 is unreachable; no repair was started");
}

#[test]
fn only_one_repair_runs_at_a_time() {
    let mut fixture = quiet(3);
    fixture.split(1, 2);
    let tasks = [(1, Command::Repair(Scope::default())), (1, Command::Repair(Scope::default()))];
    let answers = fixture.admins(&tasks);
    assert_eq!(answers[0], Ok(Done::Begun));
    assert!(
        matches!(&answers[1], Err(Failure::Conflict { reason }) if reason.starts_with("a repair is already running")),
        "{answers:?}"
    );
    // The silent peer is marked down and skipped.
    fixture.run_for(10_000);
    let finished = task(&mut fixture, 1, TaskKind::Repair);
    assert_eq!((finished.total, finished.done), (32, 16));
    assert!(finished.stalled.unwrap().starts_with("node-2 is unreachable"));
    fixture.heal();
    fixture.run_for(3_000);
    assert_eq!(repair(&mut fixture, 1).done, 32);
}

/// The rest of the partition is fetched even if the peer cannot read one record.
#[test]
fn a_corrupt_record_does_not_block_its_partition() {
    let mut fixture = quiet(2);
    for number in 0..200 {
        fixture.insert_record(2, &format!("key-{number}"), &record_of(number));
    }
    let row = fixture.row("key-7");
    fixture.store_mut(2).damaged.insert(row.clone());
    let task = repair(&mut fixture, 1);
    assert_eq!((task.done, task.records), (16, 199));
    assert!(!fixture.store(1).objects.contains_key(&row));
}
