//! Synthetic responses for an [`App`] from three nodes polled once a second. Node 3 dies at 45 s and node 2
//! at 100 s.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_ops::findings::{Criteria, Viewpoint};
use dynamo_top::app::{App, Event, Settings};
use dynamo_top::input::poller::Response;
use dynamo_top::model::Model;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::Keymap;
use dynamo_top::tui::theme::{Depth, Scheme, Theme};
use dynamo_top::tui::widget::Skin;
use dynamo_top::view;
use dynamo_types::id::{Boot, BucketId, ClusterId, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ClusterMap, Member};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::{Partitions, Token};
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{ClusterView, NodeView, Program, Status, TransferLimits};
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::{Liveness, StoreStatus};
use dynamo_types::wire::telemetry::{
    AnswerSample, Histogram, HotKey, OperationSample, OtherSample, Packed, Page, PeerSample, RangeSample,
    Resolution, Sample, StateSample,
};
use jiff::tz::TimeZone;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

/// 2026-11-23 10:00:00 UTC.
pub(crate) const START_MS: u64 = 1_795_428_000_000;

/// When node 3 dies.
pub(crate) const DEATH_S: u64 = 45;

/// When node 2 also dies, which loses every quorum.
pub(crate) const SECOND_DEATH_S: u64 = 100;

/// Block glyphs without colour.
pub(crate) const PLAIN: Skin =
    Skin { glyphs: Glyphs::Blocks, theme: Theme { scheme: Scheme::Dark, depth: Depth::Mono } };

pub(crate) fn address(n: u64) -> SocketAddr {
    format!("127.0.0.1:{}", 7700 + n).parse().unwrap()
}

/// An app that has received no responses.
pub(crate) fn empty() -> App {
    let settings = Settings {
        profile: "dev".into(),
        ctl: "dynamo-ctl".into(),
        delay: Duration::from_secs(1),
        objective_us: 20_000,
        thresholds: Criteria::default(),
        zone: TimeZone::UTC,
        is_replay: false,
        demo: None,
        viewpoint: Viewpoint::default(),
    };
    App::new(settings, &[address(1), address(2), address(3)], PLAIN)
}

/// An app after `seconds` of polling.
pub(crate) fn until(seconds: u64) -> App {
    let mut app = empty();
    (0..seconds).for_each(|second| play(&mut app, second));
    app
}

/// An app 15 seconds after node 3 died.
pub(crate) fn one_died() -> App {
    until(60)
}

/// Feeds one second of responses to the app and advances its clock.
pub(crate) fn play(app: &mut App, second: u64) {
    for response in response(second) {
        app.update(Event::Response(response));
    }
    app.update(Event::Tick { now_ms: START_MS + (second + 1) * 1_000 + 50 });
}

/// The responses of all nodes for one second.
pub(crate) fn response(second: u64) -> Vec<Response> {
    let at_ms = START_MS + (second + 1) * 1_000 + 20;
    let from = |n, answer| Response::new(at_ms, address(n), answer);
    let mut all = Vec::new();
    for n in 1..=3 {
        if dead(second).any(|(dead, _)| dead == n) {
            all.push(from(n, Err("no response within 2 s".to_owned())));
            continue;
        }
        all.push(from(n, Ok(vec![Report::Telemetry(Box::new(page(n, second)))])));
        if second == 0 {
            all.push(from(n, Ok(vec![Report::Map(Box::new(map()))])));
            all.push(from(n, Ok(vec![Report::Cluster(Box::new(cluster()))])));
        }
    }
    all
}

/// The nodes that are dead at `second`, with their time of death.
fn dead(second: u64) -> impl Iterator<Item = (u64, u64)> {
    [(3, DEATH_S), (2, SECOND_DEATH_S)].into_iter().filter(move |(_, death_s)| second >= *death_s)
}

