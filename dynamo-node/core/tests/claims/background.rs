//! Foreground before background (Dynamo §6.5): each job goes in small steps beside requests, and ends.

use std::collections::BTreeSet;

use crate::fixture::{Fixture, How};
use dynamo_core::config::Config;
use dynamo_core::lull;
use dynamo_core::message::{Body, Compare, Envelope, Reap, Transfer};
use dynamo_core::time::Timestamp;
use shared::id::{NodeId, RequestId};
use shared::quorum::Quorum;
use shared::wire::admin::{Admin, BucketExpects, Done};
use shared::wire::client::Get;
use shared::wire::conflict::ConflictsAsked;
use shared::wire::look::Look;
use shared::wire::operation::OperationState;
use shared::wire::plan::Change;
use shared::wire::repair::Scope;
use shared::wire::rpc::{Request, Verb};

const KEYS: usize = 600;

/// Three nodes with few partitions, so that each has many keys.
fn cluster(partitions: u32) -> Fixture {
    Fixture::cut_into(partitions, 3, Quorum::majority(3).unwrap(), Config::default())
}

fn fill(fixture: &mut Fixture) {
    (0..KEYS).for_each(|key| _ = fixture.put(1, &format!("key-{key}"), "value"));
}

/// Lets time pass with so many gets a second at each of the first two nodes.
fn pass(fixture: &mut Fixture, ms: u64, gets_a_second: u64) {
    for _ in 0..ms / 100 {
        (0..2 * gets_a_second / 10).for_each(|number| _ = fixture.get(1 + number % 2, "other"));
        fixture.pass(100);
    }
}

/// How many records a page of a comparison has.
fn records(body: &Body) -> Option<usize> {
    if let Body::Compare(Compare::Records { records, .. }) = body { Some(records.len()) } else { None }
}

/// Starts the third node, and waits until it has every key.
fn bring_back(fixture: &mut Fixture, gets_a_second: u64) {
    fixture.heard.clear();
    fixture.start(3);
    for _ in 0..600 {
        if fixture.objects(3) == KEYS {
            return;
        }
        pass(fixture, 100, gets_a_second);
    }
    panic!("it has {} keys", fixture.objects(3));
}

#[test]
fn hints_go_home_in_short_pages_beside_requests() {
    let first_page = |gets_a_second| {
        let mut fixture = cluster(8);
        fixture.stop(3);
        fixture.pass(6_000);
        fill(&mut fixture);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        bring_back(&mut fixture, gets_a_second);
        // A page is sent at once, and the next when all of it is confirmed.
        let between = |node| [NodeId(1), NodeId(3)].contains(&node);
        let said = fixture.heard.iter().filter(|said| between(said.from) && between(said.to));
        let until_confirmed = said.take_while(|said| !matches!(said.body, Body::Stored { .. }));
        until_confirmed.filter(|said| matches!(said.body, Body::Replicate(_))).count()
    };
    assert_eq!(first_page(0), Config::default().handoff_window);
    assert_eq!(first_page(100), 8);
}

/// Reading takes no time here, so only what the records cost elsewhere can hold a job back.
#[test]
fn records_go_home_no_faster_than_the_share_allows() {
    for is_wiped in [false, true] {
        let mut fixture = cluster(8);
        fixture.stop(3);
        fixture.pass(6_000);
        fill(&mut fixture);
        if is_wiped {
            fixture.wipe(3);
        }
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, 100);
        fixture.start(3);
        while fixture.objects(3) == 0 {
            pass(&mut fixture, 100, 100);
        }
        pass(&mut fixture, 300, 100);
        assert!(fixture.objects(3) < KEYS / 2, "{}", fixture.objects(3));
    }
}

#[test]
fn a_node_catches_up_at_once_while_another_is_away() {
    let mut fixture = cluster(8);
    _ = fixture.put(1, "other", "value");
    fixture.stop(3);
    fixture.pass(6_000);
    fill(&mut fixture);
    pass(&mut fixture, 40_000, 0);
    fixture.stop(2);
    fixture.pass(6_000);
    (0..300).for_each(|_| _ = fixture.get_with(1, "other", &How { r: Some(1), ..How::default() }));
    fixture.start(3);
    fixture.pass(1_000);
    assert_eq!(fixture.objects(3), KEYS + 1);
}

