//! Reads and rewrites a keyspace's manifest: the `v<N>` files that list its tables, and the `current`
//! pointer.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Write};
use std::path::Path;

use dynamo_files::Writers;
use lsm_tree::{AbstractTree, AnyTree, Config, Guard, SeqNo, SequenceNumberCounter};
use sfa::{Reader, Writer};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use super::error::is_unreadable;
use super::{EngineResult, catch_panic};
use crate::store::format::layout::Space;

const CHUNK_BYTES: usize = 1024 * 1024;

/// The section that lists the tables.
const TABLES: &[u8] = b"tables";

/// A manifest with only some of its tables.
pub(crate) struct Pruned {
    /// The encoded file.
    pub(crate) manifest: Vec<u8>,
    /// The id and file checksum of each remaining table.
    pub(crate) tables: BTreeMap<u64, u128>,
}

/// Leaves out the tables whose ids are not kept. Fails if the manifest is malformed.
pub(crate) fn prune(manifest: &[u8], is_kept: impl Fn(u64) -> bool) -> io::Result<Pruned> {
    let reader = Reader::from_reader(&mut Cursor::new(manifest)).map_err(io::Error::other)?;
    let mut writer = Writer::from_writer(Cursor::new(Vec::new()));
    let mut tables = BTreeMap::new();
    for section in reader.toc().iter() {
        let begin = usize::try_from(section.pos()).map_err(io::Error::other)?;
        let length = usize::try_from(section.len()).map_err(io::Error::other)?;
        let content = manifest.get(begin..).and_then(|bytes| bytes.get(..length)).ok_or_else(cut_short)?;
        writer.start(section.name())?;
        if section.name() == TABLES {
            writer.write_all(&prune_section(content, &is_kept, &mut tables)?)?;
        } else {
            writer.write_all(content)?;
        }
    }
    let manifest = writer.into_inner().map_err(io::Error::other)?.into_inner();
    Ok(Pruned { manifest, tables })
}

/// The section nests levels, runs and tables, each list prefixed with its length.
fn prune_section(
    mut rest: &[u8],
    is_kept: impl Fn(u64) -> bool,
    kept: &mut BTreeMap<u64, u128>,
) -> io::Result<Vec<u8>> {
    let [levels] = take(&mut rest)?;
    let mut pruned = vec![levels];
    for _ in 0..levels {
        let [runs] = take(&mut rest)?;
        let mut whole_runs = Vec::new();
        for _ in 0..runs {
            let mut run = Vec::new();
            for _ in 0..u32::from_le_bytes(take(&mut rest)?) {
                let number: [u8; 8] = take(&mut rest)?;
                let kind: [u8; 1] = take(&mut rest)?;
                let checksum: [u8; 16] = take(&mut rest)?;
                let offset: [u8; 8] = take(&mut rest)?;
                if is_kept(u64::from_le_bytes(number)) {
                    run.push([&number[..], &kind, &checksum, &offset].concat());
                    kept.insert(u64::from_le_bytes(number), u128::from_le_bytes(checksum));
                }
            }
            // Runs must not be empty.
            if !run.is_empty() {
                let count = u32::try_from(run.len()).map_err(io::Error::other)?;
                whole_runs.push([count.to_le_bytes().to_vec(), run.concat()].concat());
            }
        }
        pruned.push(u8::try_from(whole_runs.len()).map_err(io::Error::other)?);
        pruned.extend(whole_runs.concat());
    }
    // The engine would accept a zeroed count, and delete the tables behind it.
    if !rest.is_empty() {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the manifest has a wrong count"));
    }
    Ok(pruned)
}

fn take<const N: usize>(rest: &mut &[u8]) -> io::Result<[u8; N]> {
    let (taken, behind) = rest.split_first_chunk().ok_or_else(cut_short)?;
    *rest = behind;
    Ok(*taken)
}

fn cut_short() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "truncated manifest")
}

/// Verifies a table's file checksum, calling `between` after each chunk. A patched table fails this check.
pub(crate) fn is_intact(path: &Path, checksum: u128, between: &mut dyn FnMut()) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let mut hasher = Xxh3::new();
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let read = file.read(&mut chunk)?;
        if read == 0 {
            return Ok(hasher.digest128() == checksum);
        }
        between();
        hasher.update(chunk.get(..read).unwrap_or_default());
    }
}

