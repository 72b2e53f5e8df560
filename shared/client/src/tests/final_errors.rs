//! Reads for which a node says that too many owners are down.

use super::*;

#[tokio::test]
async fn a_hopeless_read_is_not_retried_and_does_not_wait_for_dead_owners() {
    let fixture = Fixture::of(3);
    let alive = fixture.owners(&key("cart"))[0];
    fixture.script_all(|_| Reply::Silence);
    fixture.script(alive, |_| Reply::Final(quorum_not_met()));
    let day = Duration::from_hours(24);
    let settings = Settings { timeout: day, avoid_min: day, avoid_max: day, ..fast_failover() };
    let client =
        Client::connect_with(&fixture.addresses()[alive..=alive], &fixture.client_credentials(), settings)
            .await
            .unwrap();
    let read = tokio::time::timeout(Duration::from_secs(30), get(&client, "cart")).await;
    assert_eq!(read.expect("it ends before its timeout").unwrap_err().code(), "quorum-not-met");
    let attempts = get(&client, "cart").await.unwrap_err().into_attempts();
    assert_eq!(attempts.0.len(), 1, "{attempts}");
}

#[tokio::test]
async fn a_node_that_is_cut_off_does_not_fail_the_read() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(got(&["milk"])));
    fixture.script(fixture.owners(&key("cart"))[0], |_| Reply::Final(quorum_not_met()));
    get(&fixture.client().await, "cart").await.unwrap();
}