/// The cluster metadata.
pub(crate) fn map() -> ClusterMap {
    let member = |n: u64| Member {
        name: format!("node-{n}").parse().unwrap(),
        address: address(n),
        zone: format!("zone-{n}").parse().unwrap(),
    };
    ClusterMap {
        cluster: ClusterId(1),
        name: "shop".parse().unwrap(),
        version: 7,
        quorum: Quorum::DEFAULT,
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: 1 << 20,
        siblings_max: 64,
        partitions: Partitions::new(64).unwrap(),
        members: (1..=3).map(|n| (NodeId(n), member(n))).collect(),
        replicas: vec![vec![NodeId(1), NodeId(2), NodeId(3)]; 64],
        buckets: BTreeMap::from([(BucketId(1), Bucket::plain("default".parse().unwrap()))]),
    }
}

/// Members, plans and operations.
pub(crate) fn cluster() -> ClusterView {
    let node = |n: u64| NodeView {
        node: NodeId(n),
        name: format!("node-{n}").parse().unwrap(),
        address: address(n),
        zone: format!("zone-{n}").parse().unwrap(),
        weight: 1,
        status: Status::Active,
        liveness: None,
        since_ms: 0,
        replicas: 64,
        first_replicas: 21,
        ideal_millireplicas: 64_000,
        state_version: Some(7),
        boot: Some(Boot(n)),
        is_draining: false,
        stored_bytes: None,
        disk_free_bytes: None,
        program: Some(Program::this()),
    };
    ClusterView {
        cluster: ClusterId(1),
        name: "shop".parse().unwrap(),
        lineage: "00".into(),
        version: 7,
        ring_version: 5,
        quorum: Quorum::DEFAULT,
        partitions: 64,
        nodes: (1..=3).map(node).collect(),
        staged: Vec::new(),
        operations: Vec::new(),
        limits: TransferLimits { bytes_per_second: 0, partitions_at_once: 4, is_paused: false },
        history: Vec::new(),
        revoked: Vec::new(),
        protocol: Protocol::NEWEST,
        stalled_on: Vec::new(),
        accepted_risks: Vec::new(),
        recovery: None,
    }
}

pub(crate) fn page(n: u64, second: u64) -> Page {
    let sample = sample(n, second);
    let sequence = sample.sequence;
    Page {
        node: NodeId(n),
        boot: Boot(n),
        resolution: Resolution::Second,
        oldest: 1,
        newest: sequence,
        reached: sequence,
        has_more: false,
        samples: vec![Packed::new(&sample)],
    }
}

/// The status of a node at the end of a second, which agrees with its sample.
pub(crate) fn status(n: u64, second: u64) -> NodeReport {
    let state = sample(n, second).state.unwrap();
    let uptime_ms = (second + 1) * 1_000;
    let link = |to: u64| {
        let noted = state.noted.iter().find(|other| other.node == NodeId(to));
        let mut link = PeerLink::new(NodeId(to), format!("node-{to}"));
        link.liveness = noted.map_or(Liveness::Up, |other| other.liveness);
        link.since_ms = noted.map_or(uptime_ms, |other| other.since_ms);
        link.hints = noted.map_or(0, |other| other.hints);
        link.state_version = Some(state.state_version);
        link
    };
    let mut report = NodeReport::default();
    report.wall_ms = START_MS + uptime_ms;
    report.uptime_ms = uptime_ms;
    report.whoami.node = NodeId(n);
    report.whoami.state_version = Some(state.state_version);
    report.whoami.program = Program::this().version;
    report.whoami.speaks = Protocol::NEWEST;
    report.peers = (1..=3).filter(|to| *to != n).map(link).collect();
    report.partitions_owned = state.partitions_owned;
    report.partitions_compared = state.partitions_compared;
    report.store = state.store;
    report
}

