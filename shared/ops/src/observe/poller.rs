//! Sends the scheduled requests concurrently, so that an unresponsive node does not delay the others.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_types::error::Failure;
use dynamo_types::wire::control::{Query, Report};
use tokio::task::JoinSet;

use super::Collector;
use super::collector::SERVICE;
use super::schedule::{Focus, Request, Schedule, Topic};
use crate::status::Observer;

const DETAILS: [Topic; 3] = [Topic::MemberDetails, Topic::ClusterDetails, Topic::Conflicts];

/// A node's reports, or why it is unreachable.
pub type Answer = Result<Vec<Report>, String>;

/// Polls a live cluster. The caller records the answers in its [`Collector`].
#[derive(Debug)]
pub struct Poller {
    pub observer: Observer,
    schedule: Schedule,
    requests: JoinSet<(SocketAddr, Topic, Answer)>,
}

impl Poller {
    pub fn new(observer: Observer) -> Self {
        Self { observer, schedule: Schedule::default(), requests: JoinSet::new() }
    }

    /// Sends the requests that are due, except those for details.
    pub fn poll(&mut self, now_ms: u64, collector: &Collector) {
        self.schedule.plan(now_ms, collector);
        if collector.up(now_ms).is_empty() {
            self.schedule.plan_discovery(collector, self.observer.current_addresses());
        }
        self.send();
    }

    /// Sends the requests for details, such as clients and bucket usage, that are due.
    pub fn poll_details(&mut self, now_ms: u64, collector: &Collector, focus: Focus) {
        self.schedule.plan_details(now_ms, collector, focus);
        self.send();
    }

    /// The nodes whose latest samples or status are pending.
    pub fn pending(&self) -> BTreeSet<SocketAddr> {
        self.in_flight(&[Topic::Seconds, Topic::Status])
    }

    /// Whether a request for history is in flight.
    pub fn is_backfilling(&self) -> bool {
        !self.in_flight(&[Topic::PastSeconds, Topic::Tens, Topic::Audit]).is_empty()
    }

    pub fn awaits_details(&self) -> bool {
        !self.in_flight(&DETAILS).is_empty()
    }

    fn in_flight(&self, topics: &[Topic]) -> BTreeSet<SocketAddr> {
        let requests = self.schedule.in_flight.iter().filter(|(_, topic)| topics.contains(topic));
        requests.map(|(address, _)| *address).collect()
    }

    /// The next answer, or `None` if no request is in flight. Cancel safe.
    pub async fn next(&mut self) -> Option<(SocketAddr, Answer)> {
        loop {
            let Ok((from, topic, answer)) = self.requests.join_next().await? else {
                // A task failed without identifying its request, so allow all requests to be resent.
                self.schedule.in_flight.clear();
                continue;
            };
            self.schedule.on_response(from, topic, answer.as_deref().unwrap_or_default());
            self.send();
            // Empty details are returned too, to wake a caller that waits for them.
            if !answer.as_ref().is_ok_and(Vec::is_empty) || DETAILS.contains(&topic) {
                return Some((from, answer));
            }
        }
    }

    /// Cancels the requests in flight.
    pub fn abort(&mut self) {
        self.requests.abort_all();
    }

    fn send(&mut self) {
        for request in self.schedule.outbox.drain(..) {
            let observer = self.observer.clone();
            self.requests
                .spawn(async move { (request.address, request.topic, fetch(&observer, &request).await) });
        }
    }
}

async fn fetch(observer: &Observer, Request { address, topic, queries }: &Request) -> Answer {
    let mut reports = Vec::new();
    for query in queries {
        match observer.query(*address, query).await {
            Ok(report) => reports.push(report),
            Err(error) => match (topic, error.failure()) {
                // Only the most frequent request determines whether a node is reachable.
                (Topic::Seconds, _) => return Err(error.cause().unwrap_or_else(|| error.to_string())),
                // A node that is waiting to join has no status, but it may have clients.
                (Topic::Status, Some(Failure::Waiting { .. })) if reports.is_empty() => {
                    let Ok(whoami) = observer.query(*address, &Query::Whoami).await else { break };
                    return Ok([whoami]
                        .into_iter()
                        .chain(observer.query(*address, &SERVICE).await)
                        .collect());
                }
                (Topic::MemberDetails | Topic::ClusterDetails, Some(_)) => {}
                // The node is silent, so the other queries would fail too.
                _ => break,
            },
        }
    }
    Ok(reports)
}
