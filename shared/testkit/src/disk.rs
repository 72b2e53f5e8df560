//! Copies and corrupts a node's files.
//!
//! This module knows only the location of the store's database and the name of its record keyspace.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use fjall::{Database, KeyspaceCreateOptions, PersistMode};

/// Copies a directory recursively.
///
/// # Panics
///
/// If a file cannot be read or written.
pub fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder to copy to");
    for entry in fs::read_dir(from).expect("a folder to copy").map(|entry| entry.expect("an entry of it")) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("a file that can be copied");
        }
    }
}

/// Flips the bits of the byte in the middle of a file.
///
/// # Panics
///
/// If it cannot be read or written.
pub fn flip(path: &Path) {
    let file = File::options().read(true).write(true).open(path).expect("a file");
    let middle = file.metadata().expect("its length").len() / 2;
    let mut byte = [0];
    file.read_exact_at(&mut byte, middle).expect("a byte in its middle");
    file.write_all_at(&byte.map(|byte| !byte), middle).expect("room for a byte that was there");
}

/// Overwrites a file with garbage from offset `from` to its end.
///
/// # Panics
///
/// If the file cannot be written.
pub fn overwrite_from(path: &Path, from: u64) {
    let file = File::options().write(true).open(path).expect("a file");
    let garbage_bytes = file.metadata().expect("its length").len().saturating_sub(from);
    let bytes = vec![0x5a; usize::try_from(garbage_bytes).expect("a length that fits into memory")];
    file.write_all_at(&bytes, from).expect("room for bytes that were there");
}

/// Flips a bit in `count` records. It writes through the engine, whose own checksums therefore stay valid.
///
/// # Panics
///
/// If the node is running, or its store cannot be opened.
pub fn corrupt_records(data: &Path, count: usize) {
    let database = Database::builder(data.join("db")).open().expect("a store that nobody has open");
    let options = || KeyspaceCreateOptions::default().max_memtable_size(u64::MAX);
    let objects = database.keyspace("objects", options).expect("the records");
    let mut batch = database.batch().durability(Some(PersistMode::SyncAll));
    for row in objects.iter().take(count) {
        let (key, value) = row.into_inner().expect("a row");
        let mut bytes = value.to_vec();
        *bytes.last_mut().expect("no record is empty") ^= 1;
        batch.insert(&objects, key, bytes);
    }
    batch.commit().expect("a store that takes writes");
}

/// The SSTable files in a data directory, largest first. The node may be running: files deleted during the
/// scan are skipped.
#[must_use]
pub fn tables(data: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut dirs = vec![data.join("db")];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                dirs.push(path);
            } else if dir.ends_with("tables") {
                found.push((entry.metadata().map_or(0, |metadata| metadata.len()), path));
            }
        }
    }
    found.sort();
    found.into_iter().rev().map(|(_, path)| path).collect()
}
