//! Recovery: makes a store of what lies in its directory, whatever has happened to it, and says whether all of it is there.
//!
//! What is found missing is collected in `Losses`, whose rule holds for all of this. Nothing is changed before it is noted.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use dynamo_core::durable::{Recovery, next_boot};
use fjall::{PersistMode, Slice};
use shared::id::Boot;

use super::config::StoreConfig;
use super::contents::{Index, count_hints, counted, read_index};
use super::directory::Directory;
use super::engine::{Engine, Unopened};
use super::error::OpenError;
use super::journal::Mark;
use super::journals;
use super::keyspaces::Keyspaces;
use super::layout::{self, Space};
use super::losses::{Extent, Losses};
use super::reindex::{derive, readable, stands_for_missing};
use super::tally::Tally;
use super::witness::{Seen, checksum, last_batch, last_in_tables};

/// A database that is open, and what it holds.
pub(super) struct Recovered {
    pub(super) engine: Engine,
    /// Whether the journals held anything that no table has.
    pub(super) has_replayed: bool,
    pub(super) recovery: Recovery,
    pub(super) boot: Boot,
    pub(super) tally: Tally,
    pub(super) index: Index,
}

impl Recovered {
    /// Opens the database of a directory, or creates it, and counts this start.
    pub(super) fn from(directory: &Directory, config: &StoreConfig) -> Result<Self, OpenError> {
        let mut losses = Losses::begin(directory)?;
        if directory.is_copied_while_open()? {
            losses.add(
                Extent::End,
                "this store was copied while its node was running, and lacks what came after",
            )?;
        }
        let noted = directory.boot()?;
        directory.make_database()?;
        let seen = directory.seen()?;
        let known = noted.map(|_| seen.map(|seen| seen.synced).unwrap_or_default());
        let last = prepare(directory, known, &mut losses)?;
        let engine = open(directory, config, &mut losses)?;
        // What the journal brought back may hold removals whose space is to come back: see `Reclaim`.
        let has_replayed = engine.memtable_bytes() > 0;
        let journal =
            journals::newest(&directory.database()).map_err(OpenError::at(&directory.database()))?;
        check_end(seen, journal, last, last_in_tables(&engine), &mut losses)?;
        let (engine, counted) = with_index(directory, config, engine, &mut losses)?;

        let mut recovery = recovery(noted, counted, losses.extent());
        let tally = Tally::default();
        let mut index = read_index(&engine).map_err(|reason| directory.unreadable(reason))?;
        if recovery == Recovery::LostData {
            // Without its cluster a node that has all its records could serve none, and nobody may be there to tell it.
            index.kept = index.kept.or_else(|| directory.kept());
        }
        if let Some(kept) = &index.kept {
            directory.repeat_kept(kept)?;
        }
        if !count_hints(&engine, &tally) {
            losses.add(Extent::End, "some of what is kept for owners that were away cannot be read")?;
            recovery = Recovery::LostData;
        }
        let boot = next_boot(counted.max(noted).unwrap_or_default(), index.kept.as_ref());
        let mut synced = Mark::default();
        if recovery != Recovery::LostData {
            synced.checksum = count_start(&engine, boot).map_err(|error| directory.unopened(error.into()))?;
        }
        synced.number = last_batch(&engine).unwrap_or_default();
        directory.note_boot(boot)?;
        directory.bear_witness(Seen { start: boot, journal, synced })?;
        directory.note_place()?;
        directory.forget_loss()?;
        Ok(Self { engine, has_replayed, recovery, boot, tally, index })
    }
}

/// How the store was found. A start is counted in the database first and noted in a file then, so that a database that
/// knows less than the file has lost its end, or was exchanged for an older one. After a loss the start is only noted:
/// the database counts it with the next thing that the node keeps of itself, which says what follows from the loss.
/// Should the process end before that, the next start finds the same.
fn recovery(noted: Option<Boot>, counted: Option<Boot>, extent: Extent) -> Recovery {
    match (noted, counted) {
        _ if extent != Extent::Nothing || counted < noted => Recovery::LostData,
        (None, None) => Recovery::Fresh,
        _ => Recovery::Intact,
    }
}

/// Gives back the checksum of the batch that counts it.
fn count_start(engine: &Engine, boot: Boot) -> fjall::Result<u64> {
    let row = ((Space::Index, Slice::from(layout::BOOT)), Some(Slice::from(&boot.0.to_be_bytes())));
    let rows = [row];
    let checksum = checksum(engine, &rows);
    engine.commit(rows.into(), PersistMode::SyncData)?;
    Ok(checksum)
}

