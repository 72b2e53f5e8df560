//! Findings: what of everything an operator should know, the worst first. Each rule is a function of its own. From where on it
//! speaks say the thresholds that `dynamo-ctl doctor` has, too, or a number here.

use std::collections::BTreeMap;

use dynamo_client::findings::Thresholds;
use shared::id::NodeId;
use shared::wire::look::Liveness;

use crate::clock::Mode;
use crate::event_log::EntryKind;
use crate::freshness::Freshness;
use crate::model::Model;
use crate::model::finding::{Finding, Severity};
use crate::model::latency::{Latency, decides_too_often};
use crate::model::nodes::NodeRow;
use crate::model::scene::Scene;
use crate::text;

/// From how many times the average on a node has too much.
const SKEW_MOST: f64 = 1.5;

/// Below so many operations a second nothing is said of skew or latency: it would be noise.
const OPS_LEAST: f64 = 20.0;

/// A node that starts so often within [`STARTS_WITHIN_MS`] does not stay up.
const STARTS_LEAST: usize = 3;

/// Ten minutes, in milliseconds.
const STARTS_WITHIN_MS: u64 = 600_000;

/// What there is to know.
pub fn of(scene: &Scene<'_>, model: &Model) -> Vec<Finding> {
    let settings = &scene.app.settings;
    let mut findings = Findings { ctl: &settings.ctl, thresholds: &settings.thresholds, found: Vec::new() };
    notices(scene, &mut findings);
    // Of what is as bad that comes first which the others only explain: on a low screen there is one line.
    quorums(model, &mut findings);
    requests(model, &mut findings);
    nodes(model, &mut findings);
    starts(scene, &mut findings);
    operations(model, &mut findings);
    load(model, &mut findings);
    latency(&model.writes, "writes", &mut findings);
    latency(&model.reads, "reads", &mut findings);
    upkeep(model, &mut findings);
    clocks(scene, &mut findings);
    let mut found = findings.found;
    found.sort_by_key(|finding| finding.severity);
    found
}

struct Findings<'a> {
    ctl: &'a str,
    thresholds: &'a Thresholds,
    found: Vec<Finding>,
}

impl Findings<'_> {
    fn add(
        &mut self,
        severity: Severity,
        code: &'static str,
        node: Option<&str>,
        text: String,
        command: &str,
    ) {
        let command = if command.is_empty() { String::new() } else { format!("{} {command}", self.ctl) };
        self.found.push(Finding { severity, code, text, node: node.map(str::to_owned), command });
    }
}

fn notices(scene: &Scene<'_>, findings: &mut Findings<'_>) {
    for notice in &scene.app.notices {
        findings.add(Severity::Note, "notice", None, notice.clone(), "");
    }
}

fn nodes(model: &Model, findings: &mut Findings<'_>) {
    for row in &model.nodes.rows {
        node(model, row, findings);
    }
}

fn node(model: &Model, row: &NodeRow, findings: &mut Findings<'_>) {
    let (name, show) = (row.name.as_str(), row.command());
    match row.freshness {
        Some(Freshness::Down) if row.is_cut_off => {
            let text = format!("{name} answers here, and the others do not hear it");
            findings.add(Severity::Critical, "cut-off", Some(name), text, "status --from all");
        }
        Some(Freshness::Down) => down(model, row, &show, findings),
        Some(Freshness::Stale) => {
            let silent = text::duration(row.silent_ms.unwrap_or(0));
            findings.add(
                Severity::Warning,
                "stale",
                Some(name),
                format!("{name} silent for {silent}"),
                &show,
            );
        }
        Some(Freshness::Live) if is_missed(model, row) => {
            let text = format!("{name} answers here, and some others do not hear it");
            findings.add(Severity::Warning, "cut-off", Some(name), text, "status --from all");
        }
        Some(Freshness::Live) | None => {}
    }
    if let Some((free, used)) = row.disk_free_bytes.zip(row.disk_used_bytes)
        && free.saturating_mul(1_000)
            < free.saturating_add(used).saturating_mul(findings.thresholds.disk_free_permille)
    {
        let text = format!("{name} has {}B of disk left", text::count(Some(free)));
        findings.add(Severity::Warning, "disk", Some(name), text, &show);
    }
    if row.late_us.is_some_and(|late_us| late_us / 1_000 >= findings.thresholds.late_ms) {
        let late = text::latency(row.late_us);
        let text = format!("{name} runs {late} late: it wants for a processor");
        findings.add(Severity::Warning, "late", Some(name), text, &show);
    }
    // While an operation runs versions follow each other faster than they are heard.
    let newest = model.head.state_version.filter(|_| model.moves.running().is_none());
    if let Some((has, newest)) = row.state_version.zip(newest).filter(|(has, newest)| has < newest) {
        let text = format!("{name} has state {has}, others {newest}");
        findings.add(Severity::Note, "old-state", Some(name), text, "status");
    }
}

