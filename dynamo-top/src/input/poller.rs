//! Polls all nodes concurrently, so an unresponsive node does not delay the others. At most one request per
//! node and topic is in flight.
//!
//! Telemetry is read by cursor: the latest samples first, to fill the screen quickly, then older history two
//! pages at a time. [`schedule`] and [`queries`] list the polling intervals.

pub mod largest;
pub mod queries;
pub mod schedule;
pub mod wall_clock;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::acquaintances::Acquaintances;
use dynamo_client::{ClientError, Observer, Profile, Settings};
use shared::error::Failure;
use shared::wire::Plane;
use shared::wire::control::{Query, Report};
use shared::wire::look::{Look, Seen};
use tokio::task::JoinSet;

pub use largest::{Scan, Scope};
pub use queries::QuerySchedule;
pub use schedule::{PollTargets, Schedule, Topic};
pub use wall_clock::WallClock;

/// A node that takes longer to respond counts as unresponsive.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// A node's response to one request, or the error.
#[derive(Debug, Clone, PartialEq)]
pub struct Response {
    /// The Unix time of arrival.
    pub at_ms: u64,
    pub from: SocketAddr,
    /// The response to a [`Look`]; `None` if only reports or a scan were requested.
    pub answer: Option<Result<Seen, String>>,
    /// The responses to queries; nodes before release 0.3 send none.
    pub reports: Vec<Report>,
    /// The result of a scan for the largest keys.
    pub scan: Option<Scan>,
}

impl Response {
    /// A response without reports.
    pub fn new(at_ms: u64, from: SocketAddr, answer: Result<Seen, String>) -> Self {
        Self { answer: Some(answer), ..Self::of_reports(at_ms, from, Vec::new()) }
    }

    /// A response with only reports.
    pub fn of_reports(at_ms: u64, from: SocketAddr, reports: Vec<Report>) -> Self {
        Self { at_ms, from, answer: None, reports, scan: None }
    }
}

type Completed = (SocketAddr, Topic, Result<Seen, ClientError>, Vec<Report>);

/// Polls a live cluster.
#[derive(Debug)]
pub struct Poller {
    observer: Observer,
    wall: WallClock,
    schedule: Schedule,
    asked: JoinSet<Completed>,
    queries: QuerySchedule,
    queried: JoinSet<(SocketAddr, Vec<Query>, Vec<Report>)>,
    scope: Option<Scope>,
    scan: JoinSet<(SocketAddr, Scan)>,
}

impl Poller {
    /// Creates a poller for the profile's cluster. Connections are opened lazily.
    pub async fn open(profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.credentials(Plane::Look)?;
        let mut settings = Settings::default();
        // Detect a restarted node within a second or two.
        settings.link.back_off_max = Duration::from_secs(1);
        let met = Acquaintances::of(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&met.behind(&profile.addresses), &credentials, &settings).await?;
        Ok(Self {
            observer: observer.with_timeout(REQUEST_TIMEOUT),
            wall: WallClock::new(WallClock::machine_ms()),
            schedule: Schedule::default(),
            asked: JoinSet::new(),
            queries: QuerySchedule::default(),
            queried: JoinSet::new(),
            scope: None,
            scan: JoinSet::new(),
        })
    }

