//! The open file limit, and the engine's share of it.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The engine's default number of cached descriptors.
const CACHED_MAX: u64 = 900;

/// The engine's minimum.
const CACHED_MIN: u64 = 10;

/// The suggested fix when file descriptors run out.
pub(crate) const USED_UP: &str =
    "raise the open file limit (systemd's `LimitNOFILE`, or `ulimit -n`) and restart the node";

/// Whether an error message reports that file descriptors ran out.
pub(crate) fn are_used_up(reason: &str) -> bool {
    // EMFILE and ENFILE.
    ["Too many open files", "os error 23"].iter().any(|words| reason.contains(words))
}

/// Raises the soft limit to the hard limit, and returns how many table descriptors may be cached.
pub(super) fn cached_max() -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        tracing::warn!(%error, ?current, "cannot raise the open file limit");
    }
    cached_within(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// How many table descriptors are cached under this limit.
pub(crate) fn cached_within(most: u64) -> usize {
    // The rest is for connections, journals and compactions.
    usize::try_from((most / 2).clamp(CACHED_MIN, CACHED_MAX)).unwrap_or(usize::MAX)
}
