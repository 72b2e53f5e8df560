//! The checks on node and client reports, in cases that would take too long on real processes.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Token;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::{BackupRecord, Outage, OutageKind, PeerLink};
use dynamo_types::wire::observed::clients::{
    ClientErrors, ClientId, ClientStats, ClientsReport, Credential, Port,
};
use dynamo_types::wire::replication::{ReplicasChange, ReplicationReport};
use dynamo_types::wire::telemetry::{Histogram, HotKey, RangeSample};

use crate::findings::sample::{NOON_MS, healthy, kill_node, only, operation, report_mut};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Observed, Severity};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;

/// `edit` completes the report of each responding node, by number.
fn diagnose(mut snapshot: ClusterSnapshot, edit: impl Fn(u64, &mut Observed)) -> Vec<Diagnosis> {
    snapshot.cluster_objective_ms = Some(30);
    for node in &mut snapshot.nodes {
        if let Ok(report) = &mut node.observed {
            report.wall_ms = NOON_MS;
            edit(node.node.0, report);
        }
    }
    snapshot.diagnose()
}

fn active(findings: &[Diagnosis]) -> Vec<&str> {
    findings.iter().filter(|finding| !finding.is_past()).map(|finding| finding.what.as_str()).collect()
}

fn with_links(snapshot: ClusterSnapshot, edit: impl Fn([u64; 2], &mut PeerLink)) -> Vec<Diagnosis> {
    diagnose(snapshot, |from, report| {
        report.peers.iter_mut().for_each(|link| edit([from, link.node.0], link));
    })
}

fn outages(
    snapshot: ClusterSnapshot,
    kind: OutageKind,
    ago_ms: &[u64],
    is_affected: fn([u64; 2]) -> bool,
) -> Vec<Diagnosis> {
    let outage = |ago_ms| Outage::new(kind, NOON_MS - ago_ms - 7_000, Some(NOON_MS - ago_ms));
    with_links(snapshot, |[from, to], link| {
        if is_affected([from, to]) {
            link.outages.extend(ago_ms.iter().map(outage));
        }
    })
}

#[test]
fn a_slow_crash_loop_can_alert_throughout_its_cycle_and_planned_restarts_never() {
    let alerts = |snapshot, kind, ago_ms: [u64; 3]| {
        let found = outages(snapshot, kind, &ago_ms, |[_, to]| to == 3);
        found.iter().any(|one| {
            (one.code, one.severity, one.is_symptom) == (Check::Restarts, Severity::Warning, false)
        })
    };
    let mut down = healthy();
    kill_node(&mut down, 3);
    for period_ms in [90_000, 10 * MINUTE_MS] {
        let ago = |last_ms| [2, 1, 0].map(|cycles| last_ms + cycles * period_ms);
        assert!((0..=period_ms).step_by(15_000).all(|last_ms| alerts(
            healthy(),
            OutageKind::Crash,
            ago(last_ms)
        )));
        assert!(alerts(down.clone(), OutageKind::Crash, ago(period_ms)));
        assert!(!alerts(healthy(), OutageKind::Crash, ago(21 * MINUTE_MS)));
        assert!(!alerts(healthy(), OutageKind::Stopped, ago(0)));
    }
}

#[test]
fn flapping_is_blamed_on_the_node_or_link_that_has_it() {
    let ago_ms = [4, 3, 2].map(|minutes| minutes * MINUTE_MS);
    let node = outages(healthy(), OutageKind::Unreachable, &ago_ms, |ends| ends.contains(&3));
    assert_eq!(active(&node), ["node-3 is flapping: it went down 3 times since 11:55:53"]);
    let link =
        outages(healthy(), OutageKind::Unreachable, &ago_ms, |ends| ends.contains(&3) && ends.contains(&1));
    assert_eq!(
        active(&link),
        ["the link between node-1 and node-3 is flapping: it went down 3 times since 11:55:53"]
    );
    let once = outages(healthy(), OutageKind::Unreachable, &[MINUTE_MS], |ends| ends.contains(&3));
    assert_eq!((once.len(), once[0].is_past(), once[0].node.as_deref()), (1, true, Some("node-3")));
}

#[test]
fn a_burst_of_loss_is_not_a_lossy_link() {
    let lose = |seconds, lost| {
        with_links(healthy(), |[_, to], link| {
            (0..30).for_each(|second| {
                link.recent.add_second(100, if to == 3 && second < seconds { lost } else { 0 });
            });
        })
    };
    assert_eq!(lose(6, 100), []);
    assert_eq!(active(&lose(30, 20)), ["20% packet loss between node-3 and 3 of its peers"]);
}

