//! Fetches one page of a scan, with retries.

use std::time::Duration;

use dynamo_types::error::Failure;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{Scan, ScanPage};
use tokio::time::{Instant, sleep};

use crate::client::{Client, unexpected_response};
use crate::error::ClientError;
use crate::request::call::{Completed, failed};
use crate::request::route::Candidate;

/// The longest pause between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(1);

impl Client {
    pub(super) async fn scan_page(
        &self,
        scan: &Scan,
        timeout: Option<Duration>,
    ) -> Result<ScanPage, ClientError> {
        self.retry_page(timeout, |deadline| self.try_page(scan, deadline)).await
    }

    /// Retries start within the first half of the timeout, so that the last one has time for a real answer.
    pub(crate) async fn retry_page<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        timeout: Option<Duration>,
        request: impl Fn(Instant) -> F,
    ) -> Result<T, ClientError> {
        let dispatcher = self.dispatcher();
        let deadline = self.deadline(timeout);
        let retries_end = deadline - (deadline - Instant::now()) / 2;
        let mut attempt = 1;
        loop {
            let error = match request(deadline).await {
                Err(error) if is_transient(&error) => error,
                ended => return ended,
            };
            attempt += 1;
            let pause = dispatcher.settings.pause_before(attempt).min(PAUSE_MAX);
            if dispatcher.settings.rounds_max <= 1
                || dispatcher.detector.has_scan_outage(Instant::now())
                || Instant::now() + pause >= retries_end
            {
                dispatcher.detector.scan_failed(Instant::now());
                return Err(error);
            }
            sleep(pause).await;
        }
    }

    async fn try_page(&self, scan: &Scan, deadline: Instant) -> Result<ScanPage, ClientError> {
        match self.ask_any(self.coordinators(scan.first)?, Verb::Scan(scan.clone()), deadline).await? {
            // A page that makes no progress would be requested for ever.
            Completed { answer: Answer::Scanned(page), .. }
                if page.next.is_none_or(|next| next > scan.first) =>
            {
                Ok(page)
            }
            other => Err(unexpected_response(&other)),
        }
    }

    /// The candidate coordinators for a page that starts at `first`.
    pub(crate) fn coordinators(&self, first: Token) -> Result<Vec<Candidate>, ClientError> {
        let map = self.local_map();
        let partition = map.partitions.of(first);
        let mut nodes = self.candidates(&map, partition);
        let detector = &self.dispatcher().detector;
        let now = Instant::now();
        if detector.has_scan_outage(now) {
            nodes.retain(|node| !detector.has_scan_timeout(node.address, now));
            // Any node can coordinate, so an expected failure need not wait for those that were unreachable.
            let is_healthy = |node: &Candidate| !detector.suspects(node.address);
            if nodes.iter().any(is_healthy) {
                nodes.retain(is_healthy);
            }
        }
        if nodes.is_empty() {
            return Err(failed(Failure::PartitionUnreachable { partition: partition.0 }));
        }
        Ok(nodes)
    }
}

/// Whether a later retry may succeed.
fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Failed { failure, .. } => {
            failure.is_worth_retrying() || matches!(failure, Failure::DeadlinePassed { .. })
        }
        ClientError::NoAnswer { .. } | ClientError::NoNodeReachable { .. } => true,
        _ => false,
    }
}
