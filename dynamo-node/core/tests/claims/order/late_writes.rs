//! A delayed write never undoes a later one (rule P22).

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::{Contents, Expiry, Operation, SetCondition, TtlCondition, Version};

use crate::consensus::with_bucket;
use crate::fixture::{Fixture, RequestOptions};
use crate::types::{KEY, cluster, contents, read, split, update};

const TIMEOUT_MS: u32 = 5_000;

#[derive(Debug, Clone)]
enum Write {
    Put(Option<&'static str>),
    PutToOneReplica(&'static str),
    Update(Operation),
    /// An update whose reply needs a majority, as the Redis gateway sends INCR and DEL.
    Exact(Operation),
    /// An increment that also sets this TTL, as rate limiters do.
    Limit(u64),
}

const DEL: Write = Write::Update(Operation::Delete);
const INCR: Write = Write::Update(Operation::Increment(1));

fn set(value: &'static str) -> Write {
    Write::Put(Some(value))
}

fn swap(value: &'static str) -> Operation {
    let expiry = Some(Expiry::Never);
    Operation::Set { value: value.into(), expiry, condition: SetCondition::Always, returns_old: true }
}

fn hset(field: &'static str, value: &'static str) -> Write {
    Write::Update(Operation::SetFields(vec![(field.into(), value.into())]))
}

fn hincrby(field: &'static str) -> Write {
    Write::Update(Operation::IncrementField(field.into(), 1))
}

fn sadd(member: &'static str) -> Write {
    Write::Update(Operation::AddMembers(vec![member.into()]))
}

fn srem(member: &'static str) -> Write {
    Write::Update(Operation::RemoveMembers(vec![member.into()]))
}

/// A command that a gateway has received, and the time of that.
struct Received(Retries, u64);

fn receive(fixture: &mut Fixture, write: &Write) -> Received {
    fixture.run_for(50);
    let verb = match write {
        Write::Put(value) => Verb::Put(fixture.put_of(KEY, *value, &RequestOptions::default())),
        Write::PutToOneReplica(value) => {
            let options = RequestOptions { w: Some(1), ..RequestOptions::default() };
            Verb::Put(fixture.put_of(KEY, Some(value), &options))
        }
        Write::Update(operation) | Write::Exact(operation) => {
            let mut update = update(fixture, vec![operation.clone()]);
            update.allows_resets = true;
            let is_exact = matches!(write, Write::Exact(_));
            update.convergent.iter_mut().for_each(|quorums| quorums.needs_majority = is_exact);
            Verb::Update(update)
        }
        Write::Limit(ttl_ms) => {
            let expire = Operation::Expire(Expiry::After(*ttl_ms), TtlCondition::Always);
            Verb::Update(update(fixture, vec![Operation::Increment(1), expire]))
        }
    };
    let mut request = Request::new(RequestId(fixture.now_ms.into()), fixture.now_ms, TIMEOUT_MS, verb);
    request.options.stamping = Stamping::At(fixture.now_ms * 1_000);
    Received(Retries::new(request), fixture.now_ms)
}

fn complete(
    fixture: &mut Fixture,
    node: u64,
    Received(mut retries, since_ms): Received,
) -> Result<Answer, Failure> {
    loop {
        let left_ms = u64::from(TIMEOUT_MS).saturating_sub(fixture.now_ms - since_ms);
        let result = fixture.send(node, retries.request(left_ms));
        match retries.next(result, left_ms) {
            Next::Done(result) => return result,
            Next::Again(pause_ms) => fixture.run_for(pause_ms),
        }
    }
}

fn write(fixture: &mut Fixture, node: u64, write: &Write) {
    let received = receive(fixture, write);
    complete(fixture, node, received).unwrap();
}

/// Delays a command past later ones. Returns its result, and what the key held before and after it.
fn overtake(
    is_linearizable: bool,
    changes_coordinator: bool,
    delayed: &Write,
    later: &[Write],
) -> (Result<Answer, Failure>, Contents, Contents) {
    overtake_in(with_bucket(ConflictPolicy::Lww, is_linearizable), changes_coordinator, delayed, later)
}

fn overtake_in(
    mut fixture: Fixture,
    changes_coordinator: bool,
    delayed: &Write,
    later: &[Write],
) -> (Result<Answer, Failure>, Contents, Contents) {
    let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
    write(&mut fixture, a, &DEL);
    let received = receive(&mut fixture, delayed);
    fixture.admin(a, Command::Drain { drain: changes_coordinator }).unwrap();
    fixture.run_for(500);
    later.iter().for_each(|later| write(&mut fixture, b, later));
    fixture.admin(a, Command::Drain { drain: false }).unwrap();
    let before = contents(&mut fixture, b);
    let result = complete(&mut fixture, a, received);
    (result, before, contents(&mut fixture, b))
}

/// Stalls a consensus round of the first owner, while the second owner deletes the key. Returns that round's result.
fn stall_past_a_delete(fixture: &mut Fixture, operation: Operation) -> Result<Answer, Failure> {
    let [a, b, c] = fixture.owners(KEY).try_into().unwrap();
    fixture.split(a, b);
    fixture.run_for(1_500);
    fixture.is_lost = |body| matches!(body, Body::AskVote(_));
    let delayed = Verb::Update(update(fixture, vec![operation]));
    let call = fixture.begin(TIMEOUT_MS, a, None, delayed);
    fixture.run_for(600);
    fixture.is_lost = |_| false;
    fixture.lose(a, c);
    write(fixture, b, &DEL);
    fixture.heal();
    fixture.await_reply(call)
}

#[test]
fn a_delayed_write_leaves_later_ones_alone() {
    let expire = |expiry| Write::Update(Operation::Expire(expiry, TtlCondition::Always));
    let cases = [
        (set("old"), vec![set("new")]),
        (set("old"), vec![set("old"), DEL]),
        (set("7"), vec![INCR]),
        (set("old"), vec![Write::Update(Operation::Append("new".into()))]),
        (Write::Put(None), vec![set("new")]),
        (DEL, vec![set("new")]),
        (DEL, vec![INCR]),
        (INCR, vec![INCR, DEL]),
        (INCR, vec![set("0")]),
        (INCR, vec![INCR, Write::Update(swap("10"))]),
        (hset("f", "old"), vec![hset("f", "new")]),
        (hincrby("f"), vec![hset("f", "10")]),
        (hincrby("f"), vec![hset("f", "10"), hincrby("f")]),
        (sadd("x"), vec![sadd("x"), srem("x"), sadd("y")]),
        (srem("x"), vec![sadd("x")]),
        (Write::Limit(60_000), vec![Write::Limit(3_600_000)]),
        (expire(Expiry::After(60_000)), vec![set("new"), expire(Expiry::Never)]),
    ];
    for (delayed, later) in &cases {
        for (is_linearizable, changes_coordinator) in
            [(false, false), (false, true), (true, false), (true, true)]
        {
            let (result, before, after) = overtake(is_linearizable, changes_coordinator, delayed, later);
            assert_eq!(
                after, before,
                "{delayed:?}, {later:?}, {is_linearizable}, {changes_coordinator}: {result:?}"
            );
        }
    }
}

#[test]
fn a_write_that_only_queued_succeeds() {
    let cases = [
        (DEL, vec![], false),
        (set("old"), vec![], true),
        (set("old"), vec![set("new")], false),
        (INCR, vec![INCR], true),
        (INCR, vec![Write::Limit(60_000)], true),
        (Write::Limit(60_000), vec![INCR], true),
        (sadd("x"), vec![sadd("y")], true),
        (hset("f", "old"), vec![hset("g", "new")], true),
        (hincrby("f"), vec![hincrby("f")], true),
    ];
    for (delayed, later, changes_key) in &cases {
        for is_linearizable in [false, true] {
            let (result, before, after) = overtake(is_linearizable, false, delayed, later);
            assert!(result.is_ok(), "{delayed:?}, {later:?}, {is_linearizable}: {result:?}");
            assert_eq!(after != before, *changes_key, "{delayed:?}, {later:?}, {is_linearizable}");
        }
    }
}

#[test]
fn a_delayed_put_with_a_low_quorum_is_acknowledged_only_if_a_later_put_replaced_it() {
    for (later, succeeds) in [(set("new"), true), (INCR, false), (sadd("x"), false)] {
        let (result, before, after) =
            overtake(false, false, &Write::PutToOneReplica("7"), std::slice::from_ref(&later));
        assert_eq!((result.is_ok(), after), (succeeds, before), "{later:?}: {result:?}");
    }
}

#[test]
fn a_delayed_put_is_not_lost_to_an_earlier_one_after_the_clocks_went_back() {
    let (mut fixture, [a, ..]) = cluster();
    write(&mut fixture, a, &set("old"));
    let received = receive(&mut fixture, &Write::PutToOneReplica("new"));
    fixture.skews_ms.extend((1..=4).map(|node| (node, -60_000)));
    fixture.run_for(3_000);
    let result = complete(&mut fixture, a, received);
    assert_eq!(fixture.get(a, KEY), [if result.is_ok() { "new" } else { "old" }], "{result:?}");
}

#[test]
fn a_slow_update_is_not_overtaken_by_a_write_from_a_time_of_fast_clocks() {
    for (is_linearizable, is_followed) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut fixture = with_bucket(ConflictPolicy::Lww, is_linearizable);
        let [a, _, _] = fixture.owners(KEY).try_into().unwrap();
        let received = is_followed.then(|| receive(&mut fixture, &Write::Update(swap("new"))));
        fixture.skews_ms.extend((1..=4).map(|node| (node, 3_600_000)));
        fixture.run_for(1_500);
        write(&mut fixture, a, &INCR);
        fixture.skews_ms.clear();
        fixture.run_for(1_500);

        let received = received.unwrap_or_else(|| receive(&mut fixture, &Write::Update(swap("new"))));
        fixture.run_for(500);
        let result = complete(&mut fixture, a, received);
        assert_eq!(result.is_ok(), !is_followed, "{is_linearizable}: {result:?}");
    }
}

#[test]
fn one_wrong_clock_does_not_let_a_delayed_put_undo_a_later_write() {
    for (owner, skew_ms) in [(0, 200), (0, 900), (0, 60_000), (1, -200), (1, -900), (1, -60_000)] {
        for later in [set("new"), DEL] {
            let mut fixture = with_bucket(ConflictPolicy::Lww, false);
            fixture.skews_ms.insert(fixture.owners(KEY)[owner], skew_ms);
            fixture.run_for(3_000);
            let (result, before, after) =
                overtake_in(fixture, true, &set("old"), std::slice::from_ref(&later));
            assert_eq!(after, before, "{skew_ms}, {later:?}: {result:?}");
        }
    }
}

/// Clusters that cannot correct the first owner's clock, because half of the nodes share its error.
fn with_wrong_clocks(is_linearizable: bool, sign: i64) -> [Fixture; 2] {
    [900, 60_000].map(|skew_ms| {
        let mut fixture = with_bucket(ConflictPolicy::Lww, is_linearizable);
        let owners = fixture.owners(KEY);
        let wrong = [owners[0], (1..=4).find(|node| !owners.contains(node)).unwrap()];
        fixture.skews_ms.extend(wrong.map(|node| (node, sign * skew_ms)));
        fixture.run_for(3_000);
        fixture
    })
}

#[test]
fn a_delayed_update_yields_to_a_later_write_although_its_clock_is_fast() {
    let exact_incr = Write::Exact(Operation::Increment(1));
    let cases = [
        (Write::Update(swap("old")), DEL),
        (Write::Update(swap("old")), set("new")),
        (exact_incr.clone(), DEL),
        (exact_incr, set("5")),
        (Write::Exact(Operation::Delete), set("new")),
        (srem("x"), sadd("x")),
    ];
    for (delayed, later) in &cases {
        for fixture in with_wrong_clocks(false, 1) {
            let (result, before, after) = overtake_in(fixture, true, delayed, std::slice::from_ref(later));
            assert_eq!(after, before, "{delayed:?}, {later:?}: {result:?}");
        }
    }
}

#[test]
fn a_stalled_proposer_with_a_fast_clock_does_not_undo_a_delete() {
    for mut fixture in with_wrong_clocks(true, 1) {
        let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
        write(&mut fixture, a, &set("first"));
        let result = stall_past_a_delete(&mut fixture, swap("old"));
        assert_eq!(contents(&mut fixture, b), Contents::Absent, "{result:?}");
    }
}

#[test]
fn an_update_that_only_queued_succeeds_whatever_the_clock() {
    for (is_linearizable, sign) in [(false, -1), (false, 1), (true, -1), (true, 1)] {
        for mut fixture in with_wrong_clocks(is_linearizable, sign) {
            let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
            write(&mut fixture, a, &Write::Update(swap("old")));
            let received = receive(&mut fixture, &Write::Update(swap("new")));
            fixture.run_for(600);

            let result = complete(&mut fixture, a, received);
            assert_eq!(fixture.get(b, KEY), ["new"], "{is_linearizable}, {sign}: {result:?}");
        }
    }
}

/// Leaves the key with a timestamp that is several seconds ahead of every clock.
fn write_with_fast_clocks(fixture: &mut Fixture, node: u64) {
    fixture.skews_ms.extend((1..=4).map(|node| (node, 8_000)));
    fixture.run_for(1_500);
    write(fixture, node, &INCR);
    fixture.skews_ms.clear();
    fixture.run_for(1_500);
}

fn lose_first_round(
    fixture: &mut Fixture,
    node: u64,
    Received(retries, since_ms): &mut Received,
    request: Request,
) {
    let result = fixture.send(node, request);
    assert!(matches!(result, Ok(Answer::Outranked(_))), "{result:?}");
    retries.next(result, u64::from(TIMEOUT_MS) - (fixture.now_ms - *since_ms));
}

#[test]
fn a_put_that_turns_late_between_its_rounds_yields_only_to_a_later_write() {
    for (later, expected) in [(None, "delayed"), (Some(set("later")), "later")] {
        let (mut fixture, [a, b, ..]) = cluster();
        write_with_fast_clocks(&mut fixture, a);
        let mut received = receive(&mut fixture, &set("delayed"));
        fixture.run_for(300);
        let first_round = received.0.request(4_700);
        lose_first_round(&mut fixture, a, &mut received, first_round);
        fixture.run_for(250);
        later.iter().for_each(|later| write(&mut fixture, b, later));

        let result = complete(&mut fixture, a, received);
        assert_eq!(fixture.get(b, KEY), [expected], "{result:?}");
        assert!(result.is_ok(), "{later:?}: {result:?}");
    }
}

#[test]
fn a_late_second_round_yields_to_a_write_that_took_no_turn() {
    let (mut fixture, [a, b, c, d]) = cluster();
    split(&mut fixture, &[a, b], &[c, d]);
    write_with_fast_clocks(&mut fixture, a);
    let mut received = receive(&mut fixture, &set("delayed"));
    fixture.run_for(300);
    let first_round = received.0.request(4_700);
    lose_first_round(&mut fixture, a, &mut received, first_round);
    fixture.run_for(200);

    fixture.skews_ms.extend([(c, 2_000), (d, 2_000)]);
    write(&mut fixture, c, &set("later"));
    let later = fixture.object(c, KEY).unwrap();
    fixture.insert_record(a, KEY, &later);

    let result = complete(&mut fixture, a, received);
    assert!(result.is_err(), "{result:?}");
    assert_ne!(fixture.get(a, KEY), ["delayed"]);
}

#[test]
fn a_put_whose_first_round_was_held_up_in_the_network_yields_to_a_later_write() {
    let (mut fixture, [a, b, ..]) = cluster();
    let mut received = receive(&mut fixture, &set("delayed"));
    let first_round = received.0.request(5_000);
    fixture.run_for(600);
    write(&mut fixture, b, &set("later"));
    lose_first_round(&mut fixture, a, &mut received, first_round);

    let result = complete(&mut fixture, a, received);
    assert_eq!(fixture.get(b, KEY), ["later"], "{result:?}");
}

#[test]
fn a_put_that_turns_late_during_its_first_round_is_not_overtaken_by_an_earlier_write() {
    let (mut fixture, [a, b, c, _]) = cluster();
    write_with_fast_clocks(&mut fixture, a);
    write(&mut fixture, a, &set("earlier"));
    let received = receive(&mut fixture, &set("delayed"));
    fixture.run_for_precisely(390);
    fixture.delay_links(&[[a, b], [a, c]], 8);
    complete(&mut fixture, a, received).unwrap();
    assert_eq!(fixture.get(b, KEY), ["delayed"]);
}

#[test]
fn a_script_that_waited_for_a_quorum_does_not_undo_a_later_delete() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, false);
    let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
    let mut commit = update(&fixture, vec![Operation::Put("old".into(), Expiry::Never)]);
    commit.preconditions = vec![Version::of(&read(&mut fixture, a)).into()];
    let commit = Request::new(RequestId(1), fixture.now_ms, TIMEOUT_MS, Verb::Update(commit));
    let mut script = Received(Retries::new(commit), fixture.now_ms);
    fixture.run_for(600);
    write(&mut fixture, b, &set("new"));
    write(&mut fixture, b, &DEL);
    script.0.next(Err(Failure::QuorumNotMet { needed: 2, reached: 0, uncompared: 0 }), 4_000);
    let result = complete(&mut fixture, a, script);
    assert!(matches!(result, Err(Failure::Overtaken { .. })), "{result:?}");
}

