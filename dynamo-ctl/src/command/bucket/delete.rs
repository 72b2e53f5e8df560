//! `bucket delete`: deletes a bucket and its keys.

use dynamo_client::KeysOptions;
use tokio::time::timeout;

use crate::command::place::known;
use crate::consent::Confirm;
use crate::prelude::*;

/// Time limit for counting the bucket's keys.
const COUNT_TIMEOUT: Duration = Duration::from_secs(2);

/// Counting stops here, since a lower bound is warning enough.
const COUNT_LIMIT: u64 = 10_000;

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
        let keys = count_keys(app, name).await;
        let contents = describe(keys);
        let mut deleted = Deleted {
            dry_run: self.dry_run,
            bucket: name.to_string(),
            id: id.to_string(),
            keys_at_least: keys.map(|(keys, _)| keys),
            version: None,
        };
        if self.dry_run {
            let lines = vec![format!("would delete bucket {name} ({id}), which contains {contents}")];
            app.output.summary("bucket-deleted", deleted, lines, name.as_str())?;
            return Ok(Exit::Ok);
        }
        app.output.eprint(&[format!("bucket {name} contains {contents}; deleting it cannot be undone.")]);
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
    /// Null if the keys could not be counted in time.
    keys_at_least: Option<u64>,
    /// The metadata version that deleted the bucket; null in a dry run.
    version: Option<u64>,
}

/// Returns a key count and whether it is complete; `None` if no count is available in time.
async fn count_keys(app: &mut App, bucket: &Name) -> Option<(u64, bool)> {
    let client = app.client().await.ok()?;
    let options = KeysOptions { timeout: Some(COUNT_TIMEOUT), ..KeysOptions::default() };
    let mut stream = timeout(COUNT_TIMEOUT, client.keys(bucket, &options)).await.ok()?.ok()?;
    let (mut keys, mut is_complete) = (0, true);
    let counting = async {
        while let Some(next) = stream.next().await {
            match next {
                Ok(_) if keys >= COUNT_LIMIT => {
                    is_complete = false;
                    return;
                }
                Ok(_) => keys += 1,
                Err(_) => is_complete = false,
            }
        }
    };
    let is_over = timeout(COUNT_TIMEOUT, counting).await.is_ok();
    let is_complete = is_complete && is_over;
    (is_complete || keys > 0).then_some((keys, is_complete))
}

fn describe(keys: Option<(u64, bool)>) -> String {
    match keys {
        None => "an unknown number of keys".to_owned(),
        Some((0, _)) => "no keys".to_owned(),
        Some((keys, true)) => count(keys, "key"),
        Some((keys, false)) => format!("at least {}", count(keys, "key")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn describes_exact_partial_and_unknown_counts() {
        assert_eq!(describe(Some((0, true))), "no keys");
        assert_eq!(describe(Some((1, true))), "1 key");
        assert_eq!(describe(Some((10_000, false))), "at least 10000 keys");
        assert_eq!(describe(None), "an unknown number of keys");
    }
}
