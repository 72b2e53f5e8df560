//! Deletes many keys, with a batch of reads and a batch of tombstones at a time.

use dynamo_client::{BatchWrite, Client, ClientError, ConflictPolicy, GetOptions, PutOptions};
use dynamo_types::map::Bucket;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::Origin;
use futures_util::{StreamExt, stream};

use super::{Delete, selection};
use crate::app::consent::{announce, confirm_on_tty};
use crate::bulk::audit::record_deletion;
use crate::bulk::throttle::Throttle;
use crate::cluster::buckets::{known, map_with};
use crate::cluster::site_lag::SiteLag;
use crate::prelude::*;

/// Abort after this many failures, since the cause is then unlikely to be specific to the keys.
const FAILURES_MAX: u64 = 100;

const EXAMPLES_MAX: usize = 5;

const RESUME: &str = "some keys may have been deleted; run the same command to delete the rest";

enum Outcome {
    Deleted,
    NotFound,
    Kept,
}

#[derive(Debug, Default, Serialize)]
struct Summary {
    bucket: String,
    dry_run: bool,
    selected: u64,
    deleted: u64,
    not_found: u64,
    /// Keys that another client wrote between the read and the delete.
    kept: u64,
    failed: u64,
}

impl Summary {
    fn line(&self) -> String {
        let verb = if self.dry_run { "would delete" } else { "deleted" };
        let mut parts = vec![format!("{verb} {} from bucket {}", count(self.deleted, "key"), self.bucket)];
        let others =
            [(self.not_found, "not found"), (self.kept, "written concurrently"), (self.failed, "failed")];
        parts
            .extend(others.iter().filter(|(keys, _)| *keys > 0).map(|(keys, what)| format!("{keys} {what}")));
        parts.join("; ")
    }
}

impl Delete {
    pub(super) async fn run_bulk(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.context_in.is_some() || self.context_out.is_some() || self.if_match.is_some() {
            return Err(Problem::usage(
                "--context-in, --context-out and --if-match take one key; nothing was deleted",
            )
            .into());
        }
        let named = selection::named(&self.place, &self.keys)?;
        let client = app.client_for_writes(self.dry_run).await?;
        client.map().quorum.with(None, self.write.w).map_err(|error| Problem::usage(error.to_string()))?;
        let lag = SiteLag::check(app, &client).await;
        let (name, listed) = match &self.from {
            Some(path) => selection::listed(app, &client, &self.place, path, self.format).await?,
            None => (self.place.bucket.clone(), named),
        };
        let map = map_with(&client, &name).await?;
        let (id, bucket) = known(&map, &name)?;
        let mut keys = match &self.prefix {
            Some(prefix) => selection::with_prefix(app, &client, &self.place, prefix).await?,
            None => listed,
        };
        let lag = lag.warn(&mut app.output, "this deletion").await;
        // Neighbours on the ring share owners and disk blocks.
        keys.sort_by_cached_key(|key| Token::of(id, key));
        if !keys.is_empty() {
            self.confirm(app, &map, bucket, &keys).await?;
        }
        let summary = self.delete_all(app, &client, bucket, &keys).await?;
        let matches_nothing =
            self.from.is_some() && !keys.is_empty() && summary.not_found == summary.selected;
        let not_found = summary.not_found;
        let lines = vec![summary.line()];
        let deleted = summary.deleted;
        let failed = summary.failed;
        app.output.summary("delete-keys", summary, lines, name.as_str())?;
        if failed > 0 {
            let aborted = if failed >= FAILURES_MAX { "aborted: " } else { "" };
            let error = format!("{aborted}{} failed", count(failed, "key"));
            let problem = Problem::new(Exit::Partly, "keys-failed", error);
            return Err(if self.dry_run { problem } else { problem.after_change().with_hint(RESUME) }.into());
        }
        if let Some(lag) = lag
            && !self.dry_run
        {
            let problem =
                Problem::new(Exit::Partly, "site-behind", "keys that another site wrote may remain")
                    .because(lag)
                    .with_hint(
                        "run the command again when `dynamo-ctl status` shows every zone up and without lag",
                    );
            return Err(if deleted > 0 { problem.after_change() } else { problem }.into());
        }
        if !self.keys.is_empty() && not_found > 0 && !self.if_exists {
            let error =
                format!("{not_found} of {} not found in bucket {name}", count(keys.len() as u64, "key"));
            let problem = Problem::new(Exit::NotFound, "not-found", error)
                .with_hint("use --if-exists to ignore missing keys");
            return Err(if deleted > 0 && !self.dry_run { problem.after_change() } else { problem }.into());
        }
        if matches_nothing && !self.if_exists {
            let error = format!("none of the listed keys exists in bucket {name}");
            let hint = "check --bucket and --key-encoding, and remove any title or padding from the list; \
                        --if-exists ignores missing keys";
            return Err(Problem::new(Exit::NotFound, "not-found", error).with_hint(hint).into());
        }
        Ok(Exit::Ok)
    }

