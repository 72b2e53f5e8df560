//! What a node measures and remembers about itself. The runtime feeds it, and `control` reads it.
//!
//! | module | purpose |
//! |---|---|
//! | `process` | memory and file descriptors |
//! | `backups` | completed backups, as tools report them |
//! | `vitals` | recent incidents and peer outages |
//! | `usage` | keys and bytes per bucket, and quotas |
//! | [`telemetry`] | per-second samples and their history |
//! | `metrics` | reports in the Prometheus format |
//! | `archiver` | the thread that keeps the samples and the latest reports |
//! | `http` | the metrics and health endpoints |
//!
//! A module imports only those listed before it.

pub(crate) mod archiver;
pub(crate) mod backups;
pub(crate) mod http;
mod metrics;
pub(crate) mod process;
pub mod telemetry;
pub(crate) mod usage;
pub(crate) mod vitals;
