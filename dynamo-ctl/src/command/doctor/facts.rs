//! The facts that findings are made of, asked of everybody at the same time.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use dynamo_client::findings::{
    AuthorityFacts, CertificateFacts, DiskTrend, Facts, NodeFacts, Recent, SelfReport, Thresholds, clocks,
};
use dynamo_client::{ClientError, Observer, Profile, census};
use dynamo_transport::authority::Believed;
use dynamo_transport::{Identity, files};
use shared::error::Failure;
use shared::id::Name;
use shared::wire::cluster::{ClusterView, NodeView, Status};
use shared::wire::look::NodeStatus;
use shared::wire::telemetry::{Resolution, Sample, Since, Start};
use tokio::task::JoinSet;

use crate::app::App;
use crate::lookup;
use crate::members::Members;
use crate::problem::Stop;
use crate::units::now_ms;

/// How much of the past tells how a disk fills: tens of seconds.
const TENS: u32 = 360;

/// Asks everybody everything.
pub(super) async fn gather(
    app: &App,
    members: &Members,
    thresholds: Thresholds,
    within: Duration,
) -> Result<Facts, Stop> {
    let seconds = u32::try_from(thresholds.recent_ms / 1000).unwrap_or(u32::MAX).max(1);
    let (profile_name, profile) = app.profile()?;
    let mut nodes: Vec<NodeView> = members.with_lost().cloned().collect();
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    let asked = census::each(&nodes, within);
    let observer = members.observer();
    let newest = |resolution, count| Since { resolution, start: Start::Newest(count) };
    let (map, ring, statuses, repairs, transfers, past, lately, certificates) = tokio::join!(
        members.map(),
        members.ring(),
        observer.status_of_each(&asked),
        observer.repair_of_each(&asked),
        observer.transfers_of_each(&asked),
        observer.memory_of_each(&asked, newest(Resolution::Ten, TENS)),
        observer.memory_of_each(&asked, newest(Resolution::Second, seconds)),
        certificates_of(observer, &asked),
    );
    let (map, ring) = (map?, ring?);
    let is_refused = |error: &ClientError| error.is_their_certificate_out_of_date();
    let refused: Vec<bool> =
        statuses.iter().map(|(_, status)| status.as_ref().is_err_and(is_refused)).collect();
    let told = statuses.into_iter().zip(repairs).zip(transfers).zip(past).zip(lately);
    let is_other = |node: &NodeView, shown: &Option<Identity>| {
        shown.as_ref().is_some_and(|shown| shown.node != Some(node.node))
    };
    let others: Vec<bool> =
        nodes.iter().zip(&certificates).map(|(node, shown)| is_other(node, shown)).collect();
    let facts = nodes.iter().zip(others).zip(told).map(
        |((node, is_other), ((((status, repair), transfers), past), lately))| {
            if is_other {
                let told = Err("another node answers at its address".to_owned());
                return facts_of(node, told);
            }
            let told = status.1.map(told_by).or_else(|error| waiting(&error)).map(|mut told| {
                told.repair = repair.1.ok();
                told.transfers = transfers.1.unwrap_or_default();
                told.recent = recent(&past.unwrap_or_default(), &lately.unwrap_or_default());
                Box::new(told)
            });
            facts_of(node, told)
        },
    );
    let facts: Vec<NodeFacts> = facts.collect();
    let view = &members.view;
    let versions = facts.iter().filter_map(|node| node.told.as_ref().ok()?.state_version);
    let authorities = believed(&profile);
    let mut all = own(&profile_name, &profile);
    let shown = nodes.iter().zip(certificates).zip(refused);
    all.extend(shown.filter_map(|((node, shown), is_refused)| of_node(view, node, shown, is_refused)));
    all.iter_mut().for_each(|certificate| end_with_authority(certificate, &authorities));
    Ok(Facts {
        now_ms: now_ms(),
        thresholds,
        siblings_max: map.siblings_max,
        quorum: map.quorum,
        strict: map.strict,
        state_version: versions.max().unwrap_or(view.version).max(view.version),
        ring: ring.partitions,
        buckets: map.buckets.into_values().collect(),
        waiting: view
            .nodes
            .iter()
            .filter(|node| node.status == Status::Waiting)
            .filter(|node| !view.staged.iter().any(|staged| lookup::is_about(&staged.change, node)))
            .map(|node| lookup::newcomer(&view.nodes, node))
            .collect(),
        former: view
            .nodes
            .iter()
            .filter(|node| node.status == Status::Left)
            .map(|node| node.name.clone())
            .collect(),
        operation: view.operations.iter().find(|operation| !operation.state.is_over()).cloned(),
        operation_ended_ms: view.operations.iter().filter_map(|operation| operation.ended_ms).max(),
        is_paused: view.limits.is_paused,
        certificates: all,
        authorities,
        protocol: view.protocol,
        nodes: facts,
    })
}

fn facts_of(node: &NodeView, told: Result<Box<SelfReport>, String>) -> NodeFacts {
    NodeFacts {
        node: node.node,
        name: node.name.clone(),
        status: node.status,
        replicas: node.replicas,
        ideal_millireplicas: node.ideal_millireplicas,
        told,
    }
}

/// A node that waits with an empty store has no status; that it waits is what there is to know.
fn waiting(error: &ClientError) -> Result<SelfReport, String> {
    match error.failure() {
        Some(Failure::Waiting { .. }) => Ok(SelfReport::default()),
        _ => Err(error.cause().unwrap_or_else(|| error.to_string())),
    }
}

