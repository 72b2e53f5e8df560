//! Tests of how `status` interprets the nodes' responses.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::Attempts;
use dynamo_ops::Answers;
use dynamo_ops::findings::{Criteria, Viewpoint};
use dynamo_ops::observe::Collector;
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::map::Member;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::cluster::{PartitionView, Phase, RingView};
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::plan::{Change, Staged};
use dynamo_types::wire::status::{Liveness, StoreStatus, Whoami};

use super::*;
use crate::output::Format;
use crate::output::tests::captured;
use crate::schema::sample;
use crate::tests::fake::FakeCluster;

fn map() -> ClusterMap {
    let member = |number: u16| Member {
        name: format!("n{number}").parse().unwrap(),
        address: ([127, 0, 0, 1], 7400 + number).into(),
        zone: "z1".parse().unwrap(),
    };
    ClusterMap {
        cluster: ClusterId(7),
        name: "prod".parse().unwrap(),
        version: 3,
        quorum: Quorum::DEFAULT,
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: 1024,
        siblings_max: 64,
        partitions: Partitions::new(8).unwrap(),
        members: (1..=4).map(|number| (NodeId(number.into()), member(number))).collect(),
        replicas: (0..8_u64)
            .map(|first| (0..3).map(|step| NodeId((first + step) % 4 + 1)).collect())
            .collect(),
        buckets: BTreeMap::new(),
    }
}

pub(super) fn status(number: u64, uncompared: u32) -> NodeReport {
    let map = map();
    let member = &map.members[&NodeId(number)];
    let mut status = NodeReport::default();
    status.whoami = Whoami {
        cluster: map.cluster,
        node: NodeId(number),
        name: member.name.clone(),
        address: member.address,
        zone: member.zone.clone(),
        boot: Boot(2),
        state_version: Some(3),
        program: "0.1.0".into(),
        serial: None,
        speaks: dynamo_types::wire::Protocol::NEWEST,
    };
    status.uptime_ms = 61_000;
    status.partitions_owned = 6;
    status.partitions_compared = 6 - uncompared;
    status.store = StoreStatus { records: 100 * number, hints: number, ..StoreStatus::default() };
    status
}

pub(super) fn peer(node: u64, liveness: Liveness, since_ms: u64) -> PeerLink {
    let mut peer = PeerLink::new(NodeId(node), format!("n{node}"));
    peer.liveness = liveness;
    peer.since_ms = since_ms;
    peer.state_version = Some(3);
    peer
}

fn answers(of: Vec<Result<NodeReport, ClientError>>) -> Answers<NodeReport> {
    of.into_iter().map(|answer| (SocketAddr::from(([127, 0, 0, 1], 1)), answer)).collect()
}

fn view() -> ClusterView {
    let members = map().members;
    let nodes = members.iter().map(|(node, member)| NodeView {
        node: *node,
        name: member.name.clone(),
        address: member.address,
        zone: member.zone.clone(),
        replicas: 6,
        ideal_millireplicas: 6000,
        ..sample::view().nodes[0].clone()
    });
    ClusterView { nodes: nodes.collect(), staged: Vec::new(), operations: Vec::new(), ..sample::view() }
}

fn ring() -> RingView {
    let partition =
        |owners: &Vec<NodeId>| PartitionView { owners: owners.clone(), next: None, phase: Phase::Old };
    RingView { partitions: map().replicas.iter().map(partition).collect(), ..sample::ring() }
}

fn result(answers: Answers<NodeReport>) -> Document<StatusHead, StatusRow> {
    result_of(answers, &view(), ring())
}

fn result_of(
    statuses: Answers<NodeReport>,
    view: &ClusterView,
    ring: RingView,
) -> Document<StatusHead, StatusRow> {
    const NOW_MS: u64 = 1_795_348_800_000;
    let mut collector = Collector::default();
    let nodes = self::view().nodes;
    let view = ClusterView { version: map().version, ..view.clone() };
    for report in [Report::Map(map().into()), Report::Cluster(view.clone().into()), Report::Ring(ring.into())]
    {
        collector.record(NOW_MS, nodes[0].address, &report);
    }
    for (node, (_, status)) in nodes.iter().zip(&statuses) {
        match status {
            Ok(status) => _ = collector.record(NOW_MS, node.address, &Report::Status(status.clone().into())),
            Err(error) => collector.record_failure(NOW_MS, node.address, &error.to_string()),
        }
    }
    let snapshot = collector.snapshot(NOW_MS, &Criteria::default(), &Viewpoint::default()).unwrap();
    document(&Survey::of(snapshot, map(), nodes, statuses), &view)
}

