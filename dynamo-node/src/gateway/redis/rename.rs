//! RENAME, as a copy and a deletion while both keys are reserved. The target is written first, so a failure never
//! loses the value.
//!
//! A reservation can lapse, and some plain writes ignore it (rule P19). Both writes therefore require the version that
//! was read, and the copy is undone if the source has changed.

use bytes::Bytes;
use dynamo_types::error::{Failure, Outcome::Unchanged};
use dynamo_types::key::Key;
use dynamo_types::wire::update::{Contents, Expiry, Operation, Update, Updated, Version};

use super::call::explain;
use super::codec::{Error, OK, Outcome};
use super::database::{Database, parse_keys, siblings};
use crate::gateway::backend::{Bucket, unexpected_response};
use crate::gateway::memory::Charge;

const ATTEMPTS_MAX: usize = 8;

/// After this many conflicts the target is simply busy, and is overwritten as by SET.
const TARGET_CONFLICTS_MAX: usize = 4;

pub(super) fn check(database: &Database, args: &[Bytes]) -> Result<(), Error> {
    if database.backend.config.multi_key_transactions == Some(false) {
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
    if source == target {
        let contents = database.fetch(source).await?.map(|got| Contents::of(&got.siblings));
        return copy_of(source, contents.unwrap_or_default())?.map(|_| OK).ok_or_else(no_such_key);
    }
    let [source, target] = [source, target].map(|key| Operand {
        database,
        bucket,
        key,
        reservation: None,
        held: database.backend.memory.buffers.charge(),
    });
    let mut rename = Rename { source, target, effect: Effect::Nothing, target_conflicts: 0 };
    for _ in 0..ATTEMPTS_MAX {
        let result = Box::pin(rename.attempt()).await;
        tokio::join!(rename.source.release(), rename.target.release());
        if result.map_err(|error| rename.effect.explain(error))? {
            return Ok(OK);
        }
    }
    Err(rename.effect.explain(Error::busy("the source keeps changing")))
}

fn no_such_key() -> Error {
    // Session stores expect this when a session has expired.
    Error { code: None, ..Error::new("no such key") }
}

/// The operation that writes the same value, type and deadline. `None`: the key is absent.
fn copy_of(key: &Key, contents: Contents) -> Result<Option<Operation>, Error> {
    let expiry = contents.expires_ms().map_or(Expiry::Never, Expiry::At);
    match contents {
        Contents::Value(value, _) => Ok(Some(Operation::Put(value, expiry))),
        Contents::Collection(collection, _) => Ok(Some(Operation::Replace(collection, expiry))),
        Contents::Siblings(count) => Err(siblings(key, count)),
        _ => Ok(None),
    }
}

/// What an unfinished RENAME has done to its target.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Nothing,
    Restored,
    MaybeCopied,
}

impl Effect {
    fn explain(self, error: Error) -> Error {
        match self {
            Self::Nothing => error,
            Self::Restored => error.with_note("the target was restored"),
            // TRYAGAIN would promise that nothing has changed.
            Self::MaybeCopied => error.causing("RENAME stopped halfway, so both keys may exist"),
        }
    }
}

struct Rename<'a> {
    source: Operand<'a>,
    target: Operand<'a>,
    effect: Effect,
    target_conflicts: usize,
}

