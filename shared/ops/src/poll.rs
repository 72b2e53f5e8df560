//! Queries all members in parallel, each with its own timeout, so that nodes known to be down cause no delay.
//!
//! Liveness comes from the nodes' failure detectors and is not cached here.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::internal::{Attempt, AttemptError};
use dynamo_client::{Attempts, ClientError};
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::{ClusterView, NodeView};
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::Transfer;
use dynamo_types::wire::repair::RepairStatus;
use dynamo_types::wire::status::{Liveness, Whoami};
use dynamo_types::wire::telemetry::{Sample, Since};
use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

use crate::status::{Answers, Observer};

/// The timeout for a node that its peers report down. Long enough to reach one that has just restarted.
const DOWN_TIMEOUT: Duration = Duration::from_millis(200);

/// The timeout for a suspect node.
const SUSPECT_TIMEOUT: Duration = Duration::from_secs(1);

/// How often to recheck the liveness of nodes that have not responded yet.
const LIVENESS_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The request timeout for a node: `within`, or less if the node is suspect or down.
pub fn probe_timeout(liveness: Option<Liveness>, within: Duration) -> Duration {
    match liveness {
        Some(Liveness::Down) => within.min(DOWN_TIMEOUT),
        Some(Liveness::Suspect) => within.min(SUSPECT_TIMEOUT),
        Some(Liveness::Up) | None => within,
    }
}

/// A node's liveness according to `view`. `None` if the node is unknown or produced the view itself.
pub fn liveness(view: &ClusterView, node: NodeId) -> Option<Liveness> {
    view.nodes.iter().find(|known| known.node == node).and_then(|known| known.liveness)
}

/// Pairs each node's address with its [timeout](probe_timeout).
pub fn each<'a>(
    nodes: impl IntoIterator<Item = &'a NodeView>,
    within: Duration,
) -> Vec<(SocketAddr, Duration)> {
    nodes.into_iter().map(|node| (node.address, probe_timeout(node.liveness, within))).collect()
}

impl Observer {
    /// An observer with the [timeout](probe_timeout) for a node of this liveness.
    #[must_use]
    pub fn for_liveness(&self, liveness: Option<Liveness>) -> Self {
        self.clone().with_timeout(probe_timeout(liveness, self.timeout()))
    }

    /// Fetches the status of each node, with per-node timeouts.
    ///
    /// Stops waiting for a node once its peers report it down, since it may have failed just before the call.
    pub async fn report_of_each(&self, targets: &[(SocketAddr, Duration)]) -> Answers<NodeReport> {
        let began = Instant::now();
        let mut tasks = JoinSet::new();
        let mut answers = BTreeMap::new();
        for (index, (address, within)) in targets.iter().copied().enumerate() {
            let observer = self.clone().with_timeout(within);
            tasks.spawn(async move { (index, observer.fetch(address, &Query::Status).await) });
        }
        let mut again = interval_at(began + LIVENESS_POLL_INTERVAL, LIVENESS_POLL_INTERVAL);
        while answers.len() < targets.len() && !tasks.is_empty() {
            tokio::select! {
                Some(answered) = tasks.join_next() => match answered {
                    Ok((index, answer)) => { answers.insert(index, answer); }
                    Err(error) => tracing::debug!(%error, "request task failed"),
                },
                _ = again.tick() => {
                    let Some(view) = self.view_from_first_responder(targets, &answers).await else { continue };
                    for (index, (address, _)) in targets.iter().enumerate() {
                        let is_timed_out = || began.elapsed() >= probe_timeout(liveness_at(&view, *address), Duration::MAX);
                        if !answers.contains_key(&index) && is_timed_out() {
                            answers.insert(index, Err(timeout_error(*address, began.elapsed())));
                        }
                    }
                }
                else => break,
            }
        }
        targets
            .iter()
            .enumerate()
            .map(|(index, (address, _))| {
                let answer = answers.remove(&index);
                (*address, answer.unwrap_or_else(|| Err(timeout_error(*address, began.elapsed()))))
            })
            .collect()
    }

    /// Fetches the current cluster view from the first node that has responded.
    async fn view_from_first_responder(
        &self,
        targets: &[(SocketAddr, Duration)],
        answers: &BTreeMap<usize, Result<NodeReport, ClientError>>,
    ) -> Option<ClusterView> {
        let mut responders =
            targets.iter().enumerate().filter(|(index, _)| answers.get(index).is_some_and(Result::is_ok));
        let (_, (address, _)) = responders.next()?;
        self.clone().with_timeout(LIVENESS_POLL_INTERVAL).fetch(*address, &Query::Cluster).await.ok()
    }
}

fn liveness_at(view: &ClusterView, address: SocketAddr) -> Option<Liveness> {
    view.nodes.iter().find(|node| node.address == address).and_then(|node| node.liveness)
}

fn timeout_error(address: SocketAddr, since: Duration) -> ClientError {
    let attempt = Attempt { node: address.to_string(), cause: AttemptError::Silent(since) };
    ClientError::NoNodeReachable { attempts: Attempts::new(vec![attempt]) }
}

