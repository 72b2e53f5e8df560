//! Logging, metrics and health endpoints.
//!
//! | module | purpose |
//! |---|---|
//! | [`log`] | logging setup |
//! | [`recorder`], `live` | collect the measurements of the current second |
//! | `hottest` | the hot-key sketch |
//! | `state` | gauges and counter deltas |
//! | [`archive`], `archiver`, `history` | build and retain samples, on their own thread |
//! | `totals`, `exposition` | cumulative metrics in the Prometheus format |
//! | `http` | the metrics and health endpoints |
//!
//! The runtime owns the recorder, so recording takes no lock. The example `telemetry_cost` measures the
//! overhead. Tools poll for samples: see [`shared::wire::telemetry`].

pub mod archive;
mod archiver;
pub(crate) mod conditional;
pub(crate) mod exposition;
mod history;
mod hottest;
pub(crate) mod http;
mod live;
pub mod log;
pub mod recorder;
mod state;
mod totals;

pub use archive::Archive;
pub(crate) use archiver::{ArchiveHandle, ArchiveInput, Archiver};
pub(crate) use log::filter;
pub use log::{InvalidLevel, VARIABLE, start};
pub use recorder::Recorder;
pub use state::Observed;
pub(crate) use state::resident_bytes;
