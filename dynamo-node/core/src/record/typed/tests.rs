//! Scripted histories of typed records.

use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::Key;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::Token;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::types::{COLLECTION_BYTES_MAX, COLLECTION_ENTRIES_MAX, Collection};
use dynamo_types::wire::update::{Contents, Expiry, Operation, OperationError, Output, TtlCondition, Update};

use super::*;
use crate::record::update::Environment;
use crate::record::{Bounds, Content, Write};
use crate::version::Actor;
use crate::version::actor::Minter;
use crate::version::context::{self, CausalContext, Secret};

pub(super) const ENVIRONMENT: Environment = Environment {
    now_ms: 0,
    default_ttl_ms: None,
    value_bytes_max: 1 << 20,
    collection_limits: dynamo_types::wire::types::CollectionLimits::DEFAULT,
    allows_collections: true,
};

/// One node's copy of a key.
#[derive(Debug, Clone)]
pub(super) struct Replica {
    pub(super) record: Arc<Record>,
    minter: Minter,
    pub(super) sites: Option<SiteContext>,
}

impl Replica {
    pub(super) fn new(actor: u64) -> Self {
        Self { record: Arc::default(), minter: Minter::new(Actor(actor)), sites: None }
    }

    /// A node in one of several sites, which are cut apart.
    pub(super) fn in_site(actor: u64) -> Self {
        let sites = SiteContext { are_in_sync: false, secret: Secret([0; 32]), token: Token(0) };
        Self { sites: Some(sites), ..Self::new(actor) }
    }

    pub(super) fn restart(&mut self) {
        self.minter =
            Minter::new(Actor(self.minter.actor.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1)));
    }

    fn request(&self) -> RequestId {
        RequestId(u128::from(self.minter.actor.0) << 64 | u128::from(self.minter.minted))
    }

    pub(super) fn run_all(
        &mut self,
        now_ms: u64,
        operations: Vec<Operation>,
    ) -> Vec<Result<Output, OperationError>> {
        let batch = UpdateBatch {
            updates: vec![Update::new(BucketId(1), Key::new("key").unwrap(), operations).or_convergent()],
            sites: self.sites.clone(),
            ..UpdateBatch::new(self.request(), Environment { now_ms, ..ENVIRONMENT })
        };
        batch.apply(&mut self.record, &mut self.minter, Actor(0)).results.remove(0).unwrap().results
    }

    pub(super) fn run(&mut self, now_ms: u64, operation: Operation) -> Result<Output, OperationError> {
        self.run_all(now_ms, vec![operation]).remove(0)
    }

    /// A plain put or delete, after a read of this replica or without one.
    pub(super) fn put(
        &mut self,
        now_ms: u64,
        value: Option<&'static str>,
        expires_ms: Option<u64>,
        reads: bool,
    ) {
        let wall = Timestamp(now_ms);
        let request = self.request();
        let past = if reads { self.record.at(wall).past() } else { CausalContext::default() };
        let write = Write {
            request,
            stamp: Some(Stamp::at(wall).max(past.stamp.unwrap_or_default()).next_write(request)),
            past,
            never_retried: Vec::new(),
            is_resent: false,
            ancestry: Ancestry::Unknown,
            content: value.map_or(Content::Tombstone, |value| Content::Value(value.into())),
            policy: ConflictPolicy::Lww,
            expires: expires_ms.map(Timestamp),
            wall,
            circumstances: Circumstances::default(),
        };
        let bounds = Bounds { entries_max: 2, entries_until: wall, ..Bounds::NONE };
        Arc::make_mut(&mut self.record).mint(write, &mut self.minter, Actor(0), &bounds).unwrap();
    }

    pub(super) fn merge(&mut self, other: &Record) {
        Arc::make_mut(&mut self.record).merge(other);
    }

    pub(super) fn contents(&self, now_ms: u64) -> Contents {
        self.record.at(Timestamp(now_ms)).contents(Timestamp(now_ms))
    }

    pub(super) fn read(&self, now_ms: u64) -> String {
        let text = |value: &Value| String::from_utf8_lossy(value.as_bytes()).into_owned();
        let entry = |(name, value): (&Value, Option<&Value>)| {
            value.map_or_else(|| text(name), |value| format!("{}={}", text(name), text(value)))
        };
        match self.contents(now_ms) {
            Contents::Value(value, _) => text(&value),
            Contents::Collection(collection, _) => collection.iter().map(entry).collect::<Vec<_>>().join(" "),
            other => format!("{other:?}"),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.record.to_canonical_bytes().len()
    }
}

