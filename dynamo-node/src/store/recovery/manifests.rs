//! Chooses the manifest with which a damaged keyspace keeps the most, without changing the keyspace.
//!
//! The engine deletes all other manifests, and all tables that are not listed, as soon as it opens one. So
//! each candidate is tried in a scratch directory, on hard links to the tables.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use crate::store::engine::EngineResult;
use crate::store::engine::manifest::{self, Pruned, numbered, unless_damaged};

/// A manifest that opens.
pub(super) struct Choice {
    pub(super) pruned: Pruned,
    pub(super) verdict: Verdict,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It has every row that was flushed.
    Complete,
    /// It may be older than the last flush.
    Unverified,
    /// It lacks these tables, which are corrupt or missing.
    Lacks(BTreeSet<u64>),
}

pub(super) struct Manifests<'a> {
    pub(super) keyspace: &'a Path,
    pub(super) scratch: &'a Path,
}

impl Manifests<'_> {
    /// Returns `None` if no manifest can be made to open.
    pub(super) fn choose(&self) -> EngineResult<Option<Choice>> {
        let versions = numbered(self.keyspace, "v", "")?;
        // A crash may come between writing a manifest and updating `current`. Both hold the same rows then.
        if let Some(current) = manifest::current(self.keyspace)? {
            for &version in versions.range(current..).rev() {
                if let Some(pruned) = self.read(version)?
                    && self.passes(&pruned, manifest::check)?
                {
                    return Ok(Some(Choice { pruned, verdict: Verdict::Complete }));
                }
            }
        }
        for &version in versions.iter().rev() {
            if let Some(whole) = self.read(version)?
                && let Some(choice) = self.salvage(whole)?
            {
                return Ok(Some(choice));
            }
        }
        Ok(None)
    }

    /// Returns `None` if the manifest is corrupt.
    fn read(&self, version: u64) -> EngineResult<Option<Pruned>> {
        let bytes = unless_damaged(manifest::read(self.keyspace, version).map_err(Into::into))?;
        Ok(bytes.and_then(|bytes| manifest::prune(&bytes, |_| true).ok()))
    }

    /// Leaves out the tables that keep a manifest from opening.
    fn salvage(&self, whole: Pruned) -> EngineResult<Option<Choice>> {
        if self.passes(&whole, manifest::check)? {
            return Ok(Some(Choice { pruned: whole, verdict: Verdict::Unverified }));
        }
        let mut damaged = BTreeSet::new();
        for (&table, &checksum) in &whole.tables {
            match self.is_readable(&whole, table, checksum) {
                Ok(true) => {}
                // A bad sector must not prevent every start.
                Err(error) if !error.is_corruption() => return Err(error),
                Ok(false) | Err(_) => _ = damaged.insert(table),
            }
        }
        let pruned = manifest::prune(&whole.manifest, |table| !damaged.contains(&table))?;
        if pruned.tables.is_empty() || !self.passes(&pruned, manifest::check)? {
            return Ok(None);
        }
        Ok(Some(Choice { pruned, verdict: Verdict::Lacks(damaged) }))
    }

    fn is_readable(&self, whole: &Pruned, table: u64, checksum: u128) -> EngineResult<bool> {
        let path = self.keyspace.join(format!("tables/{table}"));
        if unless_damaged(manifest::is_intact(&path, checksum, &mut || {}).map_err(Into::into))? == Some(true)
        {
            return Ok(true);
        }
        // A table in which a corrupt block was patched has another checksum.
        self.passes(&manifest::prune(&whole.manifest, |other| other == table)?, manifest::read_all)
    }

    /// Runs a test on a keyspace with this manifest.
    fn passes(&self, candidate: &Pruned, test: fn(&Path) -> EngineResult<()>) -> EngineResult<bool> {
        clear(self.scratch)?;
        fs::create_dir_all(self.scratch.join("tables"))?;
        manifest::install(self.scratch, 0, &candidate.manifest)?;
        let linked = candidate.tables.keys().try_for_each(|table| {
            let name = format!("tables/{table}");
            fs::hard_link(self.keyspace.join(&name), self.scratch.join(&name))
        });
        let passed = unless_damaged(linked.map_err(Into::into).and_then(|()| test(self.scratch)));
        fs::remove_dir_all(self.scratch)?;
        Ok(passed?.is_some())
    }
}

/// Removes a scratch directory, if there is one.
pub(super) fn clear(scratch: &Path) -> io::Result<()> {
    if scratch.try_exists()? { fs::remove_dir_all(scratch) } else { Ok(()) }
}
