//! Fetches the records that a listing has shown to be missing.

use std::sync::Arc;

use super::{Exchange, ExchangeState};
use crate::context::Context;
use crate::interface::exchange::{Compared, ExchangeRequest};
use crate::interface::message::AntiEntropyMessage;
use crate::interface::pending::{ExchangeStep, Pending};
use crate::record::Record;
use crate::record::row::Row;
use crate::store::OpKind;
use crate::view::View;

impl Exchange {
    /// Sends the request for records that was held back.
    pub(in crate::anti_entropy) fn release(&mut self, cx: &mut Context<'_>) {
        self.request_page(cx);
        if let ExchangeState::Held { wanted } = &mut self.stage {
            let rows = std::mem::take(wanted);
            self.stage = ExchangeState::Records { wanted: rows.clone(), unsynced: 0 };
            self.last_progress_at = cx.now.monotonic;
            if let Some(&partition) = self.differing.front() {
                self.send_request(cx, |op| AntiEntropyMessage::Fetch { op, partition, rows });
            }
        }
    }

    /// Requests records. A transfer, and any exchange under a transfer limit, first waits for [`Self::release`].
    pub(super) fn fetch(&mut self, cx: &mut Context<'_>, wanted: Vec<Row>) {
        if let Some(ExchangeRequest { partition, wants_hints: true, .. }) = self.request {
            self.stage = ExchangeState::Records { wanted: Vec::new(), unsynced: 0 };
            return self.send_request(cx, |op| AntiEntropyMessage::KeepAsHints {
                op,
                partition,
                rows: wanted,
            });
        }
        self.stage = ExchangeState::Held { wanted };
        if !self.is_paced() {
            self.release(cx);
        }
    }

    /// Merges fetched records into the store.
    pub(super) fn merge_records(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        records: Vec<(Row, Arc<Record>)>,
        purge_epoch: u64,
    ) -> Vec<Compared> {
        let me = cx.me.node;
        let exchange = self.id;
        let ExchangeState::Records { wanted, unsynced } = &mut self.stage else { return Vec::new() };
        let received: Vec<_> = records.into_iter().filter(|(row, _)| wanted.contains(row)).collect();
        wanted.retain(|row| !received.iter().any(|(arrived, _)| arrived == row));
        // A late response must not recreate a partition that this node has since dropped.
        let is_taken = |row: &Row| view.is_holder(row, me) && !view.is_retired(row);
        let taken: Vec<_> = received.into_iter().filter(|(row, _)| is_taken(row)).collect();
        let missing = wanted.len() as u64;
        *unsynced = taken.len();
        self.progress.records += taken.len() as u64;
        self.received(taken.iter().map(|(_, record)| record.value_bytes() as u64).sum());
        if taken.is_empty() {
            self.note_missing(missing);
            return self.page_done(cx, view);
        }
        for (row, record) in taken {
            let pending = Pending::Exchange(ExchangeStep::Merge { exchange, row: row.clone() });
            cx.update_row(view.synced(row, OpKind::Merge { record, purge_epoch }), pending);
        }
        Vec::new()
    }
}