fn pair() -> (Replica, Replica) {
    (Replica::new(1), Replica::new(2))
}

fn exchange(a: &mut Replica, b: &mut Replica) {
    let before = Arc::clone(&a.record);
    a.merge(&b.record);
    b.merge(&before);
    assert_eq!(a.record, b.record);
}

fn add(member: impl Into<Value>) -> Operation {
    Operation::AddMembers(vec![member.into()])
}

fn remove(member: impl Into<Value>) -> Operation {
    Operation::RemoveMembers(vec![member.into()])
}

fn set_field(field: &'static str, value: impl Into<Value>) -> Operation {
    Operation::SetFields(vec![(field.into(), value.into())])
}

fn expire_at(at_ms: u64) -> Operation {
    Operation::Expire(Expiry::At(at_ms), TtlCondition::Always)
}

#[test]
fn a_removed_member_stays_removed_unless_it_is_added_concurrently() {
    let (mut a, mut b) = pair();
    a.run_all(1, vec![add("milk"), add("eggs"), add("tea")]);
    exchange(&mut a, &mut b);
    a.run_all(3, vec![remove("eggs"), remove("tea")]);
    b.run_all(2, vec![add("bread"), add("tea")]);
    exchange(&mut a, &mut b);
    assert_eq!(a.read(4), "bread milk tea");
}

#[test]
fn different_fields_merge_and_the_later_value_of_one_field_wins() {
    let (mut a, mut b) = pair();
    a.run_all(2, vec![set_field("name", "Ada"), set_field("city", "London")]);
    b.run_all(1, vec![set_field("city", "Paris"), set_field("age", "36")]);
    exchange(&mut a, &mut b);
    assert_eq!(a.read(3), "age=36 city=London name=Ada");
    b.run(3, Operation::RemoveFields(vec!["city".into()])).unwrap();
    assert_eq!(b.read(3), "age=36 name=Ada", "the losing value goes too");
}

#[test]
fn concurrent_increments_add_to_the_base_once() {
    let (mut a, mut b) = pair();
    a.put(1, Some("10"), None, false);
    exchange(&mut a, &mut b);
    assert_eq!(a.run(2, Operation::Increment(1)), Ok(Output::Integer(11)));
    assert_eq!(b.run(2, Operation::Increment(1)), Ok(Output::Integer(11)));
    exchange(&mut a, &mut b);
    assert_eq!(a.read(3), "12");
}

#[test]
fn a_merged_overflow_is_shown_in_full() {
    let (mut a, mut b) = pair();
    a.run(1, Operation::Increment(i64::MAX)).unwrap();
    assert_eq!(a.run(1, Operation::Increment(1)), Err(OperationError::Overflow));
    b.run(1, Operation::Increment(i64::MAX)).unwrap();
    exchange(&mut a, &mut b);
    assert_eq!(a.read(2), (2 * i128::from(i64::MAX)).to_string());
}

#[test]
fn a_deleted_count_does_not_return_with_a_later_increment() {
    let (mut a, mut b) = pair();
    a.run(1, Operation::Increment(100)).unwrap();
    exchange(&mut a, &mut b);
    b.put(2, None, None, true);
    a.run(3, Operation::Increment(1)).unwrap();
    exchange(&mut a, &mut b);
    assert_eq!(a.read(4), "Absent");
    assert_eq!(a.run(4, Operation::Increment(1)), Ok(Output::Integer(1)));
}