    async fn confirm(
        &self,
        app: &mut App,
        map: &ClusterMap,
        bucket: &Bucket,
        keys: &[Key],
    ) -> Result<(), Stop> {
        let selected = count(keys.len() as u64, "key");
        let examples: Vec<_> = keys.iter().take(EXAMPLES_MAX).map(|key| self.shown(key)).collect();
        let more = if keys.len() > EXAMPLES_MAX { ", ..." } else { "" };
        app.output.note(&format!("{selected} selected: {}{more}", examples.join(", ")));
        if !self.dry_run {
            announce(&mut app.output, &map.name, &format!("delete {selected} from bucket {}", bucket.name));
            // Keys that are named need no confirmation, however `xargs` groups them.
            let assume_yes = self.yes || !self.keys.is_empty();
            confirm_on_tty(&mut app.output, assume_yes, &format!("delete {selected}?")).await?;
            let prefix = self.prefix.as_ref().and_then(|prefix| self.place.key_encoding.decode(prefix).ok());
            record_deletion(app, &bucket.name, prefix.as_deref(), keys.len() as u64).await;
            app.if_interrupted = Some(RESUME.to_owned());
        }
        Ok(())
    }

    async fn delete_all(
        &self,
        app: &mut App,
        client: &Client,
        bucket: &Bucket,
        keys: &[Key],
    ) -> Result<Summary, Stop> {
        let selected = keys.len() as u64;
        let mut summary = Summary {
            bucket: bucket.name.to_string(),
            dry_run: self.dry_run,
            selected,
            ..Summary::default()
        };
        let window = self.limits.read_window(Duration::ZERO);
        let timeout = Some(app.timeout());
        let mut throttle = Throttle::new("delete", &self.limits, &app.output);
        let mut batches = stream::iter(keys.chunks(window.keys.into()))
            .map(|keys| self.delete_batch(client, bucket, timeout, keys))
            .buffer_unordered(window.requests);
        while summary.failed < FAILURES_MAX
            && let Some((outcomes, bytes)) = batches.next().await
        {
            for (key, outcome) in &outcomes {
                match outcome {
                    Ok(Outcome::Deleted) => summary.deleted += 1,
                    Ok(Outcome::NotFound) => {
                        summary.not_found += 1;
                        if !self.keys.is_empty() {
                            app.output.note(&format!("{}: not found", self.shown(key)));
                        }
                    }
                    Ok(Outcome::Kept) => {
                        summary.kept += 1;
                        app.output.note(&format!("{}: kept a concurrent write", self.shown(key)));
                    }
                    Err(error) => {
                        summary.failed += 1;
                        app.output.note(&format!("{}: {error}", self.shown(key)));
                    }
                }
            }
            throttle.level.failed = summary.failed;
            throttle.level.parts = Some((throttle.level.records + outcomes.len() as u64, selected));
            throttle.count(outcomes.len() as u64, bytes, &mut app.output)?.await;
        }
        Ok(summary)
    }

    /// Returns the outcome for each key, and the size of the values that were read.
    async fn delete_batch<'a>(
        &self,
        client: &Client,
        bucket: &Bucket,
        timeout: Option<Duration>,
        keys: &'a [Key],
    ) -> (Vec<(&'a Key, Result<Outcome, ClientError>)>, u64) {
        let policy = bucket.conflict_policy;
        let bucket = &bucket.name;
        let strict = self.write.strictness.wanted();
        let options = PutOptions {
            w: self.write.w,
            strict,
            durability: self.write.durability,
            timeout,
            ..PutOptions::default()
        };
        let named: Vec<_> = keys.iter().map(|key| (bucket.clone(), key.clone())).collect();
        let mut outcomes = Vec::new();
        let mut written_keys = Vec::new();
        let mut writes = Vec::new();
        let mut bytes = 0;
        // Under last-writer-wins a tombstone must rank just above what was read, or it would defeat a concurrent write.
        let origin = Origin::new(if policy == ConflictPolicy::Lww { 0 } else { now_ms() }, policy);
        // A listed key may exist only across a network partition. It gets an ordinary tombstone, as over HTTP.
        let deletes_missing = policy == ConflictPolicy::Lww && self.prefix.is_none() && !self.dry_run;
        for (key, got) in
            keys.iter().zip(client.get_any_batch(&named, &GetOptions { r: None, strict, timeout }).await)
        {
            let values = || got.iter().flat_map(|got| &got.siblings).flat_map(|sibling| &sibling.value);
            bytes += values().map(|value| value.len() as u64).sum::<u64>();
            match (values().count(), got) {
                (_, Err(error)) => outcomes.push((key, Err(error))),
                (0, _) if !deletes_missing => outcomes.push((key, Ok(Outcome::NotFound))),
                _ if self.dry_run => outcomes.push((key, Ok(Outcome::Deleted))),
                (values, Ok(got)) => {
                    let options = PutOptions { context: Some(got.context), ..options };
                    let write = BatchWrite::new(bucket.clone(), key.clone(), None, options);
                    writes.push(write.with_origin((values > 0).then_some(origin)));
                    written_keys.push((key, values > 0));
                }
            }
        }
        for ((key, is_found), written) in written_keys.into_iter().zip(client.write_batch(writes).await) {
            let outcome = match written {
                Ok(_) if !is_found => Ok(Outcome::NotFound),
                Err(error) if error.is_conflict() => Ok(Outcome::Kept),
                // There is a context only if the tombstone is all that is left.
                written => written.map(|written| written.context.map_or(Outcome::Kept, |_| Outcome::Deleted)),
            };
            outcomes.push((key, outcome));
        }
        (outcomes, bytes)
    }

    fn shown(&self, key: &Key) -> String {
        format!("`{}`", preview(&self.place.key_encoding.encode(key.as_bytes()), 80))
    }
}
