//! One anti-entropy exchange: compares Merkle trees with a peer and pulls the missing records.
//!
//! The two replicas need never be equal at one instant. The exchange is complete when everything the peer
//! held at the time of the request is durable here.

mod fetch;
mod plan;
mod stream;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::Comparison;

use super::descent::{Descent, DescentStep, Width, children};
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::exchange::{
    Compared, ExchangeProgress, ExchangeRequest, ExchangeResult, Purpose, Verdict,
};
use crate::interface::message::{AntiEntropyMessage, Body};
use crate::interface::pending::{ExchangeStep, Pending};
use crate::record::row::Row;
use crate::store::{Found, NextPage, Span, StoreQuery};
use crate::time::Instant;
use crate::view::View;

pub(super) use plan::{Plan, Timeouts};
use stream::PageState;

/// What an exchange is waiting for.
#[derive(Debug)]
enum ExchangeState {
    /// The local roots, then the peer's list of those that differ.
    Roots {
        partitions: Vec<PartitionId>,
    },
    /// The local sums of these spans' children, then the peer's list of those that differ.
    Sums {
        under: Vec<Span>,
        own: Vec<u128>,
    },
    /// The peer's listing of some spans, then the local check for missing rows.
    Rows,
    /// Permission to fetch the missing records, since transfers are rate-limited.
    Held {
        wanted: Vec<Row>,
    },
    /// The `wanted` records to arrive, and the `unsynced` ones to become durable.
    Records {
        wanted: Vec<Row>,
        unsynced: usize,
    },
    /// A streamed page of at most `bytes`.
    Page {
        state: PageState,
        bytes: usize,
    },
    Done,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Exchange {
    pub(super) peer: NodeId,
    pub(super) purpose: Purpose,
    request: Option<ExchangeRequest>,
    /// If set, only rows of this bucket are pulled.
    bucket: Option<BucketId>,
    /// Tags store operations, so that completions for an earlier exchange are ignored.
    pub(super) id: OpId,
    /// The outstanding request to the peer.
    pub(super) op: OpId,
    stage: ExchangeState,
    /// The local root and purge epoch of each partition, as read at the start.
    own: BTreeMap<PartitionId, (u128, u64)>,
    /// Partitions that differ; the first is being compared.
    differing: VecDeque<PartitionId>,
    /// All partitions that differed, including completed ones.
    pub(super) differed: Vec<PartitionId>,
    /// The tree traversal of the current partition.
    descent: Descent,
    /// The spans whose rows are being compared, and the row to resume after.
    listed: Vec<Span>,
    after: Option<Row>,
    /// Whether their records are streamed, rather than listed and fetched.
    pub(super) streams: bool,
    /// Whether the rest of those spans may have local rows.
    may_hold_rows: bool,
    /// Partitions whose result does not count: the local copy was quarantined meanwhile, or either is
    /// incomplete.
    invalidated: BTreeSet<PartitionId>,
    /// Partitions in which the peer listed records that it did not send.
    gaps: BTreeSet<PartitionId>,
    /// Whether the peer has lost data, in which case matching it proves nothing.
    peer_lacks_data: bool,
    /// False once the peer has reported missing data, even if a rebuild accepts that.
    is_peer_intact: bool,
    peer_version: u64,
    progress: ExchangeProgress,
    /// The memory of completed pages, until the flow-control window accounts for it.
    pub(super) completed_bytes: usize,
    /// The size of received records, until the transfer limit is charged for it.
    pub(super) received_bytes: u64,
    /// The transfer limit; zero for none.
    pub(super) bytes_per_second: u64,
    started_at: Instant,
    /// The time of the last progress.
    last_progress_at: Instant,
    pub(super) timeouts: Timeouts,
}

impl Exchange {
    /// Starts by reading the local roots.
    pub(super) fn begin(cx: &mut Context<'_>, view: View<'_>, plan: Plan, timeouts: Timeouts) -> Self {
        let Plan { peer, purpose, partitions, request, bucket } = plan;
        let arcs = partitions.iter().map(|&partition| (partition, view.arc(partition))).collect();
        let id = cx.ids.operation();
        cx.query(
            StoreQuery::Roots { partitions: arcs },
            Pending::Exchange(ExchangeStep::Own { exchange: id }),
        );
        Self {
            peer,
            purpose,
            request,
            bucket,
            id,
            op: id,
            stage: ExchangeState::Roots { partitions },
            own: BTreeMap::new(),
            differing: VecDeque::new(),
            differed: Vec::new(),
            descent: Descent::default(),
            listed: Vec::new(),
            after: None,
            streams: false,
            may_hold_rows: true,
            invalidated: BTreeSet::new(),
            gaps: BTreeSet::new(),
            peer_lacks_data: false,
            is_peer_intact: true,
            peer_version: view.version_of(peer),
            progress: ExchangeProgress::default(),
            completed_bytes: 0,
            received_bytes: 0,
            bytes_per_second: view.state().limits.bytes_per_second,
            started_at: cx.now.monotonic,
            last_progress_at: cx.now.monotonic,
            timeouts,
        }
    }

