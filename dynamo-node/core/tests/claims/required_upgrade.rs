//! Metadata from before protocol 7: nodes serve nothing under it, and raise it once a majority runs this release.

use std::sync::Arc;

use dynamo_core::interface::effect::Notice;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::metadata::ClusterState;
use dynamo_core::metadata::consensus::{Ballot, Base, Consensus, Vote};
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::admin::{BucketExpects, Commit, Done};
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use crate::fixture::trap::{Fault, Trap};
use crate::fixture::{Fixture, RequestOptions};
use crate::upgrades::previous_release;

const OLD: Protocol = Protocol::FIRST;

/// Stops these nodes, and leaves their disks as an old release would have.
fn stop_as_old(fixture: &mut Fixture, nodes: &[u64], protocol: Protocol) {
    for &node in nodes {
        fixture.stop(node);
        let mut disk = fixture.backup(node);
        Arc::make_mut(&mut disk.persisted.as_mut().unwrap().metadata).state.protocol = protocol;
        fixture.restore(node, disk);
    }
    fixture.delivered.clear();
}

/// Three stopped nodes that hold `milk` in `cart`.
fn old_cluster() -> Fixture {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    stop_as_old(&mut fixture, &[1, 2, 3], OLD);
    fixture
}

fn start(fixture: &mut Fixture, nodes: &[u64]) {
    nodes.iter().for_each(|&node| fixture.start(node));
    nodes.iter().for_each(|&node| fixture.connect(node));
    fixture.run_for(10_000);
    let is_bug = |(_, notice): &&(u64, Notice)| matches!(notice, Notice::Bug(_));
    assert_eq!(fixture.notices.iter().find(is_bug), None);
}

fn start_previous_release(fixture: &mut Fixture, nodes: &[u64]) {
    fixture.program = previous_release();
    start(fixture, nodes);
    fixture.program = Program::this();
}

fn protocol(fixture: &Fixture, node: u64) -> Protocol {
    fixture.metadata(node).unwrap().state.protocol
}

/// The text with which a node refuses a client.
fn refusal(fixture: &mut Fixture, node: u64) -> String {
    let failure = fixture.get_with(node, "cart", &RequestOptions::default()).unwrap_err();
    assert!(failure.is_worth_retrying() && failure.outcome() == Outcome::Unchanged, "{failure:?}");
    failure.to_string()
}

/// Makes stopped nodes remember that they accepted a change under a ballot of release 0.6.
fn leave_undecided(fixture: &mut Fixture, acceptors: &[u64], change: impl Fn(&mut ClusterState)) {
    for &node in acceptors {
        let mut disk = fixture.backup(node);
        let persisted = disk.persisted.as_mut().unwrap();
        let state = &persisted.metadata.state;
        let base = Base { version_id: state.version_id(), hash: state.hash() };
        let mut next = state.successor(base.hash);
        change(&mut next);
        let promised = Ballot { round: 1, node: NodeId(1), incarnation: 7 };
        persisted.vote = Some(Vote { base, promised, accepted: Some((promised, Arc::new(next))) });
        fixture.restore(node, disk);
    }
}

#[test]
fn a_cluster_of_any_old_protocol_upgrades_itself_in_one_version() {
    for old in Protocol::all().filter(|&old| old < Protocol::OLDEST_LIVE) {
        for size in [1, 3, 8] {
            let quorum = if size == 1 { Quorum::new(1, 1, 1).unwrap() } else { Quorum::DEFAULT };
            let mut fixture = Fixture::with(size, quorum);
            fixture.put(1, "cart", "milk");
            let version = fixture.metadata(1).unwrap().state.version;
            let nodes: Vec<u64> = (1..=size).collect();
            stop_as_old(&mut fixture, &nodes, old);
            start(&mut fixture, &nodes);
            for node in nodes {
                let state = &fixture.metadata(node).unwrap().state;
                assert_eq!((state.protocol, state.version), (Protocol::OLDEST_LIVE, version + 1));
                assert_eq!(fixture.get(node, "cart"), ["milk"]);
                assert!(fixture.get(node, "unknown").is_empty(), "it has caught up");
            }
        }
    }
}

