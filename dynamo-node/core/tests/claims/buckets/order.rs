//! Last-writer-wins respects real order, and a change of TTL reverts nothing (rule P5).

use dynamo_core::gateway::{Command, Condition, Entry, Expiry, Next, Retries, check_not_overtaken};
use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Got, Put};
use dynamo_types::wire::rpc::{Request, Verb};

use super::clocks::lww_cluster;
use crate::fixture::{Fixture, RequestOptions};

const HOUR_MS: u64 = 3_600_000;
const EXPIRE: Command = Command::Expire(Expiry::After(HOUR_MS), Condition::Always);

fn set(value: &'static str) -> Command {
    Command::Set { value: value.into(), expiry: Some(Expiry::Never), context: None }
}

fn read(fixture: &mut Fixture) -> Got {
    fixture.get_with(1, "page", &RequestOptions::default()).unwrap()
}

/// Builds a command's write, from a gateway whose clock is `ahead_ms` fast.
fn request(fixture: &mut Fixture, command: Command, ahead_ms: u64, w: u8) -> Request {
    fixture.now_ms += 1;
    let got = command.reads_first().then(|| read(fixture));
    let now_ms = fixture.now_ms + ahead_ms;
    let mutation = command.decide(got.as_ref(), ConflictPolicy::Lww, now_ms * 1_000).unwrap().unwrap();
    let options = mutation.stamping.into();
    let put = Put { w: Some(w), ..mutation.into_put(fixture.bucket(), Key::new("page").unwrap()) };
    let mut request = Request::new(RequestId(fixture.now_ms.into()), now_ms, 4_000, Verb::Put(put));
    request.options = options;
    request
}

/// Runs a request until it is acknowledged, and returns its attempts.
fn complete(fixture: &mut Fixture, node: u64, request: Request) -> Vec<Request> {
    let mut retries = Retries::new(request);
    let mut attempts = Vec::new();
    loop {
        attempts.push(retries.request(4_000));
        let result = fixture.send(node, retries.request(4_000));
        if let Next::Done(result) = retries.next(result, 4_000) {
            result.unwrap();
            return attempts;
        }
    }
}

fn run(fixture: &mut Fixture, node: u64, command: Command, ahead_ms: u64) -> Vec<Request> {
    let request = request(fixture, command, ahead_ms, 2);
    complete(fixture, node, request)
}

#[test]
fn a_later_write_wins_through_an_owner_that_missed_the_earlier_one() {
    for (ahead_ms, rounds) in [(0, 1), (20, 2), (14_000, 2), (HOUR_MS, 2)] {
        let mut fixture = lww_cluster(3);
        fixture.split(1, 3);
        // Otherwise the first write waits for the failover, which outlasts the smallest skew.
        fixture.run_for(1_000);
        run(&mut fixture, 1, set("old"), ahead_ms);
        assert!(fixture.object(3, "page").is_none());
        assert_eq!(run(&mut fixture, 3, set("new"), 0).len(), rounds);
        assert_eq!(fixture.get(1, "page"), ["new"], "{ahead_ms} ms of skew");
    }
}

#[test]
fn late_duplicates_of_both_rounds_lose() {
    let mut fixture = lww_cluster(4);
    run(&mut fixture, 1, set("first"), HOUR_MS);
    let duplicates = run(&mut fixture, 2, set("second"), 0);
    run(&mut fixture, 3, set("third"), 0);
    assert_eq!(duplicates.len(), 2);
    fixture.run_for(20_000);
    for node in 1..=4 {
        duplicates.iter().for_each(|duplicate| _ = fixture.send(node, duplicate.clone()).unwrap());
        assert_eq!(fixture.get(node, "page"), ["third"]);
    }
}

#[test]
fn ttl_changes_do_not_revert_a_write_across_a_partition() {
    for ahead_ms in [0, HOUR_MS] {
        let mut fixture = lww_cluster(3);
        run(&mut fixture, 1, set("old"), ahead_ms);
        fixture.split(1, 3);
        fixture.split(2, 3);
        let new = request(&mut fixture, set("new"), 0, 1);
        complete(&mut fixture, 3, new);
        for _ in 0..5 {
            fixture.run_for(5_000);
            run(&mut fixture, 1, EXPIRE, 0);
        }
        fixture.heal();
        fixture.run_for(10_000);
        assert_eq!(fixture.get(1, "page"), ["new"]);
    }
}

#[test]
fn a_ttl_change_does_not_revive_a_key_that_was_deleted_after_its_read() {
    for deletion in [Command::TAKE, Command::Delete, Command::Expire(Expiry::After(0), Condition::Always)] {
        let mut fixture = lww_cluster(3);
        run(&mut fixture, 1, set("old"), 3_000);
        let expire = request(&mut fixture, EXPIRE, 4_000, 2);
        run(&mut fixture, 2, deletion, 0);
        complete(&mut fixture, 3, expire);
        assert_eq!(fixture.get(1, "page"), ["-"]);
    }
}

#[test]
fn a_tombstone_from_a_fast_clock_is_kept_until_its_time_has_passed() {
    let mut fixture = lww_cluster(3);
    run(&mut fixture, 1, Command::Delete, 300_000);
    fixture.run_for(fixture.config.reap_after_ms + 200_000);
    assert!(fixture.object(1, "page").is_some());
    fixture.run_for(300_000);
    assert!(fixture.object(1, "page").is_none());
}

#[test]
fn a_late_command_sees_a_later_ttl_change_in_a_bucket_with_siblings() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "page", "value");
    let arrived_ms = fixture.now_ms;
    fixture.run_for(1_000);
    let got = read(&mut fixture);
    assert_eq!(check_not_overtaken(&got, arrived_ms, 1_000), Ok(()));
    let now_ms = fixture.now_ms;
    let change = EXPIRE.decide(Some(&got), ConflictPolicy::Siblings, now_ms * 1_000).unwrap().unwrap();
    let options = change.stamping.into();
    let put = change.into_put(fixture.bucket(), Key::new("page").unwrap());
    let mut request = Request::new(RequestId(now_ms.into()), now_ms, 4_000, Verb::Put(put));
    request.options = options;
    complete(&mut fixture, 1, request);
    assert!(check_not_overtaken(&read(&mut fixture), arrived_ms, 1_000).is_err());
}

#[test]
fn equal_siblings_are_read_as_one_value() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "page", "same");
    fixture.put(2, "page", "same");
    assert_eq!(Entry::of(&read(&mut fixture)).unwrap().unwrap().value, "same".into());
    fixture.put(3, "page", "other");
    assert!(Entry::of(&read(&mut fixture)).is_err());
}
