//! Checks the structure of the workspace's source: the dependencies between its crates, and between their modules.
//!
//! The checks read text, and rely on rustfmt's layout.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod crates;
mod imports;
mod source;
