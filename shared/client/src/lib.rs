//! The Rust client of Dynamo: it knows the ring and goes to an owner directly (Dynamo §6.4), asks the next node when
//! one fails, always under the request's own name, and tells *failed* (nothing was changed) from *unknown*.
//!
//! ```no_run
//! use dynamo_client::{Client, GetOptions, Key, Profiles, PutOptions, UpdateOptions, Value};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let (_, profile) = Profiles::load(None)?.choose(None)?;
//! let client = Client::connect(&profile).await?;
//! let (bucket, key) = ("default".parse()?, Key::new("cart:42")?);
//!
//! // Read, and write what replaces everything that was read.
//! let got = client.get(&bucket, &key, &GetOptions::default()).await?;
//! let seen = PutOptions { context: Some(got.context), ..PutOptions::default() };
//! client.put(&bucket, &key, Value::from("milk"), &seen).await?;
//!
//! // The same in one, merging what others wrote at the same time: the cart is the union of its siblings.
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
//! | room | noun |
//! |---|---|
//! | [`profile`] | which cluster, as whom, out of a file |
//! | [`client`] | get, put, delete |
//! | [`keys`] | listing keys, all partitions in parallel |
//! | [`update`] | read, merge, write |
//! | [`trace`] | the same with an account of what it did |
//! | [`look`] | what nodes say of themselves |
//! | [`census`] | asking everybody, without waiting for those who are down |
//! | [`health`] | which partitions have a quorum |
//! | [`findings`] | what is amiss in a cluster, and the command that mends it |
//! | [`conflicts`] | the conflict indexes of several nodes as one |
//! | [`admin`] | changing the cluster |
//! | [`options`] | what a request may say beyond key and value |
//! | [`batch`] | many reads or writes in few requests |
//! | [`settings`] | how patient a client is |
//! | [`error`] | what went wrong, with code, outcome, cause and hint |
//! | [`acquaintances`] | members that a tool has met, beside those of the profile |
//! | [`near`] | names that look like the one that was typed |
//! | [`address`] | addresses as people write them |
//! | [`shell`] | words in commands that are shown to be pasted |
//!
//! Behind them: `call` (one request on its way to somebody who does it), `route` (whom to ask), `memory` (who failed
//! lately), `latency` (who is fast), `throttle` (how many at once),
//! `channel` (one question to one node).
//!
//! Deliberately absent: any retry after the deadline, any change of a request between two attempts, and any cache of
//! values.

pub mod acquaintances;
pub mod address;
pub mod admin;
pub mod batch;
mod call;
pub mod census;
mod channel;
pub mod client;
mod clock;
pub mod conflicts;
pub mod error;
pub mod findings;
#[cfg(test)]
mod fixture;
pub mod health;
pub mod keys;
mod latency;
pub mod look;
mod memory;
pub mod near;
pub mod options;
pub mod profile;
mod route;
#[cfg(test)]
mod sample;
pub mod settings;
pub mod shell;
#[cfg(test)]
mod tests;
mod throttle;
pub mod trace;
pub mod update;

pub use admin::Administrator;
pub use batch::BatchWrite;
pub use client::Client;
pub use conflicts::{ConflictStream, KnownConflict, NodeConflicts};
pub use error::{Attempt, Attempts, ClientError, Trouble};
pub use keys::{KeyStream, PartitionMissing, ScanOptions};
pub use look::{Answers, Observer};
pub use options::{DeleteOptions, GetOptions, KeysOptions, PutOptions, UpdateOptions};
pub use profile::{Pair, Profile, ProfileError, Profiles};
pub use settings::Settings;
// The types in the signatures of reads and writes.
pub use dynamo_transport::Settings as LinkSettings;
pub use dynamo_transport::credentials::{Credentials, CredentialsError};
pub use dynamo_transport::error::LinkError;
pub use shared::context::Context;
pub use shared::error::{Failure, Outcome};
pub use shared::id::{BucketId, Name, NodeId, NotAName};
pub use shared::key::{Key, KeyLength, Value};
pub use shared::level::Durability;
pub use shared::map::{Bucket, ClusterMap, ConflictPolicy};
pub use shared::token::PartitionId;
pub use shared::wire::client::{ClockEntry, Got, KeysPage, Sibling, Written};
pub use shared::wire::conflict::Circumstances;
pub use shared::wire::trace::Trace;
// Monitoring and administration use most other types of these two crates.
pub use shared::wire::rpc::Origin;
#[expect(deprecated, reason = "programs of release 0.1 find them here")]
pub use {conflicts::Told, look::Looker};
pub use {dynamo_transport as transport, shared};

/// What the README shows to application programmers compiles.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
struct Readme;
