//! Accepts QUIC connections, and serves each on its own task.
//!
//! The transport has already checked that the certificate's role may use the plane.

mod batch;
mod client;
pub(crate) mod frame;
pub(crate) mod peer;
pub(crate) mod rejections;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use dynamo_transport::{Accepted, Connection, Counters, Endpoint, Incoming};
use dynamo_types::wire::Plane;
use tokio::task::unconstrained;
use tokio::time::timeout;

use crate::context::ServerContext;
use crate::context::pauses::Epoch;
use crate::control;

/// How long a connection refuses requests after a pause, before it closes. Clients retry for longer.
const REFUSE_FOR: Duration = Duration::from_millis(100);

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

fn plane_name(plane: Plane) -> &'static str {
    match plane {
        Plane::Peer => "peer",
        Plane::Client => "client",
        Plane::Status => "look",
        Plane::Admin => "admin",
    }
}

/// Accepts connections until the endpoint is closed.
pub(crate) async fn accept(endpoint: Endpoint, server: Arc<ServerContext>) {
    tokio::select! {
        () = accept_connections(endpoint, Arc::clone(&server)) => {}
        () = server.clients.maintain() => {}
    }
}

async fn accept_connections(endpoint: Endpoint, server: Arc<ServerContext>) {
    let mut epoch = server.pauses.epoch();
    loop {
        tokio::select! {
            // Connections that were queued during a pause belong to the old epoch.
            biased;
            accepted = unconstrained(endpoint.accept()) => {
                let Some(accepted) = accepted else { return };
                tokio::spawn(serve(accepted, Arc::clone(&server), epoch.clone()));
            }
            () = epoch.ended() => epoch = server.pauses.epoch(),
        }
    }
}

async fn serve(accepted: Accepted, server: Arc<ServerContext>, epoch: Epoch) {
    let Accepted { identity, plane, remote_addr, connection } = accepted;
    tracing::debug!(caller = %identity, remote = %remote_addr, plane = plane_name(plane), "connection accepted");
    let served = match plane {
        Plane::Peer => return peer::serve(&connection, &server).await,
        // A peer keeps an idle connection for usage queries, which would hold the port of a dropped daemon.
        Plane::Status => tokio::select! {
            () = control::serve(&connection, &server, plane) => return,
            true = was_aborted(&server) => return,
        },
        Plane::Client => epoch.run(client::serve(&connection, &server)).await,
        Plane::Admin => epoch.run(control::serve(&connection, &server, plane)).await,
    };
    if served.is_none() {
        _ = timeout(REFUSE_FOR, refuse_all(&connection)).await;
        connection.close("the node was paused");
    }
}

/// Unlike a closed connection, a refusal tells a client that is still waiting that it can repeat its request.
async fn refuse_all(connection: &Connection) {
    let mut received = Vec::new();
    while connection.take_incoming(&mut received).await {
        for incoming in received.drain(..) {
            if let Incoming::Ask { responder, .. } = incoming {
                responder.refuse("the node was paused, and did not run the request; try again");
            }
        }
    }
}

/// Waits for the runtime to end. Returns whether it did so without an orderly stop.
async fn was_aborted(server: &ServerContext) -> bool {
    server.dispatcher.control.closed().await;
    !server.is_stopping.load(Relaxed)
}
