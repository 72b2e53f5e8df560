//! Findings about network partitions between nodes that respond to the observer, one per broken link.

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;
use dynamo_types::wire::status::Liveness;

use super::measured_link::is_black_hole;
use crate::findings::renewal::Renewal;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};
use crate::format::{abbreviate, date};

/// More broken links than this are reported as a single network partition.
const PAIRS_MAX: usize = 3;

/// If one direction outlasted the other by this much, it was not blocked itself: it ended when the connection
/// closed.
const ONE_WAY_LAG_MS: u64 = 1_500;

const ADVICE: &str = "check firewalls and routes between the nodes (UDP, from and to their listen ports)";

pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let (alone, others): (Vec<&Member>, Vec<_>) =
        snapshot.responding().map(|(node, _)| node).partition(|node| snapshot.is_shut_out(node));
    // An isolated node sees all its peers as down. Report that node once, instead of each link.
    findings.extend(alone.iter().map(|node| isolated_node(snapshot, node)));
    let misses: BTreeSet<(NodeId, NodeId)> = snapshot
        .responding()
        .flat_map(|(node, report)| {
            report
                .peers
                .iter()
                .filter(|peer| peer.liveness == Liveness::Down)
                .map(|peer| (node.node, peer.node))
        })
        .collect();
    let pairs = others.iter().flat_map(|&receiver| others.iter().map(move |&sender| (receiver, sender)));
    let mut zones = BTreeSet::new();
    let cuts: Vec<Diagnosis> = pairs
        .filter(|(receiver, sender)| misses.contains(&(receiver.node, sender.node)))
        .map(|(receiver, sender)| (receiver, sender, misses.contains(&(sender.node, receiver.node))))
        .filter(|&(receiver, sender, is_mutual)| {
            !is_mutual
                || (heard_ms(receiver, sender), &receiver.name) < (heard_ms(sender, receiver), &sender.name)
        })
        .map(|(receiver, sender, is_mutual)| {
            let mut ends = [receiver, sender].map(|end| end.zone.as_ref());
            ends.sort_unstable();
            zones.insert(ends);
            cut(snapshot, receiver, sender, is_mutual)
        })
        .collect();
    if cuts.len() <= PAIRS_MAX {
        return findings.extend(cuts);
    }
    let between = match Vec::from_iter(zones).as_slice() {
        [[Some(one), Some(other)]] if one != other => format!(" between zones {one} and {other}"),
        _ => String::new(),
    };
    let what = format!("network partition{between}: {} pairs of nodes cannot reach each other", cuts.len());
    let split = Diagnosis::new(Severity::Critical, Check::CutOff, what, "status --from all").advise(ADVICE);
    findings.push(
        cuts.into_iter()
            .take(PAIRS_MAX)
            .fold(split, |split, cut| split.since(cut.since_ms).with_evidence(cut.what)),
    );
}

fn heard_ms(reporter: &Member, of: &Member) -> Option<u64> {
    Some(reporter.observed.as_ref().ok()?.absentee(of.node)?.heard_ms)
}

fn cut(snapshot: &ClusterSnapshot, receiver: &Member, sender: &Member, is_mutual: bool) -> Diagnosis {
    let from = &sender.name;
    let to = &receiver.name;
    let since_ms = heard_ms(receiver, sender);
    let since = snapshot.since(since_ms);
    let is_black_hole = is_black_hole(receiver, sender);
    let what = match (since_ms, heard_ms(sender, receiver)) {
        _ if is_black_hole => format!("{to} reports {from} down{since}, although it is running"),
        (Some(since_ms), Some(back_ms)) if back_ms > since_ms + ONE_WAY_LAG_MS => {
            format!(
                "{to} has received nothing from {from}{since}; the other direction worked until their connection closed"
            )
        }
        (_, None) if !is_mutual => {
            format!("{to} has received nothing from {from}{since}; the other direction works")
        }
        _ => format!("{to} and {from} cannot reach each other{since}"),
    };
    let finding = Diagnosis::new(Severity::Warning, Check::CutOff, what, "status --from all")
        .of(from)
        .since(since_ms)
        .advise(ADVICE);
    if is_black_hole {
        return finding.with_evidence("only small packets pass between them");
    }
    let Some((source, target)) = sender.background.address.zip(receiver.background.address) else {
        return finding;
    };
    let route =
        format!("ip route get {} ipproto udp sport {} dport {}", target.ip(), source.port(), target.port());
    finding.with_evidence(format!("no packets from {source} arrive at {target}")).with_host_command(
        snapshot,
        sender,
        |_| Some(route),
    )
}

fn isolated_node(snapshot: &ClusterSnapshot, node: &Member) -> Diagnosis {
    let name = &node.name;
    let down = snapshot.seen_by(node.node, Liveness::Down);
    let finding = if let Some((certificate, revoked)) =
        snapshot.certificate_of(name).zip(snapshot.revocation_of(name))
    {
        let what = format!("{name} is rejected by its peers: its certificate was revoked");
        let renewal = Renewal::of(snapshot, certificate);
        let finding = Diagnosis::new(Severity::Critical, Check::CutOff, what, &renewal.command);
        // Without a risk, the steps never run automatically: the revocation was deliberate.
        Diagnosis { steps: renewal.steps(), ..finding }
            .since(Some(revoked.at_ms))
            .with_evidence(format!(
                "{} was revoked on {} by {}",
                revoked.serial,
                date(revoked.at_ms),
                revoked.by
            ))
            .advise("to keep the node, issue it a new certificate on the CA host, and install that")
    } else {
        let since_ms = snapshot.nodes.iter().filter_map(|reporter| heard_ms(reporter, node)).max();
        let what = format!(
            "{name} responds to this host, but is cut off from its peers{}",
            snapshot.since(since_ms)
        );
        Diagnosis::new(Severity::Critical, Check::CutOff, what, "status --from all").since(since_ms).advise(
            "check addresses, firewalls and routes between the nodes, and that its certificate is trusted",
        )
    };
    if down.is_empty() {
        finding.of(name)
    } else {
        finding.of(name).with_evidence(format!("reported down by {}", abbreviate(&down)))
    }
}
