//! Keeps as hints the records of an old copy for which an owner has no space (rule P14).
//!
//! This node then stands in for that owner, and can delete the rest of the copy.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{AntiEntropyMessage, Body};
use crate::interface::pending::{ExchangeStep, Pending};
use crate::record::row::Row;
use crate::store::OpKind;
use crate::view::View;

#[derive(Debug)]
struct Batch {
    owner: NodeId,
    /// The owner's request.
    op: OpId,
    unsynced: usize,
}

/// The requests whose hints are being stored.
#[derive(Debug, Default)]
pub(super) struct HintBatches(BTreeMap<OpId, Batch>);

impl HintBatches {
    /// Stores a hint for each row. The request is ignored unless all are in an old copy.
    pub(super) fn begin(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        owner: NodeId,
        op: OpId,
        rows: Vec<Row>,
    ) {
        let has_moved = |row: &Row| view.is_holder(row, owner) && !view.is_holder(row, cx.me.node);
        if rows.is_empty() || !rows.iter().all(|row| has_moved(row) && !view.is_retired(row)) {
            return;
        }
        let batch = cx.ids.operation();
        self.0.insert(batch, Batch { owner, op, unsynced: rows.len() });
        cx.charge(rows.len());
        for row in rows {
            let pending = Pending::Exchange(ExchangeStep::KeepAsHint { batch });
            cx.update_row(view.synced(row, OpKind::HintObject { owner }), pending);
        }
    }

    /// Responds once the last hint of a batch is durable.
    pub(super) fn synced(&mut self, cx: &mut Context<'_>, id: OpId) {
        let Some(batch) = self.0.get_mut(&id) else { return };
        batch.unsynced = batch.unsynced.saturating_sub(1);
        if batch.unsynced == 0 {
            let response = AntiEntropyMessage::Records { op: batch.op, records: Vec::new(), purge_epoch: 0 };
            cx.send(batch.owner, Body::AntiEntropy(response));
            self.0.remove(&id);
        }
    }

    /// Gives a batch up. The owner's exchange times out, and is retried.
    pub(super) fn failed(&mut self, id: OpId) {
        self.0.remove(&id);
    }
}