#[test]
fn rewriting_a_counter_does_not_undo_a_concurrent_delete() {
    let (mut a, mut b) = pair();
    a.run(1, Operation::Increment(100)).unwrap();
    exchange(&mut a, &mut b);
    b.put(2, None, None, true);
    // APPEND is conditional.
    a.minter = Minter::new(Actor::CONSENSUS);
    a.run(3, Operation::Append("".into())).unwrap();
    exchange(&mut a, &mut b);
    assert_eq!(a.read(4), "Absent");
}

#[test]
fn a_convergent_put_beats_an_earlier_delete_that_it_has_not_seen() {
    let (mut a, mut b) = pair();
    a.put(1, Some("old"), None, false);
    exchange(&mut a, &mut b);
    b.put(2, None, None, true);
    a.run(3, Operation::Put("new".into(), Expiry::Never)).unwrap();
    exchange(&mut a, &mut b);
    assert_eq!(a.contents(4), Contents::Value("new".into(), None));
}

#[test]
fn increments_on_both_sides_after_an_expiry_all_count() {
    for has_base in [false, true] {
        let (mut a, mut b) = pair();
        if has_base {
            a.put(1, Some("50"), Some(10), false);
        }
        a.run_all(2, vec![Operation::Increment(100), expire_at(10)]);
        exchange(&mut a, &mut b);
        a.run(11, Operation::Increment(1)).unwrap();
        b.run(12, Operation::Increment(2)).unwrap();
        exchange(&mut a, &mut b);
        assert_eq!(a.contents(13), Contents::Value("3".into(), None));
    }
}

#[test]
fn entries_from_a_fast_clock_expire_with_the_key() {
    let (mut a, mut b) = pair();
    a.run(1_000, add("early")).unwrap();
    a.run(1, expire_at(10)).unwrap();
    b.merge(&a.record);
    b.run(2, add("late")).unwrap();
    assert_eq!((b.read(9), b.read(10)), ("early late".to_owned(), "Absent".to_owned()));
}

#[test]
fn a_ttl_change_overrides_only_the_base_that_it_saw() {
    let (mut a, mut stale) = pair();
    stale.put(1, Some("5"), Some(10), false);
    let mut extended = stale.clone();
    extended.run_all(2, vec![Operation::Increment(1), expire_at(30)]);
    assert_eq!(extended.read(20), "6");
    // `a` has purged the expired base.
    a.run_all(20, vec![Operation::Increment(1), expire_at(30)]);
    a.merge(&stale.record);
    assert_eq!(a.contents(21), Contents::Value("1".into(), Some(30)));
}

#[test]
fn an_expired_key_is_purged_only_after_its_expiry_is_stored() {
    let mut a = Replica::new(1);
    let late = Timestamp(100_000);
    a.run_all(1, vec![Operation::Increment(7), expire_at(10)]);
    assert!(!a.record.is_purgeable(late) && a.record.is_expiry_due(late));
    assert!(!a.record.is_expiry_due(Timestamp(11)), "a put with a slow clock could still be below it");
    assert!(a.record.after_expiry().is_purgeable(late));
}

#[test]
fn an_emptied_set_forgets_its_ttl() {
    let mut a = Replica::new(1);
    a.run_all(1, vec![add("milk"), expire_at(10)]);
    a.run(2, remove("milk")).unwrap();
    a.run(3, add("tea")).unwrap();
    assert_eq!(a.read(20), "tea");
}

#[test]
fn a_counter_beats_a_concurrent_map_which_beats_a_set() {
    let (mut a, mut b) = pair();
    a.run(2, add("milk")).unwrap();
    b.run(1, set_field("name", "Ada")).unwrap();
    exchange(&mut a, &mut b);
    assert_eq!(a.run(3, add("tea")), Err(OperationError::WrongType(DataType::Map)));
    b.run(3, Operation::RemoveFields(vec!["name".into()])).unwrap();
    assert_eq!(b.read(4), "Absent", "the set does not reappear");
    let mut counter = Replica::new(3);
    counter.run(0, Operation::Increment(1)).unwrap();
    a.merge(&counter.record);
    assert_eq!(a.read(4), "1");
}

