//! Looks back at what a handler has sent. Nothing leaves the node until the whole input is handled.

use dynamo_types::wire::rpc::Response;

use super::Context;
use crate::interface::effect::{Effect, Reply};
use crate::interface::message::{Body, Envelope};

/// A position among the outputs of one input.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark {
    effects: usize,
    local_messages: usize,
}

impl Context<'_> {
    pub(crate) fn mark(&self) -> Mark {
        Mark { effects: self.effects.as_slice().len(), local_messages: self.local_messages.len() }
    }

    pub(crate) fn effects_since(&self, mark: Mark) -> &[Effect] {
        self.effects.as_slice().get(mark.effects..).unwrap_or_default()
    }

    /// The responses to clients and to forwarding nodes. No local message may have been delivered since `mark`.
    pub(crate) fn responses_since(&mut self, mark: Mark) -> impl Iterator<Item = &mut Response> {
        let effects = self.effects.as_mut_slice().iter_mut().skip(mark.effects);
        let sent = effects.filter_map(|effect| match effect {
            Effect::Reply(_, Reply::Client(response)) => Some(response),
            Effect::Send(Envelope { body, .. }) => response_in(body),
            _ => None,
        });
        sent.chain(self.local_messages.iter_mut().skip(mark.local_messages).filter_map(response_in))
    }
}

fn response_in(body: &mut Body) -> Option<&mut Response> {
    if let Body::Forwarded { response, .. } = body { Some(response) } else { None }
}
