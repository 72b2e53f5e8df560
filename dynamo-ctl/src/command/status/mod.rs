//! `status`: shows node liveness, load and problems.

mod from;
mod waiting;
mod zones;

use dynamo_client::ClientError;
use dynamo_ops::findings::background::Activity;
use dynamo_ops::findings::{Check, Diagnosis};
use dynamo_ops::health::PartitionHealth;
use dynamo_ops::zones::{Zone, ZoneLink};
use dynamo_types::wire::cluster::{ClusterView, NodeView, Status as MemberStatus};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::OperationState;

use crate::cluster::checkup::profile;
use crate::cluster::health::CUT_OFF;
use crate::cluster::survey::{STATUS_TIMEOUT, Survey, outline};
use crate::command::status::waiting::waiting;
use crate::output::{Format, Shape};
use crate::prelude::*;
use crate::schema::change::describe_staged;
use crate::schema::operation::OperationForm;
use crate::schema::repair::PurgeStatusForm;
use crate::schema::replication::per_zone;
use crate::units::percent;

/// Show node liveness, load and any problems.
///
/// Queries all members in parallel, without waiting for those reported down. A running rebuild, hinted
/// handoff, ring change or repair is shown with its rate, its time remaining (ETA) and what limits the rate.
///
/// The first letter is liveness: U up, D down (unreachable from here or from the other members). The second
/// is N normal, J joining, L leaving, D draining or drained, X declared lost, or W waiting with an empty
/// store.
///
/// OWNED is the share of partitions that the node replicates. TARGET is its ideal share by weight, among the members
/// that remain after a ring change. STORED is the size of its records. HINTS counts writes that it holds for
/// other nodes. UNREPAIRED counts partitions awaiting anti-entropy repair since the node started; there, its
/// "not found" responses do not count towards read quorums. METADATA is its cluster metadata version. On a terminal,
/// these columns appear only when they show something.
///
/// With several zones, nodes are grouped by zone, and a second table has the links between zones. RTT is the
/// current round trip and MIN RTT the lowest recent one. HINTS counts the writes that wait in FROM for TO, and
/// OLDEST is how long they have been queueing. CATCH-UP counts the partitions that restarted or new replicas in
/// TO have yet to synchronize with FROM.
///
/// Exits 0 if the cluster is healthy, 10 if a node is down or catching up, and 11 if any partition is
/// unavailable for reads or writes.
///
/// --from all instead shows each node's view of its peers. It exits 10 if any node is suspect, down or
/// unreachable, or has stale metadata.
#[derive(Debug, Args)]
pub(super) struct Status {
    /// Show peer liveness as seen by this node, or by `all` nodes.
    #[arg(long, value_name = "NODE|all")]
    from: Option<NodeRef>,
}

impl Subcommand for Status {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Degraded]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl status",
        "dynamo-ctl status -o wide",
        "dynamo-ctl status --from all",
        "dynamo-ctl status --watch",
        "dynamo-ctl status --until '.health == \"healthy\"' --timeout 5m",
        "dynamo-ctl status --jq '.findings[]'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let timeout = app.global.timeout.unwrap_or(STATUS_TIMEOUT);
        let members = match Members::find_within(app, timeout).await {
            Ok(members) => members,
            Err(Stop::Problem(problem)) if problem.code == "waiting" => {
                let observer = app.observer().await?.with_timeout(timeout);
                let answers = observer.whoami_of_all(observer.addresses()).await;
                app.output.document(&waiting(answers))?;
                app.output.note(
                    "no cluster yet; if these nodes had one, check that their data disks are mounted; otherwise run \
                     `dynamo-ctl cluster init`",
                );
                return Ok(Exit::Unavailable);
            }
            Err(stop) => return Err(stop),
        };
        if let Some(from) = &self.from {
            return from::run(app, &members, from, timeout).await;
        }
        let (survey, more, background) =
            tokio::join!(Survey::take(app, &members), profile::outdated(app, &members), members.activities());
        let survey = survey?;
        let mut document = document(&survey, &members.view);
        document.lines.extend(background.iter().flat_map(Activity::lines));
        document.head.background = background;
        document.lines.extend(more.iter().map(|line| format!("! {line}")));
        document.head.notices.extend(more);
        let format = app.output.format();
        let mut links = Vec::new();
        if format.is_table() && app.output.shape == Shape::default() {
            document.items.sort_by(|one, other| one.zone.cmp(&other.zone));
            links = zones::links(&survey.topology, format == Format::Wide);
        }
        app.output.document_with_footer(&document, &links)?;
        Ok(document.head.exit())
    }
}

