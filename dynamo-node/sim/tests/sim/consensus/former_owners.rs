//! A ring change replaces every owner of a key while the first one has an undecided proposal.

use dynamo_core::flaws::Flaws;
use dynamo_core::ids::CallId;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::setup::Setup;
use dynamo_types::wire::plan::Change;

use super::{Accept, KEY, Repair, Transfer, allow, increment, rounds_among};
use crate::regressions::sound_and_flawed;

fn run<T>(enable: fn(&mut Flaws), script: impl Fn(&mut Cluster, usize, CallId) -> T) -> [T; 2] {
    sound_and_flawed(Setup { has_updates: true, spares: 3, ..Setup::of(3) }, enable, |t| {
        let [proposer, _, _] = t.owners(KEY).try_into().unwrap();
        allow(t, |_, _, kind| kind != Accept);
        let call = increment(t, proposer);
        let swap = |number| {
            let [leaver, joiner] = [number, number + 3].map(|number| name(&format!("n{number}")));
            [Change::Join { node: joiner, weight: 1, zone: None }, Change::Leave { node: leaver }]
        };
        t.change(proposer, (1..=3).flat_map(swap).collect()).unwrap();
        assert!(t.until(|t| !t.owners(KEY).contains(&proposer)));
        // The proposer stays a member until its old copy is verified.
        allow(t, |_, _, kind| !matches!(kind, Accept | Transfer));
        t.advance(500);
        script(t, proposer, call)
    })
}

#[test]
fn a_former_owner_learns_the_outcome_of_its_proposal() {
    let results = run(
        |flaws| flaws.abandons_rounds = true,
        |t, _, call| {
            allow(t, |_, _, _| true);
            (t.updated(call).is_ok(), t.node(4).elements(KEY))
        },
    );
    assert_eq!(results[0], (true, vec!["1".to_owned()]));
    assert!(!results[1].0);
}

#[test]
fn a_former_owner_does_not_depend_on_the_vote_of_a_wiped_owner() {
    let is_safe = run(
        |flaws| flaws.former_owner_needs_majority = true,
        |t, proposer, first| {
            let [wiped, late, rival] = [4, 5, 6];
            rounds_among(t, [proposer, wiped]);
            t.advance(100);
            t.node(wiped).wipe();
            t.node(wiped).start();
            allow(t, move |from, to, kind| kind == Repair && from != proposer && to != proposer);
            t.advance(8_000);
            rounds_among(t, [wiped, rival]);
            let second = increment(t, rival);
            rounds_among(t, [proposer, late]);
            t.advance(100);
            allow(t, |_, _, kind| kind != Transfer);
            let [first, second] = [first, second].map(|call| t.updated(call).unwrap().results);
            first != second && t.world.pending_violations.is_empty()
        },
    );
    assert_eq!(is_safe, [true, false]);
}
