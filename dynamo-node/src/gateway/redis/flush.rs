//! FLUSHDB and FLUSHALL, which list the keys and delete them one by one.

use std::slice;

use bytes::Bytes;
use dynamo_core::gateway::is_later;
use dynamo_types::key::Key;
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::Operation;
use futures_util::future::join_all;

use super::call::{Call, Format};
use super::codec::{Error, OK, Outcome, Reply, keyword};
use super::database::{Database, database_count};
use super::keyspace::next_keys;
use crate::gateway::access::Access;
use crate::gateway::arrival;
use crate::gateway::listing::KeyScanner;

/// Deletes that run together share their packets and syncs.
const KEYS_AT_ONCE: usize = 256;

pub(super) async fn flush(database: &Database, args: &[Bytes]) -> Outcome {
    flush_databases("FLUSHDB", slice::from_ref(database), args).await
}

pub(super) async fn flush_all(database: &Database, args: &[Bytes]) -> Outcome {
    flush_databases("FLUSHALL", &all_databases(database), args).await
}

pub(super) fn all_databases(database: &Database) -> Vec<Database> {
    (0..database_count(&database.backend.config)).filter_map(|number| database.other(number)).collect()
}

pub(super) fn check_flush(databases: &[Database], args: &[Bytes]) -> Result<(), Error> {
    if args.len() > 1 || args.iter().any(|arg| !["SYNC", "ASYNC"].contains(&keyword(arg).as_str())) {
        return Err(Error::syntax());
    }
    for database in databases {
        database.authorise(Access::Write)?;
        database.caller.authorise_flush(&database.backend)?;
        if !database.is_dedicated() {
            let name = &database.name;
            return Err(Error::new(format_args!(
                "bucket {name} may be shared with other applications, so nothing was flushed; use \
                 `dynamo-ctl bucket delete`"
            )));
        }
    }
    Ok(())
}

async fn flush_databases(command: &str, databases: &[Database], args: &[Bytes]) -> Outcome {
    check_flush(databases, args)?;
    let mut progress = Progress::default();
    let result = flush_each(command, databases, &mut progress).await;
    if let Some(database) = databases.first()
        && progress.has_begun
    {
        arrival::catch_up(&database.caller.input);
    }
    match result {
        Err(error) if progress.has_begun => {
            Err(error.with_note("the flush is incomplete: some keys may be deleted already"))
        }
        Ok(()) if progress.kept > 0 => Err(Error::busy(format_args!(
            "{} keys were changed during the flush, and still have their older contents; the others were deleted: stop \
             their writers, and flush again",
            progress.kept
        ))),
        result => result.map(|()| OK),
    }
}

#[derive(Default)]
struct Progress {
    has_begun: bool,
    /// In the current database.
    deleted: u64,
    kept: u64,
}

/// What a flush did to a key.
pub(super) enum Flushed {
    Deleted,
    /// The key is absent, or a later write has replaced all of it.
    Gone,
    /// A later write has changed a part of it.
    Kept,
}

async fn flush_each(command: &str, databases: &[Database], progress: &mut Progress) -> Result<(), Error> {
    for database in databases {
        let Some(bucket) = database.existing_bucket().await? else { continue };
        let Database { backend, caller, name, .. } = database;
        let scanner = KeyScanner::new(backend, bucket.id, None)?;
        progress.deleted = 0;
        let entry = backend.auditor().flush_starting(&caller.for_audit(backend), command, name).await;
        let result = flush_listed(database, scanner, progress).await;
        if let Some(entry) = entry {
            let error = result.as_ref().err().map(Error::to_string);
            backend.auditor().flush_ended(entry, progress.deleted, error.as_deref()).await;
        }
        result?;
    }
    Ok(())
}

async fn flush_listed(
    database: &Database,
    mut scanner: KeyScanner,
    progress: &mut Progress,
) -> Result<(), Error> {
    while let Some(keys) = next_keys(database, &mut scanner, KEYS_PAGE_MAX).await? {
        for keys in keys.chunks(KEYS_AT_ONCE) {
            progress.has_begun = true;
            database.caller.add_cost(&database.backend, keys.len());
            database.caller.meter.count(keys.len() as u64, None);
            for flushed in join_all(keys.iter().map(|key| flush_key(database, key))).await {
                match flushed? {
                    Flushed::Deleted => progress.deleted += 1,
                    Flushed::Gone => {}
                    Flushed::Kept => progress.kept += 1,
                }
            }
        }
    }
    Ok(())
}

pub(super) async fn flush_key(database: &Database, key: &Key) -> Result<Flushed, Error> {
    match database.call(key, &Call { operation: Operation::Delete, format: Format::Internal }).await {
        Ok(Reply::Integer(1)) => Ok(Flushed::Deleted),
        Ok(_) => Ok(Flushed::Gone),
        Err(error) if error.is_overtaken => {
            let Some(got) = database.fetch(key).await? else { return Ok(Flushed::Gone) };
            let arrived_ms = database.backend.arrival_us() / 1_000;
            let has_older_value =
                got.siblings.iter().any(|version| version.value.is_some() && !is_later(version, arrived_ms));
            Ok(if has_older_value || DataType::of(&got).is_some() { Flushed::Kept } else { Flushed::Gone })
        }
        Err(error) => Err(error),
    }
}
