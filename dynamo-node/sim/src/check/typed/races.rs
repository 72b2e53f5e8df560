//! Checks that all writes of a raced key, and the gets between the races, match one serial order. In it, no write
//! undoes one that began over half a second later.

use dynamo_types::wire::update::Contents;

use super::exact::{answered, search, search_with};
use super::{late, until};
use crate::check::{Check, Violation};
use crate::races::{Mix, RacedKey};
use crate::setup::LWW;
use crate::typed::{Command, Entry, Response};
use crate::world::World;
use crate::world::exemptions::{fallbacks, interrupted_writes};

/// Cluster time is estimated from messages, which adds to the skew of the clocks that it corrects.
const CORRECTION_ERROR_MS: u64 = 1_000;

/// How many requests a violation lists, besides older ones that were still open.
const SHOWN_MAX: usize = 14;

/// Each wall clock is off by `skew_ms` at most.
pub(crate) fn check_races(key: &RacedKey, skew_ms: u64, world: &mut World) -> Option<Violation> {
    let (check, at_us, what) =
        if key.mix == Mix::Siblings { undone_sibling(&key.entries)? } else { disorder(key, skew_ms, world)? };
    let begun = key.entries.partition_point(|entry| entry.began_us <= at_us);
    let first = begun.saturating_sub(SHOWN_MAX);
    let from_us = key.entries.get(first)?.began_us;
    let shown = key.entries.iter().enumerate().take(begun).filter(|(_, entry)| entry.ended_us >= from_us);
    let lines: Vec<String> = shown.map(describe).collect();
    let owners: Vec<String> = world.owners_of(&key.row).map(|owner| format!("n{}", owner + 1)).collect();
    let bucket = world.current_state().bucket_config(key.row.bucket())?.name;
    let message = format!(
        "{} ({bucket}, {:?}, on {}): {what}\n{}",
        key.row.key(),
        key.mix,
        owners.join(" "),
        lines.join("\n")
    );
    Some(Violation { check, at_us, message })
}

fn disorder(key: &RacedKey, skew_ms: u64, world: &mut World) -> super::Finding {
    let writes = world.authors.of(&key.row);
    let interrupted_us = interrupted_writes::first_us(key, writes);
    let fallback_us = fallbacks::first_update_us(key, writes);
    let coverage = &mut world.coverage;
    coverage.add("raced key checked until an interrupted write", interrupted_us.is_some().into());
    coverage.add("raced key checked until a fallback acknowledged", fallback_us.is_some().into());
    coverage.count("raced key checked");
    let mut entries =
        until(&key.entries, interrupted_us.into_iter().chain(fallback_us).fold(u64::MAX, u64::min));
    let is_get = |entry: &Entry| matches!(entry.command, Command::Get);
    for get in entries.iter_mut().filter(|entry| is_get(entry) && !entry.is_final) {
        let overlaps = |write: &Entry| write.began_us <= get.ended_us && get.began_us <= write.ended_us;
        if key.row.bucket() == LWW && key.entries.iter().any(|entry| !is_get(entry) && overlaps(entry)) {
            // Such a get need not be linearizable.
            get.response = Response::Unknown;
        }
    }
    coverage.add("raced request checked for one order", answered(&entries));
    let skew_ms = if skew_ms == 0 { 0 } else { skew_ms + CORRECTION_ERROR_MS };
    let overtakers: Vec<u64> = entries.iter().map(|write| late::overtakers(write, &entries)).collect();
    let late_writes = overtakers.iter().filter(|&&bits| bits != 0).count();
    coverage.add("raced write checked against a later one", late_writes as u64);
    let (check, at_us, _) = search_with(&entries, &overtakers, u64::MAX, skew_ms, Check::Undone)?;
    Some(match search(&entries, u64::MAX, skew_ms, Check::OneOrder) {
        Some((check, at_us, _)) => {
            (check, at_us, format!("no serial order explains the response at {at_us} us"))
        }
        None => {
            (check, at_us, format!("the response at {at_us} us shows that a late write undid a later one"))
        }
    })
}

/// An acknowledged value stays, unless a write that is not late may have read it.
fn undone_sibling(entries: &[Entry]) -> super::Finding {
    let last = entries.last()?;
    let siblings = &last.got()?.siblings;
    entries.iter().enumerate().find_map(|(position, put)| {
        let Command::Put { value: value @ Some(_), .. } = &put.command else { return None };
        let may_replace = |(other, write): (usize, &Entry)| {
            other != position
                && !matches!((&write.command, &write.response), (Command::Get, _) | (_, Response::Refused))
                && write.ended_us > put.began_us
                && !late::is_protected(put, write)
        };
        let is_undone = put.is_acknowledged()
            && !entries.iter().enumerate().any(may_replace)
            && siblings.iter().all(|sibling| sibling.value != *value);
        is_undone.then(|| (Check::Undone, last.ended_us, format!("the value of request {position} is gone")))
    })
}

fn describe((position, entry): (usize, &Entry)) -> String {
    let Entry { began_us, ended_us, command, response, .. } = entry;
    let response = match response {
        Response::Got(got) => format!("{:?}", Contents::of(&got.siblings)),
        other => format!("{other:?}"),
    };
    let end = if *ended_us == u64::MAX { String::new() } else { ended_us.to_string() };
    format!("{position:>4} {began_us}..{end} {command:?} -> {response}")
}
