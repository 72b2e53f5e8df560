//! A node's memory settings.

use crate::fixture::Fixture;

#[tokio::test]
async fn a_node_gets_no_huge_pages_whatever_its_system_prefers() {
    let fixture = Fixture::new();
    let process = fixture.spawn(1);
    fixture.observer(1).await.whoami().await;
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.0.id())).unwrap();
    let is_enabled = status.lines().find_map(|line| line.strip_prefix("THP_enabled:"));
    assert_eq!(is_enabled.map(str::trim), Some("0"), "{status}");
}
