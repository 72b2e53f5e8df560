//! Findings about recurring outages: crash loops and flapping. They last through and between the outages, so
//! that their alerts fire.

use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::{OutageKind, PeerLink};
use dynamo_types::wire::observed::vitals::EpisodeKind;

use super::network::measured_link::distinct_pairs;
use crate::findings::{Check, ClusterSnapshot, Criteria, Diagnosis, Member, Severity};
use crate::format::{abbreviate, time};

/// The outages that one peer observed. Ordered by count first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Series {
    count: u64,
    first_ms: u64,
    last_ms: u64,
}

impl Series {
    /// `None` if there are too few, or they have stopped: none for twice their longest interval.
    pub(super) fn recurring(
        now_ms: u64,
        criteria: &Criteria,
        starts: impl Iterator<Item = u64>,
    ) -> Option<Self> {
        let starts: Vec<u64> =
            starts.filter(|at_ms| now_ms.saturating_sub(*at_ms) < criteria.outages_within_ms).collect();
        let series =
            Self { count: starts.len() as u64, first_ms: *starts.first()?, last_ms: *starts.last()? };
        let lasts_ms = longest_interval(&starts).unwrap_or(0).saturating_mul(2).max(criteria.recent_ms);
        (series.count >= criteria.outages_least && now_ms.saturating_sub(series.last_ms) < lasts_ms)
            .then_some(series)
    }

    fn of(snapshot: &ClusterSnapshot, link: &PeerLink, kind: OutageKind) -> Option<Self> {
        Self::recurring(
            snapshot.now_ms,
            &snapshot.criteria,
            link.outages_of(kind).map(|outage| outage.from_ms),
        )
    }

    pub(super) fn finding(
        self,
        snapshot: &ClusterSnapshot,
        check: Check,
        subject: &str,
        command: String,
    ) -> Diagnosis {
        let what = format!("{subject} {} times{}", self.count, snapshot.since(Some(self.first_ms)));
        Diagnosis::new(Severity::Warning, check, what, command)
            .since(Some(self.first_ms))
            .with_evidence(format!("most recently at {}", snapshot.clock_time(self.last_ms)))
    }
}

pub(super) fn longest_interval(times: &[u64]) -> Option<u64> {
    times.iter().zip(times.iter().skip(1)).map(|(earlier, later)| later.saturating_sub(*earlier)).max()
}

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let flaps = |link: &PeerLink| Series::of(snapshot, link, OutageKind::Unreachable);
    let mut links = snapshot.links_where(|link| flaps(link).is_some());
    for node in snapshot.nodes.iter().filter(|node| node.status != Status::Lost) {
        findings.extend(crash_loop(snapshot, node));
        // A node that is cut off sees all its peers go down, so it takes a majority to blame one.
        let seen: Vec<Series> = snapshot.links_to(node).filter_map(flaps).collect();
        if let Some(series) = seen.iter().max()
            && seen.len() * 2 > snapshot.links_to(node).count()
        {
            links.retain(|link| !link.touches(node));
            findings.push(flapping(snapshot, node, *series));
        }
    }
    if let Some((link, series)) = links.iter().find_map(|link| Some((link, flaps(link.state)?))) {
        let subject = format!("the link between {link} is flapping: it went down");
        let pairs = distinct_pairs(&links);
        findings.push(
            series
                .finding(snapshot, Check::Flapping, &subject, format!("node show {}", link.from.name))
                .with_all_evidence(
                    (pairs.len() > 1).then(|| format!("flapping links: {}", abbreviate(&pairs))),
                )
                .advise("check the switches, routes and firewalls between the nodes"),
        );
    }
}

fn flapping(snapshot: &ClusterSnapshot, node: &Member, series: Series) -> Diagnosis {
    let name = &node.name;
    let episodes = node.observed.iter().flat_map(|report| report.episodes());
    let stalls = episodes
        .filter(|episode| episode.kind == EpisodeKind::Pause && episode.until_ms > Some(series.first_ms));
    let advice = match &node.observed {
        Err(_) => "check its network, and its host for pauses",
        Ok(_) if stalls.count() as u64 >= series.count => {
            "its process was paused: check for VM pauses, swapping and CPU throttling"
        }
        Ok(_) => "its process kept running: check its network interface, switch port and firewall",
    };
    let subject = format!("{name} is flapping: it went down");
    series.finding(snapshot, Check::Flapping, &subject, format!("node show {name}")).of(name).advise(advice)
}

fn crash_loop(snapshot: &ClusterSnapshot, node: &Member) -> Option<Diagnosis> {
    let name = &node.name;
    let criteria = &snapshot.criteria;
    // Recordings of release 0.2 have crashes only as episodes.
    let crash = EpisodeKind::Restart { node: node.node, was_stopped: false };
    let episodes = snapshot.responding().filter_map(|(_, reporter)| {
        let crashes = reporter.episodes().filter(|episode| episode.kind == crash);
        Series::recurring(snapshot.now_ms, criteria, crashes.map(|episode| episode.from_ms))
    });
    let outages = snapshot.links_to(node).filter_map(|link| Series::of(snapshot, link, OutageKind::Crash));
    let finding = outages
        .chain(episodes)
        .max()?
        .finding(
            snapshot,
            Check::Restarts,
            &format!("{name} has crashed"),
            format!("audit list --node {name}"),
        )
        .with_all_evidence(node.observed.iter().map(|report| format!("uptime: {}", time(report.uptime_ms))));
    Some(finding.of(name).advise("check its log, and the kernel log for OOM kills"))
}
