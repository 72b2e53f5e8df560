//! The Dynamo paper as a value: [`node::Node`] is told what happened and answers with what must now be done.
//!
//! | section of the paper | room |
//! |---|---|
//! | 4.2 partitioning, 6.2 strategy 3 | [`ring`] |
//! | 4.3 replication | [`ring::preference`], [`ring::placement`] |
//! | 4.4 data versioning | [`version`], [`record`] |
//! | 4.5 get and put | `coordinator`, `replica` |
//! | 4.6 handling failures: hinted handoff | `hint`, [`ring::preference`] |
//! | 4.7 permanent failures: replica synchronisation | `anti_entropy`, [`store::change`] |
//! | 4.8 membership and failure detection | [`state`], `membership`, `admin` |
//! | 6.1 durability against performance | [`store`]: two completions |
//! | 6.5 foreground and background | `admission` |
//!
//! Invariants of the crate: no input or output, no clock, no randomness of its own, no threads, ordered containers only;
//! so the same inputs give the same effects, always, and a run can be played again from its seed. Nothing here panics on
//! what comes from outside. Rooms do not call each other: [`node`] routes between them and decides nothing, and `look` only
//! reads them. `tests/claims/rooms.rs` checks it.

mod admin;
mod admission;
mod anti_entropy;
mod backoff;
mod comparison;
pub mod config;
mod context;
mod coordinator;
pub mod durable;
pub mod effect;
pub mod entropy;
pub mod flaws;
pub mod gateway;
mod hint;
pub mod ids;
mod in_flight;
pub mod input;
mod look;
pub mod measure;
pub mod membership;
pub mod message;
pub mod node;
mod pending;
mod reap;
pub mod record;
mod repair;
mod replica;
mod retire;
pub mod ring;
pub mod row;
pub mod state;
pub mod store;
mod tally;
pub mod time;
mod transfer;
pub mod version;
mod view;
