//! The storage node daemon: disk, network and process management around `dynamo-core`, which holds the
//! protocol.
//!
//! A module imports only those in its own row or below it.
//!
//! | module | purpose |
//! |---|---|
//! | [`commands`], [`cli`], [`dev`], [`install`], `help` | the command line and its subcommands |
//! | [`signals`], `preflight`, `daemon`, `clone_check` | startup and its checks, signals and graceful shutdown |
//! | `reload`, `certificate`, `machine` | live configuration and certificates, and the host's description |
//! | `runtime` | the tasks that drive the core and its shards |
//! | `peers`, `seeds` | outgoing connections and discovery |
//! | [`pid_file`], `systemd`, [`fatal`], `logging` | process supervision, exit statuses and the log |
//! | [`config`] | the configuration file |
//! | [`gateway`] | HTTP and the Redis protocol, for applications |
//! | `server`, `bundle` | incoming QUIC connections, and batches of peer messages |
//! | `control` | queries and commands: roles, audit and dispatch |
//! | `context` | the state that connections and the runtime share |
//! | `inbox`, `completions` | the runtime's input queues |
//! | [`observe`] | telemetry, metrics, health endpoints, bucket usage and diagnostics |
//! | `clients` | per-client accounting, rate limits and the slow log |
//! | `audit` | the audit log |
//! | `lifecycle`, `tls_state` | liveness and readiness, and the certificates in use |
//! | `pauses` | drops client input that waited through a pause of the process |
//! | `descriptors` | the share of the open file limit that sockets may use |
//! | [`store`] | storage |
//! | `failing`, `warnings` | operations whose last attempt failed, and log messages that repeat |
//! | `clocks`, `prometheus`, [`stderr`] | time, the metrics format and non-blocking output |

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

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
mod context;
mod control;
mod daemon;
mod descriptors;
pub mod dev;
mod failing;
pub mod fatal;
#[cfg(fuzzing)]
pub mod fuzz;
pub mod gateway;
mod help;
mod host;
mod inbox;
pub mod install;
mod lifecycle;
mod logging;
mod machine;
pub mod observe;
mod pauses;
mod peers;
pub mod pid_file;
mod preflight;
mod prometheus;
mod record_memory;
mod reload;
mod runtime;
mod seeds;
mod server;
pub mod signals;
pub mod stderr;
pub mod store;
mod systemd;
mod tls_state;
mod warnings;

pub use config::{Config, ConfigError};
pub use daemon::{Daemon, Fault, StartError};
