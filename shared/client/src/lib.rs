//! The async Rust client for Dynamo, built on Tokio.
//!
//! [`Client`] is token-aware: it sends each request directly to a replica of the key (Dynamo §6.4) and fails
//! over to other nodes. It does not cache values.
//!
//! # Reading and writing
//!
//! A get returns all concurrent versions of a key (its *siblings*) and a [`Context`]. A put with that context
//! replaces those versions. [`Client::update`] does both, with a merge function.
//!
//! ```no_run
//! use dynamo_client::{Client, GetOptions, Key, Profiles, PutOptions, UpdateOptions, Value};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let (_, profile) = Profiles::load(None)?.choose(None)?;
//! let client = Client::connect(&profile).await?;
//! let (bucket, key) = ("default".parse()?, Key::new("cart:42")?);
//!
//! // Read the key, then replace the versions that were read.
//! let got = client.get(&bucket, &key, &GetOptions::default()).await?;
//! let seen = PutOptions { context: Some(got.context), ..PutOptions::default() };
//! client.put(&bucket, &key, Value::from("milk"), &seen).await?;
//!
//! // Read, merge and write in one call: the cart is the union of its siblings.
//! let merged = client
//!     .update(&bucket, &key, &UpdateOptions::default(), |siblings| {
//!         let mut items: Vec<Vec<u8>> = siblings
//!             .iter()
//!             .filter_map(|sibling| sibling.value.as_ref())
//!             .flat_map(|value| value.as_bytes().split(|byte| *byte == b'\n').map(<[u8]>::to_vec))
//!             .chain([b"bread".to_vec()])
//!             .collect();
//!         items.sort();
//!         items.dedup();
//!         Some(Value::from(items.join(&b'\n')))
//!     })
//!     .await?;
//! assert!(merged.is_some());
//! # Ok(())
//! # }
//! ```
//!
//! # Errors and retries
//!
//! Retries reuse the request id, so that nodes can deduplicate writes, and stop at the timeout. When a write
//! fails, check [`ClientError::outcome`]: [`Outcome::Unchanged`] means that nothing was written, and
//! [`Outcome::Unknown`] that the write may have been applied. In that case, read the key before writing again.
//!
//! # Modules
//!
//! | Task | Modules |
//! |---|---|
//! | Connect | [`profile`], [`settings`], [`address`], [`peer_cache`] |
//! | Read and write | [`client`], [`options`], [`update`], [`batch`], [`error`] |
//! | Counters, sets and maps | [`types`] |
//! | Compare and swap, count exactly, lock | [`conditional`] |
//! | List keys and conflicts | [`keys`], [`conflicts`] |
//! | Query status | [`status`] (one node), [`poll`] (all nodes) |
//! | Diagnose | [`health`], [`findings`], [`zones`], [`trace`] |
//! | Change the cluster | [`admin`] |
//! | Build command-line tools | [`suggest`] (name suggestions), [`shell`] (quoting) |
//!
//! # Stability
//!
//! Items marked `#[doc(hidden)]`, here and in the re-exported [`dynamo_types`] and [`transport`], are not public API. They
//! exist for Dynamo's own programs, and any release may change or remove them.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]
#![warn(missing_docs)]

pub mod address;
pub mod admin;
mod at_most_once;
pub mod batch;
mod channel;
pub mod client;
pub mod clients;
mod clock;
pub mod conditional;
pub mod conflicts;
pub mod error;
pub mod findings;
#[cfg(test)]
mod fixture;
pub mod health;
mod host_port;
pub mod keys;
pub mod largest;
#[doc(hidden)]
pub mod node_bundle;
#[doc(hidden)]
pub mod observe;
pub mod options;
pub mod peer_cache;
pub mod poll;
pub mod profile;
mod request;
#[cfg(test)]
mod sample;
mod seeds;
pub mod settings;
pub mod shell;
pub mod status;
pub mod suggest;
#[cfg(test)]
mod tests;
pub mod trace;
pub mod types;
pub mod update;
#[doc(hidden)]
pub mod verdict;
pub mod zones;

pub use admin::Administrator;
pub use batch::BatchWrite;
pub use client::Client;
pub use conditional::{Conditional, ConditionalOptions};
pub use conflicts::{ConflictStream, KnownConflict, NodeConflicts};
pub use error::{Attempt, AttemptError, Attempts, ClientError};
pub use keys::{KeyStream, PartitionMissing, ScanOptions};
pub use options::{DeleteOptions, GetOptions, PutOptions, UpdateOptions};
pub use profile::{Pair, Profile, ProfileError, Profiles};
pub use settings::Settings;
pub use status::{Answers, Observer};
pub use types::{ConvergentOptions, TypedError};
// The types in the signatures of reads and writes.
pub use dynamo_transport::Settings as LinkSettings;
pub use dynamo_transport::credentials::{Credentials, CredentialsError};
pub use dynamo_transport::error::LinkError;
pub use dynamo_types::context::Context;
pub use dynamo_types::error::{Failure, Outcome};
pub use dynamo_types::id::{BucketId, Name, NodeId, NotAName};
pub use dynamo_types::key::{Key, KeyLength, Value};
pub use dynamo_types::level::Durability;
pub use dynamo_types::map::{Bucket, ClusterMap, ConflictPolicy};
pub use dynamo_types::token::PartitionId;
pub use dynamo_types::wire::client::{ClockEntry, Got, Sibling, Written};
pub use dynamo_types::wire::conflict::Circumstances;
pub use dynamo_types::wire::trace::Trace;
// Monitoring and administration use most other types of these two crates.
pub use dynamo_types::wire::rpc::Origin;
pub use {dynamo_transport as transport, dynamo_types as shared};

/// Compiles the manual's example as a doctest.
#[cfg(doctest)]
#[doc = include_str!("../../docs/reference/rust.md")]
struct Manual;
