//! The parts of a node's report that the runtime does not own.
//!
//! | module | purpose |
//! |---|---|
//! | `backups` | completed backups, as tools report them |
//! | `process` | memory and file descriptors |
//! | `metrics` | the report in the Prometheus format |

pub(crate) mod backups;
pub(crate) mod metrics;
pub(crate) mod process;

use shared::wire::node::ConfigurationReport;
use tokio::sync::watch;

use self::backups::Backups;
use crate::reload::Requests;

/// State that the daemon, the runtime and the connections share.
#[derive(Debug, Default)]
pub(crate) struct NodeInfo {
    pub(crate) backups: Backups,
    pub(crate) configuration: watch::Sender<ConfigurationReport>,
    pub(crate) reloads: Requests,
}
