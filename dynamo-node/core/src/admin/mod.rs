//! Administrative operations: cluster bootstrap and changes to the cluster metadata.
//!
//! `plan` previews ring changes, `draft` turns a request into the next metadata version, and `proposals` runs
//! that through consensus. `rebalance` then drives the steps defined in `state/transition`.

mod access;
pub(crate) mod bootstrap;
mod buckets;
mod certificates;
mod cluster;
mod command;
pub(crate) mod draft;
pub(crate) mod plan;
pub(crate) mod proposals;
pub(crate) mod rebalance;
mod replicas;
mod upgrade;