#[test]
fn a_dead_joiner_needs_an_override_only_if_most_voters_were_wiped() {
    let advises_override = |wiped: u64| {
        let mut snapshot = healthy();
        snapshot.nodes[3].status = Status::Joining;
        kill_node(&mut snapshot, 4);
        let findings = diagnose(snapshot, |node, report| report.lacks_votes = node <= wiped);
        findings.iter().any(|finding| finding.advice.contains("--without-majority"))
    };
    assert!(advises_override(2));
    assert!(!advises_override(1));
}

#[test]
fn the_backup_schedule_is_inferred() {
    for (days_ago, is_stale) in [
        (&[][..], false),
        (&[3, 2, 1], false),
        (&[5, 4, 3], true),
        (&[20, 13, 6], false),
        (&[6], false),
        (&[9], true),
    ] {
        let mut backups = Vec::new();
        for days in days_ago {
            let mut backup = BackupRecord::default();
            backup.at_ms = NOON_MS - days * DAY_MS;
            backups.push(backup);
        }
        let found = diagnose(healthy(), |_, report| report.backups.clone_from(&backups));
        assert_eq!(found.len(), usize::from(is_stale), "{days_ago:?}");
    }
}

fn shop(port: Port) -> ClientId {
    ClientId::new(Credential::Token("shop".parse().unwrap()), None, port)
}

fn on_node_2(snapshot: ClusterSnapshot, edit: impl Fn(&mut ClientsReport)) -> Vec<Diagnosis> {
    diagnose(snapshot, |node, observed| {
        let mut report = ClientsReport::default();
        report.now_ms = NOON_MS;
        report.recent_ms = MINUTE_MS;
        if node == 2 {
            edit(&mut report);
        }
        observed.clients = Some(report);
    })
}

fn failing(snapshot: ClusterSnapshot, port: Port, code: &str, recent: u64) -> Vec<Diagnosis> {
    let mut errors = ClientErrors::default();
    errors.client = shop(port);
    errors.code = code.into();
    errors.bucket = "carts".parse().ok();
    errors.recent = recent;
    errors.last_ms = NOON_MS;
    on_node_2(snapshot, |report| report.errors.push(errors.clone()))
}

#[test]
fn every_error_is_reported_unless_a_related_finding_explains_it() {
    for code in ["over-quota", "connection-limit", "too-many-siblings", "full", "stopping", "from-the-future"]
    {
        assert_eq!(failing(healthy(), Port::Http, code, 1)[0].severity, Severity::Note, "{code}");
    }
    assert_eq!(failing(healthy(), Port::Quic, "stopping", 500), [], "a rolling restart");
    let mut outage = healthy();
    [3, 4].into_iter().for_each(|node| kill_node(&mut outage, node));
    outage.strict = true;
    let general = |code| {
        failing(outage.clone(), Port::Http, code, 40).into_iter().find(|one| one.code == Check::ClientErrors)
    };
    assert_eq!(general("quorum-not-met"), None);
    let unrelated = general("malformed").unwrap();
    assert_eq!(
        unrelated.what,
        "token:shop (http) gets `malformed` errors in bucket carts on node-2: 40 requests failed in 1m0s"
    );
    assert_eq!((unrelated.severity, unrelated.is_symptom), (Severity::Warning, false));
}

#[test]
fn overload_is_reported_although_the_native_client_retries() {
    for (busy, severity) in [(20, Severity::Note), (150, Severity::Warning)] {
        let mut client = ClientStats::default();
        let mut errors = ClientErrors::default();
        client.id = shop(Port::Quic);
        client.recent.requests = 10_000;
        errors.client = shop(Port::Quic);
        errors.code = "busy".into();
        errors.recent = busy;
        errors.last_ms = NOON_MS;
        let found = on_node_2(healthy(), |report| {
            report.clients.push(client.clone());
            report.errors.push(errors.clone());
        });
        assert_eq!((found[0].code, found[0].severity), (Check::ClientErrors, severity));
    }
}

#[test]
fn a_hot_key_is_the_cause_of_overload_but_not_of_other_errors() {
    let mut snapshot = healthy();
    let sum = &mut report_mut(&mut snapshot, 1).recent.sum;
    sum.seconds = 10;
    sum.gets.done = 10_000;
    sum.ranges = vec![RangeSample { range: 0, gets: 10_000, puts: 0, read_bytes: 0, written_bytes: 0 }];
    sum.hottest = vec![HotKey {
        bucket: BucketId(1),
        token: Token(0),
        key: "cart:42".into(),
        key_bytes: 7,
        per_kilosecond: 1_000_000,
        puts_per_kilosecond: 0,
        bytes_per_second: 0,
    }];
    for (code, first) in [("busy", Check::HotKey), ("malformed", Check::ClientErrors)] {
        let found = failing(snapshot.clone(), Port::Http, code, 500);
        assert_eq!((found[0].code, found[1].is_symptom), (first, code == "busy"), "{found:?}");
    }
}

