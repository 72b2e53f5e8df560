//! The async Rust client for Dynamo, built on Tokio.
//!
//! [`Client`] is token-aware: it sends each request directly to a replica of the key (Dynamo §6.4) and fails
//! over to other nodes. It does not cache values.
//!
//! # Reading and writing
//!
//! A get returns all concurrent versions of a key (its *siblings*) and a [`Context`]. A put with that context
//! replaces those versions. [`Client::reconcile`] does both, with a merge function, and [`merge`] merges siblings three ways
//! against their common ancestor. [`Client::update`] passes only the siblings to its function.
//!
//! ```no_run
//! use dynamo_client::merge::Merge;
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
//! client.put(&bucket, &key, Value::from(r#"["milk"]"#), &seen).await?;
//!
//! // Read, merge and write in one call. An item that one client removed stays removed.
//! // Siblings that contradict each other have no merged value, and are left as they are.
//! let merge = |got| Merge::of(&got).value().ok()?;
//! let merged = client.reconcile(&bucket, &key, &UpdateOptions::default(), merge).await?;
//! assert!(merged.is_some());
//! # Ok(())
//! # }
//! ```
//!
//! [`Client::get_batch`] and [`Client::write_batch`] handle many keys in few requests, and [`Client::scan`] lists the keys
//! of a bucket.
//!
//! # Counters, sets and maps
//!
//! These merge by themselves. In a last-writer-wins bucket they stay writable on both sides of a network partition. In a
//! linearizable bucket the same operations are exact, and need a majority. A bucket that keeps siblings, such as `default`,
//! has no sets or maps, and its counters need a majority.
//!
//! | Type | Concurrent changes |
//! |---|---|
//! | [`Counter`] | Every increment counts. |
//! | [`Set`] | A removed member stays removed, unless it was added again concurrently. |
//! | [`Map`] | Different fields merge. Within one field the later write wins. |
//!
//! The first update gives a key its type. A put, a delete or expiry resets any type. [`TypedError`] says when an update is
//! safe to repeat.
//!
//! ```no_run
//! use dynamo_client::{Client, Key};
//!
//! # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
//! // dynamo-ctl bucket set shop --create --conflicts lww
//! let shop = "shop".parse()?;
//!
//! let cart = client.set_at(&shop, &Key::new("cart:42")?);
//! cart.add(["milk", "eggs"]).await?;
//! cart.remove(["eggs"]).await?;
//! assert!(cart.contains("milk").await?);
//!
//! let visits = client.counter_at(&shop, &Key::new("visits")?);
//! println!("{} visits", visits.increment(1).await?);
//!
//! let user = client.map_at(&shop, &Key::new("user:42")?);
//! user.set([("name", "Ada"), ("city", "London")]).await?;
//! assert_eq!(user.get("name").await?, Some("Ada".into()));
//! # Ok(())
//! # }
//! ```
//!
//! # Conditional writes
//!
//! [`Client::put_if`], [`Client::put_if_absent`] and [`Client::delete_if`] change a key only if a condition holds.
//! [`Conditional`] lists their outcomes.
//!
//! ```no_run
//! use dynamo_client::{Client, Conditional, ConditionalOptions, GetOptions, Key, Value, Version};
//!
//! # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
//! let (bucket, key) = ("default".parse()?, Key::new("leader")?);
//! let seen = Version::of(&client.get(&bucket, &key, &GetOptions::default()).await?);
//! match client.put_if(&bucket, &key, Value::from("alice"), seen.into(), &ConditionalOptions::default()).await? {
//!     Conditional::Applied(version) => println!("wrote version {version}"),
//!     Conditional::NotMet(version) => println!("another client wrote version {version} first"),
//! }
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
//! # Stability
//!
//! A program that follows the manual, the examples that it names, or this page keeps working with the next release. Other
//! items may change. The hidden module `internal` is only for Dynamo's own programs.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]
#![warn(missing_docs, unnameable_types)]

mod address;
mod at_most_once;
mod batch;
mod client;
mod clock;
mod conditional;
mod error;
#[cfg(test)]
mod fixture;
mod host_port;
#[doc(hidden)]
pub mod internal;
mod json;
mod keys;
pub mod merge;
mod options;
mod profile;
mod request;
#[cfg(test)]
mod sample;
mod seeds;
mod settings;
#[cfg(test)]
mod tests;
mod types;
mod update;

pub use dynamo_transport::{Clock, Credentials, CredentialsError, Identity, NotAnIdentity, Role};
pub use dynamo_types::context::{Context, NotAContext};
pub use dynamo_types::error::{BusyCause, ErrorCode, Failure, Outcome};
pub use dynamo_types::id::{ClusterId, Name, NodeId, NotAName};
pub use dynamo_types::key::{Key, KeyLength, Value};
pub use dynamo_types::level::Durability;
pub use dynamo_types::map::ConflictPolicy;
pub use dynamo_types::token::PartitionId;
pub use dynamo_types::wire::client::{Ancestor, ClockEntry, Got, Sibling, Written};
pub use dynamo_types::wire::conflict::Circumstances;
pub use dynamo_types::wire::types::DataType;
pub use dynamo_types::wire::update::{OperationError, Precondition, Version};

pub use crate::batch::BatchWrite;
pub use crate::client::Client;
pub use crate::conditional::{Conditional, ConditionalOptions};
pub use crate::error::{Attempts, ClientError};
pub use crate::keys::{KeyStream, PartitionMissing, ScanOptions};
pub use crate::options::{DeleteOptions, GetOptions, PutOptions, UpdateOptions};
pub use crate::profile::{Pair, Profile, ProfileError, Profiles};
pub use crate::settings::{LinkSettings, Settings};
pub use crate::types::{ConvergentOptions, Counter, Map, Set, TypedError};

/// Compiles the manual's example as a doctest.
#[cfg(doctest)]
#[doc = include_str!("../../docs/reference/rust.md")]
struct Manual;
