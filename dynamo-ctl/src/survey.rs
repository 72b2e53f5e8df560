//! Collects the status of every member for `status`, `health` and `doctor`.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::findings::evidence::{NOTICED_MS, PRESENT_SECONDS, QUERIES};
use dynamo_client::findings::viewpoint::summary;
use dynamo_client::findings::{Criteria, Diagnosis, Evidence, Facts, Severity, Viewpoint, absence};
use dynamo_client::shell::quoted;
use dynamo_client::zones::Topology;
use dynamo_client::{Answers, ClientError, Observer, census};
use futures_util::future::join_all;
use shared::error::Failure;
use shared::id::NodeId;
use shared::map::ClusterMap;
use shared::wire::Plane;
use shared::wire::cluster::NodeView;
use shared::wire::control::{Query, Report};
use shared::wire::look::{Liveness, Look, NodeStatus, Seen};
use shared::wire::replication::ReplicationReport;
use shared::wire::telemetry::{Resolution, Since, Start};
use shared::wire::vitals::CertificateSummary;
use tokio::task::JoinSet;

use crate::app::{App, acquaintances};
use crate::members::{Members, strange};
use crate::problem::{Problem, Stop};
use crate::units::now_ms;

/// The default timeout for each node, which `--timeout` overrides.
pub(crate) const PATIENCE: Duration = Duration::from_secs(2);

/// An hour of ten-second samples, used to assess disk usage on nodes of older releases.
const TENS: u32 = 360;

/// A snapshot of the cluster's state.
pub(crate) struct Survey {
    pub(crate) map: ClusterMap,
    /// The members by name, and their statuses in the same order.
    pub(crate) nodes: Vec<NodeView>,
    pub(crate) statuses: Answers<NodeStatus>,
    pub(crate) facts: Facts,
    pub(crate) findings: Vec<Diagnosis>,
    pub(crate) topology: Topology,
    /// Members that respond, but count as down because their zone is cut off.
    pub(crate) isolated: BTreeSet<NodeId>,
    pub(crate) replication: ReplicationReport,
}

impl Survey {
    /// Collects the state, using the thresholds from the configuration file.
    pub(crate) async fn take(app: &App, members: &Members) -> Result<Self, Stop> {
        Self::with(app, members, &Criteria::default().with(app.profiles()?.thresholds())).await
    }

    pub(crate) async fn with(app: &App, members: &Members, thresholds: &Criteria) -> Result<Self, Stop> {
        let (began_ms, within) = (now_ms(), app.global.timeout.unwrap_or(PATIENCE));
        let mut nodes: Vec<NodeView> = members.with_lost().cloned().collect();
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        let (observer, asked) = (members.observer(), census::each(&nodes, within));
        let (map, ring, mut statuses) =
            tokio::join!(members.map(), members.ring(), observer.status_of_each(&asked));
        let (map, mut evidence) = (map?, Evidence::default());
        let declared = [Seen::Map(Box::new(map.clone())), Seen::Cluster(Box::new(members.view.clone()))];
        let anybody = members.order().first().copied().ok_or_else(strange)?;
        for seen in declared.into_iter().chain(ring.map(|ring| Seen::Ring(Box::new(ring)))) {
            evidence.hear(began_ms, anybody, &seen);
        }
        let doubtful = nodes
            .iter()
            .zip(&statuses)
            .filter(|(node, (_, status))| is_silent(status) && is_seen_up(node, &statuses));
        let doubtful: Vec<SocketAddr> = doubtful.map(|(node, _)| node.address).collect();
        if !doubtful.is_empty() {
            let left = Duration::from_millis((began_ms + NOTICED_MS).saturating_sub(now_ms()));
            retry(observer, &doubtful, left.min(within), &mut statuses).await;
        }
        let responding: Vec<SocketAddr> =
            statuses.iter().filter(|(_, status)| status.is_ok()).map(|(address, _)| *address).collect();
        let (reports, ()) = tokio::join!(
            reports(observer, &responding),
            ask_again(observer, began_ms, &mut statuses, &mut evidence)
        );
        reports.iter().for_each(|(at_ms, from, report)| evidence.hear_report(*at_ms, *from, report));
        let facts = evidence.facts(now_ms(), &thresholds.into(), &viewpoint(app)?).ok_or_else(strange)?;
        acquaintances(map.cluster).see(absence::last_seen(&facts));
        Ok(Self::of(&evidence, facts, thresholds, map, nodes, statuses))
    }

