//! With local quorums, a scan reads one site. This finds the other sites whose writes it may miss.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_client::{Client, ClientError};
use dynamo_ops::{Observer, poll};
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::hint::HintsView;
use dynamo_types::wire::status::Liveness;
use tokio::task::JoinHandle;

use crate::prelude::*;

/// Longer than a node takes to suspect a silent peer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A check that runs beside the scan, so that a silent site does not delay its first results.
pub(crate) struct SiteLag(Option<JoinHandle<Option<String>>>);

impl SiteLag {
    /// Call this before the scan, because hints that are delivered during it may be missed too.
    pub(crate) async fn check(app: &mut App, client: &Client) -> Self {
        let map = client.map();
        let has_others = |site: &Name| map.members.values().any(|member| member.zone != *site);
        let Some(site) = client.site().filter(has_others) else { return Self(None) };
        let local: Vec<_> =
            map.members.values().filter(|member| member.zone == site).map(|member| member.address).collect();
        let observer = app.observer().await.ok();
        Self(Some(tokio::spawn(async move {
            let sources = async { sources(&observer?, &site, &local).await.ok() }.await;
            let sources =
                sources.unwrap_or_else(|| vec!["other zones, which could not be checked".to_owned()]);
            (!sources.is_empty())
                .then(|| format!("zone {site} may lack writes from {}", sources.join(", and ")))
        })))
    }

    /// Says whose writes may be missing, if any.
    pub(crate) async fn result(self) -> Option<String> {
        self.0?.await.ok()?
    }

    /// Prints and returns the result. `subject` is what the scan produces.
    pub(crate) async fn warn(self, output: &mut Output, subject: &str) -> Option<String> {
        self.result().await.inspect(|lag| output.note(&format!("{subject} may be incomplete: {lag}")))
    }
}

/// Uses only queries that a client certificate may send.
async fn sources(observer: &Observer, site: &Name, local: &[SocketAddr]) -> Result<Vec<String>, ClientError> {
    let is_remote =
        |node: &&NodeView| node.zone != *site && matches!(node.status, Status::Active | Status::Leaving);
    let before: ClusterView = observer.fetch_any(local, &Query::Cluster).await?;
    let remote = || before.nodes.iter().filter(is_remote);
    let reports = observer.fetch_each::<HintsView>(&poll::each(remote(), TIMEOUT), &Query::Hints).await;
    // A firewall may hide a healthy site from this machine, so a local node decides what is reachable.
    let view: ClusterView = observer.fetch_any(local, &Query::Cluster).await?;
    let up = || view.nodes.iter().filter(|node| matches!(node.liveness, None | Some(Liveness::Up)));
    let describe = |zone: &Name| {
        if !up().filter(is_remote).any(|node| node.zone == *zone) {
            return Some(format!("zone {zone}, which is unreachable"));
        }
        let reports =
            remote().zip(&reports).filter(|(node, _)| node.zone == *zone).flat_map(|(_, (_, report))| report);
        // Hints for a dead node are no lag: the other owners in its site have those writes.
        let is_awaited = |owner| up().any(|node| node.node == owner && node.zone == *site);
        let kept = reports.flat_map(|report| &report.kept).filter(|kept| is_awaited(kept.owner));
        let hints: u64 = kept.map(|kept| kept.count).sum();
        (hints > 0).then(|| format!("zone {zone}, which holds {} for it", count(hints, "hint")))
    };
    Ok(remote().map(|node| &node.zone).collect::<BTreeSet<_>>().into_iter().filter_map(describe).collect())
}
