//! `delete`: replaces the versions that were read with a tombstone.

use dynamo_client::{DeleteOptions, GetOptions};

use crate::command::get::not_found;
use crate::command::place::{KeyLocation, Place, WriteArgs};
use crate::command::put::{Done, would_write};
use crate::prelude::*;
use crate::stdio::{self, ContextFile};

/// Delete a key.
///
/// Reads the key and deletes the versions that it read. With `--context-in` it deletes the versions that an
/// earlier get returned. A concurrent write survives, and is reported on standard error. Exits 4 if the key
/// does not exist, unless `--if-exists` is given.
#[derive(Debug, Args)]
pub(super) struct Delete {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    write: WriteArgs,
    /// Delete the versions covered by the context in this file, without reading first; `-` for standard
    /// input.
    #[arg(long, value_name = "FILE")]
    context_in: Option<PathBuf>,
    /// Write the new context to this file. Exits 5, with no context, if the key has other siblings.
    #[arg(long, value_name = "FILE")]
    context_out: Option<PathBuf>,
    /// Succeed even if the key does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show where the tombstone would be written, without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Verb for Delete {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl delete cart:42",
        "dynamo-ctl delete cart:42 --if-exists",
        "dynamo-ctl get cart:42 --context-out seen && dynamo-ctl delete cart:42 --context-in seen",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let bucket = &self.place.bucket;
        let given = match &self.context_in {
            Some(path) => Some(stdio::context_in(path).await?),
            None => None,
        };
        let client = app.client_to_change(self.dry_run).await?;
        let (strict, timeout) = (self.write.strictness.wanted(), Some(app.timeout()));
        let context = if let Some(context) = given {
            context
        } else {
            let got = client.get(bucket, &key, &GetOptions { r: None, strict, timeout }).await?;
            if got.siblings.iter().all(|sibling| sibling.value.is_none()) {
                let absent = not_found(&key, bucket);
                if !self.if_exists {
                    return Err(absent.try_this("use --if-exists to ignore missing keys").into());
                }
                app.output.note(&absent.error);
                return Ok(Exit::Ok);
            }
            got.context
        };
        if self.dry_run {
            let whereabouts = KeyLocation::of(&client, bucket, &key)?;
            return would_write(&mut app.output, "delete", whereabouts, 0).map_err(Stop::from);
        }
        let receipt = self.context_out.as_deref().map(ContextFile::open).transpose()?;
        let options = DeleteOptions {
            context: Some(context),
            w: self.write.w,
            strict,
            durability: self.write.durability,
            timeout,
        };
        let written = client.delete(bucket, &key, &options).await?;
        Done::new("delete", bucket, &key, &written).tell_and_keep(&mut app.output, true, receipt, &written)
    }
}
