//! `cluster export`: prints the file of a running cluster.

use std::collections::BTreeMap;

use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::cluster::Status;

use crate::authority::parse_san;
use crate::cluster_file::bucket::{BucketEntry, is_implicit};
use crate::cluster_file::listeners::{self, Listeners};
use crate::cluster_file::{Contents, Gateway, NodeEntry, certificate_name};
use crate::prelude::*;

/// Print the cluster file of a running cluster.
///
/// `apply` finds no differences in it. The gateway's `names` are those that the nodes' certificates share. If a node does not
/// respond, its ports are left out, and the exit status is 3.
#[derive(Debug, Args)]
pub(crate) struct ClusterExport {}

#[derive(Serialize)]
struct Exported {
    /// The file, in TOML.
    text: String,
}

impl Subcommand for ClusterExport {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &["dynamo-ctl cluster export > cluster.toml"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.check_may_monitor()?;
        let members = Members::find(app).await?;
        let mut found = listeners::of_members(&members, app.timeout()).await;
        found.retain(|(node, _)| node.status != Status::Leaving);
        let ports: Vec<Option<[u16; 2]>> =
            found.iter().map(|(_, listeners)| listeners.as_ref().map(|listeners| listeners.ports)).collect();
        let common =
            ports.first().copied().flatten().filter(|first| ports.iter().all(|ports| *ports == Some(*first)));
        let mut names = shared_names(found.iter().filter_map(|(_, listeners)| listeners.as_ref()));
        let mut lists = found.iter().filter_map(|(_, listeners)| Some(&listeners.as_ref()?.databases));
        let databases =
            lists.next().filter(|first| !first.is_empty() && lists.all(|list| list == *first)).cloned();
        let mut nodes = BTreeMap::new();
        for (node, listeners) in found {
            if listeners.is_none() {
                app.output.note(&format!("{} does not respond, so its ports are left out", node.name));
            }
            let [http_port, redis_port] = match &listeners {
                Some(own) if common.is_none() => own.ports.map(Some),
                _ => [None; 2],
            };
            let address = listeners.map_or_else(|| node.address.to_string(), |listeners| listeners.address);
            let weight = Some(node.weight).filter(|weight| *weight != 1);
            nodes.insert(
                node.name.clone(),
                NodeEntry { address, zone: Some(node.zone.clone()), weight, http_port, redis_port },
            );
        }
        // A node's certificate gets its own host without being listed.
        names.retain(|name| !nodes.values().all(|node| certificate_name(node.host()).as_ref() == Some(name)));
        let [http_port, redis_port] = common.map_or([None; 2], |ports| ports.map(Some));
        let settings = members.settings().await?;
        let buckets = members.buckets().await?;
        let exists = |name: &Name| is_implicit(name) || buckets.values().any(|bucket| bucket.name == *name);
        let databases = databases.filter(|list| list.iter().all(exists));
        let replicas = members.view.quorum.n();
        let majority = Quorum::majority(replicas).ok().map(Quorum::r);
        let buckets = buckets.values().map(|bucket| (bucket.name.clone(), BucketEntry::of(bucket)));
        let local_quorums = settings.local_quorums == Some(true);
        let contents = Contents {
            name: members.view.name.clone(),
            partitions: Some(members.view.partitions),
            replicas: (!local_quorums).then_some(replicas),
            replicas_per_zone: local_quorums.then_some(replicas),
            r: Some(settings.r).filter(|r| Some(*r) != majority),
            w: Some(settings.w).filter(|w| Some(*w) != majority),
            strict: settings.strict.then_some(true),
            durability: Some(settings.durability).filter(|durability| *durability != Durability::Synced),
            gateway: Some(Gateway { http_port, redis_port, databases, names })
                .filter(|gateway| *gateway != Gateway::default()),
            nodes,
            buckets: buckets
                .filter(|(name, entry)| !is_implicit(name) || *entry != BucketEntry::default())
                .collect(),
        };
        let text = toml::to_string(&contents).map_err(std::io::Error::other)?;
        if matches!(app.output.format(), crate::output::Format::Table | crate::output::Format::Wide) {
            app.output.bytes(text.as_bytes())?;
        } else {
            app.output.summary("cluster-file", Exported { text }, Vec::new(), contents.name.as_str())?;
        }
        Ok(if ports.contains(&None) { Exit::Partly } else { Exit::Ok })
    }
}

/// The names that are in every certificate, and valid in a cluster file.
fn shared_names<'a>(mut nodes: impl Iterator<Item = &'a Listeners>) -> Vec<String> {
    let mut names = nodes.next().map_or_default(|first| first.names.clone());
    names.retain(|name| parse_san(name).is_ok());
    for node in nodes {
        names.retain(|name| node.names.contains(name));
    }
    names
}
