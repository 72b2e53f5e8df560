//! An operator's everyday jobs on real clusters: ring changes, rebalancing, conflicts and backups.
//!
//! Plain `cargo test` runs these. The other commands are tested in `commands`, which only CI runs.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic fails the test")]

mod backup;
mod conflict;
mod conflict_show;
mod data;
mod man_pages;
mod rebalance;
mod ring;
mod shell;
