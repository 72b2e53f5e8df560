//! Failover for updates, which nodes do not deduplicate (rules P17, P18).
//!
//! An update goes to one node at a time, and to the next only after a failure that wrote nothing. Silence
//! leaves its outcome unknown, so a harmless probe first finds a node that is alive. Across sites that is the nearest one, which
//! forwards the update to the key's coordinator.

use std::future::pending;
use std::time::Duration;

use dynamo_types::error::Failure;
use dynamo_types::map::ClusterMap;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::Verb;
use tokio::time::{Instant, sleep_until};

use crate::client::{Client, call, can_fail_over};
use crate::error::{Attempt, AttemptError, Attempts, ClientError, is_site_unavailable};
use crate::request::call::{Call, Completed, PROBE, deadline_after, final_error};
use crate::request::route::Candidate;

/// A node that completed an update this recently is not probed.
const ALIVE_FOR: Duration = Duration::from_millis(20);

/// One update across its attempts.
struct Failover<'a> {
    client: &'a Client,
    call: Call,
    nodes: Vec<Candidate>,
    deadline: Instant,
    /// A later retry would probably time out, and turn a clean failure into an unknown outcome.
    retry_until: Instant,
    failures: Vec<Attempt>,
}

impl Client {
    pub(crate) async fn send_at_most_once(
        &self,
        map: &ClusterMap,
        token: Token,
        verb: Verb,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let settings = &self.dispatcher().settings;
        let _slot = self.slot(deadline).await?;
        let retry_until = deadline - settings.attempt_max.min((deadline - Instant::now()) / 4);
        let nodes = self.candidates(map, map.partitions.of(token));
        let mut failover =
            Failover { client: self, call: call(verb)?, nodes, deadline, retry_until, failures: Vec::new() };
        for round in 1.. {
            if let Some(completed) = failover.round().await? {
                return Ok(completed);
            }
            // As for other requests, retries under overload continue until the deadline.
            let counted = if failover.is_overloaded() { 1 } else { round };
            let next_at = deadline_after(settings.pause_before(round + 1));
            if counted >= settings.rounds_max || next_at >= retry_until || failover.is_hopeless() {
                break;
            }
            sleep_until(next_at).await;
        }
        Err(final_error(Attempts(failover.failures), false))
    }
}

impl Failover<'_> {
    /// Tries each node once. `None`: nothing was written.
    async fn round(&mut self) -> Result<Option<Completed>, ClientError> {
        let dispatcher = self.client.dispatcher();
        let mut untried = dispatcher.in_order(&self.call.verb, self.nodes.clone());
        while !untried.is_empty() && (self.failures.is_empty() || Instant::now() < self.retry_until) {
            let node = match self.first_alive(&untried).await {
                Ok(node) => node,
                Err(error) if self.failures.is_empty() => return Err(error),
                Err(error) => {
                    self.failures.extend(error.into_attempts().0);
                    self.nodes.retain(|node| untried.iter().all(|dead| dead.address != node.address));
                    break;
                }
            };
            untried.retain(|other| other.address != node.address);
            self.call.began.get_or_insert_with(Instant::now);
            match self.send(node, &untried).await {
                Ok(completed) => {
                    dispatcher.last_updates().insert(completed.from.address, Instant::now());
                    return Ok(Some(completed));
                }
                Err(error) if can_fail_over(&error) => self.failures.extend(error.into_attempts().0),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// A late update cannot move on. A probe can, and so tells later updates whether to avoid the node.
    async fn send(&self, node: Candidate, others: &[Candidate]) -> Result<Completed, ClientError> {
        let late_after = self.client.dispatcher().late_after();
        let probe = async {
            sleep_until(deadline_after(late_after)).await;
            // A probe without time to finish would count against a healthy node.
            if deadline_after(late_after.saturating_mul(3)) < self.retry_until {
                let nodes: Vec<_> = std::iter::once(&node).chain(others).cloned().collect();
                _ = Box::pin(self.first_alive(&nodes)).await;
            }
            pending().await
        };
        tokio::select! {
            biased;
            result = self.client.run(self.call.clone(), vec![node.clone()], self.deadline) => result,
            never = probe => never,
        }
    }

    async fn first_alive(&self, nodes: &[Candidate]) -> Result<Candidate, ClientError> {
        let dispatcher = self.client.dispatcher();
        let is_alive = |node: &&Candidate| {
            dispatcher.last_updates().get(&node.address).is_some_and(|at| at.elapsed() < ALIVE_FOR)
        };
        if let Some(node) = nodes.first().filter(is_alive) {
            return Ok(node.clone());
        }
        // Dead nodes must not use up the time for another round on the live ones.
        let timeout =
            if self.failures.is_empty() { Duration::MAX } else { dispatcher.timeouts(Duration::MAX).total };
        let deadline = self.retry_until.min(deadline_after(timeout));
        Ok(self.client.ask_any(nodes.to_vec(), PROBE, deadline).await?.from)
    }

    /// A site that every responding node finds unavailable is unlikely to return within a pause.
    fn is_hopeless(&self) -> bool {
        let mut failures = self.failures.iter().filter_map(|attempt| match &attempt.cause {
            AttemptError::Failure(failure) => Some(failure),
            _ => None,
        });
        self.nodes.is_empty()
            || failures.next().is_some_and(is_site_unavailable) && failures.all(is_site_unavailable)
    }

    fn is_overloaded(&self) -> bool {
        matches!(
            self.failures.last(),
            Some(Attempt { cause: AttemptError::Failure(Failure::Busy { .. }), .. })
        )
    }
}