    /// The request, if another module asked for this exchange.
    pub(super) fn request(&self) -> Option<ExchangeRequest> {
        self.request
    }

    /// Whether the exchange is limited to one bucket.
    pub(super) fn is_partial(&self) -> bool {
        self.bucket.is_some()
    }

    fn wants_hints(&self) -> bool {
        self.request.is_some_and(|request| request.wants_hints)
    }

    /// Returns the progress since the last call.
    pub(super) fn take_progress(&mut self) -> ExchangeProgress {
        std::mem::take(&mut self.progress)
    }

    pub(super) fn is_done(&self) -> bool {
        matches!(self.stage, ExchangeState::Done)
    }

    /// The partitions that are not yet complete.
    pub(super) fn remaining(&self) -> Vec<PartitionId> {
        match &self.stage {
            ExchangeState::Roots { partitions } => partitions.clone(),
            _ => self.differing.iter().copied().collect(),
        }
    }

    /// The partition whose records are being pulled, or are about to be.
    pub(super) fn current(&self) -> Option<PartitionId> {
        match &self.stage {
            ExchangeState::Roots { partitions } if partitions.len() == 1 => partitions.first().copied(),
            _ => self.differing.front().copied(),
        }
    }

    /// Removes the last queued partition that is not `busy`, and returns a plan for it. Only streamed pages
    /// are bounded in bytes, so only streaming exchanges run in parallel.
    pub(super) fn split_off(&mut self, busy: &BTreeSet<PartitionId>) -> Option<Plan> {
        let place = self.differing.iter().rposition(|partition| !busy.contains(partition));
        let partition = self.differing.remove(place.filter(|&place| place > 0 && self.streams)?)?;
        self.differed.retain(|&differed| differed != partition);
        let peer = self.peer;
        let purpose = self.purpose;
        let bucket = self.bucket;
        Some(Plan { peer, purpose, partitions: vec![partition], request: None, bucket })
    }

    /// The exchange as shown in status reports.
    pub(super) fn status(&self, now: Instant) -> Comparison {
        Comparison {
            peer: self.peer,
            purpose: self.purpose.shown(),
            partitions: u32::try_from(self.remaining().len()).unwrap_or(u32::MAX),
            age_ms: now.since_ms(self.started_at),
        }
    }

    /// Invalidates the result for a partition in which a record could not be merged.
    pub(super) fn miss_record(&mut self, partition: PartitionId) {
        self.progress.is_unmerged = true;
        self.forget(partition);
    }

    /// Invalidates the result for a partition whose local copy is being quarantined.
    pub(super) fn forget(&mut self, partition: PartitionId) {
        self.invalidated.insert(partition);
    }

