//! What the three command lines share. It mostly generates man pages and shell completions from clap command definitions.
//!
//! | module | purpose |
//! |---|---|
//! | [`page`] | a generated file, and the man page header |
//! | [`manual`] | a man page for each command |
//! | [`prose`] | a man page from Markdown |
//! | [`complete`] | completion candidates for a partial command line |
//! | [`environment`] | flags set through environment variables |
//! | [`script`] | the bash, zsh and fish scripts |
//! | [`order`] | natural sorting of names |
//! | [`sandbox`] | advice when a sandbox refuses an operation |
//!
//! Callers install the files, and supply dynamic candidates such as node names.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod complete;
pub mod environment;
pub mod manual;
pub mod order;
pub mod page;
pub mod prose;
pub mod sandbox;
pub mod script;

pub use complete::{Answer, Candidate, CompletionContext};
pub use manual::{Manual, Section};
pub use page::Page;
pub use script::Shell;
