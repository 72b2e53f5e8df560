//! `inspect`: what each replica stores for a key, and which node wrote it.

mod entries;
mod replicas;

use std::collections::BTreeMap;

use dynamo_ops::trace::inspect;
use dynamo_types::wire::inspect::{Element, Inspection};

use self::entries::EntryRow;
use self::replicas::{ReplicaRow, StoredRecord};
use crate::args::data_args::{KeyLocation, Place};
use crate::data::read::not_found;
use crate::data::types::totals::warn;
use crate::output::fitted;
use crate::prelude::*;

/// Show what each replica stores for a key, and which node wrote it.
///
/// It works on any key, needs no quorum and repairs nothing. The first table has the key's owners, and any
/// other node that holds a hint or an old copy. A replica is `behind` if it differs from the merge of all.
///
/// The second table has every entry: a plain value, a member of a set, a field of a map, or a counter's total
/// for one start of one node. A counter is its plain value, if any, plus all totals. A `stale` entry was removed
/// or replaced on another replica. A `hidden` one has expired, or lost to a concurrent write of another type.
///
/// Exits 3 if a replica did not respond, and 4 if none has a record of the key.
#[derive(Debug, Args)]
pub(super) struct Inspect {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
}

#[derive(Debug, Serialize)]
struct Head {
    #[serde(flatten)]
    location: KeyLocation,
    merged: StoredRecord,
    replicas: Vec<ReplicaRow>,
    /// For a counter: each node's contribution, summed over its incarnations.
    totals: Vec<NodeTotal>,
}

#[derive(Debug, Serialize)]
struct NodeTotal {
    /// Null if the node that wrote these totals is no longer known.
    node: Option<String>,
    total: String,
    starts: usize,
}

impl Subcommand for Inspect {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Quorum, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl inspect -b shop cart:7",
        "dynamo-ctl inspect -b shop visits -o wide",
        "dynamo-ctl inspect -b shop cart:7 --jq '.replicas[] | select(.state != \"current\") | .node'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let bucket = &self.place.bucket;
        let key = self.place.key(&self.key)?;
        let client = app.client().await?;
        let inspection = inspect(&client, bucket, &key, Some(app.timeout())).await?;
        let map = client.map();
        let silent = inspection.replicas.iter().filter_map(|replica| {
            Some(format!("{}: {}", map.name_of(replica.node), replica.stored.as_ref().err()?))
        });
        let silent: Vec<String> = silent.collect();
        if silent.is_empty() && !replicas::has_record(&inspection.merged) {
            return Err(not_found(&key, bucket).into());
        }
        let title = format!("{bucket}/{}", preview(key.as_bytes(), 36));
        let totals =
            print(&mut app.output, &title, KeyLocation::of(&client, bucket, &key)?, &inspection, &map)?;
        warn(&mut app.output, bucket, &key, totals);
        if silent.is_empty() {
            return Ok(Exit::Ok);
        }
        let error = format!("{} did not respond", count(silent.len() as u64, "replica"));
        Err(Problem::new(Exit::Partly, "replicas-missing", error)
            .because(silent.join("; "))
            .with_hint("run `dynamo-ctl status` to see which nodes are down")
            .into())
    }
}

/// Returns the number of a counter's totals.
fn print(
    output: &mut Output,
    title: &str,
    location: KeyLocation,
    inspection: &Inspection,
    map: &ClusterMap,
) -> std::io::Result<usize> {
    let head = Head {
        merged: StoredRecord::new(&inspection.merged, map),
        replicas: inspection.replicas.iter().map(|replica| ReplicaRow::new(replica, map)).collect(),
        totals: totals(inspection, map),
        location,
    };
    let mut lines = vec![format!("{title}: {}", head.merged.holds), head.location.line()];
    lines.extend(head.merged.expiry());
    lines.push(String::new());
    lines.extend(replicas::table(&head.replicas));
    lines.push(String::new());
    let mut after = Vec::new();
    if head.totals.iter().any(|total| total.starts > 1) {
        let mut rows = vec![["NODE", "ADDED", "STARTS"].map(str::to_owned).to_vec()];
        for NodeTotal { node, total, starts } in &head.totals {
            rows.push(vec![or_unknown(node.as_ref()).text, total.clone(), starts.to_string()]);
        }
        after.push(String::new());
        after.extend(fitted(&rows));
    }
    let totals = head.totals.iter().map(|total| total.starts).sum();
    let document = Document { kind: "inspection", head, lines, items: EntryRow::all(inspection, map) };
    output.document_with_footer(&document, &after)?;
    Ok(totals)
}

fn totals(inspection: &Inspection, map: &ClusterMap) -> Vec<NodeTotal> {
    let mut nodes = BTreeMap::<Option<String>, (i128, usize)>::new();
    for entry in &inspection.merged.entries {
        if let Element::Total(total) = entry.element {
            let (sum, starts) =
                nodes.entry(crate::schema::clock::ClockEntryForm::of(&entry.dot, map).node).or_default();
            *sum = sum.saturating_add(total);
            *starts += 1;
        }
    }
    nodes
        .into_iter()
        .map(|(node, (sum, starts))| NodeTotal { node, total: sum.to_string(), starts })
        .collect()
}

#[cfg(test)]
mod tests {
    use dynamo_client::DataType;
    use dynamo_types::wire::client::ClockEntry;
    use dynamo_types::wire::inspect::{Contribution, Replica, Stored};
    use dynamo_types::wire::types::Collection;
    use dynamo_types::wire::update::Contents;

    use super::*;
    use crate::schema::sample;

    /// Builds a set from `(member, writing node)` pairs.
    fn set(members: &[(&'static str, u64)]) -> Stored {
        let mut stored = Stored::default();
        for &(member, node) in members {
            let dot =
                ClockEntry { actor: node, node: Some(NodeId(node)), counter: 1, wall_ms: sample::NOON_MS };
            stored.entries.push(Contribution::new(Element::Member(member.into()), dot));
        }
        let members = members.iter().map(|&(member, _)| member.into()).collect();
        stored.data_type = Some(DataType::Set);
        stored.contents = Contents::Collection(Collection::Set(members), None);
        stored
    }

    #[test]
    fn a_replica_that_is_behind_shows_what_it_lacks_and_what_was_removed() {
        let new = set(&[("bread", 2), ("milk", 1)]);
        let old = set(&[("eggs", 1), ("milk", 1)]);
        let replicas = vec![
            Replica::new(NodeId(1), true, false, Ok(old)),
            Replica::new(NodeId(2), true, true, Ok(new.clone())),
            Replica::new(NodeId(3), true, false, Err("timed out".to_owned())),
        ];
        let inspection = Inspection::new(replicas, new);
        let map = sample::map();
        let forms: Vec<_> =
            inspection.replicas.iter().map(|replica| ReplicaRow::new(replica, &map)).collect();
        assert_eq!(
            replicas::table(&forms)[1..],
            [
                "node-1   owner  behind       set, 2 members  0B    -",
                "node-2   owner  current      set, 2 members  0B    -",
                "node-3   owner  unreachable",
            ]
        );
        let text =
            |row: &EntryRow| row.cells(false).into_iter().map(|cell| cell.text).collect::<Vec<_>>().join(" ");
        assert_eq!(
            EntryRow::all(&inspection, &map).iter().map(text).collect::<Vec<_>>(),
            [
                "member bread node-2 2026-11-22T12:00:00Z node-2",
                "member eggs node-1 2026-11-22T12:00:00Z node-1, stale",
                "member milk node-1 2026-11-22T12:00:00Z node-1,node-2",
            ]
        );
    }
}
