//! Optimistic concurrency for steps that the core cannot evaluate: reads a key, evaluates them locally, and
//! commits if the key is unchanged.
//!
//! One credential's jobs for the same key share one read and one commit, so its clients do not compete. After
//! a commit conflict the key is reserved, which holds back other writers until the next commit.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::slice;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_core::record::update::{Change, Draft};
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::{BucketId, Name};
use dynamo_types::key::Key;
use dynamo_types::wire::observed::clients::Credential;
use dynamo_types::wire::update::{Update, Version};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::eval::{Eval, credential, timed};
use super::workers::Worker;
use crate::gateway::arrival::{Arrival, LATE};
use crate::gateway::backend::{Backend, Bucket, METER, unexpected_response};
use crate::gateway::memory::Charge;
use crate::gateway::redis::CONCURRENCY_MAX;
use crate::gateway::redis::call::Call;
use crate::gateway::redis::codec::{self, Error, Outcome};
use crate::gateway::redis::database::Database;
use crate::gateway::redis::multi::transaction::abort_at_limit;
use crate::observe::clients::Meter;

/// A job is not evaluated again after this time.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(in crate::gateway::redis) enum Step {
    Call(Call),
    Script(Arc<Eval>),
}

impl Step {
    pub(in crate::gateway::redis) fn call(&self) -> Option<&Call> {
        if let Self::Call(call) = self { Some(call) } else { None }
    }
}

/// The outcome of each step, or `None` if the key does not have the expected version.
type JobResult = Result<Option<Vec<Outcome>>, Error>;

type Waiting = VecDeque<(Arc<Job>, oneshot::Sender<JobResult>)>;

struct Job {
    bucket: Name,
    key: Key,
    steps: Vec<Step>,
    expected: Option<Version>,
    arrival: Arrival,
    deadline: Instant,
    meter: Arc<Meter>,
    /// Accounts for the replies' memory.
    held: Charge,
}

/// Credentials have separate queues, so that none waits for the slow scripts of another.
#[derive(Clone, PartialEq, Eq, Hash)]
struct QueueId {
    bucket: BucketId,
    key: Key,
    credential: Credential,
    /// A pause ends the queue along with the connections of its jobs.
    epoch: u64,
    /// The jobs are transactions without conditions, which need no other site.
    is_local: bool,
}

/// The queues that have a running task.
#[derive(Default)]
pub(in crate::gateway::redis) struct Queues(Mutex<HashMap<QueueId, Waiting>>);

impl Queues {
    fn lock(&self) -> MutexGuard<'_, HashMap<QueueId, Waiting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The next jobs that arrived within `spread` of the first.
    fn next_batch(&self, id: &QueueId, spread: Duration) -> Option<Waiting> {
        let mut queues = self.lock();
        let Entry::Occupied(mut queue) = queues.entry(id.clone()) else { return None };
        let Some(first) = queue.get().front().map(|(job, _)| job.arrival.at) else {
            queue.remove();
            return None;
        };
        let is_close = |at: Instant| at.max(first) - at.min(first) < spread;
        let jobs = queue.get().iter().take(CONCURRENCY_MAX);
        let count = jobs.take_while(|(job, _)| is_close(job.arrival.at)).count();
        Some(queue.get_mut().drain(..count).collect())
    }
}

/// Runs steps on one key atomically.
pub(in crate::gateway::redis) async fn run(
    database: &Database,
    key: &Key,
    steps: Vec<Step>,
    expected: Option<Version>,
) -> JobResult {
    let has_script = steps.iter().any(|step| step.call().is_none());
    let running = Box::pin(submit(database, key, steps, expected));
    if !has_script {
        return running.await;
    }
    timed(database, Some(key), running, |outcomes| {
        outcomes.iter().flatten().find_map(|outcome| outcome.as_ref().err())
    })
    .await
}

async fn submit(database: &Database, key: &Key, steps: Vec<Step>, expected: Option<Version>) -> JobResult {
    let backend = &database.backend;
    let credential = credential(database);
    for step in &steps {
        if let Step::Script(eval) = step {
            eval.load().await?;
        }
    }
    let is_plain = |call: &Call| call.operation.is_convergent() || call.operation.is_plain_write();
    let is_unconditional = expected.is_none() && steps.iter().all(|step| step.call().is_some_and(is_plain));
    let deadline = Instant::now() + TIMEOUT;
    let held = backend.memory.buffers.charge();
    let job = Arc::new(Job {
        bucket: database.name.clone(),
        key: key.clone(),
        steps,
        expected,
        arrival: Arrival::current(),
        deadline,
        meter: Arc::clone(&database.caller.meter),
        held,
    });
    // Only a write creates the bucket.
    if database.existing_bucket().await?.is_none()
        && let (mut results, None) =
            evaluate(backend, &credential, vec![Arc::clone(&job)], database.draft(None)?, Version::absent())
                .await?
    {
        return results.pop().ok_or_else(unexpected_response)?;
    }
    let bucket = database.bucket_to_write().await?;
    let (reply, replied) = oneshot::channel();
    let is_local = is_unconditional && backend.merges_across_sites(bucket);
    let id = QueueId {
        bucket: bucket.id,
        key: key.clone(),
        credential,
        epoch: database.caller.epoch.number,
        is_local,
    };
    let start = || {
        let backend = Arc::clone(backend);
        let id = id.clone();
        let epoch = database.caller.epoch.clone();
        tokio::spawn(async move {
            if epoch.run(serve(&backend, bucket, &id)).await.is_none() {
                backend.scripts.queues.lock().remove(&id);
            }
        });
        Waiting::new()
    };
    backend.scripts.queues.lock().entry(id.clone()).or_insert_with(start).push_back((job, reply));
    replied.await.map_err(|_| Failure::OutcomeUnknown { needed: 1, reached: 0 })?
}

