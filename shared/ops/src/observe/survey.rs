//! Queries every member once.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::ClientError;
use dynamo_client::internal::now_ms;
use dynamo_types::error::Failure;
use dynamo_types::wire::cluster::{NodeView, Status};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::vitals::CertificateSummary;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Resolution, Start};
use futures_util::future::join_all;

use super::collector::{CLUSTER_DETAILS, MEMBER_DETAILS, SERVICE};
use super::schedule::telemetry;
use super::{Collector, NOTICED_MS};
use crate::findings::snapshot::PRESENT_SECONDS;
use crate::poll;
use crate::status::{Answers, Observer};

/// A node that has not joined may be gone for good, and no member probes it.
pub const WAITING_NODE_TIMEOUT: Duration = Duration::from_millis(500);

/// A request and its timed response.
struct Exchange {
    address: SocketAddr,
    query: Query,
    sent_ms: u64,
    result: Result<Report, ClientError>,
    at_ms: u64,
}

impl Collector {
    /// Collects everything that the rules need from `members`, except the cluster view, and returns their
    /// statuses. The metadata comes from the first address in `order` that responds. `within` is the timeout for
    /// a member that is up.
    pub async fn survey(
        &mut self,
        observer: &Observer,
        order: &[SocketAddr],
        members: &[NodeView],
        within: Duration,
    ) -> Result<Answers<NodeReport>, ClientError> {
        let began_ms = now_ms();
        let targets = poll::each(members, within);
        let (map, ring, mut statuses) = tokio::join!(
            observer.map_of_any(order),
            observer.ring_of_any(order),
            observer.report_of_each(&targets)
        );
        self.map = Some(Box::new(map?));
        self.ring = ring.ok().map(Box::new);
        let left = Duration::from_millis((began_ms + NOTICED_MS).saturating_sub(now_ms()));
        retry(observer, members, left.min(within), &mut statuses).await;

        // The statuses are fetched again, so that they are newer than the other nodes' timeouts.
        let mut state = Vec::new();
        let mut details = Vec::new();
        for (address, status) in statuses.iter().filter(|(_, status)| !is_unresponsive(status)) {
            let seconds = telemetry(Resolution::Second, Start::Newest(PRESENT_SECONDS));
            state.extend([Query::Status, Query::Repair, SERVICE, seconds].map(|query| (*address, query)));
            if status.is_ok() {
                details.extend(MEMBER_DETAILS.iter().map(|query| (*address, query.clone())));
            } else {
                state.push((*address, Query::Whoami));
                if let Some(identity) = observer.identity(*address).await {
                    self.record_certificate(*address, identity.summary());
                }
            }
        }
        let nodes = self.cluster.iter().flat_map(|view| &view.nodes);
        let unjoined =
            nodes.filter(|node| node.status == Status::Waiting).map(|node| (node.address, SERVICE));
        let impatient = observer.clone().with_timeout(WAITING_NODE_TIMEOUT.min(within));
        let (mut state, mut details, unjoined) = tokio::join!(
            send_all(observer, state),
            fetch_details(observer, details),
            send_all(&impatient, unjoined.collect())
        );
        details.extend(unjoined);
        // A node has stopped meanwhile, and only now can the others tell how.
        let of_status = || state.iter().filter(|exchange| exchange.query == Query::Status);
        if of_status().any(|exchange| exchange.result.as_ref().is_err_and(|error| error.failure().is_none()))
        {
            let others = of_status().filter(|exchange| exchange.result.is_ok());
            let again = others.map(|exchange| (exchange.address, Query::Status)).collect();
            state.extend(send_all(observer, again).await);
        }
        let mut waiting = Vec::new();
        for Exchange { address, query, sent_ms, result, at_ms } in state.into_iter().chain(details) {
            result.iter().for_each(|report| self.record_timed(sent_ms, at_ms, address, report));
            let Some((_, status)) = statuses.iter_mut().find(|(of, _)| *of == address) else { continue };
            match result {
                Ok(Report::Status(new)) => *status = Ok(*new),
                Ok(Report::Whoami(whoami)) if whoami.state_version.is_none() => waiting.push(address),
                Err(error) if query == Query::Status => *status = Err(error),
                _ => {}
            }
        }
        for (address, status) in statuses.iter().filter(|(address, _)| !waiting.contains(address)) {
            let Err(error) = status else { continue };
            let why = error.cause().unwrap_or_else(|| error.to_string());
            [began_ms, now_ms()].into_iter().for_each(|at_ms| self.record_failure(at_ms, *address, &why));
            if error.is_their_certificate_out_of_date() {
                self.record_certificate(*address, CertificateSummary::default());
            }
        }
        Ok(statuses)
    }
}

/// Sends requests in parallel, and returns them in the order of their responses.
async fn send_all(observer: &Observer, requests: Vec<(SocketAddr, Query)>) -> Vec<Exchange> {
    let send = |(address, query)| async move {
        let sent_ms = now_ms();
        let result = observer.query(address, &query).await;
        Exchange { address, query, sent_ms, result, at_ms: now_ms() }
    };
    let mut exchanges = join_all(requests.into_iter().map(send)).await;
    exchanges.sort_by_key(|exchange| exchange.at_ms);
    exchanges
}

/// Sends `requests`, then asks the fastest node for the cluster-wide details.
async fn fetch_details(observer: &Observer, requests: Vec<(SocketAddr, Query)>) -> Vec<Exchange> {
    let mut exchanges = send_all(observer, requests).await;
    if let Some(fastest) = exchanges.iter().find(|exchange| exchange.result.is_ok()) {
        let requests = CLUSTER_DETAILS.iter().map(|query| (fastest.address, query.clone())).collect();
        exchanges.extend(send_all(observer, requests).await);
    }
    exchanges
}

/// Retries unresponsive nodes that their peers consider up, since a distant node that has just restarted may
/// need more time. If one still fails, this waits out `within`, so that its peers can detect the failure.
async fn retry(
    observer: &Observer,
    members: &[NodeView],
    within: Duration,
    statuses: &mut Answers<NodeReport>,
) {
    let failed = members.iter().zip(&*statuses).filter(|(_, (_, status))| is_unresponsive(status));
    let addresses: Vec<_> =
        failed.filter(|(node, _)| is_seen_up(node, statuses)).map(|(node, _)| node.address).collect();
    let until = tokio::time::Instant::now() + within;
    for (address, answer) in observer.clone().with_timeout(within).fetch_all(&addresses, &Query::Status).await
    {
        match statuses.iter_mut().find(|(of, _)| *of == address) {
            Some((_, status)) if answer.is_ok() => *status = answer,
            _ => tokio::time::sleep_until(until).await,
        }
    }
}

fn is_unresponsive(status: &Result<NodeReport, ClientError>) -> bool {
    status.as_ref().is_err_and(|error| !matches!(error.failure(), Some(Failure::Waiting { .. })))
}

fn is_seen_up(node: &NodeView, statuses: &Answers<NodeReport>) -> bool {
    let mut peers = statuses.iter().flat_map(|(_, status)| status).flat_map(|status| &status.peers);
    peers.any(|peer| peer.node == node.node && peer.liveness == Liveness::Up)
}
