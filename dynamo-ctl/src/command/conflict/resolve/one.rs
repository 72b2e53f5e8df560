//! Resolves one key: reads it, applies the strategy and writes with the context of the read.

use dynamo_client::{Client, DeleteOptions, GetOptions, PutOptions};
use shared::key::Value;
use shared::wire::client::Written;

use super::from::Target;
use super::strategy::Choice;
use crate::command::conflict::resolve::strategy::Strategy;
use crate::command::put::time_to_live;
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

/// Merges a key's siblings into one value, and writes it unless this is a dry run.
pub(super) async fn resolve(
    client: &Client,
    target: &Target,
    options: &ResolveOptions,
) -> Result<KeyOutcome, Problem> {
    let Target { bucket, key } = target;
    let got = client.get_any(bucket, key, &options.get).await?;
    let siblings = got.siblings.len();
    if siblings < 2 {
        return Ok(KeyOutcome::NoConflict { siblings });
    }
    let choice = options.strategy.choose(target, &got, &client.map()).await;
    let Choice { value, expires_ms, notes, draft } = choice.map_err(|problem| Problem {
        error: format!("cannot resolve `{}`: {}", preview(key.as_bytes(), 80), problem.error),
        ..problem
    })?;
    if options.dry_run {
        return Ok(KeyOutcome::DryRun(Merged { siblings, value, notes }));
    }
    let has_value = got.siblings.iter().any(|sibling| sibling.value.is_some());
    let remaining = has_value.then(|| time_to_live(expires_ms, now_ms()));
    let (context, time_to_live) = (Some(got.context), options.put.time_to_live.or(remaining));
    let written = if let Some(value) = value.clone() {
        client.put(bucket, key, value, &PutOptions { context, time_to_live, ..options.put }).await
    } else {
        let PutOptions { w, strict, durability, timeout, .. } = options.put;
        client.delete(bucket, key, &DeleteOptions { context, w, strict, durability, timeout }).await
    };
    match (written, draft) {
        (Ok(written), _) => Ok(KeyOutcome::Resolved(Merged { siblings, value, notes }, written)),
        (Err(error), Some(draft)) => Err(draft.keep(error.into())),
        (Err(error), None) => Err(error.into()),
    }
}

/// Options that apply to every key.
#[derive(Debug)]
pub(super) struct ResolveOptions {
    pub(super) strategy: Strategy,
    pub(super) get: GetOptions,
    /// The context is filled in from each key's read.
    pub(super) put: PutOptions,
    pub(super) dry_run: bool,
}