    /// Turns a partition's result into proof that this node has all of the peer's records, if the result
    /// counts.
    pub(super) fn proof(&self, compared: Compared) -> Option<ExchangeResult> {
        let Compared { partition, verdict } = compared;
        let is_proof = verdict != Verdict::Absent
            && !self.peer_lacks_data
            && !self.is_partial()
            && !self.invalidated.contains(&partition);
        let epoch = self.request.map_or(0, |request| request.epoch);
        let has_gaps = self.gaps.contains(&partition);
        is_proof.then_some(ExchangeResult {
            partition,
            peer: self.peer,
            purpose: self.purpose,
            epoch,
            has_gaps,
            is_peer_intact: self.is_peer_intact,
            peer_version: self.peer_version,
            started_at: self.started_at,
        })
    }

    /// Handles the result of a local store query.
    pub(super) fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, found: Found) -> Vec<Compared> {
        self.last_progress_at = cx.now.monotonic;
        match (&mut self.stage, found) {
            (ExchangeState::Roots { partitions }, Found::Roots(found)) => {
                self.own = partitions.iter().copied().zip(found).collect();
                let own = self.own.iter();
                let roots = own.map(|(&partition, &(root, epoch))| (partition, root, epoch)).collect();
                let is_fill = self.purpose == Purpose::Fill;
                self.send_request(cx, |op| AntiEntropyMessage::Roots { op, roots, is_fill });
            }
            (ExchangeState::Sums { under, own }, Found::Sums(sums)) => {
                own.clone_from(&sums);
                let under = under.clone();
                if let Some(&partition) = self.differing.front() {
                    self.send_request(cx, |op| AntiEntropyMessage::Sums { op, partition, under, sums });
                }
            }
            (ExchangeState::Rows, Found::Lacking(rows)) if rows.is_empty() => {
                return self.page_done(cx, view);
            }
            (ExchangeState::Rows, Found::Lacking(rows)) => self.fetch(cx, rows),
            (ExchangeState::Page { state: state @ PageState::Listing, .. }, Found::Listed { rows, next }) => {
                self.may_hold_rows = !rows.is_empty();
                *state = PageState::Held { known: rows, until: next };
            }
            _ => {}
        }
        Vec::new()
    }

