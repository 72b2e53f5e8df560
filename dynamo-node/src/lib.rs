//! The daemon: one storage node, with its disk and its network around the core.
//!
//! | room | noun |
//! |---|---|
//! | [`cli`], [`verbs`] | the command line |
//! | [`config`] | a TOML file made into settings, or into words that name the line |
//! | `runtime` | the tasks that own the core and its shards: inputs in, effects out |
//! | `inbox` | everything that happens, on its way to the runtime |
//! | `completions` | what the store has done, in its order |
//! | `clocks` | the machine's two |
//! | `certificate` | until when the node's own is valid |
//! | `peers` | a connection to every other node, kept up |
//! | `seeds` | who answers at the addresses that stand in the configuration, while no node is known |
//! | `audit` | who changed what, and who was refused, on disk before anybody is told |
//! | `http` | metrics and health checks |
//! | `lifecycle` | liveness, readiness and the shutdown signal |
//! | `server` | what callers ask, made into inputs |
//! | [`gateway`] | HTTP and the Redis protocol, for applications |
//! | `service` | what systemd is told: ready, status, watchdog |
//! | [`store`] | the disk: operations in, completions out |
//! | [`pid_file`] | which process has something, for as long as it lives |
//! | [`telemetry`] | log lines, and what is measured |
//! | `vitals` | its machine, its recent past, and the last word of members that fell silent |
//! | [`lines`] | lines on their way to standard error, for which nobody waits |
//! | [`shutdown`] | signals, and the order in which things end |
//! | [`trouble`] | exit codes, and three lines for a person |
//! | [`dev`] | a whole cluster on one machine, to try things out |
//!
//! Deliberately absent: the protocol. It is `dynamo-core`, which is told what happened and answers what to do.

mod audit;
mod bundle;
mod certificate;
pub mod cli;
mod clocks;
mod completions;
pub mod config;
pub mod dev;
pub mod gateway;
mod http;
mod inbox;
mod lifecycle;
pub mod lines;
mod peers;
pub mod pid_file;
mod rehearsal;
mod runtime;
mod seeds;
mod server;
mod service;
pub mod shutdown;
pub mod store;
pub mod telemetry;
pub mod trouble;
mod twin;
pub mod verbs;
mod vitals;

mod daemon;

pub use config::{Config, ConfigError};
pub use daemon::{Daemon, Fault, StartError};
