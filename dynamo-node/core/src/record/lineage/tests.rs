//! Examples of ancestors, and what keeping them costs. Property tests are in `laws`.

use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Ancestor, Ancestry, ClockEntry, RestoredAncestor};
use dynamo_types::wire::conflict::Circumstances;

use crate::record::{Bounds, Content, Record, Write};
use crate::time::Timestamp;
use crate::version::Actor;
use crate::version::actor::Minter;
use crate::version::context::CausalContext;

const NOW: Timestamp = Timestamp(1_800_000_000_000);

/// A replica that coordinates writes. Each gets a new request id, and is a minute later than the one before.
struct Replica {
    record: Record,
    minter: Minter,
    ancestry: Ancestry,
    /// Whether its clients confirm that they sent each write once.
    omits_ids: bool,
}

impl Replica {
    fn new(actor: u64) -> Self {
        let minter = Minter { actor: Actor(actor << 56), minted: 50_000 };
        Self { record: Record::default(), minter, ancestry: Ancestry::Context, omits_ids: false }
    }

    fn fork(&self, actor: u64) -> Self {
        Self { record: self.record.clone(), ..Self::new(actor) }
    }

    fn write_of(&self, past: CausalContext, value: Option<&[u8]>) -> Write {
        Write {
            request: RequestId(u128::from(self.minter.actor.0) << 16 | u128::from(self.minter.minted)),
            never_retried: if self.omits_ids { past.requests.iter().copied().collect() } else { Vec::new() },
            past,
            is_resent: false,
            content: value.map_or(Content::Tombstone, |value| Content::Value(value.to_vec().into())),
            ancestry: self.ancestry.clone(),
            policy: ConflictPolicy::Siblings,
            expires: None,
            wall: Timestamp(NOW.0 + self.minter.minted * 60),
            stamp: None,
            circumstances: Circumstances::default(),
        }
    }

    fn mint(&mut self, write: Write) {
        let resent = write.is_resent.then_some(write.request);
        self.record.mint(write, &mut self.minter, Actor(9), &Bounds::NONE).unwrap();
        resent.into_iter().for_each(|request| self.record.pin(request, 0));
        // The partition's other keys take dots too.
        self.minter.minted += 999;
    }

    fn put(&mut self, past: &CausalContext, value: impl AsRef<[u8]>) {
        self.mint(self.write_of(past.clone(), Some(value.as_ref())));
    }

    fn edit(&mut self, value: impl AsRef<[u8]>) {
        self.put(&self.record.past(), value);
    }

    /// The ancestors after a merge with the other replica, as a reader finds them in the stored bytes.
    fn ancestors_with(&self, other: &Self) -> Vec<Ancestor> {
        let mut record = self.record.clone();
        record.merge(&other.record);
        let record = Record::from_canonical_bytes(&record.to_canonical_bytes()).unwrap();
        let shown = record.shown(NOW, |dot, at| ClockEntry {
            actor: dot.actor.0,
            node: None,
            counter: dot.counter,
            wall_ms: at.0,
        });
        record.ancestors(&shown, NOW)
    }

    fn values_with(&self, other: &Self) -> Vec<Value> {
        self.ancestors_with(other).into_iter().map(|ancestor| ancestor.value).collect()
    }

    fn kept_bytes(&self) -> usize {
        self.record.payload_bytes() - self.record.value_bytes()
    }
}

fn with_value(value: impl AsRef<[u8]>) -> Replica {
    let mut replica = Replica::new(1);
    replica.edit(value);
    replica
}

fn noise(seed: usize, bytes: usize) -> Vec<u8> {
    let mut noise = vec![0; bytes];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut noise);
    noise
}

#[test]
fn one_sibling_within_four_edits_is_enough() {
    for (edits, expected) in [(4, vec![Value::from("milk")]), (5, vec![])] {
        let mut near = with_value("milk");
        let mut far = near.fork(2);
        (0..edits).for_each(|edit| near.edit(format!("milk, {edit} eggs")));
        (0..200).for_each(|edit| far.edit(noise(edit, 100)));
        assert_eq!(near.values_with(&far), expected);
    }
}

