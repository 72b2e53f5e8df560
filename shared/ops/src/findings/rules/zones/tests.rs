//! Findings on clusters whose zones are 80 ms apart.

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::{Outage, OutageKind, PeerLink, PurgeBlocker};
use dynamo_types::wire::repair::{HeldUp, Reaping};
use dynamo_types::wire::status::{DrainStatus, Liveness};
use dynamo_types::wire::telemetry::{AnswerSample, Histogram, PeerSample};

use crate::findings::sample::{self, NOON_MS, kill_node, report_mut};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};

const ALL_WORKS: &str = "reads, writes, conditional writes and metadata changes still work";

struct Sites {
    /// One letter for the zone of each node.
    layout: &'static str,
    snapshot: ClusterSnapshot,
    rtt_us: Option<u64>,
    queueing_us: u64,
    /// A zone that was cut off a minute ago.
    healed: Option<char>,
}

impl Sites {
    /// Partitions have three consecutive nodes, so zones must alternate in `layout`.
    fn new(layout: &'static str) -> Self {
        let mut snapshot = sample::healthy();
        let size = layout.len() as u64;
        let template = snapshot.nodes[0].clone();
        let node = |number| {
            let mut node = Member { node: NodeId(number), name: sample::name(number), ..template.clone() };
            let peers = &mut node.observed.as_mut().unwrap().peers;
            let peer = |other| PeerLink::new(NodeId(other), sample::name(other).to_string());
            *peers = (1..=size).filter(|other| *other != number).map(peer).collect();
            node
        };
        snapshot.nodes = (1..=size).map(node).collect();
        for (first, partition) in (0..).zip(&mut snapshot.ring) {
            partition.owners = (0..3).map(|step| NodeId((first + step) % size + 1)).collect();
        }
        Self { layout, snapshot, rtt_us: Some(80_000), queueing_us: 0, healed: None }
    }

    /// Sites of three and four nodes, with three replicas in each.
    fn with_local_quorums() -> Self {
        let mut sites = Self::new("aaabbbb");
        for (first, partition) in (0..).zip(&mut sites.snapshot.ring) {
            partition.owners = (1..=3).chain((0..3).map(|step| (first + step) % 4 + 4)).map(NodeId).collect();
        }
        for number in 1..=7 {
            for link in &mut report_mut(&mut sites.snapshot, number).peers {
                let site = if link.node.0 > 3 { "b" } else { "a" };
                link.remote_site = ((link.node.0 > 3) != (number > 3)).then(|| site.to_owned());
            }
        }
        sites
    }

    fn zone(&self, node: NodeId) -> char {
        self.layout.chars().nth(usize::try_from(node.0).unwrap() - 1).unwrap()
    }

    fn numbers(&self, zones: &str) -> Vec<usize> {
        (1..)
            .zip(self.layout.chars())
            .filter(|(_, zone)| zones.contains(*zone))
            .map(|(number, _)| number)
            .collect()
    }

    fn lose(mut self, zones: &str) -> Self {
        self.numbers(zones).into_iter().for_each(|number| kill_node(&mut self.snapshot, number));
        self
    }

    /// All nodes still respond to the observer.
    fn cut(mut self, one: &str, other: &str) -> Self {
        for (here, there) in [(one, other), (other, one)] {
            let there = self.numbers(there);
            for number in self.numbers(here) {
                let peers = report_mut(&mut self.snapshot, number).peers.iter_mut();
                let cut = peers.filter(|peer| there.contains(&usize::try_from(peer.node.0).unwrap()));
                cut.for_each(|peer| {
                    peer.liveness = Liveness::Down;
                    peer.hints = 10;
                });
            }
        }
        self
    }

    /// Node 1 coordinates all gets. `delay_us` is what each replica takes on top of the distance.
    fn serve(mut self, delay_us: impl Fn(u64) -> u32) -> Self {
        let sample = |node: &Member| {
            let us = delay_us(node.node.0) + if self.zone(node.node) == 'a' { 0 } else { 80_000 };
            let gets = AnswerSample { latencies: Histogram::new(vec![(us, 500)]).unwrap(), decided: 0 };
            PeerSample { node: node.node, gets, puts: AnswerSample::default() }
        };
        report_mut(&mut self.snapshot, 1).recent.sum.peers = self.snapshot.nodes.iter().map(sample).collect();
        self
    }

    fn measure(&self, from: NodeId, link: &mut PeerLink) {
        let ends = [from, link.node].map(|end| self.zone(end));
        link.base_rtt_us = if ends[0] == ends[1] { Some(100) } else { self.rtt_us };
        link.rtt_us = link.base_rtt_us.map(|us| us + self.queueing_us);
        if ends[0] != ends[1] && self.healed.is_some_and(|zone| ends.contains(&zone)) {
            link.outages.push(Outage::new(OutageKind::Unreachable, NOON_MS - 60_000, Some(NOON_MS - 5_000)));
        }
    }

