//! Records the events of a traced request. An untraced request pays only a null check.
//!
//! The response to a traced request is delayed until its background work is done, or until the client's
//! deadline.

use std::fmt;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::rpc::{Answer, Response, Verb};
use dynamo_types::wire::trace::{Trace, TraceEvent, TraceStep, Traced, TracedAnswer};

use super::refusal::Refusal;
use crate::context::{Caller, Context};
use crate::interface::message::{Held, ReadValidity};
use crate::record::Record;
use crate::record::row::Row;
use crate::time::{Instant, Now};
use crate::version::Dot;
use crate::view::View;

/// The maximum events in a trace. A long request with many retries would only repeat itself.
pub(super) const EVENTS_MAX: usize = 512;

/// The log of a request; empty unless it is traced.
#[derive(Debug, Default)]
pub(super) struct TraceLog(Option<Box<TraceState>>);

#[derive(Debug)]
struct TraceState {
    began: Instant,
    events: Vec<TraceEvent>,
    /// The caller and the result, once the result is known.
    end: Option<(Caller, Result<TracedAnswer, Failure>)>,
}

/// A replica's response to a read, and how it was counted.
pub(super) struct TracedRead<'a> {
    pub(super) held: &'a Held,
    pub(super) validity: ReadValidity,
    /// Whether it equals the coordinator's record.
    pub(super) same: bool,
    /// Whether it counted towards R.
    pub(super) counts: bool,
    /// Whether the replica's store was restored from a copy.
    pub(super) is_outdated: bool,
}

impl TraceLog {
    /// Unwraps a traced request. The log is enabled only if it was traced.
    pub(super) fn of(cx: &Context<'_>, verb: Verb) -> (Verb, Self) {
        match verb {
            Verb::Trace(Traced::Get(get)) => (Verb::Get(get), Self::enabled(cx.now)),
            Verb::Trace(Traced::Put(put)) => (Verb::Put(put), Self::enabled(cx.now)),
            verb => (verb, Self::default()),
        }
    }

    pub(super) fn enabled(now: Now) -> Self {
        Self(Some(Box::new(TraceState { began: now.monotonic, events: Vec::new(), end: None })))
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Takes the events so far, for an update's trace.
    pub(super) fn take_events(&mut self) -> Vec<TraceEvent> {
        self.0.as_mut().map_or_default(|state| std::mem::take(&mut state.events))
    }

    /// Records that a read or write was sent to a node.
    pub(super) fn asked(&mut self, now: Now, node: NodeId, fallback_for: Option<NodeId>) {
        self.note(now, node, || TraceStep::Asked { stands_in_for: fallback_for });
    }

    /// Records the owners that were skipped because they are down.
    pub(super) fn absent(&mut self, now: Now, view: View<'_>, owners: &[NodeId]) {
        for &owner in owners.iter().filter(|&&owner| !view.members.is_not_down(owner)) {
            self.failed(now, owner, &"down; not contacted");
        }
    }

    /// Records a replica's response to a read.
    pub(super) fn answered(&mut self, now: Now, view: View<'_>, node: NodeId, traced_read: &TracedRead<'_>) {
        let Some(state) = self.0.as_deref() else { return };
        let (clock, dots) = match traced_read.held {
            Held::Record(record) => (clock_of(view, record), dots_of(view, record)),
            Held::Same => state.last_response(view.members.me),
            Held::Nothing | Held::Unreadable | Held::Digest(_) => (Vec::new(), Vec::new()),
        };
        let note = match (traced_read.held, traced_read.validity) {
            (Held::Unreadable, _) => Some("unreadable record"),
            _ if traced_read.is_outdated => Some("restored from an old copy"),
            (_, ReadValidity::CaughtUp) => None,
            (_, ReadValidity::CatchingUp) => Some("not caught up"),
            (_, ReadValidity::LostData) => Some("lost data"),
            (_, ReadValidity::Fallback) => Some("fallback replica"),
        };
        let same = traced_read.same;
        let counts = traced_read.counts;
        let note = note.map(str::to_owned);
        self.note(now, node, || TraceStep::Answered { clock, dots, same, counts, note });
    }

    /// Records the local write. `dot` is `None` for a duplicate.
    pub(super) fn minted(&mut self, now: Now, view: View<'_>, dot: Option<Dot>, record: &Record) {
        self.note(now, view.members.me, || TraceStep::Minted {
            dot: dot.map(|dot| {
                let entry = record.clock.entries().find(|(entry, _)| entry.actor == dot.actor);
                view.entry(dot, entry.map_or(now.wall, |(_, at)| at))
            }),
            clock: clock_of(view, record),
        });
    }

    /// Records an acknowledgement.
    pub(super) fn stored(
        &mut self,
        now: Now,
        node: NodeId,
        fallback_for: Option<NodeId>,
        durability: Durability,
        counts: bool,
    ) {
        self.note(now, node, || TraceStep::Stored { stands_in_for: fallback_for, durability, counts });
    }

    pub(super) fn failed(&mut self, now: Now, node: NodeId, reason: &dyn fmt::Display) {
        self.note(now, node, || TraceStep::Failed { reason: reason.to_string() });
    }

    /// Records that a node became unreachable, if its response is outstanding.
    pub(super) fn unreachable(&mut self, now: Now, node: NodeId) {
        if self.0.as_deref().is_some_and(|state| state.awaits(node)) {
            self.failed(now, node, &"became unreachable");
        }
    }

    /// Records a timeout for every outstanding response.
    pub(super) fn unresponsive(&mut self, now: Now) {
        let Some(state) = self.0.as_deref() else { return };
        let mut asked: Vec<NodeId> = state.events.iter().map(|event| event.node).collect();
        asked.sort();
        asked.dedup();
        asked.retain(|&node| state.awaits(node));
        asked.into_iter().for_each(|node| self.failed(now, node, &"no response"));
    }

    /// Records a read repair.
    pub(super) fn repaired(&mut self, now: Now, owner: NodeId) {
        self.note(now, owner, || TraceStep::Repaired);
    }

    /// Records that a hint was stored.
    pub(super) fn hinted(&mut self, now: Now, owner: NodeId) {
        self.note(now, owner, || TraceStep::Hinted);
    }

    /// Responds to an untraced request. For a traced one, saves the result until the trace is complete.
    pub(super) fn answer(&mut self, cx: &mut Context<'_>, caller: Caller, response: Response) {
        let (reached, result) = match response.result {
            Ok(Answer::Got(got)) if self.is_enabled() => (Some(got.replicas), Ok(TracedAnswer::Got(got))),
            Ok(Answer::Written(done)) if self.is_enabled() => {
                (Some(done.replicas), Ok(TracedAnswer::Written(done)))
            }
            Err(failure) if self.is_enabled() => (None, Err(failure)),
            _ => return cx.respond(caller, response),
        };
        if let Err(failure) = &result {
            cx.count_failure(failure);
        }
        if let Some(reached) = reached {
            self.note(cx.now, cx.me.node, || TraceStep::Quorum { reached });
        }
        if let Some(state) = &mut self.0 {
            state.end = Some((caller, result));
        }
    }

    /// Sends the trace, if the request is traced and has its result.
    pub(super) fn respond(&mut self, cx: &mut Context<'_>, view: View<'_>, owners: &[NodeId], needed: u8) {
        if self.0.as_deref().is_none_or(|state| state.end.is_none()) {
            return;
        }
        self.unresponsive(cx.now);
        let Some(state) = self.0.take() else { return };
        let TraceState { events, end: Some((caller, result)), .. } = *state else { return };
        let coordinator = cx.me.node;
        let owners = owners.to_vec();
        let trace = Trace { coordinator, owners, needed, events, result };
        cx.answer(caller, view.state().version, Ok(Answer::Traced(Box::new(trace))));
    }

    /// The caller that is waiting for the trace, once the result is known.
    pub(super) fn into_caller(self) -> Option<Caller> {
        self.0.and_then(|state| state.end).map(|(caller, _)| caller)
    }

    fn note(&mut self, now: Now, node: NodeId, step: impl FnOnce() -> TraceStep) {
        let Some(state) = &mut self.0 else { return };
        if state.events.len() < EVENTS_MAX {
            let at_us = now.monotonic.0.saturating_sub(state.began.0);
            state.events.push(TraceEvent { at_us, node, step: step() });
        }
    }
}

impl TraceState {
    /// Whether a node's latest request is unanswered.
    fn awaits(&self, node: NodeId) -> bool {
        let of_node = self.events.iter().rev().filter(|event| event.node == node);
        let mut outstanding = of_node.filter_map(|event| match event.step {
            TraceStep::Asked { .. } => Some(true),
            TraceStep::Answered { .. } | TraceStep::Stored { .. } | TraceStep::Failed { .. } => Some(false),
            _ => None,
        });
        outstanding.next().unwrap_or(false)
    }

