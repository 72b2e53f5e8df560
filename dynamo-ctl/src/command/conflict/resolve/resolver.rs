//! Resolves a batch of keys: reads them, applies the strategy, saves the siblings, and writes with the context of the read.
//!
//! That context covers only the siblings that were read, so a concurrent write survives.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Instant;

use dynamo_client::{BatchWrite, Client, GetOptions, PutOptions};
use dynamo_types::error::ErrorCode;
use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Written};
use dynamo_types::wire::rpc::Origin;

use super::strategy::{Choice, Strategy, Verdict, latest_expiry};
use super::targets::Target;
use super::three_way::Undecided;
use super::undo::UndoFile;
use super::warning::{self, Warning};
use crate::cluster::buckets::known;
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::expiry::time_to_live;
use crate::prelude::*;
use crate::schema::sibling::names;

/// A batch starts small, and then holds as many keys as fit, judging by the largest of the last one.
const FIRST_BATCH_KEYS: usize = 4;
const BATCH_KEYS_MAX: usize = 64;
const BATCH_BYTES: usize = 4 << 20;

/// After this, a batch of slow merge commands is written and its other keys are read again, so that few writes race with it.
const READ_AGE_MAX: Duration = Duration::from_secs(1);

/// The outcome of resolving one key.
#[derive(Debug)]
pub(super) enum KeyOutcome {
    /// There is nothing to resolve.
    NoConflict {
        /// 0 if the key does not exist.
        siblings: usize,
    },
    /// The key was left as it is.
    Undecided { siblings: usize, undecided: Undecided },
    /// The result of a dry run.
    DryRun(Merged),
    /// The merged value was written.
    Resolved(Merged, Written),
}

/// The result of applying a strategy to a key's siblings.
#[derive(Debug)]
pub(super) struct Merged {
    /// The number of siblings that were read.
    pub(super) siblings: usize,
    /// `None` for a tombstone.
    pub(super) value: Option<Value>,
    pub(super) warnings: Vec<Warning>,
}

/// What to do with a key.
#[derive(Debug)]
pub(super) enum Plan {
    /// It has this many siblings, which is fewer than two.
    Skip(usize),
    Undecided(Got, Undecided),
    Replace(Got, Choice),
    Fail(Problem),
}

/// A plan that the prompt showed, and the names of the siblings that it was made for.
pub(super) struct Shown {
    pub(super) siblings: Vec<String>,
    pub(super) plan: Plan,
}

/// Resolves keys with one set of options.
pub(super) struct Resolver {
    pub(super) client: Client,
    pub(super) strategy: Strategy,
    get: GetOptions,
    /// The context is filled in from each key's read.
    put: PutOptions,
    /// `None` in a dry run.
    pub(super) undo: Option<UndoFile>,
    /// These plans are not made again, so that a merge command runs once for each key.
    pub(super) shown: RefCell<BTreeMap<Target, Shown>>,
    batch_keys: Cell<usize>,
}

impl Resolver {
    pub(super) fn new(
        client: Client,
        strategy: Strategy,
        get: GetOptions,
        put: PutOptions,
        undo: Option<UndoFile>,
    ) -> Self {
        let batch_keys = Cell::new(FIRST_BATCH_KEYS);
        Self { client, strategy, get, put, undo, shown: RefCell::default(), batch_keys }
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.undo.is_none()
    }

    /// How many keys the next batch should have.
    pub(super) fn batch_keys(&self) -> usize {
        self.batch_keys.get()
    }

    pub(super) async fn read(&self, targets: &[Target]) -> Vec<Result<Got, Problem>> {
        let keys: Vec<_> = targets.iter().map(|target| (target.bucket.clone(), target.key.clone())).collect();
        let read = self.client.get_any_batch(&keys, &self.get).await;
        let largest = read.iter().flatten().map(Got::value_bytes).fold(1, usize::max);
        self.batch_keys.set((BATCH_BYTES / largest).clamp(1, BATCH_KEYS_MAX));
        read.into_iter().map(|got| Ok(got?)).collect()
    }

