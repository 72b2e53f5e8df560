//! Refuses the clients of a node that may have been declared lost (rule P12).

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::Verb;

use crate::context::Context;
use crate::interface::effect::{Departure, Service};
use crate::view::View;

/// The failure of a client's request, unless this node serves it. Clients of every release then try another node.
pub(super) fn of_request(cx: &Context<'_>, view: View<'_>, verb: &Verb) -> Option<Failure> {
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
