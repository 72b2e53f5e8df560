//! Scripted and seeded runs of simulated clusters. One binary links once.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod consensus;
mod disk;
mod mutants;
mod outages;
mod regressions;
mod replication;
mod ring;
mod seeds;
mod sites;
mod stories;
mod typed;
