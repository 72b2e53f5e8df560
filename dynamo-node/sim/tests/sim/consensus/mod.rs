//! Races of per-key consensus (rule P17) that random seeds rarely hit.
//!
//! Each runs twice: it must be safe, and it must be caught once the rule that it targets is removed.

mod former_owners;
mod moves;

use dynamo_core::flaws::Flaws;
use dynamo_core::ids::CallId;
use dynamo_core::interface::message::{Body, PurgeMessage, Question};
use dynamo_core::record::Motion;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::update::{Expiry, Operation};

use Kind::{Accept, Commit, Prepare, Purge, Repair, Transfer, Vote};

const KEY: &str = "counter";

/// The messages that a race controls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Probe,
    Prepare,
    Accept,
    Commit,
    Vote,
    Repair,
    Purge,
    Transfer,
}

fn kind_of(body: &Body) -> Option<Kind> {
    Some(match body {
        Body::AskVote(request) => match request.question {
            Question::Probe => Kind::Probe,
            Question::Read | Question::Vote(Motion::Prepare(_)) => Prepare,
            Question::Vote(Motion::Accept(..)) => Accept,
            Question::Vote(Motion::Commit(..)) => Commit,
        },
        Body::Voted(_) => Vote,
        Body::AntiEntropy(_) | Body::Replicate(_) | Body::ReplicateEncoded(_) => Repair,
        Body::Purge(PurgeMessage::Delete { .. }) => Purge,
        Body::Transfer(_) => Transfer,
        _ => return None,
    })
}

/// Holds back all of those messages but the allowed ones. Probes never pass, so each owner proposes for its own clients.
fn allow(t: &mut Cluster, passes: impl Fn(usize, usize, Kind) -> bool + 'static) {
    t.hold(move |from, to, body| {
        kind_of(body).is_some_and(|kind| kind == Kind::Probe || !passes(from, to, kind))
    });
}

/// Lets only these nodes run rounds together.
fn rounds_among<const N: usize>(t: &mut Cluster, nodes: [usize; N]) {
    allow(t, move |from, to, kind| {
        nodes.contains(&from) && nodes.contains(&to) && !matches!(kind, Repair | Purge | Transfer)
    });
}

/// Starts an increment, and lets it get as far as it can.
fn increment(t: &mut Cluster, node: usize) -> CallId {
    let call = t.node(node).begin_update(KEY, Operation::Increment(1));
    t.advance(1_000);
    call
}

fn await_purge(t: &mut Cluster, nodes: &[usize]) -> bool {
    t.until(|t| nodes.iter().all(|&node| t.record(node, KEY).is_empty()))
}

/// Runs a race of two increments among the key's three owners.
fn race(flaws: Flaws, script: fn(&mut Cluster, [usize; 3]) -> [CallId; 2]) {
    let violation = |flaws| {
        let mut setup = Setup { has_updates: true, spares: 1, ..Setup::of(3) }.with_purging();
        setup.config.flaws = flaws;
        let mut t = Cluster::with_setup(setup);
        let owners = t.owners(KEY).try_into().unwrap();
        allow(&mut t, |_, _, _| true);
        let calls = script(&mut t, owners);
        allow(&mut t, |_, _, _| true);
        let [first, second] = calls.map(|call| t.updated(call).map(|updated| updated.results));
        assert!(first.is_ok() || second.is_ok(), "{first:?}, {second:?}");
        (first == second).then(|| format!("both returned {first:?}")).or(t
            .world
            .pending_violations
            .pop()
            .map(|(_, what)| what))
    };
    assert_eq!(violation(Flaws::default()), None);
    assert!(violation(flaws).is_some(), "the mutant is not caught");
}

#[test]
fn a_wiped_owner_votes_only_after_repairing_from_all_others() {
    race(Flaws { votes_after_one_peer: true, ..Flaws::default() }, |t, [a, b, c]| {
        rounds_among(t, [a, c]);
        let first = increment(t, a);
        t.node(c).wipe();
        t.node(c).start();
        allow(t, move |from, to, _| from != a && to != a);
        t.advance(15_000);
        [first, increment(t, b)]
    });
}

#[test]
fn a_promise_that_a_wiped_owner_gave_is_found_at_its_proposer() {
    race(Flaws { sends_before_sync: true, ..Flaws::default() }, |t, mut owners| {
        owners.sort_by_key(|owner| t.world.machine(owner - 1).me.node);
        let [low, high, wiped] = owners;
        t.node(high).stall_writes(8_000);
        rounds_among(t, [high, wiped]);
        let first = increment(t, high);
        t.node(wiped).wipe();
        t.node(wiped).start();
        allow(t, move |from, to, kind| kind == Repair || (from != high && to != high));
        t.advance(4_000);
        rounds_among(t, [low, wiped]);
        let second = increment(t, low);
        t.advance(3_000);
        [first, second]
    });
}

