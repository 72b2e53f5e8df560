//! The Redis protocol, RESP2 and RESP3.
//!
//! | module | purpose |
//! |---|---|
//! | `connection` | moves the bytes of one client, within its limits |
//! | `decoder`, `inline`, `codec` | read commands and write replies |
//! | `table` | lists the commands |
//! | `session` | dispatches a command, and serves those about the connection |
//! | `transaction`, `check` | the queue of `MULTI`, and what keeps a command out of it |
//! | `server`, `info` | commands about the server |
//! | `strings`, `expiry`, `keyspace` | commands about a `database` |
//! | `contexts` | what a connection has seen, in buckets that keep siblings |

mod check;
mod codec;
mod connection;
mod contexts;
mod database;
mod decoder;
mod expiry;
mod info;
mod inline;
mod keyspace;
mod server;
mod session;
mod strings;
mod table;
mod transaction;

pub(super) use self::connection::serve;
use super::memory::AT_ONCE;
