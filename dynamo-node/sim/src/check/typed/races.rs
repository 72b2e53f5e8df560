//! Checks that all writes of a raced key, and the gets between the races, match one serial order.

use dynamo_types::wire::update::Contents;

use super::exact::{answered, search};
use crate::check::{Check, Violation};
use crate::coverage::Coverage;
use crate::races::RacedKey;
use crate::typed::{Command, Entry, Response};

/// Cluster time is estimated from messages, which adds to the skew of the clocks that it corrects.
const CORRECTION_ERROR_MS: u64 = 1_000;

/// How many requests a violation lists.
const SHOWN_MAX: usize = 14;

/// Each wall clock is off by `skew_ms` at most.
pub(crate) fn check_races(key: &RacedKey, skew_ms: u64, coverage: &mut Coverage) -> Option<Violation> {
    let is_get = |entry: &Entry| matches!(entry.command, Command::Get);
    let mut entries = key.entries.clone();
    for get in entries.iter_mut().filter(|entry| is_get(entry)) {
        let overlaps = |write: &Entry| write.began_us <= get.ended_us && get.began_us <= write.ended_us;
        if key.entries.iter().any(|entry| !is_get(entry) && overlaps(entry)) {
            // Such a get need not be linearizable.
            get.response = Response::Unknown;
        }
    }
    coverage.add("raced request checked for one order", answered(&entries));
    let skew_ms = if skew_ms == 0 { 0 } else { skew_ms + CORRECTION_ERROR_MS };
    let (check, at_us, _) = search(&entries, u64::MAX, skew_ms, Check::OneOrder)?;
    let begun = entries.partition_point(|entry| entry.began_us <= at_us);
    let shown = key.entries.iter().enumerate().take(begun).skip(begun.saturating_sub(SHOWN_MAX));
    let lines: Vec<String> = shown.map(describe).collect();
    let message = format!(
        "{}: no serial order explains the response at {at_us} us\n{}",
        key.row.key(),
        lines.join("\n")
    );
    Some(Violation { check, at_us, message })
}

fn describe((position, entry): (usize, &Entry)) -> String {
    let Entry { began_us, ended_us, command, response, .. } = entry;
    let response = match response {
        Response::Got(got) => format!("{:?}", Contents::of(&got.siblings)),
        other => format!("{other:?}"),
    };
    format!("{position:>4} {began_us}..{ended_us} {command:?} -> {response}")
}