#[test]
fn growth_past_a_limit_is_refused_but_a_merge_is_not() {
    let (mut a, mut b) = pair();
    let members =
        |first: u64| (first..first + COLLECTION_ENTRIES_MAX).map(|n| n.to_string().into()).collect();
    a.run(1, Operation::AddMembers(members(0))).unwrap();
    b.run(1, Operation::AddMembers(members(10_000))).unwrap();
    let entries = COLLECTION_ENTRIES_MAX + 1;
    let max = COLLECTION_ENTRIES_MAX;
    assert_eq!(a.run(2, add("new")), Err(OperationError::TooManyEntries { entries, max }));
    exchange(&mut a, &mut b);
    assert_eq!(a.run(3, Operation::CountMembers), Ok(Output::Integer(8_192)));
    assert_eq!(a.run_all(3, vec![add("7"), remove("8")]), [Ok(Output::Integer(0)), Ok(Output::Integer(1))]);
    let Contents::Collection(merged, _) = a.contents(3) else { panic!() };
    assert!(Replica::new(3).run(4, Operation::Replace(merged, Expiry::Never)).is_ok(), "it can be restored");

    let mut map = Replica::new(4);
    let max = COLLECTION_BYTES_MAX;
    map.run(1, set_field("a", vec![0; usize::try_from(max).unwrap() - 1])).unwrap();
    assert_eq!(
        map.run(1, set_field("b", "")),
        Err(OperationError::CollectionTooLarge { bytes: max + 1, max })
    );
    map.run_all(1, vec![set_field("a", ""), set_field("b", "")]);
    assert_eq!(
        map.contents(1),
        Contents::Collection(
            Collection::Map([("a".into(), "".into()), ("b".into(), "".into())].into()),
            None
        )
    );
}

#[test]
#[ignore = "slow"]
fn a_million_changes_leave_a_set_the_size_of_its_members() {
    let mut replicas = [1, 2, 3].map(|actor| Replica::new(u64::MAX - actor));
    let now_ms = 1_800_000_000_000;
    let member = |n: u64| format!("{n:08}");
    replicas[0].run(now_ms, Operation::AddMembers((0..10).map(|n| member(n).into()).collect())).unwrap();
    let first = replicas[0].bytes();
    for n in 0..500_000 {
        if n % 100 == 0 {
            replicas.rotate_left(1);
            let last = Arc::clone(&replicas[2].record);
            replicas[0].merge(&last);
        }
        replicas[0].run(now_ms + n, add(member(n + 10))).unwrap();
        replicas[0].run(now_ms + n, remove(member(n))).unwrap();
    }
    println!("a set of 10 members: {first} bytes, and {} after a million changes", replicas[0].bytes());
    assert_eq!(replicas[0].run(now_ms, Operation::CountMembers), Ok(Output::Integer(10)));
    assert!(replicas[0].bytes() < first + 100, "two more clock entries and longer counters");
}

#[test]
fn a_counter_grows_by_restarts_and_stays_readable() {
    let mut a = Replica::new(u64::MAX);
    let now_ms = 1_800_000_000_000;
    for restart in 1..=4_000 {
        a.run(now_ms + restart, Operation::Increment(1_000)).unwrap();
        a.restart();
        if matches!(restart, 1 | 1_000) {
            println!("a counter of {restart} incarnations: {} bytes", a.bytes());
            assert!(a.bytes() < 50 + 50 * usize::try_from(restart).unwrap());
        }
    }
    assert_eq!(a.read(now_ms), "4000000");
    assert!(context::seal(&Secret([0; 32]), Token(0), a.record.past()).is_ok());
    a.put(now_ms, Some("4000000"), None, true);
    let spare: Vec<Actor> = a.record.spare_entries().collect();
    assert!(a.record.without_entries(&spare).to_canonical_bytes().len() < 150, "a reset frees all of it");
}
