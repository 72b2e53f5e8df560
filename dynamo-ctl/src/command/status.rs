//! `status`: which nodes are up, what they hold, and what is amiss.

mod certificates;
mod clocks;
mod from;
mod profile;
mod together;
mod waiting;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use dynamo_client::{Answers, ClientError, census};
use serde::Serialize;
use shared::id::Name;
use shared::map::ClusterMap;
use shared::wire::cluster::{ClusterView, NodeView, Status as Standing};
use shared::wire::look::NodeStatus;

use crate::app::App;
use crate::command::health::CUT_OFF;
use crate::command::status::together::Together;
use crate::command::status::waiting::waiting;
use crate::exit::Exit;
use crate::form::operation::OperationForm;
use crate::form::repair::{ReapingForm, held_up};
use crate::lookup;
use crate::members::Members;
use crate::output::{Cell, Column, Document, Item, cell, or_dash};
use crate::problem::Stop;
use crate::units::{bytes_for_people, count, duration_for_people, percent};
use crate::verb::{Effect, Verb};

/// How long one node may take to answer before it counts as down, unless --timeout says otherwise.
const PATIENCE: Duration = Duration::from_secs(2);

/// Show which nodes are up, how much they hold, and any problems.
///
/// This asks all members at once, and does not wait for one that the others see as down.
///
/// The first letter is liveness: U up, D down (it does not answer, or the other members do not hear it). The second is N
/// normal, J joining, L leaving, D draining or drained, X given up for lost, or W waiting with an empty store.
///
/// OWNED is the share of partitions of which the node holds a replica. TARGET is the share that its weight gives it, or its
/// final share while the ring changes. LOAD is the size of its records. HINTS counts writes that it holds for others.
/// UNCOMPARED counts partitions that it has not compared with other owners since it started; its "not found" does not count
/// there yet. STATE is its version of the declared state.
///
/// Exits 0 if all is well, 10 if a node is down or not compared yet, 11 if reads or writes fail in any partition.
///
/// --from all shows instead each node's own view of the others, and which nodes have an old ring. It exits 10 if any node is
/// suspect, down, silent or behind.
#[derive(Debug, Args)]
pub(super) struct Status {
    /// Show the others as this node sees them, or as `all` nodes do.
    #[arg(long, value_name = "NODE|all")]
    from: Option<Name>,
}

impl Verb for Status {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl status",
        "dynamo-ctl status -o wide",
        "dynamo-ctl status --from all",
        "dynamo-ctl status --watch",
        "dynamo-ctl status --until '.health == \"healthy\"' --timeout 5m",
        "dynamo-ctl status --jq '.findings[]'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let within = app.global.timeout.unwrap_or(PATIENCE);
        let members = match Members::find_within(app, within).await {
            Ok(members) => members,
            Err(Stop::Problem(problem)) if problem.code == "waiting" => {
                let observer = app.observer().await?.with_timeout(within);
                let answers = observer.whoami_of_all(observer.addresses()).await;
                app.output.document(&waiting(answers))?;
                app.output.note("no cluster yet; `dynamo-ctl cluster init` creates it out of waiting nodes");
                return Ok(Exit::Unavailable);
            }
            Err(stop) => return Err(stop),
        };
        if let Some(from) = &self.from {
            return from::run(app, &members, from, within).await;
        }
        let nodes: Vec<NodeView> = members.with_lost().cloned().collect();
        let asked = census::each(&nodes, within);
        let (map, ring, answers, clocks, ending, outdated) = tokio::join!(
            members.map(),
            members.ring(),
            members.observer().status_of_each(&asked),
            clocks::wrong(members.observer(), &nodes, &asked),
            certificates::ending(app, members.observer(), &nodes),
            profile::outdated(app, &members)
        );
        let map = map?;
        // Whoever does not tell the ring has said so by then.
        let mut together = Together::of(&map, ring.ok().as_ref(), &nodes, &answers);
        together.wait_for_the_late(&members, map.version).await;
        let mut document = document(&map, &nodes, answers, &members.view, &together);
        let more: Vec<String> = clocks.into_iter().chain(ending).chain(outdated).collect();
        document.lines.extend(more.iter().map(|line| format!("! {line}")));
        document.head.notices.extend(more);
        app.output.document(&document)?;
        Ok(document.head.exit())
    }
}

/// The cluster as a whole.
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
    /// What somebody should look at some day, though nothing is amiss for those who read and write.
    notices: Vec<String>,
    /// The operation under way.
    operation: Option<OperationForm>,
    /// Changes that wait to be committed.
    staged: Vec<String>,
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

/// One node.
#[derive(Debug, Serialize)]
struct StatusRow {
    code: String,
    name: String,
    id: String,
    address: String,
    zone: String,
    /// Thousandths of all partitions.
    owned_permille: u64,
    /// The same as its weight would have it, or, while the ring changes, as it is to be in the end.
    target_permille: u64,
    partitions_owned: u64,
    /// Unknown where the node does not answer.
    #[serde(flatten)]
    told: Option<NodeReport>,
    /// Why it is down.
    error: Option<String>,
}

