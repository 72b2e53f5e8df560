//! Lists of keys.

use super::*;

/// Every partition has two keys: `a<partition>` and `b<partition>`. Whoever asks for it alone gets two pages, else a page ends with the first
/// key of every third.
fn two_pages(request: &Request) -> Reply {
    let keys = match &request.verb {
        Verb::Keys(keys) => keys,
        Verb::Listing(asked) => return Reply::Answer(Answer::Listed(listed(asked))),
        _ => return Reply::Silence,
    };
    let partition = keys.partition.0;
    let page = match &keys.after {
        None => KeysPage { keys: vec![key(&format!("a{partition}"))], next: Some(key("next")) },
        Some(_) => KeysPage { keys: vec![key(&format!("b{partition}"))], next: None },
    };
    Reply::Answer(Answer::Keys(page))
}

fn listed(asked: &Listing) -> Listed {
    let mut page = Listed { keys: Vec::new(), unlisted: Vec::new(), next: None };
    for (place, &partition) in asked.partitions.iter().enumerate() {
        let (first, second) = (key(&format!("a{partition}")), key(&format!("b{partition}")));
        if place == 0 && asked.after.is_some() {
            page.keys.push((partition, vec![second]));
        } else if partition.0 % 3 == 2 {
            page.next = Some((partition, Some(first.clone())));
            page.keys.push((partition, vec![first]));
            break;
        } else {
            page.keys.push((partition, vec![first, second]));
        }
    }
    page
}

#[tokio::test]
async fn keys_of_all_pages_of_all_partitions_come_and_only_those_with_the_prefix() {
    let fixture = Fixture::of(3);
    fixture.script_all(two_pages);
    let client = fixture.client().await;
    for (prefix, wanted) in [("", 16), ("a", 8), ("b3", 1), ("c", 0)] {
        let options = KeysOptions { prefix: prefix.into(), ..KeysOptions::default() };
        let mut stream = client.keys(&default_bucket(), &options).await.unwrap();
        let mut found = BTreeSet::new();
        while let Some(key) = stream.next().await {
            assert!(found.insert(key.unwrap()), "each once");
        }
        assert_eq!(found.len(), wanted, "{prefix}");
    }
}

#[tokio::test]
async fn a_list_of_keys_goes_on_after_a_key_in_the_order_of_the_ring() {
    let fixture = Fixture::of(3);
    fixture.script_all(two_pages);
    let client = fixture.client().await;
    let last = key("a");
    let first = client.map().partitions.of(Token::of(sample::BUCKET, &last)).0;
    let options = KeysOptions { after: Some(last), ..KeysOptions::default() };
    let mut stream = client.keys(&default_bucket(), &options).await.unwrap();
    let mut found = Vec::new();
    while let Some(key) = stream.next().await {
        found.push(key.unwrap());
    }
    // That partition is asked for what comes after the key: here, its second page.
    let rest = (first + 1..8).flat_map(|partition| [format!("a{partition}"), format!("b{partition}")]);
    let wanted: Vec<_> = [format!("b{first}")].into_iter().chain(rest).map(|name| key(&name)).collect();
    assert_eq!(found, wanted);
}

#[tokio::test]
async fn a_partition_that_no_owner_can_list_is_named() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match &request.verb {
        Verb::Keys(keys) if keys.partition.0 == 5 => {
            Reply::Fail(Failure::PartitionUnreachable { partition: 5 })
        }
        Verb::Listing(asked) => {
            let mut page = listed(asked);
            if let Some(place) = page.keys.iter().position(|(partition, _)| partition.0 == 5) {
                // It is the third of its kind, and ends the page.
                page.keys.truncate(place);
                page.unlisted = vec![PartitionId(5)];
                page.next =
                    asked.partitions.iter().find(|partition| partition.0 > 5).map(|next| (*next, None));
            }
            Reply::Answer(Answer::Listed(page))
        }
        _ => two_pages(request),
    });
    let client = fixture.client().await;
    let (found, missing) = all_keys(&client).await;
    assert_eq!((found, missing), (14, vec![5]));
    let asked = fixture
        .heard()
        .iter()
        .filter(|(_, r)| matches!(&r.verb, Verb::Keys(k) if k.partition.0 == 5))
        .count();
    assert_eq!(asked, 3, "each owner once");
}

#[tokio::test]
async fn nodes_that_do_not_know_how_to_list_several_partitions_list_one_by_one() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match &request.verb {
        Verb::Listing(_) => Reply::Fail(Failure::Refused { reason: "it does not know the question".into() }),
        _ => two_pages(request),
    });
    assert_eq!(all_keys(&fixture.client().await).await, (16, Vec::new()));
}

/// How many keys there are, and which partitions cannot be listed.
async fn all_keys(client: &Client) -> (usize, Vec<u32>) {
    let mut stream = client.keys(&default_bucket(), &KeysOptions::default()).await.unwrap();
    let (mut found, mut missing) = (0, Vec::new());
    while let Some(key) = stream.next().await {
        match key {
            Ok(_) => found += 1,
            Err(partition) => missing.push(partition.partition.0),
        }
    }
    (found, missing)
}

#[tokio::test]
async fn a_quorum_lists_the_keys_that_any_one_owner_lacks() {
    let fixture = Fixture::of(3);
    let keys = ["a", "b", "c"].map(key);
    for node in 0..3 {
        let mut held = keys.to_vec();
        held.remove(node);
        fixture
            .script(node, move |_| Reply::Answer(Answer::Keys(KeysPage { keys: held.clone(), next: None })));
    }
    assert_eq!(
        fixture.client().await.keys_by_quorum(&default_bucket(), PartitionId(0), 2).await.unwrap(),
        keys
    );
}

/// A client that remembers for longer than a test runs who has failed.
async fn unforgiving(fixture: &Fixture) -> Client {
    let hour = Duration::from_hours(1);
    let settings = Settings { avoid_min: hour, avoid_max: hour, rounds_max: 1, ..hasty() };
    Client::connect_with(&fixture.addresses(), &fixture.client_credentials(), settings).await.unwrap()
}

#[tokio::test]
async fn owners_that_have_all_failed_another_request_are_still_asked_for_their_keys() {
    for trouble in [|_: &Request| Reply::Overloaded(1_000), |_: &Request| Reply::Hang] {
        let fixture = Fixture::of(3);
        fixture.script_all(trouble);
        let client = unforgiving(&fixture).await;
        get(&client, "cart").await.unwrap_err();
        fixture.script_all(two_pages);
        let page = client.keys_page(&default_bucket(), PartitionId(4), None, None).await.unwrap();
        assert_eq!(page.keys, [key("a4")]);
    }
}

#[tokio::test]
async fn owners_that_left_a_listing_unanswered_are_not_waited_for_again_for_each_partition() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Silence);
    let client = unforgiving(&fixture).await;
    let mut codes = Vec::new();
    for partition in (0..8).map(PartitionId) {
        let page =
            client.keys_page(&default_bucket(), partition, None, Some(Duration::from_millis(300))).await;
        codes.push(page.unwrap_err().code());
    }
    assert_ne!(codes[0], "partition-unreachable", "the first is asked for");
    assert_eq!(codes[7], "partition-unreachable", "{codes:?}");
    let is_last = |request: &Request| matches!(&request.verb, Verb::Keys(keys) if keys.partition.0 == 7);
    assert!(!fixture.heard().iter().any(|(_, request)| is_last(request)));
}