async fn serve(backend: &Backend, bucket: Bucket, id: &QueueId) {
    // A commit counts from its oldest job, which makes the others look older (rule P22). Slow commits need large batches.
    let spread = if backend.has_far_members() { LATE } else { LATE / 4 };
    while let Some(batch) = backend.scripts.queues.next_batch(id, spread) {
        let (jobs, replies): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        // The slow log attributes a batch to its first client.
        let Some(meter) = jobs.first().map(|job| Arc::clone(&job.meter)) else { continue };
        let results = METER.scope(meter, commit_batch(backend, bucket, id, &jobs)).await;
        for (reply, result) in replies.into_iter().zip(results) {
            drop(reply.send(result));
        }
    }
}

/// A quota or a later write refuses a whole commit. The jobs then run singly, since it may stop only some.
async fn commit_batch(backend: &Backend, bucket: Bucket, id: &QueueId, jobs: &[Arc<Job>]) -> Vec<JobResult> {
    match commit(backend, bucket, id, jobs).await {
        Ok(results) => results,
        Err(error) if jobs.len() > 1 && (error.is_overtaken || error.code == Some(ErrorCode::OverQuota)) => {
            let mut results = Vec::new();
            for job in jobs {
                let alone = commit(backend, bucket, id, slice::from_ref(job)).await;
                results.extend(alone.unwrap_or_else(|error| vec![Err(error)]));
            }
            results
        }
        Err(error) => vec![Err(error); jobs.len()],
    }
}

async fn commit(
    backend: &Backend,
    bucket: Bucket,
    id: &QueueId,
    jobs: &[Arc<Job>],
) -> Result<Vec<JobResult>, Error> {
    let update = |operations, reservation| {
        let mut update = Update::new(bucket.id, id.key.clone(), operations);
        update.returns_contents = true;
        update.is_all_or_nothing = true;
        update.reservation = reservation;
        update.is_local = id.is_local;
        update
    };
    let held = backend.memory.buffers.charge();
    let mut reservation = None;
    let arrival = jobs.iter().map(|job| job.arrival).min_by_key(|arrival| arrival.at);
    let committing = async {
        let mut found = backend.update(update(Vec::new(), None)).await?;
        loop {
            let contents = found.contents.ok_or_else(unexpected_response)?;
            let draft = Draft::new(contents, backend.environment(Some(bucket), found.now_ms)?);
            held.set(draft.value_bytes());
            let (results, change) =
                evaluate(backend, &id.credential, jobs.to_vec(), draft, found.version).await?;
            let Some(change) = change else { return Ok(results) };
            // A reservation can lapse, so only the precondition makes this safe. An unknown outcome is never retried.
            found = backend
                .update(update(change.into_operations(), reservation).only_if(found.version.into()))
                .await?;
            reservation = None;
            // They succeeded on the draft, so only a bucket setting that has just changed can refuse one.
            if let Some(error) = found.results.iter().find_map(|result| result.as_ref().err()) {
                return Err(Error::new(error).with_code(error.kind()).with_note("nothing was written"));
            }
            if found.is_applied {
                return Ok(results);
            }
            reservation = getrandom::u64().ok();
            found = backend.update(update(Vec::new(), reservation)).await?;
        }
    };
    let result = arrival.unwrap_or_else(Arrival::now).scope(committing).await;
    backend.release(bucket, &id.key, reservation).await;
    result
}

async fn evaluate(
    backend: &Backend,
    credential: &Credential,
    jobs: Vec<Arc<Job>>,
    mut draft: Draft,
    version: Version,
) -> Result<(Vec<JobResult>, Option<Change>), Error> {
    let work = move |worker: &mut Worker| {
        (jobs.iter().map(|job| job.evaluate(worker, &mut draft, version)).collect(), draft.into_change())
    };
    backend.scripts.workers.run(credential, work).await
}

impl Job {
    /// An error, or a step that hits a limit, leaves `shared` unchanged.
    fn evaluate(&self, worker: &mut Worker, shared: &mut Draft, version: Version) -> JobResult {
        if self.expected.is_some_and(|expected| expected != version || shared.is_changed()) {
            return Ok(None);
        }
        let mut draft = shared.clone();
        let mut outcomes = Vec::new();
        self.held.set(0);
        for step in &self.steps {
            worker.yield_if_due();
            if Instant::now() > self.deadline {
                return Err(Error::busy(
                    "timed out competing with other writes to the key; nothing was written",
                ));
            }
            let outcome = match step {
                Step::Call(call) => call.apply(&self.bucket, &self.key, &mut draft),
                Step::Script(eval) => eval.evaluate(Some(&self.key), &mut draft),
            };
            self.held.grow(codec::size(&outcome))?;
            outcomes.push(outcome);
        }
        if !abort_at_limit(&mut outcomes) {
            *shared = draft;
        }
        Ok(Some(outcomes))
    }
}
