//! `repair quarantine restore`: writes quarantined values back, as siblings of any current value.

use std::collections::BTreeMap;

use dynamo_client::{Client, ConditionalOptions, GetOptions, Precondition, PutOptions};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::settings::BucketConfig;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Contents, Expiry, Operation};

use crate::command::repair::quarantine::drop::drop_all;
use crate::command::repair::quarantine::read::{Quarantine, QuarantinedKey, RestorableValue};
use crate::command::repair::quarantine::report::{Outcome, OutcomeRow, print};
use crate::command::repair::quarantine::selection::Selection;
use crate::data::types::errors::check;
use crate::expiry::time_to_live;
use crate::prelude::*;

/// Keys per batch. Each batch is restored, then deleted from the quarantine.
const BATCH_KEYS: usize = 64;

/// Restore quarantined records.
///
/// Every value is written without a context, so it replaces nothing: if the key has another value, the two
/// become siblings. A record leaves the quarantine only after that. Values keep their remaining TTL.
///
/// A counter is restored as its number. A set or a map is restored whole, and only if the key is missing.
///
/// A value is skipped if the key already has it, if it has expired, or if the key has a value in a
/// last-writer-wins or linearizable bucket. Corrupt records cannot be restored. Exits 3 if some records could
/// not be restored, or some members do not respond.
#[derive(Debug, Args)]
pub(super) struct QuarantineRestore {
    #[command(flatten)]
    selection: Selection,
    /// Only list the records that would be restored.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for QuarantineRestore {
    const EFFECT: Effect = Effect::changes::<OutcomeRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair quarantine restore cart:42",
        "dynamo-ctl repair quarantine restore --all --node node-3",
        "dynamo-ctl repair quarantine restore --all --dry-run -o json",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let (held, missing) = Quarantine::select(app, &members, &map, &self.selection).await?;
        let client = app.client_for_writes(self.dry_run).await?;
        let buckets = members.buckets().await?;
        let restore = Restore { client, map, buckets, dry_run: self.dry_run, timeout: app.timeout() };
        let mut lines = Vec::new();
        for held in held.chunks(BATCH_KEYS) {
            let first = lines.len();
            for held in held {
                lines.push(restore.line(held).await);
            }
            let fresh = lines.get_mut(first..).unwrap_or_default();
            if !self.dry_run {
                drop_restored(app, &members, held, fresh).await?;
            }
        }
        print(&mut app.output, "quarantine-restored", self.dry_run, lines, missing)
    }
}

/// Deletes the successfully restored keys from the quarantine.
async fn drop_restored(
    app: &mut App,
    members: &Members,
    held: &[QuarantinedKey],
    lines: &mut [OutcomeRow],
) -> Result<(), Stop> {
    let restored = held.iter().zip(lines.iter()).filter(|(_, line)| line.outcome == Outcome::Restored);
    let restored: Vec<_> = restored.map(|(held, _)| (held, held.nodes.iter().collect())).collect();
    let failed = drop_all(app, members, restored.into_iter()).await?;
    for (held, line) in held.iter().zip(lines) {
        if let Some(problem) = failed.get(&(held.bucket, held.key.clone())) {
            let error = "the key was restored, but its quarantined copy could not be deleted";
            line.fail(Problem::new(problem.exit, problem.code, error).because(problem.why()));
        }
    }
    Ok(())
}

/// The state needed to write quarantined keys back.
struct Restore {
    client: Client,
    map: ClusterMap,
    buckets: BTreeMap<BucketId, BucketConfig>,
    dry_run: bool,
    timeout: Duration,
}

impl Restore {
    /// Restores one key, and returns its result.
    async fn line(&self, held: &QuarantinedKey) -> OutcomeRow {
        let outcome = if self.dry_run { Outcome::WouldRestore } else { Outcome::Restored };
        let mut line = OutcomeRow::new(held, outcome, &self.map);
        match self.write_back(held, &mut line).await {
            Ok(()) if !held.corrupt.is_empty() => line.fail(corrupt(held)),
            Ok(()) => {}
            Err(problem) => line.fail(problem),
        }
        line
    }

