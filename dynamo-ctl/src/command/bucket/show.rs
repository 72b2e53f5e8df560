//! `bucket show`: one bucket, with where each setting comes from.

use clap::Args;
use shared::id::Name;

use crate::app::App;
use crate::command::place::known;
use crate::exit::Exit;
use crate::form::bucket::BucketForm;
use crate::members::Members;
use crate::problem::Stop;
use crate::verb::{Effect, Verb};

/// Show what is in force in a bucket, and where each setting comes from: the bucket, the cluster, or nobody.
#[derive(Debug, Args)]
pub(super) struct BucketShow {
    /// Which.
    #[arg(value_name = "BUCKET")]
    bucket: Name,
}

impl Verb for BucketShow {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl bucket show carts", "dynamo-ctl bucket show carts -o json | jq '{r, w, overlaps}'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let map = Members::find(app).await?.map().await?;
        let (id, bucket) = known(&map, &self.bucket)?;
        let form = BucketForm::new(Some(id), bucket, &map);
        let lines = form.lines();
        app.output.fact("bucket", form, lines, self.bucket.as_str())?;
        Ok(Exit::Ok)
    }
}