#[test]
fn a_slow_client_with_little_traffic_is_named_and_one_stall_is_not() {
    let with = |fast, slow_us| {
        let mut client = ClientStats::default();
        client.id = shop(Port::Redis);
        client.last_ms = NOON_MS;
        client.bucket = "carts".parse().ok();
        client.latency = Histogram::new(vec![(1_000, fast), (slow_us, 30)]).unwrap();
        on_node_2(healthy(), |report| report.clients.push(client.clone()))
    };
    assert_eq!(with(5_000, 2_000_000), []);
    assert_eq!(with(100, 200_000), []);
    let mostly_slow = with(5, 200_000).remove(0);
    assert_eq!(mostly_slow.severity, Severity::Note);
    assert!(mostly_slow.what.contains("pacing target 30ms; most affected: token:shop"), "{mostly_slow:?}");
    assert_eq!(
        active(&with(30, 2_000_000)),
        [
            "client p99 2000.0ms, alert threshold 1000ms; most affected: token:shop (redis) in bucket carts on node-2"
        ]
    );
}

/// Half of the partitions have `to` replicas, and the others the cluster's `from`.
fn resizing(from: u8, to: u8, is_running: bool) -> Vec<Diagnosis> {
    let mut snapshot = healthy();
    snapshot.quorum = Quorum::DEFAULT.resized(from).unwrap();
    snapshot.operation = is_running.then(operation);
    for (partition, n) in snapshot.ring.iter_mut().zip([from, to].into_iter().cycle()) {
        partition.owners = (1..=n.into()).map(NodeId).collect();
    }
    let mut report = ReplicationReport::unchanged(snapshot.quorum, 4);
    *report.partitions.entry(snapshot.quorum.resized(to).unwrap()).or_default() += 4;
    report.operations.insert(operation().id, ReplicasChange::new(from, to));
    snapshot.replication = Some(report);
    snapshot.diagnose()
}

#[test]
fn a_running_change_of_the_replication_factor_is_only_a_note() {
    for (from, to) in [(1, 3), (3, 1), (3, 4), (4, 2)] {
        let found = resizing(from, to, true);
        assert_eq!((found.len(), found[0].severity), (1, Severity::Note), "{found:?}");
        assert!(
            found[0].what.contains(&format!("is running: replication factor {from} to {to}, ")),
            "{found:?}"
        );
    }
}

#[test]
fn a_mixed_or_low_replication_factor_comes_with_its_fix() {
    let mixed = resizing(3, 1, false);
    assert_eq!(active(&mixed), ["the replication factor is mixed: 4 of 8 partitions do not have N=3"]);
    assert!(mixed[0].command == "plan show" && mixed[0].advice.contains("plan commit"));
    for (n, severity) in [(1, Severity::Warning), (2, Severity::Note)] {
        let low = resizing(n, n, false).remove(0);
        assert_eq!((low.severity, &*low.command), (severity, "cluster set --replicas 3"));
    }
}

#[test]
fn healthy_cluster_has_no_findings() {
    assert_eq!(healthy().diagnose(), []);
}

#[test]
fn findings_are_sorted_by_severity() {
    let mut snapshot = healthy();
    snapshot.waiting.push("node-9".parse().unwrap());
    for node in [1, 2] {
        kill_node(&mut snapshot, node + 1);
    }
    let severities: Vec<Severity> = snapshot
        .diagnose()
        .iter()
        .filter(|finding| !finding.is_symptom)
        .map(|finding| finding.severity)
        .collect();
    assert!(severities.is_sorted(), "{severities:?}");
    assert_eq!((severities.first(), severities.last()), (Some(&Severity::Critical), Some(&Severity::Note)));
}

#[test]
fn a_name_that_is_a_word_of_a_message_relates_nothing() {
    let mut snapshot = healthy();
    snapshot.nodes[3].name = "operation".parse().unwrap();
    kill_node(&mut snapshot, 4);
    snapshot.operation.insert(operation()).stalled = Some("node-2: its disk is slow".into());
    assert!(!only(&snapshot, "stalled").is_symptom);
}
