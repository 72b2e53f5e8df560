//! The decisions behind the HTTP and Redis commands. The daemon and the simulator both run them.
//!
//! A [`Command`] says what to write after which read. [`Retries`] takes one request to its final outcome.

mod command;
mod retries;

pub use command::{
    Command, Condition, Conflict, Entry, Expiry, Mutation, check_not_overtaken, is_conditionally_written,
    is_later,
};
pub(crate) use retries::FINISH_MS;
pub use retries::{Next, Retries};
