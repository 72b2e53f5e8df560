//! Checks the service that a racing client gets from a healthy node.

use dynamo_core::record::row::Row;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::wire::rpc::{Answer, LATE_MS};

use super::Outage;
use crate::check::Check;
use crate::typed::{Command, Entry};
use crate::world::World;
use crate::world::exemptions::clocks::CLOCK_ERROR_US;
use crate::world::exemptions::detection::{INTERRUPTED_MAX_US, QUEUED_MAX_US};

/// Describes what is wrong with a request that has just ended. Only an outage may fail an update, or delay a put
/// until it would undo a later update (rule P22).
pub(super) fn judge(
    world: &mut World,
    row: &Row,
    entry: &Entry,
    result: &Result<Answer, Failure>,
    (outage, is_overtaken): (Option<Outage>, bool),
) -> Option<(Check, String)> {
    let may_be_interrupted = outage.is_some() && matches!(entry.command, Command::Update { .. });
    world.coverage.add("update sent beside an outage", may_be_interrupted.into());
    let failure = result.as_ref().err()?;
    let took_us = world.now_us - entry.began_us;
    let what = format!("failed after {} ms: {:?} got {failure:?}", took_us / 1_000, entry.command);
    // A linearizable bucket refuses a put with a stale context.
    let has_context = matches!(entry.command, Command::Put { read: Some(_), .. });
    let may_be_overtaken = matches!(failure, Failure::Overtaken { .. } | Failure::OutcomeUnknown { .. });
    match failure {
        _ if may_be_overtaken && is_overtaken && outage.is_some() && !may_be_interrupted => {
            world.coverage.count("put beside an outage was overtaken by an update");
            None
        }
        Failure::Overtaken { .. } if took_us >= LATE_MS * 1_000 && world.may_misdate_writes() => {
            world.coverage.count("late write failed because of a wrong clock");
            None
        }
        Failure::Conflict { .. } if has_context && world.current_state().is_linearizable(row.bucket()) => {
            None
        }
        Failure::Overtaken { .. } if may_be_interrupted => {
            world.coverage.count("update beside an outage was overtaken");
            None
        }
        _ if may_be_interrupted && failure.outcome() == Outcome::Unknown => {
            world.coverage.count("update beside an outage had an unknown outcome");
            let max_us =
                if outage.is_some_and(Outage::is_total) { INTERRUPTED_MAX_US } else { QUEUED_MAX_US };
            let is_masked = outage.is_some_and(|outage| outage.is_masked);
            (took_us > max_us && !is_masked).then_some((Check::UpdateLatency, what))
        }
        _ => Some((Check::Service, what)),
    }
}

/// Whether an update began so long after a request that this must not replace it.
pub(super) fn is_overtaken(entries: &[Entry], position: usize) -> bool {
    let Some(entry) = entries.get(position) else { return false };
    let is_later = |later: &Entry| later.began_us + CLOCK_ERROR_US > entry.began_us + LATE_MS * 1_000;
    entries.iter().any(|later| matches!(later.command, Command::Update { .. }) && is_later(later))
}
