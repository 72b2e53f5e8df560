//! Writes an imported set or map: whole, by consensus, and only if the key is still as it was read.

use dynamo_client::Client;
use dynamo_client::conditional::{ConditionalOptions, Expiry, Operation, Version};
use dynamo_client::types::Collection;

use super::apply::{ImportOptions, Work};
use super::policy::{Fate, Policy};
use super::writes::Purpose;
use crate::command::types::errors::check;
use crate::prelude::*;
use crate::units::until;

/// The collection that a line holds, and when it expires.
pub(super) fn collection_of(work: &Work) -> Option<(&Collection, Option<u64>)> {
    work.siblings.iter().find_map(|wanted| Some((wanted.collection.as_ref()?, until(wanted.expires_ms))))
}

/// Returns `fate`, or [`Fate::Kept`] if a concurrent write stays instead.
pub(super) async fn replace(
    client: &Client,
    work: &Work,
    (collection, expires_ms): (&Collection, Option<u64>),
    read: Version,
    fate: Fate,
    how: &ImportOptions,
) -> Result<Fate, Problem> {
    let mut options = ConditionalOptions::default();
    options.timeout = how.put.timeout;
    let replace = Operation::Replace(collection.clone(), expires_ms.map_or(Expiry::Never, Expiry::At));
    let updated = client.apply(&work.bucket, &work.key, vec![read.into()], vec![replace], &options).await?;
    check(&work.bucket, &work.key, &updated)?;
    if updated.is_applied {
        Ok(fate)
    } else if how.policy == Policy::IfAbsent || how.purpose != Purpose::Import {
        Ok(Fate::Kept)
    } else {
        Err(Problem::new(Exit::Conflict, "conflict", "the key was changed while it was being imported")
            .try_this("import the line again"))
    }
}
