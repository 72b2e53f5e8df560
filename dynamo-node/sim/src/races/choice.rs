//! Chooses the requests of a race. Values and TTLs derive from a request's position, so results show their origin.

use dynamo_types::id::BucketId;
use dynamo_types::key::Value;
use dynamo_types::wire::update::{Expiry, Operation, SetCondition, TtlCondition, Version};

use crate::rng::Rng;
use crate::setup::{LINEARIZABLE, LWW, SIBLINGS};
use crate::typed::{Command, Entry, Shape};

const HOUR_MS: u64 = 3_600_000;

/// The writes that a key gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mix {
    /// Those that replace or delete a whole string.
    Strings,
    Increments,
    /// Whole strings, in a bucket with siblings. The gateway reads the key before each put.
    Siblings,
    /// Resets, TTL changes, and the edits of this type.
    All(Shape),
}

/// The bucket and the writes of a new key.
pub(super) fn key(has_outages: bool, rng: &mut Rng) -> (BucketId, Mix) {
    let all = Mix::All(rng.pick(&[Shape::Counter, Shape::Counter, Shape::Counter, Shape::Set, Shape::Map]));
    if !has_outages {
        return (LWW, all);
    }
    match rng.below(12) {
        0..4 => (LWW, Mix::Strings),
        4..6 => (LWW, Mix::Increments),
        6..9 => (LWW, all),
        9 => (LINEARIZABLE, Mix::Strings),
        10 => (LINEARIZABLE, rng.pick(&[Mix::Strings, Mix::Increments])),
        _ => (SIBLINGS, Mix::Siblings),
    }
}

/// The next request on a key. `may_expire` allows TTLs that end during the race.
pub(super) fn command(entries: &[Entry], mix: Mix, may_expire: bool, rng: &mut Rng) -> Command {
    let value = Value::from(((entries.len() + 1) * 1_000).to_string());
    let single =
        |operation| Command::Update { operations: vec![operation], is_convergent: true, version: None };
    let set = |value, condition, returns_old| {
        single(Operation::Set { value, expiry: Some(Expiry::Never), condition, returns_old })
    };
    match (mix, rng.below(12)) {
        (Mix::All(shape), _) => any_command(entries, shape, value, may_expire, rng),
        (Mix::Increments, _) => single(Operation::Increment(1)),
        (Mix::Siblings, 1) | (_, 0) => Command::Put { value: None, ttl_ms: None, read: None },
        (Mix::Siblings, 2) => single(Operation::Put(value, Expiry::Never)),
        (Mix::Siblings, _) | (_, 1..5) => Command::Put { value: Some(value), ttl_ms: None, read: None },
        (_, 5..8) => single(Operation::Delete),
        (_, 8) => single(Operation::TAKE),
        (_, 9) => set(value, SetCondition::Absent, false),
        _ => set(value, SetCondition::Always, true),
    }
}

fn any_command(entries: &[Entry], shape: Shape, value: Value, may_expire: bool, rng: &mut Rng) -> Command {
    let number = entries.len() as u64 + 1;
    let ttl_ms = if may_expire && rng.chance(200) { rng.between(5, 60) } else { number * HOUR_MS };
    let read = entries.iter().enumerate().rev().find_map(|(at, entry)| Some((at, entry.got()?)));
    let expiry = rng.pick(&[Expiry::Never, Expiry::After(ttl_ms)]);
    let operations = match rng.below(20) {
        0 => return Command::Get,
        1..5 => {
            let value = rng.chance(if shape == Shape::Counter { 800 } else { 200 }).then_some(value);
            let ttl_ms = (value.is_some() && expiry != Expiry::Never).then_some(ttl_ms);
            let read = match read {
                Some((at, _)) if rng.chance(400) => Some(at),
                _ => None,
            };
            return Command::Put { value, ttl_ms, read };
        }
        5 => {
            let version = Some(read.map_or_else(Version::absent, |(_, got)| Version::of(got)));
            let operations = vec![rng.pick(&[Operation::Put(value, expiry), Operation::Delete])];
            return Command::Update { operations, is_convergent: false, version };
        }
        6..8 => vec![Operation::Delete],
        8..10 => vec![Operation::Expire(expiry, rng.pick(&[TtlCondition::Always, TtlCondition::HasTtl]))],
        // A rate limiter's transaction.
        10 => vec![edit(shape, value, rng), Operation::Expire(Expiry::After(ttl_ms), TtlCondition::HasNoTtl)],
        11..16 if shape == Shape::Counter => vec![string_operation(value, expiry, rng)],
        _ => vec![edit(shape, value, rng)],
    };
    // The gateway lets every single command converge, and the core decides which need consensus.
    Command::Update { operations, is_convergent: rng.chance(850), version: None }
}

fn string_operation(value: Value, expiry: Expiry, rng: &mut Rng) -> Operation {
    let set = |expiry, condition, returns_old| Operation::Set { value, expiry, condition, returns_old };
    match rng.below(8) {
        0..2 => set(Some(expiry), SetCondition::Absent, false),
        2 => set(Some(expiry), SetCondition::Present, false),
        3 => set(Some(expiry), SetCondition::Always, true),
        4 => set(None, SetCondition::Always, false),
        5 => Operation::TAKE,
        6 => Operation::GetAndExpire(expiry),
        _ => Operation::Append("7".into()),
    }
}

fn edit(shape: Shape, value: Value, rng: &mut Rng) -> Operation {
    let name = Value::from(rng.pick(&["a", "b", "c"]));
    match (shape, rng.below(6)) {
        (Shape::Counter, _) => Operation::Increment(1),
        (Shape::Set, 0) => Operation::PopMembers { count: 1, seed: rng.draw() },
        (Shape::Set, 1) => Operation::RemoveMembers(vec![name]),
        (Shape::Set, _) => Operation::AddMembers(vec![name]),
        (Shape::Map, 0) => Operation::IncrementField(name, 1),
        (Shape::Map, 1) => Operation::RemoveFields(vec![name]),
        (Shape::Map, _) => Operation::SetFields(vec![(name, value)]),
    }
}
