//! Routes queries and commands, and samples the progress that operators see.

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::{Command, Query};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::background::BackgroundStatus;
use dynamo_types::wire::plan::Author;

use super::{Node, cx, metadata_view, view};
use crate::ids::CallId;
use crate::interface::effect::{Effects, Notice, Reply, Service};
use crate::interface::message::Body;
use crate::query::{self, background, stored};
use crate::store::Found;
use crate::time::Now;
use crate::view::View;

impl Node {
    /// A query that reads the store comes here a second time, with what was `found`.
    pub(super) fn on_query(
        &mut self,
        now: Now,
        call: CallId,
        query: Query,
        found: Option<Found>,
        effects: &mut Effects,
    ) {
        if let Some((metadata, base)) = self.metadata.as_ref().zip(self.base)
            && stored::is_for_export(&query)
        {
            let view = View { metadata, base, members: &self.members, actors: &self.actors };
            return stored::handle(&mut cx!(self, now, effects), view, call, query, found);
        }
        let sources = query::Sources {
            transfers: &self.transfers,
            rebalance: &self.rebalance,
            purger: &self.purger,
            anti_entropy: &self.anti_entropy,
            repairs: &self.repairs,
            hints: &self.hints,
            coordinating: self.coordinating(),
            started: self.started,
            has_left: self.has_left,
        };
        query::handle(&mut cx!(self, now, effects), metadata_view!(self), &sources, call, query, found);
    }

    /// Runs a command that concerns only this node, and proposes any other as a change of the metadata.
    pub(super) fn on_command(
        &mut self,
        now: Now,
        call: CallId,
        author: Author,
        command: Command,
        effects: &mut Effects,
    ) {
        let refusal = if is_about_data(&command) { self.upgrade_refusal() } else { None };
        let mut cx = cx!(self, now, effects);
        let reply = |result: Result<(), Failure>| Reply::Command(result.map(|()| Done::Begun));
        let local_quorums = matches!(command, Command::InitLocalQuorums(_));
        match (command, metadata_view!(self)) {
            (Command::Init(init) | Command::InitLocalQuorums(init), _) => {
                let belongs_to = self.metadata.as_ref().map(|metadata| &metadata.state.name);
                self.bootstrap.init(&mut cx, &mut self.durable_state, call, &init, local_quorums, belongs_to);
            }
            (_, None) if self.metadata.is_none() => {
                cx.reply(call, reply(Err(Failure::Waiting { node: cx.name() })));
            }
            (_, None) => cx.reply(call, reply(Err(Failure::Left { node: cx.name() }))),
            _ if let Some(reason) = refusal => cx.reply(call, reply(Err(Failure::Refused { reason }))),
            (Command::Repair(scope), Some(view)) => {
                cx.reply(call, reply(self.repairs.begin_repair(&cx, view, scope)));
                self.advance_anti_entropy(now, effects);
            }
            (Command::Verify(scope), Some(view)) => {
                cx.reply(call, reply(self.repairs.begin_verify(&cx, view, scope)));
                self.advance_anti_entropy(now, effects);
            }
            (Command::DropQuarantined { keys }, _) => {
                self.repairs.drop_quarantined(&mut cx, call, keys);
                self.advance_anti_entropy(now, effects);
            }
            (Command::SendHints { owner }, _) => {
                self.hints.send(&mut cx, owner);
                cx.reply(call, reply(Ok(())));
            }
            (Command::DropHints { owner, accepts_loss }, Some(view)) => {
                let result = self.hints.drop_hints(&mut cx, view, owner, accepts_loss);
                cx.reply(call, reply(result));
            }
            (Command::Drain { drain }, _) => self.drain(now, call, drain, effects),
            (_, Some(view)) if view.members.service == Service::Suspended => {
                let reason = format!(
                    "{} was declared lost by nodes whose metadata has diverged from its own; nothing was changed: run \
                     `dynamo-ctl doctor`",
                    cx.name()
                );
                cx.reply(call, reply(Err(Failure::Refused { reason })));
            }
            (command, Some(view)) => self.proposals.submit(&mut cx, view, call, author, command),
        }
        self.advance_proposals(now, effects);
    }

    /// Starts or stops draining, and notifies live peers immediately.
    fn drain(&mut self, now: Now, call: CallId, drain: bool, effects: &mut Effects) {
        let since = self.members.draining_since.unwrap_or(now.monotonic);
        self.members.draining_since = drain.then_some(since);
        let mut cx = cx!(self, now, effects);
        self.members.liveness.up().for_each(|member| cx.send(member, Body::Pong));
        if view!(self).is_some() {
            self.hints.refresh_counts(&mut cx);
        }
        cx.publish(Notice::Draining { is_draining: drain });
        cx.reply(call, Reply::Command(Ok(Done::Begun)));
    }

    /// Samples background work; `None` outside a cluster. Rates are measured between calls, so call it regularly with a fresh status.
    pub fn sample_background(&mut self, now: Now, status: &NodeReport) -> Option<BackgroundStatus> {
        let view = view!(self)?;
        let now = now.monotonic;
        let readings = [
            background::rebuild(view, status),
            background::handoff(view, status),
            background::transfer(view, status, &self.transfers, self.anti_entropy.is_rate_limited(), now),
            background::repair(view, status, &self.repairs.tasks()),
        ];
        let jobs = self.meter.measure(now, readings.into_iter().flatten().collect());
        Some(background::status(view, &self.me.name, self.admission.throttle(), jobs))
    }
}

/// Whether a command works on this node's records or hints.
fn is_about_data(command: &Command) -> bool {
    matches!(
        command,
        Command::Repair(_)
            | Command::Verify(_)
            | Command::DropQuarantined { .. }
            | Command::SendHints { .. }
            | Command::DropHints { .. }
    )
}
