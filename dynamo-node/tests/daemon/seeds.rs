//! Discovery through seeds, by new nodes and by members whose peers have all moved.

use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;

use crate::fixture::Fixture;

fn seeds(nodes: &[(&Fixture, u8)]) -> String {
    let addresses: Vec<_> = nodes.iter().map(|(fixture, n)| format!("\"{}\"", fixture.address(*n))).collect();
    format!("seeds = [{}]\n", addresses.join(", "))
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_node_connects_to_seeds_when_they_start() {
    let fixture = Fixture::new();
    // The list includes the node itself, as when all nodes share one.
    fixture.configure(2, &seeds(&[(&fixture, 1), (&fixture, 2), (&fixture, 3)]));
    let _two = fixture.spawn(2);
    fixture.await_log(2, &["seed unreachable", &fixture.address(1).to_string()]).await;

    let one = fixture.start_single_node().await;
    fixture.await_log(2, &["peer connected", &NodeId(1).to_string()]).await;
    let _three = fixture.start(3).await;
    fixture.await_log(2, &["peer connected", &NodeId(3).to_string()]).await;

    // The node reconnects to a restarted seed.
    drop(one);
    fixture.await_log(2, &["peer connection lost", &NodeId(1).to_string()]).await;
    let _one = fixture.start(1).await;
    fixture.await_log_times(2, &["peer connected", &NodeId(1).to_string()], 2).await;
    assert!(!fixture.log(2).contains("peer disconnected"), "it has dialled itself:\n{}", fixture.log(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_seed_is_logged_once() {
    let fixture = Fixture::new();
    let elsewhere = Fixture::new();
    let _theirs = elsewhere.start_single_node().await;
    fixture.configure(2, &seeds(&[(&elsewhere, 1)]));
    let _two = fixture.spawn(2);
    let observer = elsewhere.observer(1).await;
    observer.await_status("it was dialled often", |status| status.counters.refused_connections >= 4).await;
    let message: Vec<String> =
        fixture.log(2).lines().filter(|line| line.contains("seed")).map(str::to_owned).collect();
    assert_eq!(message.len(), 1, "{message:#?}");
    assert!(message[0].contains("cannot use seed") && message[0].contains("CA"), "{message:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn member_finds_moved_peers_through_a_seed() {
    let fixture = Fixture::new();
    let one = fixture.start(1).await;
    let two = fixture.start(2).await;
    fixture.bootstrap(&[1, 2], Quorum::new(2, 1, 1).unwrap()).await.unwrap();
    one.stop().await.unwrap();
    two.stop().await.unwrap();

    fixture.configure(2, &format!("listen = \"{}\"\n", fixture.address(3)));
    let _two = fixture.start(2).await;
    fixture.configure(1, &seeds(&[(&fixture, 3)]));
    fixture.await_free_port(1).await;
    let _one = fixture.spawn(1);
    fixture.await_log(1, &["discovered a node at a seed", &NodeId(2).to_string()]).await;
    fixture.await_log(1, &["peer connected peer=node-2"]).await;
}
