//! Writes an imported set or map: whole, by consensus, and only if the key is still as it was read.

use dynamo_client::{Client, ConditionalOptions, Version};
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Expiry, Operation};

use crate::bulk::apply::{ImportLine, ImportOptions};
use crate::bulk::policy::{LineOutcome, Policy};
use crate::bulk::writes::Purpose;
use crate::data::types::errors::check;
use crate::prelude::*;
use crate::units::finite_expiry;

/// The collection that a line holds, and when it expires.
pub(crate) fn collection_of(work: &ImportLine) -> Option<(&Collection, Option<u64>)> {
    work.siblings
        .iter()
        .find_map(|wanted| Some((wanted.collection.as_ref()?, finite_expiry(wanted.expires_ms))))
}

/// Returns `outcome`, or [`LineOutcome::Kept`] if a concurrent write stays instead.
pub(crate) async fn replace(
    client: &Client,
    work: &ImportLine,
    (collection, expires_ms): (&Collection, Option<u64>),
    read: Version,
    outcome: LineOutcome,
    import_options: &ImportOptions,
) -> Result<LineOutcome, Problem> {
    let mut options = ConditionalOptions::default();
    options.timeout = import_options.put.timeout;
    let replace = Operation::Replace(collection.clone(), expires_ms.map_or(Expiry::Never, Expiry::At));
    let updated = client.apply(&work.bucket, &work.key, vec![read.into()], vec![replace], &options).await?;
    check(&work.bucket, &work.key, &updated)?;
    if updated.is_applied {
        Ok(outcome)
    } else if import_options.policy == Policy::IfAbsent || import_options.purpose != Purpose::Import {
        Ok(LineOutcome::Kept)
    } else {
        Err(Problem::new(Exit::Conflict, "conflict", "the key was changed while it was being imported")
            .with_hint("import the line again"))
    }
}