    pub(crate) fn of(
        evidence: &Evidence,
        facts: Facts,
        thresholds: &Criteria,
        map: ClusterMap,
        nodes: Vec<NodeView>,
        statuses: Answers<NodeStatus>,
    ) -> Self {
        let unchanged = || ReplicationReport::unchanged(map.quorum, map.partitions.count());
        Self {
            findings: evidence.diagnose_facts(&facts, thresholds),
            topology: evidence.topology(&facts),
            isolated: evidence.isolated(&facts),
            replication: evidence.replication(&facts).cloned().unwrap_or_else(unchanged),
            map,
            nodes,
            statuses,
            facts,
        }
    }

    /// Whether a member responds to this tool, but not to most of its peers.
    pub(crate) fn is_cut_off(&self, node: NodeId) -> bool {
        self.isolated.contains(&node)
            || self.facts.nodes.iter().any(|known| known.node == node && self.facts.is_shut_out(known))
    }
}

/// Retries unresponsive nodes that their peers consider up, since a distant node that has just restarted may
/// need more time. If one still fails, this waits out `within`, so that its peers can detect the failure.
async fn retry(
    observer: &Observer,
    addresses: &[SocketAddr],
    within: Duration,
    statuses: &mut Answers<NodeStatus>,
) {
    let until = tokio::time::Instant::now() + within;
    for (address, answer) in observer.clone().with_timeout(within).status_of_all(addresses).await {
        match statuses.iter_mut().find(|(of, _)| *of == address) {
            Some((_, status)) if answer.is_ok() => *status = answer,
            _ => tokio::time::sleep_until(until).await,
        }
    }
}

/// The reports that checks use, with their arrival times. Nodes before release 0.3 have none.
async fn reports(observer: &Observer, addresses: &[SocketAddr]) -> Vec<(u64, SocketAddr, Report)> {
    let ask = |address, query| async move {
        observer.query(address, query).await.ok().map(|report| (now_ms(), address, report))
    };
    let per_node = QUERIES.iter().filter(|query| **query != Query::BucketUsage);
    let asked: Vec<_> =
        per_node.flat_map(|query| addresses.iter().map(move |&address| ask(address, query))).collect();
    let mut reports: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    if let Some(&(_, fastest, _)) = reports.iter().min_by_key(|(at_ms, ..)| *at_ms) {
        reports.extend(ask(fastest, &Query::BucketUsage).await);
    }
    reports
}

fn is_silent(status: &Result<NodeStatus, ClientError>) -> bool {
    status.as_ref().is_err_and(|error| !matches!(error.failure(), Some(Failure::Waiting { .. })))
}

fn is_seen_up(node: &NodeView, statuses: &Answers<NodeStatus>) -> bool {
    let mut peers = statuses.iter().flat_map(|(_, status)| status).flat_map(|status| &status.peers);
    peers.any(|peer| peer.node == node.node && peer.liveness == Liveness::Up)
}

