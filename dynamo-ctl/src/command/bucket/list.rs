//! `bucket list`: all buckets and their effective settings.

use shared::wire::usage::UsageReport;

use crate::form::bucket::BucketForm;
use crate::prelude::*;

/// List buckets with their settings, keys and size.
///
/// An asterisk marks a setting that the bucket overrides. The others are cluster settings or defaults. JSON
/// and CSV output include the origin of every setting.
///
/// Keys and sizes come from counters, without a scan. The size is that of keys and values before replication and
/// compression. Expired keys count until they are collected; deleted keys do not count.
#[derive(Debug, Args)]
pub(super) struct BucketList {}

impl Verb for BucketList {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl bucket list",
        "dynamo-ctl bucket list -o wide",
        "dynamo-ctl bucket list -o json | jq -r '.items[] | select(.overlaps | not).bucket'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let usage = members.bucket_usage(&mut app.output).await;
        app.output.document(&document(&map, &usage))?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct BucketsHead {
    cluster: String,
    version: u64,
}

fn document(map: &ClusterMap, usage: &UsageReport) -> Document<BucketsHead, BucketForm> {
    let mut items: Vec<BucketForm> = map
        .buckets
        .iter()
        .map(|(id, bucket)| BucketForm::new(Some(*id), bucket, map).with_usage(*id, usage))
        .collect();
    items.sort_by(|one, other| one.bucket.cmp(&other.bucket));
    let head = BucketsHead { cluster: map.name.to_string(), version: map.version };
    Document { kind: "buckets", head, lines: Vec::new(), items }
}

#[cfg(test)]
mod tests {
    use shared::id::BucketId;
    use shared::map::{Bucket, ConflictPolicy};

    use super::*;
    use crate::form::sample;
    use crate::output::Format;
    use crate::output::tests::captured;

    #[test]
    fn what_a_bucket_has_of_its_own_is_marked() {
        let mut map = sample::map();
        let own = Bucket {
            r: Some(1),
            w: Some(1),
            conflict_policy: ConflictPolicy::Lww,
            siblings_max: Some(8),
            ..Bucket::plain("carts".parse().unwrap())
        };
        map.buckets.insert(BucketId(0xca), own);
        let (mut output, out, _) = captured(Some(Format::Wide), false);
        output.document(&document(&map, &UsageReport::default())).unwrap();
        insta::assert_snapshot!(out.text());
    }
}
