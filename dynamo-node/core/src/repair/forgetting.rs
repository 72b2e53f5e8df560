//! Permanently deletes quarantined records at an administrator's request.

use std::collections::BTreeSet;

use shared::error::Failure;
use shared::id::BucketId;
use shared::key::Key;
use shared::wire::admin::Done;

use crate::context::Context;
use crate::effect::Reply;
use crate::ids::CallId;
use crate::pending::{Pending, RepairStep};
use crate::row::Row;
use crate::store::{StoreFailure, StoreOp};

/// The maximum concurrent deletions.
const AT_ONCE: usize = 64;

/// The state of one request.
#[derive(Debug)]
pub(super) struct Forgetting {
    call: CallId,
    ahead: Vec<Row>,
    under_way: usize,
    forgotten: u64,
    failure: Option<StoreFailure>,
}

impl Forgetting {
    /// Starts the first deletions. `None`: there was nothing to delete, and the reply is sent.
    pub(super) fn begin(cx: &mut Context<'_>, call: CallId, keys: Vec<(BucketId, Key)>) -> Option<Self> {
        let rows: BTreeSet<Row> = keys.into_iter().map(|(bucket, key)| Row::new(bucket, key)).collect();
        let ahead = rows.into_iter().collect();
        let mut forgetting = Self { call, ahead, under_way: 0, forgotten: 0, failure: None };
        for _ in 0..AT_ONCE {
            forgetting.next(cx);
        }
        (!forgetting.is_over(cx)).then_some(forgetting)
    }

    /// Handles one finished deletion. Returns true if it was the last, and the reply is sent.
    pub(super) fn done(&mut self, cx: &mut Context<'_>, failure: Option<&StoreFailure>) -> bool {
        self.under_way -= 1;
        match failure {
            None => self.forgotten += 1,
            Some(failure) => self.failure = Some(failure.clone()),
        }
        self.next(cx);
        self.is_over(cx)
    }

    fn next(&mut self, cx: &mut Context<'_>) {
        if let Some(row) = self.ahead.pop() {
            self.under_way += 1;
            cx.store(
                StoreOp::ForgetQuarantined { row },
                Pending::Repair(RepairStep::Forget { call: self.call }),
            );
        }
    }

    fn is_over(&self, cx: &mut Context<'_>) -> bool {
        let is_over = self.under_way == 0;
        if is_over {
            let result = match &self.failure {
                None => Ok(Done::Dropped { records: self.forgotten }),
                Some(failure) => {
                    let reason = format!("{failure}; records deleted so far: {}", self.forgotten);
                    Err(Failure::StoreFailed { node: cx.name(), reason })
                }
            };
            cx.reply(self.call, Reply::Admin(result));
        }
        is_over
    }
}
