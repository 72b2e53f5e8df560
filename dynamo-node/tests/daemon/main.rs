//! The daemon, in this process and as a program. One test program, so that it is linked once and its tests wait side by side.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod audit;
mod bad_input;
mod buckets;
mod cluster;
mod dev;
mod fixture;
mod identity;
mod log;
#[cfg(target_os = "linux")]
mod memory;
mod restart;
mod seeds;
mod telemetry;
