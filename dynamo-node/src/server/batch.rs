//! Splits a batch into ordinary requests for the shards, and combines their responses.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Intake;
use dynamo_transport::Responder;
use dynamo_types::wire::rpc::{Answer, BatchItem, BatchOutcome, Options, Request, Response, Verb};
use tokio::sync::oneshot;

use crate::context::ServerContext;
use crate::context::inbox::{ClientCall, ReplyTo, send_response_counted};
use crate::observe::clients::{Meter, Operation};

/// The limit on value bytes in a response. The client retries the gets that do not fit.
const VALUE_BYTES_MAX: usize = 8 << 20;

/// Appends one request per item, and responds once all have completed.
pub(super) fn split(
    server: &ServerContext,
    meter: &Arc<Meter>,
    batch: Request,
    responder: Responder,
    requests: &mut Vec<ClientCall>,
) {
    let Request { id, sent_ms, timeout_ms, verb: Verb::Batch(items), options, .. } = batch else { return };
    let mut read_options = Options::default();
    read_options.reads_collections = options.reads_collections;
    let write_options = |stamping| {
        let mut write_options = options;
        write_options.stamping = stamping;
        // The node that the client has left need not be this item's coordinator.
        write_options.has_failed_over = false;
        write_options
    };
    let mut replies = Vec::with_capacity(items.len());
    let arrived = Instant::now();
    for item in items {
        let (sender, reply) = oneshot::channel();
        replies.push(reply);
        let (id, options, verb) = match item {
            BatchItem::Get(get) => (id, read_options, Verb::Get(get)),
            BatchItem::Put(id, stamping, put) => (id, write_options(stamping), Verb::Put(put)),
            _ => continue,
        };
        let Some(operation) = Operation::begin(meter, &verb, arrived) else { continue };
        let mut request = Request::new(id, sent_ms, timeout_ms, verb);
        request.options = options;
        // A batch is a queue by design. The overload limit would refuse most of it, and other clients along with it.
        requests.push(ClientCall { request, intake: Intake::Bulk, to: ReplyTo::Batch(sender, operation) });
    }
    let state_version = server.state_version.load(Relaxed);
    let meter = Arc::clone(meter);
    tokio::spawn(async move {
        send_response_counted(responder, &join(state_version, replies).await, |bytes| meter.sent(bytes));
    });
}

async fn join(state_version: u64, replies: Vec<oneshot::Receiver<Reply>>) -> Response {
    let mut outcomes = Vec::with_capacity(replies.len());
    let mut bytes = 0;
    let mut is_draining = false;
    let mut wall_ms = None;
    // The last item tends to end last, so this order wakes the task least often.
    for reply in replies.into_iter().rev() {
        let Ok(Reply::Client(response)) = reply.await else {
            outcomes.push(BatchOutcome::Unknown);
            continue;
        };
        is_draining |= response.is_draining;
        wall_ms = wall_ms.max(response.wall_ms);
        outcomes.push(match response.result {
            Ok(Answer::Got(got)) => {
                bytes += got.value_bytes();
                if bytes <= VALUE_BYTES_MAX { BatchOutcome::Got(got) } else { BatchOutcome::Unknown }
            }
            Ok(Answer::Written(written)) => BatchOutcome::Written(written),
            Ok(Answer::Outranked(rank)) => BatchOutcome::Outranked(rank),
            Ok(_) => BatchOutcome::Unknown,
            Err(failure) => BatchOutcome::Failed(failure),
        });
    }
    outcomes.reverse();
    let mut response = Response::new(state_version, Ok(Answer::Batch(outcomes)));
    response.is_draining = is_draining;
    response.wall_ms = wall_ms;
    response
}
