//! Findings about recurring outages: crash loops and flapping. They last through and between the outages, so
//! that their alerts fire.

use shared::wire::cluster::Status;
use shared::wire::node::{OutageKind, PeerLink};
use shared::wire::vitals::EpisodeKind;

use super::details::{Details, Link, distinct_pairs};
use super::{Check, Criteria, Diagnosis, Facts, NodeFacts, Severity, abbreviate, time};

/// The outages that one peer observed. Ordered by count first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    count: u64,
    first_ms: u64,
    last_ms: u64,
}

impl Series {
    /// `None` if there are too few, or they have stopped: none for twice their longest interval.
    fn recurring(now_ms: u64, criteria: &Criteria, starts: impl Iterator<Item = u64>) -> Option<Self> {
        let starts: Vec<u64> =
            starts.filter(|at_ms| now_ms.saturating_sub(*at_ms) < criteria.outages_within_ms).collect();
        let series =
            Self { count: starts.len() as u64, first_ms: *starts.first()?, last_ms: *starts.last()? };
        let lasts_ms = longest_interval(&starts).unwrap_or(0).saturating_mul(2).max(criteria.recent_ms);
        (series.count >= criteria.outages_least && now_ms.saturating_sub(series.last_ms) < lasts_ms)
            .then_some(series)
    }

    fn of(facts: &Facts, criteria: &Criteria, link: &PeerLink, kind: OutageKind) -> Option<Self> {
        Self::recurring(facts.now_ms, criteria, link.outages_of(kind).map(|outage| outage.from_ms))
    }

    fn finding(self, facts: &Facts, check: Check, subject: &str, command: String) -> Diagnosis {
        let what = format!("{subject} {} times{}", self.count, facts.since(Some(self.first_ms)));
        Diagnosis::new(Severity::Warning, check, what, command)
            .since(Some(self.first_ms))
            .with_evidence(format!("most recently at {}", facts.clock_time(self.last_ms)))
    }
}

pub(super) fn longest_interval(times: &[u64]) -> Option<u64> {
    times.iter().zip(times.iter().skip(1)).map(|(earlier, later)| later.saturating_sub(*earlier)).max()
}

pub(super) fn run_checks(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    let flaps = |link: &PeerLink| Series::of(facts, details.criteria, link, OutageKind::Unreachable);
    let mut links: Vec<&Link<'_>> = details.links.iter().filter(|link| flaps(link.state).is_some()).collect();
    for node in facts.nodes.iter().filter(|node| node.status != Status::Lost) {
        findings.extend(crash_loop(facts, details, node));
        // A node that is cut off sees all its peers go down, so it takes a majority to blame one.
        let seen: Vec<Series> = details.links_to(node).filter_map(flaps).collect();
        if let Some(series) = seen.iter().max().filter(|_| seen.len() * 2 > details.links_to(node).count()) {
            links.retain(|link| !link.touches(node));
            findings.push(flapping(facts, node, *series));
        }
    }
    if let Some((link, series)) = links.iter().find_map(|link| Some((link, flaps(link.state)?))) {
        let subject = format!("the link between {link} is flapping: it went down");
        let pairs = distinct_pairs(&links);
        findings.push(
            series
                .finding(facts, Check::Flapping, &subject, format!("node show {}", link.from.name))
                .with_all_evidence(
                    (pairs.len() > 1).then(|| format!("flapping links: {}", abbreviate(&pairs))),
                )
                .advise("check the switches, routes and firewalls between the nodes"),
        );
    }
}

fn flapping(facts: &Facts, node: &NodeFacts, series: Series) -> Diagnosis {
    let name = &node.name;
    let episodes = node.told.iter().flat_map(|report| report.episodes());
    let stalls = episodes.filter(|episode| {
        episode.kind == EpisodeKind::Standstill && episode.until_ms > Some(series.first_ms)
    });
    let advice = match &node.told {
        Err(_) => "check its network, and its host for pauses",
        Ok(_) if stalls.count() as u64 >= series.count => {
            "its process was paused: check for VM pauses, swapping and CPU throttling"
        }
        Ok(_) => "its process kept running: check its network interface, switch port and firewall",
    };
    let subject = format!("{name} is flapping: it went down");
    series.finding(facts, Check::Flapping, &subject, format!("node show {name}")).of(name).advise(advice)
}

fn crash_loop(facts: &Facts, details: &Details<'_>, node: &NodeFacts) -> Option<Diagnosis> {
    let (name, criteria) = (&node.name, details.criteria);
    // Nodes of release 0.2 report crashes only as episodes.
    let crash = EpisodeKind::Restart { node: node.node, was_stopped: false };
    let episodes = facts.told().filter_map(|(_, reporter)| {
        let crashes = reporter.episodes().filter(|episode| episode.kind == crash);
        Series::recurring(facts.now_ms, criteria, crashes.map(|episode| episode.from_ms))
    });
    let outages =
        details.links_to(node).filter_map(|link| Series::of(facts, criteria, link, OutageKind::Crash));
    let finding = outages
        .chain(episodes)
        .max()?
        .finding(facts, Check::Restarts, &format!("{name} has crashed"), format!("audit list --node {name}"))
        .with_all_evidence(node.told.iter().map(|report| format!("uptime: {}", time(report.uptime_ms))));
    Some(finding.of(name).advise("check its log, and the kernel log for OOM kills"))
}