#[test]
fn a_delayed_script_does_not_overtake_the_next_command_of_its_pipeline() {
    for is_linearizable in [false, true] {
        let mut fixture = with_bucket(ConflictPolicy::Lww, is_linearizable);
        let [a, ..] = fixture.owners(KEY)[..] else { unreachable!() };
        write(&mut fixture, a, &set("first"));
        let mut commit = update(&fixture, vec![Operation::Delete, Operation::Increment(1)]);
        commit.preconditions = vec![Version::of(&read(&mut fixture, a)).into()];
        let commit = Request::new(RequestId(1), fixture.now_ms, TIMEOUT_MS, Verb::Update(commit));
        let script = Received(Retries::new(commit), fixture.now_ms);
        let next = receive(&mut fixture, &DEL);
        fixture.run_for(1_000);
        complete(&mut fixture, a, script).unwrap();
        complete(&mut fixture, a, next).unwrap();
        assert_eq!(contents(&mut fixture, a), Contents::Absent);
    }
}

#[test]
fn a_script_that_waited_at_a_slow_node_does_not_undo_a_later_delete() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, false);
    let [a, b, slow] = fixture.owners(KEY).try_into().unwrap();
    let links: Vec<_> = (1..=4).filter(|&other| other != slow).map(|other| [slow, other]).collect();
    fixture.delay_links(&links, 190);
    let serve = |fixture: &mut Fixture, rounds| {
        for _ in 0..rounds {
            [a, b].into_iter().for_each(|node| _ = fixture.get(node, KEY));
            fixture.run_for_precisely(50);
        }
    };
    serve(&mut fixture, 40);
    let mut commit = update(&fixture, vec![Operation::Put("old".into(), Expiry::Never)]);
    commit.preconditions = vec![Version::of(&read(&mut fixture, a)).into()];
    let commit = Request::new(RequestId(1), fixture.now_ms, TIMEOUT_MS, Verb::Update(commit));
    let script = Received(Retries::new(commit), fixture.now_ms);
    serve(&mut fixture, 12);
    write(&mut fixture, b, &set("new"));
    write(&mut fixture, b, &DEL);
    let result = complete(&mut fixture, slow, script);
    assert!(matches!(result, Err(Failure::Overtaken { .. })), "{result:?}");
}

