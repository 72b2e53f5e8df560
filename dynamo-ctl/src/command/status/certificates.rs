//! Certificates that end soon: the one that is shown to the cluster, and those that its members show.

use dynamo_client::Observer;
use dynamo_transport::Clock;
use shared::wire::Plane;
use shared::wire::cluster::NodeView;
use shared::wire::look::Liveness;
use tokio::task::JoinSet;

use crate::app::App;
use crate::command::cert::expiry::{of_authority, warning};

/// What is to be said of them, each in one line. All members are asked at the same time; those that are down show nothing, and
/// are not dialled for that.
pub(super) async fn ending(app: &App, observer: &Observer, nodes: &[NodeView]) -> Vec<String> {
    let clock = Clock::system();
    let own = app.profile().ok().and_then(|(_, profile)| profile.credentials(Plane::Look).ok());
    let own = own.map(|own| own.identity().not_after);
    let mut asked = JoinSet::new();
    for node in nodes.iter().filter(|node| node.liveness != Some(Liveness::Down)) {
        let (observer, whose, address) = (observer.clone(), format!("{}'s", node.name), node.address);
        asked.spawn(async move { (whose, observer.certificate_until(address).await) });
    }
    let mut shown = asked.join_all().await;
    shown.sort_unstable();
    let shown = shown.into_iter().filter_map(|(whose, until)| Some((whose, until?)));
    let all = own.map(|until| ("your".to_owned(), until)).into_iter().chain(shown);
    let authority = app.profile().ok().and_then(|(_, profile)| of_authority(&profile.ca, &clock));
    all.filter_map(|(whose, until)| warning(&whose, until, &clock)).chain(authority).collect()
}
