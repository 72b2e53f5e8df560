//! What a leaving node must hand over, and have deleted, before it is released.

use std::collections::BTreeMap;

use dynamo_core::gateway::{Condition, Expiry};
use dynamo_core::interface::message::{Body, Progress, Question, Transfer};
use dynamo_core::record::Motion;
use dynamo_core::store::MemoryStore;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::LWW;
use dynamo_types::error::Failure;
use dynamo_types::id::OperationId;
use dynamo_types::key::Key;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::update::{Convergent, Operation, Update};

use super::{KEY, owners, release_all};

fn leave(t: &mut Cluster, asked: usize, leaver: usize) -> OperationId {
    t.change_insisting(asked, vec![Change::Leave { node: name(&format!("n{leaver}")) }]).unwrap()
}

/// Stops the key's third owner and writes three copies. Returns the fallback that has the third.
fn write_with_a_hint(t: &mut Cluster) -> usize {
    let [first, _, third] = owners(t);
    t.node(third).stop();
    t.advance(8_000);
    let options = RequestOptions { w: Some(3), ..RequestOptions::default() };
    t.node(first).write(KEY, Some("milk"), options).unwrap();
    t.others(KEY).into_iter().find(|&other| t.node(other).hints() == 1).unwrap()
}

/// The number of disks that have the key, as a record or as a hint.
fn copies(t: &mut Cluster, nodes: usize) -> usize {
    (1..=nodes).filter(|&node| t.node(node).hints() > 0 || t.node(node).holds(KEY) == ["milk"]).count()
}

/// With four nodes no other fallback exists. With five, the hint reaches it late.
#[test]
fn a_leaving_fallback_does_not_reduce_the_copies_of_a_write() {
    for nodes in [4, 5] {
        let mut t = Cluster::of(nodes);
        let owners = owners(&t);
        let fallback = write_with_a_hint(&mut t);
        t.hold(move |from, to, body| {
            from == fallback && !owners.contains(&to) && matches!(body, Body::Replicate(_))
        });
        let operation = leave(&mut t, owners[0], fallback);
        for _ in 0..100 {
            t.advance(100);
            assert!(copies(&mut t, nodes) >= 3, "with {nodes} nodes");
        }
        t.node(owners[2]).start();
        release_all(&mut t);
        assert!(t.await_operation(operation));
    }
}

#[test]
fn an_old_copy_is_verified_after_the_writes_that_are_queued_for_it() {
    let mut t = Cluster::of(4);
    let [leaver, second, _] = owners(&t);
    t.hold(move |from, _, body| {
        from == leaver
            && matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::Forward { .. })
    });
    t.node(leaver).stall_writes(8_000);
    t.node(leaver).begin_write(KEY, Some("milk"), RequestOptions::default());
    let operation = leave(&mut t, second, leaver);
    t.advance(10_000);
    assert_eq!(t.world.pending_violations, []);
    release_all(&mut t);
    assert!(t.await_operation(operation));
    assert_eq!(owners(&t).map(|owner| t.node(owner).holds(KEY)), [["milk"]; 3]);
}

#[test]
fn a_leaving_node_finishes_its_consensus_rounds() {
    let mut t = Cluster::of(4);
    let [leaver, second, _] = owners(&t);
    let is_accept = |body: &Body| {
        let Body::AskVote(request) = body else { return false };
        matches!(request.question, Question::Vote(Motion::Accept(..)))
    };
    t.hold(move |from, _, body| from == leaver && is_accept(body));
    let update = t.node(leaver).begin_update(KEY, Operation::Increment(1));
    assert!(t.until(|t| t.held(leaver, second).next().is_some()));
    let operation = leave(&mut t, second, leaver);
    t.advance(1_000);
    release_all(&mut t);
    t.updated(update).unwrap();
    assert!(t.await_operation(operation));
}

#[test]
fn a_node_leaves_after_an_update_of_a_missing_key_has_timed_out_on_its_disk() {
    let mut t = Cluster::of(4);
    t.bucket = LWW;
    let [leaver, second, _] = owners(&t);
    let expire = Operation::Expire(Expiry::After(1_000), Condition::Always);
    let mut update = Update::new(LWW, Key::new(KEY).unwrap(), vec![expire]);
    update.convergent = Some(Convergent::default());
    t.node(leaver).stall_writes(8_000);
    assert!(t.node(leaver).request(None, Verb::Update(update)).is_err());
    t.advance(8_000);
    let operation = leave(&mut t, second, leaver);
    assert!(t.await_operation(operation));
}

/// Runs until a leaving node with a slow disk reports that it is done, and checks what a power failure would leave.
fn assert_synced_when_reported(
    t: &mut Cluster,
    leaver: usize,
    is_empty: fn(&MemoryStore) -> bool,
    is_done: fn(&Progress) -> bool,
) {
    t.node(leaver).slow_down(300);
    let asked = t.running().into_iter().find(|&node| node != leaver).unwrap();
    leave(t, asked, leaver);
    assert!((0..10).any(|_| t.until(|t| is_empty(&t.world.machine(leaver - 1).disk.live))));
    t.hold(move |from, _, body| {
        from == leaver && matches!(body, Body::Transfer(Transfer::Progress(progress)) if is_done(progress))
    });
    assert!(t.until(|t| (1..=t.world.machines.len()).any(|to| t.held(leaver, to).next().is_some())));
    assert!(is_empty(&t.world.machine(leaver - 1).disk.durable));
}

#[test]
fn a_leaving_node_reports_its_hints_until_their_deletion_is_synced() {
    let mut t = Cluster::of(5);
    let fallback = write_with_a_hint(&mut t);
    let has_no_hints = |rows: &MemoryStore| rows.hints.values().all(BTreeMap::is_empty);
    assert_synced_when_reported(&mut t, fallback, has_no_hints, |progress| progress.hints == 0);
}

#[test]
fn a_leaving_node_reports_its_old_copies_until_their_deletion_is_synced() {
    let mut t = Cluster::of(4);
    let keys: Vec<String> = (0..200).map(|key| format!("key-{key}")).collect();
    assert_eq!(t.puts(1, &keys), keys.len());
    let leaver = if t.first_voter() == 4 { 3 } else { 4 };
    assert_synced_when_reported(
        &mut t,
        leaver,
        |rows| rows.objects.is_empty(),
        |progress| progress.copies == 0,
    );
}

/// It is about to be released, and members then ignore it. The outcome of a request would be unknown.
#[test]
fn a_leaver_that_has_drained_refuses_requests() {
    let t = &mut Cluster::of(4);
    t.hold(|from, _, body| matches!(body, Body::Transfer(Transfer::Progress(progress)) if from == 4 && progress.hints + u64::from(progress.copies) == 0));
    let leave = t.change(1, vec![Change::Leave { node: name("n4") }]).unwrap();
    t.advance(10_000);
    assert_eq!(t.operation(leave), OperationState::Running);
    let refused = t.node(4).write(KEY, Some("milk"), RequestOptions::default());
    assert!(matches!(refused, Err(Failure::Stopping { .. })), "{refused:?}");
}
