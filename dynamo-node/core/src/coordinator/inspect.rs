//! Asks every member what it stores for a key, and returns the records unmerged. It needs no quorum and repairs nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::client;
use dynamo_types::wire::inspect::{Contribution, Element, Inspection, Replica, Stored, TtlChange};
use dynamo_types::wire::rpc::Answer;

use super::reading::shown;
use super::{Event, RequestParams, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::message::{Body, Held};
use crate::record::row::Row;
use crate::record::{Entry, Item, Record};
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// The state of one inspection.
#[derive(Debug)]
pub(super) struct Inspect {
    pub(super) caller: Caller,
    row: Row,
    /// `None`: no response yet.
    responses: BTreeMap<NodeId, Option<Result<Arc<Record>, &'static str>>>,
    reads_at: Timestamp,
    deadline: Instant,
}

impl Inspect {
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: &RequestParams,
        request: client::Get,
    ) -> Result<(Box<Self>, Step), Failure> {
        view.state().buckets.get(&request.bucket).ok_or(Failure::UnknownBucket)?;
        let row = Row::new(request.bucket, request.key);
        let now = cx.now.monotonic;
        let epoch = view.placed(&row).epoch;
        let mut responses = BTreeMap::new();
        for &node in view.state().members.keys() {
            let is_asked = view.members.is_not_down(node);
            responses.insert(node, (!is_asked).then_some(Err("down; not contacted")));
            if is_asked {
                let row = row.clone();
                cx.send(
                    node,
                    Body::Read {
                        op,
                        row,
                        epoch,
                        known: None,
                        is_poll: true,
                        wants_digest: false,
                        known_leaf: None,
                        fence: None,
                    },
                );
            }
        }
        // End early enough that an unresponsive member does not time out the whole request.
        let wait_ms =
            cx.config.suspect_after_ms + view.members.allowance_ms(view.state().members.keys().copied());
        let deadline = now.plus_ms((params.deadline.since_ms(now) / 2).clamp(1, wait_ms));
        let inspect = Self { caller: params.caller, row, responses, reads_at: params.reader.wall, deadline };
        Ok((Box::new(inspect), Step::Wait(deadline)))
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, event: Event) -> Step {
        let response = match event {
            Event::ReadReply { from, held: Held::Record(record), .. } => Some((from, Ok(record))),
            Event::ReadReply { from, held: Held::Nothing, .. } => Some((from, Ok(Arc::default()))),
            Event::ReadReply { from, .. } => Some((from, Err("unreadable record"))),
            Event::WrongPlacement { from } => Some((from, Err("ring version mismatch"))),
            Event::Unreachable { node } => Some((node, Err("became unreachable"))),
            _ => None,
        };
        if let Some((node, response)) = response
            && let Some(slot) = self.responses.get_mut(&node)
        {
            slot.get_or_insert(response);
        }
        if cx.now.monotonic < self.deadline && self.responses.values().any(Option::is_none) {
            return Step::Wait(self.deadline);
        }
        let answer = Answer::Inspected(Box::new(self.inspection(view)));
        cx.answer(self.caller, view.state().version, Ok(answer));
        Step::Done
    }

    fn inspection(&self, view: View<'_>) -> Inspection {
        let response = |node| self.responses.get(&node).cloned().flatten().unwrap_or(Err("no response"));
        let mut merged = Record::default();
        self.responses.values().flatten().flatten().for_each(|record| _ = merged.merge(record));
        let owners = view.placed(&self.row).holders();
        let holds =
            |node: &&NodeId| !owners.contains(node) && response(**node).is_ok_and(|held| !held.is_empty());
        let replica = |&node: &NodeId| {
            let record = response(node);
            let is_current = record.as_ref().is_ok_and(|record| **record == merged);
            let stored = record.map(|record| stored(view, &record, self.reads_at)).map_err(str::to_owned);
            Replica::new(node, owners.contains(&node), is_current, stored)
        };
        let replicas = owners.iter().chain(self.responses.keys().filter(holds)).map(replica).collect();
        let mut all = stored(view, &merged, self.reads_at);
        all.ancestors = merged.ancestors(&all.base, self.reads_at);
        Inspection::new(replicas, all)
    }
}

fn stored(view: View<'_>, record: &Record, wall: Timestamp) -> Stored {
    let mut stored = Stored::default();
    let current = record.at(wall);
    stored.contents = current.contents(wall);
    stored.data_type = current.data_type(wall).or(stored.contents.data_type());
    stored.base = record.siblings.iter().map(|(&dot, sibling)| shown(view, dot, sibling)).collect();
    stored.entries =
        record.at(Timestamp(0)).entries().iter().map(|entry| contribution(view, entry)).collect();
    stored.ttl = record
        .typed
        .as_ref()
        .and_then(|typed| typed.ttl)
        .map(|ttl| TtlChange::new(ttl.expires.map(|at| at.0), view.entry(ttl.dot, ttl.stamp.wall)));
    stored.clock = record.clock.entries().map(|(dot, at)| view.entry(dot, at)).collect();
    stored.bytes = if record.is_empty() { 0 } else { record.to_canonical_bytes().len() as u64 };
    stored
}

fn contribution(view: View<'_>, entry: &Entry) -> Contribution {
    let element = match entry.item.clone() {
        Item::Total(total) => Element::Total(total),
        Item::Field(field, value) => Element::Field(field, value),
        Item::Member(member) => Element::Member(member),
    };
    Contribution::new(element, view.entry(entry.dot, entry.stamp.wall))
}