    /// Plans the first keys: all of them, unless a program makes the values. It writes nothing, so it may be cancelled.
    pub(super) async fn plan_batch(&self, targets: &[Target]) -> Vec<Plan> {
        let read = self.read(targets).await;
        let read_at = Instant::now();
        let mut plans = Vec::new();
        for (target, got) in targets.iter().zip(read) {
            plans.push(self.plan(target, got).await);
            if self.strategy.is_external() && read_at.elapsed() > READ_AGE_MAX {
                break;
            }
        }
        plans
    }

    pub(super) async fn plan_one(&self, target: &Target) -> Plan {
        let plan = self.plan_batch(std::slice::from_ref(target)).await.pop();
        plan.expect("a batch plans its first key")
    }

    pub(super) async fn plan(&self, target: &Target, got: Result<Got, Problem>) -> Plan {
        let got = match got {
            Ok(got) if got.siblings.len() < 2 => return Plan::Skip(got.siblings.len()),
            Ok(got) => got,
            Err(problem) => return Plan::Fail(problem),
        };
        let shown = self.shown.borrow_mut().remove(target);
        match shown {
            Some(shown) if shown.siblings != names(&got.siblings) => {
                let error = "its siblings changed during the prompt; nothing was written";
                refusal(target, Problem::new(Exit::Conflict, "siblings-changed", error))
            }
            Some(Shown { plan: Plan::Replace(_, choice), .. }) => Plan::Replace(got, choice),
            Some(shown) => shown.plan,
            None => match self.strategy.choose(target, &got, &self.client.map()).await {
                Ok(Verdict::Decided(choice)) => self.plan_choice(target, got, choice),
                Ok(Verdict::Undecided(undecided)) => Plan::Undecided(got, undecided),
                Err(problem) => refusal(target, problem),
            },
        }
    }

    /// Checks what the node would, so that a dry run predicts it, and adds the warnings.
    pub(super) fn plan_choice(&self, target: &Target, got: Got, mut choice: Choice) -> Plan {
        let Some(value) = &choice.value else { return Plan::Replace(got, choice) };
        let map = self.client.map();
        let own_limit = map.bucket_named(&target.bucket).and_then(|(_, bucket)| bucket.value_bytes_max);
        let limit = own_limit.unwrap_or(u64::MAX).min(map.value_bytes_max);
        let bytes = value.len() as u64;
        if bytes > limit {
            let error =
                format!("the result has {bytes} bytes, over the limit of {limit}; nothing was written");
            let problem = Problem::new(Exit::Usage, ErrorCode::ValueTooLong.as_str(), error).with_hint(
                "shorten it with --edit or --with, or raise --value-max with `bucket set` or `cluster set`",
            );
            return refusal(target, choice.keep_edits(problem));
        }
        choice.warnings.extend(self.warnings_for_value(&got, choice.expires_ms));
        Plan::Replace(got, choice)
    }

    /// Like [`Self::plan_batch`], but it runs no editor or merge command. Their plans have only warnings.
    pub(super) async fn foresee(&self, targets: &[Target]) -> Vec<Plan> {
        let mut plans = Vec::new();
        for (target, got) in targets.iter().zip(self.read(targets).await) {
            plans.push(match got {
                Ok(got) if got.siblings.len() > 1 && self.strategy.is_external() => {
                    let warnings = self.warnings_for_value(&got, latest_expiry(&got.siblings));
                    Plan::Replace(got, Choice { warnings, ..Choice::default() })
                }
                got => self.plan(target, got).await,
            });
        }
        plans
    }

    /// `--ttl` overrides the expiry that the strategy chose.
    fn warnings_for_value(&self, got: &Got, chosen_ms: Option<u64>) -> Vec<Warning> {
        let expires_ms = self.put.time_to_live.map_or(chosen_ms, |ttl| expiry(ttl, now_ms()));
        warning::of_value(&got.siblings, expires_ms)
    }

    pub(super) async fn apply_one(&self, target: &Target, plan: Plan) -> Result<KeyOutcome, Problem> {
        let outcome = self.apply(std::slice::from_ref(target), vec![plan]).await.pop();
        outcome.expect("each plan has an outcome")
    }

