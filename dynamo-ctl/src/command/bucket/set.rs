//! `bucket set`: creates a bucket, or changes how it is read and written.

use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};

use crate::app::consent::announce;
use crate::args::bucket_settings::{Settings, check};
use crate::cluster::buckets::unknown_bucket;
use crate::cluster_file::bucket::describe;
use crate::members::freshness::require_current;
use crate::prelude::*;
use crate::schema::bucket::BucketForm;
use crate::settings::bucket::{bucket_warnings, configure};
use crate::settings::convert;
use crate::settings::effects;

/// Create a bucket, or change its settings.
///
/// Omitted settings keep their values; a new bucket inherits them from the cluster. R+W<=N is allowed with a
/// warning: a read may then miss an acknowledged write. The conflict policy, the time to live and the limits
/// apply to later writes only.
///
/// Notes name the requests that will fail with the new settings, at once or after the loss of a node or zone.
/// --dry-run prints them too.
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

impl Subcommand for BucketSet {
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
        let patch = self.settings.patch();
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let buckets = members.buckets().await?;
        let before = buckets.iter().find(|(_, bucket)| bucket.name == self.bucket);
        if before.is_none() && self.no_create {
            return Err(unknown_bucket(&map, &self.bucket).into());
        }
        if before.is_some() && self.create {
            return Err(self.exists().into());
        }
        if before.is_some() && patch == BucketConfigPatch::default() {
            let nothing = format!("no settings given for existing bucket {}", self.bucket);
            return Err(Problem::usage(nothing).with_hint("see `dynamo-ctl bucket set --help`").into());
        }
        check(&patch, &map)?;
        let old = before.map_or_else(|| BucketConfig::new(self.bucket.clone()), |(_, bucket)| bucket.clone());
        let id = before.map(|(id, _)| *id);
        let new = patch.apply(&old);
        if let Some(error) = new.local_conditions_error() {
            let hint = if new.linearizable {
                "keep locks and sessions in separate buckets"
            } else {
                "add `--conflicts lww`, or `--local-conditions=false`"
            };
            return Err(Problem::refused(format!("{error}; nothing was changed")).with_hint(hint).into());
        }
        if let Some(id) = id
            && new.linearizable
            && !old.linearizable
        {
            convert::check(app, &members, id, &old).await?;
        }
        let mut change = BucketChange {
            dry_run: self.dry_run,
            created: before.is_none(),
            changed: before.is_none() || old != new,
            version: None,
            before: id.map(|id| BucketForm::new(Some(id), &old, &map)),
            after: BucketForm::new(id, &new, &map),
        };
        if !change.changed {
            require_current(app)?;
        } else if !change.created && !self.dry_run {
            let effect = format!("change bucket {}: {}", self.bucket, describe(Some(&old), &new));
            announce(&mut app.output, &map.name, &effect);
        }
        bucket_warnings(id.map(|_| &old), &new, map.quorum)
            .iter()
            .for_each(|warning| app.output.note(warning));
        let cluster = members.settings().await?;
        let effects =
            effects::of(&members, &[[&old, &new].map(|bucket| effects::Settings(&cluster, bucket))]).await;
        effects.iter().for_each(|effect| app.output.note(effect));
        if change.changed && !self.dry_run {
            let (version, id, is_new) = configure(app, &members, &self.bucket, self.expects(), patch).await?;
            change.version = Some(version);
            change.created = is_new;
            change.after.id = id.to_string();
        }
        let lines = change.lines();
        app.output.summary("bucket-set", change, lines, self.bucket.as_str())?;
        Ok(Exit::Ok)
    }
}

impl BucketSet {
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
            .with_hint(format!("run `dynamo-ctl bucket show {}` to see its settings", self.bucket))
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
