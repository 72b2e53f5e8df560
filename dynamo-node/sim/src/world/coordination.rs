//! Records where requests are forwarded, and where writes start.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::interface::message::Body;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Record, Write};
use dynamo_core::store::{OpKind, RowOp};
use dynamo_types::id::RequestId;

/// A coordinator asked its store for a new version.
#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) at_us: u64,
    pub(crate) machine: usize,
    pub(crate) row: Row,
    /// `None` for a batch of updates.
    pub(crate) request: Option<RequestId>,
}

#[derive(Debug, Default)]
pub(crate) struct Coordination {
    /// When and to which machine each request was forwarded.
    forwards: BTreeMap<RequestId, Vec<(u64, usize)>>,
    pub(crate) starts: Vec<Start>,
    /// The puts that a coordinator began while it held nothing with a higher stamp.
    pub(crate) unopposed: BTreeSet<RequestId>,
}

impl Coordination {
    pub(crate) fn forwards(&self, request: RequestId) -> &[(u64, usize)] {
        self.forwards.get(&request).map_or(&[], Vec::as_slice)
    }

    pub(super) fn on_send(&mut self, at_us: u64, to: usize, body: &Body) {
        if let Body::Forward { request, .. } = body {
            self.forwards.entry(request.id).or_default().push((at_us, to));
        }
    }

    /// `held` is the coordinator's record.
    pub(super) fn on_put(&mut self, write: &Write, held: Option<&Record>) {
        if held.and_then(Record::lww_stamp) <= write.stamp {
            self.unopposed.insert(write.request);
        }
    }

    pub(super) fn on_store(&mut self, at_us: u64, machine: usize, op: &RowOp) {
        let request = match &op.kind {
            OpKind::Coordinate { write, .. } => Some(write.request),
            OpKind::Update { .. } => None,
            _ => return,
        };
        self.starts.push(Start { at_us, machine, row: op.row.clone(), request });
    }
}
