//! Replaces the findings about the nodes of a zone with one finding about the zone.

mod groups;
mod service;
mod sides;
#[cfg(test)]
mod tests;

use dynamo_types::wire::observed::vitals::LastWords;
use dynamo_types::wire::rpc::FAR_RTT_US;

use self::service::Service;
pub(in crate::findings) use self::sides::isolated;
use self::sides::{Side, Split};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};
use crate::format::{abbreviate, count};
use crate::zones::Topology;

pub(super) fn merge(snapshot: &ClusterSnapshot, mut findings: Vec<Diagnosis>) -> Vec<Diagnosis> {
    let topology = snapshot.topology();
    if let Some(split) = Split::of(snapshot) {
        for side in split.silent.iter().chain(&split.isolated) {
            if !name_zone_of_node(snapshot, &topology, &split.main, side, &mut findings) {
                let parts = findings.extract_if(.., |finding| follows(snapshot, side, finding)).collect();
                findings.insert(0, outage(snapshot, &split.main, side, parts));
            }
        }
    }
    groups::merge(snapshot, &topology, &mut findings);
    findings
}

/// For a single-node side, the node's own finding is more useful if it has shut down or is too close to the
/// others to be a separate site. Adds the zone and the remaining service to that finding.
fn name_zone_of_node(
    snapshot: &ClusterSnapshot,
    topology: &Topology,
    main: &Side<'_>,
    side: &Side<'_>,
    findings: &mut [Diagnosis],
) -> bool {
    let [node] = side.nodes.as_slice() else { return false };
    let is_far =
        main.nodes.iter().all(|other| topology.distance_us(node.node, other.node) >= Some(FAR_RTT_US));
    if is_far && last_words(node).is_none() && snapshot.revocation_of(&node.name).is_none() {
        return false;
    }
    let is_own = |finding: &&mut Diagnosis| {
        matches!(finding.code, Check::Down | Check::CutOff)
            && !finding.is_past()
            && side.is_subject_of(finding)
    };
    if let Some(finding) = findings.iter_mut().find(is_own) {
        finding.what = format!("{} (the only node of {side})", finding.what);
        finding.evidence.push(format!("in {main}, {}", Service::on(snapshot, main)));
        finding.zones = side.zone_names();
    }
    true
}

fn last_words(node: &Member) -> Option<&LastWords> {
    if node.observed.is_ok() {
        return None;
    }
    node.background.machine.as_ref()?.last_words.as_ref()
}

/// Whether a finding only repeats that this side is lost.
fn follows(snapshot: &ClusterSnapshot, side: &Side<'_>, finding: &Diagnosis) -> bool {
    // A side that responds also reports the nodes outside it as missing.
    let is_about_running_node = || {
        side.responds()
            && snapshot.responding().any(|(node, _)| finding.node.as_deref() == Some(node.name.as_str()))
    };
    match finding.code {
        _ if finding.is_past() => false,
        Check::NoQuorum | Check::ShortQuorum => true,
        Check::Down | Check::OldState => side.is_subject_of(finding),
        Check::CutOff => side.responds(),
        Check::Hints | Check::Reaping | Check::ComparisonOverdue => {
            side.is_subject_of(finding) || is_about_running_node()
        }
        _ => false,
    }
}

