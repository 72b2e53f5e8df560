//! When a node sends a client away: if it knows a better node, or can serve nothing that the client may use.
//! Otherwise it keeps the client, since it cannot tell a network partition from the failure of its peers.
//!
//! It does so by closing the connection, which is the only signal that all Sentinel clients follow.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dynamo_types::error::ErrorCode;
use futures_util::future::select;
use tokio::time::{Instant, sleep};

use super::codec::{Error, Prefix};
use super::database::Database;
use crate::gateway::backend::Backend;
use crate::gateway::endpoints::{Endpoint, Endpoints};
use crate::observe::lifecycle::Reach;

const RELIEF_INTERVAL: Duration = Duration::from_millis(200);

/// How much later than this node a peer may report the same outage.
const REPORT_LAG: Duration = Duration::from_secs(3);

/// Looks for a ready peer whenever this node wants relief, until the gateway closes.
pub(in crate::gateway) async fn seek_relief(backend: Arc<Backend>) {
    let lifecycle = backend.lifecycle();
    let is_wanted = || lifecycle.has_sentinel_clients() && lifecycle.is_member() && lifecycle.wants_relief();
    let seeking = async {
        let mut found_at = None;
        loop {
            // Relief lasts while it is wanted. Otherwise each late report would close the connections again.
            while lifecycle.standing().is_relieved && is_wanted() {
                sleep(RELIEF_INTERVAL).await;
            }
            // Asking the peers takes time, during which the node may have recovered.
            let is_found = is_wanted() && !ready_peers(&backend).await.is_empty() && is_wanted();
            found_at = is_found.then(|| found_at.unwrap_or_else(Instant::now));
            let is_certain = |at: Instant| lifecycle.cut_off_from().is_none() || at.elapsed() >= REPORT_LAG;
            lifecycle.set_relieved(found_at.is_some_and(is_certain));
            sleep(RELIEF_INTERVAL).await;
        }
    };
    select(pin!(lifecycle.closing()), pin!(seeking)).await;
}

async fn ready_peers(backend: &Backend) -> Vec<Endpoint> {
    if backend.lifecycle().standing().reach == Reach::Only(1) {
        return Vec::new();
    }
    backend.endpoints.peers(&backend.server).await.into_iter().filter(|peer| peer.is_ready).collect()
}

/// The node for this client: this one if it is ready, or else a ready peer, or else this one if it can serve at all.
pub(super) async fn best_node(database: &Database) -> Option<Endpoint> {
    let backend = &database.backend;
    backend.lifecycle().expect_sentinel_clients();
    let own = if can_serve(database) { Endpoints::own(&backend.server) } else { None };
    if own.as_ref().is_some_and(|own| own.is_ready) {
        return own;
    }
    // Spreads the clients over the peers. Each keeps its answer, because redis-py closes its whole pool when that changes.
    let rank = |peer: &Endpoint| {
        BuildHasherDefault::<DefaultHasher>::new().hash_one((database.caller.from.ip(), peer.node))
    };
    ready_peers(backend).await.into_iter().max_by_key(rank).or(own)
}

/// Whether to close the connection instead of answering. Several clients do not try another node after an error reply.
pub(super) async fn closes_on_command(database: &Database, command: &str) -> bool {
    match command {
        // Some clients return to their last master, and ask no Sentinel if ROLE confirms it.
        "role" => !can_serve(database),
        "sentinel" => !can_serve(database) && Box::pin(best_node(database)).await.is_none(),
        _ => false,
    }
}

/// Whether to close an idle connection now that the node's standing has changed. A client that returns may stay.
pub(super) fn closes_on_change(database: &Database) -> bool {
    let lifecycle = database.backend.lifecycle();
    let standing = lifecycle.standing();
    standing.is_relieved
        || standing.sheds_connections
        || standing.reach == Reach::NotMember
        || is_stranded(database)
}

/// Whether to close a connection after this reply. It may have opened after the change, or never be idle.
pub(super) fn closes_on_error(database: &Database, error: &Error) -> bool {
    (error.prefix == Prefix::TryAgain || error.code == Some(ErrorCode::OutcomeUnknown))
        && is_stranded(database)
}

/// Without Sentinel, the client would come straight back, and an error tells it more than a lost connection.
fn is_stranded(database: &Database) -> bool {
    database.backend.lifecycle().has_sentinel_clients() && !can_serve(database)
}

/// Whether the node reaches a majority, or enough members to read or write one of the caller's databases.
fn can_serve(database: &Database) -> bool {
    let reached = match database.backend.lifecycle().standing().reach {
        Reach::Majority => return true,
        Reach::NotMember => return false,
        Reach::Only(reached) => reached,
    };
    let Ok(metadata) = database.backend.metadata() else { return false };
    let state = &metadata.state;
    let quorum = metadata.state.quorum;
    let names: Vec<_> = (0..).map_while(|number| database.other(number)).map(|other| other.name).collect();
    state.buckets.iter().any(|(&id, bucket)| {
        let needed = if state.is_linearizable(id) {
            quorum.n() / 2 + 1
        } else {
            bucket.r.unwrap_or(quorum.r()).min(bucket.w.unwrap_or(quorum.w()))
        };
        usize::from(needed) <= reached
            && names.contains(&bucket.name)
            && database.caller.can_access(state, &bucket.name)
    })
}
