//! Listing: one page of the keys of several partitions, read one after the other. What is empty costs no read: the Merkle roots tell.

use std::collections::VecDeque;

use shared::error::Failure;
use shared::id::BucketId;
use shared::key::Key;
use shared::token::PartitionId;
use shared::wire::client::{self, KEYS_PAGE_MAX, LISTING_PARTITIONS_MAX, Listed};
use shared::wire::rpc::Answer;

use super::{Charge, Event, Step, keys};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::pending::Pending;
use crate::row::Row;
use crate::store::{Found, Outcome, Query};
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// A page ends with the key that reaches so many bytes.
const PAGE_BYTES_MAX: usize = 1 << 20;

/// So many rows are read at once. Writes wait meanwhile.
const ROWS_AT_ONCE: usize = 128;

/// One page under way.
#[derive(Debug)]
pub(super) struct Listing {
    caller: Option<Caller>,
    deadline: Instant,
    reads_at: Timestamp,
    bucket: BucketId,
    /// What is still to be read.
    left: VecDeque<PartitionId>,
    /// Of this partition only what comes after a key.
    after: Option<(PartitionId, Key)>,
    /// The last row looked at in that partition, which may be of another bucket.
    read_to: Option<Row>,
    keys_left: usize,
    bytes_left: usize,
    page: Listed,
}

impl Listing {
    /// Begins with the roots of those partitions of which this node's listing would be whole.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        charge: &Charge,
        asked: client::Listing,
    ) -> Result<(Self, Step), Failure> {
        let Charge { caller, deadline, reads_at, .. } = *charge;
        let client::Listing { bucket, partitions, after, limit } = asked;
        if !view.state().buckets.contains_key(&bucket) {
            return Err(Failure::UnknownBucket);
        }
        if partitions.len() > LISTING_PARTITIONS_MAX as usize || !partitions.is_sorted() {
            let reason =
                format!("at most {LISTING_PARTITIONS_MAX} partitions are listed at once, in their order");
            return Err(Failure::Malformed { reason });
        }
        partitions.last().map_or(Ok(()), |last| keys::check(view, *last))?;
        let after = partitions.first().copied().zip(after);
        let (here, elsewhere): (Vec<_>, Vec<_>) =
            partitions.into_iter().partition(|&partition| keys::is_whole(cx, view, partition));
        let roots = here.iter().map(|&partition| (partition, view.arc(partition))).collect();
        cx.query(Query::Roots { partitions: roots }, Pending::Coordinator(op));
        let listing = Self {
            caller: Some(caller),
            deadline,
            reads_at,
            bucket,
            left: here.into(),
            after,
            read_to: None,
            keys_left: limit.clamp(1, KEYS_PAGE_MAX) as usize,
            bytes_left: PAGE_BYTES_MAX,
            page: Listed { keys: Vec::new(), unlisted: elsewhere, next: None },
        };
        Ok((listing, Step::Wait(deadline)))
    }

    /// Who waits for it.
    pub(super) fn into_caller(self) -> Option<Caller> {
        self.caller
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        match event {
            Event::Applied(Outcome::Query(Found::Roots(roots))) => {
                let mut roots = roots.into_iter();
                self.left.retain(|_| roots.next().is_none_or(|(root, _)| root != 0));
            }
            Event::Applied(Outcome::Query(Found::Keys { keys, next, last })) => {
                let is_whole = |partition: &PartitionId| keys::is_whole(cx, view, *partition);
                if !self.left.front().is_some_and(is_whole) {
                    // It was given up while it was read: whoever asks for the next page is told to ask another owner.
                    return self.end(cx, view);
                }
                self.take(keys, next, last);
            }
            Event::StoreFailed(failure) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                return self.answer(cx, view, Err(failure));
            }
            // What was read by now is worth a page.
            Event::Woken => return self.end(cx, view),
            _ => return Step::Wait(self.deadline),
        }
        match self.left.front() {
            Some(&partition) if self.keys_left > 0 && self.bytes_left > 0 => {
                let query = Query::Keys {
                    arc: view.arc(partition),
                    bucket: self.bucket,
                    after: self
                        .read_to
                        .take()
                        .or_else(|| self.after_in(partition).map(|key| Row::new(self.bucket, key))),
                    limit: self.keys_left.min(ROWS_AT_ONCE),
                    wall: self.reads_at,
                };
                cx.query(query, Pending::Coordinator(op));
                Step::Wait(self.deadline)
            }
            _ => self.end(cx, view),
        }
    }

    fn take(&mut self, keys: Vec<Key>, next: Option<Row>, last: Option<Key>) {
        let Some(&partition) = self.left.front() else { return };
        self.keys_left = self.keys_left.saturating_sub(keys.len());
        let bytes: usize = keys.iter().map(|key| key.as_bytes().len()).sum();
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        match self.page.keys.last_mut() {
            Some((of, listed)) if *of == partition => listed.extend(keys),
            _ if keys.is_empty() => {}
            _ => self.page.keys.push((partition, keys)),
        }
        if let Some(last) = last {
            self.after = Some((partition, last));
        }
        self.read_to = next;
        if self.read_to.is_none() {
            self.left.pop_front();
        }
    }

    fn after_in(&self, partition: PartitionId) -> Option<Key> {
        self.after.as_ref().filter(|(of, _)| *of == partition).map(|(_, key)| key.clone())
    }

    fn end(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        let mut page =
            std::mem::replace(&mut self.page, Listed { keys: Vec::new(), unlisted: Vec::new(), next: None });
        page.next = self.left.front().map(|&partition| (partition, self.after_in(partition)));
        self.answer(cx, view, Ok(Answer::Listed(page)))
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) -> Step {
        if let Some(caller) = self.caller.take() {
            cx.answer(caller, view.state().version, result);
        }
        Step::Done
    }
}
