//! Detects a cloned node at startup.
//!
//! A node may restart at a new address. A clone of its machine looks the same and would displace the running
//! original, so a node first probes the addresses at which the original would be.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::Endpoint;
use dynamo_types::id::NodeId;
use tokio::time::timeout;

use crate::peers::seeds::{identify, is_local};

/// The probe timeout. An abandoned address never responds.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The address at which another process of this node responds, if any.
pub(crate) async fn find_original(
    endpoint: &Endpoint,
    me: NodeId,
    recorded: Option<SocketAddr>,
    advertised: SocketAddr,
) -> Option<SocketAddr> {
    if let Some(recorded) = recorded
        && recorded != advertised
        && answers_at(endpoint, me, recorded).await
    {
        return Some(recorded);
    }
    // A clone's host name resolves to the original. Behind NAT the address is this node's, but no endpoint answers itself.
    (!is_local(advertised) && answers_at(endpoint, me, advertised).await).then_some(advertised)
}

async fn answers_at(endpoint: &Endpoint, me: NodeId, address: SocketAddr) -> bool {
    matches!(timeout(TIMEOUT, identify(endpoint, address)).await, Ok(Ok(node)) if node == me)
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::net::Ipv4Addr;

    use dynamo_transport::{Authority, Clock, Credentials, Settings, Subject, Window};
    use dynamo_types::id::ClusterId;

    use super::*;

    #[tokio::test]
    async fn an_unchanged_address_that_is_not_local_reveals_a_clone_but_not_nat() {
        let me = NodeId(1);
        let window = Window::days_from(Clock::system().now(), 1);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let issued =
            authority.issue(&Subject::Node { node: me, name: "a".parse().unwrap() }, window).unwrap();
        let credentials = Credentials::from_pem(
            authority.certificate_pem(),
            &issued.certificate_pem,
            &issued.key_pem,
            &Clock::system(),
        )
        .unwrap();
        let original = Endpoint::dialer(&credentials, Settings::default()).unwrap();
        let clone = Endpoint::dialer(&credentials, Settings::default()).unwrap();
        // Like an address behind NAT, this one leads here, but is never the source of a route.
        let address =
            SocketAddr::from((Ipv4Addr::new(127, 0, 0, 2).to_ipv6_mapped(), original.local_addr().port()));
        assert!(!is_local(address));

        // A busy machine may miss the probe's timeout.
        let is_found = async {
            while find_original(&clone, me, Some(address), address).await != Some(address) {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_mins(1), is_found).await.expect("the clone finds the original");
        assert_eq!(find_original(&original, me, Some(address), address).await, None);
    }
}
