//! Starts the real binaries on free ports under a temporary home, for the tests of all three programs.
//!
//! | room | noun |
//! |---|---|
//! | [`lab`] | a home of its own for a test: nothing outside is read or written, nothing started in it outlives it |
//! | [`cluster`] | a `dynamo-node dev` that runs, and what may befall its nodes |
//! | [`disk`] | what befalls a node's files while it is stopped |
//! | [`damage`] | the ways in which any one of those files is not what was written |
//! | [`relay`] | packet loss between the nodes of a cluster |
//! | [`output`] | what a program that ended has said |
//! | [`handout`] | completions and manual pages, compared with what the command line says |
//! | [`transcript`] | what somebody types who follows a text |
//! | [`prerequisite`] | reporting a check that this machine cannot run |
//! | [`patience`] | waiting for a condition; the only place that pauses |
//!
//! Behind them: `addition` (one more node for a cluster that runs), `binaries` (finds the programs, and builds them where
//! they are missing or old), `optional_tools` (hides what a test has not declared) and `process`
//! (signals, and what `/proc` tells of processes; the tests run on Linux).
//!
//! Deliberately absent: everything about the protocol. What is known here of the programs is their command lines, the
//! `ready` line of `dev`, the files it documents, and where a store keeps its records.
//!
//! A room that finds the programs not doing what they should panics: it is called by tests only.

mod addition;
mod binaries;
pub mod cluster;
pub mod damage;
pub mod disk;
pub mod handout;
pub mod lab;
mod optional_tools;
pub mod output;
pub mod patience;
pub mod prerequisite;
mod process;
pub mod relay;
pub mod transcript;

pub use cluster::Cluster;
pub use lab::Lab;
pub use output::Output;
pub use patience::await_until;
pub use process::is_alive;
