//! Routes administrators' requests, and samples the progress that operators see.

use shared::error::Failure;
use shared::wire::admin::Admin;
use shared::wire::background::BackgroundStatus;
use shared::wire::control::AdminRequest;
use shared::wire::control::Received::Base;
use shared::wire::look::NodeStatus;
use shared::wire::plan::Author;

use super::{Node, cx, view};
use crate::effect::{Effects, Reply};
use crate::hint::Hints;
use crate::ids::CallId;
use crate::look::background;
use crate::repair::Repairs;
use crate::time::Now;

impl Node {
    pub(super) fn administer(
        &mut self,
        now: Now,
        call: CallId,
        author: Author,
        request: AdminRequest,
        effects: &mut Effects,
    ) {
        match request {
            Base(Admin::Init(init)) => {
                let belongs_to = self.declared.as_ref().map(|declared| &declared.state.name);
                let mut cx = cx!(self, now, effects);
                self.bootstrap.init(&mut cx, &mut self.durable_state, call, &init, belongs_to);
            }
            _ if self.declared.is_none() => {
                let failure = Failure::Waiting { node: self.me.name.to_string() };
                cx!(self, now, effects).reply(call, Reply::Admin(Err(failure)));
            }
            _ if self.has_left => {
                let failure = Failure::Left { node: self.me.name.to_string() };
                cx!(self, now, effects).reply(call, Reply::Admin(Err(failure)));
            }
            Base(admin) if Repairs::is_asked_for(&admin) => self.repair(now, call, admin, effects),
            Base(Admin::Drain { drain }) => self.drain(now, call, drain, effects),
            Base(admin) if Hints::is_asked_for(&admin) => self.hints(now, call, &admin, effects),
            request => self.proposals.ask(&mut cx!(self, now, effects), call, author, request),
        }
        self.put_to_the_vote(now, effects);
    }

    /// Samples background work; `None` outside a cluster. Rates are measured between calls, so call it regularly with a fresh status.
    pub fn sample_background(&mut self, now: Now, status: &NodeStatus) -> Option<BackgroundStatus> {
        let (view, now) = (view!(self)?, now.monotonic);
        let readings = [
            background::rebuild(view, status),
            background::handoff(view, status),
            background::transfer(view, status, &mut self.transfers, now),
            background::repair(view, status, &self.repairs.tasks()),
        ];
        let jobs = self.meter.measure(now, readings.into_iter().flatten().collect());
        Some(background::status(view, &self.me.name, self.admission.throttle(), jobs))
    }
}
