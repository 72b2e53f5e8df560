//! Tests the linearizability check on known histories and against an exhaustive search.

use super::linearizable::Action::{Delete, Increment, Read, Set};
use super::linearizable::Condition::{Absent, AbsentOr, Always, Equals, Present};
use super::linearizable::Outcome::{Applied, ConditionFalse, NothingWritten, Unknown};
use super::linearizable::{Action, Condition, Operation, Outcome, check};
use crate::rng::Rng;

fn write(began: u64, condition: Condition, action: Action, outcome: Outcome) -> Operation {
    Operation { began, ended: began + 5, condition, action, outcome, found: Always }
}

fn read(began: u64, found: Condition) -> Operation {
    Operation { found, ..write(began, Always, Read, Applied) }
}

#[test]
fn exactly_one_of_two_clients_creates_a_key() {
    let race = |first, second| check(&[write(0, Absent, Set(1), first), write(1, Absent, Set(2), second)]);
    assert!(race(ConditionFalse, Applied).is_ok());
    assert!(race(ConditionFalse, Unknown).is_ok());
    assert!(race(Applied, Applied).is_err());
    assert!(race(ConditionFalse, ConditionFalse).is_err());
    assert!(race(ConditionFalse, NothingWritten).is_err());
}

#[test]
fn a_write_with_an_unknown_outcome_takes_effect_at_most_once() {
    let mut history = vec![write(0, Always, Set(1), Unknown), read(10, Absent), read(20, Equals(1))];
    history.push(write(30, Always, Delete, Applied));
    assert!(check(&history).is_ok());
    history.push(read(40, Equals(1)));
    assert_eq!(check(&history).unwrap_err().operation.began, 40);
}

#[test]
fn a_stale_read_is_found_among_hundreds_of_unknown_outcomes() {
    let round = |n: u64| {
        let unknown = [Set(1_000 + n), Delete].map(|action| write(20 * n, Always, action, Unknown));
        unknown.into_iter().chain([write(20 * n, Absent, Set(n), Applied), read(20 * n + 10, Equals(n))])
    };
    let mut history: Vec<Operation> = (0..200).flat_map(round).collect();
    assert!(check(&history).is_ok());
    history.push(read(5_000, Equals(198)));
    assert!(check(&history).is_err());
}

/// The definition of linearizability, without any pruning.
fn has_order(value: Option<u64>, rest: &[Operation]) -> bool {
    let holds = |condition| match value {
        None => matches!(condition, Always | Absent | AbsentOr(_)),
        Some(value) => [Always, Present, Equals(value), AbsentOr(value)].contains(&condition),
    };
    let answered = rest.iter().filter(|one| matches!(one.outcome, Applied | ConditionFalse));
    let Some(first_response) = answered.map(|one| one.ended).min() else { return true };
    rest.iter().enumerate().filter(|(_, next)| next.began <= first_response).any(|(at, next)| {
        let after = match (next.outcome, holds(next.condition), next.action) {
            (ConditionFalse, false, _) | (Applied, true, Read) => value,
            (Applied | Unknown, true, Set(new)) => Some(new),
            (Applied | Unknown, true, Delete) => None,
            (Applied | Unknown, true, Increment) => Some(value.unwrap_or(0) + 1),
            _ => return false,
        };
        (next.outcome == Unknown || holds(next.found))
            && has_order(after, &[&rest[..at], &rest[at + 1..]].concat())
    })
}

#[test]
fn the_check_agrees_with_an_exhaustive_search() {
    let mut linearizable = 0;
    for seed in 0..20_000 {
        let mut rng = Rng::new(seed);
        let draw = |_| {
            let [a, b, c] = [(); 3].map(|()| rng.between(1, 4));
            let mut operation = write(
                rng.below(25),
                rng.pick(&[Always, Always, Absent, Present, Equals(a), AbsentOr(a)]),
                rng.pick(&[Set(b), Set(b), Set(b), Delete, if seed % 2 == 0 { Read } else { Increment }]),
                rng.pick(&[
                    Applied,
                    Applied,
                    Applied,
                    Unknown,
                    Unknown,
                    Unknown,
                    ConditionFalse,
                    NothingWritten,
                ]),
            );
            operation.found = rng.pick(&[Always, Always, Always, Absent, Equals(c)]);
            operation
        };
        let history: Vec<Operation> = (0..7).map(draw).collect();
        let expected = has_order(None, &history);
        assert_eq!(check(&history).is_ok(), expected, "seed {seed}: {history:#?}");
        linearizable += u32::from(expected);
    }
    assert!((2_000..18_000).contains(&linearizable), "{linearizable}");
}
