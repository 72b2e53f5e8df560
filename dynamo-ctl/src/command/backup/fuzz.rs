//! Entry points for `shared/fuzz`.

use super::folder::BackupDir;
use super::inspect::BackupRow;
use super::leaves::Leaves;
use crate::prelude::*;

/// What `backup verify` and `backup cat` find in a slice.
#[derive(Debug, PartialEq, Eq)]
pub struct Found {
    pub is_verified: bool,
    pub is_complete: bool,
    pub records: Vec<(Key, Vec<u8>)>,
}

/// Reads a backup, and returns its manifest as it would be saved.
pub fn read(path: &Path, id: &str) -> Option<(String, Vec<Found>)> {
    let dir = BackupDir::open(path).ok()?;
    let manifest = dir.manifest(id).ok()?;
    _ = BackupRow::new(&manifest, "taken");
    let slices = manifest.slices().map(|slice| {
        let (records, corruption) = dir.records(slice);
        let mut is_complete = corruption.is_none();
        let records = records.map_while(|record| record.inspect_err(|_| is_complete = false).ok()).collect();
        Found { is_verified: slice.layers.iter().all(|layer| dir.check(layer).is_ok()), is_complete, records }
    });
    Some((serde_json::to_string(&manifest).expect("a manifest can be written"), slices.collect()))
}

/// Writes a valid file of `digests/` out again.
pub fn rewritten_digests(bytes: &[u8]) -> Option<Vec<u8>> {
    Leaves::decode(bytes).map(|leaves| leaves.encode("id"))
}
