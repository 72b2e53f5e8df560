//! Delivers a message through the codec, a connection and the network's rules.

use dynamo_core::interface::message::{
    AntiEntropyMessage, Body, Envelope, Held, KeyVote, Question, Replicate, ReplicateEncoded,
};
use dynamo_core::store::Ticket;
use dynamo_types::wire::protocol::encode_for;
use dynamo_types::wire::rpc::Verb;

use super::{Impairment, World};
use crate::check::Check;
use crate::links::Pair;
use crate::mutant::{self, Mutant};
use crate::network::{Delivery, Hold};
use crate::observer::Observer;

/// How many records a message carries.
fn records(body: &Body) -> u64 {
    match body {
        Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::ReadReply { held: Held::Record(_), .. } => 1,
        Body::AntiEntropy(AntiEntropyMessage::Records { records, .. }) => records.len() as u64,
        Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => reply.page.records.len() as u64,
        Body::AskVote(request) => {
            matches!(&request.question, Question::Vote(motion) if motion.bytes() > 0).into()
        }
        Body::Voted(reply) => matches!(reply.vote, KeyVote::Granted { record: Some(_), .. }).into(),
        _ => 0,
    }
}

impl World {
    pub(super) fn send(&mut self, from: usize, mut envelope: Envelope) {
        if envelope.from != self.machine(from).me.node || envelope.boot < self.machine(from).boot {
            self.report_contract_violation(from, "speaks under another's name or boot");
        }
        let Some(to) = self.position_of(envelope.to).filter(|&to| to != from) else {
            return self.report_contract_violation(from, "speaks to itself or to nobody");
        };
        if envelope.boot < self.machine(from).boot_reported {
            let name = &self.machine(from).me.name;
            let what = format!(
                "{name} speaks as {:?}, and was told of {:?}",
                envelope.boot,
                self.machine(from).boot_reported
            );
            self.report_violation(Check::BootsGrow, what);
        }
        self.observer.on_proposal(&envelope, &mut self.coverage);
        Observer::on_send(&envelope, &mut self.coverage);
        self.coordination.on_send(self.now_us, to, &envelope.body);
        self.mutate(from, &mut envelope);
        self.check_progress_report(from, &envelope.body);
        self.transmit(from, to, envelope);
    }

    /// Replaces the selection of messages that are held back, and sends those that it releases.
    pub(crate) fn hold(&mut self, hold: Hold) {
        self.hold = Some(hold);
        std::mem::take(&mut self.held)
            .into_iter()
            .for_each(|(from, to, envelope)| self.transmit(from, to, envelope));
    }

    fn transmit(&mut self, from: usize, to: usize, envelope: Envelope) {
        if self.hold.as_ref().is_some_and(|hold| hold.0(from, to, &envelope.body)) {
            return self.held.push((from, to, envelope));
        }
        let Some(incarnation) = self.peer_incarnation(from, to) else { return };
        if !self.knows_address(from, to) {
            return self.coverage.count("message sent to where a node is not");
        }
        let protocol = self.machine(from).me.program.speaks.min(self.machine(to).me.program.speaks);
        let Ok(bytes) = encode_for(protocol, &envelope) else {
            return self.coverage.count("message that an older release cannot read");
        };
        let mut stalled_us = self.network.stalled_until_us(from, to, &envelope.body);
        if self.setup.metadata_delay_us > 0 && matches!(envelope.body, Body::Delta(_)) {
            stalled_us = stalled_us.max(self.now_us + self.rng.below(self.setup.metadata_delay_us));
        }
        if self.setup.has_streams && stalled_us <= self.now_us {
            self.records_sent += records(&envelope.body);
            self.report_backlogs(from);
            return self.enqueue(from, to, &envelope.body, (protocol, bytes));
        }
        let is_update = matches!(&envelope.body, Body::Forward { request, .. } if matches!(request.verb, Verb::Update(_)));
        let latest_us = self.latest_arrival_us(&envelope.body);
        let Impairment { delay_us, loss_per_mille, is_cut, .. } = self.streams.impairment(from, to);
        let is_dropped = is_cut || (loss_per_mille > 0 && self.rng.chance(loss_per_mille));
        if is_dropped || (self.network.loses_records && records(&envelope.body) > 0) {
            return self.coverage.count("message lost");
        }
        let sent_us = self.leaves_at(from, to, records(&envelope.body));
        let sent_us = self.crosses_at((from, to), &envelope.body, bytes.len(), sent_us);
        self.report_backlogs(from);
        let Some(sent_us) = sent_us else { return };
        self.bytes_sent += bytes.len() as u64;
        match self.network.delivery(from, to, sent_us.max(stalled_us) + delay_us, &mut self.rng) {
            Delivery::Lost => self.coverage.count("message lost"),
            Delivery::Once(at_us) if at_us > latest_us => self.coverage.count("message lost"),
            Delivery::Once(at_us) => self.deliver_at(to, incarnation, at_us, (protocol, bytes)),
            Delivery::Twice(first_us, second_us) => {
                self.coverage.count("message doubled");
                self.coverage.add("forwarded update doubled", is_update.into());
                for at_us in [first_us, second_us].into_iter().filter(|at_us| *at_us <= latest_us) {
                    self.deliver_at(to, incarnation, at_us, (protocol, bytes.clone()));
                }
            }
        }
    }

    pub(crate) fn longest_link_queue_us(&self) -> u64 {
        self.busy_until_us.values().max().map_or(0, |until_us| until_us.saturating_sub(self.now_us))
    }

    /// When a message has been transmitted. Records queue on the link, and messages without any bypass the
    /// queue.
    fn leaves_at(&mut self, from: usize, to: usize, records: u64) -> u64 {
        if records == 0 {
            return self.now_us;
        }
        self.records_sent += records;
        let busy_until_us = self.busy_until_us.entry((from, to)).or_default();
        *busy_until_us = self.now_us.max(*busy_until_us) + records * self.setup.record_us;
        *busy_until_us
    }

    /// The incarnation of `to` that the current incarnation of `from` is connected to, if any.
    pub(super) fn peer_incarnation(&self, from: usize, to: usize) -> Option<u64> {
        let pair = Pair::of(from, to);
        let (low, high) = self.links.established(pair)?;
        let (mine, theirs) = if from == pair.low { (low, high) } else { (high, low) };
        (mine == self.machine(from).incarnation).then_some(theirs)
    }

    pub(super) fn mutate(&mut self, from: usize, envelope: &mut Envelope) {
        let Some(mutant) = self.mutant else { return };
        if mutant == Mutant::HintForgottenWhenSent
            && let Body::Replicate(Replicate { row, fallback_for: None, .. })
            | Body::ReplicateEncoded(ReplicateEncoded { row, .. }) = &envelope.body
        {
            let owner = envelope.to;
            let row = row.clone();
            let disk = &mut self.machine_mut(from).disk;
            let hint = disk.live.hinted(owner, &row);
            disk.live.delete_hint(owner, &row);
            disk.durable.delete_hint(owner, &row);
            if let Some(record) = hint {
                self.check_hint_deletion(from, Ticket(0), owner, &row, &record);
            }
        }
        mutant::sending(mutant, envelope);
    }
}
