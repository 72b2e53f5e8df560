//! `bucket set`: creates a bucket, or changes how it is read and written.

use shared::id::BucketId;
use shared::map::{Bucket, ConflictPolicy};
use shared::wire::admin::{BucketExpects, BucketPatch, Done};
use shared::wire::options::{BucketOptions, BucketOptionsPatch};

use crate::command::bucket::convert;
use crate::command::bucket::setting::{Settings, check, patched};
use crate::command::place::unknown_bucket;
use crate::form::bucket::BucketForm;
use crate::members::{strange, until_known};
use crate::prelude::*;

/// Create a bucket, or change its settings.
///
/// Omitted settings keep their values; a new bucket inherits them from the cluster. R+W<=N is allowed with a
/// warning: a read may then miss an acknowledged write. The conflict policy, the time to live and the limits
/// apply to later writes only.
#[derive(Debug, Args)]
pub(super) struct BucketSet {
    /// The bucket.
    #[arg(value_name = "BUCKET")]
    bucket: Name,
    /// Only create the bucket; exit 5 if it exists.
    #[arg(long, conflicts_with = "no_create")]
    create: bool,
    /// Only change the bucket; exit 4 if it does not exist.
    #[arg(long)]
    no_create: bool,
    /// Show the old and new settings, without changing them.
    #[arg(short = 'n', long)]
    dry_run: bool,
    #[command(flatten)]
    settings: Settings,
}

impl Verb for BucketSet {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl bucket set carts",
        "dynamo-ctl bucket set sessions --ttl 1h --r 1 --create",
        "dynamo-ctl bucket set clicks --conflicts lww --durability buffered --dry-run",
        "dynamo-ctl bucket set carts --w default --strict=default --no-create",
        "dynamo-ctl bucket set uploads --quota-bytes 10GiB --quota-keys 1000000",
        "dynamo-ctl bucket set locks --linearizable",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (patch, options) = (self.settings.patch(), self.settings.options());
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let before = map.bucket_named(&self.bucket);
        if before.is_none() && self.no_create {
            return Err(unknown_bucket(&map, &self.bucket).into());
        }
        if before.is_some() && self.create {
            return Err(self.exists().into());
        }
        if before.is_some() && patch == BucketPatch::default() && options == BucketOptionsPatch::default() {
            let nothing = format!("no settings given for existing bucket {}", self.bucket);
            return Err(Problem::usage(nothing).try_this("see `dynamo-ctl bucket set --help`").into());
        }
        check(&patch, &map)?;
        let was = before.map_or_else(|| Bucket::plain(self.bucket.clone()), |(_, bucket)| bucket.clone());
        let is = patched(&was, &patch);
        let old_options = self.current_options(&members, before.map(|(id, _)| id)).await?;
        let new_options = options.apply(old_options);
        if let Some((id, bucket)) = before.filter(|_| new_options.linearizable && !old_options.linearizable) {
            convert::check(app, &members, id, bucket).await?;
        }
        let mut change = BucketChange {
            dry_run: self.dry_run,
            created: before.is_none(),
            changed: before.is_none() || was != is || old_options != new_options,
            version: None,
            before: before
                .map(|(id, bucket)| BucketForm::new(Some(id), bucket, &map).with_options(old_options)),
            after: BucketForm::new(before.map(|(id, _)| id), &is, &map).with_options(new_options),
        };
        if change.changed && !self.dry_run {
            let done = members.set_bucket(app, &self.bucket, self.expects(), patch, options).await?;
            let Done::BucketSet { version, id, is_new } = done else {
                return Err(strange().into());
            };
            change.version = Some(version);
            change.created = is_new;
            change.after.id = id.to_string();
            until_known(app, &members, version).await;
        }
        warn(&mut app.output, &was, &is, &change);
        let lines = change.lines();
        app.output.fact("bucket-set", change, lines, self.bucket.as_str())?;
        Ok(Exit::Ok)
    }
}

impl BucketSet {
    /// The bucket's options, after checking that the cluster supports changing them.
    async fn current_options(
        &self,
        members: &Members,
        id: Option<BucketId>,
    ) -> Result<BucketOptions, Problem> {
        let patch = self.settings.options();
        let all = if patch == BucketOptionsPatch::default() {
            // The options are only displayed, so an error is not fatal.
            members.bucket_options().await.unwrap_or_default()
        } else {
            members.require_bucket_options()?;
            members.bucket_options().await?
        };
        Ok(id.and_then(|id| all.get(&id).copied()).unwrap_or_default())
    }

    fn expects(&self) -> BucketExpects {
        match (self.create, self.no_create) {
            (true, _) => BucketExpects::Absent,
            (_, true) => BucketExpects::Present,
            _ => BucketExpects::Either,
        }
    }

    fn exists(&self) -> Problem {
        let error = format!("bucket {} already exists", self.bucket);
        Problem::new(Exit::Conflict, "bucket-exists", error)
            .try_this(format!("run `dynamo-ctl bucket show {}` to see its settings", self.bucket))
    }
}

/// Machine-readable result of `bucket set`.
#[derive(Debug, Serialize)]
struct BucketChange {
    dry_run: bool,
    created: bool,
    changed: bool,
    /// The metadata version that has the change; null if nothing changed.
    version: Option<u64>,
    before: Option<BucketForm>,
    after: BucketForm,
}

impl BucketChange {
    fn lines(&self) -> Vec<String> {
        let what = match (self.changed, self.created, self.dry_run) {
            (false, ..) => "unchanged:",
            (_, true, true) => "would create:",
            (_, false, true) => "would change:",
            (_, true, false) => "created:",
            (_, false, false) => "changed:",
        };
        let settings = match &self.before {
            Some(before) => self.after.lines_since(before),
            // `lines_since` omits the warning, which is printed separately as a note.
            None => self.after.lines_since(&self.after),
        };
        std::iter::once(what.to_owned()).chain(settings).collect()
    }
}

/// Warns about consequences of the change that are easy to overlook.
fn warn(output: &mut Output, was: &Bucket, is: &Bucket, change: &BucketChange) {
    if let Some(warning) = change.after.warning() {
        output.note(&warning);
    }
    if was.conflict_policy != is.conflict_policy && is.conflict_policy == ConflictPolicy::Lww {
        output.note(
            "lww keeps only the newest of concurrent writes, by the nodes' clocks; the others are lost",
        );
    }
    let holds_later = was.conflict_policy != is.conflict_policy
        || was.time_to_live_ms != is.time_to_live_ms
        || was.value_bytes_max != is.value_bytes_max;
    if holds_later && !change.created {
        output.note("the change applies to new writes only; existing values are not affected");
    }
}