    fn findings(&self) -> Vec<Diagnosis> {
        let mut snapshot = self.snapshot.clone();
        for node in &mut snapshot.nodes {
            node.zone = self.zone(node.node).to_string().parse().ok();
            if let Ok(report) = &mut node.observed {
                report.wall_ms = NOON_MS;
                report.peers.iter_mut().for_each(|link| self.measure(node.node, link));
            }
        }
        snapshot.diagnose()
    }

    #[track_caller]
    fn only(&self) -> Diagnosis {
        let mut findings = self.findings();
        assert_eq!(findings.len(), 1, "{findings:#?}");
        findings.remove(0)
    }
}

#[test]
fn a_lost_zone_is_one_finding_that_says_what_works() {
    let mut sites = Sites::new("abcabc").cut("c", "ab").lose("c");
    let held_up =
        [3, 6].map(|node| HeldUp { node: Some(NodeId(node)), reason: format!("{node} is unreachable") });
    report_mut(&mut sites.snapshot, 1).reaping =
        Reaping { waiting: 7, waiting_ms: 1, held_up: held_up.into() };
    let lost = sites.only();
    assert_eq!(
        (lost.code, lost.severity, &lost.zones[..]),
        (Check::ZoneDown, Severity::Critical, &["c".to_owned()][..])
    );
    assert_eq!(lost.what, format!("zone c is down or cut off: {ALL_WORKS}"));
    assert_eq!(lost.evidence.last().unwrap(), "80 hints for zone c in zones a and b");
    assert!(lost.with_parts().any(|part| part.calls_down("node-6")));
}

#[test]
fn half_of_the_nodes_are_no_majority() {
    let lost = Sites::new("ababab").lose("b").only();
    assert_eq!(
        lost.what,
        "zone b is down or cut off: writes still work; reads and conditional writes fail in 4 of 8 partitions; metadata changes fail"
    );
    assert!(lost.advice.starts_with("check from inside that zone"));
    assert!(lost.with_parts().any(|part| part.code == Check::NoQuorum));
}

#[test]
fn detects_observer_inside_isolated_zone() {
    let inside = Sites::new("abcabc").lose("bc").only();
    assert_eq!((inside.code, &inside.zones[..]), (Check::ZoneIsolated, &["a".to_owned()][..]));
    assert_eq!(
        inside.what,
        "only zone a is reachable (isolated, or zones b and c are down): here, writes still work; reads, conditional writes and metadata changes fail"
    );
    assert!(inside.evidence.iter().any(|line| line.starts_with("reads with R=1 work")));
    assert!(
        Sites::new("abc")
            .lose("bc")
            .only()
            .what
            .ends_with("here, reads, writes, conditional writes and metadata changes fail")
    );
}

#[test]
fn zones_that_fail_one_after_the_other_are_not_isolation() {
    let mut sites = Sites::new("abc").lose("bc");
    sites.snapshot.nodes[1].background.heard_ms = Some(NOON_MS - 600_000);
    sites.snapshot.nodes[2].background.heard_ms = Some(NOON_MS - 9_000);
    let codes: Vec<Check> = sites.findings().iter().map(|finding| finding.code).collect();
    assert_eq!(codes, [Check::ZoneDown; 2]);
}

#[test]
fn an_observer_that_reaches_both_sides_describes_both() {
    for layout in ["abc", "abcabc"] {
        let cut = Sites::new(layout).cut("c", "ab").only();
        assert_eq!(cut.what, format!("zone c is cut off from zones a and b: in zones a and b, {ALL_WORKS}"));
        assert!(cut.evidence[1].starts_with("in zone c, ") && cut.evidence[1].ends_with("changes fail"));
    }
    let halves = Sites::new("abab").cut("a", "b").only();
    assert!(halves.what.starts_with("zone b is cut off from zone a: "), "{halves:?}");
    assert!(halves.with_parts().any(|part| part.code == Check::NoQuorum));
    let link = Sites::new("abcabc").cut("a", "c").only();
    assert_eq!(
        link.what,
        "network partition between zones a and c: 4 pairs of nodes cannot reach each other"
    );
}

#[test]
fn a_node_is_not_a_zone() {
    let mut one_of_two = Sites::new("abcabc");
    kill_node(&mut one_of_two.snapshot, 3);
    assert_eq!(one_of_two.findings()[0].what, "node-3 is down");
    let and_a_zone = one_of_two.lose("b").findings();
    assert_eq!(
        and_a_zone.iter().map(|finding| finding.code).collect::<Vec<_>>(),
        [Check::ZoneDown, Check::Down]
    );
    assert!(and_a_zone[0].what.contains("reads and conditional writes fail in "), "{and_a_zone:?}");

    assert_eq!(Sites::new("abc").lose("c").only().code, Check::ZoneDown);
    let rack = Sites { rtt_us: Some(300), ..Sites::new("abc").lose("c") }.findings().remove(0);
    assert_eq!((rack.code, &*rack.what), (Check::Down, "node-3 is down (the only node of zone c)"));
    assert!(rack.evidence.last().unwrap().ends_with(ALL_WORKS));
}

