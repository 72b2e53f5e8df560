//! Fetches completion candidates from the cluster, with a short timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::{Observer, Profile, Settings};
use shared::map::ClusterMap;
use shared::wire::Plane;
use shared::wire::cluster::{ClusterView, NodeView, Status};
use shared::wire::conflict::ConflictsAsked;
use shared::wire::look::{Liveness, Look, Seen};
use shared::wire::replication::ReplicationReport;
use tokio::task::JoinSet;

use crate::completion::cache::Names;
use crate::completion::{Kind, Subject};
use crate::form::change::{self, in_words};
use crate::form::operation::OperationForm;
use crate::lookup;
use crate::text::{is_fit_for_a_terminal, variant_name};

/// A longer list would be too long to choose from.
const KEYS_MAX: u32 = 200;

/// Fetches the names for `subject`. Returns `None` if no node responds in time.
pub(super) fn ask(profile: &Profile, subject: Subject, within: Duration) -> Option<Names> {
    let credentials = profile.credentials(Plane::Look).ok()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let asked = runtime.block_on(async {
        // Requests time out before the overall deadline, so one unresponsive node does not discard the other
        // responses.
        let settings = Settings { timeout: within * 4 / 5, ..Settings::default() };
        let answer = async {
            let observer = Observer::connect_with(&profile.addresses, &credentials, &settings).await.ok()?;
            match subject {
                Subject::Cluster => cluster(&observer).await,
                Subject::Conflicts => keys(&observer, Kind::Conflict).await,
                Subject::Quarantine => keys(&observer, Kind::Quarantined).await,
            }
        };
        tokio::time::timeout(within, answer).await.ok()?
    });
    // Do not wait for pending connection attempts.
    runtime.shutdown_background();
    asked
}

async fn cluster(observer: &Observer) -> Option<Names> {
    let (view, map, report) =
        tokio::join!(first(observer, Look::Cluster), first(observer, Look::Map), replication(observer));
    let (Some(Seen::Cluster(view)), Some(Seen::Map(map))) = (view, map) else { return None };
    let report = report.unwrap_or_else(|| ReplicationReport::unchanged(view.quorum, view.partitions));
    Some(names(&view, &map, &report))
}

/// From the first node that responds. `None` if that one is older than release 0.3.
async fn replication(observer: &Observer) -> Option<ReplicationReport> {
    let mut asked = JoinSet::new();
    for address in observer.addresses().to_vec() {
        let observer = observer.clone();
        asked.spawn(async move { observer.replication_of_any(&[address]).await });
    }
    asked.join_next().await?.ok()?.ok()
}

/// Queries all addresses and returns the first successful response.
async fn first(observer: &Observer, look: Look) -> Option<Seen> {
    let mut asked = JoinSet::new();
    for address in observer.addresses().to_vec() {
        let (observer, look) = (observer.clone(), look.clone());
        asked.spawn(async move { observer.ask(address, look).await });
    }
    while let Some(answer) = asked.join_next().await {
        if let Ok(Ok(seen)) = answer {
            return Some(seen);
        }
    }
    None
}

fn names(view: &ClusterView, map: &ClusterMap, report: &ReplicationReport) -> Names {
    // A member is completed by name, even if a pending node has the same name.
    let typed = |node: &NodeView| match node.status {
        Status::Waiting => lookup::to_type(&view.nodes, node),
        _ => node.name.to_string(),
    };
    let nodes = |is_wanted: &dyn Fn(&NodeView) -> bool| -> Vec<(String, String)> {
        let wanted = view.nodes.iter().filter(|node| is_wanted(node));
        wanted.map(|node| (typed(node), node_in_words(node))).collect()
    };
    let zones: BTreeSet<String> = view.nodes.iter().map(|node| node.zone.to_string()).collect();
    let operations = view.operations.iter().map(|operation| {
        let form = OperationForm::new(operation, view).with_replication(report);
        (form.operation, in_words(&form.changes))
    });
    let staged =
        change::staged(view, report).into_iter().map(|staged| (staged.number.to_string(), staged.in_words()));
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

fn node_in_words(node: &NodeView) -> String {
    let liveness = match node.liveness {
        Some(Liveness::Down) => ", down",
        Some(Liveness::Suspect) => ", suspect",
        _ => "",
    };
    let standing = match node.status {
        Status::Waiting => "waiting",
        Status::Joining => "joining",
        Status::Active => "member",
        Status::Leaving => "leaving",
        Status::Lost => "lost",
        Status::Left => "left",
    };
    format!("{standing}{liveness}, {}", node.address)
}

/// The union of the keys reported by the profile's nodes, without unprintable ones.
async fn keys(observer: &Observer, kind: Kind) -> Option<Names> {
    let look = match kind {
        Kind::Conflict => Look::Conflicts(ConflictsAsked { limit: KEYS_MAX, ..ConflictsAsked::all() }),
        _ => Look::Quarantine { after: None, limit: KEYS_MAX },
    };
    let addresses: Vec<SocketAddr> = observer.addresses().to_vec();
    let answers = observer.ask_all(&addresses, &look).await;
    let mut keys = BTreeMap::new();
    let mut has_answered = false;
    for (_, answer) in answers {
        let told: Vec<(Vec<u8>, String)> = match answer {
            Ok(Seen::Conflicts(page)) => {
                let told = page.conflicts.iter();
                told.map(|conflict| {
                    (conflict.key.as_bytes().to_vec(), format!("{} siblings", conflict.note.siblings))
                })
                .collect()
            }
            Ok(Seen::Quarantine(page)) => page
                .records
                .iter()
                .map(|record| (record.key.as_bytes().to_vec(), "quarantined".to_owned()))
                .collect(),
            _ => continue,
        };
        has_answered = true;
        keys.extend(told.into_iter().filter(|(key, _)| is_fit_for_a_terminal(key)));
    }
    let keys = keys.into_iter().map(|(key, about)| (String::from_utf8_lossy(&key).into_owned(), about));
    has_answered.then(|| [(variant_name(&kind), keys.collect())].into())
}
