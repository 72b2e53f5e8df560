//! A bucket's effective settings, and the origin of each.

use dynamo_types::id::BucketId;
use dynamo_types::level::Durability;
use dynamo_types::map::{ClusterMap, ConflictPolicy};
use dynamo_types::wire::settings::BucketConfig;
use dynamo_types::wire::usage::UsageReport;
use serde::Serialize;

use crate::output::{Cell, Column, Item, cell, or_dash};
use crate::text::{aligned, becomes, variant_name};
use crate::units::{count, format_bytes, format_duration_exact};

/// Where a setting comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// Set on the bucket.
    Bucket,
    /// Inherited from the cluster.
    Cluster,
    /// Not set anywhere.
    Default,
}

/// A bucket's effective settings and their sources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "output fields")]
pub struct BucketForm {
    pub bucket: String,
    pub id: String,
    pub n: u8,
    pub r: u8,
    pub r_from: Source,
    pub w: u8,
    pub w_from: Source,
    /// Whether read and write quorums overlap: R+W>N.
    pub overlaps: bool,
    pub strict: bool,
    pub strict_from: Source,
    pub durability: Durability,
    pub durability_from: Source,
    pub conflict_policy: ConflictPolicy,
    pub value_bytes_max: u64,
    pub value_bytes_max_from: Source,
    /// Null if values do not expire.
    pub time_to_live_ms: Option<u64>,
    pub time_to_live_from: Source,
    pub siblings_max: u32,
    pub siblings_max_from: Source,
    pub linearizable: bool,
    /// Null: unlimited.
    pub quota_bytes: Option<u64>,
    pub quota_keys: Option<u64>,
    /// This and the following are null if the usage is unknown.
    pub keys: Option<u64>,
    pub bytes: Option<u64>,
    pub expiring_keys: Option<u64>,
    pub over_quota: Option<bool>,
    pub estimated: Option<bool>,
    pub collection_entries_max: u64,
    pub collection_entries_max_from: Source,
    /// At most the value limit.
    pub collection_bytes_max: u64,
    pub collection_bytes_max_from: Source,
    pub local_conditions: bool,
}

fn of<T>(own: Option<T>, otherwise: T, from: Source) -> (T, Source) {
    own.map_or((otherwise, from), |own| (own, Source::Bucket))
}

impl BucketForm {
    /// Resolves the bucket's effective settings. `id` is `None` if the bucket does not exist yet.
    pub fn new(id: Option<BucketId>, bucket: &BucketConfig, map: &ClusterMap) -> Self {
        let n = map.quorum.n();
        let mut bucket = bucket.clone();
        if bucket.linearizable {
            // Consensus always uses a synced majority.
            [bucket.r, bucket.w] = [Some(n / 2 + 1); 2];
            bucket.strict = Some(true);
            bucket.durability = Some(Durability::Synced);
        }
        let (r, r_from) = of(bucket.r, map.quorum.r(), Source::Cluster);
        let (w, w_from) = of(bucket.w, map.quorum.w(), Source::Cluster);
        let (strict, strict_from) = of(bucket.strict, map.strict, Source::Cluster);
        let (durability, durability_from) = of(bucket.durability, map.durability, Source::Cluster);
        let own_max = bucket.value_bytes_max.filter(|bytes| *bytes <= map.value_bytes_max);
        let (value_bytes_max, value_bytes_max_from) = of(own_max, map.value_bytes_max, Source::Cluster);
        let (siblings_max, siblings_max_from) = of(bucket.siblings_max, map.siblings_max, Source::Cluster);
        let limits = bucket.collection_limits;
        let source = |own: Option<u64>| own.map_or(Source::Default, |_| Source::Bucket);
        Self {
            bucket: bucket.name.to_string(),
            id: id.map_or_else(String::new, |id| id.to_string()),
            n,
            r,
            r_from,
            w,
            w_from,
            overlaps: r.saturating_add(w) > n,
            strict,
            strict_from,
            durability,
            durability_from,
            conflict_policy: bucket.conflict_policy,
            value_bytes_max,
            value_bytes_max_from,
            time_to_live_ms: bucket.time_to_live_ms,
            time_to_live_from: source(bucket.time_to_live_ms),
            siblings_max,
            siblings_max_from,
            linearizable: bucket.linearizable,
            quota_bytes: bucket.quota.bytes,
            quota_keys: bucket.quota.keys,
            keys: None,
            bytes: None,
            expiring_keys: None,
            over_quota: None,
            estimated: None,
            collection_entries_max: limits.entries_max(),
            collection_entries_max_from: source(limits.entries),
            collection_bytes_max: limits.bytes_max(value_bytes_max),
            collection_bytes_max_from: source(limits.bytes),
            local_conditions: bucket.local_conditions,
        }
    }