/// How the others see a node. Who is cut off sees everybody down, which says nothing of them.
fn views(model: &Model, row: &NodeRow) -> Vec<Liveness> {
    let nodes = &model.nodes;
    let Some(place) = nodes.rows.iter().position(|other| other.name == row.name) else { return Vec::new() };
    let observers = nodes.rows.iter().zip(&nodes.seen).filter(|(observer, _)| !observer.is_cut_off);
    observers.filter_map(|(_, seen)| seen.get(place).copied().flatten()).collect()
}

fn is_missed(model: &Model, row: &NodeRow) -> bool {
    views(model, row).contains(&Liveness::Down)
}

fn down(model: &Model, row: &NodeRow, show: &str, findings: &mut Findings<'_>) {
    let (name, views) = (row.name.as_str(), views(model, row));
    if !views.is_empty() && views.iter().all(|view| *view == Liveness::Up) {
        let text = format!("{name} does not answer here, and others see it up");
        return findings.add(Severity::Warning, "unreachable", Some(name), text, "status --from all");
    }
    let silent = row.silent_ms.map(|ms| format!(" {}", text::duration(ms))).unwrap_or_default();
    let hinted = row.hinted.filter(|hints| *hints > 0);
    let hinted = hinted.map(|hints| format!(", {} hinted", text::count(Some(hints)))).unwrap_or_default();
    findings.add(Severity::Critical, "down", Some(name), format!("{name} down{silent}{hinted}"), show);
}

/// Whoever starts over and over: each time it is up again before anybody misses it.
fn starts(scene: &Scene<'_>, findings: &mut Findings<'_>) {
    let from_ms = scene.at_ms.saturating_sub(STARTS_WITHIN_MS);
    let entries = scene.app.world.event_log.between(from_ms, scene.at_ms.saturating_add(1_000));
    let mut starts: BTreeMap<NodeId, usize> = BTreeMap::new();
    for node in entries.filter(|entry| entry.kind == EntryKind::Start).filter_map(|entry| entry.node) {
        *starts.entry(node).or_default() += 1;
    }
    for (node, starts) in starts.into_iter().filter(|(_, starts)| *starts >= STARTS_LEAST) {
        let name = scene.name(node);
        let text = format!("{name} has started {starts} times in 10 minutes");
        let command = format!("audit list --node {name}");
        findings.add(Severity::Warning, "restarts", Some(&name), text, &command);
    }
}

fn quorums(model: &Model, findings: &mut Findings<'_>) {
    let (lost, short) = (model.ring.partitions_without_quorum, model.ring.partitions_short_of_owners);
    let all = model.head.partitions.unwrap_or(0);
    if lost > 0 {
        let have = if lost == 1 { "has" } else { "have" };
        let text = format!("{lost} of {all} partitions {have} no quorum");
        findings.add(Severity::Critical, "no-quorum", None, text, "health");
    }
    if short > 0 {
        let (are, their) = if short == 1 { ("is", "its") } else { ("are", "their") };
        let text = format!("{short} of {all} partitions {are} one owner from losing {their} quorum");
        findings.add(Severity::Warning, "short-quorum", None, text, "health");
    }
}

