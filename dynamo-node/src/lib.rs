//! The storage node daemon: disk, network and process management around `dynamo-core`, which holds the
//! protocol.
//!
//! | module | purpose |
//! |---|---|
//! | [`cli`], [`commands`], [`dev`] | the command line and its subcommands |
//! | [`config`] | the configuration file |
//! | `preflight`, `clone_check` | checks before startup |
//! | `daemon`, [`shutdown`] | startup, signals and graceful shutdown |
//! | `runtime`, `clocks` | the tasks that drive the core and its shards |
//! | `inbox`, `completions` | their input queues |
//! | `server` | incoming QUIC connections |
//! | `peers`, `seeds`, `bundle` | outgoing connections, discovery and message batching |
//! | [`gateway`] | HTTP and the Redis protocol, for applications |
//! | `clients` | per-client accounting, rate limits and the slow log |
//! | `descriptors` | the share of the open file limit that sockets may use |
//! | [`store`] | storage |
//! | `audit` | the audit log |
//! | [`telemetry`] | logging, metrics and health endpoints |
//! | `reload` | live changes to the configuration |
//! | `info`, `vitals`, `certificate` | diagnostics and certificate expiry |
//! | `lifecycle`, `systemd`, [`pid_file`] | liveness, readiness and process supervision |
//! | [`stderr`], [`fatal`] | non-blocking output, fatal errors and exit statuses |

mod audit;
mod bundle;
mod certificate;
pub mod cli;
mod clients;
mod clocks;
mod clone_check;
pub mod commands;
mod completions;
pub mod config;
mod descriptors;
pub mod dev;
pub mod fatal;
pub mod gateway;
mod inbox;
mod info;
mod lifecycle;
mod peers;
pub mod pid_file;
mod preflight;
mod reload;
mod runtime;
mod seeds;
mod server;
pub mod shutdown;
pub mod stderr;
pub mod store;
mod systemd;
pub mod telemetry;
mod usage;
mod vitals;

mod daemon;

pub use config::{Config, ConfigError};
pub use daemon::{Daemon, Fault, StartError};