fn told_by(status: NodeStatus) -> SelfReport {
    SelfReport {
        program: Some(status.whoami.release()),
        state_version: status.whoami.state_version,
        uptime_ms: status.uptime_ms,
        peers: status.peers,
        partitions_owned: status.partitions_owned,
        partitions_compared: status.partitions_compared,
        lacking: status.lacking.clone(),
        reaping: status.reaping,
        damaged_records: status.counters.damaged_records,
        store: status.store,
        drain: status.drain,
        ..SelfReport::default()
    }
}

/// The last minutes added up, and how the disk filled in all that is there.
fn recent(past: &[Sample], lately: &[Sample]) -> Recent {
    let mut sum = Sample::default();
    lately.iter().for_each(|sample| sum.absorb(sample));
    let ahead_ms = lately.last().and_then(|newest| clocks::ahead_ms(newest, now_ms()));
    Recent { sum, disk: DiskTrend::of(past), ahead_ms }
}

/// Whom the certificate of each speaks for, and until when.
async fn certificates_of(observer: &Observer, asked: &[(SocketAddr, Duration)]) -> Vec<Option<Identity>> {
    let mut asking = JoinSet::new();
    for (place, (address, within)) in asked.iter().copied().enumerate() {
        let observer = observer.clone().with_timeout(within);
        asking.spawn(async move { (place, observer.identity(address).await) });
    }
    let mut told = asking.join_all().await;
    told.sort_by_key(|(place, _)| *place);
    told.into_iter().map(|(_, shown)| shown).collect()
}

/// The certificate of a node: the one that it shows; of one that shows none the one that it was given, if that lies here.
fn of_node(
    view: &ClusterView,
    node: &NodeView,
    shown: Option<Identity>,
    is_refused: bool,
) -> Option<CertificateFacts> {
    // As `cert issue --out NAME` has left it.
    let file = PathBuf::from(format!("{0}/{0}.pem", node.name));
    let given = || Identity::from_pem(&files::read_pem(&file).ok()?).ok();
    let known = shown.or_else(|| given().filter(|given| given.node == Some(node.node)));
    if known.is_none() && !is_refused {
        return None;
    }
    let is_it = |serial: &String| known.as_ref().is_some_and(|known| known.serial == *serial);
    let until_ms = known.as_ref().map(|known| known.not_after.saturating_mul(1000));
    Some(CertificateFacts {
        whose: node.name.to_string(),
        node: Some(node.name.clone()),
        // What lies here may have been renewed, and not been brought to the node yet.
        until_ms: until_ms.filter(|until_ms| !is_refused || *until_ms <= now_ms()),
        authority: known.as_ref().map(|known| known.issuer.clone()),
        revoked: view.revoked.iter().find(|revoked| is_it(&revoked.serial)).cloned(),
        file,
    })
}

/// The certificates of the profile itself; one that cannot be read is complained of where it is used.
fn own(name: &Name, profile: &Profile) -> Vec<CertificateFacts> {
    let roles = [("admin", &profile.admin), ("operator", &profile.operator), ("client", &profile.client)];
    let of = |(role, pair): (&str, &Option<dynamo_client::Pair>)| {
        let file = pair.as_ref()?.cert.clone();
        let identity = Identity::from_pem(&files::read_pem(&file).ok()?).ok()?;
        let until_ms = Some(identity.not_after.saturating_mul(1000));
        let whose = format!("the {role} of the profile {name}");
        let authority = Some(identity.issuer);
        Some(CertificateFacts { whose, node: None, file, until_ms, authority, revoked: None })
    };
    roles.into_iter().filter_map(of).collect()
}

/// The authorities that the profile believes; a file that cannot be read is complained of where it is used.
fn believed(profile: &Profile) -> Vec<AuthorityFacts> {
    let read = files::read_pem(&profile.ca).ok().and_then(|pem| Believed::all_in(&pem).ok());
    let facts = |authority: Believed| AuthorityFacts {
        name: authority.name,
        file: profile.ca.clone(),
        since_ms: authority.not_before.saturating_mul(1000),
        until_ms: authority.not_after.saturating_mul(1000),
    };
    read.unwrap_or_default().into_iter().map(facts).collect()
}

/// A certificate is believed no longer than who issued it, whatever it says.
fn end_with_authority(certificate: &mut CertificateFacts, authorities: &[AuthorityFacts]) {
    let issuer = authorities.iter().find(|authority| certificate.authority.as_ref() == Some(&authority.name));
    if let (Some(until_ms), Some(issuer)) = (&mut certificate.until_ms, issuer) {
        *until_ms = issuer.until_ms.min(*until_ms);
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::look::StoreStatus;
    use shared::wire::telemetry::StateSample;

    use super::*;

    #[test]
    fn the_last_minutes_are_added_up_and_the_disk_is_looked_at_over_all_that_is_there() {
        let sample = |ten: u64| {
            let store = StoreStatus { disk_free_bytes: 1_000_000 - ten * 1_000, ..StoreStatus::default() };
            let state = Some(StateSample { store, ..StateSample::default() });
            let mut sample = Sample { wall_ms: ten * 10_000, seconds: 10, state, ..Sample::default() };
            sample.gets.done = 1;
            sample
        };
        let past: Vec<Sample> = (0..100).map(sample).collect();
        let told = recent(&past, &past[..3]);
        assert_eq!((told.sum.gets.done, told.sum.seconds), (3, 30));
        assert!(told.disk.is_some_and(|disk| (disk.over_ms, disk.lost_bytes) == (990_000, 99_000)));
        assert!(told.ahead_ms.is_some_and(|ahead| ahead < 0), "that was long ago");
        let nothing = recent(&past[..1], &[]);
        assert_eq!((nothing.disk, nothing.ahead_ms), (None, None), "one moment says nothing");
    }
}
