//! The client plane: get, put, delete, scan, map.
//!
//! Only a reader's permission and the size of a batch are checked here.
//! Other limits, quorums and contexts are the core's.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use dynamo_core::interface::input::Intake;
use dynamo_transport::Connection;
use dynamo_types::error::Failure;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::observed::clients::{Credential, Port};
use dynamo_types::wire::protocol::decode_from;
use dynamo_types::wire::rpc::{BATCH_ITEMS_MAX, BatchItem, Request, Response, Verb};

use super::batch;
use crate::clocks;
use crate::context::ServerContext;
use crate::context::inbox::{ClientCall, ReplyTo, send_response};
use crate::context::pauses;
use crate::observe::clients::{ErrorKey, Operation};

/// Passes requests to the shards until the connection closes.
pub(super) async fn serve(connection: &Connection, server: &ServerContext) {
    let credential = Credential::Certificate(connection.identity().name.clone());
    let meter = server.clients.connect(credential, connection.remote_addr(), Port::Quic);
    let protocol = connection.protocol();
    let is_reader = connection.is_reader();
    let mut received = Vec::new();
    let mut is_open = true;
    while is_open && connection.take_incoming(&mut received).await {
        let mut requests = Vec::with_capacity(received.len());
        let arrived = Instant::now();
        let mut bytes = 0;
        pauses::checkpoint().await;
        let stall = server.pauses.recent_stall();
        for incoming in received.drain(..) {
            let Some((payload, responder)) = server.expect_request(connection, incoming) else {
                is_open = false;
                break;
            };
            bytes += payload.len();
            match decode(server, protocol, is_reader, &payload) {
                Ok(request) if matches!(request.verb, Verb::Batch(_)) => {
                    batch::split(server, &meter, request, responder, &mut requests);
                }
                Ok(mut request) => {
                    if let Some(stall) = &stall {
                        add_stall(server, &mut request, stall.start.elapsed());
                    }
                    let to = match Operation::begin(&meter, &request.verb, arrived) {
                        Some(operation) => ReplyTo::Client(responder, operation),
                        None => ReplyTo::Link(responder),
                    };
                    requests.push(ClientCall { request, intake: Intake::Limited, to });
                }
                Err(failure) => {
                    if server.rejected(connection, "request", &failure) {
                        meter.count(1, Some(ErrorKey::new(failure.kind(), None).with_message(&failure)));
                    }
                    send_response(
                        responder,
                        &Response::new(server.state_version.load(Relaxed), Err(failure)),
                    );
                }
            }
        }
        meter.received(bytes);
        // A stopping node has no runtime, but still needs the connection to send refusals.
        is_open &= server.dispatcher.request(requests).await.is_ok();
    }
}

/// An update may have waited in the socket since a stall began, but not for longer than since it was sent. A put needs no
/// such guess: it has its client's stamp.
fn add_stall(server: &ServerContext, request: &mut Request, since_stall: Duration) {
    if matches!(request.verb, Verb::Update(_)) {
        let now_ms = clocks::wall().0.saturating_add_signed(server.clock_correction_ms.load(Relaxed));
        let waited = since_stall.min(Duration::from_millis(now_ms.saturating_sub(request.sent_ms)));
        let waited_ms = u32::try_from(waited.as_millis()).unwrap_or(u32::MAX);
        request.options.age_ms = request.options.age_ms.max(waited_ms);
    }
}

fn decode(
    server: &ServerContext,
    protocol: Protocol,
    is_reader: bool,
    payload: &[u8],
) -> Result<Request, Failure> {
    let request: Request = server.admit(decode_from(protocol, "request", payload))?;
    match &request.verb {
        // Clients move on to another node. With this one's metadata, a backup would omit newer buckets.
        _ if let Some(why) = server.lifecycle.outdated() => Err(server.store_failed(&why)),
        Verb::Batch(items) if items.len() > BATCH_ITEMS_MAX => {
            Err(Failure::Malformed { reason: format!("a batch is limited to {BATCH_ITEMS_MAX} items") })
        }
        verb if is_reader && !only_reads(verb) => Err(Failure::NotAuthorised {
            reason: "the certificate's role is reader, which may not write".to_owned(),
        }),
        _ => Ok(request),
    }
}

fn only_reads(verb: &Verb) -> bool {
    match verb {
        Verb::Get(_)
        | Verb::Inspect(_)
        | Verb::Map { .. }
        | Verb::Scan(_)
        | Verb::Records(_)
        | Verb::Digests(_) => true,
        Verb::Batch(items) => items.iter().all(|item| matches!(item, BatchItem::Get(_))),
        Verb::Update(update) => !update.may_write(),
        _ => false,
    }
}
