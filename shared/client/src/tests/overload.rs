//! Nodes that say that they are overloaded.

use super::*;

#[tokio::test]
async fn overload_is_waited_out_unless_the_client_tries_only_once() {
    let fixture = Fixture::of(3);
    let asked = Arc::new(AtomicU32::new(0));
    fixture.script_all(move |_| {
        if asked.fetch_add(1, Relaxed) < 15 { Reply::Overloaded } else { Reply::Answer(written(1)) }
    });
    let once = Settings { rounds_max: 1, ..brisk() };
    let once = Client::connect_with(&fixture.addresses(), &fixture.client_credentials(), once).await.unwrap();
    let refused = put(&once, "cart").await.unwrap_err();
    assert_eq!((refused.code(), refused.outcome(), fixture.heard().len()), ("busy", Outcome::Unchanged, 3));
    put(&fixture.client().await, "cart")
        .await
        .expect("it goes round five times, where other failures get two");
}

#[tokio::test]
async fn a_refused_put_goes_round_and_does_not_wait_for_an_owner_that_is_away() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script_all(|_| Reply::Answer(written(1)));
    fixture.script(owners[0], |_| Reply::Silence);
    // No probe is due while the test runs.
    let minute = Duration::from_mins(1);
    let settings = Settings { avoid_min: minute, avoid_max: minute, ..hasty() };
    let client =
        Client::connect_with(&fixture.addresses(), &fixture.client_credentials(), settings).await.unwrap();
    put(&client, "cart").await.unwrap();
    let before = fixture.heard().len();
    for &owner in &owners[1..] {
        let mut replies = [Reply::Overloaded].into_iter();
        fixture.script(owner, move |_| replies.next().unwrap_or_else(|| Reply::Answer(written(1))));
    }
    put(&client, "cart").await.unwrap();
    assert!(!nodes(&fixture.heard()[before..]).contains(&owners[0]));
}