/// Leaves the engine only files that it can open. Gives back the number of the last batch in the journals. `known`: a batch that
/// this store has written; `None`: it never was in use.
fn prepare(
    directory: &Directory,
    known: Option<Mark>,
    losses: &mut Losses<'_>,
) -> Result<Option<u64>, OpenError> {
    let database = directory.database();
    let is_begun = fs::read_dir(&database).map_err(OpenError::at(&database))?.next().is_some();
    if !is_begun {
        return Ok(None);
    }
    // The engine takes a folder without the first for one that it has to create, and opens none without the second. A very first start
    // that was cut short leaves them empty, or not there.
    for (name, text) in [("version", b"FJL\x03".as_slice()), ("lock", b"")] {
        let path = database.join(name);
        complete(&path, text).map_err(OpenError::at(&path))?;
    }
    if known.is_some() {
        Keyspaces::of(directory).mend(losses)?;
    }
    for (number, bytes) in directory.journals()? {
        let length = fs::metadata(database.join(format!("{number}.jnl"))).map_or(u64::MAX, |file| file.len());
        if length < bytes {
            losses.add(Extent::End, &format!("journal {number} was cut off"))?;
        }
    }
    let last = journals::settle(&database, &directory.damaged(), known, losses)?;
    directory.forget_journals()?;
    Ok(last)
}

/// Has a file say what it always says.
fn complete(path: &Path, text: &[u8]) -> io::Result<()> {
    if fs::read(path).is_ok_and(|found| found == text) {
        return Ok(());
    }
    let mut file = fs::File::create(path)?;
    file.write_all(text)?;
    file.sync_all()
}

/// Opens the database; a keyspace that keeps it from opening is replaced.
fn open(directory: &Directory, config: &StoreConfig, losses: &mut Losses<'_>) -> Result<Engine, OpenError> {
    let database = directory.database();
    match Engine::open(&database, config) {
        Err(Unopened::Unreadable(reason)) => {
            if !Keyspaces::of(directory).replace_unreadable(losses)? {
                return Err(directory.unreadable(reason));
            }
            Engine::open(&database, config)
        }
        opened => opened,
    }
    .map_err(|unopened| directory.unopened(unopened))
}

/// Looks whether the last batch is there that was synced, and whether tables and journals end at the same.
fn check_end(
    seen: Option<Seen>,
    newest: u64,
    in_journals: Option<u64>,
    in_tables: Option<u64>,
    losses: &mut Losses<'_>,
) -> Result<(), OpenError> {
    if let Some(Seen { journal, synced, .. }) = seen
        && Some(synced.number) > in_journals
        // A journal goes when tables have all of it, and that happens only once another has followed.
        && (newest <= journal || Some(synced.number) > in_tables)
    {
        // What is there instead may be anything.
        losses.add(Extent::Rows, &format!("batch {} was synced, and is not there", synced.number))?;
    }
    if losses.extent() != Extent::Nothing && in_tables > in_journals {
        // A keyspace is brought to tables by itself: what one of them has there, another may have had in the journal only.
        losses.add(Extent::OldRows, "the tables are newer than what is left of the journals")?;
    }
    Ok(())
}

/// Has the index tell of what is there, and reads from it how many starts were counted.
fn with_index(
    directory: &Directory,
    config: &StoreConfig,
    engine: Engine,
    losses: &mut Losses<'_>,
) -> Result<(Engine, Option<Boot>), OpenError> {
    let unreadable = |reason| directory.unreadable(reason);
    let engine = match read_index(&engine) {
        Ok(index) => {
            if stands_for_missing(&engine, &index) {
                losses.add(Extent::Rows, "there are fewer records than were counted")?;
            }
            engine
        }
        Err(reason) => {
            tracing::warn!(reason, "the index cannot be read, and is made anew");
            let (rows, folder) = (readable(&engine), engine.space(Space::Index).path().to_owned());
            drop(engine);
            Keyspaces::of(directory).replace(Space::Index, &folder, losses)?;
            let engine = open(directory, config, losses)?;
            engine.commit(rows, PersistMode::SyncData).map_err(|error| directory.unopened(error.into()))?;
            engine
        }
    };
    if losses.extent() >= Extent::Rows {
        derive(&engine, losses.extent() == Extent::OldRows).map_err(unreadable)?;
    }
    let counted = counted(&engine).map_err(unreadable)?;
    Ok((engine, counted))
}