/// One node's telemetry history, or the error from fetching it.
pub type Remembered = Result<Vec<Sample>, ClientError>;

impl Observer {
    /// Fetches the repair status of each node, with per-node timeouts.
    pub async fn repair_of_each(&self, targets: &[(SocketAddr, Duration)]) -> Answers<RepairStatus> {
        self.fetch_each(targets, &Query::Repair).await
    }

    /// Fetches the identity of each node, with per-node timeouts.
    pub async fn whoami_of_each(&self, targets: &[(SocketAddr, Duration)]) -> Answers<Whoami> {
        self.fetch_each(targets, &Query::Whoami).await
    }

    /// Fetches the incoming and outgoing transfers of each node, with per-node timeouts.
    pub async fn transfers_of_each(&self, targets: &[(SocketAddr, Duration)]) -> Answers<Vec<Transfer>> {
        self.fetch_each(targets, &Query::Transfers).await
    }

    /// Fetches each node's telemetry history from `since` on. A node's timeout applies to each page.
    pub async fn memory_of_each(&self, targets: &[(SocketAddr, Duration)], since: Since) -> Vec<Remembered> {
        let ask = |&(address, within)| async move {
            self.clone().with_timeout(within).history(address, since).await
        };
        join_all(targets.iter().map(ask)).await
    }

    /// Fetches one node's telemetry history. The page count is capped, in case the node always reports more.
    async fn history(&self, address: SocketAddr, mut since: Since) -> Remembered {
        const PAGES_MAX: usize = 64;
        let mut samples = Vec::new();
        for _ in 0..PAGES_MAX {
            let page = self.telemetry(address, since).await?;
            let unexpected_response = |reason: String| ClientError::UnexpectedResponse { address, reason };
            samples.extend(page.unpack().map_err(|error| unexpected_response(error.to_string()))?);
            if !page.has_more {
                break;
            }
            since = page.next();
        }
        Ok(samples)
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::Protocol;
    use dynamo_types::wire::cluster::{Program, Status, TransferLimits};
    use dynamo_types::wire::control::Report;

    use super::*;
    use crate::fixture::{CLUSTER, Fixture};

    /// A view whose only node is down.
    fn view_without(address: SocketAddr) -> ClusterView {
        let node = NodeView {
            node: NodeId(3),
            name: "n3".parse().unwrap(),
            address,
            zone: "z".parse().unwrap(),
            weight: 1,
            status: Status::Active,
            liveness: Some(Liveness::Down),
            since_ms: 0,
            replicas: 0,
            first_replicas: 0,
            ideal_millireplicas: 0,
            state_version: None,
            boot: None,
            is_draining: false,
            stored_bytes: None,
            disk_free_bytes: None,
            program: Some(Program::this()),
        };
        ClusterView {
            cluster: CLUSTER,
            name: "test".parse().unwrap(),
            lineage: "00".into(),
            version: 1,
            ring_version: 1,
            quorum: dynamo_types::quorum::Quorum::DEFAULT,
            partitions: 8,
            nodes: vec![node],
            staged: Vec::new(),
            operations: Vec::new(),
            limits: TransferLimits { bytes_per_second: 0, partitions_at_once: 1, is_paused: false },
            revoked: Vec::new(),
            protocol: Protocol::NEWEST,
            stalled_on: Vec::new(),
            accepted_risks: Vec::new(),
            recovery: None,
            history: Vec::new(),
        }
    }

    #[tokio::test]
    async fn stops_waiting_once_peers_report_a_node_down() {
        let fixture = Fixture::of(3);
        let observer = fixture.observer().await;
        let at: Vec<SocketAddr> = observer.addresses().to_vec();
        let addresses = at.clone();
        fixture.on_query(move |number, query| match (number, query) {
            (2, _) => None,
            (_, Query::Status) => Some(Ok(Report::Status(Box::default()))),
            _ => Some(Ok(Report::Cluster(Box::new(view_without(addresses[2]))))),
        });
        // The test hangs unless this timeout is cut short.
        let targets: Vec<_> = at.iter().map(|address| (*address, Duration::from_hours(1))).collect();
        let answers = observer.report_of_each(&targets).await;
        assert_eq!(answers.iter().map(|(address, _)| *address).collect::<Vec<_>>(), at);
        assert_eq!(answers.iter().map(|(_, answer)| answer.is_ok()).collect::<Vec<_>>(), [true, true, false]);
    }

    #[test]
    fn down_nodes_get_a_shorter_timeout() {
        let long = Duration::from_secs(10);
        assert_eq!(probe_timeout(Some(Liveness::Up), long), long);
        assert_eq!(probe_timeout(None, long), long);
        assert!(probe_timeout(Some(Liveness::Down), long) < probe_timeout(Some(Liveness::Suspect), long));
        let short = Duration::from_millis(1);
        assert_eq!(probe_timeout(Some(Liveness::Down), short), short, "never longer than was wanted");
    }
}
