//! Collects the status of every member for `status`, `health` and `doctor`.

use std::collections::BTreeSet;
use std::time::Duration;

use dynamo_ops::Answers;
use dynamo_ops::findings::deployment::Deployment;
use dynamo_ops::findings::{
    Check, ClusterSnapshot, Criteria, Diagnosis, Observed, Severity, Step, Viewpoint, absence,
};
use dynamo_ops::observe::Collector;
use dynamo_ops::zones::Topology;
use dynamo_types::id::NodeId;
use dynamo_types::map::ClusterMap;
use dynamo_types::shell::quoted;
use dynamo_types::wire::Plane;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::replication::ReplicationReport;

use crate::app::{App, peer_cache};
use crate::members::{Members, unexpected_response};
use crate::problem::{NODE_CERTIFICATE_EXPIRED, Problem, Stop};
use crate::units::now_ms;

/// The default timeout for each node, which `--timeout` overrides.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A snapshot of the cluster's state.
pub(crate) struct Survey {
    pub(crate) map: ClusterMap,
    /// The members by name, and their statuses in the same order.
    pub(crate) nodes: Vec<NodeView>,
    pub(crate) statuses: Answers<NodeReport>,
    pub(crate) snapshot: ClusterSnapshot,
    pub(crate) findings: Vec<Diagnosis>,
    pub(crate) topology: Topology,
    /// Members that respond, but count as down because their zone is cut off.
    pub(crate) isolated: BTreeSet<NodeId>,
    pub(crate) replication: ReplicationReport,
}

impl Survey {
    /// Collects the state, using the thresholds from the configuration file.
    pub(crate) async fn take(app: &App, members: &Members) -> Result<Self, Stop> {
        Self::with(app, members, &Criteria::default().with(&app.thresholds()?)).await
    }

    pub(crate) async fn with(app: &App, members: &Members, thresholds: &Criteria) -> Result<Self, Stop> {
        let within = app.global.timeout.unwrap_or(STATUS_TIMEOUT);
        let mut nodes: Vec<NodeView> = members.with_lost().cloned().collect();
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        let mut collector = Collector::default();
        collector.cluster = Some(Box::new(members.view.clone()));
        let statuses = collector.survey(members.observer(), members.order(), &nodes, within).await?;
        let snapshot = collector.snapshot(now_ms(), thresholds, &viewpoint(app)?);
        let (snapshot, map) = snapshot.zip(collector.map).ok_or_else(unexpected_response)?;
        peer_cache(map.cluster).see(snapshot.last_seen());
        Ok(Self::of(snapshot, *map, nodes, statuses))
    }

    pub(crate) fn of(
        snapshot: ClusterSnapshot,
        map: ClusterMap,
        nodes: Vec<NodeView>,
        statuses: Answers<NodeReport>,
    ) -> Self {
        let unchanged = || ReplicationReport::unchanged(map.quorum, map.partitions.count());
        let replication = snapshot.replication.clone().unwrap_or_else(unchanged);
        let findings = snapshot.diagnose();
        let topology = snapshot.topology();
        let isolated = snapshot.isolated();
        Self { map, nodes, statuses, snapshot, findings, topology, isolated, replication }
    }

    /// The members that responded, with their reports.
    pub(crate) fn responding(&self) -> impl Iterator<Item = (&NodeView, &Observed)> {
        let view = |id| self.nodes.iter().find(|node| node.node == id);
        self.snapshot.responding().filter_map(move |(member, report)| Some((view(member.node)?, report)))
    }

    /// Whether a member responds to this tool, but not to most of its peers.
    pub(crate) fn is_cut_off(&self, node: NodeId) -> bool {
        self.isolated.contains(&node)
            || self.snapshot.nodes.iter().any(|known| known.node == node && self.snapshot.is_shut_out(known))
    }
}

fn viewpoint(app: &App) -> Result<Viewpoint, Problem> {
    let (name, profile) = app.profile()?;
    Ok(Viewpoint::read(&name, &profile, jiff::ZonedDateTime::now().offset().seconds()))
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
    let way_out = |finding: &Diagnosis| {
        let text = match finding.code {
            Check::Stalled => finding.evidence.first().map(String::as_str),
            Check::Diverged => Some(finding.advice),
            _ => None,
        };
        text.map(|text| format!("{}  {text}", if finding.is_symptom { "    " } else { "" }))
    };
    findings
        .iter()
        .flat_map(|finding| [Some(line(finding)), way_out(finding)])
        .chain([pointer])
        .flatten()
        .collect()
}

/// Adds recovery steps to an error that prevents any query: no node is reachable, or certificates
/// have expired.
pub(crate) fn with_recovery_hint(app: &App, problem: Problem) -> Problem {
    let is_dead_end = ["no-node-reachable", "not-authorised", "credentials"].contains(&problem.code);
    let Some(viewpoint) = is_dead_end.then(|| viewpoint(app).ok()).flatten() else { return problem };
    if problem.code != "no-node-reachable" {
        let hint = expiry_hint(app, &viewpoint, problem.error == NODE_CERTIFICATE_EXPIRED);
        return Problem { hint: hint.or(problem.hint), ..problem };
    }
    let credentials = app.profile().ok().and_then(|(_, profile)| profile.credentials(Plane::Status).ok());
    let members = credentials.map_or_default(|own| peer_cache(own.identity().cluster).last_seen());
    if members.is_empty() {
        return problem;
    }
    let finding = absence::all_down(&viewpoint, now_ms(), &members);
    let lines: Vec<String> =
        finding.evidence.into_iter().chain(finding.steps.iter().map(|step| step.prompted(""))).collect();
    problem.with_hint(format!("if all nodes are down, {}:\n  {}", finding.advice, lines.join("\n  ")))
}

/// The commands that replace expired certificates. Those from one `cluster prepare` expire together.
fn expiry_hint(app: &App, viewpoint: &Viewpoint, have_nodes_expired: bool) -> Option<String> {
    let ctl = format!("dynamo-ctl{}", app.cluster_options());
    let listed =
        |steps: Vec<Step>| steps.iter().map(|step| step.prompted(&ctl)).collect::<Vec<_>>().join("\n  ");
    let for_nodes = Deployment::find(viewpoint).map(|deployment| {
        listed(
            [Step::Ctl(deployment.prepare(viewpoint))].into_iter().chain(deployment.install_all()).collect(),
        )
    });
    if have_nodes_expired {
        return for_nodes.map(|steps| {
            format!("if the clock is right, install new bundles; the nodes keep their data:\n  {steps}")
        });
    }
    let expired = viewpoint.certificates.iter().filter(|certificate| certificate.is_expired(now_ms()));
    let files = expired.map(|certificate| quoted(&certificate.file.to_string_lossy()));
    let own: Vec<Step> = files
        .map(|file| Step::Ctl(format!("cert renew {file} --dir {}", viewpoint.authority_word())))
        .collect();
    let how = match viewpoint.authority_dir {
        _ if own.is_empty() => return None,
        Some(_) => "renewing it requires only the CA key",
        None => {
            "renew it with the CA's directory, or renew a copy on the CA host and bring back both new files"
        }
    };
    let also = for_nodes.map(|steps| {
        format!("\n  if those of the nodes have expired with it, also install new bundles:\n  {steps}")
    });
    Some(format!("your certificate has expired; {how}:\n  {}{}", listed(own), also.unwrap_or_default()))
}
