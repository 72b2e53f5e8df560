//! The discovery commands of Redis Sentinel. Any node can serve any key, so there is no election: a ready node names itself.

use bytes::Bytes;

use super::codec::{Error, Outcome, Prefix, Reply, keyword};
use super::database::Database;
use super::decoder::Request;
use super::failover::best_node;
use crate::gateway::endpoints::Endpoint;
use crate::observe::lifecycle::site_members;

pub(super) async fn sentinel(database: &Database, args: &[Bytes]) -> Outcome {
    let backend = &database.backend;
    let cluster = backend.metadata()?.state.name.to_string();
    let (subcommand, rest) = args.split_first().ok_or_else(Error::syntax)?;
    let subcommand = keyword(subcommand);
    match (subcommand.as_str(), rest) {
        ("MASTERS", []) => Ok(Reply::Array(vec![describe_master(database, &cluster).await?])),
        ("GET-MASTER-ADDR-BY-NAME", [name]) if *name != cluster => Ok(Reply::NullArray),
        ("MASTER" | "SENTINELS" | "REPLICAS" | "SLAVES", [name]) if *name != cluster => {
            Err(Error::new(format_args!("No such master with that name; use the cluster's name, {cluster}")))
        }
        ("GET-MASTER-ADDR-BY-NAME", [_]) => {
            let Endpoint { host, port, .. } = master(database).await?;
            Ok(Reply::Array(vec![Reply::Bulk(host.into()), Reply::Bulk(port.to_string().into())]))
        }
        ("MASTER", [_]) => describe_master(database, &cluster).await,
        // Clients replace their own list with this one, so a node that is down is not left out or flagged.
        ("SENTINELS", [_]) => {
            let peers = backend.endpoints.peers(&backend.server).await;
            Ok(Reply::Array(
                peers.iter().map(|peer| describe(&peer.node.to_string(), peer, "sentinel", &[])).collect(),
            ))
        }
        ("REPLICAS" | "SLAVES", [_]) => Ok(Reply::Array(Vec::new())),
        _ => Err(Error::unsupported(format_args!(
            "SENTINEL {subcommand} is not supported with these arguments; nodes answer only the discovery commands, and need no failover"
        ))),
    }
}

async fn master(database: &Database) -> Result<Endpoint, Error> {
    let none = || Prefix::Loading.error("this node cannot serve, and knows no node that can; ask another");
    best_node(database).await.ok_or_else(none)
}

/// Rewords the refusal of a subscription to Sentinel's events, and keeps it out of the application's errors.
/// It stays a refusal, because that makes Jedis poll.
pub(super) fn excuse_subscription(request: &mut Request) {
    let Err(error) = &mut request.command else { return };
    if matches!(keyword(&request.name).as_str(), "SUBSCRIBE" | "PSUBSCRIBE")
        && request.arguments.iter().any(|channel| channel.ends_with(b"switch-master"))
    {
        let message = "there is no pub/sub, and so no Sentinel events; ask for the master again when a connection closes";
        *error = Error { code: None, ..Error::new(message) };
    }
}

async fn describe_master(database: &Database, cluster: &str) -> Outcome {
    let backend = &database.backend;
    let others =
        site_members(&backend.metadata()?.state, backend.server.node).count().saturating_sub(1).to_string();
    let more =
        [("role-reported", "master"), ("num-slaves", "0"), ("num-other-sentinels", &others), ("quorum", "1")];
    Ok(describe(cluster, &master(database).await?, "master", &more))
}

fn describe(name: &str, endpoint: &Endpoint, flags: &str, more: &[(&'static str, &str)]) -> Reply {
    let port = endpoint.port.to_string();
    let id = endpoint.node.to_string();
    let fields = [("name", name), ("ip", &endpoint.host), ("port", &port), ("runid", &id), ("flags", flags)];
    Reply::Map(
        fields
            .iter()
            .chain(more)
            .map(|&(key, value)| (Bytes::from(key), Reply::Bulk(value.to_owned().into())))
            .collect(),
    )
}
