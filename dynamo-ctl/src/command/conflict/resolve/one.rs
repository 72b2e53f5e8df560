//! Resolves one key: reads it, applies the strategy and writes with the context of the read.

use dynamo_client::{Client, DeleteOptions, GetOptions, Origin, PutOptions};
use shared::key::Value;
use shared::wire::client::{Got, Written};

use super::from::Target;
use super::save::SaveFile;
use super::strategy::{Choice, Strategy};
use crate::command::place::known;
use crate::command::put::time_to_live;
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::form::sibling::names;
use crate::prelude::*;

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
    /// Warnings for the user.
    pub(super) notes: Vec<String>,
}

/// A key's siblings, and what the strategy made of them.
#[derive(Debug)]
pub(super) struct Proposal {
    pub(super) got: Got,
    pub(super) choice: Result<Choice, Problem>,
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
        Proposal { choice: self.strategy.choose(target, &got, &self.client.map()).await, got }
    }

    /// Merges a key's siblings into one value, and writes it unless this is a dry run. A result that was `shown` at
    /// the prompt is not computed again.
    pub(super) async fn resolve(
        &self,
        target: &Target,
        shown: Option<Proposal>,
    ) -> Result<KeyOutcome, Problem> {
        let got = self.read(target).await?;
        let siblings = got.siblings.len();
        if siblings < 2 {
            return Ok(KeyOutcome::NoConflict { siblings });
        }
        let Proposal { got, choice } = match shown {
            None => self.propose(target, got).await,
            Some(shown) if names(&shown.got.siblings) == names(&got.siblings) => Proposal { got, ..shown },
            Some(_) => {
                let error = "its siblings changed during the prompt; nothing was written";
                Proposal { got, choice: Err(Problem::new(Exit::Conflict, "siblings-changed", error)) }
            }
        };
        let Choice { value, expires_ms, notes, draft } = choice.map_err(|problem| Problem {
            error: format!("cannot resolve `{}`: {}", preview(target.key.as_bytes(), 80), problem.error),
            ..problem
        })?;
        if self.dry_run {
            return Ok(KeyOutcome::DryRun(Merged { siblings, value, notes }));
        }
        match (self.write(target, &got, value.clone(), expires_ms).await, draft) {
            (Ok(written), _) => Ok(KeyOutcome::Resolved(Merged { siblings, value, notes }, written)),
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
        let time_to_live = self.put.time_to_live.or(remaining).filter(|_| value.is_some());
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
        let (map, now_ms) = (self.client.map(), self.client.cluster_time_ms());
        // A write is stamped above all that it replaces.
        let written_ms =
            got.siblings.iter().map(|sibling| sibling.wall_ms.saturating_add(1)).fold(now_ms, u64::max);
        let expires_ms = ttl.filter(|ttl| !ttl.is_zero()).map(|ttl| now_ms.saturating_add(in_ms(ttl)));
        let siblings = got.siblings.iter().map(|sibling| SiblingOut::new(sibling, &map)).collect();
        let record = RecordOut { bucket: target.bucket.clone(), key: target.key.as_bytes().into(), siblings };
        file.append(&line::replaced_record(&record, &SiblingOut::planned(value, expires_ms, written_ms)))
            .await?;
        Ok(Origin::new(written_ms, known(&map, &target.bucket)?.1.conflict_policy))
    }
}
