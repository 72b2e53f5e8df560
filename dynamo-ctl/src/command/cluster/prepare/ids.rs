//! Chooses the id of each node. Only a name that is known to be new gets a new one.

use dynamo_types::shell::quoted;
use dynamo_types::wire::cluster::Status;

use super::bundle;
use super::running::Running;
use crate::authority::node_ids::{NodeIds, OTHERS_ARE_NEW};
use crate::cluster_file::ClusterFile;
use crate::prelude::*;
use crate::random::random;

/// The ids of the members and of the file's nodes, and the names among them that are new. A member's own id comes first, then the one
/// recorded in the CA's directory `dir`, and then the bundle's.
pub(super) fn choose(
    file: &ClusterFile,
    base: &Path,
    dir: &Path,
    running: &Running,
) -> Result<(NodeIds, Vec<Name>), Problem> {
    let recorded = NodeIds::read(dir)?;
    let is_gone = |node: &NodeView| matches!(node.status, Status::Left | Status::Lost | Status::Leaving);
    let is_usable = |id: &NodeId| !running.nodes.iter().any(|node| node.node == *id && is_gone(node));
    let members = running.nodes.iter().filter(|node| node.status != Status::Waiting && !is_gone(node));
    let mut chosen = NodeIds {
        ids: members.map(|member| (member.name.clone(), member.node)).collect(),
        is_complete: recorded.is_complete || running.is_confirmed,
    };
    let mut new = Vec::new();
    for name in file.nodes.keys() {
        let waiting = running.nodes.iter().find(|node| node.name == *name && node.status == Status::Waiting);
        let known = [
            chosen.ids.get(name).copied(),
            recorded.ids.get(name).copied(),
            bundle::read(base, name).and_then(|bundle| bundle::id_in(&bundle, name)),
            waiting.map(|node| node.node),
        ];
        let known = known.into_iter().flatten().find(is_usable);
        new.extend(known.is_none().then(|| name.clone()));
        chosen.ids.insert(name.clone(), known.unwrap_or(NodeId(u64::from_be_bytes(random()?))));
    }
    if chosen.is_complete || new.is_empty() { Ok((chosen, new)) } else { Err(unknown(file, dir, &new)) }
}

fn unknown(file: &ClusterFile, dir: &Path, names: &[Name]) -> Problem {
    let record = quoted(&NodeIds::path(dir).to_string_lossy());
    let fetch = names.iter().filter_map(|name| file.nodes.get(name)).map(|node| {
        format!(
            r#"  $ ssh root@{} cat /etc/dynamo/node.pem | dynamo-ctl cert inspect /dev/stdin --jq '.name + " " + .node' >> {record}"#,
            node.host()
        )
    });
    Problem::refused(format!("cannot tell the node id of {}; nothing was changed", listed(names)))
        .because(format!(
            "most members of cluster {} do not respond, and neither {record} nor a bundle has the id, without which a node cannot use its data",
            file.name
        ))
        .with_hint(format!(
            "record each id from the node's certificate, even if that has expired, and run this command again:\n{}\n  \
             if the nodes that remain were never installed, or their machines are lost, run `echo '{OTHERS_ARE_NEW}' >> {record}`",
            fetch.collect::<Vec<_>>().join("\n")
        ))
}

pub(super) fn listed(names: &[Name]) -> String {
    names.iter().map(Name::as_str).collect::<Vec<_>>().join(", ")
}
