//! `bucket show`: one bucket, with where each setting comes from.

use super::list::usage;
use crate::cluster::buckets::unknown_bucket;
use crate::prelude::*;
use crate::schema::bucket::BucketForm;

/// Show a bucket's keys, size and settings, and the origin of each setting: bucket, cluster or default.
#[derive(Debug, Args)]
pub(super) struct BucketShow {
    /// The bucket.
    #[arg(value_name = "BUCKET")]
    bucket: Name,
}

impl Subcommand for BucketShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl bucket show carts", "dynamo-ctl bucket show carts -o json | jq '{r, w, overlaps}'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let found = members.buckets().await?.into_iter().find(|(_, bucket)| bucket.name == self.bucket);
        let (id, bucket) = found.ok_or_else(|| unknown_bucket(&map, &self.bucket))?;
        let form =
            BucketForm::new(Some(id), &bucket, &map).with_usage(id, &usage(&members, &mut app.output).await);
        let lines = form.lines();
        app.output.summary("bucket", form, lines, self.bucket.as_str())?;
        Ok(Exit::Ok)
    }
}
