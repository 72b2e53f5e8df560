//! Checks the structure of the workspace's source: the imports between its modules.
//!
//! The checks read text, and rely on rustfmt's layout.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod imports;
mod source;