/// Fetches full details from the nodes that responded. These responses are newer than the other nodes'
/// timeouts.
async fn ask_again(
    observer: &Observer,
    began_ms: u64,
    statuses: &mut Answers<NodeStatus>,
    evidence: &mut Evidence,
) {
    let newest = |resolution, count| Look::Telemetry(Since { resolution, start: Start::Newest(count) });
    let mut asked = JoinSet::new();
    for (address, status) in statuses.iter().filter(|(_, status)| !is_silent(status)) {
        let mut looks = vec![Look::Status, Look::Repair, newest(Resolution::Second, PRESENT_SECONDS)];
        looks.extend(status.is_err().then_some(Look::Whoami));
        if !status.as_ref().is_ok_and(|status| status.vitals.is_some()) {
            looks.push(newest(Resolution::Ten, TENS));
            if let Some(identity) = observer.identity(*address).await {
                evidence.see_certificate(*address, summary(&identity));
            }
        }
        for look in looks {
            let (observer, address) = (observer.clone(), *address);
            asked.spawn(async move {
                (address, look.clone(), now_ms(), observer.ask(address, look).await, now_ms())
            });
        }
    }
    let mut known: Vec<SocketAddr> = Vec::new();
    for (address, look, sent_ms, answer, at_ms) in asked.join_all().await {
        answer.iter().for_each(|seen| evidence.hear_timed(sent_ms, at_ms, address, seen));
        let Some((_, status)) = statuses.iter_mut().find(|(of, _)| *of == address) else { continue };
        match (look, answer) {
            (_, Ok(Seen::Status(new))) => *status = Ok(*new),
            (_, Ok(Seen::Whoami(whoami))) if whoami.state_version.is_none() => known.push(address),
            (Look::Status, Err(error)) => *status = Err(error),
            _ => {}
        }
    }
    for (address, status) in statuses.iter().filter(|(address, _)| !known.contains(address)) {
        let Err(error) = status else { continue };
        let why = error.cause().unwrap_or_else(|| error.to_string());
        [began_ms, now_ms()].into_iter().for_each(|at_ms| evidence.miss(at_ms, *address, &why));
        if error.is_their_certificate_out_of_date() {
            evidence.see_certificate(*address, CertificateSummary::default());
        }
    }
}

fn viewpoint(app: &App) -> Result<Viewpoint, Problem> {
    let (name, profile) = app.profile()?;
    Ok(Viewpoint::read(&name, &profile, jiff::Zoned::now().offset().seconds()))
}

/// A line for each finding, symptoms indented under their cause.
pub(crate) fn outline(findings: &[Diagnosis]) -> Vec<String> {
    let line = |finding: &Diagnosis| match finding.severity {
        _ if finding.is_symptom => format!("    {}", finding.what),
        Severity::Note => format!("- {}", finding.what),
        _ => format!("! {}", finding.what),
    };
    let pointer = findings
        .iter()
        .any(|finding| !finding.is_past())
        .then(|| "  run `dynamo-ctl doctor` for suggested fixes".to_owned());
    findings.iter().map(line).chain(pointer).collect()
}

/// Adds recovery steps to an error that prevents any query: no node is reachable, or the profile's
/// certificate has expired.
pub(crate) fn with_way_out(app: &App, problem: Problem) -> Problem {
    let is_dead_end = ["no-node-reachable", "not-authorised", "credentials"].contains(&problem.code);
    let Some(viewpoint) = is_dead_end.then(|| viewpoint(app).ok()).flatten() else { return problem };
    if problem.code != "no-node-reachable" {
        let ended = viewpoint.certificates.iter().filter(|certificate| certificate.is_expired(now_ms()));
        let renew = |file: &std::path::Path| {
            format!(
                "$ dynamo-ctl cert renew {} --dir {}",
                quoted(&file.to_string_lossy()),
                viewpoint.authority_word()
            )
        };
        let lines: Vec<String> = ended.map(|certificate| renew(&certificate.file)).collect();
        if lines.is_empty() {
            return problem;
        }
        return problem.try_this(format!(
            "your certificate has expired; renewing it requires only the CA key:\n  {}",
            lines.join("\n  ")
        ));
    }
    let credentials = app.profile().ok().and_then(|(_, profile)| profile.credentials(Plane::Look).ok());
    let members =
        credentials.map(|own| acquaintances(own.identity().cluster).last_seen()).unwrap_or_default();
    if members.is_empty() {
        return problem;
    }
    let finding = absence::nobody(&viewpoint, now_ms(), &members);
    let lines: Vec<String> =
        finding.evidence.into_iter().chain(finding.steps.iter().map(|step| step.prompted(""))).collect();
    problem.try_this(format!("if all nodes are down, {}:\n  {}", finding.advice, lines.join("\n  ")))
}