/// The cluster-wide summary.
#[derive(Debug, Serialize)]
struct StatusHead {
    cluster: String,
    id: String,
    n: u8,
    r: u8,
    w: u8,
    partitions: u32,
    ring_version: u64,
    state_version: u64,
    health: &'static str,
    findings: Vec<String>,
    /// Findings that need attention eventually, but do not affect reads or writes.
    notices: Vec<String>,
    /// The running operation.
    operation: Option<OperationForm>,
    /// Changes awaiting `plan commit`.
    staged: Vec<String>,
    /// Rebuilds, hinted handoff, transfers and repairs.
    background: Vec<Activity>,
    /// The replication factor that a running operation leads to.
    n_target: Option<u8>,
    zones: Vec<Zone>,
    zone_links: Vec<ZoneLink>,
    /// Whether N, R and W apply within each zone.
    local_quorums: bool,
}

impl StatusHead {
    fn exit(&self) -> Exit {
        match self.health {
            HEALTHY => Exit::Ok,
            UNAVAILABLE => Exit::Unavailable,
            _ => Exit::Degraded,
        }
    }
}

const HEALTHY: &str = "healthy";
const DEGRADED: &str = "degraded";
const UNAVAILABLE: &str = "unavailable";

#[derive(Debug, Serialize)]
struct StatusRow {
    code: String,
    name: String,
    id: String,
    address: String,
    zone: String,
    /// Thousandths of all partitions.
    owned_permille: u64,
    /// The ideal share by weight, among the members that remain after a ring change.
    target_permille: u64,
    partitions_owned: u64,
    /// Absent if the node did not respond.
    #[serde(flatten)]
    report: Option<Reported>,
    /// Why the node is down.
    error: Option<String>,
}

/// A node's self-reported status.
#[derive(Debug, Serialize)]
struct Reported {
    records: u64,
    /// The size of its records, excluding keys.
    stored_bytes: u64,
    hints: u64,
    conflicts: u64,
    partitions_uncompared: u32,
    state_version: Option<u64>,
    boot: u64,
    program: String,
    uptime_ms: u64,
    disk_used_bytes: u64,
    disk_free_bytes: u64,
    refuses_writes: Option<String>,
    /// The number of quarantined records.
    quarantined: u64,
    /// Whether the node is shedding traffic so that it can be stopped.
    draining: bool,
    /// Whether the drain is complete.
    drained: bool,
    /// The state of tombstone collection.
    reaping: PurgeStatusForm,
}

impl Reported {
    fn new(status: &NodeReport, map: &ClusterMap) -> Self {
        let store = &status.store;
        Self {
            records: store.records,
            stored_bytes: store.stored_bytes,
            hints: store.hints,
            conflicts: store.conflicts,
            partitions_uncompared: status.partitions_owned.saturating_sub(status.partitions_compared),
            state_version: status.whoami.state_version,
            boot: status.whoami.boot.0,
            program: status.whoami.program.clone(),
            uptime_ms: status.uptime_ms,
            disk_used_bytes: store.disk_used_bytes,
            disk_free_bytes: store.disk_free_bytes,
            refuses_writes: store.refuses_writes.clone(),
            quarantined: store.quarantined,
            draining: status.drain.is_some(),
            drained: status.drain.is_some_and(|drain| drain.is_drained()),
            reaping: PurgeStatusForm::new(&status.reaping, map),
        }
    }
}

