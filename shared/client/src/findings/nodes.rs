//! Findings about outdated, empty, full and pending nodes.

use shared::id::Name;
use shared::wire::cluster::Status;
use shared::wire::look::Liveness;
use shared::wire::vitals::{EpisodeKind, Loss};

use super::data::COMPARING;
use super::facts::{Facts, NodeFacts, SelfReport};
use super::{Check, Details, Diagnosis, Severity, count, few, integrity, size, time};
use crate::near::free_name;
use crate::shell::quoted;

/// The time that a member with an empty store may take to contact its peers.
const FOUND_MS: u64 = 10_000;

pub(super) fn look(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    for node in &facts.nodes {
        findings.extend(twin(facts, node));
        match &node.told {
            _ if node.status == Status::Lost => findings.push(given_up(facts, node)),
            Err(_) => {}
            Ok(told) => {
                told_by(facts, node, told, findings);
                let refusal =
                    integrity::missing_files(details, node, told).or_else(|| refusal(facts, node, told));
                findings.extend([refusal, refill(node, told), late(facts, node, told)].into_iter().flatten());
            }
        }
    }
    for name in &facts.waiting {
        if let Some(member) = facts.nodes.iter().find(|node| node.name == *name) {
            findings.push(stranger(facts, member));
            continue;
        }
        if facts.former.contains(name) {
            findings.push(namesake(facts, name));
            continue;
        }
        findings.push(
            Diagnosis::new(
                Severity::Note,
                Check::NotAdmitted,
                format!("{name} is waiting to join"),
                format!("node join {name}"),
            )
            .of(name)
            .shown_by("it has contacted the cluster but is not a member"),
        );
    }
}

/// Detects a cloned node: peers see the same identity alternate between two addresses.
fn twin(facts: &Facts, node: &NodeFacts) -> Option<Diagnosis> {
    let name = &node.name;
    let told = facts.told().flat_map(|(witness, told)| told.peers.iter().map(move |peer| (witness, peer)));
    let heard = told
        .filter(|(_, peer)| peer.node == node.node)
        .filter_map(|(witness, peer)| Some((witness, peer.machines?)));
    let (witnesses, machines): (Vec<&Name>, Vec<_>) =
        heard.map(|(witness, machines)| (&witness.name, machines)).unzip();
    let [one, other] = machines.first()?;
    Some(
        Diagnosis::new(
            Severity::Critical,
            Check::Twin,
            format!("two hosts are running as {name}, at {one} and {other}"),
            format!("node show {name}"),
        )
        .of(name)
        .shown_by(format!("seen at both addresses by {}", few(&witnesses)))
        .advise(
            "stop the clone; it can join as a new node with a new certificate and an empty data directory",
        ),
    )
}

/// A reinstalled host has a member's name, but its certificate has a different node id.
fn stranger(facts: &Facts, member: &NodeFacts) -> Diagnosis {
    let (name, id) = (&member.name, member.node);
    Diagnosis::new(
        Severity::Warning,
        Check::Stranger,
        format!("a pending node has the name of member {name} but a different node id"),
        format!("cert issue --dir {} --role node --name {name} --node-id {id} --out {name}", facts.viewpoint.authority_word()),
    )
    .of(name)
    .shown_by(format!("the name {name} is reserved for node id {id}"))
    .advise("this certificate gives the new host that member's identity; start it with an empty store and it rebuilds from its peers")
}

/// A pending node reuses the name of a former member.
fn namesake(facts: &Facts, name: &Name) -> Diagnosis {
    let members = facts.nodes.iter().map(|node| &node.name);
    let known: Vec<&Name> = members.chain(&facts.waiting).chain(&facts.former).collect();
    let free = free_name(name, &known);
    Diagnosis::new(
        Severity::Note,
        Check::Stranger,
        format!("pending node {name} has the name of a former member"),
        format!(
            "cert issue --dir {} --role node --name {free} --out {free}",
            facts.viewpoint.authority_word()
        ),
    )
    .of(name)
    .shown_by("names and ids of former members cannot be reused")
    .advise("it can join with this new certificate")
}

/// A node that was declared lost never returns under its name, so no action is needed.
fn given_up(facts: &Facts, node: &NodeFacts) -> Diagnosis {
    let name = &node.name;
    let command = facts
        .operation
        .as_ref()
        .map_or_else(|| format!("node show {name}"), |operation| format!("op show {}", operation.id));
    Diagnosis::new(
        Severity::Note,
        Check::Down,
        format!("{name} is marked as lost, and other nodes are taking over its replicas"),
        command,
    )
    .of(name)
    .shown_by(format!("it is still in the preference lists of {}", count(node.replicas.into(), "partition")))
}

