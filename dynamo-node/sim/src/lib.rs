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
//!
//! The simulator does not cover:
//!
//! - Gets that overlap a write, scripts, and expiry with skewed clocks, in runs with `--races`. With `--failover`, any
//!   expiry, purge or ring change.
//! - The safety of conditional writes after an undetectable disk rollback, or once a majority of a key's owners lack data
//!   at the same time. A key that has both plain and conditional writes is checked only until the first data loss.
//! - Whether an addition to a counter, set or map survives a reset or a TTL change that it has not seen.
//! - The exact results of those types in a last-writer-wins bucket, after an unknown outcome or data loss.
//! - Their size limits and overflow, their expiry after a clock jump, and their join laws after a vector clock was
//!   truncated.
//! - The `restore` command itself. Simulated clients only follow its procedure.
//! - A change of N with fewer members than N, or with the loss of more than one disk or zone. If such a run uses N=1 or
//!   N=2, it loses no disk at all.
//! - A wiped or restored disk in a run that destroys members, or an override of members that are still running.
//! - Congestion control.
//! - `hint drop`, certificate revocation, cloned machines or the daemon's real dialling.
//! - An undetectable disk rollback during a ring or address change. That is a copy from the node's last run, or from an
//!   earlier run while no peer that saw a later one is reachable. The node may lack acknowledged writes until the next
//!   repair, and may vote twice, which can fork the metadata while a member is down. Hence the restore procedure.
//! - The loss of every copy of, and vote for, a metadata version. Its number is then reused.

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
