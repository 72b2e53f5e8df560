//! Holds the requests that a joiner forwards before this node has adopted the version that admits it.
//!
//! Other messages from a non-member are dropped and resent. A forwarded request is not, so its outcome would be unknown.

use dynamo_types::id::NodeId;

use super::{Effects, Node, Now, cx, view};
use crate::coordinator::deadline::left_ms;
use crate::interface::message::Body;
use crate::metadata::VersionId;
use crate::time::Instant;

/// Further requests are dropped.
const EARLY_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct EarlyRequest {
    from: NodeId,
    /// The sender's metadata version.
    version: u64,
    arrived: Instant,
    body: Body,
}

impl Node {
    /// Routes a forwarded request, or holds it if a newer version may admit its sender.
    pub(super) fn on_forward(
        &mut self,
        now: Now,
        (from, version_id): (NodeId, Option<VersionId>),
        body: Body,
        effects: &mut Effects,
    ) {
        let version = version_id.map_or(0, |id| id.version);
        let is_early = self
            .metadata
            .as_ref()
            .is_some_and(|own| own.state.version < version && !own.state.members.contains_key(&from));
        if !is_early {
            self.route_member_message(now, from, body, effects);
        } else if self.early_requests.len() < EARLY_MAX {
            self.early_requests.push(EarlyRequest { from, version, arrived: now.monotonic, body });
        }
    }

    /// Routes the held requests whose version this node has reached. Their timeouts have run in the meantime.
    pub(super) fn resume_early_requests(&mut self, now: Now, effects: &mut Effects) {
        for mut early in std::mem::take(&mut self.early_requests) {
            let Some(view) = view!(self).filter(|view| !view.state().is_expelled(early.from)) else {
                continue;
            };
            if view.state().version < early.version {
                self.early_requests.push(early);
                continue;
            }
            if let Body::Forward { request, .. } = &mut early.body {
                let deadline = early.arrived.plus_ms(request.timeout_ms.into());
                request.shorten_to(left_ms(&cx!(self, now, effects), view, early.arrived, deadline));
            }
            self.route_member_message(now, early.from, early.body, effects);
        }
    }
}
