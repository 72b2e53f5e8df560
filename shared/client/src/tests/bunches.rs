//! Many puts at once.

use shared::key::Key;
use shared::wire::client::Put;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::*;
use crate::bunch::{BUNCH_PUTS, Bunches, UNDER_WAY_MIN};
use crate::route;

/// Puts so many keys at once. For each in turn: who was asked, and the key's owners.
async fn burst(fixture: &Fixture, count: usize, options: &PutOptions) -> Vec<(usize, Vec<usize>)> {
    fixture.script_all(|_| Reply::Answer(written(1)));
    let (client, mut puts) = (fixture.client().await, JoinSet::new());
    let keys: Vec<_> = (0..count).map(|number| key(&format!("cart:{number}"))).collect();
    for key in keys.clone() {
        let (client, options) = (client.clone(), options.clone());
        puts.spawn(async move { client.put(&default_bucket(), &key, Value::from("milk"), &options).await });
    }
    assert!(puts.join_all().await.iter().all(Result::is_ok));
    let heard = fixture.heard();
    let asked =
        |key: &Key| heard.iter().find(|(_, asked)| matches!(&asked.verb, Verb::Put(put) if put.key == *key));
    keys.iter().map(|key| (asked(key).unwrap().0, fixture.owners(key))).collect()
}

fn all_went_to_the_first_owner(asked: &[(usize, Vec<usize>)]) -> bool {
    asked.iter().all(|(node, owners)| *node == owners[0])
}

#[tokio::test]
async fn a_burst_of_new_keys_goes_to_one_owner_at_a_time() {
    let asked = burst(&Fixture::of(3), 500, &PutOptions::default()).await;
    let (few, many) = asked.split_at(UNDER_WAY_MIN - 1);
    assert!(all_went_to_the_first_owner(few));
    let changes = many.windows(2).filter(|pair| pair[0].0 != pair[1].0).count();
    assert!(changes <= 1, "{changes}");
}

#[tokio::test]
async fn a_burst_goes_to_owners_only() {
    let asked = burst(&Fixture::of(5), 100, &PutOptions::default()).await;
    assert!(asked.iter().all(|(node, owners)| owners.contains(node)));
}

#[tokio::test]
async fn puts_that_replace_something_stay_with_the_first_owner() {
    let seen = PutOptions { context: Some(context()), ..PutOptions::default() };
    assert!(all_went_to_the_first_owner(&burst(&Fixture::of(3), 100, &seen).await));
    let fixture = Fixture::of(3);
    for bucket in fixture.shared.map.lock().unwrap().buckets.values_mut() {
        bucket.conflict_policy = ConflictPolicy::Lww;
    }
    assert!(all_went_to_the_first_owner(&burst(&fixture, 100, &PutOptions::default()).await));
}

fn blind_put(value: Option<&'static str>) -> Put {
    Put {
        bucket: sample::BUCKET,
        key: key("cart"),
        value: value.map(Value::from),
        context: None,
        w: None,
        strict: None,
        durability: None,
        time_to_live_ms: None,
    }
}

/// How many of so many bunches each of three owners coordinates, while many other puts are under way.
fn shares(bunches: &Bunches, count: u64, now: Instant) -> [u64; 3] {
    let (map, put) = (sample::map(&[0, 1, 2]), blind_put(Some("milk")));
    let _others: Vec<_> = (1..UNDER_WAY_MIN).map(|_| bunches.begin(&map, &put, &mut [], now)).collect();
    let mut puts = [0; 3];
    for _ in 0..count * BUNCH_PUTS {
        let mut owners = route::owners(&map, PartitionId(0));
        drop(bunches.begin(&map, &put, &mut owners, now));
        puts[usize::from(owners[0].address.port())] += 1;
    }
    puts.map(|puts| puts / BUNCH_PUTS)
}

#[test]
fn every_owner_coordinates_its_share_of_bunches() {
    // Chance moves a share by about 12.
    let shares = shares(&Bunches::default(), 600, Instant::now());
    assert!(shares.iter().all(|share| (100..300).contains(share)), "{shares:?}");
}

#[test]
fn puts_just_after_a_deletion_stay_with_the_first_owner() {
    let (bunches, now) = (Bunches::default(), Instant::now());
    drop(bunches.begin(&sample::map(&[0, 1, 2]), &blind_put(None), &mut [], now));
    assert_eq!(shares(&bunches, 30, now), [30, 0, 0]);
    assert_ne!(shares(&bunches, 30, Instant::now() + Duration::from_secs(1)), [30, 0, 0]);
}
