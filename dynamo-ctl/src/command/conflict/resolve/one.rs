//! Resolves one key: reads it, applies the strategy and writes with the context of the read.

use dynamo_client::{Client, DeleteOptions, GetOptions, PutOptions};
use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Written};
use dynamo_types::wire::rpc::Origin;

use super::from::Target;
use super::save::SaveFile;
use super::strategy::{Choice, Strategy, latest_expiry};
use super::warning::{self, Warning};
use crate::cluster::buckets::known;
use crate::data::expiry::time_to_live;
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::prelude::*;
use crate::schema::sibling::names;

/// The outcome of resolving one key.
#[derive(Debug)]
pub(super) enum KeyOutcome {
    /// There is nothing to resolve.
    NoConflict {
        /// 0 if the key does not exist.
        siblings: usize,
    },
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

/// A key's siblings, and what the strategy made of them.
#[derive(Debug)]
pub(super) struct Proposal {
    pub(super) got: Got,
    pub(super) choice: Result<Choice, Problem>,
}

/// What to do with a key.
pub(super) enum Plan {
    /// It has this many siblings, which is fewer than two.
    Skip(usize),
    Replace(Got, Choice),
}

/// Resolves keys with one set of options.
pub(super) struct Resolver {
    pub(super) client: Client,
    pub(super) strategy: Strategy,
    pub(super) get: GetOptions,
    /// The context is filled in from each key's read.
    pub(super) put: PutOptions,
    pub(super) dry_run: bool,
    pub(super) save: Option<SaveFile>,
}

impl Resolver {
    pub(super) async fn read(&self, target: &Target) -> Result<Got, Problem> {
        Ok(self.client.get_any(&target.bucket, &target.key, &self.get).await?)
    }

    pub(super) async fn propose(&self, target: &Target, got: Got) -> Proposal {
        let mut choice = self.strategy.choose(target, &got, &self.client.map()).await;
        if let Ok(choice) = &mut choice
            && choice.value.is_some()
        {
            choice.warnings.extend(self.warnings_for_value(&got, choice.expires_ms));
        }
        Proposal { got, choice }
    }

    /// The warnings that a key would get, without running an editor or a merge command. `None` if it would fail.
    pub(super) async fn foresee(&self, target: &Target) -> Option<Vec<Warning>> {
        let got = self.read(target).await.ok()?;
        match got.siblings.len() {
            0 => None,
            1 => Some(Vec::new()),
            _ if self.strategy.is_external() => {
                Some(self.warnings_for_value(&got, latest_expiry(&got.siblings)))
            }
            _ => Some(self.propose(target, got).await.choice.ok()?.warnings),
        }
    }

    /// `--ttl` overrides the expiry that the strategy chose.
    fn warnings_for_value(&self, got: &Got, chosen_ms: Option<u64>) -> Vec<Warning> {
        let expires_ms = self.put.time_to_live.map_or(chosen_ms, |ttl| expiry(ttl, now_ms()));
        warning::of_value(&got.siblings, expires_ms)
    }

    /// Reads a key and merges its siblings. A result that was `shown` at the prompt is not computed again.
    /// It writes nothing, so it may be cancelled.
    pub(super) async fn plan(&self, target: &Target, shown: Option<Proposal>) -> Result<Plan, Problem> {
        let got = self.read(target).await?;
        let siblings = got.siblings.len();
        if siblings < 2 {
            return Ok(Plan::Skip(siblings));
        }
        let Proposal { got, choice } = match shown {
            None => self.propose(target, got).await,
            Some(shown) if names(&shown.got.siblings) == names(&got.siblings) => Proposal { got, ..shown },
            Some(_) => {
                let error = "its siblings changed during the prompt; nothing was written";
                Proposal { got, choice: Err(Problem::new(Exit::Conflict, "siblings-changed", error)) }
            }
        };
        let choice = choice.map_err(|problem| Problem {
            error: format!("cannot resolve `{}`: {}", preview(target.key.as_bytes(), 80), problem.error),
            ..problem
        })?;
        Ok(Plan::Replace(got, choice))
    }

    /// Writes the result, unless this is a dry run.
    pub(super) async fn apply(&self, target: &Target, plan: Plan) -> Result<KeyOutcome, Problem> {
        let (got, Choice { value, expires_ms, warnings, draft }) = match plan {
            Plan::Skip(siblings) => return Ok(KeyOutcome::NoConflict { siblings }),
            Plan::Replace(got, choice) => (got, choice),
        };
        let siblings = got.siblings.len();
        if self.dry_run {
            return Ok(KeyOutcome::DryRun(Merged { siblings, value, warnings }));
        }
        match (self.write(target, &got, value.clone(), expires_ms).await, draft) {
            (Ok(written), _) => Ok(KeyOutcome::Resolved(Merged { siblings, value, warnings }, written)),
            (Err(problem), Some(draft)) => Err(draft.keep(problem)),
            (Err(problem), None) => Err(problem),
        }
    }

    async fn write(
        &self,
        target: &Target,
        got: &Got,
        value: Option<Value>,
        expires_ms: Option<u64>,
    ) -> Result<Written, Problem> {
        let Target { bucket, key } = target;
        // A value that is made from tombstones alone gets the bucket's default TTL.
        let has_value = got.siblings.iter().any(|sibling| sibling.value.is_some());
        let remaining = has_value.then(|| time_to_live(expires_ms, now_ms()));
        let time_to_live = if value.is_some() { self.put.time_to_live.or(remaining) } else { None };
        let options = PutOptions { context: Some(got.context.clone()), time_to_live, ..self.put };
        let written = if let Some(file) = &self.save {
            let origin = self.save(file, target, got, value.as_ref(), time_to_live).await?;
            self.client.put_backdated(bucket, key, value, origin, &options).await
        } else if let Some(value) = value {
            self.client.put(bucket, key, value, &options).await
        } else {
            let PutOptions { context, w, strict, durability, timeout, .. } = options;
            self.client.delete(bucket, key, &DeleteOptions { context, w, strict, durability, timeout }).await
        };
        Ok(written?)
    }

    /// Returns the timestamp for the result, by which an undo recognises it.
    async fn save(
        &self,
        file: &SaveFile,
        target: &Target,
        got: &Got,
        value: Option<&Value>,
        ttl: Option<Duration>,
    ) -> Result<Origin, Problem> {
        let map = self.client.map();
        let now_ms = self.client.cluster_time_ms();
        // A write is stamped above all that it replaces.
        let written_ms =
            got.siblings.iter().map(|sibling| sibling.wall_ms.saturating_add(1)).fold(now_ms, u64::max);
        let expires_ms = ttl.and_then(|ttl| expiry(ttl, now_ms));
        let siblings = got.siblings.iter().map(|sibling| SiblingOut::saved(sibling, &map)).collect();
        let record = RecordOut { bucket: target.bucket.clone(), key: target.key.as_bytes().into(), siblings };
        file.append(&line::replaced_record(&record, &SiblingOut::planned(value, expires_ms, written_ms)))
            .await?;
        Ok(Origin::new(written_ms, known(&map, &target.bucket)?.1.conflict_policy))
    }
}

/// A TTL of zero never expires.
fn expiry(ttl: Duration, now_ms: u64) -> Option<u64> {
    (!ttl.is_zero()).then(|| now_ms.saturating_add(in_ms(ttl)))
}
