//! Counters, sets and maps that merge by themselves (CRDTs).
//!
//! In a last-writer-wins bucket they stay writable on both sides of a network partition, and need no merge
//! function. In a linearizable bucket the same operations are exact, and need a majority. A bucket that keeps
//! siblings, such as `default`, has no sets or maps, and its counters need a majority.
//!
//! | Type | Concurrent changes |
//! |---|---|
//! | [`Counter`] | Every increment counts. |
//! | [`Set`] | A removed member stays removed, unless it was added again concurrently. |
//! | [`Map`] | Different fields merge. Within one field the later write wins. |
//!
//! The first update gives a key its type. A put, a delete or expiry resets any type.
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
//! # Outcomes
//!
//! An update is sent at most once. After an error, [`TypedError::outcome`] says whether it may have been
//! applied. If so, repeating an increment can count it twice. Repeating a change to a set or a map is harmless,
//! unless another client changed the same member or field in between.
//!
//! A removal affects only what its coordinator has read, so like a read it fails without R replicas. On
//! the smaller side of a partition, use [`ConvergentOptions::with_r`] to accept one.
//!
//! ```no_run
//! use dynamo_client::Outcome;
//! use dynamo_client::types::{OperationError, Set, TypedError};
//!
//! # async fn example(cart: Set) {
//! match cart.add(["bread"]).await {
//!     Ok(added) => println!("{added} added"),
//!     Err(TypedError::Rejected(OperationError::TooManyEntries { .. })) => println!("the cart is full"),
//!     Err(TypedError::Rejected(OperationError::WrongType(held))) => println!("the key holds a {held}"),
//!     Err(error) if error.outcome() == Outcome::Unknown => println!("it may have been added"),
//!     Err(error) => println!("nothing changed: {error}"),
//! }
//! # }
//! ```
//!
//! For several operations in one update, use [`Client::apply_convergent`](crate::Client::apply_convergent). To
//! read a key of unknown type, use [`Client::get_any`](crate::Client::get_any).

mod convergent;
mod counter;
mod error;
mod handle;
mod map;
mod read;
mod set;

pub use convergent::ConvergentOptions;
pub use counter::Counter;
pub use dynamo_types::wire::inspect::{
    COUNTER_TOTALS_WARNING, Contribution, Element, Inspection, Replica, Stored, TtlChange,
};
pub use dynamo_types::wire::types::{COLLECTION_BYTES_MAX, COLLECTION_ENTRIES_MAX, Collection, DataType};
pub use dynamo_types::wire::update::{Contents, Operation, OperationError, Output, Updated};
pub use error::TypedError;
pub use map::Map;
pub(crate) use read::any_type;
pub use set::Set;
