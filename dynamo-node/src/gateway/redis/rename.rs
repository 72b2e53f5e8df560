//! RENAME, as a copy and a deletion. The target is written first, so a failure never loses the value.

use std::slice;

use bytes::Bytes;
use shared::key::Key;
use shared::wire::update::{Contents, Expiry, Operation, Version};

use super::codec::{Error, OK, Outcome};
use super::database::{Database, parse_keys, siblings};
use super::route::Mode;
use crate::gateway::backend::Bucket;

/// How often the source is copied because it keeps changing.
const COPIES_MAX: usize = 8;

/// After this many conflicts the target is simply busy, and is overwritten as by SET.
const TARGET_CONFLICTS_MAX: usize = 4;

pub(super) fn check(database: &Database, args: &[Bytes]) -> Result<(), Error> {
    if !database.backend.config.multi_key_transactions {
        return Err(Error::unsupported(
            "RENAME is not atomic, and is not supported while gateway.multi_key_transactions is false",
        ));
    }
    parse_keys::<Vec<Key>>(args).map(drop)
}

pub(super) async fn rename(database: &Database, args: &[Bytes]) -> Outcome {
    check(database, args)?;
    let keys: Vec<Key> = parse_keys(args)?;
    let [source, target] = keys.as_slice() else { return Err(Error::arity("rename")) };
    let bucket = database.existing_bucket().await?.ok_or_else(no_such_key)?;
    let partly = |error: Error| error.with_note("RENAME is not atomic, so both keys may exist");
    let (mut copies, mut conflicts) = (0, 0);
    while copies < COPIES_MAX {
        // The target is read first. If another client completes the same RENAME, a late copy must not undo what it writes next.
        let both = async { Ok((database.fetch(target).await?, read(database, source).await?)) }.await;
        let (before, found) = if copies == 0 { both } else { both.map_err(partly) }?;
        let Some((version, copy)) = found else {
            // The copy is not removed, since the other client may have renamed the source to the same target.
            let note = "it was renamed or deleted meanwhile, and the target has a copy";
            return Err(if copies == 0 { no_such_key() } else { no_such_key().with_note(note) });
        };
        if source == target {
            return Ok(OK);
        }
        let before = before.filter(|_| conflicts < TARGET_CONFLICTS_MAX);
        let mode = before.map_or(Mode::Conditional, |got| Mode::IfVersion(Version::of(&got)));
        if !run(database, bucket, target, copy, mode).await.map_err(partly)? {
            conflicts += 1;
            continue;
        }
        copies += 1;
        // Deleting any other version would drop a concurrent write.
        if run(database, bucket, source, Operation::Delete, Mode::IfVersion(version)).await.map_err(partly)? {
            return Ok(OK);
        }
    }
    Err(partly(Error::new("the source keeps changing, so it was copied but not deleted")))
}

fn no_such_key() -> Error {
    // Session stores expect this when a session has expired.
    Error { code: None, ..Error::new("no such key") }
}

/// The key's version, and the operation that writes its value, type and deadline.
async fn read(database: &Database, key: &Key) -> Result<Option<(Version, Operation)>, Error> {
    let Some(got) = database.fetch(key).await? else { return Ok(None) };
    let expiry = |at_ms: Option<u64>| at_ms.map_or(Expiry::Never, Expiry::At);
    let copy = match Contents::of(&got.siblings) {
        Contents::Value(value, at_ms) => Operation::Put(value, expiry(at_ms)),
        Contents::Collection(collection, at_ms) => Operation::Replace(collection, expiry(at_ms)),
        Contents::Siblings(count) => return Err(siblings(key, count)),
        _ => return Ok(None),
    };
    Ok(Some((Version::of(&got), copy)))
}

/// Returns whether the key had the version that `mode` requires.
async fn run(
    database: &Database,
    bucket: Bucket,
    key: &Key,
    operation: Operation,
    mode: Mode,
) -> Result<bool, Error> {
    let Some(outcomes) = database.update(bucket, key, slice::from_ref(&operation.into()), mode).await? else {
        return Ok(false);
    };
    outcomes.into_iter().try_for_each(|outcome| outcome.map(drop)).map(|()| true)
}
