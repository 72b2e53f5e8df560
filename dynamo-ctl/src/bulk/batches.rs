//! Collects lines into batches, and runs those concurrently.

use std::mem::take;
use std::time::Instant;

use dynamo_client::Client;
use tokio::task::JoinSet;

use crate::bulk::apply::{ImportLine, ImportOptions, LineResult, apply};
use crate::bulk::window::Window;
use crate::prelude::*;

/// A batch is flushed once it reaches this size.
const BATCH_BYTES: u64 = 1 << 20;

/// No line is added while this many bytes are in flight.
const IN_FLIGHT_BYTES_MAX: u64 = 64 << 20;

/// How long a batch waits for more lines.
const LINGER: Duration = Duration::from_millis(10);

/// The lines in flight. They must have distinct keys and ascending numbers.
pub(crate) struct Batches {
    client: Client,
    options: ImportOptions,
    concurrency: u16,
    open: Vec<ImportLine>,
    open_bytes: u64,
    due: Option<Instant>,
    running: JoinSet<Vec<(LineResult, (Name, Key))>>,
    lines: usize,
    bytes: u64,
}

impl Batches {
    pub(crate) fn new(client: Client, options: ImportOptions, concurrency: u16) -> Self {
        Self {
            client,
            options,
            concurrency,
            open: Vec::new(),
            open_bytes: 0,
            due: None,
            running: JoinSet::new(),
            lines: 0,
            bytes: 0,
        }
    }

    /// Sets the R of the batches that start from now on.
    pub(crate) fn read_with(&mut self, r: Option<u8>) {
        self.options.get.r = r;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines == 0
    }

    pub(crate) fn is_full(&self) -> bool {
        self.lines >= self.concurrency.into() || self.bytes >= IN_FLIGHT_BYTES_MAX
    }

    /// When to flush unless another line comes.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    pub(crate) fn push(&mut self, work: ImportLine) {
        self.lines += 1;
        self.bytes += work.bytes;
        self.open_bytes += work.bytes;
        self.open.push(work);
        let now = Instant::now();
        if now >= *self.due.get_or_insert(now + LINGER)
            || self.open.len() >= Window::new(Some(self.concurrency), None, Duration::ZERO).keys.into()
            || self.open_bytes >= BATCH_BYTES
        {
            self.flush();
        }
    }

    /// Starts the batch that is being collected.
    pub(crate) fn flush(&mut self) {
        if self.due.take().is_some() {
            self.open_bytes = 0;
            let keys: Vec<_> = self.open.iter().map(|work| (work.bucket.clone(), work.key.clone())).collect();
            let results = apply(self.client.clone(), take(&mut self.open), self.options.clone());
            self.running.spawn(async move { results.await.into_iter().zip(keys).collect() });
        }
    }

    /// The results of the next batch to end, with their keys; `None` if none is running. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<Result<Vec<(LineResult, (Name, Key))>, Problem>> {
        let ended = self.running.join_next().await?;
        for (result, _) in ended.iter().flatten() {
            self.lines -= 1;
            self.bytes -= result.bytes;
        }
        Some(ended.map_err(|error| {
            Problem::new(Exit::Other, "internal", "a batch of lines failed unexpectedly")
                .because(error.to_string())
        }))
    }
}
