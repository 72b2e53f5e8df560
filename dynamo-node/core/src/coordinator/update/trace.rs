//! Records the rounds of traced requests.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::conditional::{RoundEvent, RoundPhase, RoundStep, UpdateTrace};
use dynamo_types::wire::rpc::Answer;
use dynamo_types::wire::trace::{Trace, TraceEvent, TraceStep, TracedAnswer};

use super::waiter::{Task, Waiter};
use crate::context::Context;
use crate::coordinator::trace::EVENTS_MAX;
use crate::interface::message::KeyVote;
use crate::record::row::Row;
use crate::view::View;

/// Adds an event to the traced requests of a batch.
pub(super) fn note(
    cx: &Context<'_>,
    batch: &mut [Waiter],
    node: NodeId,
    phase: RoundPhase,
    step: impl Fn() -> RoundStep,
) {
    for Waiter { events, stopwatch, .. } in batch {
        if let Some(events) = events.as_mut().filter(|events| events.len() < EVENTS_MAX) {
            events.push(RoundEvent::new(
                cx.now.monotonic.0.saturating_sub(stopwatch.began.0),
                node,
                phase,
                step(),
            ));
        }
    }
}

/// Adds what the read or the write of a convergent round has traced.
pub(super) fn note_steps(cx: &Context<'_>, batch: &mut [Waiter], phase: RoundPhase, events: Vec<TraceEvent>) {
    for TraceEvent { node, step, .. } in events {
        let step = match step {
            TraceStep::Asked { .. } => RoundStep::Sent,
            TraceStep::Answered { counts: true, .. } | TraceStep::Stored { counts: true, .. } => {
                RoundStep::Acknowledged
            }
            TraceStep::Answered { note: Some(reason), .. } | TraceStep::Failed { reason } => {
                RoundStep::Failed(reason)
            }
            _ => continue,
        };
        note(cx, batch, node, phase, || step.clone());
    }
}

pub(super) fn step_of(view: View<'_>, vote: &KeyVote) -> RoundStep {
    RoundStep::Failed(match vote {
        KeyVote::Applied(_) | KeyVote::Granted { .. } => return RoundStep::Acknowledged,
        KeyVote::Preempted(ballot) => {
            format!("promised a later round to {}", view.state().name_of(ballot.node))
        }
        KeyVote::Missing => "no longer has the proposal; resending".to_owned(),
        KeyVote::Outdated(_) => "the round began before a tombstone collection".to_owned(),
        KeyVote::WrongPlacement => "ring version mismatch; retrying".to_owned(),
        KeyVote::Abstains => "not voting until it has caught up".to_owned(),
        KeyVote::Failed(failure) => failure.to_string(),
    })
}

/// The response to a traced request.
pub(super) fn answer(
    cx: &mut Context<'_>,
    view: View<'_>,
    row: &Row,
    (task, needed): (&Task, u8),
    events: Vec<RoundEvent>,
    result: Result<Answer, Failure>,
) -> Answer {
    if let Err(failure) = &result {
        cx.count_failure(failure);
    }
    let coordinator = cx.me.node;
    let owners = view.placed(row).holders().to_vec();
    let of_update = |result, events| {
        let mut trace = Box::new(UpdateTrace::new(coordinator, owners.clone(), needed, result));
        trace.events = events;
        Answer::UpdateTraced(trace)
    };
    let result = match (result, task) {
        (Ok(Answer::Updated(updated)), _) => return of_update(Ok(updated), events),
        (Err(failure), Task::Update(_)) => return of_update(Err(failure), events),
        (Ok(Answer::Got(got)), _) => Ok(TracedAnswer::Got(got)),
        (Ok(Answer::Written(written)), _) => Ok(TracedAnswer::Written(written)),
        (Ok(other), _) => return other,
        (Err(failure), _) => Err(failure),
    };
    let events = last_phase(&events, &result, needed);
    Answer::Traced(Box::new(Trace { coordinator, owners, needed, events, result }))
}

/// The trace of a get or put has no phases, so it shows only the last one.
fn last_phase(events: &[RoundEvent], result: &Result<TracedAnswer, Failure>, reached: u8) -> Vec<TraceEvent> {
    let events = events.chunk_by(|one, next| one.phase == next.phase).next_back().unwrap_or_default();
    let convert = |event: &RoundEvent| {
        let step = match (&event.step, result) {
            (RoundStep::Sent, _) => TraceStep::Asked { stands_in_for: None },
            (RoundStep::Acknowledged, Ok(TracedAnswer::Got(got))) => {
                let dots = got.siblings.iter().map(|sibling| sibling.dot.clone()).collect();
                TraceStep::Answered { clock: got.clock.clone(), dots, same: true, counts: true, note: None }
            }
            (RoundStep::Acknowledged, Ok(_)) => {
                TraceStep::Stored { stands_in_for: None, durability: Durability::Synced, counts: true }
            }
            (RoundStep::Failed(reason), _) => TraceStep::Failed { reason: reason.clone() },
            (RoundStep::Majority, Ok(_)) => TraceStep::Quorum { reached },
            _ => return None,
        };
        Some(TraceEvent { at_us: event.at_us, node: event.node, step })
    };
    events.iter().filter_map(convert).collect()
}
