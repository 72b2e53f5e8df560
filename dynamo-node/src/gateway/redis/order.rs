//! Decides which commands of a pipeline a command has to be ordered against.

use std::sync::Arc;

use bytes::Bytes;

use super::decoder::Request;
use super::multi::watch::Watch;
use super::scripting::eval::Eval;
use super::session::Session;
use super::table::Run;
use crate::gateway::access::Access;
use crate::gateway::memory::Claim;

/// `has_neighbours`: other commands are running, or have been received.
pub(super) fn claim(session: &Session, request: &Request, has_neighbours: bool) -> Claim {
    let Ok(command) = request.command else { return Claim::exclusive() };
    match (&session.transaction, command.name) {
        (Some(transaction), "exec") => writer_of(transaction.only_key()),
        (Some(_), "discard" | "reset" | "quit") | (None, "watch") => Claim::exclusive(),
        (Some(_), _) => unordered(),
        // MULTI takes over the watch, so it waits for the reads that can change one. A WATCH has ended, since it runs alone.
        (None, "multi") if matches!(*session.database.watch(), Watch::Nothing) => unordered(),
        _ if matches!(command.run, Run::Script) && has_neighbours && session.is_authenticated() => {
            let probe =
                || Eval::parse(Arc::clone(&session.database), command, &request.arguments).ok()?.only_key();
            writer_of(request.script_key.get_or_init(probe).clone())
        }
        _ => command.claim(&request.arguments),
    }
}

/// Without a key, it runs alone.
fn writer_of(key: Option<Bytes>) -> Claim {
    key.map_or_else(Claim::exclusive, |key| Claim {
        key: Some(key),
        access: Access::Write,
        returns_value: true,
    })
}

/// For a command that only adds to a transaction. No data has the empty key.
fn unordered() -> Claim {
    Claim { key: Some(Bytes::new()), access: Access::Read, returns_value: false }
}