/// What a node that answers says of itself.
#[derive(Debug, Serialize)]
struct NodeReport {
    records: u64,
    /// Bytes of its records, without their keys.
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
    /// Records that were set aside.
    quarantined: u64,
    /// Whether it leaves its work to others, so that it can be stopped.
    draining: bool,
    /// Whether nothing is under way there any more.
    drained: bool,
    /// What of the deleted waits to be gone from every owner.
    reaping: ReapingForm,
}

impl NodeReport {
    fn new(status: &NodeStatus, map: &ClusterMap) -> Self {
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
            reaping: ReapingForm::new(&status.reaping, map),
        }
    }
}

fn document(
    map: &ClusterMap,
    nodes: &[NodeView],
    answers: Answers<NodeStatus>,
    view: &ClusterView,
    together: &Together,
) -> Document<StatusHead, StatusRow> {
    let twins = twins(nodes, &answers);
    let answers = nodes.iter().zip(answers);
    let mut items: Vec<StatusRow> =
        answers.map(|(node, (_, answer))| line(map, node, answer, together)).collect();
    items.sort_by(|one, other| one.name.cmp(&other.name));
    let mut findings = findings(map, &items, together);
    findings.extend(twins);
    let unserved = together.unserved;
    let health = match unserved {
        0 if findings.is_empty() => HEALTHY,
        0 => DEGRADED,
        _ => UNAVAILABLE,
    };
    if unserved > 0 {
        let all = map.partitions.count();
        findings.insert(
            0,
            format!("reads or writes fail in {unserved} of {all} partitions; `dynamo-ctl health` tells more"),
        );
    }
    let mut lines = vec![format!(
        "cluster {} ({})  {}  Q={}  ring version {}  {health}",
        map.name,
        map.cluster,
        map.quorum,
        map.partitions.count(),
        view.ring_version
    )];
    let notices = notices(&items, view);
    lines.extend(findings.iter().chain(&notices).map(|line| format!("! {line}")));
    let under_way = view.operations.iter().find(|operation| !operation.state.is_over());
    let operation = under_way.map(|operation| OperationForm::new(operation, view));
    let staged: Vec<String> = view.staged.iter().map(|staged| staged.change.to_string()).collect();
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
    };
    Document { kind: "status", head, lines, items }
}

/// Members as which two machines speak: the others hear them by turns.
fn twins(nodes: &[NodeView], answers: &Answers<NodeStatus>) -> Vec<String> {
    let peers =
        || answers.iter().filter_map(|(_, answer)| answer.as_ref().ok()).flat_map(|status| &status.peers);
    let twins = nodes.iter().filter_map(|node| {
        let heard = peers().find_map(|peer| peer.machines.filter(|_| peer.node == node.node));
        let ([one, other], name) = (heard?, &node.name);
        Some(format!(
            "two machines run as {name}, at {one} and at {other}; `dynamo-ctl explain twin` tells what to do"
        ))
    });
    twins.collect()
}

/// Where a member stands, as declared.
fn letter(status: Standing) -> char {
    match status {
        Standing::Joining => 'J',
        Standing::Leaving => 'L',
        Standing::Lost => 'X',
        _ => 'N',
    }
}

fn line(
    map: &ClusterMap,
    node: &NodeView,
    answer: Result<NodeStatus, ClientError>,
    together: &Together,
) -> StatusRow {
    let owned = map.replicas.iter().filter(|owners| owners.contains(&node.node)).count() as u64;
    let partitions = u64::from(map.partitions.count());
    let target_permille = match &together.targets {
        Some(targets) => targets.get(&node.node).copied().unwrap_or(0) * 1000 / partitions,
        None => node.ideal_millireplicas / partitions,
    };
    let is_cut_off = together.cut_off.contains(&node.name);
    let (told, error) = match answer {
        Ok(status) => (Some(NodeReport::new(&status, map)), is_cut_off.then(|| CUT_OFF.to_owned())),
        Err(error) => (None, Some(error.cause().unwrap_or_else(|| error.to_string()))),
    };
    let state = match &told {
        Some(told) if told.state_version.is_none() => 'W',
        Some(told) if told.draining && letter(node.status) == 'N' => 'D',
        _ => letter(node.status),
    };
    StatusRow {
        code: format!("{}{state}", if error.is_none() { 'U' } else { 'D' }),
        name: node.name.to_string(),
        id: node.node.to_string(),
        address: node.address.to_string(),
        zone: node.zone.to_string(),
        owned_permille: owned * 1000 / partitions,
        target_permille,
        partitions_owned: owned,
        told,
        error,
    }
}

