//! Bugs in the coordination of requests.

use dynamo_core::config::Config;
use dynamo_core::gateway::{Command, Condition, Expiry};
use dynamo_core::interface::effect::Service;
use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::clock::EPOCH_MS;
use dynamo_sim::mutant::Mutant;
use dynamo_sim::scenario::{NodeHandle, RequestOptions, values};
use dynamo_sim::setup::{LWW, SIBLINGS, Setup};
use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control;
use dynamo_types::wire::rpc::{Answer, Stamping, Verb};
use dynamo_types::wire::scan::Scan;
use dynamo_types::wire::update::{Convergent, Operation, Update};

use super::{KEY, is_replication, owners, release_all, sound_and_flawed};

/// With R+W<=N every owner coordinates its own puts, as it does across sites.
fn unordered() -> Setup {
    Setup { quorum: Quorum::new(3, 1, 2).unwrap(), ..Setup::of(3) }
}

/// A reader's context covers a first round that lost in its merge. Its EXPIRE must not mark that write as replaced.
#[test]
fn a_write_that_no_reader_was_shown_gets_its_second_round() {
    let script = |mutant| {
        let mut t = Cluster::with_mutant(unordered(), mutant);
        t.bucket = LWW;
        let [stale, current, _] = owners(&t);
        let now_us = (EPOCH_MS + t.now_ms()) * 1_000;
        let set = |t: &mut Cluster, node, value, id, stamping| {
            let options = RequestOptions { id: Some(RequestId(id)), stamping, ..RequestOptions::default() };
            let call = t.node(node).begin_write(KEY, Some(value), options);
            t.answer(call).unwrap()
        };
        t.hold(move |_, to, body| to == stale && is_replication(body));
        set(&mut t, current, "old", 1, Stamping::At(now_us + 500_000));
        let Answer::Outranked(rank) = set(&mut t, stale, "new", 2, Stamping::At(now_us)) else {
            panic!("the first round is not outranked")
        };

        let got =
            t.node(current).read(KEY, &RequestOptions { r: Some(3), ..RequestOptions::default() }).unwrap();
        assert_eq!(values(&got), ["old"]);
        let expire = Command::Expire(Expiry::Never, Condition::Always);
        let expire = expire.decide(Some(&got), ConflictPolicy::Lww, now_us).unwrap().unwrap();
        let options = RequestOptions {
            context: expire.context,
            stamping: expire.stamping,
            ..RequestOptions::default()
        };
        t.node(stale).write(KEY, Some("old"), options).unwrap();

        assert!(matches!(set(&mut t, stale, "new", 2, Stamping::Above(rank)), Answer::Written(_)));
        release_all(&mut t);
        t.settle();
        t.node(current).get(KEY)
    };
    assert_eq!(script(None), ["new"]);
    assert_eq!(script(Some(Mutant::SupersedesUnshown)), ["old"]);
}

/// The first round arrives between the read and the write of an update, which so misses the put that outranks both.
#[test]
fn an_update_does_not_cancel_the_second_round_of_a_write_that_it_did_not_read() {
    let t = &mut Cluster::with_setup(unordered());
    t.bucket = LWW;
    let [stale, current, _] = owners(t);
    let now_us = (EPOCH_MS + t.now_ms()) * 1_000;
    let set = |t: &mut Cluster, node, value, id, stamping| {
        let options = RequestOptions { id: Some(RequestId(id)), stamping, ..RequestOptions::default() };
        let call = t.node(node).begin_write(KEY, Some(value), options);
        t.answer(call).unwrap()
    };
    t.hold(move |_, to, body| {
        to == stale && (is_replication(body) || matches!(body, Body::ReadReply { .. }))
    });
    let mut delete = Update::new(LWW, t.row(KEY).key().clone(), vec![Operation::Delete]);
    let mut quorums = Convergent::default();
    quorums.r = Some(2);
    delete.convergent = Some(quorums);
    delete.allows_resets = true;
    let delete = t.node(stale).begin(None, Stamping::default(), Verb::Update(delete));
    t.advance(10);
    set(t, current, "old", 1, Stamping::At(now_us + 500_000));
    let Answer::Outranked(rank) = set(t, stale, "new", 2, Stamping::At(now_us)) else {
        panic!("the first round is not outranked")
    };
    t.hold(move |_, to, body| to == stale && is_replication(body));
    t.updated(delete).unwrap();

    assert!(matches!(set(t, stale, "new", 2, Stamping::Above(rank)), Answer::Written(_)));
    release_all(t);
    t.settle();
    assert_eq!(t.node(current).get(KEY), ["new"]);
}

