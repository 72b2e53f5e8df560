//! Scan: one page of keys, records or digests, merged from at least R owners of every partition (rule P16).
//!
//! A page takes a few rounds. Hints are read before objects, so that a write which is handed off meanwhile is found in one place or the
//! other. The page ends before the first token that lacks a quorum, and a page that starts there fails.
//!
//! - Members that are down are skipped. Suspect or slow ones are skipped while at most max(W-1, N-R) are missing in total,
//!   or any number with an explicit R of 1.
//! - A corrupt row removes its owner from that key's quorum. With N=1 the key is listed, and reading it fails.
//!
//! If a key's summaries differ, or it has a hint, the coordinator asks again for its records. If other keys differ by then,
//! the rest of the page uses records.
//!
//! For backup and export, the nearest owner and all hint holders send values. If that owner lacks a surviving version, all
//! owners do, so the result equals a quorum get. A backup needs the buckets' R and at least a majority of each partition's
//! own list.

mod digest;
mod merge;
mod page;
mod round;

use std::collections::BTreeSet;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::rpc::{Answer, Verb};

use super::reading::{Reader, get_response};
use super::settings::{Overrides, Settings};
use super::timing::with_merged_items;
use super::{Event, RequestParams, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::message::ScanDetail;
use crate::metadata::quorums::Quorums;
use crate::store::TokenRange;
use crate::time::Instant;
use crate::view::View;
use merge::{Hints, Merged};
use page::{Page, RequestKind};
use round::{Reply, Round};

/// The partitions of the first round, and the factor by which rounds grow while they reach their end.
const WINDOW_FIRST: usize = 4;
const WINDOW_GROWTH: usize = 32;

/// With far members, the first round covers this many partitions per requested key. Listing them costs less
/// than another round.
const FAR_WINDOW_PER_KEY: usize = 4;

/// Timeouts allow this many round trips to a far member, since a long batch may exceed the congestion window.
const ROUND_TRIPS: u64 = 3;

/// How long a round waits for a near member that is up but not required.
const STRAGGLER_MS: u64 = 100;

/// The same for digests. They need every member, and without them a backup reads the partitions in full.
const DIGEST_STRAGGLER_MS: u64 = 400;

/// A page that has made progress starts no round after this long, so that it ends before its client tries another node.
const PAGE_MS: u64 = 500;

/// The retry delay after a placement mismatch.
const PLACEMENT_RETRY_MS: u64 = 25;

/// The state of one page request.
#[derive(Debug)]
pub(super) struct Scan {
    caller: Caller,
    page: Page,
    round: Round,
    /// The distinct quorum settings of the scanned buckets.
    quorums: Vec<Quorums>,
    /// One owner sends a partition's values, until it turns out to lack one.
    wants_all_values: bool,
    /// The keys for which the owners send records, because their summaries disagreed.
    disputed: Vec<Token>,
    window: usize,
    hints: Hints,
    /// The last token that `hints` covers; `None` before they are read.
    hints_until: Option<Token>,
    /// The members that some round has skipped.
    skipped: BTreeSet<NodeId>,
    /// What the members have sent in all rounds. A page may be empty after many tombstones or partitions.
    merged_items: usize,
    reader: Reader,
    began: Instant,
    round_began: Instant,
    resend_at: Instant,
    resend_after_ms: u64,
    deadline: Instant,
}

impl Scan {
    /// Checks the request and starts the first round.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: &RequestParams,
        verb: Verb,
    ) -> Result<(Box<Self>, Step), Failure> {
        let RequestParams { caller, deadline, reader, .. } = params;
        let state = view.state();
        let now = cx.now.monotonic;
        let page = Page::new(state.partitions, verb)?;
        let overrides = Overrides { r: page.rest.r, ..Overrides::default() };
        let mut quorums = Vec::new();
        for &bucket in &page.filter.buckets {
            let of_bucket = Settings::of(state, bucket, overrides)?.quorums;
            if !quorums.contains(&of_bucket) {
                quorums.push(of_bucket);
            }
        }
        // Hints may date from a time of more members or fewer replicas.
        let has_fallbacks = view.local_members().count() > usize::from(state.quorum.n())
            || !state.left.is_empty()
            || !state.replication.operations.is_empty();
        let mut scan = Box::new(Self {
            caller: *caller,
            round: Round::new(op, page.rest.clone(), reader.wall),
            quorums,
            wants_all_values: false,
            disputed: Vec::new(),
            window: first_window(view, &page),
            hints: Hints::new(),
            hints_until: (!has_fallbacks).then_some(page.rest.last),
            skipped: BTreeSet::new(),
            merged_items: 0,
            page,
            reader: *reader,
            began: now,
            round_began: now,
            resend_at: now,
            resend_after_ms: 0,
            deadline: *deadline,
        });
        scan.begin_round(cx, view, op);
        // There are no responses yet, so this cannot start another round and change the operation's id.
        let step = scan.advance(cx, view);
        Ok((scan, step))
    }

    pub(super) fn caller(&self) -> Caller {
        self.caller
    }

    /// Handles an event, and returns the scan's current operation id.
    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, event: Event) -> (OpId, Step) {
        let now = cx.now.monotonic;
        match event {
            Event::Scanned { from, result: Ok(batch) } => {
                self.merged_items +=
                    batch.entries.len() + batch.summaries.len() + batch.partitions.len() + batch.leaves.len();
                self.round.on_response(from, Reply::Batch(batch));
            }
            Event::Scanned { from, result: Err(reason) } => {
                self.round.on_response(from, Reply::Failed(store_failed(view, from, reason)));
            }
            Event::WrongPlacement { .. } => {
                self.resend_at = self.resend_at.min(now.plus_ms(PLACEMENT_RETRY_MS));
            }
            _ => {}
        }
        if self.round.is_outdated(view) {
            self.window = first_window(view, &self.page);
            self.next_round(cx, view);
        } else if now >= self.resend_at {
            self.resend_after_ms = self.resend_after_ms.max(now.since_ms(self.round_began));
            self.send(cx, view);
        }
        let step = self.advance(cx, view);
        (self.round.op, step)
    }

    fn next_round(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let op = cx.ids.operation();
        self.begin_round(cx, view, op);
    }

    fn begin_round(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let Some(&partition) = self.page.remaining.front() else { return };
        let mut scan = self.page.rest.clone();
        scan.first = self.page.range_of(partition).first;
        if let Some(hints_until) = self.hints_until.filter(|&until| until >= scan.first) {
            scan.last = hints_until;
            self.round = Round::new(op, scan, self.reader.wall);
            for &partition in self.page.remaining.iter().take(self.window) {
                self.round.want_objects(view, partition);
                // Reading on would be wasted: the page ends without a quorum.
                let readers = view.local_readers(partition);
                let owners = readers.iter().filter(|&&node| view.members.is_not_down(node));
                if owners.count() < usize::from(self.r(view, readers)) {
                    break;
                }
            }
        } else {
            if self.hints_until.is_some() {
                scan.limit = KEYS_PAGE_MAX;
            }
            self.round = Round::new(op, scan, self.reader.wall);
            self.round.want_hints(view);
        }
        match self.page.kind {
            RequestKind::Records if self.wants_all_values || self.round.window.is_empty() => {
                self.round.want_all_values();
            }
            RequestKind::Records => self.round.want_values_once(view, cx.me.node),
            _ => {}
        }
        self.round_began = cx.now.monotonic;
        self.resend_after_ms =
            cx.config.forward_after_ms.max(1) + ROUND_TRIPS * self.round.round_trip_ms(view);
        self.send(cx, view);
    }

    fn send(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.round.ask(cx, view, &self.page, &self.disputed);
        self.resend_at = cx.now.monotonic.plus_ms(self.resend_after_ms);
    }

    /// Uses the round's answers if there are enough, and then answers the client or starts the next round.
    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        if !self.page.filter.buckets.iter().all(|bucket| view.state().buckets.contains_key(bucket)) {
            return self.answer(cx, view, Err(Failure::UnknownBucket));
        }
        let now = cx.now.monotonic;
        let mut is_round_over = !self.page.is_full() && self.has_enough_responses(cx, view);
        if is_round_over && self.round.window.is_empty() {
            self.take_hints(view);
        } else if is_round_over && let Err((partition, failure)) = self.take_objects(cx, view) {
            let owners = view.local_readers(partition);
            if !self.unresponsive(view).any(|node| owners.contains(&node)) {
                return self.end(cx, view, failure);
            }
            is_round_over = false;
        }
        // The members have read the whole round already, so it is abandoned only if one of them seems to have failed.
        let may_end = is_round_over || self.unresponsive(view).any(|node| !view.members.is_up(node));
        if self.page.is_enough()
            || (may_end && self.page.has_progress() && now >= self.began.plus_ms(PAGE_MS))
        {
            let answer = self.page.take_answer();
            return self.answer(cx, view, Ok(answer));
        }
        if now >= self.deadline {
            return self.end(cx, view, self.timed_out(view));
        }
        if is_round_over {
            self.skipped.extend(self.round.awaited());
            self.next_round(cx, view);
        }
        // Poll, because no event reports that a member has become suspect.
        let pause_ms = if self.unresponsive(view).next().is_some() { STRAGGLER_MS } else { 1 };
        Step::Wait(self.deadline.min(self.resend_at).min(now.plus_ms(pause_ms)))
    }

    /// The members that may still answer in this round.
    fn unresponsive(&self, view: View<'_>) -> impl Iterator<Item = NodeId> {
        self.round.awaited().filter(move |&node| view.members.is_not_down(node))
    }

    /// R owners are not always enough: under a sloppy quorum, any W members may be the only ones that hold a write.
    fn has_enough_responses(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        let is_new = |node: &NodeId| !self.skipped.contains(node);
        let missing = self.skipped.len() + self.round.awaited().filter(is_new).count();
        let straggler_ms =
            if self.page.kind == RequestKind::Digests { DIGEST_STRAGGLER_MS } else { STRAGGLER_MS };
        let wait_ms = straggler_ms + ROUND_TRIPS * self.round.round_trip_ms(view);
        let is_late = cx.now.monotonic >= self.round_began.plus_ms(wait_ms);
        let may_skip = missing <= self.skippable(view);
        self.unresponsive(view)
            .all(|node| may_skip && (is_late || !is_new(&node) || !view.members.is_up(node)))
    }

    /// How many members can be skipped without missing an acknowledged write.
    fn skippable(&self, view: View<'_>) -> usize {
        if self.page.rest.r == Some(1) && !self.page.needs_majority {
            return usize::MAX;
        }
        let all = self.quorums.iter().flat_map(|quorums| view.state().factors().map(|n| quorums.at(n)));
        let skippable = all.map(|quorum| (quorum.w() - 1).max(quorum.n() - self.r_of(quorum)));
        skippable.min().map_or(0, usize::from)
    }

    fn take_hints(&mut self, view: View<'_>) {
        self.hints_until = Some(self.round.covered().last);
        self.hints.clear();
        for &node in view.state().members.keys() {
            match self.round.replies.remove(&node) {
                Some(Reply::Batch(batch)) if batch.entries.is_empty() => {}
                Some(Reply::Batch(batch)) => self.hints.push((node, batch.entries)),
                Some(Reply::Failed(_)) => _ = self.skipped.insert(node),
                None => {}
            }
        }
    }

    /// Adds the round's results to the page. An error names the partition at which it stopped.
    fn take_objects(&mut self, cx: &Context<'_>, view: View<'_>) -> Result<(), (PartitionId, Failure)> {
        let until = self.round.covered().last;
        let has_all_hints = self.skipped.is_empty();
        for &(partition, _) in &self.round.window {
            if self.page.remaining.front() != Some(&partition) {
                continue;
            }
            let whole = self.page.range_of(partition);
            let range = TokenRange { last: whole.last.min(until), ..whole };
            if range.first > range.last {
                return Ok(());
            }
            let owners = view.local_readers(partition);
            let merged = Merged::of(&self.round, &self.hints, has_all_hints, owners, (partition, range));
            let needed = self.quorum(view, &merged, owners).map_err(|failure| (partition, failure))?;
            if self.page.kind == RequestKind::Digests {
                let has_all_members = has_all_hints && merged.counted == owners;
                if has_all_members
                    && range == view.arc(partition)
                    && let Some(digest) = digest::of_partition(&self.round, &merged, partition)
                {
                    self.page.digests.push(digest);
                    let keys = digest::key_count(&self.round, &merged, partition);
                    self.page.key_counts.extend(keys.map(|keys| (partition, keys)));
                }
                if self.page.detail == ScanDetail::Leaves {
                    let leaves = digest::of_leaves(&self.round, &merged, (partition, range), has_all_members);
                    self.page.leaf_digests.extend(leaves);
                }
            }
            let replicas = u8::try_from(merged.counted.len()).unwrap_or(u8::MAX);
            if self.page.kind != RequestKind::Digests {
                for (row, versions) in merged.rows(self.reader.wall) {
                    if versions.is_disputed() && !flaw!(cx.config, trusts_one_summary) {
                        if self.disputed.last().is_some_and(|&last| row.token() < last) {
                            // Writes cause new disputes as fast as rounds settle the old ones.
                            self.page.detail = ScanDetail::Keys;
                        }
                        self.disputed = self.find_disputed(view, until);
                        return Ok(());
                    }
                    let verdict = merged.is_live(&versions, needed, self.reader.wall);
                    let is_live = match verdict {
                        Ok(is_live) => is_live,
                        // No other owner can repair the row. List it so that the scan can continue; reading the
                        // key reports the corruption.
                        Err(_) if owners.len() == 1 => true,
                        Err(_) if needed == 1 && flaw!(cx.config, lists_corrupt_rows) => true,
                        Err(node) => {
                            let reason = format!(
                                "its copy of key {} is corrupt, and too few other replicas have one",
                                row.key()
                            );
                            return Err((partition, store_failed(view, node, reason)));
                        }
                    };
                    if is_live && self.page.kind == RequestKind::Records {
                        let record = if verdict.is_ok() { versions.with_values() } else { None };
                        if record.is_none() && !self.wants_all_values {
                            self.wants_all_values = true;
                            return Ok(());
                        }
                        let got = record.and_then(|record| {
                            get_response(cx, view, row, &record, self.reader, replicas).ok()
                        });
                        self.page.pass_record(row, got);
                    } else {
                        self.page.pass_row(row, is_live);
                    }
                    if self.page.is_full() {
                        return Ok(());
                    }
                }
            }
            self.page.pass(range.last);
            if range.last < whole.last {
                return Ok(());
            }
        }
        self.window = self.window.saturating_mul(WINDOW_GROWTH);
        Ok(())
    }

    /// The keys in the rest of the round whose summaries do not tell whether they have a value.
    fn find_disputed(&self, view: View<'_>, until: Token) -> Vec<Token> {
        let mut disputed = Vec::new();
        for &(partition, _) in &self.round.window {
            let owners = view.local_readers(partition);
            let rest = self.page.range_of(partition);
            let range = TokenRange { last: rest.last.min(until), ..rest };
            let merged = Merged::of(&self.round, &self.hints, false, owners, (partition, range));
            let rows = merged.rows(self.reader.wall).filter(|(_, versions)| versions.is_disputed());
            disputed.extend(rows.map(|(row, _)| row.token()));
        }
        disputed
    }

    /// The highest R of the buckets, for these owners.
    fn r(&self, view: View<'_>, owners: &[NodeId]) -> u8 {
        self.quorums.iter().map(|quorums| self.r_of(quorums.for_list(view.state(), owners))).fold(1, u8::max)
    }

    fn r_of(&self, quorum: Quorum) -> u8 {
        if self.page.needs_majority { quorum.r().max(quorum.n() / 2 + 1) } else { quorum.r() }
    }

    /// The number of owners required for a partition. Fails if too few have responded.
    fn quorum(&self, view: View<'_>, merged: &Merged<'_>, owners: &[NodeId]) -> Result<usize, Failure> {
        let reached = u8::try_from(merged.counted.len()).unwrap_or(u8::MAX);
        let needed = self.r(view, owners);
        if reached >= needed {
            return Ok(usize::from(needed));
        }
        let broken = owners.iter().find_map(|node| match self.round.replies.get(node)? {
            Reply::Failed(failure) => Some(failure.clone()),
            Reply::Batch(_) => None,
        });
        Err(broken.unwrap_or(Failure::QuorumNotMet { needed, reached, uncompared: merged.uncompared }))
    }

    fn timed_out(&self, view: View<'_>) -> Failure {
        let count = |nodes: usize| u8::try_from(nodes).unwrap_or(u8::MAX);
        if let Some(&partition) = self.page.remaining.front()
            && !self.round.window.is_empty()
        {
            let owners = view.local_readers(partition);
            let range = self.page.range_of(partition);
            let Merged { counted, uncompared, .. } =
                Merged::of(&self.round, &self.hints, false, owners, (partition, range));
            let needed = self.r(view, owners);
            if counted.len() < usize::from(needed) {
                return Failure::DeadlinePassed { needed, reached: count(counted.len()), uncompared };
            }
        }
        // The scan was waiting for members that may hold what the others lack.
        let reached = self.round.replies.len();
        Failure::DeadlinePassed {
            needed: count(reached + self.unresponsive(view).count()),
            reached: count(reached),
            uncompared: 0,
        }
    }

    /// Responds with the partial page, or with the failure if there was no progress.
    fn end(&mut self, cx: &mut Context<'_>, view: View<'_>, failure: Failure) -> Step {
        let result = if self.page.has_progress() { Ok(self.page.take_answer()) } else { Err(failure) };
        self.answer(cx, view, result)
    }

    fn answer(&self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) -> Step {
        cx.respond(self.caller, with_merged_items(view.state().version, result, self.merged_items));
        Step::Done
    }
}

fn first_window(view: View<'_>, page: &Page) -> usize {
    if view.members.quorum_rtt_ms() > 0 {
        FAR_WINDOW_PER_KEY * page.rest.limit as usize
    } else {
        WINDOW_FIRST
    }
}

fn store_failed(view: View<'_>, node: NodeId, reason: String) -> Failure {
    let node =
        view.state().members.get(&node).map_or_else(|| node.to_string(), |member| member.name.to_string());
    Failure::StoreFailed { node, reason }
}