fn printed(answers: Answers<NodeReport>, format: Format) -> String {
    let (mut output, out, _) = captured(Some(format), false);
    output.document(&result(answers)).unwrap();
    out.text()
}

#[test]
fn a_healthy_cluster_is_one_line_a_node() {
    let healthy = || answers((1..=4).map(|number| Ok(status(number, 0))).collect());
    insta::assert_snapshot!(printed(healthy(), Format::Table));
    assert_eq!(printed(healthy(), Format::Name), "n1\nn2\nn3\nn4\n");
    assert_eq!(result(healthy()).head.findings, [] as [String; 0]);
}

#[test]
fn problems_appear_in_findings_and_rows() {
    let down = ClientError::NoNodeReachable { attempts: Attempts::default() };
    let mut behind = status(4, 0);
    behind.whoami.state_version = Some(2);
    let degraded = answers(vec![Ok(status(1, 0)), Ok(status(2, 5)), Err(down), Ok(behind)]);
    let json: serde_json::Value = serde_json::from_str(&printed(degraded, Format::Json)).unwrap();
    assert_eq!(json["health"], "degraded");
    let wanted = [
        "n3 has not responded",
        "6 of 8 partitions are under-replicated (2 of 3 replicas up)",
        "n4 has cluster metadata version 2; the latest is 3",
        "n2 has yet to catch up on 5 partitions",
    ];
    assert_eq!(json["findings"], serde_json::json!(wanted));
    assert_eq!(json["items"][2]["code"], "DN");
    assert_eq!(json["items"][1]["partitions_uncompared"], 5);
    assert_eq!(json["items"][0]["id"], "0000000000000001");
}

#[test]
fn a_cluster_without_a_quorum_is_not_only_degraded() {
    let down = || Err(ClientError::NoNodeReachable { attempts: Attempts::default() });
    let result = result(answers(vec![Ok(status(1, 0)), Ok(status(2, 0)), down(), down()]));
    assert_eq!((result.head.health, result.head.exit().code()), ("unavailable", 11));
    let first = ["n3 has not responded", "4 of 8 partitions have no quorum: reads fail, writes succeed"];
    assert_eq!(result.head.findings[..2], first);
}

/// The statuses of four nodes when the given links are cut in both directions.
fn partitioned(cut_links: &[(u64, u64)]) -> Answers<NodeReport> {
    let sees = |observer: u64, node: u64| {
        let is_cut = cut_links.contains(&(observer, node)) || cut_links.contains(&(node, observer));
        peer(node, if is_cut { Liveness::Down } else { Liveness::Up }, 60_000)
    };
    let status_of = |observer: u64| {
        let mut status = status(observer, 0);
        status.peers = (1..=4).filter(|node| *node != observer).map(|node| sees(observer, node)).collect();
        Ok(status)
    };
    answers((1..=4).map(status_of).collect())
}

#[test]
fn a_node_cut_off_from_its_peers_is_down() {
    let alone = result(partitioned(&[(1, 2), (3, 2), (4, 2)]));
    assert_eq!((alone.head.health, alone.head.exit().code()), ("degraded", 10));
    let why = "n2 responds to this host, but is cut off from its peers";
    assert_eq!(
        alone.head.findings,
        [why, "6 of 8 partitions are under-replicated (2 of 3 replicas up)"],
        "what it says of the others is not believed"
    );
    let codes: Vec<&str> = alone.items.iter().map(|line| line.code.as_str()).collect();
    assert_eq!(codes, ["UN", "DN", "UN", "UN"]);
}

#[test]
fn a_terminal_has_only_the_columns_that_show_something() {
    let mut rows = result(answers((1..=4).map(|number| Ok(status(number, 0))).collect())).items;
    assert_eq!(StatusRow::uneventful(&rows), ["ZONE", "TARGET", "CONFLICTS", "UNREPAIRED", "METADATA"]);
    rows[3].target_permille = 0;
    rows[2].zone = "z2".into();
    assert_eq!(StatusRow::uneventful(&rows), ["CONFLICTS", "UNREPAIRED", "METADATA"]);
}

