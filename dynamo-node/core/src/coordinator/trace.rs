//! Records the events of a traced request. An untraced request pays only a null check.
//!
//! The response to a traced request is delayed until its background work is done, or until the client's
//! deadline.

use std::fmt;

use shared::error::Failure;
use shared::id::NodeId;
use shared::level::Durability;
use shared::wire::client::ClockEntry;
use shared::wire::rpc::{Answer, Verb};
use shared::wire::trace::{Trace, TraceEvent, TraceStep, Traced, TracedAnswer};

use crate::context::{Caller, Context};
use crate::message::{Held, Standing};
use crate::record::Record;
use crate::row::Row;
use crate::time::{Instant, Now};
use crate::version::Dot;
use crate::view::View;

/// The maximum events in a trace. A long request with many retries would only repeat itself.
pub(super) const EVENTS_MAX: usize = 512;

/// The log of a request; empty unless it is traced.
#[derive(Debug, Default)]
pub(super) struct Log(Option<Box<Account>>);

#[derive(Debug)]
struct Account {
    began: Instant,
    events: Vec<TraceEvent>,
    /// The caller and the result, once the result is known.
    end: Option<(Caller, Result<TracedAnswer, Failure>)>,
}

/// A replica's response to a read, and how it was counted.
pub(super) struct Said<'a> {
    pub(super) held: &'a Held,
    pub(super) standing: Standing,
    /// Whether it equals the coordinator's record.
    pub(super) same: bool,
    /// Whether it counted towards R.
    pub(super) counts: bool,
    /// Whether the replica's store was restored from a copy.
    pub(super) is_outdated: bool,
}

impl Log {
    /// Unwraps a traced request. The log is enabled only if it was traced.
    pub(super) fn of(cx: &Context<'_>, verb: Verb) -> (Verb, Self) {
        match verb {
            Verb::Trace(Traced::Get(get)) => (Verb::Get(get), Self::begun(cx.now)),
            Verb::Trace(Traced::Put(put)) => (Verb::Put(put), Self::begun(cx.now)),
            verb => (verb, Self::default()),
        }
    }

    pub(super) fn begun(now: Now) -> Self {
        Self(Some(Box::new(Account { began: now.monotonic, events: Vec::new(), end: None })))
    }

    pub(super) fn is_kept(&self) -> bool {
        self.0.is_some()
    }

    /// Takes the events so far, for an update's trace.
    pub(super) fn take_events(&mut self) -> Vec<TraceEvent> {
        self.0.as_mut().map(|account| std::mem::take(&mut account.events)).unwrap_or_default()
    }

    /// Records that a read or write was sent to a node.
    pub(super) fn asked(&mut self, now: Now, node: NodeId, stands_in_for: Option<NodeId>) {
        self.note(now, node, || TraceStep::Asked { stands_in_for });
    }

    /// Records the owners that were skipped because they are down.
    pub(super) fn absent(&mut self, now: Now, view: View<'_>, owners: &[NodeId]) {
        for &owner in owners.iter().filter(|&&owner| !view.members.is_not_down(owner)) {
            self.failed(now, owner, &"down; not contacted");
        }
    }

    /// Records a replica's response to a read.
    pub(super) fn answered(&mut self, now: Now, view: View<'_>, node: NodeId, said: &Said<'_>) {
        let Some(account) = self.0.as_deref() else { return };
        let (clock, dots) = match said.held {
            Held::Record(record) => (clock_of(view, record), dots_of(view, record)),
            Held::Same => account.holds(view.members.me),
            Held::Nothing | Held::Unreadable | Held::Digest(_) => (Vec::new(), Vec::new()),
        };
        let note = match (said.held, said.standing) {
            (Held::Unreadable, _) => Some("unreadable record"),
            _ if said.is_outdated => Some("restored from an old copy"),
            (_, Standing::Compared) => None,
            (_, Standing::Uncompared) => Some("not caught up since it started"),
            (_, Standing::LostData) => Some("lost data"),
            (_, Standing::Fallback) => Some("fallback replica"),
        };
        let (same, counts, note) = (said.same, said.counts, note.map(str::to_owned));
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
        stands_in_for: Option<NodeId>,
        durability: Durability,
        counts: bool,
    ) {
        self.note(now, node, || TraceStep::Stored { stands_in_for, durability, counts });
    }

