//! Findings about nodes that do not respond. A node is called down only after its peers have had time to
//! notice.

use std::cmp::Reverse;

use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::observed::checkup::ReceivedStartFailure;
use dynamo_types::wire::observed::vitals::LastWords;
use dynamo_types::wire::status::Liveness;

use super::quorums;
use crate::findings::renewal::Renewal;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity, Step, Viewpoint, remedy};
use crate::format::{abbreviate, count, time};
use crate::peer_cache::LastSeen;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let members = snapshot.nodes.iter().filter(|node| node.status != Status::Lost);
    let mut silent: Vec<_> = members.filter_map(|node| Some((node, node.observed.as_ref().err()?))).collect();
    if snapshot.responding().next().is_none() {
        findings.push(all_down(&snapshot.viewpoint, snapshot.now_ms, &snapshot.last_seen()));
    }
    let regained =
        if silent.len() > 1 { quorums::regained(snapshot) } else { std::collections::BTreeMap::new() };
    silent.sort_by_key(|(node, _)| Reverse(regained.get(&node.node)));
    let has_majority = silent.is_empty() || snapshot.has_majority();
    for (node, why) in silent {
        let mut finding = unresponsive_node(snapshot, node, has_majority).of(&node.name);
        finding.evidence.insert(0, why.clone());
        let gain = |partitions: &u64| {
            format!("bringing this node back restores quorum for {}", count(*partitions, "partition"))
        };
        finding.evidence.extend(regained.get(&node.node).map(gain));
        findings.push(finding);
    }
}

/// The finding for a cluster in which no member responds.
pub fn all_down(viewpoint: &Viewpoint, now_ms: u64, members: &[LastSeen]) -> Diagnosis {
    let what = "no node responds: all are down, or unreachable from this host";
    let mut finding = Diagnosis::new(Severity::Critical, Check::AllDown, what, "profile show").advise(
        "start the nodes in any order, each in its own shell; acknowledged writes are on their disks",
    );
    for LastSeen { name, address, at_ms, host, start } in members {
        let seen = at_ms.map_or_else(String::new, |at_ms| {
            format!(", last seen at {}", viewpoint.clock_time(at_ms, now_ms))
        });
        finding = finding.with_evidence(format!("{name} at {address}{seen}"));
        finding
            .steps
            .extend(host.as_ref().zip(start.as_ref()).map(|(host, start)| Step::at(viewpoint, host, start)));
    }
    finding
}

fn unresponsive_node(snapshot: &ClusterSnapshot, node: &Member, has_majority: bool) -> Diagnosis {
    let name = &node.name;
    let known = &node.background;
    let up = snapshot.seen_by(node.node, Liveness::Up);
    let down = snapshot.seen_by(node.node, Liveness::Down);
    let expired = snapshot.certificate_of(name).filter(|certificate| certificate.is_expired(snapshot.now_ms));
    let command = |otherwise: String| {
        expired.map_or(otherwise, |certificate| Renewal::of(snapshot, certificate).command)
    };
    if known.is_heard_by_others {
        let what = format!("{name} is unreachable from this host, but its peers see it");
        return Diagnosis::new(
            Severity::Warning,
            Check::Unreachable,
            what,
            command("status --from all".to_owned()),
        )
        .with_evidence(format!("reported up by {}", abbreviate(&up)))
        .advise("check its address, and routes and firewalls from this host");
    }
    let since = known.heard_ms.map_or_else(String::new, |heard_ms| {
        format!(
            " for {}, since {}",
            time(snapshot.now_ms.saturating_sub(heard_ms)),
            snapshot.clock_time(heard_ms)
        )
    });
    let last_words = known.machine.as_ref().and_then(|machine| machine.last_words.as_ref());
    let received = snapshot.reports_of(node.node).filter_map(|(_, peer)| peer.start_failure.as_deref());
    let start_failure = received.min_by_key(|received| received.age_ms);
    let is_down = last_words.is_some() || start_failure.is_some() || (!down.is_empty() && expired.is_none());
    let what = match last_words {
        _ if start_failure.is_some() => format!("{name} is down{since}: it cannot start"),
        Some(LastWords::Stopped) => format!("{name} is down{since}: it was shut down cleanly"),
        Some(LastWords::Failed(_)) => format!("{name} is down{since}: its store failed"),
        None if !is_down => format!("{name} has not responded{since}"),
        None => format!("{name} is down{since}"),
    };
    let severity = if down.is_empty() { Severity::Warning } else { Severity::Critical };
    let mut finding = Diagnosis::new(severity, Check::Down, what, command(format!("node show {name}")))
        .since(known.heard_ms);
    finding.relations.is_down = is_down;
    if let Some(ReceivedStartFailure { failure, age_ms }) = start_failure {
        finding.add_unique_evidence(&format!("{name} reported {} ago: {}", time(*age_ms), failure.cause));
        finding.add_unique_evidence(&failure.hint);
    }
    if !down.is_empty() {
        finding = finding.with_evidence(format!("reported down by {}", abbreviate(&down)));
    }
    let hints: u64 = snapshot.reports_of(node.node).map(|(_, peer)| peer.hints).sum();
    if hints > 0 {
        finding = finding.with_evidence(format!("other nodes hold {} for it", count(hints, "hint")));
    }
    if let Some(LastWords::Failed(reason)) = last_words {
        finding.add_unique_evidence(&format!("last error: {reason}"));
    }
    if let Some(machine) = known.machine.as_ref().filter(|machine| machine.is_disk_full) {
        finding = finding
            .with_evidence(format!("the disk of {} was full when the node was last seen", machine.data_dir));
    }
    if expired.is_some() || !up.is_empty() {
        return finding;
    }
    if is_down && let Some(recovery) = &snapshot.recovery {
        finding =
            finding.with_evidence(format!("only if every node that is down is lost for good: {recovery}"));
    }
    let advice = match last_words {
        _ if !has_majority => {
            "restart it, and check its log and network; too few voters are left for `node replace`, so if it is permanently lost, see `plan commit --without-majority` in dynamo-troubleshooting(7)"
        }
        _ if known.machine.as_ref().is_some_and(remedy::is_container) => {
            "start its container, and check its log and network if that does not help; if its volume is lost, use `node replace`"
        }
        _ if start_failure.is_some() => "fix that cause on its host, then start it unless its service does",
        Some(_) => "restart it, and check its log if that fails; if its disk is lost, use `node replace`",
        None => {
            "it may have crashed, hung or lost its network: restart it; if its disk is lost, use `node replace`; if it stays down while running, check that firewalls and routes pass its UDP port"
        }
    };
    finding.advise(advice).with_host_command(snapshot, node, remedy::revive)
}
