//! Creates and revokes access tokens. They are part of the cluster metadata, so every member accepts the same
//! ones.

use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::wire::access::{AccessToken, Grant, SecretHash};
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::plan::Author;

use super::refuse;
use crate::metadata::ClusterState;
use crate::time::Timestamp;

/// Both are bounded because the metadata is always sent whole.
const TOKENS_MAX: usize = 1_000;
const BUCKETS_MAX: usize = 64;

/// Adds a token to the next version.
pub(super) fn issue(
    next: &mut ClusterState,
    author: &Author,
    at: Timestamp,
    (hash, grant, options): &(SecretHash, Grant, TokenOptions),
) -> Result<Done, Failure> {
    if exists(next, &grant.name) || next.access_tokens.contains_key(hash) {
        let reason = format!("token {} already exists; revoke it or choose another name", grant.name);
        return Err(Failure::Conflict { reason });
    }
    if next.access_tokens.len() >= TOKENS_MAX || grant.buckets.len() > BUCKETS_MAX {
        return refuse(format!(
            "a cluster has at most {TOKENS_MAX} tokens, each for at most {BUCKETS_MAX} buckets"
        ));
    }
    if let Some(name) =
        grant.buckets.iter().find(|name| next.buckets.values().all(|bucket| bucket.name != **name))
    {
        return Err(Failure::NoSuchBucket { name: name.to_string() });
    }
    next.access_tokens
        .insert(*hash, AccessToken { grant: grant.clone(), issued_ms: at.0, issued_by: author.name.clone() });
    set_options(next, &grant.name, *options)
}

/// Removes a token from the next version.
pub(super) fn revoke(next: &mut ClusterState, name: &Name) -> Result<Done, Failure> {
    let done = set_options(next, name, TokenOptions::default())?;
    next.access_tokens.retain(|_, token| token.grant.name != *name);
    Ok(done)
}

/// Replaces a token's options in the next version.
pub(super) fn set_options(
    next: &mut ClusterState,
    name: &Name,
    options: TokenOptions,
) -> Result<Done, Failure> {
    if !exists(next, name) {
        return refuse(format!("token {name} does not exist"));
    }
    if options == TokenOptions::default() {
        next.token_options.remove(name);
    } else {
        next.token_options.insert(name.clone(), options);
    }
    Ok(Done::Set { version: next.version })
}

/// The options that `Command::SetToken` leads to. `denies_flush` is fixed when the token is issued.
pub(super) fn changed_options(state: &ClusterState, name: &Name, mut options: TokenOptions) -> TokenOptions {
    options.denies_flush = state.token_options.get(name).is_some_and(|current| current.denies_flush);
    options
}

pub(super) fn exists(state: &ClusterState, name: &Name) -> bool {
    state.access_tokens.values().any(|token| token.grant.name == *name)
}
