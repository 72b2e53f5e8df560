//! The open file limit, and the engine's share of it.

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The engine's default number of cached descriptors.
const CACHED_DEFAULT: u64 = 900;

/// Enough for 4 TiB of tables.
const CACHED_MAX: u64 = 65_536;

/// The engine's minimum.
const CACHED_MIN: u64 = 10;

/// The suggested fix when file descriptors run out.
pub(crate) const EXHAUSTED_ADVICE: &str =
    "raise the open file limit (systemd's `LimitNOFILE`, or `ulimit -n`) and restart the node";

/// Whether a call failed because file descriptors ran out.
pub(crate) fn are_exhausted(error: &std::io::Error) -> bool {
    match Errno::from_io_error(error) {
        Some(errno) => matches!(errno, Errno::MFILE | Errno::NFILE),
        None => mentions_exhaustion(&error.to_string()),
    }
}

/// Looks for the operating system's message in an error that has lost its errno, such as one from the engine's log.
pub(super) fn mentions_exhaustion(reason: &str) -> bool {
    // EMFILE and ENFILE.
    ["Too many open files", "os error 23"].iter().any(|words| reason.contains(words))
}

/// Raises the soft limit to the hard limit, and returns how many table descriptors may be cached.
pub(crate) fn cached_max() -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        tracing::warn!(%error, current, "cannot raise the open file limit");
    }
    cached_within(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// How many table descriptors are cached under this limit.
pub(crate) fn cached_within(max: u64) -> usize {
    // The rest is for connections, journals and compactions.
    usize::try_from((max / 2).min(CACHED_DEFAULT).max(max / 4).clamp(CACHED_MIN, CACHED_MAX))
        .unwrap_or(usize::MAX)
}