    /// Handles a response from the peer.
    pub(super) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        message: AntiEntropyMessage,
    ) -> Vec<Compared> {
        self.last_progress_at = cx.now.monotonic;
        if message.op() != Some(self.op) {
            return Vec::new();
        }
        // Retire the request id, so that a duplicate response is ignored.
        self.op = cx.ids.operation();
        match (&mut self.stage, message) {
            (
                ExchangeState::Roots { .. },
                AntiEntropyMessage::RootsReply { partitions, lacks_data, absent, epochs, .. },
            ) => {
                let is_bulk = matches!(self.purpose, Purpose::CatchUp | Purpose::Fill);
                // Streaming reads more at the source than listing and fetching do, but takes half the round trips.
                // Only its pages have a size that can follow the transfer limit.
                let is_better = view.members.is_far(self.peer) || self.bytes_per_second > 0;
                self.streams =
                    is_bulk || (is_better && !lacks_data && !self.is_partial() && !self.wants_hints());
                self.is_peer_intact &= !lacks_data;
                self.peer_lacks_data = lacks_data && self.needs_intact_peer(cx, view);
                if self.peer_lacks_data && !self.purpose.is_repair() {
                    // A record's absence on this peer proves nothing (rule P7). Retry after the timeout, when
                    // it may have rebuilt.
                    return Vec::new();
                }
                self.on_differing_roots(cx, view, partitions, absent, epochs)
            }
            (ExchangeState::Sums { under, own }, AntiEntropyMessage::SumsReply { places, .. }) => {
                let under = std::mem::take(under);
                let own = std::mem::take(own);
                self.descent.push_differing(&under, &own, &places);
                self.descend(cx, view)
            }
            (ExchangeState::Rows, AntiEntropyMessage::Rows { mut rows, next, .. }) => {
                // A cursor that does not advance would loop forever.
                self.after = next.filter(|next| self.after.as_ref().is_none_or(|after| next > after));
                // Ignore rows of deleted buckets that the peer has yet to sweep.
                rows.retain(|(row, _)| !view.is_retired(row));
                rows.retain(|(row, _)| self.bucket.is_none_or(|bucket| row.bucket() == bucket));
                if rows.is_empty() {
                    return self.page_done(cx, view);
                }
                cx.query(
                    StoreQuery::Lacking { rows },
                    Pending::Exchange(ExchangeStep::Own { exchange: self.id }),
                );
                Vec::new()
            }
            (ExchangeState::Records { .. }, AntiEntropyMessage::Records { records, purge_epoch, .. }) => {
                self.merge_records(cx, view, records, purge_epoch)
            }
            (ExchangeState::Page { state: PageState::Requested, .. }, AntiEntropyMessage::Page(reply)) => {
                self.merge_page(cx, view, *reply)
            }
            // On `Unable`, the exchange times out and is retried.
            _ => Vec::new(),
        }
    }

    /// A rebuild takes what it can get. So does the verification of an old copy, which only has to save its records. The
    /// copy's holder may be unable to rebuild until the ring change has ended.
    fn needs_intact_peer(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        match self.purpose {
            Purpose::CatchUp => !view.members.replicas.lacks_data(),
            Purpose::Verify => flaw!(cx.config, verifies_after_rebuild),
            _ => true,
        }
    }

    /// Handles the peer's list of differing roots.
    fn on_differing_roots(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        mut differing: Vec<PartitionId>,
        mut absent: Vec<PartitionId>,
        epochs: Vec<(PartitionId, u64)>,
    ) -> Vec<Compared> {
        for (partition, peer_epoch) in epochs {
            let local_epoch = self.own.get(&partition).map_or(0, |&(_, local_epoch)| local_epoch);
            if peer_epoch > local_epoch {
                cx.follow_epoch(view.raise(partition, peer_epoch));
            }
            if peer_epoch + 1 < local_epoch {
                // The peer was restored from a copy, so its data is ignored (rule P9).
                differing.retain(|differs| *differs != partition);
                absent.push(partition);
            }
        }
        differing.retain(|partition| self.own.contains_key(partition));
        let verdict = |partition: &PartitionId| match () {
            () if absent.contains(partition) => Some(Verdict::Absent),
            () if differing.contains(partition) => None,
            () => Some(Verdict::Same),
        };
        let compared = self.own.keys();
        let compared: Vec<Compared> = compared
            .filter_map(|partition| Some(Compared { partition: *partition, verdict: verdict(partition)? }))
            .collect();
        self.differed.clone_from(&differing);
        self.differing = differing.into();
        self.next_partition(cx, view);
        compared
    }

    fn received(&mut self, bytes: u64) {
        self.progress.bytes += bytes;
        self.received_bytes += bytes;
    }

    /// Restarts the timeout.
    pub(super) fn extend(&mut self, now: Instant) {
        self.last_progress_at = now;
    }

    /// Records that the peer did not send `missing` records that this node lacks.
    fn note_missing(&mut self, missing: u64) {
        if missing > 0 {
            self.gaps.extend(self.differing.front());
        }
        if missing > 0 && self.purpose == Purpose::Fill {
            // The peer cannot read them, or has just dropped them. While it is an owner, readers see its
            // error, but its successor would report "not found" (invariant C4).
            self.invalidated.extend(self.differing.front());
            self.progress.missing += missing;
        }
    }

    /// Counts one synced record. Returns true if it was the last of its page.
    pub(super) fn merged(&mut self, now: Instant) -> bool {
        self.last_progress_at = now;
        match &mut self.stage {
            ExchangeState::Records { unsynced, .. }
            | ExchangeState::Page { state: PageState::Merging { unsynced, .. }, .. } => {
                *unsynced = unsynced.saturating_sub(1);
                *unsynced == 0
            }
            _ => false,
        }
    }

    /// Continues once the whole page is synced.
    pub(super) fn all_merged(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Vec<Compared> {
        let wanted = match &mut self.stage {
            ExchangeState::Records { wanted, .. } => std::mem::take(wanted),
            ExchangeState::Page { state: PageState::Merging { next, .. }, .. } => {
                let next = next.take();
                return self.page_synced(cx, view, next);
            }
            _ => return Vec::new(),
        };
        if !wanted.is_empty() {
            // Fetch the records that did not fit in the response. Each round brings at least one, so this
            // terminates.
            self.fetch(cx, wanted);
            return Vec::new();
        }
        self.page_done(cx, view)
    }

    pub(super) fn awaits_records(&self) -> bool {
        matches!(self.stage, ExchangeState::Records { .. } | ExchangeState::Page { .. })
    }

    /// Whether a timeout lengthens the next one. Many transfers share a source, and their retries would keep it overloaded.
    pub(super) fn backs_off(&self) -> bool {
        self.awaits_records() || !self.peer_lacks_data
    }

    /// When the exchange times out, unless it makes progress first.
    pub(super) fn deadline(&self) -> Instant {
        let oversize_ms = if self.awaits_records() { self.oversize_ms() } else { 0 };
        self.last_progress_at.plus_ms(self.timeouts.wait_ms + oversize_ms)
    }

    /// Whether the exchange is waiting for [`Self::release`].
    pub(super) fn is_held(&self) -> bool {
        matches!(
            self.stage,
            ExchangeState::Held { .. } | ExchangeState::Page { state: PageState::Held { .. }, .. }
        )
    }

    fn is_paced(&self) -> bool {
        self.purpose.is_transfer() || self.bytes_per_second > 0
    }

    /// Lists the next page, or resumes the descent.
    fn page_done(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Vec<Compared> {
        if self.after.is_some() {
            self.list(cx);
            return Vec::new();
        }
        self.descend(cx, view)
    }

    fn list(&mut self, cx: &mut Context<'_>) {
        self.stage = ExchangeState::Rows;
        if let Some(&partition) = self.differing.front() {
            let spans = self.listed.clone();
            let after = self.after.clone();
            self.send_request(cx, |op| AntiEntropyMessage::List { op, partition, spans, after });
        }
    }

    /// Takes the next step of the descent, or moves to the next partition when it is complete.
    fn descend(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Vec<Compared> {
        match self.descent.step() {
            DescentStep::Expand(under) => {
                let spans = children(&under).collect();
                self.stage = ExchangeState::Sums { under, own: Vec::new() };
                cx.query(
                    StoreQuery::Sums { spans },
                    Pending::Exchange(ExchangeStep::Own { exchange: self.id }),
                );
                Vec::new()
            }
            DescentStep::List(spans) if self.streams => {
                let own = self.differing.front().and_then(|partition| self.own.get(partition));
                self.listed = spans;
                self.may_hold_rows = own.is_some_and(|&(root, _)| root != 0);
                self.begin_page(cx, NextPage { after: None, bytes_min: 0 });
                Vec::new()
            }
            DescentStep::List(spans) => {
                self.listed = spans;
                self.after = None;
                self.list(cx);
                Vec::new()
            }
            DescentStep::Done => {
                let done = self.differing.pop_front();
                self.next_partition(cx, view);
                let compared = |partition| Compared { partition, verdict: Verdict::Differed };
                done.map(compared).into_iter().collect()
            }
        }
    }

    fn next_partition(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        self.differing.retain(|&partition| view.state().placed(partition).is_holder(me));
        let Some(&partition) = self.differing.front() else {
            self.stage = ExchangeState::Done;
            return;
        };
        let own = self.own.get(&partition).map_or(0, |&(root, _)| root);
        let width = if view.members.is_far(self.peer) { Width::FAR } else { Width::NEAR };
        self.descent = Descent::from(Span::of(view.arc(partition)), own, width, self.streams);
        self.descend(cx, view);
    }

    /// Sends a request under a new id, so that responses to earlier ones are ignored.
    fn send_request(&mut self, cx: &mut Context<'_>, request: impl FnOnce(OpId) -> AntiEntropyMessage) {
        self.op = cx.ids.operation();
        let message = request(self.op);
        cx.send(self.peer, Body::AntiEntropy(message));
    }
}
