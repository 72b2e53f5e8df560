//! Crash recovery and corruption repair.
//!
//! The node serves what it can verify, reports what it has lost, and fetches that from other replicas. It
//! exits only when an operator has to act. A loss is recorded before any file is changed.
//!
//! Corrupt records, blocks and files count towards the `damaged-records` finding and `dynamo_damaged_records_total` until
//! the node restarts. The ready line in the log has the count from startup, and `recovery=Fresh`, `Intact`, `Repaired` (no
//! object was lost) or `LostData`. Startup verifies the hints, the parts of the index that it loads, and the input of the
//! first compaction. It does not read every block of objects, of the key index or of the garbage index.

pub(super) mod corruption_log;
pub(super) mod data_loss;
mod index_repair;
pub(super) mod journals;
mod keyspaces;
mod manifests;
mod object_repair;
mod pre_open;
pub(super) mod repair;

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use byteview::ByteView;
use dynamo_core::durable::{Recovery, next_boot};
use dynamo_files::Writers;
use dynamo_types::id::Boot;
use dynamo_types::level::Durability;

use super::config::StoreConfig;
use super::datadir::DataDir;
use super::datadir::watermark::Watermark;
use super::engine::journal::BatchId;
use super::engine::{Engine, EngineResult, RowWrite, catch_panic, manifest, migration};
use super::error::OpenError;
use super::format::layout::{self, SEGMENTS, Space};
use super::index::counters::Counters;
use super::index::keys;
use super::index::load::{Index, count_hints, read_index, stored_boot};
use super::index::rebuild::{counts_missing_rows, derive, readable};
use corruption_log::CorruptionLog;
use data_loss::{DataLoss, Extent};
use keyspaces::Keyspaces;
use pre_open::PreOpenLoss;

/// An open database and its recovered state.
pub(crate) struct Recovered {
    pub(crate) engine: Engine,
    /// Whether the journals held anything that no table has.
    pub(crate) has_replayed: bool,
    pub(crate) recovery: Recovery,
    pub(crate) boot: Boot,
    pub(crate) counters: Counters,
    pub(crate) index: Index,
    pub(crate) pre_open_loss: Option<PreOpenLoss>,
    pub(crate) corruptions: CorruptionLog,
}

impl Recovered {
    /// Opens or creates the database, and records a new incarnation.
    pub(crate) fn from(directory: &DataDir, config: &StoreConfig) -> Result<Self, OpenError> {
        let mut losses = DataLoss::begin(directory)?;
        if directory.is_copied_while_open()? {
            losses.record(
                Extent::End,
                "this store was copied while its node was running, and lacks later writes",
            )?;
        }
        let file_boot = directory.boot()?;
        directory.make_database()?;
        let watermark = directory.last_watermark()?;
        let known = file_boot.map(|_| watermark.map_or_default(|watermark| watermark.synced));
        let last = prepare(directory, known, &mut losses)?;
        if directory.is_migrated()
            && let Err(error) = migration::enable_compression(&directory.database())
        {
            tracing::warn!(%error, "cannot enable compression; will retry at the next start");
        }
        let engine = open(directory, config, &mut losses)?;
        // Replayed tombstones need a flush before their space can be reclaimed.
        let has_replayed = engine.memtable_bytes() > 0;
        let journal =
            journals::newest(&directory.database()).map_err(OpenError::at(&directory.database()))?;
        check_end(watermark, journal, last, engine.last_in_tables(), &mut losses)?;
        let (engine, stored_boot) = with_index(directory, config, engine, &mut losses)?;

        let mut recovery = recovery(file_boot, stored_boot, losses.extent());
        let counters = Counters::default();
        let mut index = read_index(&engine).map_err(|reason| directory.unreadable(reason))?;
        if recovery == Recovery::LostData {
            // Without cluster metadata the node could serve nothing, and no peer may be up to supply it.
            index.persisted = index.persisted.or_else(|| directory.persisted());
        }
        directory.adopt_state(index.persisted.as_ref())?;
        if !count_hints(&engine, &counters) {
            losses.add(Extent::End, "some hints are unreadable")?;
            recovery = Recovery::LostData;
        }
        let boot = next_boot(stored_boot.max(file_boot).unwrap_or_default(), index.persisted.as_ref());
        let mut synced = BatchId::default();
        if recovery != Recovery::LostData {
            let mut rows = vec![boot_row(boot)];
            if recovery == Recovery::Fresh
                && directory.is_migrated()
                && engine.approximate_len(Space::Objects) == 0
            {
                // Without objects, the key index is complete.
                rows.push(keys::progress(SEGMENTS));
                index.keys_built = Some(SEGMENTS);
            }
            synced.checksum = commit_first(&engine, rows).map_err(|error| directory.open_error(error))?;
        }
        synced.number = engine.last_in_memtables().max(engine.last_in_tables()).unwrap_or_default();
        directory.write_boot(boot)?;
        directory.write_watermark(Watermark { start: boot, journal, synced })?;
        directory.mark_open()?;
        directory.clear_loss()?;
        Ok(Self {
            engine,
            has_replayed,
            recovery,
            boot,
            counters,
            index,
            pre_open_loss: losses.pre_open_loss,
            corruptions: losses.corruptions,
        })
    }
}

/// Classifies the store. An incarnation is recorded in the database first and in `BOOT` second, so a database
/// that is behind the file has lost data. After a loss only the file is updated, until the node saves state
/// that reflects the loss. A crash before that reports the loss again.
fn recovery(file_boot: Option<Boot>, stored_boot: Option<Boot>, extent: Extent) -> Recovery {
    match (file_boot, stored_boot) {
        _ if extent != Extent::Nothing || stored_boot < file_boot => Recovery::LostData,
        (None, None) => Recovery::Fresh,
        _ => Recovery::Intact,
    }
}

