//! Fetches completion candidates from the cluster, with a short timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use dynamo_client::{Profile, Settings};
use dynamo_ops::Observer;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::Plane;
use dynamo_types::wire::cluster::{ClusterView, NodeView, Status};
use dynamo_types::wire::control::{FromReport, Query};
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::status::Liveness;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::Instant;

use crate::completion::cache::Names;
use crate::completion::keys::Wanted;
use crate::completion::{Kind, Subject};
use crate::members::lookup;
use crate::schema::change::{self, describe};
use crate::schema::operation::OperationForm;
use crate::text::variant_name;

/// Runs a request. Returns `None` if it takes too long.
pub(super) fn within<T>(timeout: Duration, request: impl Future<Output = Option<T>>) -> Option<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let result = runtime.block_on(async { tokio::time::timeout(timeout, request).await.ok()? });
    // Do not wait for pending connection attempts.
    runtime.shutdown_background();
    result
}

/// Fetches the names for `subject`. Returns `None` if no node responds in time.
pub(super) fn ask(
    profile: &Profile,
    subject: Subject,
    wanted: Option<&Wanted>,
    timeout: Duration,
) -> Option<Names> {
    // An operator sees masked keys.
    let plane = if matches!(subject, Subject::Cluster) { Plane::Status } else { Plane::Client };
    let credentials = profile.credentials(plane).ok()?;
    within(timeout, async {
        // Requests end before the overall deadline, so one unresponsive node does not discard the other responses.
        let settings = Settings { timeout: timeout * 9 / 10, ..Settings::default() };
        let deadline = Instant::now() + settings.timeout;
        let observer = Observer::connect_with(&profile.addresses, &credentials, &settings).await.ok()?;
        let kind = match subject {
            Subject::Cluster => return cluster(&observer).await,
            Subject::Conflicts => Kind::Conflict,
            Subject::Quarantine => Kind::Quarantined,
        };
        let map = first(&observer, &Query::Map).await?;
        Some([(variant_name(&kind), wanted?.keys(&observer, &map, subject, deadline).await?)].into())
    })
}

async fn cluster(observer: &Observer) -> Option<Names> {
    let (view, map, report) = tokio::join!(
        first(observer, &Query::Cluster),
        first(observer, &Query::Map),
        first(observer, &Query::Replication)
    );
    Some(names(&view?, &map?, &report?))
}

/// Queries all addresses and returns the first successful response.
async fn first<T: FromReport>(observer: &Observer, query: &Query) -> Option<T> {
    let responses: FuturesUnordered<_> =
        observer.addresses().iter().map(|&address| observer.fetch(address, query)).collect();
    responses.filter_map(|response| std::future::ready(response.ok())).next().await
}

fn names(view: &ClusterView, map: &ClusterMap, report: &ReplicationReport) -> Names {
    // A member is completed by name, even if a pending node has the same name.
    let identifier = |node: &NodeView| match node.status {
        Status::Waiting => lookup::unique_name(&view.nodes, node),
        _ => node.name.to_string(),
    };
    let nodes = |is_wanted: &dyn Fn(&NodeView) -> bool| -> Vec<(String, String)> {
        let wanted = view.nodes.iter().filter(|node| is_wanted(node));
        wanted.map(|node| (identifier(node), describe_node(node))).collect()
    };
    let zones: BTreeSet<String> = view.nodes.iter().map(|node| node.zone.to_string()).collect();
    let operations = view.operations.iter().map(|operation| {
        let form = OperationForm::new(operation, view).with_replication(report);
        (form.operation, describe(&form.changes))
    });
    let staged =
        change::staged(view, report).into_iter().map(|staged| (staged.number.to_string(), staged.describe()));
    let buckets = map.buckets.values().map(|bucket| (bucket.name.to_string(), String::new()));
    let is_waiting = |node: &NodeView| node.status == Status::Waiting;
    let is_member = |node: &NodeView| !matches!(node.status, Status::Waiting | Status::Left);
    [
        (Kind::Waiting, nodes(&is_waiting)),
        (Kind::Member, nodes(&is_member)),
        (Kind::Zone, zones.into_iter().map(|zone| (zone, String::new())).collect()),
        (Kind::Bucket, buckets.collect()),
        (Kind::Operation, operations.collect()),
        (Kind::Staged, staged.collect()),
    ]
    .map(|(kind, names)| (variant_name(&kind), names))
    .into()
}

fn describe_node(node: &NodeView) -> String {
    let liveness = match node.liveness {
        Some(Liveness::Down) => ", down",
        Some(Liveness::Suspect) => ", suspect",
        _ => "",
    };
    let status = if node.status == Status::Active { "member".into() } else { variant_name(&node.status) };
    format!("{status}{liveness}, {}", node.address)
}
