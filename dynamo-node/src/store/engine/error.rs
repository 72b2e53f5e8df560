//! Engine errors, classified by what the store does about them.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use fjall::LsmError;

use super::log_capture;
use crate::store::files;

pub(crate) type EngineResult<T> = Result<T, EngineError>;

/// A failure of the storage engine.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EngineError {
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A file does not hold what was written.
    #[error("{0}")]
    Corrupt(String),
    #[error("{0}")]
    Other(String),
}

impl From<fjall::Error> for EngineError {
    fn from(error: fjall::Error) -> Self {
        match error {
            fjall::Error::Io(error) => Self::Io(error),
            fjall::Error::Storage(error) => error.into(),
            fjall::Error::Poisoned => Self::Other(log_capture::last().unwrap_or_else(|| error.to_string())),
            other => Self::Other(other.to_string()),
        }
    }
}

impl From<LsmError> for EngineError {
    fn from(error: LsmError) -> Self {
        match error {
            LsmError::Io(error) => Self::Io(error),
            other => Self::Corrupt(other.to_string()),
        }
    }
}

impl EngineError {
    pub(crate) fn is_out_of_files(&self) -> bool {
        match self {
            Self::Io(error) => files::are_exhausted(error),
            Self::Corrupt(reason) | Self::Other(reason) => files::mentions_exhaustion(reason),
        }
    }

    /// Whether data on disk is corrupt or unreadable.
    pub(crate) fn is_corruption(&self) -> bool {
        match self {
            Self::Io(error) => is_unreadable(error),
            other => matches!(other, Self::Corrupt(_)),
        }
    }

    /// Whether the operating system failed a call for a reason unrelated to the contents of the files.
    pub(crate) fn is_os_failure(&self) -> bool {
        use io::ErrorKind::{AlreadyExists, InvalidInput, NotFound};
        let Self::Io(error) = self else { return false };
        error.raw_os_error().is_some() && !matches!(error.kind(), NotFound | AlreadyExists | InvalidInput)
    }
}

/// Turns a panic into an error: fjall asserts on the contents of the files that it opens.
pub(crate) fn catch_panic<T>(open: impl FnOnce() -> EngineResult<T>) -> EngineResult<T> {
    let panicked = |_| EngineError::Other("the storage engine panicked while reading its files".to_owned());
    catch_unwind(AssertUnwindSafe(open)).map_err(panicked)?
}

pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    let is_io = error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error());
    is_io || matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData)
}
