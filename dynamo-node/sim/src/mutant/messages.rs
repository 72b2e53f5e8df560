//! The mutants that alter messages between nodes, or responses to clients.

use std::sync::Arc;

use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::message::{
    AntiEntropyMessage, Body, Envelope, Held, ReadValidity, Replicate, Transfer,
};
use dynamo_core::record::{Encoded, Record};
use dynamo_core::time::Timestamp;
use dynamo_types::error::Failure;
use dynamo_types::id::Boot;
use dynamo_types::wire::rpc::Answer;

use super::{Mutant, decoded};

/// Applies the mutant to an outgoing message.
pub(crate) fn sending(mutant: Mutant, envelope: &mut Envelope) {
    match (mutant, &mut envelope.body) {
        (Mutant::BareWriteShipped, Body::Replicate(Replicate { record, .. })) => keep_newest(record),
        (Mutant::BareWriteShipped, Body::ReplicateEncoded(asked)) => {
            let mut record = decoded(&asked.encoded);
            keep_newest(&mut record);
            asked.encoded = Encoded::of(&record);
        }
        (Mutant::ScansOneReplica, Body::Scanned((_, Ok(batch)))) => batch.entries.clear(),
        (Mutant::ScanOmitsTombstones, Body::Scanned((_, Ok(batch)))) => {
            batch
                .entries
                .retain(|entry| entry.record.as_ref().is_none_or(|record| record.is_visible(Timestamp(0))));
        }
        (Mutant::HidesHigherStamp, Body::Stored { outranked_by, .. }) => *outranked_by = None,
        (Mutant::LeftUnsaid, body @ Body::EvictionNotice { .. }) => *body = Body::Pong,
        (Mutant::HidesSlowDisk, Body::ProbeReply(reply)) => reply.disk_ms = 0,
        (Mutant::AbsenceAlwaysCounts, Body::ReadReply { validity, .. }) => *validity = ReadValidity::CaughtUp,
        (Mutant::DifferencesHidden, Body::AntiEntropy(AntiEntropyMessage::RootsReply { partitions, .. })) => {
            partitions.clear();
        }
        (Mutant::CallsWaitingStalled, Body::Transfer(Transfer::Progress(progress)))
            if progress.filled.is_empty() =>
        {
            progress.stalled = Some("nothing has arrived".to_owned());
        }
        (Mutant::DigestTrusted, Body::ReadReply { held: held @ Held::Digest(_), .. }) => *held = Held::Same,
        (Mutant::RepliesNotMerged, Body::ReadReply { held, .. }) => {
            if matches!(held, Held::Record(_)) {
                *held = Held::Same;
            }
        }
        _ => {}
    }
}

/// Applies the mutant to an incoming message.
pub(crate) fn receiving(mutant: Option<Mutant>, envelope: &mut Envelope) {
    match (mutant, &mut envelope.body) {
        (Some(Mutant::BootsForgotten), Body::Digest(digest)) => digest.your_boot = Boot(0),
        (Some(Mutant::BootsForgotten), Body::HintsHeld { your_incarnation, .. }) => *your_incarnation = None,
        _ => {}
    }
}

/// Applies the mutant to a client's response.
pub(crate) fn replying(mutant: Option<Mutant>, reply: &mut Reply) {
    let (Some(mutant), Reply::Client(response)) = (mutant, reply) else { return };
    match (mutant, &mut response.result) {
        (Mutant::UnknownSaidToBeRefused, &mut Err(Failure::OutcomeUnknown { needed, reached })) => {
            response.result = Err(Failure::QuorumNotMet { needed, reached, uncompared: 0 });
        }
        (Mutant::OneAncestorForAll, Ok(Answer::Got(got))) if got.ancestors.len() > 1 => {
            let pairs = got.ancestors.drain(1..).flat_map(|ancestor| ancestor.pairs).collect::<Vec<_>>();
            got.ancestors.iter_mut().for_each(|oldest| oldest.pairs.extend(&pairs));
        }
        (Mutant::ListsTooFewKeys, Ok(Answer::Scanned(page))) => _ = page.keys.pop(),
        _ => {}
    }
}

fn keep_newest(record: &mut Arc<Record>) {
    let newest = record.siblings.iter().max_by_key(|(dot, sibling)| (sibling.stamp, **dot));
    let Some((&newest, _)) = newest else { return };
    if record.siblings.len() > 1 {
        Arc::make_mut(record).siblings.retain(|&dot, _| dot == newest);
    }
}
