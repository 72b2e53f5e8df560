//! `cluster show`: prints the cluster metadata.

use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::wire::cluster::TransferLimits;
use dynamo_types::wire::observed::background::BackgroundSettings;
use dynamo_types::wire::settings::ClusterConfig;

use crate::prelude::*;
use crate::schema::replication::{QuorumForm, ReplicationForm, per_zone};
use crate::schema::revoked::RevokedRow;
use crate::schema::transfer::limits_line;

/// Show the cluster's members, buckets and settings.
///
/// To see which nodes are up, use `dynamo-ctl status`.
#[derive(Debug, Args)]
pub(super) struct ClusterShow {}

impl Subcommand for ClusterShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl cluster show", "dynamo-ctl cluster show -o json | jq '.buckets[].name'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let settings = members.settings().await.unwrap_or_default();
        let replication = ReplicationForm::new(&members.replication().await?, &members.view);
        app.output.document(&document(&map, &members.view, replication, settings))?;
        Ok(Exit::Ok)
    }
}

/// Machine-readable cluster metadata.
#[derive(Debug, Serialize)]
struct ClusterMetadata {
    cluster: String,
    id: String,
    ring_version: u64,
    state_version: u64,
    #[serde(flatten)]
    quorum: QuorumForm,
    replication: ReplicationForm,
    strict: bool,
    durability: Durability,
    value_bytes_max: u64,
    siblings_max: u32,
    partitions: u32,
    /// A rate of 0 bytes per second means unlimited.
    transfer_limits: TransferLimits,
    background: Option<BackgroundSettings>,
    buckets: Vec<BucketSettings>,
    /// Revoked certificates.
    revoked: Vec<RevokedRow>,
    /// The zones whose nodes are not primaries.
    no_primary_zones: Vec<String>,
    /// Whether N, R and W apply within each zone.
    local_quorums: bool,
}

/// A bucket's settings. Null fields are inherited from the cluster.
#[derive(Debug, Serialize)]
struct BucketSettings {
    id: String,
    #[serde(flatten)]
    settings: Bucket,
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
    ClusterConfig { background, no_primary_zones, local_quorums, .. }: ClusterConfig,
) -> Document<ClusterMetadata, MemberRow> {
    let local_quorums = local_quorums == Some(true);
    let buckets: Vec<BucketSettings> = map
        .buckets
        .iter()
        .map(|(id, bucket)| BucketSettings { id: id.to_string(), settings: bucket.clone() })
        .collect();
    let mut lines = vec![
        format!(
            "cluster {} ({})  ring version {}, metadata version {}",
            map.name, map.cluster, view.ring_version, map.version
        ),
        format!(
            "{}{}  Q={}  {}, {}, values up to {}, up to {} siblings",
            map.quorum,
            per_zone(local_quorums),
            map.partitions.count(),
            if map.strict { "strict" } else { "sloppy" },
            map.durability,
            format_bytes(map.value_bytes_max),
            map.siblings_max
        ),
    ];
    lines.extend(replication.lines());
    lines.push(format!("transfers: {}", limits_line(view.limits)));
    lines.extend(background.map(|settings| {
        format!(
            "background work: {}% to {}% of the time, pacing target {}ms (p99)",
            settings.min_percent, settings.max_percent, settings.latency_objective_ms
        )
    }));
    let no_primary_zones: Vec<String> = no_primary_zones.iter().flatten().map(ToString::to_string).collect();
    if !no_primary_zones.is_empty() {
        lines.push(format!("zones without primaries: {}", no_primary_zones.join(", ")));
    }
    if !view.revoked.is_empty() {
        let revoked = count(view.revoked.len() as u64, "certificate");
        lines.push(format!("{revoked} revoked; see `dynamo-ctl cert list-revoked`"));
    }
    lines.extend(map.buckets.values().map(|bucket| format!("bucket {}", describe_bucket(bucket))));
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
    let head = ClusterMetadata {
        cluster: map.name.to_string(),
        id: map.cluster.to_string(),
        ring_version: view.ring_version,
        state_version: map.version,
        quorum: map.quorum.into(),
        replication,
        strict: map.strict,
        durability: map.durability,
        value_bytes_max: map.value_bytes_max,
        siblings_max: map.siblings_max,
        partitions: map.partitions.count(),
        transfer_limits: view.limits,
        background,
        buckets,
        revoked: view.revoked.iter().map(RevokedRow::new).collect(),
        no_primary_zones,
        local_quorums,
    };
    Document { kind: "cluster", head, lines, items }
}

/// Formats a bucket's name and overrides on one line.
fn describe_bucket(bucket: &Bucket) -> String {
    let own = [
        bucket.r.map(|r| format!("R={r}")),
        bucket.w.map(|w| format!("W={w}")),
        bucket.strict.map(|strict| if strict { "strict".to_owned() } else { "sloppy".to_owned() }),
        bucket.durability.map(|durability| durability.to_string()),
        (bucket.conflict_policy == ConflictPolicy::Lww).then(|| "last writer wins".to_owned()),
        bucket.value_bytes_max.map(|bytes| format!("values up to {}", format_bytes(bytes))),
        bucket.time_to_live_ms.map(|ms| format!("TTL {}", units::format_duration_exact(ms))),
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
    fn a_bucket_line_shows_only_overrides() {
        let plain = Bucket::plain("default".parse().unwrap());
        assert_eq!(describe_bucket(&plain), "default");
        let own = Bucket { w: Some(3), strict: Some(true), conflict_policy: ConflictPolicy::Lww, ..plain };
        assert_eq!(describe_bucket(&own), "default: W=3, strict, last writer wins");
        let bounded = Bucket { time_to_live_ms: Some(3_600_000), siblings_max: Some(8), ..plain_bucket() };
        assert_eq!(describe_bucket(&bounded), "default: TTL 1h0m, up to 8 siblings");
    }
}
