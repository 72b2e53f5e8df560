//! Runs what the core cannot evaluate: reads a key, evaluates the steps here, and commits if the key is unchanged.
//!
//! Jobs that wait for the same key share one read and one commit, so only nodes compete, not clients. A lost commit returns the new
//! contents while the winner pauses and has to read again, so the nodes take turns.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_core::update::{Change, Draft};
use shared::error::Failure;
use shared::id::{BucketId, Name};
use shared::key::Key;
use shared::wire::update::{Update, Version};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::AT_ONCE;
use super::call::Call;
use super::codec::{self, Error, Outcome};
use super::database::Database;
use super::eval::Eval;
use crate::clients::Meter;
use crate::gateway::backend::{Backend, Bucket, METER, unexpected_response};
use crate::gateway::memory::Charge;

/// A job is not evaluated again after this time.
const TIMEOUT: Duration = Duration::from_secs(10);

/// After committing to a busy key, a node pauses for a random time up to so many commits. The node nearest to the proposer would
/// otherwise always win.
const PAUSE_COMMITS_MAX: f64 = 3.0;
const PAUSE_MAX: Duration = Duration::from_millis(500);

pub(super) enum Step {
    Call(Call),
    Script(Arc<Eval>),
}

impl Step {
    pub(super) fn call(&self) -> Option<&Call> {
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
    deadline: Instant,
    meter: Arc<Meter>,
    /// Covers the replies.
    held: Charge,
}

/// The waiting jobs of each key that has a running task.
#[derive(Default)]
pub(super) struct Queues(Mutex<HashMap<(BucketId, Key), Waiting>>);

impl Queues {
    fn lock(&self) -> MutexGuard<'_, HashMap<(BucketId, Key), Waiting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_waiting(&self, bucket: BucketId, key: &Key) -> bool {
        self.lock().get(&(bucket, key.clone())).is_some_and(|waiting| !waiting.is_empty())
    }

    fn next_batch(&self, bucket: BucketId, key: &Key) -> Option<Waiting> {
        let mut queues = self.lock();
        let Entry::Occupied(mut queue) = queues.entry((bucket, key.clone())) else { return None };
        let count = queue.get().len().min(AT_ONCE);
        if count == 0 {
            queue.remove();
            return None;
        }
        Some(queue.get_mut().drain(..count).collect())
    }
}

/// Runs steps on one key atomically.
pub(super) async fn run(
    database: &Database,
    key: &Key,
    steps: Vec<Step>,
    expected: Option<Version>,
) -> JobResult {
    let backend = &database.backend;
    backend.check_updates()?;
    for step in &steps {
        if let Step::Script(eval) = step {
            eval.load().await?;
        }
    }
    let (deadline, held) = (Instant::now() + TIMEOUT, backend.memory.buffers.charge());
    let job = Arc::new(Job {
        bucket: database.name.clone(),
        key: key.clone(),
        steps,
        expected,
        deadline,
        meter: Arc::clone(&database.caller.meter),
        held,
    });
    // Only a write creates the bucket.
    if database.existing_bucket().await?.is_none()
        && let (mut results, None) =
            evaluate(backend, vec![Arc::clone(&job)], database.draft(None)?, Version::absent()).await?
    {
        return results.pop().ok_or_else(unexpected_response)?;
    }
    let bucket = database.bucket_to_write().await?;
    let (reply, replied) = oneshot::channel();
    let start = || {
        tokio::spawn(serve(Arc::clone(backend), bucket, key.clone()));
        Waiting::new()
    };
    backend
        .scripts
        .queues
        .lock()
        .entry((bucket.id, key.clone()))
        .or_insert_with(start)
        .push_back((job, reply));
    replied.await.map_err(|_| Failure::OutcomeUnknown { needed: 1, reached: 0 })?
}

async fn serve(backend: Arc<Backend>, bucket: Bucket, key: Key) {
    while let Some(batch) = backend.scripts.queues.next_batch(bucket.id, &key) {
        let (jobs, replies): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        // The slow log attributes a batch to its first client.
        let Some(meter) = jobs.first().map(|job| Arc::clone(&job.meter)) else { continue };
        let (results, commit_time) = METER
            .scope(meter, commit(&backend, bucket, &key, &jobs))
            .await
            .unwrap_or_else(|error| (vec![Err(error); jobs.len()], None));
        let is_busy = jobs.len() > 1 || backend.scripts.queues.has_waiting(bucket.id, &key);
        for (reply, result) in replies.into_iter().zip(results) {
            drop(reply.send(result));
        }
        if let Some(time) = commit_time.filter(|_| is_busy) {
            let fraction = f64::from(getrandom::u32().unwrap_or(u32::MAX)) / f64::from(u32::MAX);
            sleep(time.mul_f64(PAUSE_COMMITS_MAX).min(PAUSE_MAX).mul_f64(fraction)).await;
        }
    }
}

/// Also returns how long the successful write took, if there was one.
async fn commit(
    backend: &Backend,
    bucket: Bucket,
    key: &Key,
    jobs: &[Arc<Job>],
) -> Result<(Vec<JobResult>, Option<Duration>), Error> {
    let update = |operations| {
        let mut update = Update::new(bucket.id, key.clone(), operations);
        (update.returns_contents, update.is_all_or_nothing) = (true, true);
        update
    };
    let mut found = backend.update(update(Vec::new())).await?;
    let held = backend.memory.buffers.charge();
    loop {
        let contents = found.contents.ok_or_else(unexpected_response)?;
        let draft = Draft::new(contents, backend.environment(Some(bucket), found.now_ms)?);
        held.set(draft.value_bytes());
        let (results, change) = evaluate(backend, jobs.to_vec(), draft, found.version).await?;
        let Some(change) = change else { return Ok((results, None)) };
        let began = Instant::now();
        // Only a false precondition leads to another attempt, never an unknown outcome.
        found = backend.update(update(change.into_operations()).only_if(found.version.into())).await?;
        // They succeeded on the draft, so only a bucket setting that has just changed can refuse one.
        if let Some(error) = found.results.iter().find_map(|result| result.as_ref().err()) {
            return Err(Error::new(format_args!("{error}; nothing was written")));
        }
        if found.is_applied {
            return Ok((results, Some(began.elapsed())));
        }
    }
}

async fn evaluate(
    backend: &Backend,
    jobs: Vec<Arc<Job>>,
    mut draft: Draft,
    version: Version,
) -> Result<(Vec<JobResult>, Option<Change>), Error> {
    let work =
        move || (jobs.iter().map(|job| job.evaluate(&mut draft, version)).collect(), draft.into_change());
    backend.scripts.on_worker(work).await
}

impl Job {
    /// An error leaves `shared` unchanged.
    fn evaluate(&self, shared: &mut Draft, version: Version) -> JobResult {
        if self.expected.is_some_and(|expected| expected != version || shared.is_changed()) {
            return Ok(None);
        }
        let (mut draft, mut outcomes) = (shared.clone(), Vec::new());
        self.held.set(0);
        for step in &self.steps {
            if Instant::now() > self.deadline {
                return Err(Error(
                    "TRYAGAIN timed out competing with other writes to the key; nothing was written [busy]"
                        .to_owned(),
                ));
            }
            let outcome = match step {
                Step::Call(call) => call.apply(&self.bucket, &self.key, &mut draft),
                Step::Script(eval) => eval.evaluate(Some(&self.key), &mut draft),
            };
            self.held.grow(codec::size(&outcome))?;
            outcomes.push(outcome);
        }
        *shared = draft;
        Ok(Some(outcomes))
    }
}