fn told_by(facts: &Facts, node: &NodeFacts, told: &SelfReport, findings: &mut Vec<Diagnosis>) {
    let name = &node.name;
    match told.state_version {
        None if told.uptime_ms < FOUND_MS => {
            let what = format!("{name} {} and is contacting its peers", Loss::Empty.words());
            findings.push(
                Diagnosis::new(Severity::Warning, Check::Refill, what, "repair status")
                    .of(name)
                    .shown_by("it will rebuild automatically"),
            );
        }
        None => findings.push(
            Diagnosis::new(
                Severity::Critical,
                Check::EmptyMember,
                format!("{name} is a member but has an empty store"),
                format!("node show {name}"),
            )
            .of(name)
            .advise("its data directory is wrong or lost: restore it, or replace the node")
            .shown_by("it has no cluster metadata and no data"),
        ),
        Some(version) if version < facts.state_version => findings.push(
            Diagnosis::new(
                Severity::Warning,
                Check::OldState,
                format!(
                    "{name} has cluster metadata version {version}; the latest is {}",
                    facts.state_version
                ),
                "status --from all",
            )
            .of(name)
            .shown_by(hears(facts, told)),
        ),
        Some(_) => {}
    }
    if let Some(drain) = &told.drain {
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
                .shown_by(left)
                .advise("before you stop it, check the quorums with `node drain --dry-run`"),
        );
    }
    let uncompared = told.partitions_owned.saturating_sub(told.partitions_compared);
    if uncompared as usize > told.lacking.len() {
        let what = format!(
            "{name} has {} not repaired since it started {} ago",
            count(uncompared.into(), "partition"),
            time(told.uptime_ms)
        );
        let finding =
            Diagnosis::new(Severity::Note, Check::Uncompared, what, format!("repair start --node {name}"))
                .of(name)
                .shown_by("its \"not found\" responses for them do not count towards R");
        let is_overdue = told.uptime_ms > facts.thresholds.compared_within_ms;
        findings.push(if is_overdue {
            Diagnosis { severity: Severity::Warning, ..finding }.mends(COMPARING)
        } else {
            finding
        });
    }
}

fn refusal(facts: &Facts, node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let (name, why) = (&node.name, told.store.refuses_writes.as_ref()?);
    let since_ms = told.began_ms(EpisodeKind::RefusedWrites);
    let what = format!("{name} is rejecting writes{}", facts.since(since_ms));
    let finding = |what| {
        Diagnosis::new(Severity::Critical, Check::Refuses, what, format!("node show {name}"))
            .of(name)
            .since(since_ms)
    };
    let free = told.store.disk_free_bytes;
    let Some(machine) = node.background.machine.as_ref().filter(|machine| free < machine.disk_free_bytes_min)
    else {
        return Some(
            finding(what).shown_by(why).advise("it resumes writes automatically once there is free space"),
        );
    };
    let largest = format!("du -axh \"$(stat -c %m {})\" | sort -h | tail", quoted(&machine.data_dir));
    let finding =
        finding(format!("{what}: {} free, {} required", size(free), size(machine.disk_free_bytes_min)))
            .shown_by(format!("the store in {} uses {}", machine.data_dir, size(told.store.disk_used_bytes)))
            .advise("free disk space, but do not delete store files; writes resume automatically");
    Some(finding.at_machine(facts, node, |_| Some(largest)))
}

fn refill(node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let (name, lacking) = (&node.name, told.lacking.len() as u64);
    let loss = node.background.machine.as_ref().and_then(|machine| machine.loss);
    let owned = u64::from(told.partitions_owned).max(lacking);
    let percent = ((owned - lacking) * 100).checked_div(owned).filter(|_| lacking > 0)?;
    let what =
        format!("{name} {} and is rebuilding: {percent}%", loss.map_or("is missing data", Loss::words));
    let finding = Diagnosis::new(Severity::Warning, Check::Refill, what, "repair status")
        .shown_by(format!("its responses do not count yet for {}", count(lacking, "partition")))
        .advise("keep the other replicas running; `status` shows the rate and time remaining");
    Some(finding.of(name).since(loss.and_then(|loss| told.began_ms(EpisodeKind::Refill(loss)))))
}

fn late(facts: &Facts, node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let (name, late_ms) = (&node.name, told.recent.sum.late_us / 1000);
    let standstills = told.episodes().filter(|episode| episode.kind == EpisodeKind::Standstill);
    let is_often =
        standstills.filter(|episode| facts.now_ms.saturating_sub(episode.from_ms) < 30_000).count() > 2;
    // A single stall has already ended by the time the node reports it.
    let is_over = !is_often && told.has_just_had(EpisodeKind::Standstill, facts.now_ms);
    (late_ms > facts.thresholds.late_ms && !is_over).then(|| {
        Diagnosis::new(
            Severity::Warning,
            Check::Late,
            format!("{name} is CPU-starved"),
            format!("latency --node {name}"),
        )
        .of(name)
        .shown_by(format!("scheduling delay: {late_ms} ms"))
        .at_machine(facts, node, |_| Some("top -b -n 1 | head -n 15".to_owned()))
    })
}

