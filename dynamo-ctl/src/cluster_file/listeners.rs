//! The addresses and names that a running node was configured with.

use dynamo_types::redis::DATABASES_SERVICE;
use dynamo_types::wire::node::ConfigurationReport;
use futures_util::future::join_all;

use crate::cluster::node_config::fetch;
use crate::prelude::*;

pub(crate) struct Listeners {
    /// The advertised host name or address, with its port.
    pub(crate) address: String,
    /// The HTTP and Redis ports; 0 if closed.
    pub(crate) ports: [u16; 2],
    /// The bucket of each Redis database; empty for the default buckets.
    pub(crate) databases: Vec<Name>,
    /// The host names and IP addresses in its certificate.
    pub(crate) names: Vec<String>,
}

/// Each member with its listeners, or `None` if it does not respond.
pub(crate) async fn of_members(members: &Members, timeout: Duration) -> Vec<(&NodeView, Option<Listeners>)> {
    let ask = async |node: &NodeView| {
        let report: ConfigurationReport = fetch(members, node, &Query::Configuration, timeout).await.ok()?;
        let value = |name: &str| {
            report
                .settings
                .iter()
                .find(|setting| setting.name == name)
                .map_or("", |setting| setting.value.as_str())
        };
        let port = |address: &str| address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
        let address = match value("advertise") {
            "" => node.address.to_string(),
            host if port(host).is_none() => format!("{host}:{}", node.address.port()),
            address => address.to_owned(),
        };
        Some(Listeners {
            address,
            databases: serde_json::from_str(value(DATABASES_SERVICE)).unwrap_or_default(),
            names: members.observer().certificate_names(node.address).await?,
            ports: ["gateway.http_listen", "gateway.redis_listen"].map(|name| port(value(name)).unwrap_or(0)),
        })
    };
    members.members().zip(join_all(members.members().map(ask)).await).collect()
}