    /// Adds the bucket's usage, if the report has it.
    #[must_use]
    pub fn with_usage(self, id: BucketId, report: &UsageReport) -> Self {
        let Some(bucket) = report.buckets.iter().find(|bucket| bucket.id == id) else { return self };
        Self {
            keys: Some(bucket.usage.keys),
            bytes: Some(bucket.usage.bytes),
            expiring_keys: Some(bucket.usage.expiring),
            over_quota: Some(bucket.is_over_quota()),
            estimated: Some(report.is_estimate),
            ..self
        }
    }

    fn quota(&self) -> Option<String> {
        let limits = [self.quota_bytes.map(format_bytes), self.quota_keys.map(|keys| count(keys, "key"))];
        limits.into_iter().flatten().reduce(|bytes, keys| format!("{bytes}, {keys}"))
    }

    /// Whether the bucket can hold sets and maps, or has limits for them.
    fn has_collections(&self) -> bool {
        let sources = [self.collection_entries_max_from, self.collection_bytes_max_from];
        self.linearizable || self.conflict_policy == ConflictPolicy::Lww || sources.contains(&Source::Bucket)
    }

    /// Formats a usage figure, with `~` if it is an estimate.
    fn figure(&self, value: Option<impl std::fmt::Display>) -> Option<String> {
        value.map(|value| format!("{}{value}", if self.estimated == Some(true) { "~" } else { "" }))
    }

    /// A warning if read and write quorums do not overlap.
    pub fn warning(&self) -> Option<String> {
        super::cluster::overlap_warning(self.n, self.r, self.w)
    }

    /// The name, formatted value and source of each setting.
    fn settings(&self, with_collections: bool) -> Vec<(&'static str, String, Source)> {
        let mut settings = vec![
            ("r", self.r.to_string(), self.r_from),
            ("w", self.w.to_string(), self.w_from),
            (
                "quorum",
                if self.linearizable { "linearizable" } else { strictness(self.strict) }.to_owned(),
                self.strict_from,
            ),
            ("durability", self.durability.to_string(), self.durability_from),
            ("conflicts", variant_name(&self.conflict_policy), Source::Bucket),
            ("value-max", format_bytes(self.value_bytes_max), self.value_bytes_max_from),
            ("ttl", time_to_live(self.time_to_live_ms), self.time_to_live_from),
            ("siblings-max", self.siblings_max.to_string(), self.siblings_max_from),
        ];
        if with_collections {
            settings.extend([
                (
                    "collection-entries-max",
                    self.collection_entries_max.to_string(),
                    self.collection_entries_max_from,
                ),
                (
                    "collection-bytes-max",
                    format_bytes(self.collection_bytes_max),
                    self.collection_bytes_max_from,
                ),
            ]);
        }
        settings
    }

    /// The bucket's name, then one setting per line.
    pub fn lines(&self) -> Vec<String> {
        let settings = self.settings(self.has_collections()).into_iter();
        let mut rows: Vec<_> =
            settings.map(|(name, value, from)| vec![name.to_owned(), value, variant_name(&from)]).collect();
        let usage = [
            ("local-conditions", self.local_conditions.then(|| "true".to_owned())),
            ("quota", self.quota()),
            ("keys", self.figure(self.keys)),
            ("expiring", self.figure(self.expiring_keys)),
            ("size", self.figure(self.bytes.map(format_bytes))),
        ];
        rows.extend(usage.into_iter().filter_map(|(name, value)| Some(vec![name.to_owned(), value?])));
        let mut lines = vec![self.title()];
        lines.extend(aligned(&rows));
        lines.extend(self.warning().map(|warning| format!("! {warning}")));
        if self.over_quota == Some(true) {
            lines.push("! over quota: writes fail until keys are deleted or the quota is raised".to_owned());
        }
        lines
    }

    /// One setting per line, showing changes from `before` as `old -> new`.
    pub fn lines_since(&self, before: &Self) -> Vec<String> {
        let with_collections = before.has_collections() || self.has_collections();
        let rows = before.settings(with_collections).into_iter().zip(self.settings(with_collections)).map(
            |((name, was, _), (_, is, from))| vec![name.to_owned(), becomes(&was, &is), variant_name(&from)],
        );
        let mut rows: Vec<Vec<String>> = rows.collect();
        if before.local_conditions || self.local_conditions {
            let [was, is] = [before, self].map(|form| form.local_conditions.to_string());
            rows.push(vec!["local-conditions".to_owned(), becomes(&was, &is)]);
        }
        if before.quota().or(self.quota()).is_some() {
            let [was, is] = [before, self].map(|form| form.quota().unwrap_or("none".to_owned()));
            rows.push(vec!["quota".to_owned(), becomes(&was, &is)]);
        }
        let mut lines = vec![self.title()];
        lines.extend(aligned(&rows));
        lines
    }

