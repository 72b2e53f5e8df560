//! Resolves the advertised host name, at startup and whenever it changes.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedSender;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use super::{StartError, start_failure};
use crate::config::{Advertise, Config};
use crate::context::inbox::NodeEvent;
use crate::daemon::fatal::FatalError;
use crate::diagnostics::failed_tasks::Failing;
use crate::diagnostics::warnings::HAS_FINDING;
use crate::peers::seeds::is_local;

const RESOLVE_INTERVAL: Duration = Duration::from_secs(1);
const FOLLOW_INTERVAL: Duration = Duration::from_secs(3);

/// How long a starting member waits for DNS before it uses its recorded address.
const START_TIMEOUT: Duration = Duration::from_secs(3);

/// Longer than the resolver needs to skip two dead name servers.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(15);

/// How often a waiting node tells its peers. A shorter wait is routine under an orchestrator.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The address to advertise. May block on DNS.
pub(crate) fn advertised(
    advertise: Option<&Advertise>,
    listen: SocketAddr,
) -> Result<SocketAddr, StartError> {
    let Some(name) = advertise else { return Ok(listen) };
    name.resolve(listen).map_err(|source| StartError::Advertise { name: name.clone(), source })
}

/// The address in the cluster metadata, if it still leads to this process and so can stand in for a failed lookup.
pub(crate) fn fallback(
    name: &Advertise,
    listen: SocketAddr,
    recorded: Option<SocketAddr>,
) -> Option<SocketAddr> {
    recorded.filter(|&address| name.could_be(address, listen) && is_local(address))
}

/// Waits if there is no [`fallback`]: an orchestrator may publish a name only after its container has started.
pub(super) async fn await_advertised(
    config: &Config,
    listen: SocketAddr,
    recorded: Option<SocketAddr>,
) -> SocketAddr {
    let Some(name) = &config.advertise else { return listen };
    let mut resolver = Resolver::new(name.clone(), listen);
    let mut logged = String::new();
    let mut reported = Instant::now();
    loop {
        let error = match resolver.resolve(START_TIMEOUT).await {
            Ok(address) => return address,
            Err(source) => StartError::Advertise { name: name.clone(), source },
        };
        if let Some(address) = fallback(name, listen, recorded) {
            tracing::warn!(name: HAS_FINDING, %address, "{error}; starting at the recorded address");
            return address;
        }
        if std::mem::replace(&mut logged, error.to_string()) != logged {
            tracing::warn!("{error}; waiting for the name to resolve");
        }
        if reported.elapsed() >= REPORT_INTERVAL {
            start_failure::report(config, FatalError::from(error).into()).await;
            reported = Instant::now();
        }
        sleep(RESOLVE_INTERVAL).await;
    }
}

/// Reports each new address of the name, until the runtime exits. A failed lookup leaves the address as it is.
pub(super) async fn follow(
    name: Advertise,
    listen: SocketAddr,
    mut current: SocketAddr,
    events: UnboundedSender<NodeEvent>,
    failing: Arc<Failing>,
) {
    let operation = format!("resolve its advertised name {name}");
    let mut resolver = Resolver::new(name.clone(), listen);
    while !name.is_address() && !events.is_closed() {
        sleep(FOLLOW_INTERVAL).await;
        let found = resolver.resolve(FOLLOW_TIMEOUT).await;
        failing.track(&operation, &found);
        // A record that is changed ahead of a move must not take a working address away.
        if let Ok(found) = found
            && found != current
            && (is_local(found) || !is_local(current))
        {
            tracing::info!(%name, old = %current, new = %found, "the advertised address has changed");
            current = found;
            _ = events.send(NodeEvent::Moved(found));
        }
    }
}

/// Looks a name up with a timeout. A lookup cannot be cancelled, so the next attempt waits for the same one.
struct Resolver {
    name: Advertise,
    listen: SocketAddr,
    pending: Option<JoinHandle<io::Result<SocketAddr>>>,
}

impl Resolver {
    fn new(name: Advertise, listen: SocketAddr) -> Self {
        Self { name, listen, pending: None }
    }

    async fn resolve(&mut self, within: Duration) -> io::Result<SocketAddr> {
        let name = self.name.clone();
        let listen = self.listen;
        let lookup = self.pending.get_or_insert_with(|| spawn_blocking(move || name.resolve(listen)));
        let Ok(found) = timeout(within, lookup).await else {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "DNS lookup timed out"));
        };
        self.pending = None;
        found?
    }
}
