//! Permanently deletes quarantined records at an administrator's request.

use std::collections::BTreeSet;

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::wire::admin::Done;

use crate::context::Context;
use crate::ids::CallId;
use crate::interface::effect::Reply;
use crate::interface::pending::{Pending, RepairStep};
use crate::record::row::Row;
use crate::store::{StoreFailure, StoreOp};

/// The maximum concurrent deletions.
const BATCH_MAX: usize = 64;

/// The state of one request.
#[derive(Debug)]
pub(super) struct QuarantineDrop {
    call: CallId,
    remaining: Vec<Row>,
    in_flight: usize,
    deleted: u64,
    failure: Option<StoreFailure>,
}

impl QuarantineDrop {
    /// Starts the first deletions. `None`: there was nothing to delete, and the reply is sent.
    pub(super) fn begin(cx: &mut Context<'_>, call: CallId, keys: Vec<(BucketId, Key)>) -> Option<Self> {
        let rows: BTreeSet<Row> = keys.into_iter().map(|(bucket, key)| Row::new(bucket, key)).collect();
        let remaining = rows.into_iter().collect();
        let mut quarantine_drop = Self { call, remaining, in_flight: 0, deleted: 0, failure: None };
        for _ in 0..BATCH_MAX {
            quarantine_drop.next(cx);
        }
        (!quarantine_drop.reply_if_done(cx)).then_some(quarantine_drop)
    }

    /// Handles one finished deletion. Returns true if it was the last, and the reply is sent.
    pub(super) fn done(&mut self, cx: &mut Context<'_>, failure: Option<&StoreFailure>) -> bool {
        self.in_flight -= 1;
        match failure {
            None => self.deleted += 1,
            Some(failure) => self.failure = Some(failure.clone()),
        }
        self.next(cx);
        self.reply_if_done(cx)
    }

    fn next(&mut self, cx: &mut Context<'_>) {
        if let Some(row) = self.remaining.pop() {
            self.in_flight += 1;
            cx.store(
                StoreOp::DeleteQuarantined { row },
                Pending::Repair(RepairStep::Delete { call: self.call }),
            );
        }
    }

    fn reply_if_done(&self, cx: &mut Context<'_>) -> bool {
        let is_done = self.in_flight == 0;
        if is_done {
            let result = match &self.failure {
                None => Ok(Done::Dropped { records: self.deleted }),
                Some(failure) => {
                    let reason = format!("{failure}; records deleted so far: {}", self.deleted);
                    Err(Failure::StoreFailed { node: cx.name(), reason })
                }
            };
            cx.reply(self.call, Reply::Command(result));
        }
        is_done
    }
}
