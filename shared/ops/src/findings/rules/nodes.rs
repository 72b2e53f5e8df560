//! Findings about outdated, empty, full and pending nodes.

use dynamo_types::id::Name;
use dynamo_types::shell::quoted;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::observed::vitals::{EpisodeKind, Loss};
use dynamo_types::wire::status::Liveness;

use super::integrity;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Severity, renewal};
use crate::format::{abbreviate, count, size, time};

/// The time that a member with an empty store may take to contact its peers.
const DISCOVERY_GRACE_MS: u64 = 10_000;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(diverged(snapshot));
    for node in &snapshot.nodes {
        findings.extend(cloned_node(snapshot, node));
        match &node.observed {
            _ if node.status == Status::Lost => findings.push(declared_lost(snapshot, node)),
            Err(_) => {}
            Ok(report) => {
                check_report(snapshot, node, report, findings);
                let missing_files = integrity::missing_files(node, report);
                findings.extend(missing_files.or_else(|| rejected_writes(snapshot, node, report)));
                findings.extend(rebuilding(node, report));
                findings.extend(cpu_starved(snapshot, node, report));
            }
        }
    }
    for name in &snapshot.waiting {
        if let Some(member) = snapshot.nodes.iter().find(|node| node.name == *name) {
            findings.push(name_conflict(snapshot, member));
            continue;
        }
        let what = format!("{name} is waiting to join");
        findings.push(
            Diagnosis::new(Severity::Note, Check::NotAdmitted, what, format!("node join {name}"))
                .of(name)
                .with_evidence("it has contacted the cluster but is not a member")
                .advise("stage the join, then run `plan show` and `plan commit`"),
        );
    }
}

/// Detects a cloned node: peers see the same identity alternate between two addresses.
fn cloned_node(snapshot: &ClusterSnapshot, node: &Member) -> Option<Diagnosis> {
    let name = &node.name;
    let seen =
        snapshot.reports_of(node.node).filter_map(|(reporter, peer)| Some((&reporter.name, peer.machines?)));
    let (witnesses, machines): (Vec<&Name>, Vec<_>) = seen.unzip();
    let [one, other] = machines.first()?;
    let what = format!("two hosts are running as {name}, at {one} and {other}");
    Some(
        Diagnosis::new(Severity::Critical, Check::Twin, what, format!("node show {name}"))
            .of(name)
            .with_evidence(format!("seen at both addresses by {}", abbreviate(&witnesses)))
            .advise(
                "stop the clone, and keep its data directory, which may hold recent writes; it can join as a new node with a new certificate and another directory",
            ),
    )
}

/// A reinstalled host has a member's name, but its certificate has a different node id.
fn name_conflict(snapshot: &ClusterSnapshot, member: &Member) -> Diagnosis {
    let name = &member.name;
    let id = member.node;
    let what = format!("a pending node has the name of member {name} but a different node id");
    if member.status == Status::Lost {
        let operation = snapshot.operation.as_ref();
        let command =
            operation.map_or_else(|| "op list".to_owned(), |operation| format!("op show {}", operation.id));
        return Diagnosis::new(Severity::Note, Check::Stranger, what, command)
            .of(name)
            .with_evidence(format!("that member was declared lost, so its node id {id} can never rejoin"))
            .advise("the name is free once that member's removal has ended; the new node can join then");
    }
    let command = renewal::reissue(snapshot, member, &snapshot.viewpoint.authority_word());
    Diagnosis::new(Severity::Warning, Check::Stranger, what, command)
        .of(name)
        .with_evidence(format!("the name {name} is reserved for node id {id}"))
        .advise("run this on the CA host to give the new host that member's identity; there, install the files, rename the data directory and restart the node, which rebuilds from its peers")
}

/// A node that was declared lost never returns under its id, so no action is needed.
fn declared_lost(snapshot: &ClusterSnapshot, node: &Member) -> Diagnosis {
    let name = &node.name;
    let command = snapshot
        .operation
        .as_ref()
        .map_or_else(|| format!("node show {name}"), |operation| format!("op show {}", operation.id));
    let what = format!("{name} is marked as lost, and other nodes are taking over its replicas");
    Diagnosis::new(Severity::Note, Check::Down, what, command).of(name).with_evidence(format!(
        "it is still in the preference lists of {}",
        count(node.replicas.into(), "partition")
    ))
}

