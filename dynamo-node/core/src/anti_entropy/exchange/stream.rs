//! Streaming: the peer sends the records of whole spans in sorted pages, one round trip each (rule P15).
//!
//! A request names the rows that are here already. So a span need not be empty, and no record travels twice.
//!
//! Streamed records are merged (P2) under their page's purge epoch (P9). A page names the corrupt rows that it omits, which
//! count as gaps. After streaming from one owner, a node still repairs from the others as P7 and P14 require. With a far
//! peer, partitions are compared in parallel exchanges, each from its own root.

use super::{Exchange, ExchangeState};
use crate::context::Context;
use crate::interface::exchange::Compared;
use crate::interface::message::{AntiEntropyMessage, StreamReply, StreamRequest, transfer_ms};
use crate::interface::pending::{ExchangeStep, Pending};
use crate::record::RecordHash;
use crate::record::row::Row;
use crate::store::{NextPage, OpKind, PageRead, RecordPage, StoreQuery};
use crate::view::View;

/// The maximum page size, unless a single record is larger.
const PAGE_BYTES: usize = 1 << 20;

/// Under a transfer limit, pages shrink so that this many fit in a second.
const PAGES_PER_SECOND: u64 = 8;
const PAGE_BYTES_MIN: usize = 16 << 10;

#[derive(Debug)]
pub(super) enum PageState {
    /// Listing the local rows.
    Listing,
    /// Waiting for memory and for the transfer limit.
    Held {
        known: Vec<(Row, RecordHash)>,
        until: Option<Row>,
    },
    Requested,
    Merging {
        unsynced: usize,
        next: Option<NextPage>,
    },
}

impl Exchange {
    /// The memory reserved for this exchange's records once they are requested.
    pub(in crate::anti_entropy) fn page_bytes(&self) -> usize {
        match self.stage {
            ExchangeState::Page { state: PageState::Listing, .. } => 0,
            ExchangeState::Page { bytes, .. } => bytes,
            // A fetch has no exact size bound. This estimate allows four concurrent fetches.
            ExchangeState::Held { .. } | ExchangeState::Records { .. } if self.is_paced() => 2 * PAGE_BYTES,
            _ => 0,
        }
    }

    /// The extra timeout for an oversized page.
    pub(super) fn oversize_ms(&self) -> u64 {
        let ExchangeState::Page { bytes, .. } = self.stage else { return 0 };
        transfer_ms(bytes.saturating_sub(PAGE_BYTES) as u64)
    }

    /// Begins a page of the listed spans.
    pub(super) fn begin_page(&mut self, cx: &mut Context<'_>, NextPage { after, bytes_min }: NextPage) {
        self.after = after;
        let state = if self.may_hold_rows {
            let spans = self.listed.clone();
            let after = self.after.clone();
            let limit = cx.config.compare_page_rows;
            let pending = Pending::Exchange(ExchangeStep::Own { exchange: self.id });
            cx.query(StoreQuery::Listed { spans, after, limit }, pending);
            PageState::Listing
        } else {
            PageState::Held { known: Vec::new(), until: None }
        };
        let limited = usize::try_from(self.bytes_per_second / PAGES_PER_SECOND).unwrap_or(usize::MAX);
        let bytes =
            if self.bytes_per_second == 0 { PAGE_BYTES } else { limited.clamp(PAGE_BYTES_MIN, PAGE_BYTES) };
        self.stage = ExchangeState::Page { state, bytes: bytes_min.max(bytes) };
    }

    /// Sends the page request that was held back.
    pub(super) fn request_page(&mut self, cx: &mut Context<'_>) {
        let ExchangeState::Page { state, bytes } = &mut self.stage else { return };
        let (PageState::Held { known, until }, Some(&partition)) = (&mut *state, self.differing.front())
        else {
            return;
        };
        let read = PageRead {
            spans: self.listed.clone(),
            after: self.after.clone(),
            until: until.take(),
            known: std::mem::take(known),
            rows_max: cx.page_records(cx.config.compare_page_rows),
            bytes_max: *bytes,
        };
        *state = PageState::Requested;
        self.last_progress_at = cx.now.monotonic;
        self.send_request(cx, |op| {
            AntiEntropyMessage::Stream(Box::new(StreamRequest { op, partition, read }))
        });
    }

    /// Submits all records of a page together, so that they share a sync.
    pub(super) fn merge_page(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        reply: StreamReply,
    ) -> Vec<Compared> {
        self.is_peer_intact &= !reply.lacks_data;
        if reply.lacks_data && self.needs_intact_peer(cx, view) {
            // A record's absence on this peer proves nothing (rule P7). Retry after the timeout.
            return Vec::new();
        }
        let RecordPage { mut records, corrupt, purge_epoch, next } = reply.page;
        // Do not recreate a partition that this node has since dropped.
        let partition = self.differing.front().copied();
        let partition = partition.filter(|&partition| view.state().placed(partition).is_holder(cx.me.node));
        let is_wanted = |row: &Row| Some(view.partition_of(row)) == partition && !view.is_retired(row);
        records.retain(|(row, _)| is_wanted(row));
        self.note_missing(corrupt.iter().filter(|row| is_wanted(row)).count() as u64);
        if records.is_empty() {
            return self.page_synced(cx, view, next);
        }
        let state = PageState::Merging { unsynced: records.len(), next };
        self.stage = ExchangeState::Page { state, bytes: self.page_bytes() };
        for (row, encoded) in records {
            self.progress.records += 1;
            self.received(encoded.bytes().len() as u64);
            let pending = Pending::Exchange(ExchangeStep::Merge { exchange: self.id, row: row.clone() });
            cx.update_row(view.synced(row, OpKind::MergeEncoded { encoded, purge_epoch }), pending);
        }
        Vec::new()
    }

    /// Starts the next page, or resumes the descent.
    pub(super) fn page_synced(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        next: Option<NextPage>,
    ) -> Vec<Compared> {
        self.completed_bytes += self.page_bytes();
        let Some(next) = next else { return self.descend(cx, view) };
        self.begin_page(cx, next);
        Vec::new()
    }
}
