//! Recognises the protocol events at which faults are aimed.

use dynamo_core::interface::effect::{Effect, Notice, Reply};
use dynamo_core::interface::message::{AntiEntropyMessage, Body, Transfer};
use dynamo_core::metadata::ClusterState;
use dynamo_core::store::{OpKind, StoreOp};
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::rpc::{Answer, Response};

use super::World;
use crate::fault::Moment;

impl World {
    pub(super) fn note_moment(&mut self, position: usize, effect: &Effect) {
        let moment = match effect {
            Effect::Publish(Notice::CaughtUp) => Moment::CaughtUp,
            Effect::Publish(Notice::Adopted { .. }) if self.is_handing_over() => Moment::Handover,
            Effect::Reply(_, Reply::Client(Response { result: Ok(Answer::Outranked(_)), .. })) => {
                Moment::Outranked
            }
            Effect::Store(_, StoreOp::Keep(persisted)) => {
                self.moment_of_write(position, &persisted.metadata.state)
            }
            Effect::Store(_, StoreOp::Raise(_)) => Moment::Purge,
            Effect::Store(_, StoreOp::Sweep(_)) => Moment::Release,
            Effect::Store(_, StoreOp::Row(op)) => match op.kind {
                OpKind::Vote { .. } => Moment::KeyVote,
                OpKind::DeleteHint { .. } => Moment::Release,
                _ => return,
            },
            Effect::Send(envelope) => match &envelope.body {
                Body::AntiEntropy(AntiEntropyMessage::Roots { is_fill: true, .. }) => Moment::Transfer,
                Body::Transfer(Transfer::Progress(progress)) if !progress.filled.is_empty() => {
                    Moment::Transferred
                }
                _ => return,
            },
            _ => return,
        };
        self.moments.push((moment, position));
    }

    fn moment_of_write(&mut self, position: usize, state: &ClusterState) -> Moment {
        if self.machine(position).version_id == Some(state.version_id()) {
            Moment::StateWrite
        } else if !self.registry.written.insert(state.version_id()) {
            Moment::MetadataWrite
        } else if state.members.keys().eq(self.current_state().members.keys()) {
            Moment::Decision
        } else {
            Moment::MembershipDecision
        }
    }

    fn is_handing_over(&self) -> bool {
        let mut moves =
            self.current_state().transition.iter().flat_map(|transition| transition.moves.values());
        moves.any(|moving| moving.phase == Phase::Handover)
    }
}
