//! Estimates the CPU time that a client costs all nodes together, in microseconds.
//!
//! Requests share threads, packets and syncs, so their CPU time cannot be measured singly. Latency would blame the
//! clients that wait. The weights are rounded from a release build with three replicas.

use dynamo_types::error::ErrorCode;
use dynamo_types::key::Value;
use dynamo_types::wire::observed::clients::Traffic;
use dynamo_types::wire::observed::slowlog::Timing;
use dynamo_types::wire::rpc::Answer;
use dynamo_types::wire::update::Contents;

/// Parsing and answering, even if the request is refused.
pub(super) const REQUEST_US: u64 = 5;
const READ_US: u64 = 25;
const WRITE_US: u64 = 100;
/// A page of a listing, without its rows.
const PAGE_US: u64 = 200;
/// See [`Timing::merged_items`].
const ITEM_US: u64 = 2;
const COPIED_BYTES_PER_US: u64 = 500;
const WRITTEN_BYTES_PER_US: u64 = 100;

/// The work of the connection itself.
pub(super) fn of_traffic(traffic: &Traffic) -> u64 {
    traffic.requests * REQUEST_US + (traffic.bytes_in + traffic.bytes_out) / COPIED_BYTES_PER_US
}

/// The work of one read, write or page. `value_bytes` is the size of the request's values.
pub(super) fn of_operation(result: Result<&Answer, ErrorCode>, value_bytes: usize, timing: Timing) -> u64 {
    let read = |bytes: usize| READ_US + bytes as u64 / COPIED_BYTES_PER_US;
    let write = WRITE_US + value_bytes as u64 / WRITTEN_BYTES_PER_US;
    let base = match result {
        Ok(Answer::Got(got)) => read(got.siblings.iter().flat_map(|it| &it.value).map(Value::len).sum()),
        Ok(Answer::Written(_)) | Err(ErrorCode::OutcomeUnknown) => write,
        Ok(Answer::Updated(updated)) => match &updated.contents {
            _ if updated.is_written => READ_US + write,
            Some(Contents::Value(value, _)) => read(value.len()),
            Some(Contents::Collection(collection, _)) => READ_US + collection.len() as u64 * ITEM_US,
            _ => READ_US,
        },
        Ok(Answer::Scanned(_) | Answer::Records(_) | Answer::Digests(_)) => PAGE_US,
        Ok(_) | Err(ErrorCode::QuorumNotMet | ErrorCode::DeadlinePassed) => READ_US,
        Err(_) => 0,
    };
    base + u64::from(timing.merged_items) * ITEM_US
}
