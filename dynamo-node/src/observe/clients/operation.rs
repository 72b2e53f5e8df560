//! Times one read, write or script, from its arrival at this node to its result.

use std::sync::Arc;
use std::time::Instant;

use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::observed::clients::Port;
use dynamo_types::wire::observed::slowlog::Timing;
use dynamo_types::wire::rpc::{Answer, Verb};

use super::key_sample::{Sampled, is_sampled, truncated};
use super::{Command, ErrorKey, Meter, RequestKind, Steps, work};
use crate::clocks::wall;

/// The response, or an error code and the failure. A script has neither a response nor a failure.
type Outcome<'a> = Result<Option<&'a Answer>, (ErrorCode, Option<&'a Failure>)>;

/// What an operation is to its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// A whole request.
    Request,
    /// One that the client library sends again, to this node or another.
    Redirected,
    /// A part of a gateway's command.
    Step,
}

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
        self.record(error.map_or(Ok(None), |code| Err((code, None))), Timing::default(), Role::Step, 0);
    }

    /// Ends an operation that is part of a gateway request, which is counted separately.
    pub(crate) fn end(self, result: &Result<Answer, Failure>, timing: Timing) {
        let outcome = self.outcome(result);
        self.record(outcome, timing, Role::Step, 0);
    }

    /// Ends an operation that is a whole request.
    pub(crate) fn end_request(
        self,
        result: &Result<Answer, Failure>,
        timing: Option<Timing>,
        bytes_out: usize,
    ) {
        let is_redirect = matches!(
            result,
            Ok(Answer::Outranked(_))
                | Err(Failure::Stopping { .. } | Failure::Left { .. } | Failure::Waiting { .. })
        );
        let role = if is_redirect { Role::Redirected } else { Role::Request };
        let outcome = self.outcome(result);
        self.record(outcome, timing.unwrap_or_default(), role, bytes_out);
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

    fn record(self, result: Outcome<'_>, timing: Timing, role: Role, bytes_out: usize) {
        let ended = Instant::now();
        let took = ended.duration_since(self.began);
        let total_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let error = result.err().map(|(code, _)| code);
        let work_us = match result {
            Ok(Some(answer)) => work::of_operation(Ok(answer), self.value_bytes, timing),
            Err((code, Some(_))) => work::of_operation(Err(code), self.value_bytes, timing),
            // A script is charged for its Lua time, reads and writes as they happen.
            Ok(None) | Err((_, None)) => 0,
        };
        let port = self.count_traffic(result, role, total_us, (work_us, bytes_out));
        let value_bytes = match result {
            Ok(Some(Answer::Got(got))) => {
                got.siblings.iter().flat_map(|sibling| &sibling.value).map(Value::len).sum()
            }
            _ => self.value_bytes,
        };
        let kind = self.kind();
        let Self { meter, began, name, bucket, key, .. } = self;
        if is_sampled(took)
            && let (Some(bucket), Some(key)) = (bucket, &key)
        {
            let token = Token::of(bucket, key);
            let client = meter.tally().id.clone();
            meter.clients.add_sample(Sampled { bucket, token, key: truncated(key.as_bytes()), client });
        }
        let span = Some((began, ended));
        let steps = Steps { name, bucket, key, value_bytes: value_bytes as u64, work_us, timing, span };
        let log = &meter.clients.slow_log;
        if total_us >= log.threshold_us() {
            log.add(wall().0, total_us, || {
                meter.describe(&Command { name, kind, took, error, steps: &steps })
            });
        }
        let whole = match role {
            Role::Request => Some(steps),
            Role::Redirected => None,
            // A line of a bulk request runs outside its command. So does the commit that several scripts share.
            Role::Step => {
                let outside = steps.join_command();
                if port != Port::Redis && error.is_none() { outside } else { None }
            }
        };
        if let Some(steps) = &whole {
            meter.count_command(&Command { name, kind, took, error, steps });
        }
    }

    /// Adds the operation to its client's traffic, and returns the client's port.
    fn count_traffic(
        &self,
        result: Outcome<'_>,
        role: Role,
        total_us: u64,
        (work_us, bytes_out): (u64, usize),
    ) -> Port {
        let mut tally = self.meter.tally();
        tally.counts.traffic.bytes_out += bytes_out as u64;
        tally.counts.traffic.work_us += work_us;
        if matches!(result, Ok(Some(Answer::Written(written))) if written.siblings > 1) {
            tally.counts.traffic.sibling_writes += 1;
            tally.counts.traffic.blind_sibling_writes += u64::from(self.is_blind);
        }
        // A page of a scan is not held to the latency objective.
        if self.name != "scan" {
            tally.counts.time(self.bucket, total_us);
        }
        if role == Role::Request {
            let error = result.err().map(|(code, failure)| {
                let key = ErrorKey::new(code, self.bucket);
                failure.map_or(key.into(), |failure| key.with_message(failure))
            });
            self.meter.count_in(&mut tally, 1, error);
        }
        tally.id.port
    }
}
