//! Telemetry of real nodes: per-second samples, gaps during pauses, and access control.

use std::time::Duration;

use dynamo_transport::Subject;
use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::mask::masked;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Token;
use dynamo_types::wire::Plane;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Histogram, Page, Resolution, Sample, Since, Start};
use rustix::process::Signal;

use crate::fixture::{Caller, Fixture, TIMEOUT, name};
use tokio::time::Instant;

const EVERYTHING: Since = Since { resolution: Resolution::Second, start: Start::Oldest };

async fn ask(observer: &Caller, since: Since) -> Page {
    match observer.query(&Query::Telemetry(since)).await {
        Ok(Report::Telemetry(page)) => *page,
        other => panic!("{other:?}"),
    }
}

/// Collects a node's samples, starting from the oldest.
struct Follower {
    observer: Caller,
    since: Since,
    samples: Vec<Sample>,
}

impl Follower {
    fn new(observer: Caller) -> Self {
        Self { observer, since: EVERYTHING, samples: Vec::new() }
    }

    /// Polls until the collected samples match.
    async fn until(&mut self, what: &str, wanted: impl Fn(&[Sample]) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !wanted(&self.samples) {
            assert!(Instant::now() < deadline, "not in time: {what}; {:#?}", self.samples.last());
            let page = ask(&self.observer, self.since).await;
            self.since = page.next();
            self.samples.extend(page.unpack().unwrap());
            crate::fixture::pause().await;
        }
    }

    fn sum(&self, of: impl Fn(&Sample) -> u64) -> u64 {
        self.samples.iter().map(of).sum()
    }
}

fn puts(samples: &[Sample]) -> u64 {
    samples.iter().map(|sample| sample.puts.done).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_counted_by_kind_rank_peer_range_and_key() {
    let fixture = Fixture::new();
    let _nodes = [fixture.start(1).await, fixture.start(2).await, fixture.start(3).await];
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    let mut follower = Follower::new(fixture.observer(1).await);
    for n in 0..30 {
        let key = if n % 3 == 0 { format!("key-{n}") } else { "hot".to_owned() };
        client.put(bucket, &key, Some("0123456789"), None).await.unwrap();
    }
    for _ in 0..20 {
        client.get(bucket, "key-0").await.unwrap();
    }
    follower
        .until("everything that was asked for", |samples| {
            let gets = samples.iter().map(|sample| sample.gets.done).sum::<u64>();
            let coordinated = samples.iter().map(|sample| sample.counters.puts).sum::<u64>();
            puts(samples) >= 30 && gets >= 20 && coordinated >= 30
        })
        .await;
    assert_eq!((puts(&follower.samples), follower.sum(|sample| sample.gets.done)), (30, 20));
    assert_eq!(follower.sum(|sample| sample.puts.latencies.count()), 30);
    assert_eq!(follower.sum(|sample| sample.puts.bytes), 300);
    let of_rank = |sample: &Sample, rank: usize| sample.puts.ranks.get(rank).map_or(0, Histogram::count);
    assert_eq!(follower.sum(|sample| of_rank(sample, 0)), 30);
    assert_eq!(follower.sum(|sample| of_rank(sample, 1)), 30);
    let decided = |sample: &Sample| sample.peers.iter().map(|peer| peer.puts.decided).sum();
    assert_eq!(follower.sum(decided), 30);
    let written = |sample: &Sample| sample.ranges.iter().map(|range| range.puts).sum();
    assert_eq!(follower.sum(written), 30);
    // The follower is an operator.
    let hot = masked(b"hot", Token::of(bucket, &Key::new("hot").unwrap()));
    let is_hot = |sample: &Sample| sample.hottest.iter().any(|found| found.key == hot);
    assert!(follower.samples.iter().any(is_hot));
    assert_eq!(follower.sum(|sample| sample.counters.puts), 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn samples_are_sequential_and_include_node_state() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let two = fixture.start(2).await;
    let _three = fixture.start(3).await;
    let mut follower = Follower::new(fixture.observer(1).await);
    follower.until("a second of waiting", |samples| !samples.is_empty()).await;
    assert_eq!(follower.samples[0].state, None);
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let state_of = |sample: &Sample| sample.state.clone().filter(|state| state.partitions_owned > 0);
    follower
        .until("a second as a member", |samples| samples.iter().any(|sample| state_of(sample).is_some()))
        .await;
    let state = follower.samples.iter().find_map(state_of).unwrap();
    assert_eq!((state.state_version, state.ring_version, state.others), (1, 1, 2));
    assert_eq!(state.partitions_owned, 16);
    assert!(state.store.disk_free_bytes > 0);

    drop(two);
    let is_missed = |sample: &Sample| {
        let noted = sample.state.iter().flat_map(|state| &state.noted);
        noted.into_iter().any(|other| other.node.0 == 2 && other.liveness != Liveness::Up)
    };
    follower.until("node 2 is missed", |samples| samples.last().is_some_and(is_missed)).await;
    let steps = follower.samples.windows(2);
    for step in steps {
        let before = &step[0];
        let after = &step[1];
        assert_eq!(before.sequence + 1 + after.gap_seconds, after.sequence);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_second_samples_are_published() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let mut follower = Follower::new(fixture.observer(1).await);
    follower.since.resolution = Resolution::Ten;
    follower.until("the first ten seconds", |samples| !samples.is_empty()).await;
    let ten = &follower.samples[0];
    assert!((1..=10).contains(&ten.seconds), "{ten:?}");
    assert!(ten.state.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_process_leaves_a_gap() {
    let fixture = Fixture::new();
    let process = fixture.spawn(1);
    let mut follower = Follower::new(fixture.observer(1).await);
    follower.until("a first second", |samples| !samples.is_empty()).await;
    process.signal(Signal::STOP);
    // Three seconds contain two whole ones, wherever they begin.
    tokio::time::sleep(Duration::from_secs(3)).await;
    process.signal(Signal::CONT);
    let gap = |sample: &Sample| sample.gap_seconds >= 2;
    follower.until("seconds after a gap", |samples| samples.iter().any(gap)).await;
    let place = follower.samples.iter().position(gap).unwrap();
    let before = &follower.samples[place - 1];
    let after = &follower.samples[place];
    assert_eq!(after.sequence - before.sequence, after.gap_seconds + 1);
    assert!(before.late_us >= 2_000_000, "{before:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn client_role_cannot_read_telemetry() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let client = fixture.caller(1, &Subject::Client(name("carl")), Plane::Status).await;
    let refused = client.query(&Query::Telemetry(EVERYTHING)).await;
    assert!(
        matches!(&refused, Err(Failure::NotAuthorised { reason }) if reason.contains("telemetry")),
        "{refused:?}"
    );
    for subject in [Subject::Admin(name("alice")), Subject::Operator(name("olga"))] {
        let page = ask(&fixture.caller(1, &subject, Plane::Status).await, EVERYTHING).await;
        assert_eq!(page.resolution, Resolution::Second);
    }
}