/// One finding for both sides. Which of them has the right data is for the operator to say.
fn diverged(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let mut others =
        snapshot.responding().map(|(_, report)| &report.diverged).max_by_key(|names| names.len())?.clone();
    let side =
        snapshot.responding().filter(|(_, report)| report.diverged.iter().any(|name| others.contains(name)));
    let mut side: Vec<String> = side.map(|(node, _)| node.name.to_string()).collect();
    if side.is_empty() {
        return None;
    }
    side.sort();
    others.sort();
    let what = format!(
        "the cluster metadata of {} has diverged from that of {}",
        abbreviate(&side),
        abbreviate(&others)
    );
    let mut finding = Diagnosis::new(Severity::Critical, Check::Diverged, what, "status --from all")
        .with_evidence("they exchange no records, and each side may hold writes that the other lacks");
    let suspended = snapshot.responding().filter(|(_, report)| report.is_suspended);
    let mut suspended: Vec<String> = suspended.map(|(node, _)| node.name.to_string()).collect();
    suspended.sort();
    if !suspended.is_empty() {
        finding = finding.with_evidence(format!(
            "declared lost by the other side, and serving nothing: {}",
            abbreviate(&suspended)
        ));
    }
    Some(finding.advise(
        "choose the side to keep; save the other side's writes with `export --from-node`, then stop its nodes: see dynamo-troubleshooting(7)",
    ))
}

/// Missing or outdated cluster metadata.
fn metadata(snapshot: &ClusterSnapshot, name: &Name, report: &Observed) -> Option<Diagnosis> {
    let latest = snapshot.state_version;
    let finding = match report.state_version {
        None if report.uptime_ms < DISCOVERY_GRACE_MS => {
            let what = format!("{name} {} and is contacting its peers", Loss::Empty.words());
            Diagnosis::new(Severity::Warning, Check::Refill, what, "repair status")
                .with_evidence("it will rebuild automatically")
        }
        None => {
            let what = format!("{name} is a member but has an empty store");
            Diagnosis::new(Severity::Critical, Check::EmptyMember, what, format!("node show {name}"))
                .advise("check on its host that the right data directory is mounted; only if that is lost, let the node rebuild or replace it")
                .with_evidence("it has no cluster metadata and no data")
        }
        Some(version) if version < latest => {
            let what = format!("{name} has cluster metadata version {version}; the latest is {latest}");
            Diagnosis::new(Severity::Warning, Check::OldState, what, "status --from all")
                .with_evidence(visible_peers(snapshot, report))
        }
        Some(_) => return None,
    };
    Some(finding.of(name))
}

fn check_report(snapshot: &ClusterSnapshot, node: &Member, report: &Observed, findings: &mut Vec<Diagnosis>) {
    let name = &node.name;
    findings.extend(metadata(snapshot, name, report));
    if let Some(drain) = &report.drain {
        let what = format!(
            "{name} {} (for {})",
            if drain.is_drained() { "is drained" } else { "is draining" },
            time(drain.since_ms)
        );
        let left = format!(
            "it is still coordinating {} and holds {} for live nodes",
            count(drain.coordinating, "request"),
            count(drain.hints, "hint")
        );
        findings.push(
            Diagnosis::new(Severity::Note, Check::Drained, what, format!("node drain {name} --undo"))
                .of(name)
                .with_evidence(left)
                .advise("before you stop it, check the quorums with `node drain --dry-run`"),
        );
    }
    let uncompared = report.partitions_owned.saturating_sub(report.partitions_compared);
    if uncompared as usize > report.lacking.len() {
        let what = format!("{name} has yet to catch up on {}", count(uncompared.into(), "partition"));
        let is_overdue = report.uptime_ms > snapshot.criteria.compared_within_ms;
        let severity = if is_overdue { Severity::Warning } else { Severity::Note };
        findings.push(
            Diagnosis::new(severity, Check::Uncompared, what, "repair status")
                .of(name)
                .with_evidence("its \"not found\" responses for them do not count towards R")
                .advise(
                    "it catches up automatically while it has disk space and can reach the other replicas",
                ),
        );
    }
}