/// The coordinator's copy is corrupted and repaired before the put has reached another owner.
#[test]
fn a_put_does_not_count_a_copy_that_was_repaired_without_it() {
    let is_acknowledged_with_one_copy = |t: &mut Cluster| {
        let [coordinator, second, _] = owners(t);
        t.node(coordinator).put(KEY, "milk");
        t.settle();
        t.hold(|_, _, body| is_replication(body));
        let put = t.node(coordinator).begin_write(KEY, Some("eggs"), RequestOptions::default());
        t.advance(20);
        t.node(coordinator).corrupt(KEY);
        t.node(coordinator).get(KEY);
        t.advance(20);
        assert_eq!(t.node(coordinator).holds(KEY), ["milk"]);
        t.hold(move |_, to, body| {
            is_replication(body) && (to != second || matches!(body, Body::AntiEntropy(_)))
        });
        t.answer(put).is_ok()
    };
    let results =
        sound_and_flawed(Setup::of(3), |flaws| flaws.counts_lost_copy = true, is_acknowledged_with_one_copy);
    assert_eq!(results, [false, true]);
}

#[test]
fn a_drained_owner_coordinates_when_the_others_are_full() {
    let is_writable = |t: &mut Cluster, bucket| {
        t.bucket = bucket;
        let [first, second, full] = owners(t);
        for node in [first, second] {
            t.admin(node, control::Command::Drain { drain: true }).unwrap();
        }
        t.advance(1_000);
        t.world.machine_mut(full - 1).disk.is_full = true;
        t.node(first).write(KEY, Some("milk"), RequestOptions::default()).is_ok()
    };
    let results = sound_and_flawed(
        Setup::of(3),
        |flaws| flaws.drained_never_coordinates = true,
        |t| is_writable(t, SIBLINGS),
    );
    assert_eq!(results, [true, false]);
    assert!(is_writable(&mut Cluster::of(3), LWW));
}

/// Responses travel on other streams than the announcement of a drain, which can overtake them.
#[test]
fn a_late_response_does_not_make_a_draining_owner_the_coordinator_again() {
    let mut t = Cluster::of(4);
    t.bucket = LWW;
    let [first, ..] = owners(&t);
    let gateway = t.others(KEY)[0];
    let is_response = |body: &Body| matches!(body, Body::Forwarded { .. });
    t.hold(move |from, _, body| from == first && is_response(body));
    t.node(gateway).begin_write(KEY, Some("milk"), RequestOptions::default());
    assert!(t.until(|t| t.held(first, gateway).next().is_some()));
    t.admin(first, control::Command::Drain { drain: true }).unwrap();
    t.advance(10);

    t.hold(move |from, to, body| [from, to].contains(&first) && !is_response(body));
    t.advance(5);
    t.node(gateway).begin_write(KEY, Some("tea"), RequestOptions::default());
    t.advance(5);
    assert!(!t.held(gateway, first).any(|body| matches!(body, Body::Forward { .. })));
}

#[test]
fn a_corrupt_tombstone_is_not_listed() {
    let is_listed = |t: &mut Cluster| {
        t.node(1).write(KEY, None, RequestOptions { w: Some(3), ..RequestOptions::default() }).unwrap();
        t.split(&[1]);
        t.advance(3_000);
        t.node(1).corrupt(KEY);
        let mut scan = Scan::new(t.bucket);
        scan.r = Some(1);
        matches!(t.node(1).request(None, Verb::Scan(scan)), Ok(Answer::Scanned(page)) if !page.keys.is_empty())
    };
    assert_eq!(
        sound_and_flawed(Setup::of(3), |flaws| flaws.lists_corrupt_rows = true, is_listed),
        [false, true]
    );
}

#[test]
fn a_key_that_one_owner_has_not_seen_deleted_is_not_listed() {
    // One of the three is first in the preference list.
    let is_listed = |t: &mut Cluster| {
        (1..=3).any(|stale| {
            let all = || RequestOptions { w: Some(3), ..RequestOptions::default() };
            t.node(stale).write(KEY, Some("milk"), all()).unwrap();
            let context = t.node(stale).read(KEY, &RequestOptions::default()).unwrap().context;
            t.split(&[stale]);
            t.node(stale % 3 + 1).write(KEY, None, RequestOptions { context: Some(context), ..RequestOptions::default() }).unwrap();
            t.hold(|_, _, body| is_replication(body));
            t.heal();
            let scan = Verb::Scan(Scan::new(t.bucket));
            let is_listed = matches!(t.node(stale).request(None, scan), Ok(Answer::Scanned(page)) if !page.keys.is_empty());
            release_all(t);
            t.advance(10_000);
            is_listed
        })
    };
    assert_eq!(
        sound_and_flawed(Setup::of(3), |flaws| flaws.trusts_one_summary = true, is_listed),
        [false, true]
    );
}