/// The HTTP gateway finds the dot of a write, and so its ETag, by that time.
#[test]
fn the_clock_entry_of_a_sibling_has_the_time_of_its_stamp() {
    for skew_ms in [-200, 200] {
        let mut fixture = with_bucket(ConflictPolicy::Siblings, false);
        let [a, ..] = fixture.owners(KEY)[..] else { unreachable!() };
        fixture.client_skew_ms = skew_ms;
        fixture.put(a, KEY, "value");
        let record = fixture.object(a, KEY).unwrap();
        let times: Vec<_> = record.clock.entries().map(|(_, at)| at).collect();
        assert_eq!(times, [record.past().stamp.unwrap().wall]);
    }
}

#[test]
fn a_delayed_put_becomes_a_sibling_of_a_later_delete() {
    let mut fixture = Fixture::of(3);
    let received = receive(&mut fixture, &set("old"));
    fixture.run_for(500);
    fixture.put(1, KEY, "new");
    fixture.delete(1, KEY);
    complete(&mut fixture, 2, received).unwrap();
    assert_eq!(fixture.get(3, KEY), ["-", "old"]);
}

#[test]
fn a_conditional_write_outranks_an_earlier_put_that_it_has_missed() {
    let (mut fixture, [a, b, c, d]) = cluster();
    write(&mut fixture, a, &set("first"));
    split(&mut fixture, &[a, d], &[b, c]);
    write(&mut fixture, a, &set("old"));
    fixture.run_for(500);
    let expiry = Some(Expiry::Never);
    let replace =
        Operation::Set { value: "new".into(), expiry, condition: SetCondition::Present, returns_old: false };
    write(&mut fixture, b, &Write::Update(replace));
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(fixture.get(a, KEY), ["new"]);
}

