//! Checks the structure of the workspace's source: imports, superseded types and the public API.
//!
//! The checks read text, and rely on rustfmt's layout.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod imports;
mod public_api;
mod source;
mod superseded;