fn requests(model: &Model, findings: &mut Findings<'_>) {
    if let Some(rate) = model.head.failures_per_s.filter(|rate| *rate > 0.0) {
        let text = format!("{} requests a second fail", text::amount(Some(rate)));
        findings.add(Severity::Critical, "failures", None, text, "health");
    }
}

fn operations(model: &Model, findings: &mut Findings<'_>) {
    for operation in model.moves.operations.iter().filter(|operation| !operation.is_over) {
        let share = operation.done_share * 100.0;
        let left = operation.left_ms.map(|ms| format!(" {}", text::duration(ms))).unwrap_or_default();
        let text = format!("{} {share:.0}%{left}", operation.what);
        match &operation.stalled {
            Some(why) => {
                let (text, show) = (format!("{text}: stalled, {why}"), format!("op show {}", operation.id));
                findings.add(Severity::Warning, "stalled", None, text, &show);
            }
            None => {
                findings.add(Severity::Note, "operation", None, text, &format!("op wait {}", operation.id));
            }
        }
    }
    if model.moves.is_paused {
        findings.add(Severity::Warning, "paused", None, "transfers are paused".into(), "transfer resume");
    }
    if !model.moves.staged.is_empty() {
        let text =
            format!("{} staged, not committed: {}", model.moves.staged.len(), model.moves.staged.join(", "));
        findings.add(Severity::Note, "staged", None, text, "plan show");
    }
}

fn load(model: &Model, findings: &mut Findings<'_>) {
    if let Some(hot) = &model.ring.hottest {
        let key = model.ring.keys.iter().find(|key| key.range == hot.range);
        // A key that makes up most of its range is what is hot, and not the range.
        let key = key.filter(|key| key.ops_per_s >= hot.ops_per_s / 2.0);
        let what = key.map(|key| format!(", key {}", key.key)).unwrap_or_default();
        let text = format!(
            "range {} on {} is asked for {:.0} times as often as the others{what}",
            hot.range,
            hot.owners.join(","),
            hot.times_median
        );
        let command = key.map_or("ring show", |key| key.command.as_str());
        findings.add(Severity::Note, "hot-range", None, text, command);
    }
    let ops: f64 = model.nodes.rows.iter().filter_map(|row| row.ops_per_s).sum();
    if let Some(skew) = model.nodes.skew.filter(|skew| *skew >= SKEW_MOST && ops >= OPS_LEAST) {
        let most = model
            .nodes
            .rows
            .iter()
            .max_by(|a, b| a.load_share.unwrap_or(0.0).total_cmp(&b.load_share.unwrap_or(0.0)));
        let name = most.map(|row| row.name.as_str());
        let text = format!("{} answers {skew:.2} times the average", name.unwrap_or("one node"));
        findings.add(Severity::Warning, "skew", name, text, "plan propose --objective load");
    }
}

fn latency(latency: &Latency, what: &str, findings: &mut Findings<'_>) {
    if latency.done_per_s.unwrap_or(0.0) < OPS_LEAST {
        return;
    }
    if let Some(p99_us) = latency.p99_now_us.filter(|p99_us| *p99_us > latency.objective_us) {
        let text = format!(
            "{what} p99 {}, objective {}",
            text::latency(Some(p99_us)),
            text::latency(Some(latency.objective_us))
        );
        findings.add(Severity::Warning, "objective", None, text, "latency");
    }
    let replicas = latency.replicas.len();
    let slow = latency.replicas.first().filter(|_| replicas > 2);
    if let Some(slow) = slow.filter(|slow| decides_too_often(slow.decides_share, replicas)) {
        let text = format!(
            "{} decides {:.0}% of {what}, p99 {}",
            slow.name,
            slow.decides_share * 100.0,
            text::latency(slow.p99_us)
        );
        findings.add(Severity::Note, "slow-replica", Some(&slow.name), text, "latency");
    }
}