#[test]
fn a_delayed_increment_does_not_follow_a_later_put_that_is_still_running() {
    let (mut fixture, [a, b, c, _]) = cluster();
    write(&mut fixture, a, &set("1"));
    let delayed = receive(&mut fixture, &INCR);
    fixture.run_for(600);
    fixture.delay_links(&[[a, b], [a, c]], 8);
    let Received(retries, _) = receive(&mut fixture, &set("100"));
    let later = fixture.begin(4_000, a, None, retries.request(4_000).verb);
    let result = complete(&mut fixture, a, delayed);
    fixture.await_reply(later).unwrap();
    assert_eq!(fixture.get(b, KEY), ["100"], "{result:?}");
}

#[test]
fn an_interrupted_put_does_not_reset_later_increments() {
    let (mut fixture, [a, b, c, d]) = cluster();
    // The next coordinator has counted before.
    fixture.admin(a, Command::Drain { drain: true }).unwrap();
    write(&mut fixture, b, &INCR);
    fixture.admin(a, Command::Drain { drain: false }).unwrap();
    write(&mut fixture, a, &INCR);
    let Received(retries, _) = receive(&mut fixture, &set("100"));
    [b, c, d].into_iter().for_each(|other| fixture.split(a, other));
    assert!(matches!(fixture.send(a, retries.request(4_900)), Err(Failure::OutcomeUnknown { .. })));
    write(&mut fixture, b, &INCR);
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(fixture.get(c, KEY), ["101"]);
}

