//! Compares a cluster with its file.

use shared::level::Durability;
use shared::wire::cluster::Status;
use shared::wire::plan::Change;
use shared::wire::replication::PlanQuery;
use shared::wire::settings::{BucketConfig, ClusterConfig};

use super::bucket::{describe, is_implicit};
use super::file::ClusterFile;
use super::listeners;
use crate::prelude::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Create,
    Change,
    Remove,
    /// It is not in the file, and stays without --remove.
    Keep,
    /// Only the node's own configuration can change it.
    Install,
}

/// One line of the difference.
#[derive(Debug, Serialize)]
pub(in crate::command) struct Row {
    pub(super) action: Action,
    /// `cluster`, `node` or `bucket`.
    object: &'static str,
    name: Name,
    detail: String,
}

impl Item for Row {
    const KIND: &str = "difference";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(&row.name)),
        Column::new("OBJECT", |row| cell(row.object)),
        Column::new("ACTION", |row| {
            cell(variant_name(&row.action)).warning_if(!matches!(row.action, Action::Create | Action::Change))
        }),
        Column::new("DETAIL", |row| cell(&row.detail)),
    ];
}

impl std::fmt::Display for Row {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let colon = if self.detail.is_empty() { "" } else { ": " };
        write!(f, "{} {} {}{colon}{}", variant_name(&self.action), self.object, self.name, self.detail)
    }
}

/// A bucket to create or change.
pub(super) struct BucketChange {
    pub(super) before: Option<(BucketId, BucketConfig)>,
    pub(super) after: BucketConfig,
}

#[derive(Default)]
pub(super) struct Difference {
    pub(super) rows: Vec<Row>,
    pub(super) ring: PlanQuery,
    pub(super) buckets: Vec<BucketChange>,
    pub(super) deleted: Vec<BucketId>,
}

impl Difference {
    /// Everything in the file. The ring is left empty, because the bootstrap creates it.
    pub(super) fn of_new_cluster(file: &ClusterFile) -> Result<Self, Problem> {
        let mut new = Self::default();
        new.add(
            Action::Create,
            "cluster",
            &file.name,
            format!("{}, {} partitions (permanent)", file.quorum, file.partitions.count()),
        );
        for (name, node) in &file.nodes {
            new.add(
                Action::Create,
                "node",
                name,
                format!("{}, zone {}, weight {}", node.address, node.zone(), node.weight()),
            );
        }
        new.compare_buckets(file, &[], shared::key::VALUE_BYTES_MAX_DEFAULT as u64, false)?;
        Ok(new)
    }

    pub(super) async fn between(
        app: &mut App,
        file: &ClusterFile,
        members: &Members,
        removes: bool,
    ) -> Result<Self, Problem> {
        let (view, mut difference) = (&members.view, Self::default());
        if view.name != file.name {
            return Err(file.error(
                &["name"],
                format!("the profile's cluster is named {}; select another with --profile", view.name),
            ));
        }
        if file.contents.partitions.is_some_and(|partitions| partitions != view.partitions) {
            return Err(file.error(
                &["partitions"],
                format!("the cluster has {}, and that cannot change", view.partitions),
            ));
        }
        let settings = members.settings().await?;
        let (wanted, replicas) = (wanted_settings(file, &settings), (view.quorum.n(), file.quorum.n()));
        let shown = |n: u8, all: &ClusterConfig| {
            [
                n.to_string(),
                all.r.to_string(),
                all.w.to_string(),
                all.strict.to_string(),
                all.durability.to_string(),
            ]
        };
        let pairs = ["replicas", "r", "w", "strict", "durability"]
            .into_iter()
            .zip(shown(replicas.0, &settings).into_iter().zip(shown(replicas.1, &wanted)));
        difference.add_changes(Action::Change, "cluster", &file.name, pairs);
        difference.ring.replicas = Some(replicas.1).filter(|wanted| *wanted != replicas.0);
        difference.compare_members(file, members, removes);
        for (node, listeners) in listeners::of_members(members, app.timeout()).await {
            let Some(entry) = file.nodes.get(&node.name) else { continue };
            let Some(listeners) = listeners else {
                app.output.note(&format!(
                    "{} does not respond, so its address, ports and names were not compared",
                    node.name
                ));
                continue;
            };
            let address = if entry.address.parse() == Ok(node.address) {
                entry.address.clone()
            } else {
                listeners.address
            };
            let ports = ["http_port", "redis_port"]
                .into_iter()
                .zip(listeners.ports.into_iter().zip(file.ports(entry)));
            let ports =
                ports.filter_map(|(key, (own, wanted))| Some((key, (own.to_string(), wanted?.to_string()))));
            difference.add_changes(
                Action::Install,
                "node",
                &node.name,
                ports.chain([("address", (address, entry.address.clone()))]),
            );
            let missing: Vec<String> =
                file.gateway_names().into_iter().filter(|name| !listeners.names.contains(name)).collect();
            if !missing.is_empty() {
                difference.add(
                    Action::Install,
                    "node",
                    &node.name,
                    format!("its certificate lacks {}", missing.join(", ")),
                );
            }
        }
        difference.compare_buckets(
            file,
            &Vec::from_iter(members.buckets().await?),
            settings.value_bytes_max,
            removes,
        )?;
        Ok(difference)
    }

