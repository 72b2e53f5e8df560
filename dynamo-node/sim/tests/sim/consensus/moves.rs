//! Wipes nodes during a ring change, while random kinds of messages are held back on random links.
//!
//! In ordinary seeds, repair soon hides a lost vote. Here votes can pass while repair and gossip do not.

use std::collections::BTreeSet;

use dynamo_core::flaws::Flaws;
use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::rng::Rng;
use dynamo_sim::setup::Setup;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::update::Operation;

use super::{KEY, Kind, kind_of};

fn hold_at_random(t: &mut Cluster, rng: &mut Rng) {
    let salt = rng.draw();
    let per_mille = rng.pick(&[0, 0, 100, 400]);
    // With some members left out, every vote of the others matters.
    let left_out: Vec<usize> = (0..rng.pick(&[0, 1, 1, 1, 2])).map(|_| rng.pick(&t.members())).collect();
    t.hold(move |from, to, body| {
        let class = match (kind_of(body), body) {
            (_, Body::Digest(_) | Body::Delta(_)) => 0xff,
            (None | Some(Kind::Vote), _) => return false,
            (Some(kind), _)
                if kind != Kind::Transfer && (left_out.contains(&from) || left_out.contains(&to)) =>
            {
                return true;
            }
            (Some(kind), _) => kind as usize,
        };
        Rng::new(salt ^ (from << 16 | to << 8 | class) as u64).chance(per_mille)
    });
}

/// Whether every member has rebuilt what it had lost.
fn is_rebuilt(t: &Cluster) -> bool {
    let persisted = |member| t.world.machine(member).disk.persisted.as_ref();
    t.world
        .members()
        .into_iter()
        .all(|member| persisted(member).is_some_and(|persisted| !persisted.lacks_data))
}

fn violation(seed: u64, flaws: Flaws) -> Option<String> {
    let mut rng = Rng::new(seed);
    let n = rng.pick(&[3, 3, 3, 5]);
    let nodes = usize::from(n);
    let spares = rng.pick(&[1, 2, 3]);
    let quorum = Quorum::new(n, n / 2 + 1, n / 2 + 1).unwrap();
    let mut setup = Setup { has_updates: true, spares, quorum, ..Setup::of(nodes) };
    setup.config.flaws = flaws;
    let mut t = Cluster::with_setup(setup);
    let swap = |number| {
        let [leaver, joiner] = [number, nodes + number].map(|number| name(&format!("n{number}")));
        [Change::Join { node: joiner, weight: 1, zone: None }, Change::Leave { node: leaver }]
    };
    t.change(1, (1..=spares).flat_map(swap).collect()).unwrap();
    let wipes_from = rng.below(6);
    let victim = if rng.chance(700) { nodes + 1 } else { rng.index(nodes) + 1 };
    let mut calls = Vec::new();
    for step in 0..14 {
        hold_at_random(&mut t, &mut rng);
        for _ in 0..3 {
            calls.push(t.node(rng.pick(&t.members())).begin_update(KEY, Operation::Increment(1)));
            t.advance(rng.pick(&[2, 20, 300, 900]));
        }
        if step >= wipes_from && rng.chance(500) {
            t.lose_held();
            if is_rebuilt(&t) {
                t.node(victim).wipe();
            } else {
                t.node(victim).lose_power();
            }
            t.node(victim).start();
        }
    }
    t.hold(|_, _, _| false);
    let is_moved = t.until(|t| t.world.current_state().transition.is_none() && is_rebuilt(t));
    let is_served = is_moved
        && (0..5).any(|_| {
            t.advance(500);
            t.node(nodes + 1).update(KEY, Operation::Increment(1)).is_ok()
        });
    calls.retain(|&call| t.is_answered(call));
    let mut sums = BTreeSet::new();
    let results = calls.into_iter().filter_map(|call| t.updated(call).ok());
    let repeated =
        results.map(|updated| format!("{:?}", updated.results)).find(|sum| !sums.insert(sum.clone()));
    let pending_violations = t.world.pending_violations.first().map(|(_, what)| what.clone());
    pending_violations
        .or(repeated)
        .or((!is_served).then(|| format!("no progress after healing; moved: {is_moved}")))
}

#[test]
#[ignore = "slow"]
fn no_increment_is_lost_whenever_an_old_or_new_owner_is_wiped() {
    for seed in 0..40 {
        assert_eq!(violation(seed, Flaws::default()), None, "seed {seed}");
    }
}

#[test]
fn these_runs_catch_a_node_that_votes_too_early() {
    let flaws = Flaws { votes_after_one_peer: true, ..Flaws::default() };
    assert!((0..250).any(|seed| violation(seed, flaws).is_some()));
}
