//! The baseline's disk thread. It takes the queued puts, reads the rows they replace, writes one batch and
//! syncs once.

use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};

use bytes::Bytes;
use fjall::config::{BlockSizePolicy, CompressionPolicy};
use fjall::{CompressionType, Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use super::parts;
use crate::BoxError;

/// The same batch limit as the store's.
const BATCH_MAX: usize = 1024;

/// The same as in the store's engine. With only two workers, one spins while the other compacts.
const WORKERS: usize = 4;

/// A put, and the completion to report once it is synced.
pub(super) struct Put<D> {
    pub(super) payload: Bytes,
    pub(super) done: D,
}

/// Opens the database and starts the thread. `done` is called for each put that is synced.
pub(super) fn start<D: Send + 'static>(
    directory: &Path,
    done: impl Fn(D) + Send + 'static,
) -> Result<(Keyspace, Sender<Put<D>>), BoxError> {
    // Like the store, it compresses tables but not journals.
    let database = Database::builder(directory)
        .journal_compression(CompressionType::None)
        .worker_threads(WORKERS)
        .open()?;
    let keyspace = database.keyspace("rows", || {
        KeyspaceCreateOptions::default()
            .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4))
            .data_block_size_policy(BlockSizePolicy::all(8 << 10))
    })?;
    let (sender, puts) = channel();
    let rows = keyspace.clone();
    std::thread::Builder::new().name("disk".into()).spawn(move || {
        // After a disk failure the node stops answering puts, which the load generator reports.
        let _ = work(&database, &rows, &puts, done);
    })?;
    Ok((keyspace, sender))
}

fn work<D>(
    database: &Database,
    rows: &Keyspace,
    puts: &Receiver<Put<D>>,
    done: impl Fn(D),
) -> Result<(), BoxError> {
    while let Ok(first) = puts.recv() {
        let batch: Vec<Put<D>> = std::iter::once(first).chain(puts.try_iter().take(BATCH_MAX - 1)).collect();
        let mut writes = database.batch().durability(Some(PersistMode::SyncData));
        for put in &batch {
            let Some((_, key, value)) = parts(&put.payload) else { continue };
            // A real store must read a row before it replaces it.
            std::hint::black_box(rows.get(key)?);
            writes.insert(rows, key, value);
        }
        writes.commit()?;
        batch.into_iter().for_each(|put| done(put.done));
    }
    Ok(())
}