/// Describes which peers a node sees as up.
fn hears(facts: &Facts, told: &SelfReport) -> String {
    let up = told.peers.iter().filter(|peer| peer.liveness == Liveness::Up);
    let names: Vec<String> = up.map(|peer| facts.name_of(peer.node)).collect();
    if names.is_empty() { "it sees no peers".to_owned() } else { format!("it sees {}", few(&names)) }
}

#[cfg(test)]
mod tests {
    use shared::wire::cluster::Revoked;
    use shared::wire::look::DrainStatus;

    use super::super::facts::CertificateFacts;
    use super::super::sample::findings;
    use super::super::sample::{NOON_MS, facts, gist, none, only, operation, told};
    use super::*;

    #[test]
    fn a_node_that_nobody_sees_is_down_and_one_that_others_see_is_unreachable_here() {
        let mut facts = facts();
        facts.nodes[2].told = Err("no answer within 2 s".into());
        assert_eq!(
            only(&facts, "down").what,
            "node-3 has not responded",
            "the others may not have noticed yet"
        );
        facts.nodes[2].background.is_heard_by_others = true;
        let reached = only(&facts, "unreachable");
        assert_eq!((reached.severity, reached.command.as_str()), (Severity::Warning, "status --from all"));
        for number in [1, 2, 4] {
            for peer in &mut told(&mut facts, number).peers {
                if peer.node.0 == 3 {
                    peer.liveness = Liveness::Down;
                    peer.since_ms = 61_000;
                }
            }
        }
        facts.nodes[2].background.is_heard_by_others = false;
        facts.nodes[2].background.heard_ms = Some(NOON_MS - 61_000);
        let down = only(&facts, "down");
        assert_eq!(
            (down.severity, down.what.as_str()),
            (Severity::Critical, "node-3 is down for 1m1s, since 11:58:59")
        );
        assert_eq!(down.command, "node show node-3");
        assert_eq!(down.evidence, ["no answer within 2 s", "reported down by node-1, node-2, node-4"]);
    }

    #[test]
    fn a_node_that_answers_here_and_that_others_have_given_up_is_cut_off() {
        let mut facts = facts();
        let gives_up = |facts: &mut Facts, number| {
            told(facts, number).peers.iter_mut().filter(|peer| peer.node.0 == 3).for_each(|peer| {
                peer.liveness = Liveness::Down;
            });
        };
        gives_up(&mut facts, 1);
        let some = only(&facts, "cut-off");
        assert_eq!(
            (some.severity, &*some.what),
            (Severity::Warning, "node-1 has received nothing from node-3; the other direction works")
        );
        for number in [2, 4] {
            gives_up(&mut facts, number);
        }
        let all = only(&facts, "cut-off");
        assert_eq!(all.what, "node-3 responds to this host, but is cut off from its peers");
        assert_eq!((all.severity, all.node.as_deref()), (Severity::Critical, Some("node-3")));
        assert_eq!(all.evidence, ["reported down by node-1, node-2, node-4"]);
        facts.nodes[2].told = Err("no answer".into());
        assert!(none(&facts, "cut-off"), "then it is down");
    }

    #[test]
    fn two_machines_that_speak_as_one_member_are_named_by_their_addresses() {
        let mut facts = facts();
        let machines = ["10.0.0.3:7400", "10.0.0.9:7400"].map(|address| address.parse().unwrap());
        for number in [1, 4] {
            let peers = told(&mut facts, number).peers.iter_mut();
            peers.filter(|peer| peer.node.0 == 3).for_each(|peer| peer.machines = Some(machines));
        }
        let twin = only(&facts, "twin");
        assert_eq!(twin.what, "two hosts are running as node-3, at 10.0.0.3:7400 and 10.0.0.9:7400");
        assert_eq!(twin.evidence, ["seen at both addresses by node-1, node-4"]);
    }

