//! Searches for an order of a key's requests in which the reference model gives their responses.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::update::{Expiry, Operation, Version};

use super::model::{Call, Model};
use super::{Check, Finding, Limits, until};
use crate::coverage::Coverage;
use crate::typed::{Command, Entry, Response};

/// The history for as long as its quorums overlap and its clocks are correct.
pub(super) fn while_sequential(entries: &[Entry], limits: &Limits) -> Vec<Entry> {
    // A write with an unknown outcome is concurrent with all later requests.
    let is_doubtful =
        |entry: &&Entry| entry.is_unknown_write() || (entry.is_acknowledged() && limits.is_excused(entry));
    let doubt_us = entries.iter().find(is_doubtful).map_or(u64::MAX, |one| one.began_us);
    // Clocks matter only once there is a TTL. Within their skew of its deadline, nodes disagree on whether it has passed.
    let disputed_us = |entry: &Entry| {
        let earliest_us = entry.began_us + ttl_ms(entry)?.saturating_sub(limits.skew_ms) * 1_000;
        let unbounded_us = entry.began_us.max(limits.clock_jumped_us);
        Some(if limits.skew_ms > 0 { earliest_us.min(unbounded_us) } else { unbounded_us })
    };
    until(entries, entries.iter().filter_map(disputed_us).fold(doubt_us, u64::min))
}

/// Requests that do not overlap give Redis's results.
pub(super) fn check_sequential(entries: &[Entry], limits: &Limits, coverage: &mut Coverage) -> Finding {
    coverage.add("typed request checked against the reference model", answered(entries));
    search(entries, limits.clock_jumped_us, limits.skew_ms, Check::Reference)
}

pub(super) fn check_linearizable(entries: &[Entry], limits: &Limits, coverage: &mut Coverage) -> Finding {
    coverage.add("typed request checked for linearizability", answered(entries));
    search(entries, limits.clock_jumped_us, limits.skew_ms, Check::Linearizable)
}

pub(super) fn answered(entries: &[Entry]) -> u64 {
    entries.iter().filter(|entry| entry.is_acknowledged()).count() as u64
}

/// What a get has shown of the version that a compare-and-swap requires.
fn expected<'a>(entry: &Entry, entries: &'a [Entry]) -> Option<&'a [Sibling]> {
    let Command::Update { version: Some(version), .. } = entry.command else { return None };
    if version.is_absent() {
        return Some(&[]);
    }
    Some(&entries.iter().filter_map(Entry::got).find(|got| Version::of(got) == version)?.siblings)
}

/// The shortest TTL that a request sets.
fn ttl_ms(entry: &Entry) -> Option<u64> {
    let ttl_of = |operation: &Operation| {
        use Operation::{Expire, Put, Replace};
        match *operation {
            Put(_, Expiry::After(ms)) | Replace(_, Expiry::After(ms)) | Expire(Expiry::After(ms), _) => {
                Some(ms)
            }
            _ => None,
        }
    };
    match &entry.command {
        Command::Get => None,
        Command::Put { ttl_ms, .. } => *ttl_ms,
        Command::Update { operations, .. } => operations.iter().filter_map(ttl_of).min(),
    }
}

/// Until `clock_jumped_us`, each clock is off by `skew_ms` at most.
pub(super) fn search(entries: &[Entry], clock_jumped_us: u64, skew_ms: u64, check: Check) -> Finding {
    search_with(entries, &[], clock_jumped_us, skew_ms, check)
}

/// Like [`search`], but a request changes nothing once any of its `overtakers` is placed. They are positions, as bits.
pub(super) fn search_with(
    entries: &[Entry],
    overtakers: &[u64],
    clock_jumped_us: u64,
    skew_ms: u64,
    check: Check,
) -> Finding {
    let matters = |(_, entry): &(usize, &Entry)| entry.is_acknowledged() || entry.is_unknown_write();
    let mut requests: Vec<(usize, &Entry)> = entries.iter().enumerate().filter(matters).collect();
    // The last is tried first. Most requests take effect in the order of their responses, and unknown ones never.
    requests.sort_by_key(|(_, entry)| Reverse(entry.ended_us));
    // Each order is the set of requests that it has placed, as bits, and the state after them.
    let mut orders = vec![(0_u64, Model::default())];
    let mut visited = BTreeSet::new();
    let mut furthest: Option<(usize, &Entry, Model)> = None;
    while let Some((placed, state)) = orders.pop() {
        let open = || requests.iter().copied().filter(|(position, _)| placed >> position & 1 == 0);
        let answered = open().filter(|(_, entry)| !matches!(entry.response, Response::Unknown));
        let (position, due) = answered.min_by_key(|(_, entry)| entry.ended_us)?;
        let is_overtaken = |position: usize| overtakers.get(position).is_some_and(|bits| placed & bits != 0);
        for (position, entry) in open().filter(|(_, entry)| entry.began_us <= due.ended_us) {
            let call = Call {
                entry,
                has_true_time: entry.ended_us <= clock_jumped_us,
                skew_ms,
                expected: expected(entry, entries),
            };
            let is_put = |entry: &Entry| matches!(entry.response, Response::Written);
            // An overtaken put undoes nothing if the next put replaces it at once.
            let replaced = open()
                .filter(|&(at, late)| is_put(entry) && is_put(late) && is_overtaken(at))
                .fold(0, |bits, (at, _)| bits | 1 << at);
            let mut states = state.after(call);
            states.retain(
                |next| if *next == state { entry.is_acknowledged() } else { !is_overtaken(position) },
            );
            let next = states.into_iter().map(|state| (placed | replaced | 1 << position, state));
            orders.extend(next.filter(|order| visited.insert(order.clone())));
        }
        if furthest.as_ref().is_none_or(|(_, entry, _)| entry.ended_us < due.ended_us) {
            furthest = Some((position, due, state));
        }
    }
    let (position, Entry { command, response, ended_us, .. }, state) = furthest?;
    Some((
        check,
        *ended_us,
        format!("request {position}, {command:?}, got {response:?}; the model has {state:?}"),
    ))
}