#[test]
fn a_read_that_fails_for_want_of_a_comparison_hurries_it() {
    let longest_page = |r| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        fixture.stop(3);
        fixture.wipe(3);
        pass(&mut fixture, 2_000, 100);
        fixture.start(3);
        pass(&mut fixture, 500, 100);
        let got = fixture.get_with(1, "other", &How { r: Some(r), ..How::default() });
        assert_eq!(got.is_err(), r == 3);
        fixture.heard.clear();
        fixture.pass(500);
        let of_first = fixture.heard.iter().filter(|said| said.from == NodeId(1));
        of_first.filter_map(|said| records(&said.body)).max().unwrap()
    };
    assert_eq!(longest_page(2), 8);
    assert!(longest_page(3) > 32);
}

#[test]
fn an_old_copy_that_cannot_be_verified_holds_the_others_back_only_for_a_while() {
    let mut fixture = cluster(8);
    fixture.arrive(4);
    fixture.is_lost = |body| matches!(body, Body::Transfer(Transfer::Verified { .. }));
    pass(&mut fixture, 3_000, 100);
    fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
    let begun = |fixture: &Fixture| {
        let of_first = fixture.heard.iter().filter(|said| said.from == NodeId(1));
        let asked = of_first.filter_map(|said| match said.body {
            Body::Transfer(Transfer::Verify { partition, .. }) => Some(partition),
            _ => None,
        });
        asked.collect::<BTreeSet<_>>().len()
    };
    pass(&mut fixture, 10_000, 100);
    assert_eq!(begun(&fixture), 1);
    pass(&mut fixture, 15_000, 100);
    assert_eq!(begun(&fixture), 2);
}

#[test]
fn an_empty_node_is_refilled_in_short_pages_beside_requests() {
    let first_page = |gets_a_second| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        fixture.stop(3);
        fixture.wipe(3);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        bring_back(&mut fixture, gets_a_second);
        fixture.heard.iter().find_map(|said| records(&said.body)).unwrap()
    };
    assert!(first_page(0) > 32 && first_page(100) <= 32);
}

#[test]
fn an_empty_node_gets_each_record_from_one_owner_and_not_from_both() {
    let mut fixture = cluster(1_024);
    fill(&mut fixture);
    fixture.stop(3);
    fixture.wipe(3);
    bring_back(&mut fixture, 0);
    let sent: usize = fixture.heard.iter().filter_map(|said| records(&said.body)).sum();
    assert!(sent < KEYS + KEYS / 4, "{sent}");
}

/// The third node has missed every key, and the others keep hints for it.
fn with_hints() -> Fixture {
    let mut fixture = cluster(64);
    fixture.stop(3);
    fixture.pass(6_000);
    fill(&mut fixture);
    pass(&mut fixture, 2_000, 100);
    fixture
}

fn has_caught_up(fixture: &mut Fixture) -> bool {
    fixture.get_with(3, "never-written", &How { r: Some(3), ..How::default() }).is_ok()
}

#[test]
fn what_hints_bring_home_is_not_compared_as_well() {
    let mut fixture = with_hints();
    bring_back(&mut fixture, 100);
    pass(&mut fixture, 1_000, 100);
    assert!(has_caught_up(&mut fixture));
    assert_eq!(fixture.heard_of(|body| matches!(body, Body::Compare(Compare::List { .. }))), 0);
}

#[test]
fn hints_that_do_not_get_home_hold_comparisons_back_only_for_a_while() {
    let mut fixture = with_hints();
    fixture.is_lost = |body| matches!(body, Body::Replicate(_));
    bring_back(&mut fixture, 100);
    assert_eq!(fixture.hints(1, 3), KEYS);
}

/// Requests take no time here, so the share grows as far as it can.
#[test]
fn steps_of_a_change_stay_apart_whatever_the_share_unless_a_member_is_away() {
    let steps_in_ten_seconds = |is_away| {
        let mut fixture = cluster(1_024);
        fixture.arrive(4);
        pass(&mut fixture, 10_000, 100);
        fixture.admin(1, Admin::Limit { bytes_per_second: None, partitions_at_once: Some(8) }).unwrap();
        fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
        if is_away {
            fixture.stop(3);
        }
        pass(&mut fixture, 30_000, 100);
        let version = |fixture: &Fixture| fixture.declared(1).unwrap().state.version;
        let before = version(&fixture);
        pass(&mut fixture, 10_000, 100);
        version(&fixture) - before
    };
    let (whole, away) = (steps_in_ten_seconds(false), steps_in_ten_seconds(true));
    assert!((1..=2).contains(&whole) && away > 5, "{whole} with all members, {away} without one");
}

