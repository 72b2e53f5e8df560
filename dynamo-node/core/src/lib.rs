//! The Dynamo protocol as a deterministic state machine: [`node::Node`] takes inputs and returns effects.
//!
//! | Section of the paper | Modules |
//! |---|---|
//! | 4.2 consistent hashing, 6.2 strategy 3 | [`ring`] |
//! | 4.3 replication | [`ring::preference`], [`ring::placement`] |
//! | 4.4 vector clocks | [`version`], [`record`] |
//! | 4.5 quorum reads and writes, 5 read repair | `coordinator`, `replica` |
//! | 4.6 sloppy quorums and hinted handoff | `hint`, [`ring::preference`] |
//! | 4.7 anti-entropy with Merkle trees | `anti_entropy`, [`store::change`] |
//! | 4.8 membership, gossip and failure detection | [`metadata`], `metadata_sync`, `peers` |
//! | 4.9 adding and removing nodes | `admin`, `transfer` |
//! | 6.1 durability levels | [`store`] |
//! | 6.5 admission control | `context::pacing` |
//!
//! The crate has no I/O, clock, threads, hashed containers or randomness of its own. The same inputs always
//! give the same effects, so the simulator can replay a run from its seed. No external input may cause a
//! panic.
//!
//! The top-level modules have no import cycle. Protocol modules, such as `coordinator` and `hint`, do not
//! import each other: [`node`] routes between them, and `query` reads their status.
//! `shared/testkit/tests/structure` checks both.
//!
//! Comments cite the rules and invariants of `shared/docs/internals/protocol.md` by number. An *owner* is a node on a
//! partition's replica list. An *incarnation* is one run of a node.

/// Whether a deliberate bug is switched on in `$holder.flaws`. Without the `flaws` feature that field does not
/// exist, and this is the constant `false`, so the compiler drops the bug's branch.
#[cfg(feature = "flaws")]
macro_rules! flaw {
    ($holder:expr, $name:ident) => {
        $holder.flaws.$name
    };
}
#[cfg(not(feature = "flaws"))]
macro_rules! flaw {
    ($holder:expr, $name:ident) => {{
        // The holder may have no other use.
        let _ = &$holder;
        false
    }};
}

mod admin;
mod anti_entropy;
pub mod collections;
pub mod config;
mod context;
mod coordinator;
pub mod durable;
pub mod entropy;
mod fence;
#[cfg(feature = "flaws")]
pub mod flaws;
mod flow_control;
pub mod gateway;
mod hint;
pub mod ids;
pub mod interface;
pub mod metadata;
mod metadata_sync;
pub mod node;
mod peers;
mod purge;
mod query;
pub mod record;
mod repair;
mod replica;
mod retire;
pub mod ring;
pub mod store;
mod tally;
pub mod time;
mod transfer;
pub mod version;
mod view;

pub use admin::recovery::Recovery;