/// What is amiss, each in one line.
fn findings(map: &ClusterMap, lines: &[StatusRow], together: &Together) -> Vec<String> {
    let mut findings = Vec::new();
    for line in lines {
        let name = &line.name;
        let told = match (&line.told, &line.error) {
            (Some(told), None) => told,
            (_, error) => {
                let why = error.as_deref().unwrap_or("it does not answer");
                findings.push(format!("{name} is down: {why}"));
                continue;
            }
        };
        if together.missed.iter().any(|missed| missed.as_str() == name) {
            findings.push(format!(
                "{name} answers here, and some other members do not hear it; `dynamo-ctl status --from all` tells more"
            ));
        }
        match told.state_version {
            None => findings.push(format!("{name} is a member, but waits with an empty store")),
            Some(version) if together.late.iter().any(|late| late.as_str() == name) => {
                let newest = map.version;
                findings
                    .push(format!("{name} has version {version} of the declared state, not {newest} yet"));
            }
            Some(_) => {}
        }
        if told.partitions_uncompared > 0 {
            let count = told.partitions_uncompared;
            findings.push(format!("{name} has {count} partitions not compared since it started"));
        }
        if let Some(why) = &told.refuses_writes {
            findings.push(format!("{name} takes no more writes: {why}"));
        }
    }
    findings
}

/// What waits for somebody, each in one line: deleted keys that cannot go, records that were set aside, nodes that are drained.
fn notices(lines: &[StatusRow], view: &ClusterView) -> Vec<String> {
    let told = || lines.iter().filter_map(|line| Some((&line.name, line.told.as_ref()?)));
    let mut notices = held_up(told().map(|(_, told)| &told.reaping));
    notices.extend(told().filter(|(_, told)| told.quarantined > 0).map(|(name, told)| {
        let records = count(told.quarantined, "record");
        format!("{name} has set {records} aside; `dynamo-ctl repair quarantine list` shows what")
    }));
    notices.extend(told().filter(|(_, told)| told.draining).map(|(name, told)| {
        let far = if told.drained { "is drained and can be stopped" } else { "is draining" };
        format!("{name} {far}; `dynamo-ctl node drain {name} --undo` has it do its share again")
    }));
    let programs: BTreeSet<&str> = told().map(|(_, told)| told.program.as_str()).collect();
    if programs.len() > 1 {
        let programs = programs.into_iter().collect::<Vec<_>>().join(" and ");
        notices.push(format!("members run the releases {programs}; `dynamo-ctl upgrade show` tells who"));
    }
    let is_staged = |node: &NodeView| view.staged.iter().any(|staged| lookup::is_about(&staged.change, node));
    let waiting = view.nodes.iter().filter(|node| node.status == Standing::Waiting && !is_staged(node));
    notices.extend(waiting.map(|node| {
        let (name, typed) = (&node.name, lookup::to_type(&view.nodes, node));
        match lookup::owner_of_name(&view.nodes, node).map(|other| other.status) {
            None => format!("{name} waits to be admitted; `dynamo-ctl node join {typed}` stages that"),
            Some(Standing::Left) => format!(
                "{name} waits under the name of a former member, which is not used again; `dynamo-ctl node show {typed}` tells what helps"
            ),
            Some(_) => format!(
                "another node waits under the name of the member {name}; `dynamo-ctl node show {typed}` tells how it takes its place"
            ),
        }
    }));
    notices
}

impl StatusRow {
    /// A cell of the node's own report, or a dash if the node did not answer.
    fn reported(&self, read: fn(&NodeReport) -> Cell) -> Cell {
        self.told.as_ref().map_or_else(|| cell("-"), read)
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
        Column::new("LOAD", |row| row.reported(|node| cell(bytes_for_people(node.stored_bytes)))),
        Column::new("RECORDS", |row| row.reported(|node| cell(node.records))),
        Column::new("HINTS", |row| row.reported(|node| cell(node.hints))),
        Column::new("CONFLICTS", |row| row.reported(|node| cell(node.conflicts))),
        Column::new("UNCOMPARED", |row| {
            row.reported(|node| cell(node.partitions_uncompared).warning_if(node.partitions_uncompared > 0))
        }),
        Column::new("STATE", |row| row.reported(|node| or_dash(node.state_version))),
        Column::wide("ID", |row| cell(&row.id)),
        Column::wide("BOOT", |row| row.reported(|node| cell(node.boot))),
        Column::wide("PROGRAM", |row| row.reported(|node| cell(&node.program))),
        Column::wide("UPTIME", |row| row.reported(|node| cell(duration_for_people(node.uptime_ms)))),
        Column::wide("DISK USED", |row| row.reported(|node| cell(bytes_for_people(node.disk_used_bytes)))),
        Column::wide("DISK FREE", |row| row.reported(|node| cell(bytes_for_people(node.disk_free_bytes)))),
    ];

    fn name(&self) -> String {
        self.name.clone()
    }
}

#[cfg(test)]
mod tests;
