//! Per-second samples, their history and their totals.
//!
//! | module | purpose |
//! |---|---|
//! | [`recorder`], `live` | collect the measurements of the current second |
//! | `hottest` | the hot-key sketch |
//! | `partitions` | the last minute's traffic by partition |
//! | `state` | gauges and counter deltas |
//! | [`archive`], `history` | build and retain samples |
//! | `totals`, `exposition` | cumulative metrics in the Prometheus format |
//!
//! The runtime owns the recorder, so recording takes no lock. The example `telemetry_cost` measures the
//! overhead. Tools poll for samples: see [`dynamo_types::wire::telemetry`].

pub mod archive;
pub(crate) mod conditional;
mod exposition;
mod history;
mod hottest;
mod live;
pub(crate) mod partitions;
pub mod recorder;
mod state;
mod totals;

pub use archive::Archive;
pub use recorder::Recorder;
pub use state::Observed;
