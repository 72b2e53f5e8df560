//! Tells other nodes why this one cannot start, so that `doctor` can quote it.
//!
//! The report goes to the recorded peers and the seeds, from a port of its own. It is a query on the status plane, so
//! no peer takes it for a sign of life. If nobody receives it, the log still has the error.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::{Endpoint, Settings};
use dynamo_types::wire::Plane;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::envelope::encode_query;
use dynamo_types::wire::observed::checkup::StartFailure;
use futures_util::StreamExt;
use futures_util::future::Either;
use futures_util::stream::FuturesUnordered;
use tokio::net::lookup_host;
use tokio::runtime::Builder;
use tokio::time::{Instant, timeout, timeout_at};

use super::{blocking, credentials, peer_list};
use crate::config::{Config, Seed};
use crate::daemon::fatal::FatalError;
use crate::diagnostics::warnings;

/// The longest that a report delays an exit or a start, unless a peer responds.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How long the other peers get once the first has responded, and how long the connections get to close.
const GRACE: Duration = Duration::from_millis(200);

impl From<FatalError> for StartFailure {
    fn from(FatalError { cause, hint, .. }: FatalError) -> Self {
        Self { cause, hint }
    }
}

/// Like [`report`], for a process that has no runtime.
pub(crate) fn report_blocking(config: &Config, failure: StartFailure) {
    let Ok(runtime) = Builder::new_current_thread().enable_all().build() else { return };
    runtime.block_on(report(config, failure));
    // A lookup or a disk may still hang.
    runtime.shutdown_background();
}

pub(crate) async fn report(config: &Config, failure: StartFailure) {
    let deadline = Instant::now() + TIMEOUT;
    let tls = config.tls.clone();
    let read = blocking(move || (warnings::muted(|| credentials(&tls)), peer_list::read(&tls)));
    let Ok(Ok((Ok((credentials, _)), recorded))) = timeout_at(deadline, read).await else { return };
    if recorded.is_empty() && config.seeds.is_empty() {
        return;
    }
    let Ok(endpoint) = warnings::muted(|| Endpoint::dialer(&credentials, Settings::default())) else {
        return;
    };
    let report = Report { endpoint, query: Query::CannotStart(failure), deadline };
    report.send_to_all(&recorded, &config.seeds).await;
    report.endpoint.shutdown("the node cannot start", GRACE).await;
}

struct Report {
    endpoint: Endpoint,
    query: Query,
    deadline: Instant,
}

impl Report {
    async fn send_to_all(&self, recorded: &[SocketAddr], seeds: &[Seed]) {
        let to_recorded = recorded.iter().map(|&address| Either::Left(self.send(address)));
        let to_seeds = seeds.iter().map(|seed| Either::Right(self.send_to_seed(seed, recorded)));
        let mut sending: FuturesUnordered<_> = to_recorded.chain(to_seeds).collect();
        while let Ok(Some(false)) = timeout_at(self.deadline, sending.next()).await {}
        _ = timeout(GRACE, sending.count()).await;
    }

    /// Skips the addresses that get the report anyway.
    async fn send_to_seed(&self, seed: &Seed, recorded: &[SocketAddr]) -> bool {
        let Ok(found) = lookup_host((seed.host(), seed.port())).await else { return false };
        let others = found.filter(|address| !recorded.contains(address));
        let sending: FuturesUnordered<_> = others.map(|address| self.send(address)).collect();
        sending.any(std::future::ready).await
    }

    /// Returns whether another node responded.
    async fn send(&self, address: SocketAddr) -> bool {
        let Ok(connection) = self.endpoint.dial(address, Plane::Status).await else { return false };
        if connection.identity().node == self.endpoint.identity().node {
            return false;
        }
        let Ok(request) = encode_query(connection.protocol(), &self.query) else { return false };
        connection.ask(request, self.deadline).await.is_ok()
    }
}
