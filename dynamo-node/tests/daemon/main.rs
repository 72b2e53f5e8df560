//! Tests the daemon in-process and as a program. They form one binary, so that it links once and their waits
//! overlap.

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
mod many_cores;
#[cfg(target_os = "linux")]
mod memory;
mod pause;
mod restart;
mod roles;
mod seeds;
mod telemetry;