impl Rename<'_> {
    /// Returns false if another write came in between.
    async fn attempt(&mut self) -> Result<bool, Error> {
        // Reserving in key order keeps crossed renames from waiting for each other.
        let first = if self.target.key < self.source.key { Some(self.target.reserve().await?) } else { None };
        let (version, contents) = self.source.reserve().await?;
        let expires_ms = contents.expires_ms();
        let copy = copy_of(self.source.key, contents)?.ok_or_else(|| match self.effect {
            Effect::Nothing => no_such_key(),
            _ => Error::busy("another client deleted or renamed the source"),
        })?;
        let (old_version, old) = if let Some(found) = first { found } else { self.target.reserve().await? };

        let required = (self.target_conflicts < TARGET_CONFLICTS_MAX).then_some(old_version);
        let copied = self.target.write(copy, required).await;
        if copied.as_ref().is_err_and(is_unknown) {
            self.effect = Effect::MaybeCopied;
        }
        let copied = self.target.checked(copied?)?;
        if !copied.is_applied {
            self.target_conflicts += 1;
            return Ok(false);
        }

        let deleted = self.source.write(Operation::Delete, Some(version)).await;
        // If the source has just expired, so has its copy.
        let is_gone = |source: &Updated| {
            source.is_applied
                || (source.version.is_absent() && expires_ms.is_some_and(|at_ms| at_ms <= source.now_ms))
        };
        if let Ok(deleted) = &deleted
            && is_gone(deleted)
        {
            self.source.remember(deleted);
            self.target.remember(&copied);
            return Ok(true);
        }
        // After an unknown outcome, the copy may be the only one.
        let may_restore = required.is_some() && !deleted.as_ref().is_err_and(is_unknown);
        let is_restored = may_restore && self.target.restore(old, copied.version).await;
        self.effect = self.effect.max(if is_restored { Effect::Restored } else { Effect::MaybeCopied });
        deleted?;
        Ok(false)
    }
}

fn is_unknown(failure: &Failure) -> bool {
    failure.outcome() != Unchanged
}

/// The source or the target.
struct Operand<'a> {
    database: &'a Database,
    bucket: Bucket,
    key: &'a Key,
    reservation: Option<u64>,
    /// Accounts for the contents that were read.
    held: Charge,
}

impl Operand<'_> {
    fn update(&self, operations: Vec<Operation>) -> Update {
        let mut update = Update::new(self.bucket.id, self.key.clone(), operations);
        update.reservation = self.reservation;
        update
    }

    /// Reads the key, and holds back its other writers until `write` or `release`.
    async fn reserve(&mut self) -> Result<(Version, Contents), Failure> {
        let mut read = self.update(Vec::new());
        let reservation = getrandom::u64().ok();
        read.returns_contents = true;
        read.reservation = reservation;
        let found = self.database.backend.update(read).await?;
        self.reservation = reservation;
        let contents = found.contents.ok_or_else(unexpected_response)?;
        self.held.set(match &contents {
            Contents::Value(value, _) => value.len(),
            Contents::Collection(collection, _) => collection.bytes(),
            _ => 0,
        });
        Ok((found.version, contents))
    }

    async fn write(&mut self, operation: Operation, required: Option<Version>) -> Result<Updated, Failure> {
        let mut update = self.update(vec![operation]);
        update.preconditions.extend(required.map(Into::into));
        let updated = self.database.backend.update(update).await?;
        self.reservation = None;
        Ok(updated)
    }

    /// Writes the old contents back, unless the copy has changed. Returns whether it did.
    async fn restore(&mut self, old: Contents, copy: Version) -> bool {
        let Ok(operation) = copy_of(self.key, old) else { return false };
        let restored = self.write(operation.unwrap_or(Operation::Delete), Some(copy)).await;
        restored.is_ok_and(|restored| restored.is_written)
    }

    /// Fails if the write met a limit.
    fn checked(&self, mut updated: Updated) -> Result<Updated, Error> {
        match updated.results.pop() {
            Some(Err(error)) => Err(explain(error, &self.database.name, self.key)),
            _ => Ok(updated),
        }
    }

    /// Lets the connection's next SET replace this write, in a bucket that keeps siblings.
    fn remember(&self, updated: &Updated) {
        if let Some(context) = &updated.context {
            self.database.remember_context(self.key, context.clone());
        }
    }

    async fn release(&mut self) {
        self.database.backend.release(self.bucket, self.key, self.reservation.take()).await;
    }
}