    fn title(&self) -> String {
        if self.id.is_empty() {
            format!("bucket {}", self.bucket)
        } else {
            format!("bucket {} ({})", self.bucket, self.id)
        }
    }

    /// The value of a setting, with a star if the bucket overrides the default.
    fn setting(&self, name: &str) -> Cell {
        let setting = self.settings(false).into_iter().find(|(known, ..)| *known == name);
        or_dash(setting.map(|(_, value, from)| if from == Source::Bucket { value + "*" } else { value }))
    }
}

fn strictness(strict: bool) -> &'static str {
    if strict { "strict" } else { "sloppy" }
}

fn time_to_live(ms: Option<u64>) -> String {
    ms.map_or_else(|| "none".to_owned(), format_duration_exact)
}

impl Item for BucketForm {
    const KIND: &str = "bucket";
    const OPTIONAL: &[&str] = &["SIBLINGS MAX", "VALUE MAX", "DURABILITY", "QUORUM"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("R", |row| row.setting("r").warning_if(!row.overlaps)),
        Column::new("W", |row| row.setting("w").warning_if(!row.overlaps)),
        Column::new("QUORUM", |row| row.setting("quorum")),
        Column::new("DURABILITY", |row| row.setting("durability")),
        Column::new("CONFLICTS", |row| cell(variant_name(&row.conflict_policy))),
        Column::new("VALUE MAX", |row| row.setting("value-max")),
        Column::new("TTL", |row| row.setting("ttl")),
        Column::new("SIBLINGS MAX", |row| row.setting("siblings-max")),
        Column::wide("R+W>N", |row| if row.overlaps { cell("yes") } else { cell("no").warning() }),
        Column::wide("ID", |row| cell(&row.id)),
        Column::new("KEYS", |row| or_dash(row.figure(row.keys))),
        Column::new("SIZE", |row| or_dash(row.figure(row.bytes.map(format_bytes)))),
        Column::new("QUOTA", |row| {
            let is_over = row.over_quota == Some(true);
            or_dash(row.quota().map(|quota| if is_over { quota + " (exceeded)" } else { quota }))
                .bad_if(is_over)
        }),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    fn carts() -> BucketConfig {
        let mut carts = BucketConfig::new("carts".parse().unwrap());
        carts.r = Some(1);
        carts.w = Some(1);
        carts.strict = Some(true);
        carts.time_to_live_ms = Some(3_600_000);
        carts
    }

    #[test]
    fn every_setting_shows_its_source() {
        let form = BucketForm::new(Some(BucketId(0xca)), &carts(), &sample::map());
        assert_eq!(
            form.lines(),
            [
                "bucket carts (00000000000000ca)",
                "r             1         bucket",
                "w             1         bucket",
                "quorum        strict    bucket",
                "durability    synced    cluster",
                "conflicts     siblings  bucket",
                "value-max     1.0KiB    cluster",
                "ttl           1h0m      bucket",
                "siblings-max  64        cluster",
                "! R=1 + W=1 <= N=3: a read may miss an acknowledged write",
            ]
        );
        let json = serde_json::to_value(&form).unwrap();
        assert_eq!((&json["w"], &json["w_from"]), (&1.into(), &"bucket".into()));
        assert_eq!(
            (&json["value_bytes_max"], &json["value_bytes_max_from"]),
            (&1024.into(), &"cluster".into())
        );
        assert_eq!(json["overlaps"], false);
    }

    #[test]
    fn changed_settings_show_their_old_values() {
        let map = sample::map();
        let plain = BucketConfig::new("carts".parse().unwrap());
        let lines = BucketForm::new(None, &carts(), &map).lines_since(&BucketForm::new(None, &plain, &map));
        assert_eq!(
            lines[1..5],
            [
                "r             2 -> 1            bucket",
                "w             2 -> 1            bucket",
                "quorum        sloppy -> strict  bucket",
                "durability    synced            cluster",
            ]
        );
    }

    #[test]
    fn value_limit_above_the_cluster_limit_is_ignored() {
        let mut wide = carts();
        wide.value_bytes_max = Some(4096);
        let form = BucketForm::new(None, &wide, &sample::map());
        assert_eq!((form.value_bytes_max, form.value_bytes_max_from), (1024, Source::Cluster));
    }
}
