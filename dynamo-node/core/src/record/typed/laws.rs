//! Property tests of typed records over random histories.

use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Contents, Expiry, Operation, TtlCondition};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::tests::{ENVIRONMENT, Replica};
use super::*;
use crate::record::update::{Draft, Environment};

#[derive(Debug, Clone)]
enum Step {
    Update(Vec<Operation>),
    Put {
        value: Option<&'static str>,
        ttl_ms: Option<u64>,
        reads: bool,
    },
    Merge(Index),
    Restart,
    /// From now on, the replica has other sites.
    AddSite,
}

fn operation() -> impl Strategy<Value = Operation> {
    let name = || select(vec!["a", "b", "1"]).prop_map(Value::from);
    let expiry = || prop_oneof![Just(Expiry::Never), (0..30_u64).prop_map(Expiry::After)];
    prop_oneof![
        (-3..9_i64).prop_map(Operation::Increment),
        vec(name(), 0..3).prop_map(Operation::AddMembers),
        vec(name(), 0..4).prop_map(Operation::RemoveMembers),
        vec((name(), name()), 0..3).prop_map(Operation::SetFields),
        vec(name(), 0..4).prop_map(Operation::RemoveFields),
        expiry().prop_map(|expiry| Operation::Expire(expiry, TtlCondition::Always)),
        prop_oneof![
            Just(Operation::Delete),
            Just(Operation::TAKE),
            select(vec!["0", "7"]).prop_map(site_tests::swap),
            name().prop_map(Operation::Append),
            name().prop_map(|field| Operation::IncrementField(field, 1)),
            any::<u64>().prop_map(|seed| Operation::PopMembers { count: 2, seed }),
            (name(), expiry())
                .prop_map(|(name, expiry)| Operation::Replace(Collection::Set([name].into()), expiry)),
        ],
    ]
}

/// Each step has a replica, and a time that need not rise.
fn history() -> impl Strategy<Value = Vec<(usize, u64, Step)>> {
    let put = (prop::option::of(select(vec!["5", "text"])), prop::option::of(1..30_u64), any::<bool>());
    let step = prop_oneof![
        6 => vec(operation(), 1..3).prop_map(Step::Update),
        1 => put.prop_map(|(value, ttl_ms, reads)| Step::Put { value, ttl_ms, reads }),
        4 => any::<Index>().prop_map(Step::Merge),
        1 => Just(Step::Restart),
        1 => Just(Step::AddSite),
    ];
    vec((0..3_usize, 0..20_u64, step), 1..40)
}

/// Every record that any replica ever held.
fn states(history: &[(usize, u64, Step)]) -> Vec<Arc<Record>> {
    let mut replicas = [1, 2, 3].map(Replica::new);
    let mut states = vec![Arc::<Record>::default()];
    for ((at, skew_ms, step), elapsed_ms) in history.iter().zip((0..).step_by(3)) {
        let replica = &mut replicas[*at];
        let now_ms = elapsed_ms + skew_ms;
        match step {
            Step::Update(operations) => _ = replica.run_all(now_ms, operations.clone()),
            Step::Put { value, ttl_ms, reads } => {
                replica.put(now_ms, *value, ttl_ms.map(|ms| now_ms + ms), *reads);
            }
            Step::Merge(index) => replica.merge(index.get::<Arc<Record>>(&states)),
            Step::AddSite => replica.sites = Replica::in_site(0).sites,
            Step::Restart => replica.restart(),
        }
        states.push(Arc::clone(&replica.record));
    }
    states
}

fn merged(left: &Record, right: &Record) -> Record {
    let mut merged = left.clone();
    merged.merge(right);
    merged
}

fn draft(contents: Contents, now_ms: u64) -> Draft {
    Draft::new(contents, Environment { now_ms, ..ENVIRONMENT })
}

fn after(before: Contents, draft: Draft) -> Contents {
    draft.into_change().map_or(before, |change| change.contents)
}

proptest! {
    /// A clock that was truncated before the key had a type need not associate (rule P6).
    #[test]
    fn merge_is_a_join(history in history(), picked in any::<[Index; 3]>()) {
        let states: Vec<_> = states(&history).into_iter().filter(|state| state.typed.is_some()).collect();
        prop_assume!(!states.is_empty());
        let [a, b, c] = picked.map(|index| &**index.get(&states));
        prop_assert_eq!(&merged(a, a), a);
        prop_assert_eq!(merged(a, b), merged(b, a));
        prop_assert_eq!(merged(&merged(a, b), c), merged(a, &merged(b, c)));
        prop_assert_eq!(merged(&merged(a, b), a), merged(a, b));
    }

    #[test]
    fn summaries_tell_what_a_reader_finds(history in history(), picked in any::<[Index; 2]>(), now_ms in 0..170_u64) {
        let states = states(&history);
        let wall = Timestamp(now_ms);
        let summary = |record: &Record| record.summary(|| record.hash());
        for record in &states {
            prop_assert_eq!(summary(record).is_visible(wall), record.is_visible(wall));
        }
        let [a, b] = picked.map(|index| &**index.get(&states));
        if summary(a).agrees_with(summary(b), wall) {
            prop_assert_eq!(merged(a, b).is_visible(wall), a.is_visible(wall));
        }
    }

    #[test]
    fn records_keep_their_invariants_and_survive_their_encoding(history in history()) {
        for record in states(&history) {
            prop_assert_eq!(record.broken_invariant(), None);
            prop_assert_eq!(&Record::from_canonical_bytes(&record.to_canonical_bytes()).unwrap(), &*record);
        }
    }

    /// On any merged state, a reader finds exactly what the operations have computed.
    #[test]
    fn a_record_holds_what_its_last_update_computed(
        history in history(),
        operations in vec(operation(), 1..5),
        now_ms in 0..150_u64,
        has_sites in any::<bool>(),
    ) {
        let mut replica = if has_sites { Replica::in_site(4) } else { Replica::new(4) };
        states(&history).iter().for_each(|state| replica.merge(state));
        let before = replica.contents(now_ms);
        let mut expected = draft(before.clone(), now_ms);
        let results: Vec<_> = operations.iter().map(|operation| expected.apply(operation)).collect();
        prop_assert_eq!(replica.run_all(now_ms, operations), results);
        let expected = after(before, expected);
        prop_assert_eq!(&replica.contents(now_ms), &expected);
        if let Some(expires_ms) = expected.expires_ms() {
            prop_assert_eq!(replica.contents(expires_ms - 1), expected);
        }
    }

    /// A script commits the operations derived from its net change, instead of its own.
    #[test]
    fn the_operations_of_a_change_have_its_effect(first in vec(operation(), 0..4), second in vec(operation(), 1..8)) {
        let run = |contents: &Contents, operations: &[Operation]| {
            let mut draft = draft(contents.clone(), 0);
            let has_failed = operations.iter().filter(|operation| draft.apply(operation).is_err()).count() > 0;
            (draft, has_failed)
        };
        let before = after(Contents::Absent, run(&Contents::Absent, &first).0);
        if let Some(change) = run(&before, &second).0.into_change() {
            let (replayed, has_failed) = run(&before, &change.clone().into_operations());
            prop_assert!(!has_failed);
            prop_assert_eq!(after(before, replayed), change.contents);
        }
    }
}
