//! `bucket show`: one bucket, with where each setting comes from.

use crate::command::place::known;
use crate::form::bucket::BucketForm;
use crate::prelude::*;

/// Show a bucket's keys, size and settings, and the origin of each setting: bucket, cluster or default.
#[derive(Debug, Args)]
pub(super) struct BucketShow {
    /// The bucket.
    #[arg(value_name = "BUCKET")]
    bucket: Name,
}

impl Verb for BucketShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl bucket show carts", "dynamo-ctl bucket show carts -o json | jq '{r, w, overlaps}'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let (id, bucket) = known(&map, &self.bucket)?;
        let form = BucketForm::new(Some(id), bucket, &map)
            .with_usage(id, &members.bucket_usage(&mut app.output).await);
        let lines = form.lines();
        app.output.fact("bucket", form, lines, self.bucket.as_str())?;
        Ok(Exit::Ok)
    }
}