#[test]
fn a_join_takes_fewer_versions_of_the_state_beside_requests() {
    let versions = |gets_a_second| {
        let mut fixture = cluster(512);
        fixture.arrive(4);
        pass(&mut fixture, 3_000, gets_a_second);
        let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
        let operation = fixture.change(1, &[join]);
        let version = |fixture: &Fixture| fixture.declared(1).unwrap().state.version;
        let before = version(&fixture);
        pass(&mut fixture, 2_000, gets_a_second);
        let within_two_seconds = version(&fixture) - before;
        assert_eq!(fixture.wait(1, operation), OperationState::Done);
        within_two_seconds
    };
    let (alone, beside) = (versions(0), versions(100));
    assert!(2 * beside <= alone, "{beside} beside requests, {alone} alone");
}

#[test]
fn old_copies_go_little_by_little_beside_requests() {
    let mut fixture = cluster(8);
    fill(&mut fixture);
    fixture.arrive(4);
    pass(&mut fixture, 3_000, 100);
    let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    let gone = |fixture: &Fixture| (1..=3).map(|node| KEYS - fixture.objects(node)).max().unwrap();
    for _ in 0..1_200 {
        if gone(&fixture) > 0 {
            break;
        }
        (0..15).for_each(|number| _ = fixture.get(1 + number % 3, "other"));
        fixture.pass(50);
    }
    let half_a_partition = KEYS / 16;
    assert!((1..half_a_partition).contains(&gone(&fixture)), "{} at once", gone(&fixture));
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!((1..=4).map(|node| fixture.objects(node)).sum::<usize>(), 3 * KEYS);
}

#[test]
fn verification_and_sweeps_go_in_short_pages_beside_requests() {
    let first_page = |gets_a_second, begin: fn(&mut Fixture)| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        fixture.arrive(4);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        begin(&mut fixture);
        for _ in 0..600 {
            if let Some(&rows) = fixture.pages(1).first().or(fixture.pages(2).first()) {
                return rows;
            }
            pass(&mut fixture, 100, gets_a_second);
        }
        panic!("no page was read");
    };
    let verify: fn(&mut Fixture) = |fixture| _ = fixture.admin(1, Admin::Verify(Scope::default())).unwrap();
    let join: fn(&mut Fixture) = |fixture| {
        fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
    };
    for begin in [verify, join] {
        let (alone, beside) = (first_page(0, begin), first_page(100, begin));
        assert!(2 * beside <= alone, "{beside} rows beside requests, {alone} alone");
    }
}

/// Waits beside requests until no node has any key. Says how many rows the first node was to look at within 100 ms, at most.
fn most_looked_at_until_empty(fixture: &mut Fixture) -> usize {
    fixture.take_looked_at(1);
    let mut most = 0;
    for _ in 0..600 {
        if (1..=3).all(|node| fixture.objects(node) == 0) {
            return most;
        }
        pass(fixture, 100, 100);
        most = most.max(fixture.take_looked_at(1));
    }
    panic!("{} keys are left", fixture.objects(1));
}

#[test]
fn deleted_keys_are_found_in_short_pages_beside_requests_and_a_partition_is_reaped_at_once() {
    let config = Config { reap_interval_ms: 5_000, reap_after_ms: 8_000, ..Config::default() };
    let mut fixture = Fixture::cut_into(8, 3, Quorum::majority(3).unwrap(), config);
    fill(&mut fixture);
    (0..KEYS).for_each(|key| _ = fixture.delete(1, &format!("key-{key}")));
    pass(&mut fixture, 2_000, 100);
    let most = most_looked_at_until_empty(&mut fixture);
    assert!((1..=128).contains(&most), "{most}");
    let goes = |said: &&Envelope| matches!(said.body, Body::Reap(Reap::Go { .. }));
    assert_eq!(fixture.heard.iter().filter(goes).count(), 8 * 2, "one for each partition and other owner");
}

/// Beside requests, for so long. Says how many messages of a kind were sent in lulls, and how many at other times.
fn sent_in_lulls_and_outside(fixture: &mut Fixture, ms: u64, kind: fn(&Body) -> bool) -> (usize, usize) {
    let (mut in_lulls, mut outside) = (0, 0);
    for _ in 0..ms / 50 {
        fixture.heard.clear();
        (1..=3).cycle().take(15).for_each(|node| _ = fixture.get(node, "other"));
        fixture.pass(50);
        let is_lull = lull::left_ms(Timestamp(fixture.now_ms), 1).is_some();
        *(if is_lull { &mut in_lulls } else { &mut outside }) += fixture.heard_of(kind);
    }
    (in_lulls, outside)
}

