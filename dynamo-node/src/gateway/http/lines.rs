//! A streamed response of JSON lines, produced within the memory budget. The last line says whether the
//! stream is complete.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper::header::CONTENT_TYPE;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::{Instant, Interval, interval};

use super::render::{HttpResponse, Problem, charged, merged, with_header};
use crate::gateway::arrival::Receipt;
use crate::gateway::memory::{Buffer, CHECK_INTERVAL, Charge, Claim, Exhausted, Pipeline, Pool, Priority};

/// A client that has more to send and reads nothing for this long is assumed to be blocked on sending.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

struct Line {
    text: String,
    has_failed: bool,
}

pub(super) struct Lines {
    pool: Arc<Pool>,
    running: Pipeline<Line>,
    unread: Buffer,
    /// `None`: the client was evicted. An empty chunk ends the body; without one it is aborted.
    client: Option<mpsc::Sender<Bytes>>,
    checks: Interval,
    /// When the client last read a chunk.
    active: Instant,
    /// When `unread` last became non-empty.
    unread_since: Instant,
    count: usize,
    failed: usize,
}

impl Lines {
    pub(super) fn open(pool: &Arc<Pool>) -> (Self, HttpResponse) {
        let (client, mut chunks) = mpsc::channel::<Bytes>(1);
        let frames = stream::poll_fn(move |cx| {
            chunks.poll_recv(cx).map(|next| match next {
                Some(chunk) => (!chunk.is_empty()).then(|| Ok(Frame::data(chunk))),
                None => Some(Err(Exhausted::Busy)),
            })
        });
        let lines = Self {
            pool: Arc::clone(pool),
            running: Pipeline::new(|line: &Line| line.text.len()),
            unread: Buffer::new(pool),
            client: Some(client),
            checks: interval(CHECK_INTERVAL),
            active: Instant::now(),
            unread_since: Instant::now(),
            count: 0,
            failed: 0,
        };
        let response = HttpResponse::new(StreamBody::new(frames).boxed_unsync());
        (lines, with_header(response, CONTENT_TYPE, "application/x-ndjson"))
    }

    /// Starts the work for one more line, as soon as the pipeline allows. `is_sending`: the client has not sent its whole request.
    pub(super) async fn add(
        &mut self,
        claim: Claim,
        charge: Charge,
        receipt: Receipt,
        is_sending: bool,
        work: impl Future<Output = Value> + Send + 'static,
    ) -> Result<(), Problem> {
        loop {
            // A client that sends everything before reading needs the buffer to make progress.
            let stalled =
                if is_sending && !self.unread.is_empty() { self.active.elapsed() } else { Duration::ZERO };
            let priority = (stalled >= CHECK_INTERVAL).then_some(Priority::Normal);
            if self.running.admit(&claim, &charge, self.unread.len(), priority) {
                break;
            }
            if stalled > STALL_TIMEOUT && self.running.is_empty() {
                return Err(Problem::malformed(
                    "too much of the response is unread, so the remaining lines were not processed; \
                     read while sending, or send fewer lines",
                ));
            }
            self.step().await?;
        }
        let line =
            work.map(|value| Line { text: format!("{value}\n"), has_failed: value.get("error").is_some() });
        self.running.start(claim, charge, receipt, line);
        Ok(())
    }

    /// Awaits `other` while driving the pending lines.
    pub(super) async fn drive_while<T>(&mut self, other: impl Future<Output = T>) -> Result<T, Problem> {
        let mut other = pin!(other);
        loop {
            tokio::select! {
                biased;
                done = &mut other => return Ok(done),
                step = self.step() => step?,
            }
        }
    }

    pub(super) fn has_client(&self) -> bool {
        self.client.as_ref().is_some_and(|client| !client.is_closed())
    }

    /// Sends the remaining lines, and then the last one.
    pub(super) async fn end(mut self, result: Result<Value, Problem>) {
        while !self.running.is_empty() && self.step().await.is_ok() {}
        let more = result.unwrap_or_else(|problem| json!({ "end": false, "error": problem.to_json() }));
        let last = merged(json!({ "end": true, "count": self.count, "failed": self.failed }), more);
        self.append(&format!("{last}\n"));
        while !self.unread.is_empty() && self.step().await.is_ok() {}
        if let Some(client) = self.client {
            // The client may have disconnected.
            let _ = client.send(Bytes::new()).await;
        }
    }

    /// Finishes a line, sends a chunk, or checks the budget. Cancel-safe.
    async fn step(&mut self) -> Result<(), Problem> {
        let gone = || Problem::malformed("the client disconnected");
        let client = self.client.clone().filter(|client| !client.is_closed()).ok_or_else(gone)?;
        tokio::select! {
            biased;
            Some(line) = self.running.next() => {
                self.count += 1;
                self.failed += usize::from(line.has_failed);
                self.append(&line.text);
            }
            slot = client.reserve(), if !self.unread.is_empty() => {
                slot.map_err(|_| gone())?.send(charged(&self.pool, self.unread.pop()));
                self.active = Instant::now();
            }
            _ = self.checks.tick() => {
                if self.pool.evicts(self.unread.len(), self.unread_since) {
                    self.client = None;
                    return Err(gone());
                }
            }
        }
        Ok(())
    }

    fn append(&mut self, text: &str) {
        if self.unread.is_empty() {
            self.unread_since = Instant::now();
            self.active = self.unread_since;
        }
        self.unread.extend(text.as_bytes());
    }
}