#[test]
fn a_proposal_that_repair_has_copied_is_not_a_vote() {
    race(Flaws { counts_copies: true, ..Flaws::default() }, |t, [a, b, c]| {
        allow(t, move |_, to, kind| kind == Vote || (to == c && kind == Prepare));
        let calls = [increment(t, a), increment(t, b)];
        allow(t, move |from, to, kind| from != b && to != b && kind == Repair);
        assert!(t.until(|t| t.record(c, KEY).is_pending()));
        rounds_among(t, [a, c]);
        t.advance(500);
        calls
    });
}

#[test]
fn a_ballot_that_one_owner_has_not_purged_yet_outranks_no_new_one() {
    race(Flaws { ballot_without_epoch: true, ..Flaws::default() }, |t, [a, b, c]| {
        for node in [a, b, a, b] {
            increment(t, node);
        }
        t.node(a).update(KEY, Operation::Delete).unwrap();
        allow(t, move |_, to, kind| kind != Repair && (to, kind) != (c, Purge));
        assert!(await_purge(t, &[a, b]));
        allow(t, move |_, to, kind| to != c && matches!(kind, Prepare | Accept | Vote));
        let first = increment(t, a);
        rounds_among(t, [b, c]);
        [first, increment(t, b)]
    });
}

#[test]
fn an_accept_from_before_a_purge_is_prepared_again() {
    race(Flaws { restamps_accept: true, ..Flaws::default() }, |t, [a, b, c]| {
        increment(t, a);
        allow(t, |_, _, kind| matches!(kind, Prepare | Vote));
        let first = increment(t, c);
        rounds_among(t, [a, b]);
        let second = increment(t, a);
        t.node(a).update(KEY, Operation::Delete).unwrap();
        allow(t, move |from, _, kind| (from, kind) != (c, Accept));
        assert!(await_purge(t, &[a, b, c]));
        t.lose_held();
        [first, second]
    });
}

#[test]
fn a_pending_proposal_is_completed_instead_of_purged() {
    race(Flaws { purges_pending: true, ..Flaws::default() }, |t, [a, b, c]| {
        allow(t, |_, _, kind| kind != Accept);
        let first = increment(t, c);
        allow(t, move |_, to, kind| (to, kind) != (c, Vote));
        assert!(t.until(|t| [a, b, c].iter().all(|&node| !t.record(node, KEY).is_pending())));
        [first, increment(t, a)]
    });
}

#[test]
fn a_round_during_a_move_reaches_a_majority_of_the_new_owners() {
    race(Flaws { old_list_quorum: true, ..Flaws::default() }, |t, [a, b, leaver]| {
        let joiner = 4;
        allow(t, move |from, _, kind| (from, kind) != (joiner, Transfer));
        let leave = Change::Leave { node: name(&format!("n{leaver}")) };
        t.change(a, vec![Change::Join { node: name("n4"), weight: 1, zone: None }, leave]).unwrap();
        t.advance(5_000);
        rounds_among(t, [a, leaver, joiner]);
        let first = increment(t, a);
        allow(t, |_, _, kind| kind == Transfer);
        assert!(t.until(|t| t.owners(KEY).contains(&joiner)));
        t.advance(1_000);
        rounds_among(t, [b, joiner]);
        [first, increment(t, b)]
    });
}

#[test]
fn a_put_with_a_context_from_within_a_round_keeps_the_rest_of_that_round() {
    let mut t = Cluster::with_setup(Setup { has_updates: true, ..Setup::of(3) });
    let [a, b, c] = t.owners(KEY).try_into().unwrap();
    allow(&mut t, |_, _, _| false);
    let calls = ["1", "2", "3"].map(|value| {
        let call = t.node(a).begin_update(KEY, Operation::Put(value.into(), Expiry::BucketDefault));
        t.advance(20);
        call
    });
    rounds_among(&mut t, [a, b]);
    let [_, context, _] = calls.map(|call| t.updated(call).unwrap().context);
    t.node(c).begin_write(KEY, Some("4"), RequestOptions { context, ..RequestOptions::default() });
    t.advance(100);
    allow(&mut t, |_, _, _| true);
    t.advance(1_000);
    assert_eq!(t.node(b).get(KEY), ["3", "4"]);
    assert_eq!(t.world.pending_violations.pop(), None);
}
