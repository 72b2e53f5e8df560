//! Reports the outcome of each command: to its administrator if that is known in time, and otherwise to the audit log.

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::Command;

use super::request::{RecentVersions, Request, no_majority};
use crate::context::Context;
use crate::interface::effect::{FinalOutcome, Notice, Reply};
use crate::metadata::VersionId;
use crate::metadata_sync::proposer::Absent;
use crate::view::View;

/// How long after its expiry a decided command may still be acknowledged.
const CONFIRMATION_MS: u64 = 1_000;

/// A command whose version was decided.
#[derive(Debug)]
pub(super) struct Decided {
    pub(super) request: Request,
    pub(super) done: Done,
    pub(super) version_id: VersionId,
    /// False for a plan that leaves most of its voters unreachable. It is acknowledged once this node has stored it.
    pub(super) needs_majority: bool,
}

impl Decided {
    fn may_be_acknowledged(&self, view: View<'_>) -> bool {
        // A revocation can close the connections that would confirm it. A majority has accepted it, and so settles it.
        let is_cut_off = matches!(self.request.command, Command::Revoke { .. }) && !view.reaches_quorum();
        view.state().includes(self.version_id)
            && (!self.needs_majority || is_cut_off || view.is_on_majority(self.version_id.version))
    }
}

/// The commands that no longer need a round.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    pub(super) recent: RecentVersions,
    /// They are acknowledged once a majority has stored their version, so that every surviving member learns it.
    decided: Vec<Decided>,
    /// Their administrators were told that the outcome is unknown.
    unknown: Vec<Request>,
}

impl Outcomes {
    pub(super) fn await_majority(&mut self, decided: Decided) {
        self.decided.push(decided);
    }

    /// Responds that the outcome is unknown, and keeps watching for it.
    pub(super) fn give_up(&mut self, cx: &mut Context<'_>, request: Request, failure: Failure) {
        cx.reply(request.call, Reply::Command(Err(failure)));
        self.unknown.push(request);
    }

    /// `is_provisional`: the current version may still be discarded.
    pub(super) fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>, is_provisional: bool) {
        let state = view.state();
        for decided in std::mem::take(&mut self.decided) {
            if decided.may_be_acknowledged(view) {
                cx.reply(decided.request.call, Reply::Command(Ok(decided.done)));
            } else if cx.now.monotonic >= decided.request.expires_at.plus_ms(CONFIRMATION_MS) {
                let absent = Absent::of(view, |voter| view.version_of(voter) >= decided.version_id.version);
                self.give_up(cx, decided.request, no_majority(state, &absent));
            } else {
                self.decided.push(decided);
            }
        }
        if is_provisional {
            return;
        }
        for request in self.unknown.extract_if(.., |request| !request.may_yet_be_decided(state)) {
            let outcome = match request.decided(state, &self.recent) {
                Some(attempt) => FinalOutcome::Applied(attempt.done.clone()),
                None if request.has_seen_rivals(state, &self.recent) => FinalOutcome::Discarded,
                None => FinalOutcome::NotInEffect,
            };
            cx.publish(Notice::Outcome { call: request.call, outcome });
        }
    }

    /// Acknowledges the decided commands of a node that is evicted. It will not see a majority.
    pub(super) fn evicted(&mut self, cx: &mut Context<'_>) {
        for decided in self.decided.drain(..) {
            cx.reply(decided.request.call, Reply::Command(Ok(decided.done)));
        }
    }
}
