//! Keys: one page of a partition's keys, read from one owner that was compared since it started.

use shared::error::Failure;
use shared::id::BucketId;
use shared::token::PartitionId;
use shared::wire::client::{self, KEYS_PAGE_MAX, KeysPage};
use shared::wire::rpc::Answer;

use super::{Charge, Event, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::message::Standing;
use crate::pending::Pending;
use crate::row::Row;
use crate::store::{Found, Outcome, Query};
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// Whether there is such a partition.
pub(super) fn check(view: View<'_>, partition: PartitionId) -> Result<(), Failure> {
    let count = view.state().partitions.count();
    if partition.0 < count {
        return Ok(());
    }
    Err(Failure::Malformed { reason: format!("there is no partition {partition}; the ring has {count}") })
}

/// Whether this node's listing of a partition would be whole.
pub(super) fn is_whole(cx: &Context<'_>, view: View<'_>, partition: PartitionId) -> bool {
    view.state().placed(partition).readers().contains(&cx.me.node)
        && view.members.caught_up.standing(partition) == Standing::Compared
}

/// One listing under way.
#[derive(Debug)]
pub(super) struct Keys {
    caller: Option<Caller>,
    partition: PartitionId,
    bucket: BucketId,
    limit: usize,
    reads_at: Timestamp,
    deadline: Instant,
}

impl Keys {
    /// Begins to read, if this node's listing would be whole.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        charge: &Charge,
        asked: client::Keys,
    ) -> Result<(Self, Step), Failure> {
        let Charge { caller, deadline, reads_at, .. } = *charge;
        let client::Keys { bucket, partition, after, limit } = asked;
        let state = view.state();
        if !state.buckets.contains_key(&bucket) {
            return Err(Failure::UnknownBucket);
        }
        check(view, partition)?;
        if !is_whole(cx, view, partition) {
            return Err(Failure::PartitionUnreachable { partition: partition.0 });
        }
        let limit = limit.clamp(1, KEYS_PAGE_MAX) as usize;
        let keys = Self { caller: Some(caller), partition, bucket, limit, reads_at, deadline };
        let step = keys.read(cx, view, op, after.map(|key| Row::new(bucket, key)));
        Ok((keys, step))
    }

    fn read(&self, cx: &mut Context<'_>, view: View<'_>, op: OpId, after: Option<Row>) -> Step {
        let Self { partition, bucket, limit, reads_at: wall, .. } = *self;
        cx.query(
            Query::Keys { arc: view.arc(partition), bucket, after, limit, wall },
            Pending::Coordinator(op),
        );
        Step::Wait(self.deadline)
    }

    /// Who waits for it.
    pub(super) fn into_caller(self) -> Option<Caller> {
        self.caller
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        let result = match event {
            // Only rows of other buckets so far.
            Event::Applied(Outcome::Query(Found::Keys { next: next @ Some(_), last: None, .. }))
                if is_whole(cx, view, self.partition) =>
            {
                return self.read(cx, view, op, next);
            }
            Event::Applied(Outcome::Query(Found::Keys { keys, next, last }))
                if is_whole(cx, view, self.partition) =>
            {
                Ok(Answer::Keys(KeysPage { keys, next: next.and(last) }))
            }
            Event::StoreFailed(failure) => {
                Err(Failure::StoreFailed { node: cx.name(), reason: failure.to_string() })
            }
            // Time is up, or the partition was given up while it was read.
            Event::Woken | Event::Applied(_) => {
                Err(Failure::PartitionUnreachable { partition: self.partition.0 })
            }
            _ => return Step::Wait(self.deadline),
        };
        if let Some(caller) = self.caller.take() {
            cx.answer(caller, view.state().version, result);
        }
        Step::Done
    }
}
