//! Divides the open file limit, so that connections cannot take the descriptors that the store needs.

use rustix::process::{Resource, getrlimit};

use crate::store::files::cached_within;

/// For journals, compactions, logs and listening sockets.
const RESERVED_MAX: usize = 128;

/// The maximum number of sockets of each kind.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Budget {
    /// Served connections, on each gateway port.
    pub(crate) connections: usize,
    /// Connections over that limit that are being sent their error, on each gateway port.
    pub(crate) rejections: usize,
    /// Connections to the metrics port.
    pub(crate) metrics: usize,
}

impl Budget {
    /// The limit is read each time, since `prlimit` can change it.
    pub(crate) fn current() -> Self {
        Self::within(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
    }

    fn within(limit: u64) -> Self {
        let files = usize::try_from(limit).unwrap_or(usize::MAX);
        let sockets = files.saturating_sub(cached_within(limit) + RESERVED_MAX.min(files / 4));
        let metrics = (sockets / 8).clamp(2, 256);
        let rejections = (sockets / 16).clamp(1, 64);
        let connections = (sockets.saturating_sub(metrics) / 2).saturating_sub(rejections);
        Self { connections: connections.min(files / 4).max(1), rejections, metrics }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_ports_leave_descriptors_for_the_store() {
        for limit in 128..20_000_usize {
            let Budget { connections, rejections, metrics } = Budget::within(limit as u64);
            assert!(2 * (connections + rejections) + metrics + cached_within(limit as u64) + 32 <= limit);
        }
        assert_eq!(Budget::within(16_384).connections, 4_096);
    }
}
