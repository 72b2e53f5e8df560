//! Bucket options and usage, which only nodes of release 0.3 or later know.

use std::collections::BTreeMap;

use shared::id::BucketId;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch, Done};
use shared::wire::control::{Command, Query, Report};
use shared::wire::options::{BucketOptions, BucketOptionsPatch};
use shared::wire::usage::UsageReport;

use crate::members::strange;
use crate::prelude::*;

impl Members {
    /// The options of the buckets that have any.
    pub(crate) async fn bucket_options(&self) -> Result<BTreeMap<BucketId, BucketOptions>, Problem> {
        if !self.supports_tuning() {
            return Ok(BTreeMap::new());
        }
        match self.query_any(&Query::BucketOptions).await? {
            Report::BucketOptions(options) => Ok(options),
            _ => Err(strange()),
        }
    }

    /// Fetches bucket usage. If no member reports it, prints a note and returns an empty report.
    pub(super) async fn bucket_usage(&self, output: &mut Output) -> UsageReport {
        let Ok(Report::BucketUsage(report)) = self.query_any(&Query::BucketUsage).await else {
            output.note("keys, sizes and quotas are unknown: no node of release 0.3 or later reported them");
            return UsageReport::default();
        };
        if report.is_estimate {
            output.note(
                "keys and sizes are estimates (~): replicas are unreachable, catching up or still counting",
            );
        }
        report
    }

    pub(super) fn require_bucket_options(&self) -> Result<(), Problem> {
        if self.supports_tuning() {
            return Ok(());
        }
        let error = "quotas and linearizable buckets need a finished upgrade to release 0.3";
        Err(Problem::new(Exit::Refused, "refused", error)
            .try_this("upgrade every node, then run `dynamo-ctl upgrade finish`"))
    }

    /// Creates or changes a bucket. Without options, any release understands the request.
    pub(crate) async fn set_bucket(
        &self,
        app: &mut App,
        name: &Name,
        expects: BucketExpects,
        patch: BucketPatch,
        options: BucketOptionsPatch,
    ) -> Result<Done, Stop> {
        let (name, patch) = (name.clone(), Box::new(patch));
        if options == BucketOptionsPatch::default() {
            return self.change(app, &Admin::SetBucket { name, expects, patch }).await;
        }
        self.require_bucket_options()?;
        self.command(app, &Command::SetBucket { name, expects, patch, options }).await
    }
}
