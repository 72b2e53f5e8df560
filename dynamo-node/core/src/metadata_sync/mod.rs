//! Replicates the cluster metadata, whose types are in `metadata` (rule P12).
//!
//! Each version is decided by single-decree Paxos (`proposer`, `choice`, `acceptor`, `storage_id`), persisted
//! (`durable_state`) and spread by `gossip`. `settlement` finishes abandoned rounds, and `learning` waits for a majority to
//! store the result.

pub(crate) mod acceptor;
mod choice;
pub(crate) mod durable_state;
pub(crate) mod gossip;
pub(crate) mod learning;
pub(crate) mod proposer;
pub(crate) mod relocation;
pub(crate) mod settlement;
pub(crate) mod storage_id;