#[test]
fn a_network_partition_is_degraded() {
    let halves = result(partitioned(&[(1, 3), (1, 4), (2, 3), (2, 4)]));
    assert_eq!((halves.head.health, halves.head.findings.len()), ("degraded", 1));
    assert!(halves.head.findings[0].starts_with("network partition: 4 pairs"));
    assert_eq!(halves.items[0].code, "UN");
}

#[test]
fn a_node_that_is_to_replace_another_need_not_join() {
    let waiting =
        || sample::view().nodes.into_iter().find(|node| node.status == MemberStatus::Waiting).unwrap();
    let mut view = view();
    view.nodes.push(NodeView { node: NodeId(9), ..waiting() });
    let notices = |view: &ClusterView| result_of(partitioned(&[]), view, ring()).head.notices;
    assert_eq!(notices(&view), ["node-4 is waiting to join"]);
    let change = Change::Replace { node: "node-3".parse().unwrap(), by: "node-4".parse().unwrap() };
    view.staged = vec![Staged { change, ..sample::view().staged[0].clone() }];
    assert_eq!(notices(&view), ["staged: replace node-3 by node-4"]);
}

#[test]
fn notices_do_not_degrade_the_cluster() {
    let mut one = status(1, 0);
    one.reaping = sample::repair().reaping;
    one.reaping.held_up[0].reason = "n3 does not answer".into();
    one.store.quarantined = 2;
    let waiting = || {
        answers([Ok(one.clone())].into_iter().chain((2..=4).map(|number| Ok(status(number, 0)))).collect())
    };
    let json: serde_json::Value = serde_json::from_str(&printed(waiting(), Format::Json)).unwrap();
    assert_eq!(json["health"], "healthy");
    assert_eq!(json["notices"][1], "7 tombstones cannot be purged; the oldest has waited 1h0m");
    assert!(json["notices"][0].as_str().unwrap().contains("2 records in quarantine"), "{json}");
    let reported = json["items"].as_array().unwrap().iter().find(|node| node["quarantined"] == 2).unwrap();
    assert_eq!(reported["reaping"]["waiting"], 7);
    assert!(printed(waiting(), Format::Table).contains("\n! 2 records in quarantine, "));
}

/// Makes both fixture nodes report the previous metadata version in their status. With `catch_up`, a later
/// query returns the newest.
fn serve_stale_status(fixture: &FakeCluster, catch_up: bool) {
    fixture.with(|fake| {
        let newest = fake.view.version;
        let nodes = fake.view.nodes.clone();
        let whoami = move |number: usize, state_version: u64| {
            let NodeView { node, name, address, zone, .. } = nodes[number].clone();
            let version = Some(state_version);
            Whoami { node, name, address, zone, state_version: version, ..status(1, 0).whoami }
        };
        fake.queries = Box::new(move |number, query| {
            Some(Ok(match query {
                Query::Status => {
                    let mut status = status(1, 0);
                    status.whoami = whoami(number, newest - 1);
                    Report::Status(Box::new(status))
                }
                Query::Whoami => Report::Whoami(whoami(number, if catch_up { newest } else { newest - 1 })),
                _ => return None,
            }))
        });
    });
}

#[tokio::test]
async fn stale_profile_addresses_are_reported_with_a_fix() {
    let fixture = FakeCluster::new();
    serve_stale_status(&fixture, true);
    assert!(!fixture.run("status").await.out.contains("has stale addresses"));
    let old = fixture.with(|fake| {
        let old = fake.view.nodes[0].address;
        fake.view.nodes[0].node = NodeId(9);
        fake.view.nodes[0].address = ([127, 0, 0, 1], 9).into();
        old
    });
    let notices = fixture.run("status -o json").await.json()["notices"].to_string();
    assert!(notices.contains(&format!("profile fixture has stale addresses ({old})")), "{notices}");
    let other = fixture.with(|fake| fake.view.nodes[1].address);
    let home = fixture.path("");
    let home = home.display();
    let config = fixture.path("config.toml");
    let command = format!(
        "`dynamo-ctl --config {} profile add fixture --force --address {other} --address 127.0.0.1:9 --cert {home}admin.pem \
         --ca {home}ca.pem`",
        config.display()
    );
    assert!(notices.contains(&command), "{notices} has no {command}");
    let line = command.trim_matches('`').split_once(" profile ").unwrap().1.to_owned();
    assert_eq!(fixture.run(&format!("profile {line}")).await.code, 0);
    assert!(!fixture.run("status").await.out.contains("has stale addresses"));
}
