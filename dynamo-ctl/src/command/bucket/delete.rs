//! `bucket delete`: deletes a bucket and its keys.

use crate::app::consent::{Confirm, announce};
use crate::cluster::buckets::known;
use crate::prelude::*;
use crate::settings::key_count::KeyCount;

/// Delete a bucket and all its keys.
///
/// This cannot be undone. The bucket disappears at once, and its data is removed in the background. Its id is never reused:
/// a later bucket of the same name starts empty, even if a node or a backup brings old data back.
#[derive(Debug, Args)]
pub(super) struct BucketDelete {
    /// The bucket.
    #[arg(value_name = "BUCKET")]
    bucket: Name,
    #[command(flatten)]
    confirm: Confirm,
    /// Show what would be deleted, without deleting it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for BucketDelete {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl bucket delete carts",
        "dynamo-ctl bucket delete carts --confirm=carts",
        "dynamo-ctl bucket delete carts --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let name = &self.bucket;
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let (id, _) = known(&map, name)?;
        let contents = KeyCount::of(app, &members, name).await;
        let mut deleted = Deleted {
            dry_run: self.dry_run,
            bucket: name.to_string(),
            id: id.to_string(),
            keys_at_least: contents.at_least(),
            version: None,
        };
        if self.dry_run {
            let lines = vec![format!("would delete bucket {name} ({id}), which contains {contents}")];
            app.output.summary("bucket-deleted", deleted, lines, name.as_str())?;
            return Ok(Exit::Ok);
        }
        let effect = format!("delete bucket {name}, which contains {contents}; it cannot be undone");
        announce(&mut app.output, &map.name, &effect);
        self.confirm.wait(&mut app.output, name).await?;
        let command = Command::DeleteBucket { bucket: id };
        deleted.version = Some(members.apply(app, &command, &["bucket list"]).await?);
        let lines = vec![format!("deleted bucket {name} ({id}); its keys will be removed in the background")];
        app.output.summary("bucket-deleted", deleted, lines, name.as_str())?;
        Ok(Exit::Ok)
    }
}

/// Machine-readable result of `bucket delete`.
#[derive(Debug, Serialize)]
struct Deleted {
    dry_run: bool,
    bucket: String,
    id: String,
    /// Null if the keys could not be counted.
    keys_at_least: Option<u64>,
    /// The metadata version that deleted the bucket; null in a dry run.
    version: Option<u64>,
}
