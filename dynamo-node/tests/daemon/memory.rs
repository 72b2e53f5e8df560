//! A node's memory settings.

use crate::fixture::Fixture;

#[tokio::test]
async fn node_disables_transparent_huge_pages() {
    let fixture = Fixture::new();
    let process = fixture.spawn(1);
    fixture.observer(1).await.whoami().await;
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.0.id())).unwrap();
    let is_enabled = status.lines().find_map(|line| line.strip_prefix("THP_enabled:"));
    assert_eq!(is_enabled.map(str::trim), Some("0"), "{status}");
}
