//! Resolves the advertised host name, at startup and whenever it changes.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedSender;

use super::{StartError, blocking};
use crate::config::Advertise;
use crate::inbox::NodeEvent;
use crate::seeds::is_local;

const RESOLVE_INTERVAL: Duration = Duration::from_secs(1);
const FOLLOW_INTERVAL: Duration = Duration::from_secs(3);

/// The address to advertise. May block on DNS.
pub(crate) fn advertised(
    advertise: Option<&Advertise>,
    listen: SocketAddr,
) -> Result<SocketAddr, StartError> {
    let Some(name) = advertise else { return Ok(listen) };
    name.resolve(listen).map_err(|source| StartError::Advertise { name: name.clone(), source })
}

/// An orchestrator may publish a name only after its container has started.
pub(super) async fn await_advertised(
    advertise: Option<&Advertise>,
    listen: SocketAddr,
) -> Result<SocketAddr, StartError> {
    let mut logged = String::new();
    loop {
        let advertise = advertise.cloned();
        match blocking(move || advertised(advertise.as_ref(), listen)).await? {
            Ok(address) => return Ok(address),
            Err(error) if std::mem::replace(&mut logged, error.to_string()) != logged => {
                tracing::warn!("{error}; waiting for the name to resolve");
            }
            Err(_) => {}
        }
        tokio::time::sleep(RESOLVE_INTERVAL).await;
    }
}

/// Reports each new address of the name, until the runtime exits. A failed lookup changes nothing.
pub(super) async fn follow(
    name: Advertise,
    listen: SocketAddr,
    mut current: SocketAddr,
    events: UnboundedSender<NodeEvent>,
) {
    while !name.is_address() && !events.is_closed() {
        tokio::time::sleep(FOLLOW_INTERVAL).await;
        let lookup = name.clone();
        // A record that is changed ahead of a move must not take a working address away.
        if let Ok(Ok(found)) = blocking(move || lookup.resolve(listen)).await
            && found != current
            && (is_local(found) || !is_local(current))
        {
            tracing::info!(%name, old = %current, new = %found, "the advertised address has changed");
            current = found;
            _ = events.send(NodeEvent::Moved(found));
        }
    }
}