#[test]
fn concurrent_clients_of_one_coordinator_share_what_the_first_kept() {
    let mut replica = Replica { omits_ids: true, ..with_value("milk") };
    let read = replica.record.past();
    ["milk, eggs", "milk, tea", ""].into_iter().for_each(|value| replica.put(&read, value));
    let [ancestor] = replica.ancestors_with(&replica).try_into().unwrap();
    assert_eq!(ancestor.value, "milk".into());
    assert_eq!(ancestor.wall_ms, read.stamp.unwrap().wall.0);
    assert_eq!(ancestor.pairs, [(0, 1), (0, 2), (1, 2)]);
}

#[test]
fn a_write_that_both_sides_of_a_partition_coordinated_is_their_ancestor() {
    for (edits, expected) in [(1, vec![Value::from("milk, eggs")]), (200, vec![])] {
        let mut first = with_value("milk");
        let mut second = first.fork(2);
        let write = first.write_of(first.record.past(), Some(b"milk, eggs"));
        first.mint(write.clone());
        second.mint(Write { is_resent: true, ..write });
        (0..edits).for_each(|edit| first.edit(format!("milk, {edit} tea")));
        second.edit("milk, eggs, jam");
        assert_eq!(first.values_with(&second), expected);
    }
}

/// A Redis connection does that after a write that left siblings.
#[test]
fn a_version_that_was_replaced_by_its_request_id_is_not_skipped() {
    let mut replica = Replica { omits_ids: true, ..with_value("milk") };
    let mut read = replica.record.past();
    replica.put(&read, "milk, eggs");
    let own = replica.write_of(read.clone(), Some(b"milk, tea"));
    read.requests.insert(own.request);
    replica.mint(own);
    let mut alone = replica.fork(2);
    alone.put(&read, "milk, tea, jam");
    assert_eq!(alone.values_with(&alone), ["milk".into()]);
    replica.edit("milk, eggs, tea");
    assert_eq!(replica.values_with(&alone), []);
}

#[test]
fn a_retired_clock_entry_does_not_make_an_older_version_the_ancestor() {
    let mut replica = with_value("milk");
    let mut other = replica.fork(2);
    other.edit("milk, eggs");
    let stale = other.record.past();
    other.minter = Minter { actor: Actor(3), ..other.minter };
    other.edit("milk, eggs, tea");
    replica.record = other.record.without_entries(&[Actor(2 << 56)]);
    other.record = replica.record.clone();
    other.edit("milk, tea");
    replica.put(&stale, "milk, eggs, jam");
    assert!(!replica.values_with(&other).contains(&"milk".into()));
}

#[test]
fn a_delete_an_expiry_and_a_put_without_a_context_keep_nothing() {
    let edited = |expires| {
        let mut replica = with_value("secret 1");
        replica.mint(Write { expires, ..replica.write_of(replica.record.past(), Some(b"secret 2")) });
        assert!(replica.kept_bytes() > 0);
        replica
    };
    let mut deleted = edited(None);
    deleted.mint(deleted.write_of(deleted.record.past(), None));
    assert_eq!(deleted.kept_bytes(), 0);
    deleted.put(&CausalContext::default(), "secret 3");
    assert_eq!(deleted.kept_bytes(), 0);

    let mut expired = edited(Some(NOW));
    expired.edit("secret 3");
    assert_eq!(expired.kept_bytes(), 0);

    let mut blind = edited(None);
    let before = blind.kept_bytes();
    blind.put(&CausalContext::default(), "secret 3");
    assert_eq!(blind.kept_bytes(), before);
    assert_eq!(blind.ancestors_with(&blind), []);
}

#[test]
fn an_expired_sibling_gives_away_nothing() {
    let mut replica = with_value("milk");
    let read = replica.record.past();
    replica.mint(Write { expires: Some(NOW), ..replica.write_of(read.clone(), Some(b"milk, eggs")) });
    replica.put(&read, "milk, tea");
    replica.put(&read, "milk, jam");
    assert_eq!(replica.ancestors_with(&replica), []);
}

