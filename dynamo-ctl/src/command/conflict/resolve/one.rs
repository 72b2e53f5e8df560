//! Resolves one key: reads it, applies the strategy and writes with the context of the read.

use dynamo_client::{Client, DeleteOptions, GetOptions, PutOptions};
use shared::context::Context;
use shared::key::Value;
use shared::wire::client::Written;

use super::draft::Draft;
use super::from::Target;
use super::strategy::Choice;
use crate::command::conflict::resolve::strategy::Strategy;
use crate::problem::Problem;
use crate::text::preview;

/// The outcome of resolving one key.
#[derive(Debug)]
pub(super) enum Ended {
    /// There is nothing to resolve.
    NoConflict {
        /// 0 if the key does not exist.
        siblings: usize,
    },
    /// The result of a dry run.
    Would(Made),
    /// The merged value was written.
    Resolved(Made, Written),
}

/// The result of applying a strategy to a key's siblings.
#[derive(Debug)]
pub(super) struct Made {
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
    how: &ResolveOptions,
) -> Result<Ended, Problem> {
    let got = client.get_any(&target.bucket, &target.key, &how.get).await?;
    let siblings = got.siblings.len();
    if siblings < 2 {
        return Ok(Ended::NoConflict { siblings });
    }
    let Choice { value, time_to_live, notes, draft } =
        how.way.choose(target, &got, &client.map()).await.map_err(|problem| of_key(target, problem))?;
    if how.dry_run {
        return Ok(Ended::Would(Made { siblings, value, notes }));
    }
    let put = PutOptions { time_to_live: how.put.time_to_live.or(time_to_live), ..how.put.clone() };
    match write(client, target, value.clone(), got.context, put).await {
        Ok(written) => Ok(Ended::Resolved(Made { siblings, value, notes }, written)),
        Err(problem) => Err(match draft.and_then(Draft::keep) {
            Some(path) => problem.try_this(format!("your edits are saved in {}", path.display())),
            None => problem,
        }),
    }
}

async fn write(
    client: &Client,
    target: &Target,
    value: Option<Value>,
    seen: Context,
    options: PutOptions,
) -> Result<Written, Problem> {
    let Target { bucket, key } = target;
    if let Some(value) = value {
        let options = PutOptions { context: Some(seen), ..options };
        return Ok(client.put(bucket, key, value, &options).await?);
    }
    let PutOptions { w, strict, durability, timeout, .. } = options;
    let options = DeleteOptions { context: Some(seen), w, strict, durability, timeout };
    Ok(client.delete(bucket, key, &options).await?)
}

/// Prefixes the error message with the key.
fn of_key(target: &Target, problem: Problem) -> Problem {
    let error = format!("cannot resolve `{}`: {}", preview(target.key.as_bytes(), 80), problem.error);
    Problem { error, ..problem }
}

/// Options that apply to every key.
#[derive(Debug)]
pub(super) struct ResolveOptions {
    pub(super) way: Strategy,
    pub(super) get: GetOptions,
    /// The context is filled in from each key's read.
    pub(super) put: PutOptions,
    pub(super) dry_run: bool,
}
