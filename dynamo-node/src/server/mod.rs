//! Accepts QUIC connections, and serves each on its own task.
//!
//! The transport has already checked that the certificate's role may use the plane.

mod batch;
mod client;
pub(crate) mod peer;
pub(crate) mod rejections;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_transport::{Accepted, Counters, Endpoint};
use shared::wire::Plane;

use crate::context::ServerContext;
use crate::control;

/// The total number of connections that the transport has rejected.
pub(crate) fn refused_connections(counters: &Counters) -> u64 {
    counters.refused_no_certificate
        + counters.refused_other_authority
        + counters.refused_out_of_date
        + counters.refused_nobody
        + counters.refused_other_cluster
        + counters.refused_role
        + counters.refused_revoked
        + counters.refused_too_many
        + counters.refused_other
}

/// Accepts connections until the endpoint is closed.
pub(crate) async fn accept(endpoint: Endpoint, server: Arc<ServerContext>) {
    tokio::select! {
        () = accept_connections(endpoint, Arc::clone(&server)) => {}
        () = server.clients.maintain() => {}
    }
}

async fn accept_connections(endpoint: Endpoint, server: Arc<ServerContext>) {
    while let Some(Accepted { identity, plane, remote_addr, connection }) = endpoint.accept().await {
        tracing::debug!(caller = %identity, remote = %remote_addr, ?plane, "connection accepted");
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            match plane {
                Plane::Peer => peer::serve(&connection, &server).await,
                Plane::Client => client::serve(&connection, &server).await,
                // A peer keeps an idle connection for usage queries, which would hold the port of a dropped daemon.
                Plane::Look => tokio::select! {
                    () = control::serve(&connection, &server, plane) => {}
                    true = was_aborted(&server) => {}
                },
                Plane::Admin => control::serve(&connection, &server, plane).await,
            }
        });
    }
}

/// Waits for the runtime to end. Returns whether it did so without an orderly stop.
async fn was_aborted(server: &ServerContext) -> bool {
    server.dispatcher.control.closed().await;
    !server.is_stopping.load(Relaxed)
}