    /// The clock and dots in a node's latest response.
    fn last_response(&self, node: NodeId) -> (Vec<ClockEntry>, Vec<ClockEntry>) {
        let of_node = self.events.iter().rev().filter(|event| event.node == node);
        let mut held = of_node.filter_map(|event| match &event.step {
            TraceStep::Answered { clock, dots, .. } => Some((clock.clone(), dots.clone())),
            _ => None,
        });
        held.next().unwrap_or_default()
    }
}

/// Fails a traced request that could not start. A missing quorum yields a trace that shows which owners are
/// down. Other failures are returned as they are.
pub(super) fn refuse(
    cx: &mut Context<'_>,
    view: View<'_>,
    caller: Caller,
    traced: &Traced,
    refusal: Refusal,
) {
    let Failure::QuorumNotMet { needed, .. } = refusal.failure else {
        return refusal.send(cx, view, caller);
    };
    let row = match traced {
        Traced::Get(get) => Row::new(get.bucket, get.key.clone()),
        Traced::Put(put) => Row::new(put.bucket, put.key.clone()),
    };
    let owners = view.preference_list(&row).readers;
    let mut log = TraceLog::enabled(cx.now);
    log.absent(cx.now, view, &owners);
    log.answer(cx, caller, Response::new(view.state().version, Err(refusal.failure)));
    log.respond(cx, view, &owners, needed);
}

fn clock_of(view: View<'_>, record: &Record) -> Vec<ClockEntry> {
    record.clock.entries().map(|(dot, at)| view.entry(dot, at)).collect()
}

fn dots_of(view: View<'_>, record: &Record) -> Vec<ClockEntry> {
    let siblings = record.siblings.iter().map(|(&dot, sibling)| view.entry(dot, sibling.stamp.wall));
    // A typed key may have thousands of entries, so each actor's latest write stands for its own.
    let typed = record
        .clock
        .entries()
        .filter(|(dot, _)| record.active_typed().is_some() && !record.siblings.contains_key(dot));
    siblings.chain(typed.map(|(dot, at)| view.entry(dot, at))).collect()
}
