//! Records which node stored each write of a key first, and when a majority of its owners had it.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::OpKind;
use dynamo_types::id::RequestId;

use super::World;

/// A put, a batch of updates or a decided proposal.
#[derive(Debug)]
pub(crate) struct Authored {
    pub(crate) at_us: u64,
    pub(crate) machine: usize,
    /// The first request of a batch. `None` for a proposal.
    pub(crate) request: Option<RequestId>,
    /// `u64::MAX` until a majority of the owners has it.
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

impl World {
    /// The request that the next operation of a lane coordinates.
    pub(super) fn next_coordinated(&self, position: usize, lane: usize) -> Option<RequestId> {
        match &self.machine(position).disk.next_op(lane)?.kind {
            OpKind::Coordinate { write, .. } => Some(write.request),
            OpKind::Update { batch, .. } => Some(batch.request),
            _ => None,
        }
    }

    /// Follows an operation on a row, which coordinated this request and left this record.
    pub(super) fn note_author(
        &mut self,
        machine: usize,
        row: &Row,
        request: Option<RequestId>,
        record: Option<&Arc<Record>>,
    ) {
        let Some(mut writes) = self.authors.0.get_mut(row).map(std::mem::take) else { return };
        let at_us = self.now_us;
        let is_known = |dot| writes.iter().rev().any(|write| write.record.clock.contains(dot));
        if let Some(record) = record
            && (request.is_some() || !record.clock.iter().all(is_known))
        {
            let is_takeover = writes.last().is_some_and(|last| last.machine != machine);
            self.coverage.add("raced key changed its coordinator", is_takeover.into());
            // A majority has accepted a proposal before any replica shows it.
            let majority_us = if request.is_some() { u64::MAX } else { at_us };
            writes.push(Authored { at_us, machine, request, majority_us, record: Arc::clone(record) });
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