#[test]
fn an_addition_that_waited_through_a_cut_does_not_undo_a_removal_in_a_linearizable_bucket() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, true);
    let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
    let received = receive(&mut fixture, &sadd("x"));
    (1..=4).filter(|&other| other != a).for_each(|other| fixture.split(a, other));
    fixture.run_for(1_500);
    write(&mut fixture, b, &sadd("x"));
    write(&mut fixture, b, &srem("x"));
    fixture.heal();
    fixture.run_for(1_500);
    write(&mut fixture, a, &sadd("y"));
    assert!(matches!(complete(&mut fixture, a, received), Err(Failure::Overtaken { .. })));
}

#[test]
fn an_increment_whose_round_was_interrupted_does_not_undo_a_delete_in_a_converted_bucket() {
    let (mut fixture, [a, ..]) = cluster();
    let convert = Command::ConfigureBucket {
        name: "b".parse().unwrap(),
        expects: BucketExpects::Present,
        patch: patch!(linearizable: Some(true)).into(),
    };
    fixture.admin(a, convert).unwrap();
    fixture.run_for(2_000);
    write(&mut fixture, a, &INCR);
    let result = stall_past_a_delete(&mut fixture, Operation::Increment(1));
    assert!(matches!(result, Err(Failure::Overtaken { .. })), "{result:?}");
}