/// What a coordinator sends to a disconnected owner is dropped. Writes of other keys can wait for such a request.
#[test]
fn a_request_goes_on_as_soon_as_its_coordinator_has_reconnected() {
    let requests: [fn(&mut NodeHandle<'_>); 4] = [
        |node| _ = node.get(KEY),
        |node| _ = node.put(KEY, "milk"),
        |node| node.converge(KEY, 2, [Operation::Increment(1)]),
        |node| _ = node.update(KEY, Operation::Increment(1)).unwrap(),
    ];
    for (number, request) in requests.into_iter().enumerate() {
        let meets_objective = |t: &mut Cluster| {
            t.bucket = LWW;
            let [first, ..] = owners(t);
            // A takeover would wait for the connections by itself.
            t.node(first).put(KEY, "1");
            let began_ms = t.now_ms();
            t.node(first).reset_connections();
            request(&mut t.node(first));
            t.now_ms() - began_ms < 300
        };
        let setup = Setup { config: Config::default(), ..Setup::of(3) };
        let results = sound_and_flawed(setup, |flaws| flaws.ignores_reconnections = true, meets_objective);
        assert_eq!(results, [true, false], "request {number}");
    }
}

/// A put replicates all siblings. Copies for fallbacks would slow the owners down further, until puts time out.
#[test]
fn a_put_beside_large_siblings_allows_its_owners_the_time_to_store_them() {
    let hints_after = |sibling_bytes: usize, delay_ms| {
        let t = &mut Cluster::with_setup(Setup { config: Config::default(), ..Setup::of(5) });
        let [first, ..] = owners(t);
        (0..4).for_each(|_| _ = t.node(first).put(KEY, &"x".repeat(sibling_bytes)));
        t.advance(1_000);
        let owners = owners(t);
        t.hold(move |_, to, body| owners.contains(&to) && is_replication(body));
        let call = t.node(first).begin_write(KEY, Some("milk"), RequestOptions::default());
        t.advance(delay_ms);
        let hints: usize = t.others(KEY).into_iter().map(|node| t.node(node).hints()).sum();
        release_all(t);
        t.answer(call).unwrap();
        hints
    };
    assert_eq!(hints_after(4, 600), 2);
    assert_eq!(hints_after(1_000_000, 600), 0);
    // Fallbacks still take over from owners that do not respond.
    assert_eq!(hints_after(1_000_000, 1_500), 2);
}

/// A node that has just started hears from a fallback first. The other owners are healthy, and a read may ask only them.
#[test]
fn a_fallback_does_not_overtake_owners_that_have_yet_to_connect() {
    let t = &mut Cluster::of(5);
    let [first, second, third] = owners(t);
    t.node(first).stop();
    t.advance(100);
    t.hold(move |from, to, _| {
        [from, to].contains(&first) && [from, to].iter().any(|node| [second, third].contains(node))
    });
    t.node(first).start();
    assert!(t.until(|t| t.world.machine(first - 1).node.as_ref().unwrap().service() == Service::Serving));
    t.advance(100);
    let put = t.node(first).begin_write(KEY, Some("milk"), RequestOptions::default());
    t.advance(100);
    assert!(!t.is_answered(put));
    release_all(t);
    t.answer(put).unwrap();
    assert!([second, third].into_iter().any(|owner| t.node(owner).holds(KEY) == ["milk"]));
}

/// Each purge outdates the records on a slow link, and their sender queues them again.
#[test]
fn purges_slow_down_while_they_outdate_a_put() {
    let mut setup = Setup { partitions: 8, ..Setup::of(3).with_purging() };
    // Hints would stop the purges.
    setup.config.hint_after_ms = 5_000;
    let t = &mut Cluster::with_setup(setup);
    let partition_of = |t: &Cluster, key: &str| t.world.current_state().partitions.of(t.row(key).token());
    let keys =
        (0..).map(|key| format!("key-{key}")).filter(|key| partition_of(t, key) == partition_of(t, KEY));
    let mut keys: Vec<String> = keys.take(60).collect();
    let [_, _, sender] = owners(t);
    let mut delete_for = |t: &mut Cluster, ms: u64| {
        for _ in 0..ms / 200 {
            t.node(sender).write(&keys.pop().unwrap(), None, RequestOptions::default()).unwrap();
            t.advance(200);
        }
    };
    delete_for(t, 2_400);
    let row = t.row(KEY);
    let delay = move |t: &mut Cluster| {
        let row = row.clone();
        t.hold(move |_, _, body| match body {
            Body::Replicate(replicate) => replicate.row == row,
            Body::ReplicateEncoded(replicate) => replicate.row == row,
            _ => false,
        });
    };
    delay(t);
    let put = t.node(sender).begin_write(KEY, Some("milk"), RequestOptions::default());
    while !t.is_answered(put) {
        delete_for(t, 400);
        release_all(t);
        delay(t);
    }
    t.answer(put).unwrap();
}