    /// Writes the results, unless this is a dry run.
    pub(super) async fn apply(
        &self,
        targets: &[Target],
        plans: Vec<Plan>,
    ) -> Vec<Result<KeyOutcome, Problem>> {
        let mut written = match &self.undo {
            Some(undo) => self.write(undo, targets, &plans).await,
            None => BTreeMap::new(),
        };
        let outcome = |(index, plan)| match plan {
            Plan::Skip(siblings) => Ok(KeyOutcome::NoConflict { siblings }),
            Plan::Undecided(got, undecided) => {
                Ok(KeyOutcome::Undecided { siblings: got.siblings.len(), undecided })
            }
            Plan::Fail(problem) => Err(problem),
            Plan::Replace(got, choice) => {
                let merged =
                    |Choice { value, warnings, .. }| Merged { siblings: got.siblings.len(), value, warnings };
                match written.remove(&index) {
                    None => Ok(KeyOutcome::DryRun(merged(choice))),
                    Some(Ok(written)) => Ok(KeyOutcome::Resolved(merged(choice), written)),
                    Some(Err(problem)) => Err(choice.keep_edits(problem)),
                }
            }
        };
        plans.into_iter().enumerate().map(outcome).collect()
    }

    /// Replaces a key only once its siblings are on disk. Returns the results by the index of their plan.
    async fn write(
        &self,
        undo: &UndoFile,
        targets: &[Target],
        plans: &[Plan],
    ) -> BTreeMap<usize, Result<Written, Problem>> {
        let mut results = BTreeMap::new();
        let mut saved = Vec::new();
        let mut writes = Vec::new();
        for (index, (target, plan)) in targets.iter().zip(plans).enumerate() {
            let Plan::Replace(got, choice) = plan else { continue };
            match self.save(undo, target, got, choice) {
                Ok(write) => {
                    saved.push(index);
                    writes.push(write);
                }
                Err(problem) => _ = results.insert(index, Err(problem)),
            }
        }
        if writes.is_empty() {
            return results;
        }
        if let Err(problem) = undo.sync().await {
            results.extend(saved.into_iter().map(|index| (index, Err(problem.clone()))));
            return results;
        }
        let written = self.client.write_batch(writes).await.into_iter().map(|written| Ok(written?));
        results.extend(saved.into_iter().zip(written));
        results
    }

    /// Appends a key to the undo file. The write that it returns has the timestamp by which an undo recognises it.
    fn save(
        &self,
        undo: &UndoFile,
        target: &Target,
        got: &Got,
        choice: &Choice,
    ) -> Result<BatchWrite, Problem> {
        let Target { bucket, key } = target;
        let map = self.client.map();
        let policy = known(&map, bucket)?.1.conflict_policy;
        // A value that is made from tombstones alone gets the bucket's default TTL.
        let has_value = got.siblings.iter().any(|sibling| sibling.value.is_some());
        let remaining = has_value.then(|| time_to_live(choice.expires_ms, now_ms()));
        let time_to_live = if choice.value.is_some() { self.put.time_to_live.or(remaining) } else { None };
        let cluster_ms = self.client.cluster_time_ms();
        // A write is stamped above all that it replaces.
        let written_ms =
            got.siblings.iter().map(|sibling| sibling.wall_ms.saturating_add(1)).fold(cluster_ms, u64::max);
        let expires_ms = time_to_live.and_then(|ttl| expiry(ttl, cluster_ms));
        let record = RecordOut::new(bucket, key, got, |sibling| SiblingOut::saved(sibling, &map));
        let result = SiblingOut::planned(choice.value.as_ref(), expires_ms, written_ms);
        undo.append(&line::replaced_record(&record, &result))?;
        let options = PutOptions { context: Some(got.context.clone()), time_to_live, ..self.put };
        let write = BatchWrite::new(bucket.clone(), key.clone(), choice.value.clone(), options);
        // The first owner is the likeliest to have a concurrent write, and so to report it.
        Ok(write.with_origin(Some(Origin::new(written_ms, policy))).with_first_owner(true))
    }
}

fn refusal(target: &Target, problem: Problem) -> Plan {
    Plan::Fail(Problem { error: format!("cannot resolve `{}`: {}", target.name(), problem.error), ..problem })
}

/// A TTL of zero never expires.
fn expiry(ttl: Duration, now_ms: u64) -> Option<u64> {
    (!ttl.is_zero()).then(|| now_ms.saturating_add(in_ms(ttl)))
}
