//! Tables: a keyspace's list of them, without those that are damaged.
//!
//! The engine opens a keyspace with all the tables on its list or not at all. The list has the checksum of each table's whole file, so
//! that it can be told which of them keeps it from opening. Reading them all takes a while, and is done only then.

use std::fs::{self, File};
use std::io::{self, Cursor, Read, Write};
use std::path::Path;

use sfa::{Reader, Writer};
use xxhash_rust::xxh3::Xxh3;

/// How much of a table is read at once.
const CHUNK_BYTES: usize = 1024 * 1024;

/// The part of a list that names the tables; the others are about the keyspace.
const TABLES: &[u8] = b"tables";

/// A list of tables as it is without those that are damaged.
pub(super) struct Shortened {
    /// The file that says so.
    pub(super) list: Vec<u8>,
    /// Which tables are not on it any more.
    pub(super) damaged: Vec<u64>,
    /// How many are left.
    pub(super) left: usize,
}

/// Reads every table on a list.
pub(super) fn shorten(list: &Path, tables: &Path) -> io::Result<Shortened> {
    let bytes = fs::read(list)?;
    let reader = Reader::from_reader(&mut Cursor::new(&bytes)).map_err(io::Error::other)?;
    let mut writer = Writer::from_writer(Cursor::new(Vec::new()));
    let (mut damaged, mut left) = (Vec::new(), 0);
    for section in reader.toc().iter() {
        let begin = usize::try_from(section.pos()).map_err(io::Error::other)?;
        let length = usize::try_from(section.len()).map_err(io::Error::other)?;
        let content = bytes.get(begin..).and_then(|bytes| bytes.get(..length)).ok_or_else(cut_short)?;
        writer.start(section.name())?;
        if section.name() == TABLES {
            let is_whole = |table: u64, checksum| match is_whole(
                &tables.join(table.to_string()),
                checksum,
                &mut || {},
            ) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
                found => found,
            };
            writer.write_all(&shorten_section(content, is_whole, &mut damaged, &mut left)?)?;
        } else {
            writer.write_all(content)?;
        }
    }
    let list = writer.into_inner().map_err(io::Error::other)?.into_inner();
    Ok(Shortened { list, damaged, left })
}

/// The section has levels of runs of tables, with their number before each.
fn shorten_section(
    mut rest: &[u8],
    is_whole: impl Fn(u64, u128) -> io::Result<bool>,
    damaged: &mut Vec<u64>,
    left: &mut usize,
) -> io::Result<Vec<u8>> {
    let [levels] = take(&mut rest)?;
    let mut shortened = vec![levels];
    for _ in 0..levels {
        let [runs] = take(&mut rest)?;
        let mut whole_runs = Vec::new();
        for _ in 0..runs {
            let mut run = Vec::new();
            for _ in 0..u32::from_le_bytes(take(&mut rest)?) {
                let (number, kind): ([u8; 8], [u8; 1]) = (take(&mut rest)?, take(&mut rest)?);
                let (checksum, offset): ([u8; 16], [u8; 8]) = (take(&mut rest)?, take(&mut rest)?);
                if is_whole(u64::from_le_bytes(number), u128::from_le_bytes(checksum))? {
                    run.push([&number[..], &kind, &checksum, &offset].concat());
                } else {
                    damaged.push(u64::from_le_bytes(number));
                }
            }
            *left += run.len();
            // A run without a table is none.
            if !run.is_empty() {
                let count = u32::try_from(run.len()).map_err(io::Error::other)?;
                whole_runs.push([count.to_le_bytes().to_vec(), run.concat()].concat());
            }
        }
        shortened.push(u8::try_from(whole_runs.len()).map_err(io::Error::other)?);
        shortened.extend(whole_runs.concat());
    }
    Ok(shortened)
}

fn take<const N: usize>(rest: &mut &[u8]) -> io::Result<[u8; N]> {
    let (taken, behind) = rest.split_first_chunk().ok_or_else(cut_short)?;
    *rest = behind;
    Ok(*taken)
}

fn cut_short() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "a list of tables is cut short")
}

/// Whether a table's file is the one that was written. One out of which a damaged block was taken is not, until it is merged.
/// `between` is called after each piece.
pub(super) fn is_whole(path: &Path, checksum: u128, between: &mut dyn FnMut()) -> io::Result<bool> {
    let (mut file, mut hasher) = (File::open(path)?, Xxh3::new());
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
