//! Journal recovery. An input describes valid journals, and the damage that is done to them.

#![no_main]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use dynamo_fuzz::{SEPARATOR, parts, scratch};
use dynamo_node::fuzz::store::{replay, validate};
use xxhash_rust::xxh3::xxh3_64;

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

/// The length of a batch's start marker, which no checksum covers.
const START_BYTES: usize = 13;

/// The entries of an empty database. A directory has no contents.
static DATABASE: LazyLock<Vec<(PathBuf, Option<Vec<u8>>)>> = LazyLock::new(|| {
    let dir = scratch();
    let mut entries = Vec::new();
    replay(&dir, b"new");
    fs::remove_file(path(&dir, 0)).unwrap();
    let mut pending = vec![dir.join("db")];
    while let Some(path) = pending.pop() {
        pending.extend(fs::read_dir(&path).into_iter().flatten().map(|entry| entry.unwrap().path()));
        entries.push((path.clone(), fs::read(path).ok()));
    }
    entries
});

struct Batch<'a> {
    journal: usize,
    start: usize,
    bytes: Vec<u8>,
    values: Vec<&'a [u8]>,
}

/// Each line of the two texts is a batch, and each word of it a value whose key is its position.
fn check(input: &[u8]) {
    let [older, newer, edits] = parts(input);
    let mut journals = [Vec::new(), Vec::new()];
    let mut batches = Vec::new();
    for (journal, text) in [older, newer].into_iter().enumerate() {
        for line in text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).take(4) {
            let values: Vec<_> = line.splitn(3, |byte| *byte == b' ').collect();
            let start = journals[journal].len();
            let bytes = encode(100 + 3 * batches.len() as u64, &values);
            journals[journal].extend(&bytes);
            batches.push(Batch { journal, start, bytes, values });
        }
    }
    edits.as_chunks().0.iter().take(8).for_each(|edit| damage(&mut journals, *edit));
    let is_intact = |batch: &&Batch<'_>| batch.is_in(&journals, 0);

    LazyLock::force(&DATABASE);
    let dir = scratch();
    validate(&dir);
    journals.iter().enumerate().for_each(|(number, bytes)| fs::write(path(&dir, number), bytes).unwrap());
    let recover = || (validate(&dir), [0, 1].map(|number| fs::read(path(&dir, number)).unwrap_or_default()));
    let (has_loss, kept) = recover();
    assert_eq!(recover(), (false, kept.clone()), "a second recovery finds nothing to do");
    assert!(journals.iter().zip(&kept).all(|(found, kept)| found.starts_with(kept)));
    assert!(
        batches.iter().take_while(is_intact).all(|batch| batch.is_in(&kept, 0)),
        "the intact prefix is kept"
    );
    assert!(!has_loss || batches.iter().any(|batch| !is_intact(&batch)), "intact journals have no loss");
    assert_eq!(has_loss, dir.join("damaged").exists(), "a corrupt journal is preserved");

    // The engine is slow to open, so it replays only journals in which damage has passed.
    batches.retain(|batch| batch.is_in(&kept, START_BYTES));
    if batches.iter().any(|batch| !is_intact(&batch)) {
        for (path, contents) in DATABASE.iter() {
            contents
                .as_ref()
                .map_or_else(|| fs::create_dir_all(path), |bytes| fs::write(path, bytes))
                .unwrap();
        }
        let rows = batches.iter().flat_map(|batch| (0..).zip(&batch.values));
        let mut expected: BTreeMap<_, _> = rows.map(|(key, value)| (vec![key], value.to_vec())).collect();
        expected.insert(vec![1], Vec::new());
        assert_eq!(replay(&dir, &[1]), expected, "each key has its last value");
    }
}

impl Batch<'_> {
    fn is_in(&self, journals: &[Vec<u8>; 2], ignored: usize) -> bool {
        journals[self.journal]
            .get(self.start + ignored..)
            .is_some_and(|rest| rest.starts_with(&self.bytes[ignored..]))
    }
}

fn path(dir: &Path, number: usize) -> PathBuf {
    dir.join(format!("db/{number}.jnl"))
}

fn encode(number: u64, values: &[&[u8]]) -> Vec<u8> {
    let mut items = Vec::new();
    for (key, value) in (0..).zip(values) {
        let length = (value.len() as u32).to_le_bytes();
        items.extend(
            [&[2, 0, 0][..], &1_u64.to_le_bytes(), &[1, 0], &length, &length, &[key], value].concat(),
        );
    }
    let count = (values.len() as u32).to_le_bytes();
    let checksum = xxh3_64(&items).to_le_bytes();
    [&[1][..], &count, &number.to_le_bytes(), &items, &[3], &checksum, b"FJL\x03"].concat()
}

fn damage(journals: &mut [Vec<u8>; 2], [kind, high, low, argument]: [u8; 4]) {
    let journal = &mut journals[usize::from(kind % 2)];
    let Some(at) = usize::from(u16::from_be_bytes([high, low])).checked_rem(journal.len()) else { return };
    let end = journal.len().min(at + usize::from(argument));
    match kind / 2 % 4 {
        0 => journal[at] ^= argument,
        1 => journal[at..end].fill(0),
        2 => journal[at..end].fill(0xff),
        _ => journal.truncate(at),
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let nested = [&b"bread\n"[..], &encode(110, &[b"nested"])].concat();
    let seed = |kind, newer: &[u8]| [b"milk eggs\ntea", newer, &[kind, 0, 60, 8]].join(&SEPARATOR);
    (0..8).flat_map(|kind| [seed(kind, b"bread\njam a b"), seed(kind, &nested)]).collect()
}
