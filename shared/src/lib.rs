//! Types and wire formats shared by all Dynamo crates.
//!
//! | Module | Contents |
//! |---|---|
//! | [`id`] | Names and ids of nodes, clusters, buckets and requests |
//! | [`key`] | Keys, values and their size limits |
//! | [`token`] | Consistent hashing: tokens and partitions |
//! | [`quorum`] | Validated N, R and W |
//! | [`level`] | Write durability |
//! | [`context`] | The opaque causal context that get returns and put takes |
//! | [`sent_once`] | Puts that a client never retried |
//! | [`error`] | Errors returned by nodes |
//! | [`quantity`] | Parsers for durations and sizes |
//! | [`shell`], [`suggest`] | Quoting and "did you mean", for messages |
//! | [`mask`], [`spreadsheet`] | Keys as operators see them, and text in CSV cells |
//! | [`map`] | The client's view of members, preference lists and buckets |
//! | [`protocol`] | Versions of the encoding of messages and stored data |
//! | [`wire`] | Framing and the client, admin and status protocols |
//!
//! This crate has no I/O, clocks, randomness or async code. The node-to-node protocol is in `dynamo-core`.

#![warn(missing_docs)]

pub mod balance;
pub mod context;
pub mod error;
pub mod id;
pub mod key;
pub mod level;
pub mod map;
pub mod mask;
pub mod protocol;
pub mod quantity;
pub mod quorum;
pub mod redis;
pub mod sent_once;
pub mod shell;
pub mod spreadsheet;
pub mod suggest;
pub mod token;
pub mod wire;
