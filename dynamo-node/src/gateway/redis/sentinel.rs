//! The discovery commands of Redis Sentinel. Any node can serve any key, so there is no election: a ready node names itself.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use bytes::Bytes;

use super::codec::{Error, Outcome, Prefix, Reply, keyword};
use super::database::Database;
use crate::gateway::endpoints::{Endpoint, Endpoints};
use crate::lifecycle::Membership;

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

/// This node if it is ready, or else a ready peer. If there is none, a node that can serve anything is still the best.
async fn master(database: &Database) -> Result<Endpoint, Error> {
    let backend = &database.backend;
    backend.lifecycle().expect_sentinel_clients();
    // Client libraries move on to the next Sentinel after these errors.
    let own =
        Endpoints::own(&backend.server).ok_or_else(|| Prefix::Loading.error("this node is not a member"));
    if backend.lifecycle().membership() == Membership::Isolated {
        return if can_serve_alone(database)? {
            own
        } else {
            Err(Prefix::Loading.error("this node cannot reach any other member"))
        };
    }
    if own.as_ref().is_ok_and(|own| own.is_ready) {
        return own;
    }
    // Spreads the clients over the peers. Each keeps its answer, because redis-py closes its whole pool when that changes.
    let rank = |peer: &Endpoint| {
        BuildHasherDefault::<DefaultHasher>::new().hash_one((database.caller.from.ip(), peer.node))
    };
    let peers = backend.endpoints.peers(&backend.server).await;
    peers.into_iter().filter(|peer| peer.is_ready).max_by_key(rank).map_or(own, Ok)
}

/// Whether the caller may use a database that reads or writes with one replica.
fn can_serve_alone(database: &Database) -> Result<bool, Error> {
    let state = &database.backend.metadata()?.state;
    let names: Vec<_> = (0..).map_while(|number| database.other(number)).map(|other| other.name).collect();
    Ok(state.buckets.iter().any(|(&id, bucket)| {
        let needed = bucket.r.unwrap_or(state.quorum.r()).min(bucket.w.unwrap_or(state.quorum.w()));
        needed == 1
            && !state.is_linearizable(id)
            && names.contains(&bucket.name)
            && database.caller.can_access(state, &bucket.name)
    }))
}

async fn describe_master(database: &Database, cluster: &str) -> Outcome {
    let others = database.backend.metadata()?.state.members.len().saturating_sub(1).to_string();
    let more =
        [("role-reported", "master"), ("num-slaves", "0"), ("num-other-sentinels", &others), ("quorum", "1")];
    Ok(describe(cluster, &master(database).await?, "master", &more))
}

fn describe(name: &str, endpoint: &Endpoint, flags: &str, more: &[(&'static str, &str)]) -> Reply {
    let (port, id) = (endpoint.port.to_string(), endpoint.node.to_string());
    let fields = [("name", name), ("ip", &endpoint.host), ("port", &port), ("runid", &id), ("flags", flags)];
    Reply::Map(
        fields
            .iter()
            .chain(more)
            .map(|&(key, value)| (Bytes::from(key), Reply::Bulk(value.to_owned().into())))
            .collect(),
    )
}
