//! Example tests of records: a write replaces only what it saw, and retries are deduplicated. Property tests
//! are in `laws`.

use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Ancestry;

use super::*;
use crate::version::Actor;
use crate::version::actor::Minter;

fn write(request: u128, past: CausalContext, text: &'static str) -> Write {
    Write {
        request: RequestId(request),
        past,
        never_retried: Vec::new(),
        is_resent: false,
        ancestry: Ancestry::Context,
        stamp: None,
        content: Content::Value(Value::from(text)),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(1_000),
        circumstances: Circumstances::default(),
    }
}

fn values(record: &Record) -> Vec<String> {
    record.siblings.values().map(|sibling| format!("{:?}", sibling.content)).collect()
}

fn merged(left: &Record, right: &Record) -> Record {
    let mut merged = left.clone();
    merged.merge(right);
    merged
}

const FRESH: Actor = Actor(999);

#[test]
fn two_clients_through_one_coordinator_make_siblings() {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    record.mint(write(2, CausalContext::default(), "eggs"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&record), ["\"milk\"", "\"eggs\""]);
}

#[test]
fn a_write_replaces_what_its_writer_saw_and_nothing_else() {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    let seen = record.past();
    record.mint(write(2, CausalContext::default(), "eggs"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    record.mint(write(3, seen, "oat milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&record), ["\"eggs\"", "\"oat milk\""]);
}

/// The Redis gateway uses this to replace a connection's own write while keeping its siblings.
#[test]
fn a_never_retried_write_can_be_replaced_by_request_id_alone() {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    let before = record.clone();
    let past = CausalContext { requests: [RequestId(1)].into_iter().collect(), ..CausalContext::default() };
    let replacing = Write { never_retried: vec![RequestId(1)], ..write(2, past, "eggs") };
    record.mint(replacing, &mut minter, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&merged(&before, &record)), ["\"eggs\""]);
}

#[test]
fn a_retry_is_written_once() {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(
        record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap(),
        Minted::Duplicate
    );
    let seen = record.past();
    record.mint(write(2, seen, "eggs"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(
        record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap(),
        Minted::Duplicate
    );
    assert_eq!(values(&record), ["\"eggs\""]);
}

/// A put's response from coordinator a is lost, and the client retries through b. A delete sees only b's
/// copy. Then a's copy arrives as a hint, with a dot that the delete's clock does not cover. The clock alone
/// would resurrect the value.
#[test]
fn a_late_duplicate_of_a_deleted_write_stays_deleted() {
    let mut at_a = Record::default();
    let mut at_b = Record::default();
    at_a.mint(write(1, CausalContext::default(), "milk"), &mut Minter::new(Actor(1)), FRESH, &Bounds::NONE)
        .unwrap();
    let mut minter_b = Minter::new(Actor(2));
    at_b.mint(write(1, CausalContext::default(), "milk"), &mut minter_b, FRESH, &Bounds::NONE).unwrap();
    let delete = Write { content: Content::Tombstone, ..write(2, at_b.past(), "") };
    at_b.mint(delete, &mut minter_b, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&merged(&at_b, &at_a)), ["tombstone"]);
    assert_eq!(values(&merged(&at_a, &at_b)), ["tombstone"]);
}

/// A put is applied at both n1 and n3 during a network partition. It is replaced at n1, and a reader of the
/// replacement writes through n3. Neither the clock nor the siblings in that context identify n3's duplicate;
/// only its superseded ids do. Found by simulator seed 1083.
#[test]
fn a_duplicate_is_recognised_after_two_replacements() {
    let mut at_n1 = Record::default();
    let mut at_n3 = Record::default();
    let mut minter_n1 = Minter::new(Actor(1));
    let mut minter_n3 = Minter::new(Actor(3));
    at_n1.mint(write(1, CausalContext::default(), "milk"), &mut minter_n1, FRESH, &Bounds::NONE).unwrap();
    at_n3.mint(write(1, CausalContext::default(), "milk"), &mut minter_n3, FRESH, &Bounds::NONE).unwrap();
    at_n1.mint(write(2, at_n1.past(), "eggs"), &mut minter_n1, FRESH, &Bounds::NONE).unwrap();
    at_n3.mint(write(3, at_n1.past(), "bread"), &mut minter_n3, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&at_n3), ["\"bread\""]);
}

/// A put's response from coordinator a is lost. The value is replaced at a, and a reader of the replacement
/// writes through b, across a network partition. The retry then reaches b, which never held either version.
/// The clock alone would make it a sibling of its successor.
#[test]
fn context_deduplicates_a_retry_replaced_on_another_node() {
    let mut at_a = Record::default();
    let mut at_b = Record::default();
    let mut minter_a = Minter::new(Actor(1));
    let mut minter_b = Minter::new(Actor(2));
    at_a.mint(write(1, CausalContext::default(), "milk"), &mut minter_a, FRESH, &Bounds::NONE).unwrap();
    let seen = at_a.past();
    at_a.mint(write(2, seen, "eggs"), &mut minter_a, FRESH, &Bounds::NONE).unwrap();
    at_b.mint(write(3, at_a.past(), "oat milk"), &mut minter_b, FRESH, &Bounds::NONE).unwrap();
    assert_eq!(
        at_b.mint(write(1, CausalContext::default(), "milk"), &mut minter_b, FRESH, &Bounds::NONE).unwrap(),
        Minted::Duplicate
    );
    assert_eq!(values(&at_b), ["\"oat milk\""]);
}

/// If request ids aged by time, a clock jump would expire them all, and a duplicate arriving as a hint would
/// look like a new write. So they age by replacements. Found by simulator seeds 1451 (forwards) and 5322
/// (backwards).
#[test]
fn request_ids_survive_a_clock_jump() {
    let mut record = Record::default();
    let mut duplicate = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(write(1, CausalContext::default(), "milk"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    duplicate
        .mint(write(1, CausalContext::default(), "milk"), &mut Minter::new(Actor(2)), FRESH, &Bounds::NONE)
        .unwrap();
    record.mint(write(2, record.past(), "eggs"), &mut minter, FRESH, &Bounds::NONE).unwrap();
    let tomorrow = Write { wall: Timestamp(86_400_000), ..write(3, record.past(), "bread") };
    record.mint(tomorrow, &mut minter, FRESH, &Bounds::NONE).unwrap();
    record.merge(&duplicate);
    assert_eq!(values(&record), ["\"bread\""]);
}

/// A fallback creates (f, 10), hands it off and deletes it. If it continued with the same actor on an empty
/// record, the clock {f: 11} would falsely cover that write.
#[test]
fn a_context_ahead_of_the_counter_changes_the_actor() {
    let mut minter = Minter { actor: Actor(1), minted: 3 };
    let ahead: VectorClock = [Dot { actor: Actor(1), counter: 9 }].into_iter().collect();
    let mut record = Record::default();
    record
        .mint(
            write(1, CausalContext { clock: ahead, ..CausalContext::default() }, "milk"),
            &mut minter,
            FRESH,
            &Bounds::NONE,
        )
        .unwrap();
    assert_eq!(minter, Minter { actor: FRESH, minted: 1 });
}

#[test]
fn last_writer_wins_in_either_merge_order() {
    let lww = |request, wall| Write {
        policy: ConflictPolicy::Lww,
        wall: Timestamp(wall),
        ..write(request, CausalContext::default(), if wall == 5 { "old" } else { "new" })
    };
    let mut left = Record::default();
    let mut right = Record::default();
    left.mint(lww(1, 5), &mut Minter::new(Actor(9)), FRESH, &Bounds::NONE).unwrap();
    right.mint(lww(2, 6), &mut Minter::new(Actor(1)), FRESH, &Bounds::NONE).unwrap();
    assert_eq!(values(&merged(&left, &right)), ["\"new\""]);
    assert_eq!(merged(&left, &right), merged(&right, &left));
}

#[test]
fn a_fast_clock_does_not_block_later_writes() {
    let lww = |request, wall, value| Write {
        policy: ConflictPolicy::Lww,
        wall: Timestamp(wall),
        ..write(request, CausalContext::default(), value)
    };
    let bounds = Bounds { stamps_until: Timestamp(100), ..Bounds::NONE };
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    record.mint(lww(1, 90, "near"), &mut minter, FRESH, &bounds).unwrap();
    record.mint(lww(2, 80, "earlier"), &mut minter, FRESH, &bounds).unwrap();
    assert_eq!(values(&record), ["\"near\""], "the later stamp wins, as far as clocks may be apart");
    record.mint(lww(3, 600, "ahead"), &mut minter, FRESH, &bounds).unwrap();
    let elsewhere = record.clone();
    record.mint(lww(4, 95, "now"), &mut minter, FRESH, &bounds).unwrap();
    assert_eq!(values(&merged(&record, &elsewhere)), ["\"now\""]);
}

#[test]
fn an_expired_sibling_is_hidden_and_still_there() {
    let mut record = Record::default();
    let expiring = Write { expires: Some(Timestamp(2_000)), ..write(1, CausalContext::default(), "milk") };
    record.mint(expiring, &mut Minter::new(Actor(1)), FRESH, &Bounds::NONE).unwrap();
    assert!(record.is_visible(Timestamp(1_999)));
    assert!(!record.is_visible(Timestamp(2_000)));
    assert_eq!(record.siblings.len(), 1);
}

/// A put is applied at both a and b. A client reads b's copy and replaces it through a. That adds no sibling,
/// so it must succeed with a limit of one.
#[test]
fn replacing_a_duplicate_is_allowed_at_the_sibling_limit() {
    let mut at_a = Record::default();
    let mut at_b = Record::default();
    let mut minter_a = Minter::new(Actor(1));
    at_a.mint(write(1, CausalContext::default(), "milk"), &mut minter_a, FRESH, &Bounds::NONE).unwrap();
    at_b.mint(write(1, CausalContext::default(), "milk"), &mut Minter::new(Actor(2)), FRESH, &Bounds::NONE)
        .unwrap();
    let full = Bounds { siblings_max: 1, bytes_max: 4, ..Bounds::NONE };
    at_a.mint(write(2, at_b.past(), "eggs"), &mut minter_a, FRESH, &full).unwrap();
    assert_eq!(values(&at_a), ["\"eggs\""]);
    let blind = at_a.mint(write(3, CausalContext::default(), "tea"), &mut minter_a, FRESH, &full);
    assert_eq!(blind, Err(RecordTooLarge::Siblings(1)));
}

/// An entry that one write truncated must stay if a concurrent delete covers it. Otherwise a stale replica
/// could resurrect the deleted value.
#[test]
fn a_tombstone_keeps_truncated_clock_entries() {
    let mut cut = Record::default();
    let mut deleted = Record::default();
    cut.mint(write(1, CausalContext::default(), "milk"), &mut Minter::new(Actor(1)), FRESH, &Bounds::NONE)
        .unwrap();
    deleted.merge(&cut);
    let one = Bounds { entries_max: 1, entries_until: Timestamp(u64::MAX), ..Bounds::NONE };
    let eggs = write(2, cut.past(), "eggs");
    cut.mint(eggs, &mut Minter::new(Actor(2)), FRESH, &one).unwrap();
    assert_eq!(cut.clock.get(Actor(1)), 0, "the only other entry was cut off");
    let delete = Write { content: Content::Tombstone, ..write(3, deleted.past(), "") };
    deleted.mint(delete, &mut Minter::new(Actor(3)), FRESH, &Bounds::NONE).unwrap();
    for record in [merged(&cut, &deleted), merged(&deleted, &cut)] {
        assert_eq!(values(&record), ["\"eggs\"", "tombstone"]);
        assert_eq!(record.clock.get(Actor(1)), 1);
    }
}

#[test]
fn a_key_with_a_ttl_retires_its_clock_entries() {
    let mut record = Record::default();
    for run in 1..=20_u64 {
        let renewal = Write { expires: Some(Timestamp(9_000)), ..write(run.into(), record.past(), "milk") };
        record.mint(renewal, &mut Minter::new(Actor(run)), Actor(0), &Bounds::NONE).unwrap();
    }
    assert_eq!(record.garbage(), Some(Garbage::Clock));
}
