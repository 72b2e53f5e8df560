//! A dispatched command that waits for its turn. Consecutive commands on a key share one update or one fetch.

use std::sync::Arc;

use dynamo_types::error::Outcome as Effect;
use dynamo_types::key::Key;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::update::{OPERATIONS_MAX, Operation};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::accounting::Running;
use super::call::Call;
use super::codec::{Error, Outcome};
use super::database::Database;
use super::reads::{ReadRun, SharedFetch};
use super::route::Mode;
use crate::gateway::backend::{Bucket, DEADLINE, TIMEOUT};
use crate::gateway::memory::Job;
use crate::observe::clients::Steps;

pub(super) struct Task {
    pub(super) work: Work,
    pub(super) running: Running,
}

pub(super) enum Work {
    Done(Outcome),
    /// May share an update with its neighbours.
    Call(Arc<Database>, Key, Call),
    /// A call that only reads. It may share the update of an earlier write instead of its fetch.
    Read(Arc<Database>, Key, Call, Arc<SharedFetch>),
    Alone(BoxFuture<'static, Outcome>),
}

impl Work {
    /// Adds a read to the connection's run of reads. Any other work ends that run.
    pub(super) fn sharing(self, run: &mut ReadRun) -> Self {
        match self {
            Self::Call(database, key, call) if !call.operation.may_write() => {
                let fetch = run.join(&key);
                Self::Read(database, key, call, fetch)
            }
            other => {
                run.end();
                other
            }
        }
    }

    fn call(&self) -> Option<&Call> {
        match self {
            Self::Call(_, _, call) | Self::Read(_, _, call, _) => Some(call),
            Self::Done(_) | Self::Alone(_) => None,
        }
    }

    async fn run(self) -> Outcome {
        match self {
            Self::Done(outcome) => outcome,
            Self::Call(database, key, call) => {
                DEADLINE.scope(Instant::now() + TIMEOUT, database.call(&key, &call).boxed()).await
            }
            Self::Read(database, key, call, fetch) => {
                DEADLINE.scope(Instant::now() + TIMEOUT, fetch.read(&database, &key, &call).boxed()).await
            }
            Self::Alone(outcome) => outcome.await,
        }
    }
}

impl Job<Outcome> for Task {
    async fn run(mut self) -> Outcome {
        self.running.begin();
        let (outcome, steps) = Steps::of(self.work.run()).await;
        self.running.steps.absorb(steps);
        self.running.end(&outcome);
        outcome
    }

    fn batch_len<'a>(queue: impl Iterator<Item = &'a Self> + Clone) -> usize {
        let Some(Self { work: Work::Call(database, ..), .. }) = queue.clone().next() else { return 1 };
        let operations = queue.map_while(|task| Some(&task.work.call()?.operation));
        Rules::of(database).map_or(1, |rules| rules.batch_len(operations))
    }

    async fn run_batch(mut batch: Vec<Self>) -> Vec<Self> {
        let Some(Self { work: Work::Call(database, key, _), .. }) = batch.first() else { return batch };
        let calls = batch.iter().filter_map(|task| task.work.call().cloned()).collect();
        let shared = update(Arc::clone(database), key.clone(), calls);
        for task in &mut batch {
            task.running.begin();
        }
        let (outcomes, steps) = Steps::of(shared).await;
        let share = steps.share(batch.len());
        for task in &mut batch {
            task.running.steps.absorb(share.clone());
        }
        let mut outcomes = outcomes.into_iter().flatten();
        let rest = |Self { work, running }| Self {
            work: outcomes.next().map_or_else(|| Work::Alone(work.run().boxed()), Work::Done),
            running,
        };
        batch.into_iter().map(rest).collect()
    }
}

/// `None`: nothing was written. The calls then run one by one, since a quota, size limit or quorum may stop only some.
async fn update(database: Arc<Database>, key: Key, mut calls: Vec<Call>) -> Option<Vec<Outcome>> {
    let rules = Rules::of(&database)?;
    // An update with an addition proceeds without its read quorum, unless it also has a removal.
    if !calls.iter().all(|call| call.operation.is_addition()) {
        calls.push(Operation::RemoveMembers(Vec::new()).into());
    }
    let mode = if rules.is_ordered { Mode::Plain } else { Mode::Convergent };
    match database.update(rules.bucket, &key, &calls, mode).await {
        Ok(outcomes) => outcomes,
        Err(failure) if failure.outcome() == Effect::Unchanged => None,
        Err(failure) => Some(vec![Err(Error::from(failure)); calls.len()]),
    }
}

/// Which operations may share an update in a bucket.
struct Rules {
    bucket: Bucket,
    is_linearizable: bool,
    is_ordered: bool,
}

impl Rules {
    /// `None` if the bucket does not exist yet, or keeps siblings: each command then depends on what the client has seen.
    fn of(database: &Database) -> Option<Self> {
        let backend = &database.backend;
        let bucket = database.bucket().ok()??;
        let rules = Self {
            bucket,
            is_linearizable: backend.is_linearizable(bucket),
            is_ordered: backend.is_ordered(bucket),
        };
        (rules.is_linearizable || bucket.policy == ConflictPolicy::Lww).then_some(rules)
    }

    fn batch_len<'a>(&self, operations: impl Iterator<Item = &'a Operation>) -> usize {
        let mut len = 0;
        let mut bytes = 0;
        let mut needs_consensus = None;
        let mut has_update = false;
        // The last operation is the one that `update` adds.
        for operation in operations.take(OPERATIONS_MAX - 1).take_while(|operation| self.may_share(operation))
        {
            bytes += operation.value_bytes() as u64;
            if bytes > self.bucket.value_bytes_max {
                break;
            }
            if operation.may_write() {
                let own = self.is_linearizable || !(operation.is_convergent() || operation.is_plain_write());
                if *needs_consensus.get_or_insert(own) != own {
                    break;
                }
                has_update |= own || !self.may_be_put(operation);
            }
            len += 1;
        }
        // Puts stay puts: unlike an update, they are retried when their coordinator fails.
        if has_update { len } else { 1 }
    }

    fn may_share(&self, operation: &Operation) -> bool {
        // A whole collection is read by a get, which first reserves memory for it.
        !matches!(operation, Operation::Members | Operation::Fields)
            && (self.is_linearizable || self.is_ordered || !operation.is_plain_write())
    }

    /// Whether a write that needs no consensus may run as a put when it is alone.
    fn may_be_put(&self, operation: &Operation) -> bool {
        match operation {
            Operation::Set { expiry, .. } => expiry.is_some(),
            Operation::Expire(..) => !self.is_ordered,
            _ => false,
        }
    }
}
