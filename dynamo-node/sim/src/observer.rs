//! Observes the nodes' inputs and effects, to count events and to identify tombstones, which clients cannot
//! tell apart.

use std::collections::BTreeMap;

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{AntiEntropyMessage, Body, Envelope, Held, PurgeMessage};
use dynamo_core::metadata::consensus::Consensus;
use dynamo_core::store::{HintBody, OpKind, RowOp, Ticket, WriteResult};
use dynamo_core::version::Dot;
use dynamo_types::id::{NodeId, RequestId};

use crate::coverage::Coverage;

/// What a lane's operation was for.
#[derive(Debug, Clone, Copy)]
enum Purpose {
    Coordinate { request: RequestId, as_owner: bool },
    Forget,
    Other,
}

/// Facts gathered from the nodes' store operations and messages.
#[derive(Debug, Default)]
pub struct Observer {
    /// The dots that each request was given.
    pub dots: BTreeMap<RequestId, Vec<Dot>>,
    /// The first proposer of each metadata version, by hash.
    proposers: BTreeMap<u128, NodeId>,
    /// The request that each dot was assigned to.
    pub minted: BTreeMap<Dot, RequestId>,
    purposes: BTreeMap<(usize, Ticket), Purpose>,
}

impl Observer {
    pub(crate) fn on_store(&mut self, at: usize, ticket: Ticket, op: &RowOp, coverage: &mut Coverage) {
        let purpose = match &op.kind {
            OpKind::Coordinate { write, as_owner, absent, .. } => {
                if *as_owner && !absent.is_empty() {
                    coverage.count("hint marked");
                }
                coverage.add("never-retried write replaced", write.never_retried.len() as u64);
                Purpose::Coordinate { request: write.request, as_owner: *as_owner }
            }
            OpKind::StoreHint { body, .. } => {
                let full = matches!(body, HintBody::Full(_));
                coverage.count(if full { "hint kept whole" } else { "hint marked" });
                Purpose::Other
            }
            OpKind::HintObject { .. } => {
                coverage.count("old copy kept as a hint");
                Purpose::Other
            }
            OpKind::DeleteHint { .. } => Purpose::Forget,
            OpKind::Merge { .. }
            | OpKind::MergeEncoded { .. }
            | OpKind::Repair { .. }
            | OpKind::RepairHints { .. }
            | OpKind::DeleteCorruptHint { .. }
            | OpKind::Purge { .. }
            | OpKind::Vote { .. }
            | OpKind::Update { .. }
            | OpKind::Drop
            | OpKind::DropCorrupt => Purpose::Other,
        };
        self.purposes.insert((at, ticket), purpose);
    }

    pub(crate) fn on_write_result(
        &mut self,
        at: usize,
        ticket: Ticket,
        write_result: &WriteResult,
        coverage: &mut Coverage,
    ) {
        coverage.add("superseded ids overflowed", write_result.losses.superseded_overflow);
        match (self.purposes.remove(&(at, ticket)), write_result.minted) {
            (Some(Purpose::Coordinate { request, as_owner }), Some(dot)) => {
                self.minted.insert(dot, request);
                self.dots.entry(request).or_default().push(dot);
                coverage.count(if as_owner {
                    "coordinated by an owner"
                } else {
                    "coordinated by a fallback"
                });
                if write_result.record.as_ref().is_some_and(|record| record.is_conflict()) {
                    coverage.count("sibling made");
                }
            }
            (Some(Purpose::Coordinate { .. }), None) => coverage.count("retry recognised"),
            (Some(Purpose::Forget), _) if write_result.forgot => {
                coverage.count("hint delivered and forgotten");
            }
            (Some(Purpose::Forget), _) => coverage.count("hint had changed and was kept"),
            _ => {}
        }
    }

    pub(crate) fn on_proposal(&mut self, envelope: &Envelope, coverage: &mut Coverage) {
        if let Body::Consensus(Consensus::Accept { state, ballot, .. }) = &envelope.body {
            let first = *self.proposers.entry(state.hash()).or_insert(ballot.node);
            if first != ballot.node {
                coverage.count("proposer finished another's version");
            }
        }
    }

    pub(crate) fn on_send(envelope: &Envelope, coverage: &mut Coverage) {
        match &envelope.body {
            Body::Forward { .. } => coverage.count("put forwarded"),
            Body::Replicate(replicate) if replicate.fallback_for.is_some() => {
                coverage.count("put rerouted to a fallback");
            }
            Body::AntiEntropy(AntiEntropyMessage::Stream(request)) if !request.read.known.is_empty() => {
                coverage.count("streamed into a span that held records");
            }
            Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => {
                coverage.add("record streamed", reply.page.records.len() as u64);
                coverage.add("stream took another page", u64::from(reply.page.next.is_some()));
            }
            Body::ReadReply { held: Held::Digest(_), .. } => coverage.count("far replica sent a digest"),
            Body::NotStored { .. } => coverage.count("replica refused"),
            Body::WrongPlacement { .. } => coverage.count("misplaced request refused"),
            Body::Purge(PurgeMessage::RaiseReply { epochs, .. })
                if epochs.iter().any(|(_, stands)| stands.had_leftovers) =>
            {
                coverage.count("purge met leftovers");
            }
            _ => {}
        }
    }

    pub(crate) fn on_input(input: &Input, coverage: &mut Coverage) {
        match input {
            Input::Failed(..) => coverage.count("store failed an operation"),
            Input::Peer(Envelope { body: Body::AntiEntropy(AntiEntropyMessage::Records { .. }), .. }) => {
                coverage.count("comparison brought records");
            }
            _ => {}
        }
    }
}
