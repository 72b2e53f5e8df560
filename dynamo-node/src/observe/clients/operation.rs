//! Times one read, write or script, from its arrival at this node to its result.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::clients::Port;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::slowlog::{SlowRequest, Timing};

use super::key_sample::{Sampled, is_sampled};
use super::{ErrorKey, Meter, RequestKind, work};
use crate::clocks::wall;

/// The slow log and the key sample truncate keys to this length.
const KEY_BYTES_MAX: usize = 128;

/// The response, or an error code and the failure. A script has neither a response nor a failure.
type Outcome<'a> = Result<Option<&'a Answer>, (ErrorCode, Option<&'a Failure>)>;

#[derive(Debug)]
pub(crate) struct Operation {
    meter: Arc<Meter>,
    began: Instant,
    name: &'static str,
    bucket: Option<BucketId>,
    key: Option<Key>,
    value_bytes: usize,
    /// An update without a value, whose size is that of its members or fields.
    is_typed: bool,
    /// A put or delete without a context.
    is_blind: bool,
}

impl Operation {
    /// `None` for traces and requests for metadata.
    pub(crate) fn begin(meter: &Arc<Meter>, verb: &Verb, began: Instant) -> Option<Self> {
        let (name, bucket, key, value_bytes) = match verb {
            Verb::Get(get) => ("get", Some(get.bucket), Some(&get.key), 0),
            Verb::Put(put) => match &put.value {
                Some(value) => ("put", Some(put.bucket), Some(&put.key), value.len()),
                None => ("delete", Some(put.bucket), Some(&put.key), 0),
            },
            Verb::Update(update) => ("update", Some(update.bucket), Some(&update.key), update.value_bytes()),
            Verb::Scan(scan) => ("scan", Some(scan.bucket), None, 0),
            Verb::Records(_) | Verb::Digests(_) => ("scan", None, None, 0),
            _ => return None,
        };
        let is_typed =
            matches!(verb, Verb::Update(update) if update.operations.iter().all(|it| it.value().is_none()));
        let is_blind = matches!(verb, Verb::Put(put) if put.context.is_none());
        let meter = Arc::clone(meter);
        Some(Self { meter, began, name, bucket, key: key.cloned(), value_bytes, is_typed, is_blind })
    }

    /// Starts timing a script. Its reads and writes are also timed individually.
    pub(crate) fn begin_script(meter: &Arc<Meter>, bucket: Option<BucketId>, key: Option<Key>) -> Self {
        Self {
            meter: Arc::clone(meter),
            began: Instant::now(),
            name: "script",
            bucket,
            key,
            value_bytes: 0,
            is_typed: false,
            is_blind: false,
        }
    }

    pub(crate) fn end_script(self, error: Option<ErrorCode>) {
        self.record(error.map_or(Ok(None), |code| Err((code, None))), Timing::default(), false, 0);
    }

    /// Ends an operation that is part of a gateway request, which is counted separately.
    pub(crate) fn end(self, result: &Result<Answer, Failure>, timing: Timing) {
        self.record(self.outcome(result), timing, false, 0);
    }

    /// Ends an operation that is a whole request.
    pub(crate) fn end_request(
        self,
        result: &Result<Answer, Failure>,
        timing: Option<Timing>,
        bytes_out: usize,
    ) {
        // The client library retries these, on this node or another.
        let is_redirect = matches!(
            result,
            Ok(Answer::Outranked(_))
                | Err(Failure::Stopping { .. } | Failure::Left { .. } | Failure::Waiting { .. })
        );
        self.record(self.outcome(result), timing.unwrap_or_default(), !is_redirect, bytes_out);
    }

    /// `None` for scans and scripts.
    fn kind(&self) -> Option<RequestKind> {
        match self.name {
            "get" => Some(RequestKind::Read),
            "put" | "delete" | "update" => Some(RequestKind::Write),
            _ => None,
        }
    }

    fn outcome<'a>(&self, result: &'a Result<Answer, Failure>) -> Outcome<'a> {
        result.as_ref().map(Some).map_err(|failure| match failure.kind() {
            ErrorCode::ValueTooLong if self.is_typed && self.value_bytes > 0 => {
                (ErrorCode::CollectionTooLarge, Some(failure))
            }
            code => (code, Some(failure)),
        })
    }

    fn record(&self, result: Outcome<'_>, timing: Timing, is_request: bool, bytes_out: usize) {
        let latency = self.began.elapsed();
        let total_us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        let mut tally = self.meter.tally();
        tally.counts.traffic.bytes_out += bytes_out as u64;
        tally.counts.traffic.work_us += match result {
            Ok(Some(answer)) => work::of_operation(Ok(answer), self.value_bytes, timing),
            Err((code, Some(_))) => work::of_operation(Err(code), self.value_bytes, timing),
            // A script is charged for its Lua time, reads and writes as they happen.
            Ok(None) | Err((_, None)) => 0,
        };
        if matches!(result, Ok(Some(Answer::Written(written))) if written.siblings > 1) {
            tally.counts.traffic.sibling_writes += 1;
            tally.counts.traffic.blind_sibling_writes += u64::from(self.is_blind);
        }
        // A page of a scan is not held to the latency objective.
        if self.name != "scan" {
            tally.counts.time(self.bucket, total_us);
        }
        match (self.kind(), result) {
            // Another node will answer it.
            (None, _) | (_, Ok(Some(Answer::Outranked(_)))) => {}
            // Its command counts as a whole.
            _ if tally.id.port == Port::Redis => {}
            (Some(kind), Ok(_)) => kind.count(&mut tally.service, total_us, None),
            (Some(kind), Err((code, _))) if is_request => {
                kind.count(&mut tally.service, total_us, Some(code));
            }
            (Some(_), Err(_)) => {}
        }
        if is_request {
            let error = result.err().map(|(code, failure)| {
                let key = ErrorKey::new(code, self.bucket);
                failure.map_or(key.into(), |failure| key.with_message(failure))
            });
            self.meter.count_in(&mut tally, 1, error);
        }
        drop(tally);
        if is_sampled(latency)
            && let (Some(bucket), Some(key)) = (self.bucket, &self.key)
        {
            let token = Token::of(bucket, key);
            let client = self.meter.tally().id.clone();
            self.meter.clients.add_sample(Sampled { bucket, token, key: truncated(key.as_bytes()), client });
        }
        let log = &self.meter.clients.slow_log;
        if total_us >= log.threshold_us() {
            log.add(wall().0, total_us, || self.describe(result, timing, total_us));
        }
    }

    fn describe(&self, result: Outcome<'_>, timing: Timing, total_us: u64) -> SlowRequest {
        let clients = &self.meter.clients;
        let metadata = clients.metadata.borrow().clone();
        let name_of = |node: NodeId| {
            let member = metadata.as_ref().and_then(|metadata| metadata.state.members.get(&node));
            member.map_or_else(|| node.to_string(), |member| member.name.to_string())
        };
        let key = self.key.as_ref().map(Key::as_bytes);
        let value_bytes = match result {
            Ok(Some(Answer::Got(got))) => {
                got.siblings.iter().flat_map(|sibling| &sibling.value).map(Value::len).sum()
            }
            _ => self.value_bytes,
        };
        let mut entry = SlowRequest::default();
        entry.node = clients.node.to_string();
        entry.client = self.meter.tally().id.clone();
        entry.operation = self.name.into();
        entry.bucket = clients.bucket_name(self.bucket);
        entry.key = key.map(truncated);
        entry.key_bytes = key.and_then(|key| key.len().try_into().ok()).unwrap_or(0);
        entry.value_bytes = value_bytes as u64;
        entry.disk_us = u64::from(timing.disk_us).min(total_us);
        entry.network_us = u64::from(timing.network_us).min(total_us - entry.disk_us);
        entry.queue_us = total_us - entry.disk_us - entry.network_us;
        entry.replica = if result.is_ok() { timing.replica.map(name_of) } else { None };
        entry.forwarded_to = timing.forwarded_to.map(name_of);
        entry.error = result.err().map(|(code, _)| code.to_string());
        entry
    }
}

/// A copy, because the key would keep its whole network frame alive.
fn truncated(key: &[u8]) -> Bytes {
    Bytes::copy_from_slice(key.get(..KEY_BYTES_MAX).unwrap_or(key))
}
