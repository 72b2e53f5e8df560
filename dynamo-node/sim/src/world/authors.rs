//! Records which node stored each write of a key first, and when a majority of its owners had it.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_core::record::row::Row;
use dynamo_core::record::{Motion, Record};
use dynamo_core::store::{OpKind, Outcome};
use dynamo_types::id::RequestId;

use super::World;

/// A put, a batch of updates or a proposal.
#[derive(Debug)]
pub(crate) struct Authored {
    pub(crate) at_us: u64,
    pub(crate) machine: usize,
    /// The first request of a batch. `None` for a proposal.
    pub(crate) request: Option<RequestId>,
    /// `u64::MAX` until a majority of the owners shows it.
    pub(crate) majority_us: u64,
    record: Arc<Record>,
}

impl Authored {
    pub(crate) fn has_seen(&self, other: &Self) -> bool {
        covers(&self.record, &other.record)
    }
}

/// The writes of the watched keys, in the order in which they were stored.
#[derive(Debug, Default)]
pub(crate) struct Authors(BTreeMap<Row, Vec<Authored>>);

impl Authors {
    pub(crate) fn watch(&mut self, row: Row) {
        self.0.insert(row, Vec::new());
    }

    pub(crate) fn of(&self, row: &Row) -> &[Authored] {
        self.0.get(row).map_or(&[], Vec::as_slice)
    }
}

/// A write that a lane is about to store for its own node.
pub(super) enum Authorship {
    Request(RequestId),
    Proposal(Arc<Record>),
}

impl World {
    pub(super) fn next_authorship(&self, position: usize, lane: usize) -> Option<Authorship> {
        let machine = self.machine(position);
        let op = machine.disk.next_op(lane).filter(|op| self.authors.0.contains_key(&op.row))?;
        match &op.kind {
            OpKind::Coordinate { write, .. } => Some(Authorship::Request(write.request)),
            OpKind::Update { batch, .. } => Some(Authorship::Request(batch.request)),
            OpKind::Vote { motion, .. } => match &**motion {
                Motion::Accept(ballot, proposal) if ballot.node == machine.me.node => {
                    Some(Authorship::Proposal(Arc::new(proposal.record.decode().ok()?)))
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// Follows every operation on a row.
    pub(super) fn note_author(
        &mut self,
        machine: usize,
        row: &Row,
        authorship: Option<Authorship>,
        outcome: Option<&Outcome>,
    ) {
        let Some(mut writes) = self.authors.0.get_mut(row).map(std::mem::take) else { return };
        let at_us = self.now_us;
        let (request, record) = match (authorship, outcome) {
            (Some(Authorship::Request(id)), Some(Outcome::Row(result))) => (Some(id), result.record.clone()),
            (Some(Authorship::Proposal(record)), _) => (None, Some(record)),
            _ => (None, None),
        };
        if let Some(record) = record {
            let is_takeover = writes.last().is_some_and(|last| last.machine != machine);
            self.coverage.add("raced key changed its coordinator", is_takeover.into());
            writes.push(Authored { at_us, machine, request, majority_us: u64::MAX, record });
        }
        let site = self.setup.site_of(machine);
        let owners: Vec<usize> = self.owners_of(row).filter(|&at| self.setup.site_of(at) == site).collect();
        for write in writes.iter_mut().filter(|write| write.majority_us == u64::MAX) {
            let held = owners.iter().filter_map(|&at| self.machine(at).disk.live.objects.get(row));
            if held.filter(|held| covers(held, &write.record)).count() > owners.len() / 2 {
                write.majority_us = at_us;
            }
        }
        self.authors.0.insert(row.clone(), writes);
    }
}

/// A removal from a collection has no dot, so the clocks alone do not tell.
fn covers(record: &Record, other: &Record) -> bool {
    if !record.clock.descends(&other.clock) {
        return false;
    }
    let mut merged = record.clone();
    merged.merge(other);
    merged.typed == record.typed
}
