//! `cluster show`: prints the cluster metadata.

use shared::level::Durability;
use shared::map::{Bucket, ConflictPolicy};
use shared::wire::background::BackgroundSettings;
use shared::wire::cluster::ClusterView;

use crate::command::cert::revoke::RevokedForm;
use crate::command::transfer::limits::line as limits_in_words;
use crate::form::replication::ReplicationForm;
use crate::prelude::*;

/// Show the cluster's members, buckets and settings.
///
/// To see which nodes are up, use `dynamo-ctl status`.
#[derive(Debug, Args)]
pub(super) struct ClusterShow {}

impl Verb for ClusterShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl cluster show", "dynamo-ctl cluster show -o json | jq '.buckets[].name'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let background = members.tuning_if_supported().await.map(|tuning| tuning.background);
        let replication = ReplicationForm::new(&members.replication().await?, &members.view);
        app.output.document(&document(&map, &members.view, replication, background))?;
        Ok(Exit::Ok)
    }
}

/// Machine-readable cluster metadata.
#[derive(Debug, Serialize)]
struct Declared {
    cluster: String,
    id: String,
    ring_version: u64,
    state_version: u64,
    n: u8,
    r: u8,
    w: u8,
    replication: ReplicationForm,
    strict: bool,
    durability: Durability,
    value_bytes_max: u64,
    siblings_max: u32,
    partitions: u32,
    /// A rate of 0 bytes per second means unlimited.
    transfer_limits: Limits,
    /// Null until the upgrade to protocol 3 is finished.
    background: Option<BackgroundSettings>,
    buckets: Vec<DeclaredBucket>,
    /// Revoked certificates.
    revoked: Vec<RevokedForm>,
}

/// Transfer rate and concurrency limits.
#[derive(Debug, Serialize)]
struct Limits {
    bytes_per_second: u64,
    partitions_at_once: u32,
    is_paused: bool,
}

/// A bucket's settings. Null fields are inherited from the cluster.
#[derive(Debug, Serialize)]
struct DeclaredBucket {
    name: String,
    id: String,
    r: Option<u8>,
    w: Option<u8>,
    strict: Option<bool>,
    durability: Option<Durability>,
    conflict_policy: ConflictPolicy,
    value_bytes_max: Option<u64>,
    /// Null if values do not expire.
    time_to_live_ms: Option<u64>,
    siblings_max: Option<u32>,
}

#[derive(Debug, Serialize)]
struct MemberRow {
    name: String,
    id: String,
    address: String,
    zone: String,
    partitions_owned: usize,
}

fn document(
    map: &ClusterMap,
    view: &ClusterView,
    replication: ReplicationForm,
    background: Option<BackgroundSettings>,
) -> Document<Declared, MemberRow> {
    let buckets: Vec<DeclaredBucket> = map
        .buckets
        .iter()
        .map(|(id, bucket)| DeclaredBucket {
            name: bucket.name.to_string(),
            id: id.to_string(),
            r: bucket.r,
            w: bucket.w,
            strict: bucket.strict,
            durability: bucket.durability,
            conflict_policy: bucket.conflict_policy,
            value_bytes_max: bucket.value_bytes_max,
            time_to_live_ms: bucket.time_to_live_ms,
            siblings_max: bucket.siblings_max,
        })
        .collect();
    let mut lines = vec![
        format!(
            "cluster {} ({})  ring version {}, metadata version {}",
            map.name, map.cluster, view.ring_version, map.version
        ),
        format!(
            "{}  Q={}  {}, {}, values up to {}, up to {} siblings",
            map.quorum,
            map.partitions.count(),
            if map.strict { "strict" } else { "sloppy" },
            map.durability,
            bytes_for_people(map.value_bytes_max),
            map.siblings_max
        ),
    ];
    lines.extend(replication.lines());
    lines.push(format!("transfers: {}", limits_in_words(view.limits)));
    lines.extend(background.map(|settings| {
        format!(
            "background work: {}% to {}% of the time, latency objective {}ms (p99)",
            settings.min_percent, settings.max_percent, settings.latency_objective_ms
        )
    }));
    if !view.revoked.is_empty() {
        let revoked = count(view.revoked.len() as u64, "certificate");
        lines.push(format!("{revoked} revoked; see `dynamo-ctl cert list-revoked`"));
    }
    lines.extend(map.buckets.values().map(|bucket| format!("bucket {}", for_people(bucket))));
    let mut items: Vec<MemberRow> = map
        .members
        .iter()
        .map(|(node, member)| MemberRow {
            name: member.name.to_string(),
            id: node.to_string(),
            address: member.address.to_string(),
            zone: member.zone.to_string(),
            partitions_owned: map.replicas.iter().filter(|owners| owners.contains(node)).count(),
        })
        .collect();
    items.sort_by(|one, other| one.name.cmp(&other.name));
    let head = Declared {
        cluster: map.name.to_string(),
        id: map.cluster.to_string(),
        ring_version: view.ring_version,
        state_version: map.version,
        n: map.quorum.n(),
        r: map.quorum.r(),
        w: map.quorum.w(),
        replication,
        strict: map.strict,
        durability: map.durability,
        value_bytes_max: map.value_bytes_max,
        siblings_max: map.siblings_max,
        partitions: map.partitions.count(),
        transfer_limits: Limits {
            bytes_per_second: view.limits.bytes_per_second,
            partitions_at_once: view.limits.partitions_at_once,
            is_paused: view.limits.is_paused,
        },
        background,
        buckets,
        revoked: view.revoked.iter().map(RevokedForm::new).collect(),
    };
    Document { kind: "cluster", head, lines, items }
}

/// Formats a bucket's name and overrides on one line.
fn for_people(bucket: &Bucket) -> String {
    let own = [
        bucket.r.map(|r| format!("R={r}")),
        bucket.w.map(|w| format!("W={w}")),
        bucket.strict.map(|strict| if strict { "strict".to_owned() } else { "sloppy".to_owned() }),
        bucket.durability.map(|durability| durability.to_string()),
        (bucket.conflict_policy == ConflictPolicy::Lww).then(|| "last writer wins".to_owned()),
        bucket.value_bytes_max.map(|bytes| format!("values up to {}", bytes_for_people(bytes))),
        bucket.time_to_live_ms.map(|ms| format!("TTL {}", units::setting_for_people(ms))),
        bucket.siblings_max.map(|siblings| format!("up to {siblings} siblings")),
    ];
    let own: Vec<String> = own.into_iter().flatten().collect();
    if own.is_empty() { bucket.name.to_string() } else { format!("{}: {}", bucket.name, own.join(", ")) }
}

impl Item for MemberRow {
    const KIND: &str = "member";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ADDRESS", |row| cell(&row.address)),
        Column::new("ZONE", |row| cell(&row.zone)),
        Column::new("PARTITIONS", |row| cell(row.partitions_owned)),
        Column::wide("ID", |row| cell(&row.id)),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain_bucket() -> Bucket {
        Bucket::plain("default".parse().unwrap())
    }

    #[test]
    fn a_bucket_tells_only_what_is_its_own() {
        let plain = Bucket::plain("default".parse().unwrap());
        assert_eq!(for_people(&plain), "default");
        let own = Bucket { w: Some(3), strict: Some(true), conflict_policy: ConflictPolicy::Lww, ..plain };
        assert_eq!(for_people(&own), "default: W=3, strict, last writer wins");
        let bounded = Bucket { time_to_live_ms: Some(3_600_000), siblings_max: Some(8), ..plain_bucket() };
        assert_eq!(for_people(&bounded), "default: TTL 1h0m, up to 8 siblings");
    }
}
