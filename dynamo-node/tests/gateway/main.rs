//! The HTTP and Redis ports of real clusters, tested with real clients. Most assertions are in `scripts/`.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic fails the test")]

mod applications;
mod clients;
mod failover;
mod fixture;
mod http;
mod lasting_faults;
mod limits;
mod listings;
mod mass_deletion;
mod migration;
mod one_order;
mod overload;
mod pipelines;
mod rolling_restart;
mod sites;
mod transactions;
mod write_order;
