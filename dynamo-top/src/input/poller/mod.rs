//! Runs the client's poller against a live cluster and timestamps its answers. On request, it scans for the
//! largest keys or reads a key's versions.

pub mod largest;
pub mod versions;
pub mod wall_clock;

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::{ClientError, Key, Name, Profile, Settings};
use dynamo_ops::Observer;
use dynamo_ops::observe::{self, Answer, Collector, Focus};
use dynamo_ops::peer_cache::PeerCache;
use dynamo_types::wire::Plane;
use dynamo_types::wire::control::Report;
use tokio::task::JoinSet;

pub use largest::{Scan, Scope};
pub use versions::{PathChange, Version, Versions};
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
    /// The result of reading a key's versions. Recordings omit it.
    pub versions: Option<Versions>,
}

impl Response {
    pub fn new(at_ms: u64, from: SocketAddr, answer: Answer) -> Self {
        Self { at_ms, from, answer, scan: None, versions: None }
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
    pub lookup: Option<Lookup>,
}

/// A read of stored data, which runs once when its pane opens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lookup {
    LargestKeys(Scope),
    Versions((Name, Key)),
}

/// Polls a live cluster.
#[derive(Debug)]
pub struct Poller {
    pub(super) nodes: observe::Poller,
    wall: WallClock,
    profile: Profile,
    lookup: Option<Lookup>,
    lookup_task: JoinSet<Response>,
}

impl Poller {
    /// Creates a poller for the profile's cluster. Connections are opened lazily.
    pub async fn open(profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.credentials(Plane::Status)?;
        let mut settings = Settings::default();
        // Detect a restarted node within a second or two.
        settings.link.back_off_max = Duration::from_secs(1);
        let peer_cache = PeerCache::of(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&peer_cache.behind(&profile.addresses), &credentials, &settings).await?;
        Ok(Self {
            nodes: observe::Poller::new(observer.with_timeout(REQUEST_TIMEOUT)),
            wall: WallClock::new(WallClock::system_ms()),
            profile: profile.clone(),
            lookup: None,
            lookup_task: JoinSet::new(),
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

    /// Sends the requests for details that are due, and starts or cancels the lookup.
    pub fn poll_details(&mut self, targets: &PollTargets<'_>) {
        self.nodes.poll_details(self.now_ms(), targets.collector, targets.focus);
        if targets.lookup == self.lookup {
            return;
        }
        // Dropping the set aborts its task.
        self.lookup = None;
        self.lookup_task = JoinSet::new();
        let up = targets.collector.up(self.now_ms());
        let (Some(lookup), Some(&from)) = (targets.lookup.clone(), up.first()) else { return };
        let observer = self.nodes.observer.clone();
        let mut profile = self.profile.clone();
        // The profile's own addresses may be down.
        profile.addresses = up.iter().map(ToString::to_string).collect();
        self.lookup = Some(lookup.clone());
        self.lookup_task.spawn(async move {
            let mut response = Response::new(0, from, Ok(Vec::new()));
            match lookup {
                Lookup::LargestKeys(scope) => {
                    response.scan = Some(Scan { scope, keys: largest::scan(observer, up, scope).await });
                }
                Lookup::Versions(key) => response.versions = Some(versions::read(&profile, key).await),
            }
            response
        });
    }

    /// Whether a request for details or a lookup is in flight.
    pub fn awaits_details(&self) -> bool {
        self.nodes.awaits_details() || !self.lookup_task.is_empty()
    }

    /// The next response, or `None` if no request is in flight. Cancel safe.
    pub async fn next(&mut self) -> Option<Response> {
        let response = tokio::select! {
            Some((from, answer)) = self.nodes.next() => Response::new(0, from, answer),
            Some(Ok(response)) = self.lookup_task.join_next() => response,
            else => return None,
        };
        Some(Response { at_ms: self.now_ms(), ..response })
    }

    /// Closes the connections.
    pub async fn close(&mut self) {
        self.nodes.abort();
        self.lookup_task.abort_all();
        // Long enough to send the closing packets. A node that is down would never acknowledge them.
        self.nodes.observer.close(Duration::from_millis(1)).await;
    }
}
