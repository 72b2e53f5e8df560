//! Fails a request that has written nothing.

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::{Response, Verb};

use crate::context::{Caller, Context};
use crate::interface::effect::{Departure, Service};
use crate::view::View;

#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) failure: Failure,
    /// Whether the failure will outlast a prompt retry on this node.
    pub(super) is_final: bool,
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        Self { failure, is_final: false }
    }
}

impl Refusal {
    pub(super) fn send(self, cx: &mut Context<'_>, view: View<'_>, caller: Caller) {
        let mut response = Response::new(view.state().version, Err(self.failure));
        response.is_final = self.is_final;
        cx.respond(caller, response);
    }
}

/// The failure of a client's request on a node that may have been declared lost (rule P12), or is about to be released.
/// The client then tries another node.
pub(super) fn out_of_service(cx: &Context<'_>, view: View<'_>, verb: &Verb) -> Option<Failure> {
    match view.members.service {
        // It may be released at any moment, and members then ignore it.
        Service::Serving
            if view.members.departure.stage() == Departure::Drained && !matches!(verb, Verb::Map { .. }) =>
        {
            Some(Failure::Stopping { node: cx.name() })
        }
        Service::Serving => None,
        Service::Checking if matches!(verb, Verb::Map { .. }) => None,
        Service::Checking | Service::AwaitingUpgrade => {
            Some(Failure::QuorumNotMet { needed: view.state().quorum.r(), reached: 0, uncompared: 0 })
        }
        Service::Suspended => Some(Failure::Left { node: cx.name() }),
    }
}