#[test]
fn reapings_rest_in_lulls_and_keep_to_the_share() {
    let goes_in_ten_seconds = |background_percent_min| {
        let config = Config { reap_interval_ms: 5_000, reap_after_ms: 20_000, ..Config::default() };
        let config = Config { background_percent_min, ..config };
        let mut fixture = Fixture::cut_into(1_024, 3, Quorum::majority(3).unwrap(), config);
        fill(&mut fixture);
        (0..KEYS).for_each(|key| _ = fixture.delete(1, &format!("key-{key}")));
        let is_go = |body: &Body| matches!(body, Body::Reap(Reap::Go { .. }));
        let has_begun = (0..100).any(|_| sent_in_lulls_and_outside(&mut fixture, 1_000, is_go) != (0, 0));
        assert!(has_begun);
        sent_in_lulls_and_outside(&mut fixture, 10_000, is_go)
    };
    let ((in_lulls, little), (_, much)) = (goes_in_ten_seconds(1), goes_in_ten_seconds(50));
    assert!(in_lulls == 0 && little > 0 && 3 * little < 2 * much, "{in_lulls}, {little}, {much}");
}

#[test]
fn a_change_of_the_ring_takes_no_step_in_a_lull() {
    let config = Config { background_percent_min: 50, ..Config::default() };
    let mut fixture = Fixture::cut_into(1_024, 3, Quorum::majority(3).unwrap(), config);
    fixture.arrive(4);
    pass(&mut fixture, 3_000, 100);
    fixture.admin(1, Admin::Limit { bytes_per_second: None, partitions_at_once: Some(8) }).unwrap();
    fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
    let version = |fixture: &Fixture| fixture.declared(1).unwrap().state.version;
    let first = version(&fixture);
    for _ in 0..400 {
        let before = version(&fixture);
        sent_in_lulls_and_outside(&mut fixture, 50, |_| false);
        assert!(version(&fixture) == before || lull::left_ms(Timestamp(fixture.now_ms), 1).is_none());
    }
    assert!(version(&fixture) > first + 20, "{}", version(&fixture) - first);
}

#[test]
fn a_deleted_bucket_goes_in_short_pages_beside_requests() {
    let mut fixture = cluster(8);
    let patch = Box::default();
    let made = fixture
        .admin(1, Admin::SetBucket { name: "carts".parse().unwrap(), expects: BucketExpects::Either, patch });
    let Ok(Done::BucketSet { id: bucket, .. }) = made else { panic!("{made:?}") };
    fixture.pass(500);
    fixture.used = Some(bucket);
    fill(&mut fixture);
    fixture.used = None;
    pass(&mut fixture, 2_000, 100);
    fixture.admin(1, Admin::DeleteBucket { bucket }).unwrap();
    let most = most_looked_at_until_empty(&mut fixture);
    assert!((1..Config::default().sweep_rows).contains(&most), "{most}");
}

#[test]
fn a_short_page_of_conflicts_costs_a_short_look() {
    let mut fixture = cluster(8);
    fixture.take_looked_at(1);
    fixture.look(1, Look::Conflicts(ConflictsAsked { limit: 10, ..ConflictsAsked::all() })).unwrap();
    assert_eq!(fixture.take_looked_at(1), 20);
}

#[test]
fn idle_watchers_do_not_slow_hinted_handoff_down() {
    let delivered = |is_poll| {
        let mut fixture = cluster(8);
        fixture.stop(3);
        fixture.pass(6_000);
        fill(&mut fixture);
        fixture.pass(40_000);
        let get =
            Get { bucket: fixture.bucket(), key: fixture.row("other").key().clone(), r: None, strict: None };
        let mut request = Request::new(RequestId(0), 0, 4_000, Verb::Get(get));
        request.options.is_poll = is_poll;
        for tenth in 0..28 {
            if tenth == 20 {
                fixture.start(3);
            }
            (0..20).for_each(|number| _ = fixture.send(1 + number % 2, request.clone()).unwrap());
            fixture.pass(100);
        }
        fixture.objects(3)
    };
    assert_eq!(delivered(true), KEYS);
    assert!(delivered(false) < KEYS);
}
