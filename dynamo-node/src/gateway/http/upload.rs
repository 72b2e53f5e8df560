//! The body of a request, read within the memory budget as one value or as lines.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::key::Value;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::{Body, Incoming};
use tokio::time::{Instant, timeout};

use super::render::Problem;
use crate::gateway::arrival::{Input, Receipt};
use crate::gateway::memory::{CHECK_INTERVAL, Charge, Exhausted, Pool};

/// How long a value, or one line of a stream, may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Dropping it drains the rest of the body, because many clients read no response until they have sent
/// everything.
pub(super) struct Upload {
    body: Option<Incoming>,
    /// Received, and not consumed yet.
    rest: Bytes,
    /// That of `rest`. The connection may have read further since.
    receipt: Receipt,
    input: Arc<Input>,
    lines: usize,
    pool: Arc<Pool>,
}

pub(super) struct Line {
    pub(super) number: usize,
    pub(super) text: Vec<u8>,
    pub(super) charge: Charge,
    pub(super) receipt: Receipt,
}

impl Upload {
    pub(super) fn new(body: Incoming, input: &Arc<Input>, pool: &Arc<Pool>) -> Self {
        Self {
            body: Some(body),
            rest: Bytes::new(),
            receipt: input.receipt(),
            input: Arc::clone(input),
            lines: 0,
            pool: Arc::clone(pool),
        }
    }

    /// Whether the client may have more to send.
    pub(super) fn is_unfinished(&self) -> bool {
        self.body.as_ref().is_some_and(|body| !body.is_end_stream())
    }

    pub(super) async fn value(mut self, max: u64) -> Result<(Value, Charge), Problem> {
        let announced = self.body.as_ref().map_or(0, |body| body.size_hint().lower());
        if announced > max {
            return Err(Failure::ValueTooLong { bytes: announced, max }.into());
        }
        // Reserve everything up front, so that uploads do not each hold a part while waiting for the rest.
        let charge = self.pool.charge();
        charge.reserve(usize::try_from(announced).unwrap_or(usize::MAX)).await?;
        let mut value = Vec::with_capacity(charge.bytes());
        let mut started = Instant::now();
        while self.fill(&charge, started).await? {
            if (value.len() + self.rest.len()) as u64 > max {
                let detail = format!("the value exceeds the limit of {max} bytes");
                return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::ValueTooLong, detail));
            }
            started += self.consume(self.rest.len(), &mut value, &charge).await?;
        }
        value.shrink_to_fit();
        Ok((value.into(), charge))
    }

    /// Reads the next line, or returns `None` at the end of the body.
    pub(super) async fn line(&mut self, max: usize) -> Result<Option<Line>, Problem> {
        let mut text = Vec::new();
        let charge = self.pool.charge();
        let mut started = Instant::now();
        self.lines += 1;
        while !text.ends_with(b"\n") && self.fill(&charge, started).await? {
            let bytes =
                self.rest.iter().position(|byte| *byte == b'\n').map_or(self.rest.len(), |end| end + 1);
            if text.len() + bytes > max {
                return Err(Problem::malformed(format!(
                    "line {} is too long for this bucket's value size limit; it and the lines after it \
                     were not processed",
                    self.lines
                )));
            }
            started += self.consume(bytes, &mut text, &charge).await?;
        }
        Ok((!text.is_empty()).then_some(Line { number: self.lines, text, charge, receipt: self.receipt }))
    }

    /// Returns the time spent waiting for memory, which does not count against the client's timeout.
    async fn consume(
        &mut self,
        bytes: usize,
        into: &mut Vec<u8>,
        charge: &Charge,
    ) -> Result<Duration, Exhausted> {
        let before = Instant::now();
        if into.len() + bytes > charge.bytes() {
            charge.reserve(into.len() + bytes - charge.bytes()).await?;
        }
        into.extend_from_slice(&self.rest.split_to(bytes));
        Ok(before.elapsed())
    }

    /// Waits until `rest` has bytes. Returns false at the end.
    async fn fill(&mut self, held: &Charge, started: Instant) -> Result<bool, Problem> {
        while self.rest.is_empty() {
            let Some(body) = &mut self.body else { return Ok(false) };
            if self.pool.evicts(held.bytes(), started) {
                return Err(Exhausted::Busy.into());
            }
            if started.elapsed() > BODY_TIMEOUT {
                let detail = format!("the body did not arrive within {} seconds", BODY_TIMEOUT.as_secs());
                return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, ErrorCode::Malformed, detail));
            }
            match timeout(CHECK_INTERVAL, body.frame()).await {
                Ok(Some(Ok(frame))) => {
                    self.rest = frame.into_data().unwrap_or_default();
                    self.receipt = self.input.receipt();
                }
                Ok(Some(Err(error))) => {
                    return Err(Problem::malformed(format!("cannot read the request body: {error}")));
                }
                Ok(None) => self.body = None,
                Err(_) => {}
            }
        }
        Ok(true)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(mut body) = self.body.take().filter(|body| !body.is_end_stream())
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move {
                timeout(BODY_TIMEOUT, async { while let Some(Ok(_)) = body.frame().await {} }).await
            });
        }
    }
}
