//! Clocks that are wrong, as `doctor` tells them.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::Observer;
use dynamo_client::findings::{Thresholds, clocks};
use shared::wire::cluster::NodeView;
use shared::wire::telemetry::{Resolution, Since, Start};

use crate::units::now_ms;

/// What is to be said of them, each in one line. `asked` are the addresses of these nodes, and how long each may take.
pub(super) async fn wrong(
    observer: &Observer,
    nodes: &[NodeView],
    asked: &[(SocketAddr, Duration)],
) -> Vec<String> {
    let newest = Since { resolution: Resolution::Second, start: Start::Newest(1) };
    let told = observer.memory_of_each(asked, newest).await;
    let ahead = nodes.iter().zip(told).filter_map(|(node, told)| {
        Some((node.name.clone(), clocks::ahead_ms(told.ok()?.last()?, now_ms())?))
    });
    let wrong = clocks::wrong(&ahead.collect::<Vec<_>>(), Thresholds::default().clock_difference_ms);
    wrong
        .iter()
        .map(|clock| format!("{}; `dynamo-ctl doctor --only clock` tells more", clock.what()))
        .collect()
}