/// Whether a finding makes the cluster degraded.
fn degrades(finding: &Diagnosis) -> bool {
    use Check::{
        AllDown, CongestedLink, CutOff, Diverged, Down, EmptyMember, NoQuorum, OldState, Refill, Refuses,
        ShortQuorum, Twin, Uncompared, Unreachable, ZoneDown, ZoneIsolated,
    };
    let is_outage = matches!(finding.code, AllDown | Down | CutOff | Unreachable | ZoneDown | ZoneIsolated);
    let is_impaired = matches!(
        finding.code,
        CongestedLink | Diverged | EmptyMember | OldState | Refill | Refuses | Twin | Uncompared
    );
    !finding.is_past() && (is_outage || is_impaired || matches!(finding.code, NoQuorum | ShortQuorum))
}

fn document(survey: &Survey, view: &ClusterView) -> Document<StatusHead, StatusRow> {
    let map = &survey.map;
    let items = survey
        .nodes
        .iter()
        .zip(&survey.statuses)
        .map(|(node, (_, answer))| line(survey, node, answer))
        .collect();
    let words = |is_wanted: bool| -> Vec<String> {
        survey
            .findings
            .iter()
            .filter(|finding| degrades(finding) == is_wanted)
            .map(|finding| finding.what.clone())
            .collect()
    };
    let findings = words(true);
    let notices = words(false);
    let partitions = survey.snapshot.partitions_without(&survey.isolated, survey.snapshot.demand());
    let health = match partitions.iter().any(PartitionHealth::is_unavailable) {
        true => UNAVAILABLE,
        false if findings.is_empty() => HEALTHY,
        false => DEGRADED,
    };
    let active = view.operations.iter().find(|operation| !operation.state.is_over());
    let running = active.filter(|operation| operation.state == OperationState::Running);
    let n_target = running.and_then(|operation| Some(survey.replication.operations.get(&operation.id)?.to));
    let mut lines = vec![format!(
        "cluster {} ({})  {}{}{}  Q={}  ring version {}  {health}",
        map.name,
        map.cluster,
        map.quorum,
        per_zone(survey.replication.local_quorums),
        n_target.map_or_else(String::new, |n| format!(" (changing to N={n})")),
        map.partitions.count(),
        view.ring_version
    )];
    lines.extend(zones::summary(&survey.topology));
    lines.extend(survey.snapshot.sites().are_several().then(|| zones::lag(&survey.topology)));
    lines.extend(outline(&survey.findings));
    let operation =
        active.map(|operation| OperationForm::new(operation, view).with_replication(&survey.replication));
    let staged = describe_staged(view, &survey.replication);
    lines.extend(operation.iter().map(OperationForm::line));
    if !staged.is_empty() {
        lines.push(format!("staged: {}", staged.join(", ")));
    }
    let head = StatusHead {
        cluster: map.name.to_string(),
        id: map.cluster.to_string(),
        n: map.quorum.n(),
        r: map.quorum.r(),
        w: map.quorum.w(),
        partitions: map.partitions.count(),
        ring_version: view.ring_version,
        state_version: map.version,
        health,
        findings,
        notices,
        operation,
        staged,
        background: Vec::new(),
        n_target,
        zones: survey.topology.zones.clone(),
        zone_links: survey.topology.links.clone(),
        local_quorums: survey.replication.local_quorums,
    };
    Document { kind: "status", head, lines, items }
}

/// The status letter for a membership state.
fn letter(status: MemberStatus) -> char {
    match status {
        MemberStatus::Joining => 'J',
        MemberStatus::Leaving => 'L',
        MemberStatus::Lost => 'X',
        _ => 'N',
    }
}

