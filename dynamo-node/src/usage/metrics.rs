//! Bucket metrics. Every node reports the totals of the whole cluster, for at most 1,024 buckets.

use shared::wire::usage::{BucketUsage, UsageReport};

use crate::telemetry::exposition::Page;

pub(crate) fn text(report: &UsageReport) -> String {
    let mut page = Page::default();
    let mut gauge = |name, help, value: fn(&BucketUsage) -> Option<u64>| {
        page.family(name, "gauge", help);
        for bucket in &report.buckets {
            if let Some(value) = value(bucket) {
                page.line(name, &[("bucket", &bucket.name)], &value);
            }
        }
    };
    gauge("dynamo_bucket_keys", "Keys in the whole cluster.", |bucket| Some(bucket.usage.keys));
    gauge(
        "dynamo_bucket_bytes",
        "Size of keys and values in the whole cluster, before replication.",
        |bucket| Some(bucket.usage.bytes),
    );
    gauge("dynamo_bucket_quota_keys", "Soft limit on keys.", |bucket| bucket.options.quota.keys);
    gauge("dynamo_bucket_quota_bytes", "Soft limit on bytes.", |bucket| bucket.options.quota.bytes);
    gauge("dynamo_bucket_over_quota", "Whether the quota is exceeded.", |bucket| {
        Some(bucket.is_over_quota().into())
    });
    page.0
}