#[test]
fn restored_siblings_have_the_ancestor_of_their_group_and_not_the_value_that_they_replace() {
    let mut replica = with_value("resolved");
    let read = replica.record.past();
    let ancestor = |group| RestoredAncestor { group, value: "milk".into(), wall_ms: 7 };
    for (value, group) in [("milk, eggs", 1), ("milk, tea", 2), ("milk, jam", 1)] {
        replica.ancestry = Ancestry::Restored(Box::new(ancestor(group)));
        replica.put(&read, value);
    }
    let expected = Ancestor { value: "milk".into(), wall_ms: 7, pairs: vec![(0, 2)] };
    assert_eq!(replica.ancestors_with(&replica), [expected]);
}

#[test]
fn the_largest_values_have_ancestors_too() {
    let mut value = noise(0, 16 << 20);
    let mut near = with_value(&value);
    let mut other = near.fork(2);
    let ancestor = Value::from(value.clone());
    other.edit("emptied");
    value.drain(1_000..3_000);
    value.splice(9_000_000..9_000_000, noise(1, 500));
    *value.last_mut().unwrap() ^= 1;
    near.edit(&value);
    assert_eq!(near.values_with(&other), [ancestor]);
    assert!(near.kept_bytes() < 2_100, "{} bytes", near.kept_bytes());
    assert_eq!(other.kept_bytes(), 0);
}

/// The versions of a cart. Each adds, removes or changes an item, and has a new total and time.
fn carts(size: usize) -> impl Iterator<Item = Vec<u8>> {
    let draw = |seed| usize::from(u16::from_le_bytes(noise(seed, 2).try_into().unwrap()));
    let mut items: Vec<(usize, usize)> = (0..size).map(|item| (draw(item), 1)).collect();
    (0..).map(move |edit| {
        let at = draw(edit + 1_000) % items.len();
        match edit % 4 {
            0 => items.push((draw(edit + 2_000), 1)),
            2 => _ = items.remove(at),
            _ => items[at].1 += 1,
        }
        let price = |sku: usize| 99 + sku % 2_000;
        let item = |&(sku, qty): &(usize, usize)| {
            format!(
                r#"{{"sku":"SKU-{sku:05}","name":"Product {:x}","qty":{qty},"price":{}}}"#,
                sku * 7,
                price(sku)
            )
        };
        let total: usize = items.iter().map(|&(sku, qty)| price(sku) * qty).sum();
        let items = items.iter().map(item).collect::<Vec<_>>().join(",");
        let time = format!("2027-01-08T{:02}:{:02}:{:02}Z", edit / 9, edit * 7 % 60, draw(edit) % 60);
        format!(r#"{{"user":"customer-1042","items":[{items}],"total":{total},"updated_at":"{time}"}}"#)
            .into()
    })
}

/// How many more bytes a record takes with lineages, in percent, over a series of values.
fn extra_percent(values: impl Iterator<Item = Vec<u8>>) -> usize {
    let mut replicas = [Ancestry::Context, Ancestry::Unknown]
        .map(|ancestry| (Replica { ancestry, omits_ids: true, ..Replica::new(1) }, 0));
    for value in values.take(40) {
        for (replica, bytes) in &mut replicas {
            replica.edit(&value);
            *bytes += replica.record.to_canonical_bytes().len();
        }
    }
    let [(_, with), (_, without)] = replicas;
    ((with - without) * 100).div_ceil(without)
}

#[test]
fn lineages_take_few_bytes() {
    for (size, percent_max) in [(4, 40), (10, 30), (40, 10), (400, 2)] {
        let percent = extra_percent(carts(size));
        assert!(percent <= percent_max, "{percent}% for {size} items");
    }
    for bytes in [100, 1 << 10, 100 << 10] {
        let percent = extra_percent((0..).map(|seed| noise(seed, bytes)));
        assert!(percent <= 3, "{percent}% for {bytes} unrelated bytes");
    }
}