    #[test]
    fn who_is_alone_is_named_and_not_whom_it_does_not_hear() {
        let mut facts = facts();
        let hears_nobody = |told: &mut SelfReport| {
            told.peers.iter_mut().for_each(|peer| peer.liveness = Liveness::Down);
        };
        hears_nobody(told(&mut facts, 3));
        for number in [1, 2, 4] {
            let peers = told(&mut facts, number).peers.iter_mut();
            peers.filter(|peer| peer.node.0 == 3).for_each(|peer| peer.liveness = Liveness::Down);
        }
        assert_eq!(only(&facts, "cut-off").node.as_deref(), Some("node-3"));
        facts.nodes.truncate(2);
        (1..=2).for_each(|number| hears_nobody(told(&mut facts, number)));
        let both = findings(&facts).into_iter().filter(|finding| finding.code == Check::CutOff);
        assert_eq!(both.count(), 2, "of two, nobody knows who is to blame");
    }

    #[test]
    fn a_certificate_that_was_revoked_or_has_expired_is_what_is_to_be_renewed() {
        let mut facts = facts();
        let certificate = CertificateFacts {
            whose: "node-3".into(),
            node: Some("node-3".parse().unwrap()),
            file: "node-3/node-3.pem".into(),
            until_ms: Some(u64::MAX),
            authority: None,
            revoked: Some(Revoked {
                serial: "5e".into(),
                holder: None,
                at_ms: NOON_MS,
                by: "admin ann".into(),
            }),
        };
        facts.certificates = vec![certificate.clone()];
        told(&mut facts, 3).peers.iter_mut().for_each(|peer| peer.liveness = Liveness::Down);
        let renewal = "cert renew node-3/node-3.pem --dir authority";
        let revoked = only(&facts, "cut-off");
        assert_eq!((revoked.node.as_deref(), revoked.command.as_str()), (Some("node-3"), renewal));
        assert_eq!(revoked.evidence, ["5e was revoked on 2026-11-22 by admin ann"]);

        facts.certificates = vec![CertificateFacts { until_ms: None, revoked: None, ..certificate }];
        facts.nodes[2].told = Err("its certificate has expired".into());
        for number in [1, 2, 4] {
            told(&mut facts, number).peers.iter_mut().for_each(|peer| peer.liveness = Liveness::Down);
        }
        assert_eq!(only(&facts, "down").command, renewal);
    }

    #[test]
    fn who_was_given_up_is_not_to_be_started_again() {
        let mut facts = facts();
        facts.nodes[2].told = Err("no answer".into());
        facts.nodes[2].status = Status::Lost;
        let (severity, _, command) = gist(&facts, "down");
        assert_eq!((severity, command.as_str()), (Severity::Note, "node show node-3"));
        facts.operation = Some(operation());
        assert_eq!(gist(&facts, "down").2, "op show 0000000000000001");
    }

    #[test]
    fn a_node_that_was_drained_is_a_note() {
        let mut facts = facts();
        told(&mut facts, 2).drain = Some(DrainStatus { since_ms: 61_000, coordinating: 0, hints: 0 });
        assert_eq!(
            gist(&facts, "drained"),
            (Severity::Note, Some("node-2".into()), "node drain node-2 --undo".into())
        );
    }

    #[test]
    fn who_is_empty_behind_or_full_is_said() {
        let mut facts = facts();
        told(&mut facts, 1).state_version = None;
        told(&mut facts, 2).state_version = Some(6);
        told(&mut facts, 3).store.refuses_writes = Some("the disk is full".into());
        assert_eq!(gist(&facts, "empty-member").1.as_deref(), Some("node-1"));
        assert_eq!(
            gist(&facts, "old-state"),
            (Severity::Warning, Some("node-2".into()), "status --from all".into())
        );
        assert_eq!(only(&facts, "refuses").evidence, ["the disk is full"]);
    }

    #[test]
    fn what_is_not_compared_is_a_warning_when_it_takes_long() {
        let mut facts = facts();
        told(&mut facts, 2).partitions_compared = 4;
        told(&mut facts, 2).uptime_ms = 10_000;
        assert_eq!(gist(&facts, "uncompared").0, Severity::Note);
        told(&mut facts, 2).uptime_ms = 600_000;
        assert_eq!(gist(&facts, "uncompared").2, "repair start --node node-2");
    }

    #[test]
    fn who_waits_is_a_note_and_who_is_late_a_warning() {
        let mut facts = facts();
        facts.waiting.push("node-9".parse().unwrap());
        told(&mut facts, 1).recent.sum.late_us = 900_000;
        assert_eq!(
            gist(&facts, "not-admitted"),
            (Severity::Note, Some("node-9".into()), "node join node-9".into())
        );
        assert_eq!(gist(&facts, "late").0, Severity::Warning);
        facts.former = facts.waiting.clone();
        assert!(none(&facts, "not-admitted"), "it cannot join");
        assert_eq!(
            gist(&facts, "stranger").2,
            "cert issue --dir authority --role node --name node-9b --out node-9b"
        );
    }
}
