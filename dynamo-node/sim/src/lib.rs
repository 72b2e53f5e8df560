//! Deterministic simulation of a `dynamo-core` cluster with faulty networks, disks and clocks.
//!
//! | Modules | Purpose |
//! |---|---|
//! | [`scenario`] | scripted scenarios |
//! | [`run`], [`options`], [`setup`], [`rng`] | a random run from one seed |
//! | [`world`] | the event loop |
//! | [`machine`], [`clock`], [`disk`] | one node and its hardware |
//! | [`network`], [`links`], [`wan`] | message delivery, connections and distance |
//! | [`fault`] | fault injection |
//! | [`workload`], [`client_workload`], [`history`] | clients and their history |
//! | [`conditional`] | clients of conditional writes |
//! | [`typed`] | clients of counters, sets and maps |
//! | [`races`] | clients that mix all kinds of writes, beside maintenance or outages |
//! | [`gateway`], [`gray`] | clients whose latency is checked, and one impaired node |
//! | [`administrators`] | concurrent ring changes |
//! | [`check`] | safety checks on the history |
//! | [`registry`], [`disk_checks`], [`observer`] | observation of metadata, disks and messages |
//! | [`mutant`] | deliberate bugs that the checks must catch |
//! | [`coverage`] | coverage counters |
//! | [`trace`], [`digest`] | a run's log and hash |
//!
//! A seed always gives the same run: there are no threads, real clocks or other sources of randomness.
//! Messages use the real codec, and disks run the core's store functions.

pub mod administrators;
pub mod check;
pub mod client_workload;
pub mod clock;
mod commands;
pub mod conditional;
pub mod coverage;
pub mod digest;
pub mod disk;
pub mod disk_checks;
mod event;
pub mod fault;
pub mod gateway;
pub mod gray;
pub mod history;
pub mod links;
pub mod machine;
pub mod mutant;
pub mod network;
pub mod observer;
pub mod options;
pub mod races;
pub mod registry;
pub mod rng;
pub mod run;
mod scanner;
pub mod scenario;
mod set;
pub mod setup;
pub mod trace;
mod trace_format;
pub mod typed;
pub mod wan;
pub mod workload;
pub mod world;

pub use event::Alarm;
pub use scenario::Cluster;

/// A run allocates for every message. The allocator is chosen here, so that tests have it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
