//! What a node measures and remembers about itself. The runtime feeds it, and `control` reads it.
//!
//! | module | purpose |
//! |---|---|
//! | `prometheus` | the Prometheus text format |
//! | `lifecycle` | liveness, readiness and the shutdown signal |
//! | `descriptors` | the share of the open file limit that sockets may use |
//! | `clients` | per-client accounting, rate limits and the slow log |
//! | `process` | memory and file descriptors |
//! | `readings` | five minutes of resource use |
//! | `backups` | completed backups, as tools report them |
//! | `incidents` | recent incidents and peer outages |
//! | `usage` | keys and bytes per bucket, and quotas |
//! | [`telemetry`] | per-second samples and their history |
//! | `metrics` | reports in the Prometheus format |
//! | `archiver` | the thread that keeps the samples and the latest reports |
//! | `http` | the metrics and health endpoints |
//!
//! A module imports only those listed before it.

pub(crate) mod archiver;
pub(crate) mod backups;
pub(crate) mod clients;
pub(crate) mod descriptors;
pub(crate) mod http;
pub(crate) mod incidents;
pub(crate) mod lifecycle;
mod metrics;
pub(crate) mod process;
mod prometheus;
pub(crate) mod readings;
pub mod telemetry;
pub(crate) mod usage;
