//! Runs the client's poller against a live cluster, timestamps its answers, and scans for the largest keys on
//! request.

pub mod largest;
pub mod wall_clock;

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::acquaintances::Acquaintances;
use dynamo_client::observe::{self, Answer, Collector, Focus};
use dynamo_client::{ClientError, Observer, Profile, Settings};
use shared::wire::Plane;
use shared::wire::control::Report;
use tokio::task::JoinSet;

pub use largest::{Scan, Scope};
pub use wall_clock::WallClock;

/// A node that takes longer to respond counts as unresponsive.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// A node's response to one request, or the error.
#[derive(Debug, Clone, PartialEq)]
pub struct Response {
    /// The Unix time of arrival.
    pub at_ms: u64,
    pub from: SocketAddr,
    pub answer: Answer,
    /// The result of a scan for the largest keys.
    pub scan: Option<Scan>,
}

impl Response {
    pub fn new(at_ms: u64, from: SocketAddr, answer: Answer) -> Self {
        Self { at_ms, from, answer, scan: None }
    }

    pub fn reports(&self) -> &[Report] {
        self.answer.as_deref().unwrap_or_default()
    }
}

/// What decides the next requests.
#[derive(Debug)]
pub struct PollTargets<'a> {
    pub collector: &'a Collector,
    pub focus: Focus,
    /// What to scan, while the largest keys are open.
    pub largest_keys: Option<Scope>,
}

/// Polls a live cluster.
#[derive(Debug)]
pub struct Poller {
    pub(super) nodes: observe::Poller,
    wall: WallClock,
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
        let peer_cache = Acquaintances::of(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&peer_cache.behind(&profile.addresses), &credentials, &settings).await?;
        Ok(Self {
            nodes: observe::Poller::new(observer.with_timeout(REQUEST_TIMEOUT)),
            wall: WallClock::new(WallClock::system_ms()),
            scope: None,
            scan: JoinSet::new(),
        })
    }

    /// Monotonic Unix time.
    pub fn now_ms(&self) -> u64 {
        self.wall.now_ms()
    }

    /// Sends the requests that are due.
    pub fn send_due(&mut self, targets: &PollTargets<'_>) {
        self.wall.catch_up(WallClock::system_ms());
        self.nodes.poll(self.now_ms(), targets.collector);
        self.poll_details(targets);
    }

    /// Sends the requests for details that are due, and starts or cancels the scan for the largest keys.
    pub fn poll_details(&mut self, targets: &PollTargets<'_>) {
        self.nodes.poll_details(self.now_ms(), targets.collector, targets.focus);
        if targets.largest_keys != self.scope {
            // Dropping the set aborts its task.
            (self.scope, self.scan) = (None, JoinSet::new());
            let (observer, up) = (self.nodes.observer.clone(), targets.collector.up(self.now_ms()));
            if let (Some(scope), Some(&from)) = (targets.largest_keys, up.first()) {
                self.scan.spawn(async move {
                    (from, Scan { scope, keys: largest::scan(observer, up, scope).await })
                });
                self.scope = Some(scope);
            }
        }
    }

    /// Whether a request for details or a scan is in flight.
    pub fn awaits_details(&self) -> bool {
        self.nodes.awaits_details() || !self.scan.is_empty()
    }

    /// The next response, or `None` if no request is in flight. Cancel safe.
    pub async fn next(&mut self) -> Option<Response> {
        let (from, answer, scan) = tokio::select! {
            Some((from, answer)) = self.nodes.next() => (from, answer, None),
            Some(Ok((from, scan))) = self.scan.join_next() => (from, Ok(Vec::new()), Some(scan)),
            else => return None,
        };
        Some(Response { at_ms: self.now_ms(), from, answer, scan })
    }

    /// Closes the connections.
    pub async fn close(&mut self) {
        self.nodes.abort();
        self.scan.abort_all();
        self.nodes.observer.close(Duration::from_millis(200)).await;
    }
}