fn upkeep(model: &Model, findings: &mut Findings<'_>) {
    let upkeep = &model.upkeep;
    // The hints of a node that is down are told with it.
    let is_down = |name: &str| {
        let mut rows = model.nodes.rows.iter();
        rows.any(|row| row.name == name && row.freshness == Some(Freshness::Down))
    };
    let old_ms = findings.thresholds.hints_age_ms;
    let old = upkeep.hints.iter().filter(|hint| hint.age_ms >= old_ms && !is_down(&hint.owner));
    if let Some(oldest) = old.clone().next() {
        let hints: u64 = old.map(|hint| hint.hints).sum();
        let text = format!(
            "{} hints wait, the oldest {} at {} for {}",
            text::count(Some(hints)),
            text::duration(oldest.age_ms),
            oldest.keeper,
            oldest.owner
        );
        findings.add(Severity::Warning, "hints", Some(&oldest.owner), text, "hint list");
    }
    let many = findings.thresholds.conflicts_least;
    if let Some(conflicts) = upkeep.conflicts.filter(|conflicts| *conflicts >= many) {
        let text = format!("{} keys have siblings", text::count(Some(conflicts)));
        findings.add(Severity::Note, "siblings", None, text, "conflict stats");
    }
    if let Some(quarantined) = upkeep.quarantined.filter(|quarantined| *quarantined > 0) {
        let text = format!("{} records are set aside", text::count(Some(quarantined)));
        findings.add(Severity::Warning, "quarantine", None, text, "repair quarantine list");
    }
    if upkeep.reaping_waiting_ms >= findings.thresholds.reaping_age_ms {
        let by = upkeep.held_up.first().map(|by| format!(": {by}")).unwrap_or_default();
        let text = format!("reaping has waited {}{by}", text::duration(upkeep.reaping_waiting_ms));
        findings.add(Severity::Note, "reaping", None, text, "repair status");
    }
}

/// By how much this machine's clock is ahead, where all others agree that it is, milliseconds.
fn own_clock_ahead_ms(scene: &Scene<'_>, difference_ms: u64) -> Option<i64> {
    let world = &scene.app.world;
    let live = world.sources.values().filter(|source| source.freshness(world.now_ms) == Freshness::Live);
    let behind_ms: Vec<i64> = live.map(|source| source.behind_ms).collect();
    let (least_ms, most_ms) = (*behind_ms.iter().min()?, *behind_ms.iter().max()?);
    let is_agreed =
        behind_ms.len() > 1 && !behind_ms.contains(&0) && most_ms.abs_diff(least_ms) <= difference_ms;
    is_agreed.then_some(most_ms)
}

fn off(ms: i64) -> String {
    let way = if ms > 0 { "ahead" } else { "behind" };
    format!("{} {way}", text::duration(ms.unsigned_abs()))
}

fn clocks(scene: &Scene<'_>, findings: &mut Findings<'_>) {
    if scene.app.clock.mode() == Mode::Frozen {
        return;
    }
    let own_ahead_ms = own_clock_ahead_ms(scene, findings.thresholds.clock_difference_ms);
    if let Some(ahead_ms) = own_ahead_ms {
        let text = format!("this machine's clock is {}", off(ahead_ms));
        findings.add(Severity::Warning, "own-clock", None, text, "");
    }
    for source in scene.app.world.sources.values() {
        let Some(name) = source.node.map(|node| scene.name(node)) else { continue };
        let refuses = source.status.as_ref().and_then(|status| status.store.refuses_writes.as_ref());
        if let (Some(why), true) = (refuses, source.trouble.is_none()) {
            let text = format!("{name} refuses writes: {why}");
            findings.add(Severity::Critical, "refuses", Some(&name), text, &format!("node show {name}"));
        }
        if source.behind_ms != 0 && own_ahead_ms.is_none() {
            let text = format!("the clock of {name} is {}", off(-source.behind_ms));
            findings.add(Severity::Warning, "clock", Some(&name), text, &format!("node show {name}"));
        }
    }
}
