//! Starts the real binaries on free ports under a temporary home, for the tests of all three programs.
//!
//! | module | purpose |
//! |---|---|
//! | [`lab`] | an isolated home directory for a test, which no process outlives |
//! | [`cluster`] | runs `dynamo-node dev` and injects node failures |
//! | [`disk`] | copies and corrupts a stopped node's data |
//! | [`corruption`] | the ways to corrupt a single file |
//! | [`machine`] | emulates a processor count and disk latency |
//! | [`network`] | reserves loopback addresses and ports |
//! | [`relay`] | packet loss between the nodes of a cluster |
//! | [`output`] | a finished program's exit status and output |
//! | [`generated`] | checks man pages and completions against the command definitions |
//! | [`transcript`] | extracts commands from Markdown |
//! | [`values`] | generates values like those of real applications |
//! | [`wait`] | waits for a condition; the only module that sleeps |
//!
//! The private modules are `addition` (adds a node to a running cluster), `binaries` (finds the
//! programs), `optional_tools` (hides tools that a test has not declared) and
//! `process` (signals and `/proc`, so the tests require Linux).
//!
//! The crate deliberately knows nothing about the protocol. It depends only on the programs' command lines,
//! the `ready` line and documented files of `dev`, and where a store keeps its records.
//!
//! Apart from `machine`, only tests call it, so it panics when a program misbehaves.

mod addition;
mod binaries;
pub mod cluster;
pub mod corruption;
pub mod disk;
pub mod generated;
pub mod lab;
pub mod machine;
pub mod network;
mod optional_tools;
pub mod output;
mod process;
pub mod relay;
pub mod small_disk;
pub mod transcript;
pub mod values;
pub mod wait;

pub use cluster::Cluster;
pub use lab::Lab;
pub use network::own_network;
pub use output::Output;
pub use process::is_alive;
pub use wait::await_until;
