//! Chooses the gateway ports to try, and confirms their failures.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_ops::findings::Observed;
use dynamo_ops::findings::checkup::{GatewayProbe, ProbeStep};
use dynamo_types::wire::node::{ConfigurationReport, NodeReport};
use dynamo_types::wire::observed::clients::{Port, PortStats};
use futures_util::future::join_all;

use super::probe::{Target, probe};
use super::tls::{Expected, Trust};
use crate::cluster::survey::{STATUS_TIMEOUT, Survey};
use crate::prelude::*;

/// All that a firewall costs if it drops this host's packets to every node.
const FIRST_CONNECT_TIMEOUT: Duration = Duration::from_millis(600);

pub(super) async fn probe_all(
    app: &App,
    members: &Members,
    survey: &Survey,
    configurations: &BTreeMap<NodeId, ConfigurationReport>,
) -> Vec<GatewayProbe> {
    let trust = Trust::new(app.profile().ok().map(|(_, profile)| profile.ca.clone()));
    let within = app.global.timeout.unwrap_or(STATUS_TIMEOUT);
    let try_port = async |port| {
        let targets: Vec<_> = survey
            .responding()
            .filter(|(_, report)| should_serve(report, port))
            .filter_map(|(node, report)| {
                Some((node, report, target(node, report, configurations.get(&node.node)?, port)?))
            })
            .collect();
        let first =
            join_all(targets.iter().map(|(.., target)| probe(target, &trust, FIRST_CONNECT_TIMEOUT, within)))
                .await;
        let is_closed =
            first.iter().all(|result| matches!(result, Err((ProbeStep::Name | ProbeStep::Connection, _))));
        let confirmed = targets.iter().zip(first).map(async |((node, before, target), mut result)| {
            if !is_closed
                && result.as_ref().is_err_and(|(step, _)| !matches!(step, ProbeStep::Certificate(_)))
            {
                result = probe(target, &trust, within, within).await;
                // The node may have begun to stop since the survey.
                let now: NodeReport = members.observer().fetch(node.address, &Query::Status).await.ok()?;
                if now.drain.is_some() || now.whoami.boot != before.whoami.boot {
                    return None;
                }
            }
            Some(GatewayProbe { node: node.node, port, address: target.address(), failure: result.err() })
        });
        join_all(confirmed).await
    };
    join_all([Port::Http, Port::Redis].map(try_port)).await.into_iter().flatten().flatten().collect()
}

/// An optional port that the node could not bind belongs to another program. At a full one, a probe would count as a
/// refused client, or evict one. Both have their own findings.
fn should_serve(report: &Observed, port: Port) -> bool {
    let has_room = |stats: &PortStats| stats.port == port && stats.max.is_none_or(|max| stats.open < max);
    report.drain.is_none() && report.clients.iter().flat_map(|clients| &clients.ports).any(has_room)
}

fn target(
    node: &NodeView,
    report: &NodeReport,
    configuration: &ConfigurationReport,
    port: Port,
) -> Option<Target> {
    let value = |name: &str| {
        configuration
            .settings
            .iter()
            .find(|setting| setting.name == name)
            .map_or("", |setting| setting.value.as_str())
    };
    let listen: SocketAddr = value(&format!("gateway.{}_listen", port.as_str())).parse().ok()?;
    (listen.port() != 0).then(|| Target {
        port,
        host: host(listen, node.address, value("advertise")),
        number: listen.port(),
        is_private: listen.ip().is_loopback() && !node.address.ip().is_loopback(),
        expected: Expected {
            node: value("gateway.cert").is_empty().then_some((report.whoami.cluster, node.node)),
            is_verified: value("gateway.plain_text") != "true",
        },
    })
}

/// The host that the node announces to Sentinel clients.
fn host(listen: SocketAddr, member: SocketAddr, advertise: &str) -> String {
    if !listen.ip().is_unspecified() && listen.ip() != member.ip() {
        return listen.ip().to_string();
    }
    let name = advertise.split(':').next().filter(|name| !name.is_empty() && !name.starts_with('['));
    name.map_or_else(|| member.ip().to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_port_is_tried_at_the_advertised_host() {
        for (listen, member, advertise, expected) in [
            ("0.0.0.0:1", "192.0.2.1:2", "", "192.0.2.1"),
            ("0.0.0.0:1", "192.0.2.1:2", "a.example:2", "a.example"),
            ("[::]:1", "[2001:db8::1]:2", "[2001:db8::1]:2", "2001:db8::1"),
            ("198.51.100.1:1", "192.0.2.1:2", "a.example", "198.51.100.1"),
        ] {
            assert_eq!(host(listen.parse().unwrap(), member.parse().unwrap(), advertise), expected);
        }
    }
}
