//! Property tests of records over random histories (`history`).

mod ancestors;
mod history;

use std::collections::BTreeSet;

use dynamo_types::id::RequestId;
use dynamo_types::wire::conflict::Cause;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::mint::EXPIRED_SIBLINGS_FACTOR;
use super::*;
use crate::version::Actor;
use crate::version::superseded::PLACEHOLDER_ID;

use history::{Step, TRUNCATING, World, history, live, merged, spec};

type Three = (prop::sample::Index, prop::sample::Index, prop::sample::Index);

proptest! {
    #[test]
    fn merge_is_a_join(steps in history(true, 40), picked in any::<Three>()) {
        let world = World::after(&steps, Bounds::NONE);
        let [a, b, c] = world.three(picked);
        prop_assert_eq!(&merged(a, a), a);
        prop_assert_eq!(merged(a, b), merged(b, a));
        prop_assert_eq!(merged(&merged(a, b), c), merged(a, &merged(b, c)));
        let ab = merged(a, b);
        prop_assert_eq!(merged(&ab, a), ab);
    }

    /// Once the truncating write is replaced, a truncated entry can return from another replica, so merging
    /// clocks is not associative. Two replicas still converge in one exchange, and all eventually.
    #[test]
    fn truncated_records_converge_after_one_exchange(
        steps in history(true, 40),
        picked in any::<Three>(),
    ) {
        let mut world = World::after(&steps, TRUNCATING);
        let [a, b, _] = world.three(picked);
        prop_assert_eq!(&merged(a, a), a);
        prop_assert_eq!(merged(a, b), merged(b, a));
        let ab = merged(a, b);
        prop_assert_eq!(&merged(&ab, a), &ab);
        prop_assert_eq!(&merged(&ab, b), &ab);
        world.converge();
    }

    #[test]
    fn records_whose_summaries_agree_merge_into_one_like_them(steps in history(true, 40), now_ms in 0..100_u64) {
        let records = World::after(&steps, Bounds::NONE).older;
        let wall = Timestamp(now_ms);
        let summaries: Vec<_> = records.iter().map(|record| (record, record.summary(|| record.hash()))).collect();
        for &(a, of_a) in &summaries {
            prop_assert_eq!(of_a.is_visible(wall), a.is_visible(wall));
            for (b, _) in summaries.iter().filter(|(_, of_b)| of_a.agrees_with(*of_b, wall)) {
                prop_assert_eq!(merged(a, b).is_visible(wall), a.is_visible(wall), "{:?} and {:?}", a, b);
            }
        }
    }

    #[test]
    fn invariants_hold_and_records_survive_their_encoding(steps in history(true, 40), cuts in any::<bool>()) {
        let bounds = if cuts { TRUNCATING } else { Bounds::NONE };
        for record in World::after(&steps, bounds).older {
            prop_assert_eq!(record.broken_invariant(), None);
            let back: Record = Record::from_canonical_bytes(&record.to_canonical_bytes()).unwrap();
            prop_assert_eq!(back.hash(), record.hash());
            prop_assert_eq!(back, record);
        }
    }

    /// Invariant C4: every write is a sibling, or was seen by a sibling's writer. This holds despite
    /// truncation, purging and late arrivals of older records.
    #[test]
    fn nothing_written_is_lost(steps in history(false, 48), cuts in any::<bool>()) {
        let mut world = World::after(&steps, if cuts { TRUNCATING } else { Bounds::NONE });
        let older = world.older.clone();
        let mut record = world.converge();
        let survives = |world: &World, record: &Record| {
            let kept = world.seen_by_a_reader_of(record);
            (0..world.writes.len() as u128).all(|write| kept.contains(&write) || world.gone.contains(&write))
        };
        prop_assert!(survives(&world, &record), "{:?}", record);
        for old in &older {
            record.merge(old);
            prop_assert!(survives(&world, &record), "{:?} after {:?}", record, old);
        }
    }

    /// Without clock truncation, a write is never a sibling of one that it saw, even if older records arrive
    /// late.
    #[test]
    fn a_replaced_write_is_never_a_sibling_of_its_successor(steps in history(false, 48)) {
        let world = World::after(&steps, Bounds::NONE);
        let mut records = world.older.clone();
        records.push(world.older.iter().fold(Record::default(), |all, next| merged(&all, next)));
        for record in records {
            let live = live(&record);
            for request in &live {
                let ancestors = &world.writes[usize::try_from(*request).unwrap()].ancestors;
                prop_assert!(live.is_disjoint(ancestors), "{:?}", record);
            }
        }
    }

    /// A resolved conflict leaves one sibling that descends from all.
    #[test]
    fn a_write_that_saw_all_siblings_is_the_only_one_left(
        steps in history(true, 40),
        cuts in any::<bool>(),
        spec in spec(true),
        at in 0..3_usize,
    ) {
        let mut world = World::after(&steps, if cuts { TRUNCATING } else { Bounds::NONE });
        let before = world.converge();
        world.take(&Step::Read { at });
        world.take(&Step::Write { at, seen: Some(0), spec });
        let resolved = world.converge();
        prop_assert_eq!(live(&resolved), BTreeSet::from([world.writes.len() as u128 - 1]));
        let (dot, sibling) = resolved.siblings.iter().next().unwrap();
        prop_assert!(!before.clock.contains(*dot));
        let is_cut = |seen: Dot| sibling.cut.iter().any(|cut| cut.actor == seen.actor && cut.counter >= seen.counter);
        let descends = |seen: &Dot| resolved.clock.contains(*seen) || is_cut(*seen);
        prop_assert!(before.siblings.keys().all(descends));
        prop_assert_eq!(resolved.conflict(), None);
        prop_assert_eq!(live(&merged(&before, &resolved)), live(&resolved));
    }

    /// The conflict index entry matches the siblings, in any merge order.
    #[test]
    fn conflict_entry_depends_only_on_the_record(
        steps in history(true, 40),
        picked in any::<Three>(),
    ) {
        let world = World::after(&steps, Bounds::NONE);
        let [a, b, c] = world.three(picked);
        let record = merged(&merged(a, b), c);
        prop_assert_eq!(record.conflict(), merged(&merged(c, b), a).conflict());
        let siblings = || record.siblings.values();
        let Some(note) = record.conflict() else {
            prop_assert!(siblings().count() <= 1);
            return Ok(());
        };
        prop_assert_eq!(note.siblings as usize, siblings().count());
        let tombstones = siblings().filter(|sibling| sibling.content == Content::Tombstone);
        prop_assert_eq!(note.tombstones as usize, tombstones.count());
        prop_assert_eq!(note.bytes, record.value_bytes() as u64);
        let has_stamp = |wall: u64| siblings().any(|sibling| sibling.stamp.wall.0 == wall);
        prop_assert!(note.since_ms <= note.newest_ms && has_stamp(note.since_ms) && has_stamp(note.newest_ms));
        prop_assert!(siblings().all(|sibling| sibling.stamp.wall.0 <= note.newest_ms));
        prop_assert_eq!(note.cause == Cause::Split, siblings().any(|sibling| sibling.circumstances.apart));
    }

    /// Garbage becomes invisible exactly at the reported time.
    #[test]
    fn garbage_is_a_function_of_the_record_and_hides_nothing(
        steps in history(true, 40),
        picked in any::<Three>(),
    ) {
        let world = World::after(&steps, Bounds::NONE);
        let [a, b, c] = world.three(picked);
        let record = merged(&merged(a, b), c);
        prop_assert_eq!(record.garbage(), merged(&merged(c, b), a).garbage());
        match record.garbage() {
            Some(Garbage::Dead { from }) => {
                prop_assert!((from.0..from.0 + 8).all(|wall| !record.is_visible(Timestamp(wall))));
                prop_assert!(from.0 == 0 || record.is_visible(Timestamp(from.0 - 1)));
            }
            Some(Garbage::Expired { from }) => {
                let expired = record.expired(from);
                let is_first = from.0 == 0 || record.expired(Timestamp(from.0 - 1)).is_empty();
                prop_assert!(!expired.is_empty() && is_first);
                prop_assert!(expired.iter().all(|dot| record.siblings.get(dot).unwrap().is_expired(from)));
                let rest = record.without_siblings(&expired);
                prop_assert!(!rest.siblings.is_empty() && rest.broken_invariant().is_none());
                prop_assert_eq!(&merged(&rest, &record), &rest, "what went does not come back");
            }
            Some(Garbage::Clock) => {
                prop_assert!(record.spare_entries().count() > SPARE_ENTRIES_MAX || !record.pins.is_empty());
            }
            None => {
                prop_assert!(record.is_visible(Timestamp(u64::MAX)));
                prop_assert!(record.spare_entries().count() <= SPARE_ENTRIES_MAX);
            }
        }
    }

    #[test]
    fn retiring_entries_leaves_every_sibling_and_its_entry(steps in history(true, 40)) {
        let record = World::after(&steps, Bounds::NONE).converge();
        let all_actors: Vec<Actor> = record.clock.iter().map(|dot| dot.actor).collect();
        let trimmed = record.without_entries(&all_actors);
        prop_assert_eq!(&trimmed.siblings, &record.siblings);
        prop_assert_eq!(trimmed.broken_invariant(), None);
        prop_assert_eq!(trimmed.spare_entries().count(), 0);
        prop_assert!(trimmed.clock.iter().all(|dot| record.clock.get(dot.actor) == dot.counter));
    }

    /// A write is rejected if and only if it would grow a record beyond its limits.
    #[test]
    fn only_writes_that_exceed_a_limit_are_rejected(
        steps in history(true, 40),
        spec in spec(false),
        seen in option::of(0..6_usize),
        siblings_max in 1..4_u32,
        bytes_max in 0..16_u64,
    ) {
        let mut free = World::after(&steps, Bounds::NONE);
        let mut bound = World::after(&steps, Bounds::NONE);
        bound.bounds = Bounds { siblings_max, bytes_max, ..Bounds::NONE };
        let before = free.replicas[0].clone();
        let step = Step::Write { at: 0, seen, spec };
        free.take(&step);
        bound.take(&step);
        let after = &free.replicas[0];
        let written = &free.writes.last().unwrap().write;
        let has_siblings = after.siblings.len() > 1;
        let live = before.siblings.values().filter(|sibling| !sibling.is_expired(written.wall)).count();
        let is_full = live.max(before.siblings.len() / EXPIRED_SIBLINGS_FACTOR as usize) >= siblings_max as usize;
        let adds_sibling = has_siblings && after.siblings.len() > before.siblings.len() && is_full;
        let added = match &written.content {
            Content::Value(value) => value.len(),
            Content::Tombstone => 0,
        };
        let adds_bytes = has_siblings && added > 0 && after.value_bytes() as u64 > bytes_max;
        let expected = if adds_sibling || adds_bytes { &before } else { after };
        prop_assert_eq!(&bound.replicas[0], expected);
    }

    /// Entry times serve only for display and for choosing what to truncate.
    #[test]
    fn clock_entry_times_do_not_affect_causality(steps in history(false, 48), ahead in vec(0..1_000_000_u64, 48)) {
        let mut shifted = steps.clone();
        for (step, ahead) in shifted.iter_mut().zip(ahead) {
            if let Step::Write { spec, .. } = step {
                spec.wall += ahead;
            }
        }
        let one = World::after(&steps, Bounds::NONE);
        let other = World::after(&shifted, Bounds::NONE);
        for (one, other) in one.older.iter().zip(&other.older) {
            prop_assert_eq!(live(one), live(other));
            prop_assert!(one.clock.iter().eq(other.clock.iter()));
        }
    }

    #[test]
    fn merging_pins_is_a_join_even_while_they_are_released(
        sets in vec((vec((0..12_u128, 0..8_u64), 0..8), 0..8_u64), 3),
    ) {
        let [a, b, c] = [0, 1, 2].map(|at| {
            let (ids, floor) = &sets[at];
            let mut pins = Pins::default();
            ids.iter().for_each(|&(request, epoch)| pins.insert(RequestId(request), epoch));
            pins.release(*floor);
            pins
        });
        let united = |mut left: Pins, right: &Pins| {
            left.merge(right);
            left
        };
        prop_assert_eq!(&united(a.clone(), &a), &a);
        prop_assert_eq!(united(a.clone(), &b), united(b.clone(), &a));
        prop_assert_eq!(united(united(a.clone(), &b), &c), united(a, &united(b, &c)));
    }

    #[test]
    fn merging_superseded_ids_is_a_join_even_on_overflow(
        ids in vec((prop_oneof![1 => Just(PLACEHOLDER_ID.0), 50 => 0..200_u128], 0..400_u64), 0..300),
        closer in 1..6_u64,
        cuts in (0..300_usize, 0..300_usize),
    ) {
        let from = cuts.0.min(cuts.1).min(ids.len());
        let to = cuts.0.max(cuts.1).min(ids.len());
        let set = |ids: &[(u128, u64)]| {
            let mut set = Superseded::default();
            for &(request, generation) in ids {
                set.insert(RequestId(request), generation / closer);
            }
            set.bound();
            set
        };
        let united = |mut left: Superseded, right: &Superseded| {
            left.merge(right);
            left
        };
        let a = set(&ids[..from]);
        let b = set(&ids[from..to]);
        let c = set(&ids[to..]);
        prop_assert!(united(a.clone(), &b).len() <= SUPERSEDED_MAX);
        prop_assert_eq!(united(a.clone(), &b), united(b.clone(), &a));
        prop_assert_eq!(united(united(a.clone(), &b), &c), united(a, &united(b, &c)));
    }
}