fn line(survey: &Survey, node: &NodeView, answer: &Result<NodeReport, ClientError>) -> StatusRow {
    let map = &survey.map;
    let owned = map.replicas.iter().filter(|owners| owners.contains(&node.node)).count() as u64;
    let partitions = u64::from(map.partitions.count());
    let is_cut_off = survey.is_cut_off(node.node);
    let (report, error) = match answer {
        Ok(status) => (Some(Reported::new(status, map)), is_cut_off.then(|| CUT_OFF.to_owned())),
        Err(error) => (None, Some(error.cause().unwrap_or_else(|| error.to_string()))),
    };
    let state = match &report {
        Some(report) if report.state_version.is_none() => 'W',
        Some(report) if report.draining && letter(node.status) == 'N' => 'D',
        _ => letter(node.status),
    };
    StatusRow {
        code: format!("{}{state}", if error.is_none() { 'U' } else { 'D' }),
        name: node.name.to_string(),
        id: node.node.to_string(),
        address: node.address.to_string(),
        zone: node.zone.to_string(),
        owned_permille: owned * 1000 / partitions,
        target_permille: node.ideal_millireplicas / partitions,
        partitions_owned: owned,
        report,
        error,
    }
}

impl StatusRow {
    /// A cell of the node's own report, or a dash if the node did not answer.
    fn reported(&self, read: fn(&Reported) -> Cell) -> Cell {
        self.report.as_ref().map_or_else(|| cell("-"), read)
    }
}

impl Item for StatusRow {
    const KIND: &str = "node";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("", |row| match row.code.as_str() {
            "UD" => cell("UD").warning(),
            code => cell(code).good().bad_if(!code.starts_with('U') || code == "UW"),
        }),
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ADDRESS", |row| cell(&row.address)),
        Column::new("ZONE", |row| cell(&row.zone)),
        Column::new("OWNED", |row| cell(percent(row.owned_permille))),
        Column::new("TARGET", |row| cell(percent(row.target_permille))),
        Column::new("STORED", |row| row.reported(|node| cell(format_bytes(node.stored_bytes)))),
        Column::new("RECORDS", |row| row.reported(|node| cell(node.records))),
        Column::new("HINTS", |row| row.reported(|node| cell(node.hints))),
        Column::new("CONFLICTS", |row| row.reported(|node| cell(node.conflicts))),
        Column::new("UNREPAIRED", |row: &Self| {
            row.reported(|node| cell(node.partitions_uncompared).warning_if(node.partitions_uncompared > 0))
        }),
        Column::new("METADATA", |row: &Self| row.reported(|node| or_dash(node.state_version))),
        Column::wide("ID", |row| cell(&row.id)),
        Column::wide("BOOT", |row| row.reported(|node| cell(node.boot))),
        Column::wide("VERSION", |row: &Self| row.reported(|node| cell(&node.program))),
        Column::wide("UPTIME", |row| row.reported(|node| cell(format_duration(node.uptime_ms)))),
        Column::wide("DISK USED", |row| row.reported(|node| cell(format_bytes(node.disk_used_bytes)))),
        Column::wide("DISK FREE", |row| row.reported(|node| cell(format_bytes(node.disk_free_bytes)))),
    ];
    const OPTIONAL: &[&str] = &["METADATA", "CONFLICTS", "TARGET", "UNREPAIRED"];

    fn uneventful(rows: &[Self]) -> Vec<&'static str> {
        let reports = || rows.iter().filter_map(|row| row.report.as_ref());
        let is_on_target =
            |row: &Self| row.owned_permille.abs_diff(row.target_permille) * 20 <= row.target_permille;
        let columns = [
            ("ZONE", rows.array_windows().all(|[one, next]| one.zone == next.zone)),
            ("TARGET", rows.iter().all(is_on_target)),
            ("HINTS", reports().all(|node| node.hints == 0)),
            ("CONFLICTS", reports().all(|node| node.conflicts == 0)),
            ("UNREPAIRED", reports().all(|node| node.partitions_uncompared == 0)),
            (
                "METADATA",
                reports().zip(reports().skip(1)).all(|(one, next)| one.state_version == next.state_version),
            ),
        ];
        columns.into_iter().filter(|(_, is_uneventful)| *is_uneventful).map(|(heading, _)| heading).collect()
    }

    fn name(&self) -> String {
        self.name.clone()
    }
}

#[cfg(test)]
mod tests;