    pub(super) fn failed(&mut self, now: Now, node: NodeId, reason: &dyn fmt::Display) {
        self.note(now, node, || TraceStep::Failed { reason: reason.to_string() });
    }

    /// Records that a node became unreachable, if its response is outstanding.
    pub(super) fn unreachable(&mut self, now: Now, node: NodeId) {
        if self.0.as_deref().is_some_and(|account| account.awaits(node)) {
            self.failed(now, node, &"became unreachable");
        }
    }

    /// Records a timeout for every outstanding response.
    pub(super) fn silent(&mut self, now: Now) {
        let Some(account) = self.0.as_deref() else { return };
        let mut asked: Vec<NodeId> = account.events.iter().map(|event| event.node).collect();
        asked.sort();
        asked.dedup();
        asked.retain(|&node| account.awaits(node));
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
    pub(super) fn answer(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        result: Result<Answer, Failure>,
    ) {
        let (reached, result) = match result {
            Ok(Answer::Got(got)) if self.is_kept() => (Some(got.replicas), Ok(TracedAnswer::Got(got))),
            Ok(Answer::Written(done)) if self.is_kept() => {
                (Some(done.replicas), Ok(TracedAnswer::Written(done)))
            }
            Err(failure) if self.is_kept() => (None, Err(failure)),
            result => return cx.answer(caller, view.state().version, result),
        };
        if let Err(failure) = &result {
            cx.count_failure(failure);
        }
        if let Some(reached) = reached {
            self.note(cx.now, cx.me.node, || TraceStep::Quorum { reached });
        }
        if let Some(account) = &mut self.0 {
            account.end = Some((caller, result));
        }
    }

    /// Sends the trace, if the request is traced and has its result.
    pub(super) fn tell(&mut self, cx: &mut Context<'_>, view: View<'_>, owners: &[NodeId], needed: u8) {
        if self.0.as_deref().is_none_or(|account| account.end.is_none()) {
            return;
        }
        self.silent(cx.now);
        let Some(account) = self.0.take() else { return };
        let Account { events, end: Some((caller, result)), .. } = *account else { return };
        let (coordinator, owners) = (cx.me.node, owners.to_vec());
        let trace = Trace { coordinator, owners, needed, events, result };
        cx.answer(caller, view.state().version, Ok(Answer::Traced(Box::new(trace))));
    }

    /// The caller that is waiting for the trace, once the result is known.
    pub(super) fn into_caller(self) -> Option<Caller> {
        self.0.and_then(|account| account.end).map(|(caller, _)| caller)
    }

    fn note(&mut self, now: Now, node: NodeId, step: impl FnOnce() -> TraceStep) {
        let Some(account) = &mut self.0 else { return };
        if account.events.len() < EVENTS_MAX {
            let at_us = now.monotonic.0.saturating_sub(account.began.0);
            account.events.push(TraceEvent { at_us, node, step: step() });
        }
    }
}

impl Account {
    /// Whether a node's latest request is unanswered.
    fn awaits(&self, node: NodeId) -> bool {
        let of_node = self.events.iter().rev().filter(|event| event.node == node);
        let mut told = of_node.filter_map(|event| match event.step {
            TraceStep::Asked { .. } => Some(true),
            TraceStep::Answered { .. } | TraceStep::Stored { .. } | TraceStep::Failed { .. } => Some(false),
            _ => None,
        });
        told.next().unwrap_or(false)
    }

    /// The clock and dots in a node's latest response.
    fn holds(&self, node: NodeId) -> (Vec<ClockEntry>, Vec<ClockEntry>) {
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
    failure: Failure,
) {
    let Failure::QuorumNotMet { needed, .. } = failure else {
        return cx.answer(caller, view.state().version, Err(failure));
    };
    let row = match traced {
        Traced::Get(get) => Row::new(get.bucket, get.key.clone()),
        Traced::Put(put) => Row::new(put.bucket, put.key.clone()),
    };
    let owners = view.preference_list(&row).readers;
    let mut log = Log::begun(cx.now);
    log.absent(cx.now, view, &owners);
    log.answer(cx, view, caller, Err(failure));
    log.tell(cx, view, &owners, needed);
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
