//! The peer plane: messages from other nodes.
//!
//! A peer is disconnected if a message is malformed, or if its sender differs from the node in the
//! certificate.

use dynamo_core::interface::message::{Body, Envelope};
use dynamo_transport::{Connection, Incoming};
use dynamo_types::id::{Name, NodeId};

use crate::context::ServerContext;
use crate::context::inbox::NodeEvent;
use crate::diagnostics::warnings::HAS_FINDING;
use crate::server::frame;

/// The initial capacity of a batch, about what one read yields under load.
const BATCH_CAPACITY: usize = 16;

pub(crate) async fn serve(connection: &Connection, server: &ServerContext) {
    // The transport admits only node certificates to this plane, and each contains a node id.
    let Some(caller) = connection.identity().node else { return };
    if caller == server.node {
        let reason = "duplicate node id: two processes use the same certificate";
        server.refused(connection, "send a peer message", "cut-off", reason);
        // Peers report the clone.
        tracing::warn!(name: HAS_FINDING, remote = %connection.remote_addr(), reason, "peer disconnected");
        return connection.close(reason);
    }
    if server.dispatcher.control.send(NodeEvent::IncomingOpened(caller)).is_err() {
        return;
    }
    let mut batch = Vec::new();
    if connection.take_incoming(&mut batch).await {
        let active = NodeEvent::IncomingActive { node: caller, connection: connection.clone() };
        _ = server.dispatcher.control.send(active);
        read_messages(connection, server, caller, batch).await;
    }
}

/// Forwards `batch` and all later messages to the runtime, until the connection closes.
pub(crate) async fn read_messages(
    connection: &Connection,
    server: &ServerContext,
    caller: NodeId,
    mut batch: Vec<Incoming>,
) {
    while !batch.is_empty() || connection.take_incoming(&mut batch).await {
        let mut envelopes = Vec::with_capacity(BATCH_CAPACITY);
        let checked: Result<(), String> = batch.drain(..).try_for_each(|incoming| {
            match incoming {
                Incoming::Tell(payload) => {
                    for envelope in frame::read(connection.protocol(), &payload) {
                        let envelope = envelope.map_err(|error| error.to_string())?;
                        check_addressing(&envelope, caller, server.node)?;
                        check_name(&envelope, &connection.identity().name)?;
                        envelopes.push(envelope);
                    }
                }
                Incoming::Ask { responder, .. } => {
                    let reason = "only one-way messages are allowed on the peer plane";
                    server.refused(connection, "send a request on the peer plane", "malformed", reason);
                    responder.refuse(reason);
                }
            }
            Ok(())
        });
        if server.dispatcher.deliver(envelopes).await.is_err() {
            return;
        }
        if let Err(reason) = checked {
            return disconnect(connection, server, &reason);
        }
    }
}

/// Checks that the envelope is from `caller` and addressed to this node.
fn check_addressing(envelope: &Envelope, caller: NodeId, me: NodeId) -> Result<(), String> {
    if envelope.from != caller {
        return Err(format!(
            "the message claims to be from node {}, but the certificate belongs to node {caller}",
            envelope.from
        ));
    }
    if envelope.to != me {
        return Err(format!("the message is for node {}, but this is node {me}", envelope.to));
    }
    Ok(())
}

/// Checks that a node gossips the name in its certificate, because administrators admit nodes by name.
fn check_name(envelope: &Envelope, name: &Name) -> Result<(), String> {
    match &envelope.body {
        Body::Digest(digest) if digest.sender.name != *name => {
            Err(format!("the node calls itself {}, but its certificate names {name}", digest.sender.name))
        }
        _ => Ok(()),
    }
}

fn disconnect(connection: &Connection, server: &ServerContext, reason: &str) {
    server.refused(connection, "send a peer message", "cut-off", reason);
    tracing::warn!(caller = %connection.identity(), remote = %connection.remote_addr(), reason, "peer disconnected for a protocol violation");
    connection.close(reason);
}

#[cfg(test)]
mod tests {
    use dynamo_core::interface::message::{ActorSummary, Digest, NodeInfo};
    use dynamo_types::id::Boot;

    use super::*;

    #[test]
    fn rejects_wrong_sender_or_recipient() {
        let caller = NodeId(1);
        let me = NodeId(2);
        let check = |from, to| {
            let boot = Boot(1);
            let body = Body::Pong;
            check_addressing(
                &Envelope { from, boot, to, version_id: None, is_draining: false, body },
                caller,
                me,
            )
        };
        assert!(check(caller, me).is_ok());
        assert!(check(NodeId(3), me).unwrap_err().contains("from node 0000000000000003"));
        assert!(check(caller, NodeId(3)).unwrap_err().contains("for node 0000000000000003"));
    }

    #[test]
    fn gossiped_name_must_match_certificate() {
        let name = |text: &str| text.parse::<Name>().unwrap();
        let address = ([127, 0, 0, 1], 7000).into();
        let digest = Digest {
            state: None,
            ancestors: Vec::new(),
            actors: ActorSummary::Tag(0),
            sender: NodeInfo { name: name("node-4"), address, zone: name("zone"), load: None, program: None },
            your_boot: Boot(0),
            waiting: Vec::new(),
            moved: Vec::new(),
        };
        let body = Body::Digest(Box::new(digest));
        let envelope = Envelope {
            from: NodeId(4),
            boot: Boot(1),
            to: NodeId(1),
            version_id: None,
            is_draining: false,
            body,
        };
        assert!(check_name(&envelope, &name("node-4")).is_ok());
        assert!(check_name(&envelope, &name("node-5")).unwrap_err().contains("calls itself node-4"));
    }
}
