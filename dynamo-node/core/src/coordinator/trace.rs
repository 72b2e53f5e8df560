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

/// How many events an account has room for: a request that lasts long beside nodes which are asked over and over says the same
/// many times.
pub(super) const EVENTS_MAX: usize = 512;

/// The log of a request; empty unless it is traced.
#[derive(Debug, Default)]
pub(super) struct Log(Option<Box<Account>>);

#[derive(Debug)]
struct Account {
    began: Instant,
    events: Vec<TraceEvent>,
    /// Who waits for it, and what a client would have been told, since that is known.
    end: Option<(Caller, Result<TracedAnswer, Failure>)>,
}

/// What a replica has answered to a read, and what that was worth.
pub(super) struct Said<'a> {
    pub(super) held: &'a Held,
    pub(super) standing: Standing,
    /// Whether the coordinator holds the same.
    pub(super) same: bool,
    /// Whether it counted.
    pub(super) counts: bool,
    /// Whether its store was brought back from a copy.
    pub(super) is_outdated: bool,
}

impl Log {
    /// What is to be done, and the log to keep of it.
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

    /// Whether somebody wants it.
    pub(super) fn is_kept(&self) -> bool {
        self.0.is_some()
    }

    /// Takes the events so far, for a trace that has its own form.
    pub(super) fn take_events(&mut self) -> Vec<TraceEvent> {
        self.0.as_mut().map(|account| std::mem::take(&mut account.events)).unwrap_or_default()
    }

    /// A node was asked, or sent the record.
    pub(super) fn asked(&mut self, now: Now, node: NodeId, stands_in_for: Option<NodeId>) {
        self.note(now, node, || TraceStep::Asked { stands_in_for });
    }

    /// Owners that are down are not asked.
    pub(super) fn absent(&mut self, now: Now, view: View<'_>, owners: &[NodeId]) {
        for &owner in owners.iter().filter(|&&owner| !view.members.is_not_down(owner)) {
            self.failed(now, owner, &"down; not contacted");
        }
    }

    /// A replica has answered a read.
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

    /// The write is applied here, under this dot; `None`: it was known already.
    pub(super) fn minted(&mut self, now: Now, view: View<'_>, dot: Option<Dot>, record: &Record) {
        self.note(now, view.members.me, || TraceStep::Minted {
            dot: dot.map(|dot| {
                let entry = record.clock.entries().find(|(entry, _)| entry.actor == dot.actor);
                view.entry(dot, entry.map_or(now.wall, |(_, at)| at))
            }),
            clock: clock_of(view, record),
        });
    }

    /// A node has the record.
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

    /// A node has refused or failed.
    pub(super) fn failed(&mut self, now: Now, node: NodeId, reason: &dyn fmt::Display) {
        self.note(now, node, || TraceStep::Failed { reason: reason.to_string() });
    }

    /// A node is not counted on any more; worth a word if its answer is awaited.
    pub(super) fn unreachable(&mut self, now: Now, node: NodeId) {
        if self.0.as_deref().is_some_and(|account| account.awaits(node)) {
            self.failed(now, node, &"became unreachable");
        }
    }

    /// Those who were asked and are not waited for any longer.
    pub(super) fn silent(&mut self, now: Now) {
        let Some(account) = self.0.as_deref() else { return };
        let mut asked: Vec<NodeId> = account.events.iter().map(|event| event.node).collect();
        asked.sort();
        asked.dedup();
        asked.retain(|&node| account.awaits(node));
        asked.into_iter().for_each(|node| self.failed(now, node, &"no response"));
    }

    /// An owner that held less is sent what the others hold.
    pub(super) fn repaired(&mut self, now: Now, owner: NodeId) {
        self.note(now, owner, || TraceStep::Repaired);
    }

    /// A hint is kept for an owner.
    pub(super) fn hinted(&mut self, now: Now, owner: NodeId) {
        self.note(now, owner, || TraceStep::Hinted);
    }

    /// The client is answered; whoever traces has to wait for the rest.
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

    /// Nothing is left to tell, or no time to wait for it: whoever traces is told.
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

    /// Who waits for the account, if the client would have been answered already.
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
    /// Whether the last that is known of a node is that it was asked.
    fn awaits(&self, node: NodeId) -> bool {
        let of_node = self.events.iter().rev().filter(|event| event.node == node);
        let mut told = of_node.filter_map(|event| match event.step {
            TraceStep::Asked { .. } => Some(true),
            TraceStep::Answered { .. } | TraceStep::Stored { .. } | TraceStep::Failed { .. } => Some(false),
            _ => None,
        });
        told.next().unwrap_or(false)
    }

    /// What a node has answered last: its clock and its dots.
    fn holds(&self, node: NodeId) -> (Vec<ClockEntry>, Vec<ClockEntry>) {
        let of_node = self.events.iter().rev().filter(|event| event.node == node);
        let mut held = of_node.filter_map(|event| match &event.step {
            TraceStep::Answered { clock, dots, .. } => Some((clock.clone(), dots.clone())),
            _ => None,
        });
        held.next().unwrap_or_default()
    }
}

/// Answers a traced request that was not begun. Too few nodes in reach is something to give an account of: who is down. What is
/// wrong with the request itself is said as ever.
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
