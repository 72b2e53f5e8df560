//! Tracks the data loss found during recovery.

use super::corruption_log::CorruptionLog;
use super::pre_open::PreOpenLoss;
use crate::store::datadir::DataDir;
use crate::store::error::OpenError;

/// The severity of a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Extent {
    Nothing,
    /// The store is consistent but lacks its latest writes.
    End,
    /// The index describes missing rows, and must be rebuilt.
    Rows,
    /// Deleted rows may also have reappeared. Purge epochs are reset, so that peers recognise a stale
    /// replica.
    OldRows,
}

impl Extent {
    const ALL: [Self; 4] = [Self::Nothing, Self::End, Self::Rows, Self::OldRows];

    /// The text in the `LOSS` file. Part of the on-disk format.
    fn text(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::End => "the end",
            Self::Rows => "rows",
            Self::OldRows => "rows, and old ones are back",
        }
    }
}

/// A loss is persisted before any file is changed, so that an interrupted recovery cannot forget it.
pub(crate) struct DataLoss<'a> {
    directory: &'a DataDir,
    extent: Extent,
    /// The objects that the pre-open check dropped.
    pub(crate) pre_open_loss: Option<PreOpenLoss>,
    pub(crate) corruptions: CorruptionLog,
}

impl<'a> DataLoss<'a> {
    /// Resumes from an interrupted recovery, if there was one.
    pub(crate) fn begin(directory: &'a DataDir) -> Result<Self, OpenError> {
        let extent = directory.recorded_loss()?.map_or(Extent::Nothing, |text| {
            let known = Extent::ALL.into_iter().find(|extent| extent.text() == text.trim());
            known.unwrap_or(Extent::OldRows)
        });
        let corruptions = CorruptionLog::default();
        if extent != Extent::Nothing {
            corruptions.add("an interrupted recovery found data missing".to_owned());
        }
        Ok(Self { directory, extent, pre_open_loss: None, corruptions })
    }

    /// Counts a corrupt or missing file, and records the loss.
    pub(crate) fn add(&mut self, extent: Extent, what: &str) -> Result<(), OpenError> {
        self.corruptions.add(what.to_owned());
        self.record(extent, what)
    }

    /// Logs and persists a loss.
    pub(crate) fn record(&mut self, extent: Extent, what: &str) -> Result<(), OpenError> {
        tracing::warn!(what, "the store has lost data; it will be restored from other replicas");
        if extent > self.extent {
            self.directory.record_loss(extent.text())?;
            self.extent = extent;
        }
        Ok(())
    }

    /// Like [`Self::add`], but counts only if no earlier loss explains it.
    pub(crate) fn add_symptom(&mut self, extent: Extent, what: &str) -> Result<(), OpenError> {
        if self.extent == Extent::Nothing { self.add(extent, what) } else { self.record(extent, what) }
    }

    /// The worst loss so far.
    pub(crate) fn extent(&self) -> Extent {
        self.extent
    }
}
