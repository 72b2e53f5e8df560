//! `bucket list`: all buckets and their effective settings.

use std::collections::BTreeMap;

use dynamo_types::wire::settings::BucketConfig;
use dynamo_types::wire::usage::UsageReport;

use crate::prelude::*;
use crate::schema::bucket::BucketForm;

/// List buckets with their settings, keys and size.
///
/// An asterisk marks a setting that the bucket overrides. The others are cluster settings or defaults. JSON
/// and CSV output include the origin of every setting.
///
/// Keys and sizes come from counters, without a scan. The size is that of keys and values before replication and
/// compression. Expired keys count until they are collected; deleted keys do not count.
#[derive(Debug, Args)]
pub(super) struct BucketList {}

impl Subcommand for BucketList {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl bucket list",
        "dynamo-ctl bucket list -o wide",
        "dynamo-ctl bucket list -o json | jq -r '.items[] | select(.overlaps | not).bucket'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let buckets = members.buckets().await?;
        let usage = usage(&members, &mut app.output).await;
        app.output.document(&document(&map, &buckets, &usage))?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct BucketsHead {
    cluster: String,
    version: u64,
}

fn document(
    map: &ClusterMap,
    buckets: &BTreeMap<BucketId, BucketConfig>,
    usage: &UsageReport,
) -> Document<BucketsHead, BucketForm> {
    let mut items: Vec<BucketForm> = buckets
        .iter()
        .map(|(id, bucket)| BucketForm::new(Some(*id), bucket, map).with_usage(*id, usage))
        .collect();
    items.sort_by(|one, other| one.bucket.cmp(&other.bucket));
    let head = BucketsHead { cluster: map.name.to_string(), version: map.version };
    Document { kind: "buckets", head, lines: Vec::new(), items }
}

/// Fetches bucket usage. If no member reports it, prints a note and returns an empty report.
pub(super) async fn usage(members: &Members, output: &mut Output) -> UsageReport {
    let Ok(report) = members.fetch::<UsageReport>(&Query::BucketUsage).await else {
        output.note("keys, sizes and quotas are unknown: no node reported them");
        return UsageReport::default();
    };
    if report.is_estimate {
        output.note(
            "keys and sizes are estimates (~): replicas are unreachable, catching up or still counting",
        );
    }
    report
}

#[cfg(test)]
mod tests {
    use dynamo_types::map::ConflictPolicy;

    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::sample;

    #[test]
    fn what_a_bucket_has_of_its_own_is_marked() {
        let map = sample::map();
        let mut own = BucketConfig::new("carts".parse().unwrap());
        own.r = Some(1);
        own.w = Some(1);
        own.siblings_max = Some(8);
        own.conflict_policy = ConflictPolicy::Lww;
        let plain = map.buckets.iter().map(|(id, bucket)| (*id, BucketConfig::new(bucket.name.clone())));
        let buckets = plain.chain([(BucketId(0xca), own)]).collect();
        let (mut output, out, _) = captured(Some(Format::Wide), false);
        output.document(&document(&map, &buckets, &UsageReport::default())).unwrap();
        insta::assert_snapshot!(out.text());
    }
}