fn outage(
    snapshot: &ClusterSnapshot,
    main: &Side<'_>,
    side: &Side<'_>,
    mut parts: Vec<Diagnosis>,
) -> Diagnosis {
    let since_ms = main.last_heard_ms(side);
    let since = snapshot.since(since_ms);
    let service = Service::on(snapshot, main);
    let has_ended = side.nodes.iter().all(|node| last_words(node).is_some());
    let mut finding = if side.responds() {
        let unlisted = side.nodes.iter().filter(|node| {
            node.observed.is_ok()
                && !parts.iter().any(|part| {
                    part.code == Check::CutOff && part.node.as_deref() == Some(node.name.as_str())
                })
        });
        let cut_off = |node: &&Member| {
            let what = format!("{} is cut off from {main}{since}", node.name);
            Diagnosis::new(Severity::Critical, Check::CutOff, what, "status --from all")
                .of(&node.name)
                .since(since_ms)
        };
        parts.extend(unlisted.map(cut_off).collect::<Vec<_>>());
        seen_from_both_sides(snapshot, main, side, &since, &service)
    } else if main.voters() < side.voters() && !has_ended {
        seen_from_inside(main, side, &since, &service)
    } else {
        seen_from_outside(side, &since, &service, has_ended)
    };
    finding.severity = parts.iter().map(|part| part.severity).min().unwrap_or(Severity::Warning);
    finding.evidence.extend(service.workaround());
    if finding.code == Check::ZoneDown && !has_ended && snapshot.sites().are_several() {
        finding = finding.advise(
            "check from inside that zone, which serves its own clients while it is cut off. Only if it is destroyed, remove it: see dynamo-sites(7)",
        );
    }
    for part in &parts {
        if matches!(part.code, Check::NoQuorum | Check::ShortQuorum) {
            finding.evidence.push(part.what.clone());
        }
        finding.evidence.extend_from_slice(&part.relations.unique_evidence);
        if has_ended && part.code == Check::Down {
            finding.steps.extend(part.steps.iter().cloned());
        }
    }
    let hints = main.hints_for(side);
    let waiting = (hints > 0).then(|| format!("{} for {side} in {main}", count(hints, "hint")));
    Diagnosis { parts, ..finding }.with_all_evidence(waiting).since(since_ms)
}

fn seen_from_outside(side: &Side<'_>, since: &str, service: &Service, has_ended: bool) -> Diagnosis {
    let state = if has_ended { "down" } else { "down or cut off" };
    let what = format!("{side} {} {state}{since}: {service}", side.verb());
    let advice = match (has_ended, service.has_metadata_majority) {
        (true, _) => "restart the nodes; they catch up automatically",
        (false, true) => {
            "check its power and network; it catches up automatically when it returns. Only if it is destroyed, `node remove` its nodes, add new ones if fewer than N remain, and `plan commit`. Add --force if it reports that writes may be lost"
        }
        (false, false) => {
            "check from inside that zone, which may still accept writes. Only if it is destroyed, recover without a majority: see dynamo-troubleshooting(7)"
        }
    };
    let finding = Diagnosis::new(Severity::Critical, Check::ZoneDown, what, "health").with_evidence(format!(
        "no response, here or in the other zones, from {}",
        abbreviate(&side.node_names())
    ));
    Diagnosis { zones: side.zone_names(), ..finding }.advise(advice)
}

fn seen_from_inside(here: &Side<'_>, rest: &Side<'_>, since: &str, service: &Service) -> Diagnosis {
    let what = format!(
        "only {here} {} reachable{since} (isolated, or {rest} {} down): here, {service}",
        here.verb(),
        rest.verb()
    );
    let finding = Diagnosis::new(Severity::Critical, Check::ZoneIsolated, what, "health")
        .with_evidence(format!("no response from {}", abbreviate(&rest.node_names())))
        .with_evidence("they are the majority, and may still be serving");
    Diagnosis { zones: here.zone_names(), ..finding }.advise(
        "check the network out of this zone, and run `doctor` in another zone. Do not remove nodes: writes accepted here are delivered when the network returns",
    )
}

fn seen_from_both_sides(
    snapshot: &ClusterSnapshot,
    main: &Side<'_>,
    side: &Side<'_>,
    since: &str,
    service: &Service,
) -> Diagnosis {
    let what = format!("{side} {} cut off from {main}{since}: in {main}, {service}", side.verb());
    let finding = Diagnosis::new(Severity::Critical, Check::ZoneIsolated, what, "status --from all")
        .with_evidence(format!(
            "both sides respond to this host; cut off: {}",
            abbreviate(&side.node_names())
        ))
        .with_evidence(format!("in {side}, {}", Service::on(snapshot, side)));
    Diagnosis { zones: side.zone_names(), ..finding }.advise(
        "check routes and firewalls between the zones (UDP). Do not remove nodes: the writes of both sides are merged when the network returns",
    )
}