#[test]
fn a_healed_zone_is_one_resolved_finding() {
    for (layout, what) in [
        ("abcabc", "zone b was cut off from the other zones from 11:59:00 to 11:59:55"),
        ("abc", "zone b was cut off from the other zones from 11:59:00 to 11:59:55"),
        ("ababab", "zones a and b were cut off from each other from 11:59:00 to 11:59:55"),
    ] {
        let mut sites = Sites { healed: Some('b'), ..Sites::new(layout) };
        let held_up = vec![HeldUp { node: Some(NodeId(2)), reason: "node-2 is unreachable".into() }];
        report_mut(&mut sites.snapshot, 1).reaping = Reaping { waiting: 7, waiting_ms: 1, held_up };
        report_mut(&mut sites.snapshot, 1).peers[0].purge_blocker = Some(PurgeBlocker::Unreachable);
        let past = sites.only();
        assert_eq!((past.is_past(), &*past.what), (true, what));
    }
}

#[test]
fn a_drained_zone_is_one_note() {
    let mut sites = Sites::new("abcabc");
    for number in sites.numbers("b") {
        report_mut(&mut sites.snapshot, number).drain =
            Some(DrainStatus { since_ms: 0, coordinating: 0, hints: 0 });
    }
    let drained = sites.only();
    assert_eq!((&*drained.what, &*drained.command), ("zone b is drained", "node drain --zone b --undo"));
    report_mut(&mut sites.snapshot, 5).drain.as_mut().unwrap().coordinating = 1;
    assert_eq!(sites.only().what, "zone b is draining");
}

#[test]
fn distance_is_not_slowness() {
    for layout in ["aab", "abc", "abaab", "ababab", "abcabc"] {
        let is_far = |node: u64| layout.as_bytes()[usize::try_from(node).unwrap() - 1] != b'a';
        let jitter = Sites::new(layout).serve(|node| if is_far(node) { 9_000 } else { 500 });
        assert_eq!(jitter.findings(), [], "{layout}");
        assert_eq!(Sites { rtt_us: None, ..jitter }.findings(), [], "{layout}, without measurements");
        let slow = Sites::new(layout).serve(|node| if node == 3 { 40_000 } else { 500 }).only();
        assert_eq!((slow.code, slow.node.as_deref()), (Check::SlowReplica, Some("node-3")), "{layout}");
    }
    let congested = Sites::new("abcabc").serve(|node| if node % 3 == 0 { 90_000 } else { 500 });
    assert_eq!(congested.findings(), []);
    let lone = Sites::new("aab").serve(|node| if node == 3 { 40_000 } else { 500 });
    assert_eq!(Sites { queueing_us: 30_000, ..lone }.findings(), []);
}

#[test]
fn local_quorums_count_replicas_in_each_site() {
    let mut sites = Sites::with_local_quorums();
    let has = |sites: &Sites, text| sites.findings().iter().any(|finding| finding.what.contains(text));
    assert_eq!(sites.findings(), []);
    kill_node(&mut sites.snapshot, 1);
    assert!(has(&sites, "2 of 3 replicas up in zone a"));
    kill_node(&mut sites.snapshot, 2);
    assert!(has(&sites, "8 of 8 partitions have no quorum: reads and writes fail"), "four of six are up");
    let lost = Sites::with_local_quorums().lose("a");
    assert!(has(&lost, "reads, writes and metadata changes still work; conditional writes fail"));
}

#[test]
fn a_site_that_stays_behind_is_one_finding() {
    let mut sites = Sites::with_local_quorums();
    for (age_ms, expected) in [(2_000, 0), (600_000, 1)] {
        for link in &mut report_mut(&mut sites.snapshot, 1).peers[2..] {
            link.hints = 5;
            link.hinted_ms = age_ms;
        }
        assert_eq!(sites.findings().len(), expected);
    }
    assert_eq!(sites.only().what, "zone b has been behind for 10m0s: other sites hold 20 hints for it");
}

#[test]
fn a_short_cut_warns_about_disks_only_if_one_is_at_risk() {
    let mut sites = Sites::with_local_quorums().lose("a");
    assert_eq!(sites.only().code, Check::ZoneDown);
    report_mut(&mut sites.snapshot, 5).store.disk_free_bytes = 1 << 20;
    let lag = sites.findings().into_iter().find(|finding| finding.code == Check::SiteLag).unwrap();
    assert_eq!(lag.evidence[1], "node-5 has the least free space: 1.0MiB");
}