fn rejected_writes(snapshot: &ClusterSnapshot, node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let why = report.store.refuses_writes.as_ref()?;
    let since_ms = report.began_ms(EpisodeKind::RefusedWrites);
    let what = format!("{name} is rejecting writes{}", snapshot.since(since_ms));
    let finding = |what| {
        Diagnosis::new(Severity::Critical, Check::Refuses, what, format!("node show {name}"))
            .of(name)
            .since(since_ms)
    };
    let free = report.store.disk_free_bytes;
    let Some(machine) = node.background.machine.as_ref().filter(|machine| free < machine.disk_free_bytes_min)
    else {
        return Some(
            finding(what)
                .with_evidence(why)
                .advise("it resumes writes automatically once there is free space"),
        );
    };
    let largest = format!("du -axh \"$(stat -c %m {})\" | sort -h | tail", quoted(&machine.data_dir));
    let finding =
        finding(format!("{what}: {} free, {} required", size(free), size(machine.disk_free_bytes_min)))
            .with_evidence(format!(
                "the store in {} uses {}",
                machine.data_dir,
                size(report.store.disk_used_bytes)
            ))
            .advise("free disk space, but do not delete store files, or start new nodes and run `dynamo-ctl node join NEW --wait`; writes resume automatically");
    Some(finding.with_host_command(snapshot, node, |_| Some(largest)))
}

fn rebuilding(node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let lacking = report.lacking.len() as u64;
    if lacking == 0 {
        return None;
    }
    let loss = node.background.machine.as_ref().and_then(|machine| machine.loss);
    let owned = u64::from(report.partitions_owned).max(lacking);
    let percent = (owned - lacking) * 100 / owned;
    let what =
        format!("{name} {} and is rebuilding: {percent}%", loss.map_or("is missing data", Loss::words));
    let finding = Diagnosis::new(Severity::Warning, Check::Refill, what, "repair status")
        .with_evidence(format!("its responses do not count yet for {}", count(lacking, "partition")))
        .advise("keep the other replicas running; `status` shows the rate and time remaining");
    Some(finding.of(name).since(loss.and_then(|loss| report.began_ms(EpisodeKind::Refill(loss)))))
}

fn cpu_starved(snapshot: &ClusterSnapshot, node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let late_ms = report.recent.sum.late_us / 1000;
    let stalls = report.episodes().filter(|episode| episode.kind == EpisodeKind::Pause);
    let is_often =
        stalls.filter(|episode| snapshot.now_ms.saturating_sub(episode.from_ms) < 30_000).count() > 2;
    // A single stall has already ended by the time the node reports it.
    let is_over = !is_often && report.ended_recently(EpisodeKind::Pause, snapshot.now_ms);
    (late_ms > snapshot.criteria.late_ms && !is_over).then(|| {
        let what = format!("{name} is CPU-starved");
        Diagnosis::new(Severity::Warning, Check::Late, what, format!("latency --node {name}"))
            .of(name)
            .with_evidence(format!("scheduling delay: {late_ms} ms"))
            .with_host_command(snapshot, node, |_| Some("top -b -n 1 | head -n 15".to_owned()))
    })
}

