//! Tests the cluster's guarantees on real `dynamo-node dev` processes at N=3, R=2, W=2, through the Rust
//! client and `dynamo-ctl`.
//!
//! | module | scenario |
//! |---|---|
//! | [`under_load`] | nodes are killed, paused or restarted under load, in turn or together |
//! | [`restart`] | a node misses writes and returns |
//! | [`lost_disk`] | a node returns without its data |
//! | [`full_disk`] | a node runs out of disk space |
//! | [`ring`] | nodes join and leave under load, with crashes during transfers |
//! | [`replicas`] | the replication factor changes under load |
//! | [`zone_loss`] | one of three zones is killed |
//! | [`zone_cut`] | one of three distant zones is cut off, with clients in all of them |
//! | [`sites`] | two sites with local quorums are cut apart |
//! | [`consensus`] | ring changes race, or lack a majority |
//! | [`former_members`] | former members restart with their old data |
//! | [`deletes`] | keys are deleted while nodes crash, pause, stay down or are restored |
//! | [`anti_entropy`] | an owner misses writes, and their hints are lost |
//! | [`corruption`] | records and tables are corrupted on disk |
//! | [`corrupt_at_startup`] | store files are missing or corrupt at startup |
//! | [`conditional`] | conditional writes race while nodes are killed, paused and added |
//! | [`types`] | counters, sets and maps change during partitions, crashes and pauses |
//! | [`conflicts`] | blind writes and partitions create siblings |
//! | [`invalid_ring_changes`] | an administrator requests invalid changes |
//!
//! | support module | purpose |
//! |---|---|
//! | `fixture` | the cluster and its connections |
//! | `admin` | admin commands, and waiting for their effects |
//! | `inspection` | queries about purges, conflicts and quarantine |
//! | `disks` | disk loss |
//! | `node_client` | requests to a single node |
//! | `gateways` | HTTP and Redis clients |
//! | `dataset` | expected values |
//! | `load` | background clients |
//! | `shoppers`, `history` | clients of a few contended keys, and their checker |
//! | `timeline` | request latencies |
//!
//! The only time limits are the client's timeout and each wait's. Latencies are printed but never asserted:
//! `cargo test --workspace --test acceptance -- --nocapture`.

#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "what fails in a test is a finding")]

mod admin;
mod anti_entropy;
mod conditional;
mod conflicts;
mod consensus;
mod corrupt_at_startup;
mod corruption;
mod dataset;
mod deletes;
mod disks;
mod fixture;
mod former_members;
mod full_disk;
mod gateways;
mod history;
mod inspection;
mod invalid_ring_changes;
mod load;
mod lost_disk;
mod node_client;
mod replicas;
mod restart;
mod ring;
mod shoppers;
mod sites;
mod timeline;
mod types;
mod under_load;
mod zone_cut;
mod zone_loss;