    async fn write_back(&self, held: &QuarantinedKey, line: &mut OutcomeRow) -> Result<(), Problem> {
        if held.nodes.is_empty() {
            return Ok(());
        }
        let Some(bucket) = self.buckets.get(&held.bucket) else {
            let error = format!("bucket {} no longer exists", held.bucket);
            return Err(Problem::new(Exit::NotFound, "unknown-bucket", error));
        };
        let is_over =
            |held: &&RestorableValue| held.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms());
        let (expired, current): (Vec<&RestorableValue>, Vec<&RestorableValue>) =
            held.values.iter().partition(is_over);
        let is_alive = |(_, expires_ms): &&(_, Option<u64>)| expires_ms.is_none_or(|at| at > now_ms());
        let collections: Vec<_> = held.collections.iter().filter(is_alive).collect();
        line.values_expired = expired.len() + held.collections.len() - collections.len();
        if current.is_empty() && collections.is_empty() {
            return Ok(());
        }
        let get = GetOptions { timeout: Some(self.timeout), ..GetOptions::default() };
        let got = self.client.get_any(&bucket.name, &held.key, &get).await?;
        match (collections.as_slice(), current.is_empty()) {
            ([], _) => {}
            ([only], true) => {
                line.values_put +=
                    usize::from(self.put_collection(&bucket.name, &held.key, &got, only).await?);
                return Ok(());
            }
            _ => {
                let error = "the quarantined copies of the set or map differ";
                return Err(
                    Problem::new(Exit::Conflict, "would-replace", error).with_hint("choose one with --node")
                );
            }
        }
        for RestorableValue { value, expires_ms } in Self::missing(bucket, &got, current)? {
            if !self.dry_run {
                let time_to_live = Some(time_to_live(*expires_ms, now_ms()));
                // In a linearizable bucket, the context makes the put fail after a concurrent write.
                let context = bucket.linearizable.then(|| got.context.clone());
                let options = PutOptions {
                    context,
                    time_to_live,
                    timeout: Some(self.timeout),
                    ..PutOptions::default()
                };
                self.client.put(&bucket.name, &held.key, value.clone(), &options).await?;
            }
            line.values_put += 1;
        }
        Ok(())
    }

    /// Writes a set or map if the key is absent. Returns false if the key already has the same one.
    async fn put_collection(
        &self,
        bucket: &Name,
        key: &Key,
        got: &Got,
        (collection, expires_ms): &(Collection, Option<u64>),
    ) -> Result<bool, Problem> {
        let occupied =
            || Problem::new(Exit::Conflict, "would-replace", "restoring would overwrite the current value");
        match Contents::of(&got.siblings) {
            Contents::Absent if self.dry_run => return Ok(true),
            Contents::Absent => {}
            Contents::Collection(present, _) if present == *collection => return Ok(false),
            _ => return Err(occupied()),
        }
        let replace = Operation::Replace(collection.clone(), expires_ms.map_or(Expiry::Never, Expiry::At));
        let options = ConditionalOptions::default().with_timeout(self.timeout);
        let updated =
            self.client.apply(bucket, key, vec![Precondition::Absent], vec![replace], &options).await?;
        check(bucket, key, &updated)?;
        if updated.is_applied { Ok(true) } else { Err(occupied()) }
    }

    /// Returns the values that the key lacks. Fails if writing them would overwrite another value.
    fn missing<'a>(
        bucket: &BucketConfig,
        got: &Got,
        mut lacking: Vec<&'a RestorableValue>,
    ) -> Result<Vec<&'a RestorableValue>, Problem> {
        let existing: Vec<_> = got.siblings.iter().flat_map(|sibling| &sibling.value).collect();
        lacking.retain(|held| !existing.contains(&&held.value));
        let keeps_one = bucket.linearizable || bucket.conflict_policy == ConflictPolicy::Lww;
        let error = if keeps_one && !lacking.is_empty() && !existing.is_empty() {
            "restoring would overwrite the current value"
        } else if keeps_one && lacking.len() > 1 {
            "the quarantined record has several values"
        } else {
            return Ok(lacking);
        };
        Err(Problem::new(Exit::Conflict, "would-replace", error)
            .because(format!("the bucket {} keeps only the newest value", bucket.name)))
    }
}

fn corrupt(held: &QuarantinedKey) -> Problem {
    let who: Vec<&str> = held.corrupt.iter().map(|node| node.name.as_str()).collect();
    let error = format!("the quarantined record on {} is corrupt and cannot be read", who.join(", "));
    Problem::new(Exit::Other, "damaged", error).with_hint(
        "the key was repaired from other replicas if they had it; delete this copy with `dynamo-ctl repair quarantine drop`",
    )
}