/// Describes which peers a node sees as up.
fn visible_peers(snapshot: &ClusterSnapshot, report: &Observed) -> String {
    let up = report.peers.iter().filter(|peer| peer.liveness == Liveness::Up);
    let names: Vec<String> = up.map(|peer| snapshot.name_of(peer.node)).collect();
    if names.is_empty() { "it sees no peers".to_owned() } else { format!("it sees {}", abbreviate(&names)) }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::cluster::Revoked;
    use dynamo_types::wire::status::DrainStatus;

    use super::*;
    use crate::findings::facts::CertificateFacts;
    use crate::findings::sample::{NOON_MS, healthy, none, only, operation, report_mut, summary_of};

    #[test]
    fn a_new_node_is_not_told_to_take_the_id_of_a_lost_member() {
        let mut snapshot = healthy();
        snapshot.nodes[2].status = Status::Lost;
        snapshot.waiting = vec![snapshot.nodes[2].name.clone()];
        let findings = snapshot.diagnose();
        let stranger = findings.iter().find(|finding| finding.code == Check::Stranger).unwrap();
        assert!(!stranger.command.contains("--node-id"), "{stranger:?}");
    }

    #[test]
    fn fewer_members_than_replicas_are_a_warning() {
        let mut snapshot = healthy();
        snapshot.nodes.truncate(2);
        let findings = snapshot.diagnose();
        let few = findings.iter().find(|finding| finding.code == Check::ReplicationFactor).unwrap();
        assert_eq!(
            (few.severity, few.what.as_str()),
            (Severity::Warning, "the replication factor is 3, but there are only 2 members")
        );
    }

    #[test]
    fn distinguishes_down_from_unreachable() {
        let mut snapshot = healthy();
        snapshot.nodes[2].observed = Err("no answer within 2 s".into());
        assert_eq!(
            only(&snapshot, "down").what,
            "node-3 has not responded",
            "the others may not have noticed yet"
        );
        snapshot.nodes[2].background.is_heard_by_others = true;
        let reached = only(&snapshot, "unreachable");
        assert_eq!((reached.severity, reached.command.as_str()), (Severity::Warning, "status --from all"));
        for number in [1, 2, 4] {
            for peer in &mut report_mut(&mut snapshot, number).peers {
                if peer.node.0 == 3 {
                    peer.liveness = Liveness::Down;
                    peer.since_ms = 61_000;
                }
            }
        }
        snapshot.nodes[2].background.is_heard_by_others = false;
        snapshot.nodes[2].background.heard_ms = Some(NOON_MS - 61_000);
        let down = only(&snapshot, "down");
        assert_eq!(
            (down.severity, down.what.as_str()),
            (Severity::Critical, "node-3 is down for 1m1s, since 11:58:59")
        );
        assert_eq!(down.command, "node show node-3");
        assert_eq!(down.evidence, ["no answer within 2 s", "reported down by node-1, node-2, node-4"]);
    }

    #[test]
    fn responding_node_that_peers_report_down_is_cut_off() {
        let mut snapshot = healthy();
        let gives_up = |snapshot: &mut ClusterSnapshot, number| {
            report_mut(snapshot, number).peers.iter_mut().filter(|peer| peer.node.0 == 3).for_each(|peer| {
                peer.liveness = Liveness::Down;
            });
        };
        gives_up(&mut snapshot, 1);
        let some = only(&snapshot, "cut-off");
        assert_eq!(
            (some.severity, &*some.what),
            (Severity::Warning, "node-1 has received nothing from node-3; the other direction works")
        );
        for number in [2, 4] {
            gives_up(&mut snapshot, number);
        }
        let all = only(&snapshot, "cut-off");
        assert_eq!(all.what, "node-3 responds to this host, but is cut off from its peers");
        assert_eq!((all.severity, all.node.as_deref()), (Severity::Critical, Some("node-3")));
        assert_eq!(all.evidence, ["reported down by node-1, node-2, node-4"]);
        snapshot.nodes[2].observed = Err("no answer".into());
        assert!(none(&snapshot, "cut-off"), "then it is down");
    }

    #[test]
    fn cloned_node_is_reported_with_both_addresses() {
        let mut snapshot = healthy();
        let machines = ["10.0.0.3:7400", "10.0.0.9:7400"].map(|address| address.parse().unwrap());
        for number in [1, 4] {
            let peers = report_mut(&mut snapshot, number).peers.iter_mut();
            peers.filter(|peer| peer.node.0 == 3).for_each(|peer| peer.machines = Some(machines));
        }
        let cloned_node = only(&snapshot, "twin");
        assert_eq!(cloned_node.what, "two hosts are running as node-3, at 10.0.0.3:7400 and 10.0.0.9:7400");
        assert_eq!(cloned_node.evidence, ["seen at both addresses by node-1, node-4"]);
    }

    #[test]
    fn blames_isolated_node_instead_of_its_peers() {
        let mut snapshot = healthy();
        let hears_nobody = |report: &mut Observed| {
            report.peers.iter_mut().for_each(|peer| peer.liveness = Liveness::Down);
        };
        hears_nobody(report_mut(&mut snapshot, 3));
        for number in [1, 2, 4] {
            let peers = report_mut(&mut snapshot, number).peers.iter_mut();
            peers.filter(|peer| peer.node.0 == 3).for_each(|peer| peer.liveness = Liveness::Down);
        }
        assert_eq!(only(&snapshot, "cut-off").node.as_deref(), Some("node-3"));
        snapshot.nodes.truncate(2);
        (1..=2).for_each(|number| hears_nobody(report_mut(&mut snapshot, number)));
        let both = snapshot.diagnose().into_iter().filter(|finding| finding.code == Check::CutOff);
        assert_eq!(both.count(), 2, "of two, nobody knows who is to blame");
    }

    #[test]
    fn suggests_renewing_revoked_or_expired_certificate() {
        let mut snapshot = healthy();
        let certificate = CertificateFacts {
            whose: "node-3".into(),
            node: Some("node-3".parse().unwrap()),
            file: "node-3/node-3.pem".into(),
            until_ms: Some(u64::MAX),
            validity: None,
            authority: None,
            revoked: Some(Revoked {
                serial: "5e".into(),
                holder: None,
                at_ms: NOON_MS,
                by: "admin ann".into(),
            }),
        };
        snapshot.certificates = vec![certificate.clone()];
        report_mut(&mut snapshot, 3).peers.iter_mut().for_each(|peer| peer.liveness = Liveness::Down);
        let renewal = "cert renew node-3/node-3.pem --dir authority";
        let revoked = only(&snapshot, "cut-off");
        assert_eq!((revoked.node.as_deref(), revoked.command.as_str()), (Some("node-3"), renewal));
        assert_eq!(revoked.evidence, ["5e was revoked on 2026-11-22 by admin ann"]);

        snapshot.certificates = vec![CertificateFacts { until_ms: None, revoked: None, ..certificate }];
        snapshot.nodes[2].observed = Err("its certificate has expired".into());
        for number in [1, 2, 4] {
            report_mut(&mut snapshot, number)
                .peers
                .iter_mut()
                .for_each(|peer| peer.liveness = Liveness::Down);
        }
        assert_eq!(only(&snapshot, "down").command, renewal);
    }

    #[test]
    fn lost_node_gets_no_restart_advice() {
        let mut snapshot = healthy();
        snapshot.nodes[2].observed = Err("no answer".into());
        snapshot.nodes[2].status = Status::Lost;
        let (severity, _, command) = summary_of(&snapshot, "down");
        assert_eq!((severity, command.as_str()), (Severity::Note, "node show node-3"));
        snapshot.operation = Some(operation());
        assert_eq!(summary_of(&snapshot, "down").2, "op show 0000000000000001");
    }

    #[test]
    fn a_node_that_was_drained_is_a_note() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).drain =
            Some(DrainStatus { since_ms: 61_000, coordinating: 0, hints: 0 });
        assert_eq!(
            summary_of(&snapshot, "drained"),
            (Severity::Note, Some("node-2".into()), "node drain node-2 --undo".into())
        );
    }

    #[test]
    fn reports_empty_outdated_and_full_nodes() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 1).state_version = None;
        report_mut(&mut snapshot, 2).state_version = Some(6);
        report_mut(&mut snapshot, 3).store.refuses_writes = Some("the disk is full".into());
        assert_eq!(summary_of(&snapshot, "empty-member").1.as_deref(), Some("node-1"));
        assert_eq!(
            summary_of(&snapshot, "old-state"),
            (Severity::Warning, Some("node-2".into()), "status --from all".into())
        );
        assert_eq!(only(&snapshot, "refuses").evidence, ["the disk is full"]);
    }

    #[test]
    fn slow_catch_up_becomes_a_warning() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).partitions_compared = 4;
        report_mut(&mut snapshot, 2).uptime_ms = 10_000;
        assert_eq!(summary_of(&snapshot, "uncompared").0, Severity::Note);
        report_mut(&mut snapshot, 2).uptime_ms = 600_000;
        assert_eq!(summary_of(&snapshot, "uncompared").0, Severity::Warning);
    }

    #[test]
    fn pending_node_is_a_note_and_starved_node_a_warning() {
        let mut snapshot = healthy();
        snapshot.waiting.push("node-9".parse().unwrap());
        report_mut(&mut snapshot, 1).recent.sum.late_us = 900_000;
        assert_eq!(
            summary_of(&snapshot, "not-admitted"),
            (Severity::Note, Some("node-9".into()), "node join node-9".into())
        );
        assert_eq!(summary_of(&snapshot, "late").0, Severity::Warning);
        snapshot.former = snapshot.waiting.clone();
        assert!(none(&snapshot, "stranger") && !none(&snapshot, "not-admitted"), "a former name can return");
    }
}
