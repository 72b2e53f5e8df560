//! Overload handling.

use dynamo_types::error::BusyCause;

use super::*;

#[tokio::test]
async fn overload_is_waited_out_unless_the_client_tries_only_once() {
    let fixture = Fixture::of(3);
    let asked = Arc::new(AtomicU32::new(0));
    fixture.script_all(move |_| {
        if asked.fetch_add(1, Relaxed) < 15 { Reply::Overloaded(1) } else { Reply::Answer(written(1)) }
    });
    let once = Settings { rounds_max: 1, ..test_settings() };
    let once = Client::connect_with(&fixture.seed(), &fixture.client_credentials(), once).await.unwrap();
    let refused = put(&once, "cart").await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.outcome(), fixture.received().len()),
        ("busy", Outcome::Unchanged, 3)
    );
    put(&fixture.client().await, "cart")
        .await
        .expect("it goes round five times, where other failures get two");
}

#[tokio::test]
async fn overload_does_not_fail_over_to_suspected_owner() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script_all(|_| Reply::Answer(written(1)));
    fixture.script(owners[0], |_| Reply::Silence);
    // No probe is due while the test runs.
    let minute = Duration::from_mins(1);
    let settings = Settings { avoid_min: minute, avoid_max: minute, rounds_max: 1, ..fast_failover() };
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap();
    put(&client, "cart").await.unwrap();
    let before = fixture.received().len();
    owners[1..].iter().for_each(|&owner| fixture.script(owner, |_| Reply::Overloaded(1_000)));
    // By the second put, all three owners are deprioritised.
    for _ in 0..2 {
        assert_eq!(put(&client, "cart").await.unwrap_err().code(), "busy");
    }
    assert!(!nodes(&fixture.received()[before..]).contains(&owners[0]));
}

#[tokio::test]
async fn an_overload_has_its_cause() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Fail(Failure::busy("n1", BusyCause::Link)));
    let client = fixture.client().await;
    let error = put(&client, "cart").await.unwrap_err();
    assert_eq!(error.to_string(), "n1 is overloaded: its link to a replica is full");
    assert_eq!(error.failure(), Some(&Failure::busy("n1", BusyCause::Link)));
    assert!(fixture.received().iter().all(|(_, put)| !put.options.has_failed_over), "no node was silent");
}
