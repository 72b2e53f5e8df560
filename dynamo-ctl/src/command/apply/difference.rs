//! Compares a cluster with its file.

use std::collections::BTreeSet;

use dynamo_types::quorum::Quorum;
use dynamo_types::redis::describe_databases;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::status::Liveness;

use crate::cluster_file::bucket::{describe, is_implicit};
use crate::cluster_file::listeners;
use crate::cluster_file::{ClusterFile, NodeEntry};
use crate::command::apply::declared::{self, SETTINGS, Wanted, values};
use crate::prelude::*;
use crate::schema::replication::per_zone;
use crate::settings::bucket;
use crate::settings::defaults;
use crate::settings::effects::{self, Settings};
use crate::settings::key_count::check_empty;

const NOT_IN_FILE: &str = "not in the file; --remove removes it";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Create,
    Change,
    Remove,
    /// It is not in the file, and stays.
    Keep,
    /// Only the node's own configuration can change it.
    Install,
    /// It could not be compared.
    Unknown,
}

/// One line of the difference.
#[derive(Debug, Serialize)]
pub(crate) struct Row {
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
    pub(super) settings: Wanted,
    pub(super) ring: PlanQuery,
    pub(super) buckets: Vec<BucketChange>,
    pub(super) deleted: Vec<(BucketId, Name)>,
    pub(super) warnings: Vec<String>,
}

impl Difference {
    /// Everything in the file. The ring is left empty, because the bootstrap creates it.
    pub(super) fn of_new_cluster(file: &ClusterFile) -> Result<Self, Problem> {
        let mut new = Self::default();
        new.add(
            Action::Create,
            "cluster",
            &file.name,
            format!(
                "{}{}, {} partitions (permanent)",
                file.quorum,
                per_zone(file.replicas_per_zone.is_some()),
                file.partitions.count()
            ),
        );
        for (name, node) in &file.nodes {
            new.add(
                Action::Create,
                "node",
                name,
                format!("{}, zone {}, weight {}", node.address, node.zone(), node.weight()),
            );
        }
        new.compare_buckets(file, file.quorum, &[], dynamo_types::key::VALUE_BYTES_MAX_DEFAULT as u64)?;
        Ok(new)
    }

    pub(super) async fn between(
        app: &mut App,
        file: &ClusterFile,
        members: &Members,
        removes: bool,
    ) -> Result<Self, Problem> {
        let view = &members.view;
        let mut difference = Self::default();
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
        let declared = declared::fetch(members).await?;
        difference.settings = Wanted::of(file, &declared, view.quorum.n());
        let quorum = difference.compare_settings(&app.output, file, view.quorum, &settings)?;
        difference.compare_members(file, members, removes);
        difference.compare_local_quorums(file, members, &settings, removes)?;
        difference.compare_listeners(file, members, app.timeout()).await;
        let buckets = Vec::from_iter(members.buckets().await?);
        difference.compare_buckets(file, quorum, &buckets, settings.value_bytes_max)?;
        difference.add_effects(members, &settings, &buckets).await;
        for (id, BucketConfig { name, .. }) in buckets {
            if !file.buckets.contains_key(&name) && !is_implicit(&name) {
                difference.add_extra_bucket(app, members, (id, name), removes).await;
            }
        }
        Ok(difference)
    }

    async fn add_effects(
        &mut self,
        members: &Members,
        before: &ClusterConfig,
        buckets: &[(BucketId, BucketConfig)],
    ) {
        let after = self.settings.applied_to(before.clone());
        let created = self.buckets.iter().filter(|change| change.before.is_none());
        let blank: Vec<_> = created.map(|change| BucketConfig::new(change.after.name.clone())).collect();
        let changes = buckets.iter().map(|(_, bucket)| bucket).chain(&blank).map(|old| {
            let new = self.buckets.iter().map(|change| &change.after).find(|new| new.name == old.name);
            [Settings(before, old), Settings(&after, new.unwrap_or(old))]
        });
        let effects = effects::of(members, &changes.collect::<Vec<_>>()).await;
        let basis =
            if self.ring == PlanQuery::default() { "" } else { " (judged by the ring before this change)" };
        self.warnings.extend(effects.into_iter().map(|effect| effect + basis));
    }

    /// Returns N, R and W afterwards.
    fn compare_settings(
        &mut self,
        output: &Output,
        file: &ClusterFile,
        current: Quorum,
        before: &ClusterConfig,
    ) -> Result<Quorum, Problem> {
        let quorum = self.settings.quorum(file, current)?;
        let mut after = self.settings.applied_to(before.clone());
        after.r = quorum.r();
        after.w = quorum.w();
        let pairs = values(current.n(), before).into_iter().zip(values(quorum.n(), &after));
        self.add_changes(Action::Change, "cluster", &file.name, SETTINGS.into_iter().zip(pairs));
        for kept in self.settings.kept(quorum.n(), &after) {
            self.add(Action::Keep, "cluster", &file.name, output.aimed(&kept));
        }
        if after != *before {
            self.warnings.extend(defaults::cluster_warnings(quorum.n(), before, &after));
        }
        self.ring.replicas = Some(quorum.n()).filter(|wanted| *wanted != current.n());
        Ok(quorum)
    }

