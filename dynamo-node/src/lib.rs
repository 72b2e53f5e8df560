//! The storage node daemon: disk, network and process management around `dynamo-core`, which holds the
//! protocol.
//!
//! A module imports only those listed after it.
//!
//! | module | purpose |
//! |---|---|
//! | [`cli`] | the command line and its subcommands |
//! | [`daemon`] | the process: startup checks, signals, reloads, logging and shutdown |
//! | `runtime` | the tasks that drive the core and its shards |
//! | `peers` | outgoing connections and discovery |
//! | [`config`] | the configuration file |
//! | [`gateway`] | HTTP and the Redis protocol, for applications |
//! | `server` | incoming QUIC connections, from clients and peers |
//! | `control` | queries and commands: roles, audit and dispatch |
//! | `context` | the state and the input queues that connections and the runtime share |
//! | [`observe`] | telemetry, metrics, health, and usage per bucket and per client |
//! | `audit` | the audit log |
//! | [`store`] | storage |
//! | `record_memory` | the memory budget for large records |
//! | [`diagnostics`] | failed tasks, repeated warnings and non-blocking standard error |
//! | `clocks` | the monotonic and wall clocks |

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod audit;
pub mod cli;
mod clocks;
pub mod config;
mod context;
mod control;
pub mod daemon;
pub mod diagnostics;
#[cfg(fuzzing)]
pub mod fuzz;
pub mod gateway;
pub mod observe;
mod peers;
mod record_memory;
mod runtime;
mod server;
pub mod store;

pub use config::{Config, ConfigError};
pub use daemon::{Daemon, Fault, StartError};