fn boot_row(boot: Boot) -> RowWrite {
    ((Space::Index, ByteView::from(layout::BOOT)), Some(ByteView::from(boot.0.to_be_bytes())))
}

/// Commits the first batch of this incarnation, and returns its checksum.
fn commit_first(engine: &Engine, rows: Vec<RowWrite>) -> EngineResult<u64> {
    let checksum = engine.batch_checksum(&rows);
    engine.commit_distinct(&mut rows.into_iter(), Durability::Synced)?;
    Ok(checksum)
}

/// Repairs files so that the engine can open them, and returns the last sequence number in the journals.
/// `known` is `None` for a new store.
fn prepare(
    directory: &DataDir,
    known: Option<BatchId>,
    losses: &mut DataLoss<'_>,
) -> Result<Option<u64>, OpenError> {
    let database = directory.database();
    let is_begun = fs::read_dir(&database).map_err(OpenError::at(&database))?.next().is_some();
    if !is_begun {
        return Ok(None);
    }
    // An interrupted first start may leave these empty or missing.
    for (name, text) in manifest::MARKER_FILES {
        let path = database.join(name);
        complete(&path, text).map_err(OpenError::at(&path))?;
    }
    if known.is_some() {
        Keyspaces::of(directory).repair(losses)?;
    }
    for (number, bytes) in directory.journals()? {
        let length = fs::metadata(database.join(format!("{number}.jnl"))).map_or(u64::MAX, |file| file.len());
        if length < bytes {
            losses.add(Extent::End, &format!("journal {number} is truncated"))?;
        }
    }
    let last = journals::validate(&database, &directory.salvage(), known, losses)?;
    directory.forget_journals()?;
    Ok(last)
}

/// Ensures that a file has these contents.
fn complete(path: &Path, text: &[u8]) -> io::Result<()> {
    if fs::read(path).is_ok_and(|found| found == text) {
        return Ok(());
    }
    dynamo_files::replace(path, 0o666, Writers::One, |file| file.write_all(text))
}

/// Opens the database, replacing any keyspace that prevents it.
fn open(directory: &DataDir, config: &StoreConfig, losses: &mut DataLoss<'_>) -> Result<Engine, OpenError> {
    let database = directory.database();
    let open = |found: &CorruptionLog| {
        catch_panic(|| Ok((pre_open::repair(&database, config, found), Engine::open(&database, config)?)))
    };
    let opened = match open(&losses.corruptions) {
        Err(error) if !error.is_os_failure() && Keyspaces::of(directory).replace_unreadable(losses)? => {
            open(&losses.corruptions)
        }
        opened => opened,
    };
    let (pre_open_loss, engine) = opened.map_err(|error| directory.open_error(error))?;
    losses.pre_open_loss = pre_open_loss;
    Ok(engine)
}

/// Checks that the last synced batch exists, and that the tables are not ahead of truncated journals.
fn check_end(
    watermark: Option<Watermark>,
    newest: u64,
    in_journals: Option<u64>,
    in_tables: Option<u64>,
    losses: &mut DataLoss<'_>,
) -> Result<(), OpenError> {
    if let Some(Watermark { journal, synced, .. }) = watermark
        && Some(synced.number) > in_journals
        // A journal is deleted only after it is flushed and a newer one exists.
        && (newest <= journal || Some(synced.number) > in_tables)
    {
        // The index cannot be trusted either.
        losses.add_symptom(Extent::Rows, &format!("synced batch {} is missing", synced.number))?;
    }
    if losses.extent() != Extent::Nothing && in_tables > in_journals {
        // Keyspaces are flushed independently, so only part of a batch may have survived.
        losses.record(Extent::OldRows, "the tables are newer than the remaining journals")?;
    }
    Ok(())
}

/// Rebuilds the index if needed, and reads the last incarnation from it.
fn with_index(
    directory: &DataDir,
    config: &StoreConfig,
    engine: Engine,
    losses: &mut DataLoss<'_>,
) -> Result<(Engine, Option<Boot>), OpenError> {
    let unreadable = |reason| directory.unreadable(reason);
    let engine = match read_index(&engine) {
        Ok(index) => {
            if counts_missing_rows(&engine, &index) {
                losses.add_symptom(Extent::Rows, "the index counts more records than exist")?;
            }
            engine
        }
        Err(reason) => {
            tracing::warn!(reason, "the index is unreadable; rebuilding it");
            let rows = readable(&engine);
            let folder = engine.path(Space::Index);
            // The journal keeps them if a crash comes before the next commit. The corruption may have failed
            // the engine, so this is only an attempt.
            _ = engine.commit(rows.clone(), Durability::Synced);
            drop(engine);
            Keyspaces::of(directory).replace(Space::Index, &folder, losses)?;
            let engine = open(directory, config, losses)?;
            engine.commit(rows, Durability::Synced).map_err(|error| directory.open_error(error))?;
            engine
        }
    };
    if losses.extent() >= Extent::Rows {
        let rebuild = || derive(&engine, losses.extent() == Extent::OldRows);
        let rebuilt = match rebuild() {
            // The loss is recorded already, so the node will restore these objects too.
            Err(error) if error.is_corruption() => {
                pre_open::discard_corrupt_blocks(&engine, &losses.corruptions).and_then(|()| rebuild())
            }
            rebuilt => rebuilt,
        };
        rebuilt.map_err(|error| unreadable(error.to_string()))?;
    }
    let stored_boot = stored_boot(&engine).map_err(unreadable)?;
    Ok((engine, stored_boot))
}