/// The key prefix of keyspace names in fjall's meta keyspace.
const NAME: &[u8] = b"n";

/// Files that never change. fjall recreates the database without the first, and fails without the second.
pub(crate) const MARKER_FILES: [(&str, &[u8]); 2] = [("version", b"FJL\x03"), ("lock", b"")];

pub(super) fn open(dir: &Path) -> EngineResult<AnyTree> {
    catch_panic(|| {
        Ok(Config::new(dir, SequenceNumberCounter::default(), SequenceNumberCounter::default()).open()?)
    })
}

/// Opens and closes a keyspace, creating it if it does not exist.
pub(crate) fn check(dir: &Path) -> EngineResult<()> {
    open(dir).map(drop)
}

/// Opens a keyspace, and reads all its rows.
pub(crate) fn read_all(dir: &Path) -> EngineResult<()> {
    let tree = open(dir)?;
    catch_panic(|| Ok(tree.iter(SeqNo::MAX, None).try_for_each(|row| row.key().map(drop))?))
}

/// Reads the keyspace ids from the meta keyspace. Returns `None` unless all are readable.
pub(crate) fn read_keyspace_ids(dir: &Path) -> Option<BTreeMap<&'static str, u64>> {
    let mut numbers = BTreeMap::new();
    for row in open(dir).ok()?.iter(SeqNo::MAX, None) {
        let (key, value) = row.into_inner().ok()?;
        let Some(number) = key.strip_prefix(NAME) else { continue };
        let number = u64::from_be_bytes(number.try_into().ok()?);
        // Ids ascend, so the newest keyspace of a name wins.
        if let Some(space) = Space::ALL.into_iter().find(|space| space.name().as_bytes() == &*value) {
            numbers.insert(space.name(), number);
        }
    }
    Some(numbers).filter(|numbers| numbers.len() == Space::ALL.len())
}

/// The numbers of a directory's entries that are named `prefix`, a number, `suffix`.
pub(crate) fn numbered(dir: &Path, prefix: &str, suffix: &str) -> io::Result<BTreeSet<u64>> {
    let number = |name: &str| name.strip_prefix(prefix)?.strip_suffix(suffix)?.parse::<u64>().ok();
    fs::read_dir(dir)?
        .filter_map(|entry| entry.map(|it| number(it.file_name().to_str()?)).transpose())
        .collect()
}

/// The number in a file's name.
pub(crate) fn number(path: &Path, prefix: &str) -> Option<u64> {
    path.file_name()?.to_str()?.strip_prefix(prefix)?.parse().ok()
}

/// The contents of `current` for a manifest: its version, its checksum and the checksum type.
fn pointer(version: u64, manifest: &[u8]) -> Vec<u8> {
    [&version.to_le_bytes()[..], &xxh3_128(manifest).to_le_bytes(), &[0]].concat()
}

pub(crate) fn read(dir: &Path, version: u64) -> io::Result<Vec<u8>> {
    fs::read(dir.join(format!("v{version}")))
}

/// The version that `current` names, unless either file is missing or corrupt.
pub(crate) fn current(dir: &Path) -> EngineResult<Option<u64>> {
    let named = || {
        let found = match fs::read(dir.join("current")) {
            Err(error) if is_unreadable(&error) => return Ok(None),
            found => found?,
        };
        let version = u64::from_le_bytes(take(&mut found.as_slice())?);
        Ok((found == pointer(version, &read(dir, version)?)).then_some(version))
    };
    unless_damaged(named()).map(Option::flatten)
}

/// Returns `None` if files are missing or corrupt. Other failures, such as a lack of memory, say nothing about them.
pub(crate) fn unless_damaged<T>(result: EngineResult<T>) -> EngineResult<Option<T>> {
    match result {
        Err(error) if error.is_os_failure() => Err(error),
        result => Ok(result.ok()),
    }
}

/// Adds a manifest and makes it current. The engine deletes all others when it opens the keyspace.
pub(crate) fn install(dir: &Path, version: u64, manifest: &[u8]) -> io::Result<()> {
    let write = |name: &str, bytes: &[u8]| {
        dynamo_files::replace(&dir.join(name), 0o666, Writers::One, |file| file.write_all(bytes))
    };
    write(&format!("v{version}"), manifest)?;
    write("current", &pointer(version, manifest))
}
