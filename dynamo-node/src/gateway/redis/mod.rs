//! The Redis protocol, RESP2 and RESP3.
//!
//! | module | purpose |
//! |---|---|
//! | `connection` | moves the bytes of one client, within its limits |
//! | `decoder`, `inline`, `codec` | read commands and write replies |
//! | `table` | lists the commands |
//! | `session` | dispatches a command, and serves those about the connection |
//! | `task` | runs a dispatched command, in one update with its neighbours if possible |
//! | `transaction`, `check` | the queue of `MULTI`, and what keeps a command out of it |
//! | `exec`, `watch` | run a transaction, key by key |
//! | `call`, `route` | a command as operations on one key, and whether they need consensus |
//! | `eval`, `scripts`, `lua`, `workers`, `optimistic` | scripts: their commands, storage, sandbox, threads and commit |
//! | `server`, `info`, `diagnostics` | commands about the server |
//! | `accounting` | counts commands, and applies rate limits |
//! | `strings`, `collections`, `expiry`, `keyspace` | commands about a `database` |
//! | `contexts` | what a connection has seen, in buckets that keep siblings |

mod accounting;
mod call;
mod check;
mod codec;
mod collections;
mod connection;
mod contexts;
mod database;
mod decoder;
mod diagnostics;
mod eval;
mod exec;
mod expiry;
mod info;
mod inline;
mod keyspace;
mod lua;
mod optimistic;
mod route;
mod scripts;
mod server;
mod session;
mod strings;
mod table;
mod task;
mod transaction;
mod watch;
mod workers;

pub(super) use self::connection::serve;
pub(super) use self::scripts::Scripts;
use super::memory::AT_ONCE;

pub(super) fn command_count() -> usize {
    table::COMMANDS.len()
}