#[test]
fn a_majority_upgrades_without_a_dead_member_which_then_catches_up() {
    let mut fixture = old_cluster();
    start(&mut fixture, &[2, 3]);
    fixture.put(2, "list", "eggs");
    assert_eq!(fixture.get(3, "cart"), ["milk"]);

    start(&mut fixture, &[1]);
    assert_eq!(protocol(&fixture, 1), Protocol::OLDEST_LIVE);
    assert!(fixture.object(1, "list").is_some());
    fixture.admin(1, Command::FinishUpgrade(Protocol::NEWEST)).unwrap();
}

#[test]
fn the_next_voter_proposes_if_the_first_cannot() {
    let mut fixture = old_cluster();
    fixture.is_lost =
        |body| matches!(body, Body::Consensus(Consensus::Accept { ballot, .. }) if ballot.node == NodeId(1));
    start(&mut fixture, &[1, 2, 3]);
    assert_eq!(fixture.get(1, "cart"), ["milk"]);
}

#[test]
fn the_crash_of_a_node_at_any_step_only_delays_the_upgrade() {
    for victim in [1, 2] {
        for steps in 0..16 {
            let mut fixture = old_cluster();
            fixture.trap = Some(Trap { steps, victim, fault: Fault::Kill });
            start(&mut fixture, &[1, 2, 3]);
            assert_eq!(fixture.get(3, "cart"), ["milk"], "node {victim} at step {steps}");
            if fixture.trap.take().is_none() {
                start(&mut fixture, &[victim]);
            }
            assert_eq!(fixture.metadata(victim), fixture.metadata(3));
        }
    }
}

#[test]
fn a_minority_only_gossips_and_names_the_ways_out() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    fixture.stop(owners[2]);
    fixture.run_for(6_000);
    fixture.put(owners[0], "cart", "milk");
    let holder = (1..=5).find(|&node| fixture.hints(node, owners[2]) > 0).unwrap();
    stop_as_old(&mut fixture, &[1, 2, 3, 4, 5], OLD);
    let before = fixture.backup(holder).persisted;

    start(&mut fixture, &[holder, owners[2]]);
    fixture.run_for(60_000);
    let is_gossip =
        |body: &Body| matches!(body, Body::Probe(_) | Body::ProbeReply(_) | Body::Digest(_) | Body::Delta(_));
    assert_eq!(fixture.count_delivered(|body| !is_gossip(body)), 0);
    assert_eq!((fixture.hints(holder, owners[2]), fixture.objects(owners[2])), (1, 0));
    assert_eq!(fixture.backup(holder).persisted, before);
    assert_eq!(fixture.status(holder).partitions_compared, 0);
    let text = refusal(&mut fixture, holder);
    for advice in
        ["`dynamo-ctl upgrade finish`", "(2 of 5 run it)", "`dynamo-ctl plan commit --without-majority`"]
    {
        assert!(text.contains(advice), "{text}");
    }
    let drop_hints = Command::DropHints { owner: NodeId(owners[2]), accepts_loss: true };
    for command in [drop_hints, Command::Pause { pause: true }] {
        let refused = fixture.admin(holder, command);
        assert!(matches!(&refused, Err(Failure::Refused { reason }) if text.contains(reason)), "{refused:?}");
    }

    start(&mut fixture, &[owners[1]]);
    assert_eq!((fixture.hints(holder, owners[2]), fixture.objects(owners[2])), (0, 1));
}

#[test]
fn beside_the_previous_release_it_waits_for_upgrade_finish_on_any_member() {
    for asked in [1, 3] {
        let mut fixture = old_cluster();
        start_previous_release(&mut fixture, &[1, 2]);
        start(&mut fixture, &[3]);
        assert_eq!(protocol(&fixture, 3), OLD);
        assert!(refusal(&mut fixture, 3).contains("(1 of 3 run it)"));
        assert!(fixture.delivered.iter().any(|sent| matches!(sent.body, Body::Probe(_)) && sent.to.0 == 3));
        fixture.delivered.clear();
        fixture.run_for(2_000);
        let answers_probe = |sent: &Envelope| sent.from.0 == 3 && matches!(sent.body, Body::ProbeReply(_));
        assert!(!fixture.delivered.iter().any(answers_probe), "requests would wait for it");
        assert_eq!(fixture.status(3).whoami.speaks, previous_release().speaks, "the old tool compares these");

        fixture.admin(asked, Command::FinishUpgrade(Protocol::OLDEST_LIVE)).unwrap();
        fixture.run_for(3_000);
        assert_eq!(fixture.get(3, "cart"), ["milk"]);
        assert_eq!(fixture.status(3).whoami.speaks, Protocol::NEWEST);
    }
}

