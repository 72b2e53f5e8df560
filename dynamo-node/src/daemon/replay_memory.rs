//! Warns if replaying the journals may exceed the memory limit.
//!
//! The engine replays them in full before it flushes, whatever the settings are now. A process that is killed for that
//! leaves no error, so the node reports beforehand. It still tries, because the estimate is generous.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use dynamo_types::wire::observed::checkup::StartFailure;

const MIB: u64 = 1 << 20;

/// What a node uses besides.
const BASE_BYTES: u64 = 32 * MIB;

/// Recovery reads a journal whole to validate it, and small rows take over twice their size in a memtable.
const BYTES_PER_JOURNAL_BYTE: u64 = 3;

/// `None` if the journals in `data_dir` fit.
pub(super) fn shortage(data_dir: &Path, limit_bytes: u64) -> Option<StartFailure> {
    let journal_bytes = journal_bytes(data_dir);
    let needed_bytes = BASE_BYTES + BYTES_PER_JOURNAL_BYTE * journal_bytes;
    if needed_bytes <= limit_bytes {
        return None;
    }
    let needed = needed_bytes.div_ceil(MIB);
    Some(StartFailure {
        cause: format!(
            "replaying {} MiB of journals may need up to {needed} MiB of memory, but the limit is {} MiB",
            journal_bytes / MIB,
            limit_bytes / MIB
        ),
        hint: format!(
            "if the node is killed, raise the limit to {needed} MiB; lower settings take effect only after the replay"
        ),
    })
}

/// Journals are preallocated as sparse files, so their length says little.
fn journal_bytes(data_dir: &Path) -> u64 {
    let files = fs::read_dir(data_dir.join("db")).into_iter().flatten().flatten();
    let journals = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "jnl"));
    journals.filter_map(|file| file.metadata().ok()).map(|file| file.len().min(file.blocks() * 512)).sum()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn the_advised_limit_is_enough_and_preallocated_space_does_not_count() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(shortage(dir.path(), 40 * MIB), None);
        fs::create_dir(dir.path().join("db")).unwrap();
        let mut journal = fs::File::create(dir.path().join("db/0.jnl")).unwrap();
        journal.set_len(64 * MIB).unwrap();
        assert_eq!(shortage(dir.path(), 40 * MIB), None);

        let mut rows = vec![0; 8 << 20];
        getrandom::fill(&mut rows).unwrap();
        journal.write_all(&rows).unwrap();
        journal.sync_all().unwrap();
        let StartFailure { cause, hint } = shortage(dir.path(), 40 * MIB).unwrap();
        assert!(cause.contains("8 MiB of journals") && cause.contains("the limit is 40 MiB"), "{cause}");
        let advised: u64 = hint.split(' ').find_map(|word| word.parse().ok()).unwrap();
        assert_eq!(shortage(dir.path(), advised * MIB), None);
    }
}