    /// The setting can change only while there is one zone: before sites are added, or else after the ring change.
    fn compare_local_quorums(
        &mut self,
        file: &ClusterFile,
        members: &Members,
        before: &ClusterConfig,
        removes: bool,
    ) -> Result<(), Problem> {
        let wanted = self.settings.applied_to(before.clone()).local_quorums;
        if wanted == before.local_quorums {
            return Ok(());
        }
        let Some(is_on) = wanted else { return Ok(()) };
        let kept = members.members().filter(|member| !removes && !file.nodes.contains_key(&member.name));
        let zones_after: BTreeSet<Name> =
            file.nodes.values().map(NodeEntry::zone).chain(kept.map(|member| member.zone.clone())).collect();
        if zones_after.len() > 1 {
            if !is_on || !members.with_lost().is_sorted_by(|one, other| one.zone == other.zone) {
                let remedy = if is_on {
                    "first apply the file with the current members in one zone"
                } else {
                    "keep replicas_per_zone, or list one site and use --remove"
                };
                let error = format!("replicas per zone can be turned on or off only with one zone; {remedy}");
                return Err(file.error(&[file.replicas_key()], error));
            }
            self.ring.assumes_local_quorums = true;
        }
        let change = if is_on { "off -> on" } else { "on -> off" };
        self.add(Action::Change, "cluster", &file.name, format!("replicas_per_zone {change}"));
        Ok(())
    }

    async fn compare_listeners(&mut self, file: &ClusterFile, members: &Members, timeout: Duration) {
        for (node, listeners) in listeners::of_members(members, timeout).await {
            let Some(entry) = file.nodes.get(&node.name) else { continue };
            let Some(listeners) = listeners else {
                let detail = "it does not respond, so its address, ports and names were not compared";
                self.add(Action::Unknown, "node", &node.name, detail.to_owned());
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
            let databases = file.databases().map(|wanted| {
                ("databases", (describe_databases(&listeners.databases), describe_databases(wanted)))
            });
            self.add_changes(
                Action::Install,
                "node",
                &node.name,
                ports.chain([("address", (address, entry.address.clone()))]).chain(databases),
            );
            let missing: Vec<String> =
                file.gateway_names().into_iter().filter(|name| !listeners.names.contains(name)).collect();
            if !missing.is_empty() {
                self.add(
                    Action::Install,
                    "node",
                    &node.name,
                    format!("its certificate lacks {}", missing.join(", ")),
                );
            }
        }
    }

    fn compare_members(&mut self, file: &ClusterFile, members: &Members, removes: bool) {
        let lost: Vec<&Name> = if removes { lost_members(file, members).collect() } else { Vec::new() };
        for &node in &lost {
            self.add(Action::Remove, "node", node, "it is down, and is declared lost for good".to_owned());
            self.ring.changes.push(Change::Remove { node: node.clone() });
        }
        let staying = || {
            members
                .members()
                .filter(|member| member.status != Status::Leaving && !lost.contains(&&member.name))
        };
        for (name, entry) in &file.nodes {
            let node = name.clone();
            let zone = entry.zone();
            let weight = entry.weight();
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
            let (action, detail) = if removes {
                (Action::Remove, "it hands over its data first")
            } else {
                (Action::Keep, NOT_IN_FILE)
            };
            self.add(action, "node", &member.name, detail.to_owned());
            self.ring.changes.extend(removes.then(|| Change::Leave { node: member.name.clone() }));
        }
    }

    fn compare_buckets(
        &mut self,
        file: &ClusterFile,
        quorum: Quorum,
        existing: &[(BucketId, BucketConfig)],
        value_bytes_max: u64,
    ) -> Result<(), Problem> {
        for (name, entry) in &file.buckets {
            let before = existing.iter().find(|(_, bucket)| bucket.name == *name);
            let current = before.map(|(_, bucket)| bucket);
            let after = entry
                .config(name, quorum.n(), current)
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
            let warnings = bucket::bucket_warnings(current, &after, quorum);
            self.warnings.extend(warnings.iter().map(|warning| format!("bucket {name}: {warning}")));
            self.buckets.push(BucketChange { before: before.cloned(), after });
        }
        Ok(())
    }

    async fn add_extra_bucket(
        &mut self,
        app: &mut App,
        members: &Members,
        bucket: (BucketId, Name),
        removes: bool,
    ) {
        let name = &bucket.1;
        let by_hand = app.output.aimed(&format!("to delete it, run `dynamo-ctl bucket delete {name}`"));
        let (action, detail) = if removes {
            match check_empty(app, members, name).await {
                Ok(()) => (Action::Remove, "it has no keys".to_owned()),
                Err(why) => (Action::Keep, format!("not in the file, but {why}; {by_hand}")),
            }
        } else {
            (Action::Keep, format!("not in the file; {by_hand}"))
        };
        self.add(action, "bucket", name, detail);
        self.deleted.extend((action == Action::Remove).then_some(bucket));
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
}

/// The members that are down and no longer in the file. They cannot hand over their data.
pub(super) fn lost_members<'a>(file: &ClusterFile, members: &'a Members) -> impl Iterator<Item = &'a Name> {
    let down = members.members().filter(|member| member.liveness == Some(Liveness::Down));
    down.map(|member| &member.name).filter(|name| !file.nodes.contains_key(*name))
}
