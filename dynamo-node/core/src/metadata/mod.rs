//! Replicates the cluster metadata, whose types are in `state` (rule P12).
//!
//! Each version is decided by single-decree Paxos (`proposer`, `acceptor`, `storage_id`), persisted
//! (`durable_state`) and spread by `gossip`.

pub(crate) mod acceptor;
pub(crate) mod durable_state;
pub(crate) mod gossip;
pub(crate) mod proposer;
pub(crate) mod relocation;
pub(crate) mod storage_id;
