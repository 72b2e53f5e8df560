//! The Redis protocol, RESP2 and RESP3.
//!
//! | module | purpose |
//! |---|---|
//! | `connection` | I/O, timeouts and limits for one client |
//! | `decoder`, `inline`, `codec`, `error` | read commands and write replies |
//! | `table` | the command table |
//! | `session` | dispatch and connection commands |
//! | `order`, `task` | order a command within its pipeline, and run it, batched with its neighbours if possible |
//! | `multi`, `scope` | transactions, and whether one may run |
//! | `call`, `route` | a command as operations on one key, and whether they need consensus |
//! | `reads` | plain reads, and the fetch that a run of them shares |
//! | `scripting`, `lua` | scripts, and their sandbox |
//! | `server`, `info`, `diagnostics` | server commands |
//! | `sentinel`, `failover` | discovery commands, and when clients are sent to another node |
//! | `accounting` | counts commands, and applies rate limits |
//! | `strings`, `collections`, `expiry`, `keyspace`, `rename`, `size`, `flush` | data commands on a `database` |
//! | `contexts` | per-connection causal contexts, for buckets that keep siblings |

mod accounting;
mod call;
mod codec;
mod collections;
mod connection;
mod contexts;
mod database;
mod decoder;
mod diagnostics;
mod error;
mod expiry;
mod failover;
mod flush;
#[cfg(fuzzing)]
pub mod fuzz;
mod info;
mod inline;
mod keyspace;
mod lua;
mod multi;
mod order;
mod reads;
mod rename;
mod route;
mod scope;
mod scripting;
mod sentinel;
mod server;
mod session;
mod size;
mod strings;
mod table;
mod task;

pub(super) use self::connection::serve;
pub(super) use self::failover::seek_relief;
pub(super) use self::scripting::scripts::Scripts;
use super::memory::CONCURRENCY_MAX;

pub(super) fn command_count() -> usize {
    table::COMMANDS.len()
}
