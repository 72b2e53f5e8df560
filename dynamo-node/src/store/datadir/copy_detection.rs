//! Detects a store that was copied while its node was running.
//!
//! Such a copy lacks later writes and votes, and nothing in its rows shows it. `PLACE` records its own
//! creation time, which a copy changes. A rename or a disk snapshot preserves that time, so a restored
//! snapshot is not detected here. A copy of a cleanly closed store is complete, and is accepted.

use std::fs::Metadata;
use std::time::UNIX_EPOCH;

use super::DataDir;
use crate::store::error::OpenError;

const FILE: &str = "PLACE";

/// Appended on a clean shutdown.
const CLOSED: &str = "closed\n";

impl DataDir {
    /// Always `false` on file systems without creation times.
    pub(crate) fn is_copied_while_open(&self) -> Result<bool, OpenError> {
        let (Some(text), Some(file)) = (self.read(FILE)?, self.metadata(FILE)?) else { return Ok(false) };
        Ok(!text.ends_with(CLOSED) && created(&file).is_some_and(|created| text != created))
    }

    /// Records that the store is open.
    pub(crate) fn mark_open(&self) -> Result<(), OpenError> {
        self.replace_by(FILE, |file| created(file).unwrap_or_default())
    }

    /// Records a clean shutdown: everything is synced and no writes follow.
    pub(crate) fn mark_closed(&self) -> Result<(), OpenError> {
        self.replace_by(FILE, |file| created(file).unwrap_or_default() + CLOSED)
    }
}

/// The line that records a file's creation time.
fn created(file: &Metadata) -> Option<String> {
    let since = file.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(format!("created {}\n", since.as_nanos()))
}
