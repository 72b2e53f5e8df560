//! Fetches one page of a scan, with retries.

use std::time::Duration;

use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{Scan, ScanPage};
use tokio::time::{Instant, sleep};

use crate::client::{Client, unexpected_response};
use crate::error::{AttemptError, ClientError};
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
        self.retry_page(timeout, |deadline| self.try_page(scan, deadline, timeout)).await
    }

    /// Retries start within the first half of the timeout, so that the last one has time for a real answer.
    pub(super) async fn retry_page<T, F: Future<Output = Result<T, ClientError>>>(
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
                || dispatcher.scans.outage.holds()
                || Instant::now() + pause >= retries_end
            {
                dispatcher.scans.outage.note();
                return Err(error);
            }
            sleep(pause).await;
        }
    }

    async fn try_page(
        &self,
        scan: &Scan,
        deadline: Instant,
        timeout: Option<Duration>,
    ) -> Result<ScanPage, ClientError> {
        let legacy = &self.dispatcher().scans.legacy;
        if legacy.holds() {
            return self.legacy_page(scan, deadline).await;
        }
        match self.ask_any(self.coordinators(scan.first)?, Verb::Scan(scan.clone()), deadline).await {
            // A page that makes no progress would be requested for ever.
            Ok(Completed { answer: Answer::Scanned(page), .. })
                if page.next.is_none_or(|next| next > scan.first) =>
            {
                Ok(page)
            }
            Ok(other) => Err(unexpected_response(&other)),
            Err(error) if hit_old_node(&error) => {
                // A silent node may have used up the first deadline.
                self.legacy_page(scan, self.deadline(timeout)).await.inspect(|_| legacy.note())
            }
            Err(error) => Err(error),
        }
    }

    /// The candidate coordinators for a page that starts at `first`.
    pub(super) fn coordinators(&self, first: Token) -> Result<Vec<Candidate>, ClientError> {
        let map = self.local_map();
        let partition = map.partitions.of(first);
        let mut nodes = self.skip_timed_out(self.candidates(&map, partition), partition)?;
        // Any node can coordinate, so an expected failure need not wait for those that were unreachable.
        let is_healthy = |node: &Candidate| !self.dispatcher().detector.suspects(node.address);
        if self.dispatcher().scans.outage.holds() && nodes.iter().any(is_healthy) {
            nodes.retain(is_healthy);
        }
        Ok(nodes)
    }

    /// During an outage, removes the nodes on which a scan has just timed out.
    pub(crate) fn skip_timed_out(
        &self,
        mut nodes: Vec<Candidate>,
        partition: PartitionId,
    ) -> Result<Vec<Candidate>, ClientError> {
        let dispatcher = self.dispatcher();
        let now = Instant::now();
        if dispatcher.scans.outage.holds() {
            nodes.retain(|node| !dispatcher.detector.has_scan_timeout(node.address, now));
        }
        if nodes.is_empty() {
            Err(failed(Failure::PartitionUnreachable { partition: partition.0 }))
        } else {
            Ok(nodes)
        }
    }
}

/// Whether a later retry may succeed.
pub(crate) fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Failed { failure, .. } => {
            failure.is_worth_retrying() || matches!(failure, Failure::DeadlinePassed { .. })
        }
        ClientError::NoAnswer { .. } | ClientError::NoNodeReachable { .. } => true,
        _ => false,
    }
}

/// Whether a node was too old for the request, which is the only reason for refusing a scan.
pub(super) fn hit_old_node(error: &ClientError) -> bool {
    let ClientError::Failed { attempts, .. } = error else { return false };
    attempts.0.iter().any(|attempt| matches!(&attempt.cause, AttemptError::Failure(failure) if failure.kind() == ErrorCode::Refused))
}