#[test]
fn the_last_survivor_overrides_the_lost_majority_and_then_upgrades() {
    let mut fixture = old_cluster();
    start(&mut fixture, &[1]);
    fixture.add_node(4);
    fixture.add_node(5);
    let Ok(Report::Plan(plan)) = fixture.query(1, Query::Plan(PlanQuery::overriding())) else {
        panic!("no plan")
    };
    let commit = Commit { plan: plan.id, insist: true, without_majority: Some(plan.changes.clone()) };
    let done = fixture.admin(1, Command::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = done else { panic!("{done:?}") };
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!(fixture.get(5, "cart"), ["milk"]);

    // They are a majority of the old metadata, but must not upgrade it.
    start(&mut fixture, &[2, 3]);
    assert!(fixture.has_left(2) && fixture.has_left(3));
}

#[test]
fn a_ring_change_that_was_running_ends_after_the_upgrade() {
    let mut fixture = Fixture::of(4);
    let keys: Vec<String> = (0..40).map(|number| format!("cart-{number}")).collect();
    keys.iter().for_each(|key| _ = fixture.put(1, key, "milk"));
    fixture.add_node(5);
    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(_));
    let join = Change::Join { node: "node-5".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join, Change::Leave { node: "node-4".parse().unwrap() }]);
    fixture.run_for(2_000);
    stop_as_old(&mut fixture, &[1, 2, 3, 4, 5], OLD);
    fixture.is_lost = |_| false;

    start(&mut fixture, &[1, 2, 5]);
    assert!(refusal(&mut fixture, 5).contains("(2 of 4 run it)"), "a joiner does not vote");
    assert_eq!(fixture.objects(5), 0);
    start(&mut fixture, &[3, 4]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    let copies: usize = [1, 2, 3, 5].into_iter().map(|node| fixture.objects(node)).sum();
    assert_eq!(copies, 3 * keys.len());
}

#[test]
fn a_wiped_member_does_not_make_a_majority_and_is_rebuilt_afterwards() {
    let mut fixture = old_cluster();
    fixture.wipe(1);
    start(&mut fixture, &[1, 2]);
    assert_eq!([protocol(&fixture, 1), protocol(&fixture, 2)], [OLD; 2]);
    assert!(refusal(&mut fixture, 2).contains("(1 of 3 run it)"));

    start(&mut fixture, &[3]);
    assert!(fixture.object(1, "cart").is_some());
    assert!(!fixture.lacks_votes(1));
}

#[test]
fn an_undecided_upgrade_to_an_older_protocol_does_not_block_it() {
    let mut fixture = old_cluster();
    leave_undecided(&mut fixture, &[1, 2], |next| next.protocol = Protocol::numbered(6));
    start(&mut fixture, &[1, 2, 3]);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}

#[test]
fn an_undecided_deletion_is_named_and_never_applied_unasked() {
    let mut fixture = Fixture::of(3);
    let name = "carts".parse().unwrap();
    fixture
        .admin(1, Command::ConfigureBucket { name, expects: BucketExpects::Either, patch: Box::default() })
        .unwrap();
    let bucket = fixture.bucket_named("carts").unwrap();
    stop_as_old(&mut fixture, &[1, 2, 3], OLD);
    leave_undecided(&mut fixture, &[1, 2], |next| {
        let deleted = next.buckets.remove(&bucket).unwrap();
        next.retired.insert(bucket, deleted.name);
    });
    start(&mut fixture, &[1, 2, 3]);
    for node in 1..=3 {
        let text = refusal(&mut fixture, node);
        assert!(text.contains("`dynamo-ctl bucket delete carts`"), "{text}");
    }
    assert_eq!(fixture.bucket_named("carts"), Some(bucket));

    fixture.admin(3, Command::DeleteBucket { bucket }).unwrap();
    fixture.run_for(3_000);
    fixture.put(1, "cart", "milk");
}