    fn compare_members(&mut self, file: &ClusterFile, members: &Members, removes: bool) {
        let staying = || members.members().filter(|member| member.status != Status::Leaving);
        for (name, entry) in &file.nodes {
            let (node, zone, weight) = (name.clone(), entry.zone(), entry.weight());
            let Some(member) = staying().find(|member| member.name == *name) else {
                self.add(
                    Action::Create,
                    "node",
                    name,
                    format!("{}, zone {zone}, weight {weight}", entry.address),
                );
                self.ring.changes.push(Change::Join { node, weight, zone: Some(zone) });
                continue;
            };
            let pairs = [
                ("zone", (member.zone.to_string(), zone.to_string())),
                ("weight", (member.weight.to_string(), weight.to_string())),
            ];
            self.add_changes(Action::Change, "node", name, pairs);
            if member.weight != weight {
                self.ring.changes.push(Change::Weight { node: node.clone(), weight });
            }
            if member.zone != zone {
                let is_new = members.with_lost().all(|other| other.zone != zone);
                self.ring.changes.push(Change::Zone { node, zone, is_new });
            }
        }
        for member in staying().filter(|member| !file.nodes.contains_key(&member.name)) {
            self.add_extra("node", &member.name, removes, "it hands over its data first");
            self.ring.changes.extend(removes.then(|| Change::Leave { node: member.name.clone() }));
        }
    }

    fn compare_buckets(
        &mut self,
        file: &ClusterFile,
        existing: &[(BucketId, BucketConfig)],
        value_bytes_max: u64,
        removes: bool,
    ) -> Result<(), Problem> {
        for (name, entry) in &file.buckets {
            let before = existing.iter().find(|(_, bucket)| bucket.name == *name);
            let current = before.map(|(_, bucket)| bucket);
            let after = entry
                .config(name, file.quorum.n(), current)
                .map_err(|(key, error)| file.error(&["bucket", name.as_str(), key], error))?;
            if current == Some(&after) {
                continue;
            }
            if after.value_bytes_max > Some(value_bytes_max) {
                let error = format!(
                    "exceeds the cluster's limit of {}; see `dynamo-ctl cluster set --value-max`",
                    format_bytes(value_bytes_max)
                );
                return Err(file.error(&["bucket", name.as_str(), "value_max"], error));
            }
            self.add(
                if before.is_some() { Action::Change } else { Action::Create },
                "bucket",
                name,
                describe(current, &after),
            );
            self.buckets.push(BucketChange { before: before.cloned(), after });
        }
        for (id, bucket) in existing
            .iter()
            .filter(|(_, bucket)| !file.buckets.contains_key(&bucket.name) && !is_implicit(&bucket.name))
        {
            self.add_extra("bucket", &bucket.name, removes, "all its keys are deleted for good");
            self.deleted.extend(removes.then_some(*id));
        }
        Ok(())
    }

    pub(super) fn has(&self, action: Action) -> bool {
        self.rows.iter().any(|row| row.action == action)
    }

    fn add(&mut self, action: Action, object: &'static str, name: &Name, detail: String) {
        self.rows.push(Row { action, object, name: name.clone(), detail });
    }

    /// Adds a row if any key's current and wanted values differ.
    fn add_changes<'a>(
        &mut self,
        action: Action,
        object: &'static str,
        name: &Name,
        pairs: impl IntoIterator<Item = (&'a str, (String, String))>,
    ) {
        let changed: Vec<String> = pairs
            .into_iter()
            .filter(|(_, (old, new))| old != new)
            .map(|(key, (old, new))| format!("{key} {old} -> {new}"))
            .collect();
        if !changed.is_empty() {
            self.add(action, object, name, changed.join(", "));
        }
    }

    fn add_extra(&mut self, object: &'static str, name: &Name, removes: bool, consequence: &str) {
        let (action, detail) = if removes {
            (Action::Remove, consequence)
        } else {
            (Action::Keep, "not in the file; --remove removes it")
        };
        self.add(action, object, name, detail.to_owned());
    }
}

/// The cluster's settings with those that the file describes.
pub(super) fn wanted_settings(file: &ClusterFile, current: &ClusterConfig) -> ClusterConfig {
    let mut wanted = current.clone();
    (wanted.r, wanted.w) = (file.quorum.r(), file.quorum.w());
    (wanted.strict, wanted.durability) =
        (file.strict.unwrap_or(false), file.durability.unwrap_or(Durability::Synced));
    wanted
}
