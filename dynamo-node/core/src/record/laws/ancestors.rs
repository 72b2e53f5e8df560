//! Compares the ancestors that records report with the true history (rule P23).

use std::collections::BTreeSet;

use dynamo_types::wire::client::{Ancestor, ClockEntry};
use proptest::prelude::*;

use super::history::{Step, TRUNCATING, World, history, merged};
use crate::record::*;
use crate::version::Actor;

/// The requests of each pair of siblings in any record, with the ancestor that it reports for them.
fn reported(world: &World) -> Vec<(Record, [u128; 2], Option<Value>)> {
    let wall = Timestamp(0);
    let entry = |dot: Dot, _| ClockEntry { actor: dot.actor.0, node: None, counter: dot.counter, wall_ms: 0 };
    let all = world.older.iter().fold(Record::default(), |all, next| merged(&all, next));
    let mut reported = Vec::new();
    for record in world.older.iter().chain([&all]) {
        let shown = record.shown(wall, entry);
        let ancestors = record.ancestors(&shown, wall);
        let request = |index: usize| {
            let ClockEntry { actor, counter, .. } = shown[index].dot;
            record.siblings.get(&Dot { actor: Actor(actor), counter }).unwrap().request.0
        };
        for other in 0..shown.len() {
            for one in 0..other {
                let value = Ancestor::of(&ancestors, one, other).map(|ancestor| ancestor.value.clone());
                reported.push((record.clone(), [one, other].map(request), value));
            }
        }
    }
    reported
}

/// Makes most writes small edits of a value, by a client with a context.
fn as_edits(mut steps: Vec<Step>, may_delete: bool) -> Vec<Step> {
    for step in &mut steps {
        if let Step::Write { spec, seen, .. } = step {
            let deletes = may_delete && spec.value.is_none() && spec.wall == 0;
            spec.value = (!deletes).then_some(spec.value.unwrap_or(0) + 1);
            spec.expires = None;
            if spec.wall > 1 {
                seen.get_or_insert(0);
            }
        }
    }
    steps
}

impl World {
    fn before(&self, request: u128) -> &BTreeSet<u128> {
        &self.write(request).ancestors
    }
}

proptest! {
    /// Retries, deletes, purges, and retired or truncated clock entries may hide an ancestor, but never yield another.
    #[test]
    fn an_ancestor_is_the_newest_version_that_both_writers_had_seen(
        steps in history(false, 64),
        entries_max in prop::sample::select(&[2, 4, usize::MAX, usize::MAX][..]),
    ) {
        let world = World::after(&as_edits(steps, true), Bounds { entries_max, ..TRUNCATING });
        for (record, pair, value) in reported(&world) {
            let Some(value) = value else { continue };
            let ancestor = u128::from(value.as_bytes()[0]);
            prop_assert_eq!(world.write(ancestor).write.content.value(), Some(&value));
            // A context also covers what was deleted before its key was written again.
            let is_gone = |request| world.gone.contains(&request);
            prop_assert!(is_gone(ancestor) || pair.iter().all(|&sibling| world.before(sibling).contains(&ancestor)));
            for &common in world.before(pair[0]).intersection(world.before(pair[1])) {
                let is_older = common == ancestor || world.before(ancestor).contains(&common);
                let is_unrelated = is_gone(common) && !world.before(common).contains(&ancestor);
                prop_assert!(is_older || is_unrelated, "{ancestor} instead of {common} for {pair:?} in {record:?}");
            }
        }
    }

    #[test]
    fn an_ancestor_is_found_if_a_sibling_is_within_four_edits_of_it(steps in history(false, 48)) {
        let mut steps = as_edits(steps, false);
        steps.retain(|step| !matches!(step, Step::Retry { .. } | Step::Barrier));
        for step in &mut steps {
            if let Step::Write { spec, .. } = step {
                spec.is_never_retried = false;
            }
        }
        let world = World::after(&steps, Bounds::NONE);
        for (record, pair, value) in reported(&world) {
            let common: BTreeSet<u128> = world.before(pair[0]) & world.before(pair[1]);
            let newest = common.iter().find(|&&request| world.before(request).len() + 1 == common.len());
            let is_near = |request| {
                record.siblings.values().any(|sibling| world.write(sibling.request.0).distances.contains_key(request))
            };
            if let Some(newest) = newest.filter(|newest| is_near(newest)) {
                let expected = world.write(*newest).write.content.value();
                prop_assert_eq!(value.as_ref(), expected, "{:?} in {:?}", pair, record);
            }
        }
    }
}
