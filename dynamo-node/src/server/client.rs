//! The client plane: get, put, delete, keys, map.
//!
//! Only the size of a batch is checked here: other limits, quorums and contexts are the core's.

use std::sync::atomic::Ordering::Relaxed;

use dynamo_transport::Connection;
use shared::error::Failure;
use shared::wire::clients::{Credential, Port};
use shared::wire::rpc::{BATCH_ITEMS_MAX, Request, Response, Verb};

use super::{ServerContext, Wanted, converse};

pub(super) async fn serve(connection: &Connection, server: &ServerContext) {
    let refusal = |failure: Failure| {
        let state_version = server.state_version.load(Relaxed);
        Response::new(state_version, Err(failure))
    };
    let into_wanted = |request: Request| match &request.verb {
        // Clients move on to another node. With this one's metadata, a backup would omit newer buckets.
        _ if let Some(why) = server.lifecycle.outdated() => {
            Err(Failure::StoreFailed { node: server.name.to_string(), reason: why.to_string() })
        }
        Verb::Batch(items) if items.len() > BATCH_ITEMS_MAX => {
            Err(Failure::Malformed { reason: format!("a batch is limited to {BATCH_ITEMS_MAX} items") })
        }
        Verb::Batch(_) => Ok(Wanted::Batch(request)),
        _ => Ok(Wanted::Request(request)),
    };
    let credential = Credential::Certificate(connection.identity().name.clone());
    let meter = server.clients.connect(credential, connection.remote_addr(), Port::Quic);
    converse(connection, server, Some(&meter), "request", into_wanted, refusal).await;
}