    /// The seed addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        self.observer.addresses()
    }

    /// Monotonic Unix time.
    pub fn now_ms(&self) -> u64 {
        self.wall.now_ms()
    }

    /// Sends the requests that are due.
    pub fn ask(&mut self, wanted: &PollTargets) {
        self.wall.follow(WallClock::machine_ms());
        let due = self.schedule.due(self.now_ms(), wanted);
        due.into_iter().for_each(|(address, topic, look)| self.spawn(address, topic, look));
        self.query(wanted);
    }

    /// Sends the queries that are due, and starts or cancels the scan for the largest keys.
    pub fn query(&mut self, wanted: &PollTargets) {
        for (address, queries) in self.queries.due(self.now_ms(), wanted) {
            let observer = self.observer.clone();
            self.queried.spawn(async move {
                let mut reports = Vec::new();
                for query in &queries {
                    match observer.query(address, query).await {
                        Ok(report) => reports.push(report),
                        Err(error) if error.failure().is_some() => {}
                        // The node is silent or too old, so the other queries would fail too.
                        Err(_) => break,
                    }
                }
                (address, queries, reports)
            });
        }
        if wanted.largest_keys != self.scope {
            // Dropping the set aborts its task.
            (self.scope, self.scan) = (None, JoinSet::new());
            if let (Some(scope), Some(&from)) = (wanted.largest_keys, wanted.up.first()) {
                let (observer, up) = (self.observer.clone(), wanted.up.clone());
                self.scan.spawn(async move {
                    (from, Scan { scope, keys: largest::scan(observer, up, scope).await })
                });
                self.scope = Some(scope);
            }
        }
    }

    /// Whether a query or a scan is in flight.
    pub fn is_querying(&self) -> bool {
        !self.queried.is_empty() || !self.scan.is_empty()
    }

    /// The nodes whose latest samples or status are pending.
    pub fn pending(&self) -> Vec<SocketAddr> {
        let pending: BTreeSet<_> = [Topic::Seconds, Topic::Status]
            .into_iter()
            .flat_map(|topic| self.schedule.pending(topic))
            .collect();
        pending.into_iter().collect()
    }

    /// Whether a request for history is in flight.
    pub fn is_backfilling(&self) -> bool {
        self.schedule.is_backfilling()
    }

    /// The next response, or `None` if no request is in flight. Cancel safe.
    pub async fn next(&mut self) -> Option<Response> {
        loop {
            let completed = tokio::select! {
                Some(completed) = self.asked.join_next() => completed,
                Some(Ok((from, queries, reports))) = self.queried.join_next() => {
                    self.queries.answered(from, &queries, &reports);
                    return Some(Response::of_reports(self.now_ms(), from, reports));
                }
                Some(Ok((from, scan))) = self.scan.join_next() => {
                    let response = Response::of_reports(self.now_ms(), from, Vec::new());
                    return Some(Response { scan: Some(scan), ..response });
                }
                else => return None,
            };
            let Ok((from, topic, answer, reports)) = completed else {
                // A task failed without identifying its request, so allow all requests to be resent.
                self.schedule.clear_in_flight();
                continue;
            };
            let more = self.schedule.answered(from, topic, answer.as_ref().ok());
            if let Some((topic, look)) = more {
                self.spawn(from, topic, look);
            }
            let answer = match answer {
                Ok(seen) => Ok(seen),
                // Only the most frequent request determines whether a node is reachable.
                Err(error) if topic == Topic::Seconds => {
                    Err(error.cause().unwrap_or_else(|| error.to_string()))
                }
                Err(_) => continue,
            };
            return Some(Response { reports, ..Response::new(self.now_ms(), from, answer) });
        }
    }

    /// Closes the connections.
    pub async fn close(&mut self) {
        self.asked.abort_all();
        self.queried.abort_all();
        self.scan.abort_all();
        self.observer.close(Duration::from_millis(200)).await;
    }

    fn spawn(&mut self, address: SocketAddr, topic: Topic, look: Look) {
        let observer = self.observer.clone();
        self.asked.spawn(async move {
            let answer = match observer.ask(address, look).await {
                // A node that is waiting to join has no status, only an identity.
                Err(error)
                    if topic == Topic::Status && matches!(error.failure(), Some(Failure::Waiting { .. })) =>
                {
                    observer.ask(address, Look::Whoami).await
                }
                answer => answer,
            };
            let mut reports = Vec::new();
            if matches!(answer, Ok(Seen::Status(_))) {
                reports.extend(observer.query(address, &Query::Background).await);
            }
            (address, topic, answer, reports)
        });
    }
}