/// One second of 100 gets and 50 puts. Replica 3 is the slowest, and one range is hot.
pub(crate) fn sample(n: u64, second: u64) -> Sample {
    let is_short = second >= DEATH_S;
    let is_alive = |n: &u64| dead(second).all(|(dead, _)| dead != *n);
    let replicas: Vec<u64> = (1..=3).filter(is_alive).collect();
    let peer = |replica: &u64| PeerSample {
        node: NodeId(*replica),
        gets: answers(100, 1_000 * u32::try_from(*replica).unwrap()),
        puts: answers(50, 2_000 * u32::try_from(*replica).unwrap()),
    };
    let other = |(node, death_s)| OtherSample {
        node: NodeId(node),
        liveness: if second < death_s + 4 { Liveness::Suspect } else { Liveness::Down },
        since_ms: (second - death_s) * 1_000 + 500,
        hints: 12 * (second - death_s + 1),
        hints_ms: (second - death_s) * 1_000 + 500,
        state_version: Some(7),
    };
    let failed = if second < SECOND_DEATH_S { 0 } else { 11 };
    let slow = if is_short { 24_000 } else { 4_000 };
    Sample {
        sequence: second + 1,
        wall_ms: START_MS + second * 1_000,
        seconds: 1,
        late_us: 400,
        gets: OperationSample { failed, ..operations(100, 2_000) },
        puts: operations(50, slow),
        peers: replicas.iter().map(peer).collect(),
        ranges: (0..=255).map(range).collect(),
        hottest: vec![HotKey {
            bucket: BucketId(1),
            token: Token(77 << 120),
            key: "cart:42".into(),
            key_bytes: 7,
            per_kilosecond: 30_000,
            puts_per_kilosecond: 10_000,
            bytes_per_second: 3_000,
        }],
        state: Some(StateSample {
            state_version: 7,
            ring_version: 5,
            others: 2,
            noted: dead(second).filter(|(dead, _)| *dead != n).map(other).collect(),
            partitions_owned: 64,
            partitions_compared: 64,
            store: StoreStatus {
                records: 12_345,
                stored_bytes: 30_000_000,
                conflicts: 2,
                hints: if is_short { 12 * (second - DEATH_S + 1) } else { 0 },
                disk_used_bytes: 41_000_000,
                disk_free_bytes: 1_000_000_000,
                ..StoreStatus::default()
            },
            resident_bytes: Some(60_000_000),
            ..StateSample::default()
        }),
        ..Sample::default()
    }
}

fn operations(done: u64, middle_us: u32) -> OperationSample {
    OperationSample {
        done,
        bytes: done * 512,
        latencies: around(done, middle_us),
        ranks: vec![around(done, middle_us / 2), around(done, middle_us), around(done, middle_us * 2)],
        ..OperationSample::default()
    }
}

pub(crate) fn answers(count: u64, middle_us: u32) -> AnswerSample {
    AnswerSample { latencies: around(count, middle_us), decided: count / 3 }
}

pub(crate) fn around(count: u64, middle_us: u32) -> Histogram {
    let rest = count / 10;
    Histogram::new(vec![(middle_us / 2, rest), (middle_us, count - 2 * rest), (middle_us * 3, rest)]).unwrap()
}

fn range(range: u8) -> RangeSample {
    let times = if range == 77 { 40 } else { 1 };
    RangeSample { range, gets: times, puts: times / 2, read_bytes: 512 * times, written_bytes: 256 * times }
}

/// The cells of one frame.
pub(crate) fn frame_of(app: &App, width: u16, height: u16) -> Buffer {
    let area = Rect::new(0, 0, width, height);
    let mut buf = Buffer::empty(area);
    let model = Model::for_screen(app, view::columns(width));
    view::draw(&model, &app.ui, &app.settings, &Keymap::default(), area, &mut buf);
    buf
}

/// The screen as text, row by row.
pub(crate) fn screen_of(app: &App, width: u16, height: u16) -> String {
    let buf = frame_of(app, width, height);
    let row = |y| (0..width).map(|x| buf[(x, y)].symbol()).collect::<String>().trim_end().to_owned();
    (0..height).map(|y| row(y) + "\n").collect()
}
