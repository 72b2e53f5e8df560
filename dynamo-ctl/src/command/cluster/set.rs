//! `cluster set`: changes the cluster-wide defaults.

use shared::key::VALUE_BYTES_MAX;
use shared::level::Durability;
use shared::map::{ClusterSettings, SIBLINGS_MAX_MOST};
use shared::quorum::Quorum;
use shared::wire::admin::{Admin, Done};
use shared::wire::control::Command;
use shared::wire::replication::PlanQuery;

use super::tuning::TuningArgs;
use crate::command::plan::staging::stage_all;
use crate::form::cluster::SettingsForm;
use crate::members::{strange, until_known};
use crate::prelude::*;
use crate::units::size;

/// Change the cluster's settings, which buckets and requests may override.
///
/// Settings that you omit keep their values. The members agree on the change as one version of the cluster
/// metadata. If the settings changed since they were read, or --if-version does not match, this changes
/// nothing and exits 5.
///
/// R+W<=N is allowed with a warning. A new R or W is not retroactive: a write acknowledged at a smaller W may
/// stay under-replicated until anti-entropy repair. Q cannot be changed. Use `transfer limit` to throttle
/// ring changes.
///
/// --replicas stages a new replication factor, as `node join` stages a node: no data moves until `plan
/// commit`. If it needs more nodes, stage their joins first. R and W follow: a majority stays a majority, all
/// replicas stay all, and quorums that overlapped still do. The change is refused if a bucket's own R or W
/// would exceed N or stop overlapping. Change other settings in a separate call.
///
/// Background work speeds up while requests meet --latency-objective, and slows down to --background-min
/// while they do not. Changes take effect at once. `background_percent_min` in node.toml raises the minimum
/// of one node.
#[derive(Debug, Args)]
pub(super) struct ClusterSet {
    /// Read quorum, from 1 to N.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..), allow_negative_numbers = true)]
    r: Option<u8>,
    /// Write quorum, from 1 to N.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..), allow_negative_numbers = true)]
    w: Option<u8>,
    /// Stage a new replication factor, for `plan commit`.
    #[arg(long, value_name = "N", aliases = ["n", "replication-factor"], value_parser = clap::value_parser!(u8).range(1..=i64::from(Quorum::N_MAX)), allow_negative_numbers = true)]
    replicas: Option<u8>,
    /// Use strict quorums: count only a key's owners, never fallback nodes.
    #[arg(long, conflicts_with = "sloppy")]
    strict: bool,
    /// Use sloppy quorums: fallback nodes count in place of unreachable owners.
    #[arg(long)]
    sloppy: bool,
    /// When a replica acknowledges a write: synced or buffered.
    #[arg(long, value_name = "LEVEL")]
    durability: Option<Durability>,
    /// Maximum value size.
    #[arg(long, value_name = "SIZE", value_parser = value_max)]
    value_max: Option<u64>,
    /// Maximum number of siblings per key.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(SIBLINGS_MAX_MOST)), allow_negative_numbers = true)]
    siblings_max: Option<u32>,
    #[command(flatten)]
    tuning: TuningArgs,
    /// Apply only if the metadata version, shown by `cluster show`, still matches.
    #[arg(long, value_name = "VERSION")]
    if_version: Option<u64>,
    /// Only show the settings before and after, or with --replicas the resulting plan.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Verb for ClusterSet {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cluster set --r 2 --w 2",
        "dynamo-ctl cluster set --durability buffered --dry-run",
        "dynamo-ctl cluster set --latency-objective 50ms --background-min 40%",
        "dynamo-ctl cluster set --siblings-max 16 --if-version 42",
        "dynamo-ctl cluster set --replicas 2 --dry-run",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.replicas.map(|_| "cluster set --replicas")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if let Some(replicas) = self.replicas {
            return self.stage_replicas(app, replicas).await;
        }
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let before = map.settings();
        let after = self.applied_to(before);
        if self.says_nothing() {
            return Err(Problem::usage("no settings given")
                .try_this("see `dynamo-ctl cluster set --help`")
                .into());
        }
        self.refuse_stale(&map)?;
        check(after, &map)?;
        let tuning = self.tuning.resolve(&members).await?;
        let retuned = tuning.filter(|(old, new)| old != new);
        let n = map.quorum.n();
        let mut change = SettingsChange {
            dry_run: self.dry_run,
            changed: before != after || retuned.is_some(),
            version: None,
            before: SettingsForm::new(n, before, tuning.map(|(old, _)| old.background)),
            after: SettingsForm::new(n, after, tuning.map(|(_, new)| new.background)),
        };
        if change.changed && !self.dry_run {
            let version = self.if_version;
            let done = if let Some((old, new)) = retuned {
                members
                    .command(app, &Command::Configure { version, before: (before, old), after: (after, new) })
                    .await?
            } else {
                members.change(app, &Admin::SetCluster { before, version, after }).await?
            };
            let Done::Set { version } = done else {
                return Err(strange().into());
            };
            change.version = Some(version);
            until_known(app, &members, version).await;
        }
        warn(&mut app.output, before, after, &change);
        let lines = change.lines();
        app.output.fact("cluster-set", change, lines, map.name.as_str())?;
        Ok(Exit::Ok)
    }
}

impl ClusterSet {
    async fn stage_replicas(&self, app: &mut App, replicas: u8) -> Result<Exit, Stop> {
        if self.sets_more_than_quorums() || self.if_version.is_some() {
            let error =
                "--replicas cannot be combined with other settings or --if-version; nothing was changed";
            return Err(Problem::usage(error)
                .because("it is staged for `plan commit`, while other settings apply at once")
                .try_this(format!("run `dynamo-ctl cluster set --replicas {replicas}` by itself"))
                .into());
        }
        let members = Members::find(app).await?;
        let before = members.view.quorum;
        let after = before.resized(replicas).map_err(|error| Problem::usage(error.to_string()))?;
        let (r, w) = (self.r.unwrap_or(after.r()), self.w.unwrap_or(after.w()));
        if (r, w) != (after.r(), after.w()) {
            let error = "--r and --w cannot be chosen together with --replicas; nothing was changed";
            return Err(Problem::new(Exit::Usage, "bad-setting", error)
                .because(format!("the change takes {before} to {after}"))
                .try_this("omit --r and --w, and set them when the operation has completed")
                .into());
        }
        stage_all(app, &members, PlanQuery::new(Vec::new(), Some(replicas)), self.dry_run).await
    }

    fn says_nothing(&self) -> bool {
        self.r.is_none() && self.w.is_none() && !self.sets_more_than_quorums()
    }

    fn sets_more_than_quorums(&self) -> bool {
        let Self { strict, sloppy, durability, value_max, siblings_max, .. } = self;
        !self.tuning.is_empty()
            || *strict
            || *sloppy
            || (durability, value_max, siblings_max) != (&None, &None, &None)
    }

    fn applied_to(&self, before: ClusterSettings) -> ClusterSettings {
        ClusterSettings {
            r: self.r.unwrap_or(before.r),
            w: self.w.unwrap_or(before.w),
            strict: if self.sloppy { false } else { self.strict || before.strict },
            durability: self.durability.unwrap_or(before.durability),
            value_bytes_max: self.value_max.unwrap_or(before.value_bytes_max),
            siblings_max: self.siblings_max.unwrap_or(before.siblings_max),
        }
    }

    fn refuse_stale(&self, map: &ClusterMap) -> Result<(), Problem> {
        match self.if_version.filter(|version| *version != map.version) {
            None => Ok(()),
            Some(read) => {
                let error = format!("the metadata version is now {}, not {read}", map.version);
                Err(Problem::new(Exit::Conflict, "stale-version", error)
                    .try_this("run `dynamo-ctl cluster show` to see the current settings"))
            }
        }
    }
}

/// Validates the settings against the replication factor and the buckets' value size limits.
fn check(after: ClusterSettings, map: &ClusterMap) -> Result<(), Problem> {
    let wrong = |error: String| Problem::new(Exit::Usage, "bad-setting", error);
    map.quorum.with(Some(after.r), Some(after.w)).map_err(|error| {
        let max = map.quorum.n();
        wrong(format!("{0}={1} is out of range: {0} must be between 1 and N={max}", error.name, error.given))
    })?;
    let is_longer = |own: &u64| *own > after.value_bytes_max;
    match map.buckets.values().find(|bucket| bucket.value_bytes_max.as_ref().is_some_and(is_longer)) {
        Some(bucket) => Err(wrong(format!("bucket {} has a larger value size limit", bucket.name))
            .try_this(format!("lower it first with `dynamo-ctl bucket set {} --value-max`", bucket.name))),
        None => Ok(()),
    }
}

fn value_max(text: &str) -> Result<u64, String> {
    match size(text)? {
        0 => Err("must be greater than zero".to_owned()),
        bytes if bytes > VALUE_BYTES_MAX as u64 => {
            Err(format!("must be at most {}", bytes_for_people(VALUE_BYTES_MAX as u64)))
        }
        bytes => Ok(bytes),
    }
}

/// Machine-readable result of `cluster set`.
#[derive(Debug, Serialize)]
struct SettingsChange {
    dry_run: bool,
    changed: bool,
    /// The metadata version that has the change; null if nothing changed.
    version: Option<u64>,
    before: SettingsForm,
    after: SettingsForm,
}

impl SettingsChange {
    fn lines(&self) -> Vec<String> {
        let what = match (self.changed, self.dry_run) {
            (false, _) => "unchanged:".to_owned(),
            (true, true) => "would change:".to_owned(),
            (true, false) => "changed:".to_owned(),
        };
        std::iter::once(what).chain(self.after.lines_since(&self.before)).collect()
    }
}

/// Warns about consequences of the change that are easy to overlook.
fn warn(output: &mut Output, before: ClusterSettings, after: ClusterSettings, change: &SettingsChange) {
    if let Some(warning) = change.after.warning() {
        output.note(&warning);
    }
    if after.w > before.w || after.r < before.r {
        output.note(
            "earlier writes may be on too few replicas for the new quorums; run `dynamo-ctl repair start`",
        );
    }
    if after.durability == Durability::Buffered && before.durability != Durability::Buffered {
        output.note("with buffered durability, a power failure can lose recently acknowledged writes");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::FakeCluster;

    #[tokio::test]
    async fn background_settings_are_refused_until_the_upgrade_is_finished() {
        let stage = FakeCluster::new();
        stage.with(|fake| fake.view.protocol = shared::wire::Protocol::numbered(2));
        let refused = stage.run("cluster set --w 3 --latency-objective 50ms").await;
        assert!(refused.code == 9 && refused.err.contains("upgrade finish"), "{refused:?}");
        assert!(stage.with(|fake| fake.told.is_empty()));
    }

    #[tokio::test]
    async fn a_replication_factor_is_staged_alone_and_only_after_the_upgrade() {
        let stage = FakeCluster::new();
        for (line, reason) in [
            ("cluster set --replicas 2 --strict", "cannot be combined"),
            ("cluster set --replicas 2 --if-version 1", "cannot be combined"),
            ("cluster set --replicas 5 --w 2", "N=3 R=2 W=2 to N=5 R=3 W=3"),
        ] {
            let refused = stage.run(line).await;
            assert!(refused.code == 2 && refused.err.contains(reason), "{refused:?}");
        }
        let dry = stage.run("cluster set --replicas 5 --dry-run").await;
        assert!(dry.code == 0 && dry.out.contains("resulting quorums: N=5 R=3 W=3"), "{dry:?}");
        assert_eq!(stage.run("plan show").await.code, 4, "nothing was staged");

        let staged = stage.run("cluster set --replicas 5 --r 3 --w 3").await;
        assert!(staged.code == 0 && staged.out.contains("replication factor 5"), "{staged:?}");
        assert_eq!(stage.run("plan show -o json").await.json()["quorum_after"]["w"], 3);
        assert_eq!(stage.run("node list -o json").await.json()["staged"], 1);
        assert!(stage.run("plan clear").await.out.contains("replication factor 5"));
        assert_eq!(stage.run("plan show").await.code, 4);

        stage.with(|fake| fake.view.protocol = shared::wire::Protocol::numbered(2));
        for line in ["cluster set --replicas 5", "cluster set --replicas 5 --dry-run"] {
            let refused = stage.run(line).await;
            assert!(refused.code == 9 && refused.err.contains("upgrade finish"), "{refused:?}");
        }
    }

    #[tokio::test]
    async fn what_is_named_is_set_against_what_was_read_and_a_stale_version_changes_nothing() {
        let stage = FakeCluster::new();
        let dry = stage.run("cluster set --w 3 --siblings-max 8 --dry-run").await;
        assert_eq!(dry.code, 0, "{dry:?}");
        assert!(dry.out.starts_with("would change:\n"), "{dry:?}");
        assert!(dry.out.contains("2 -> 3") && dry.out.contains("64 -> 8"), "{dry:?}");
        assert!(stage.with(|fake| fake.told.is_empty()));
        for (code, line) in
            [(2, "cluster set"), (2, "cluster set --w 4"), (5, "cluster set --w 3 --if-version 4711")]
        {
            assert_eq!(stage.run(line).await.code, code, "{line}");
        }
        assert!(stage.with(|fake| fake.told.is_empty()));

        let loose = stage.run("cluster set --r 1 --w 1 --durability buffered -o json").await;
        assert_eq!(loose.code, 0, "{loose:?}");
        assert!(loose.err.contains("R=1 + W=1 <= N=3: a read may miss an acknowledged write"), "{loose:?}");
        assert!(loose.err.contains("buffered durability, a power failure"), "{loose:?}");
        assert_eq!(loose.json()["after"]["overlaps"], false);
        let told = stage.with(|fake| std::mem::take(&mut fake.told));
        let [Admin::SetCluster { before, version: None, after }] = told.as_slice() else {
            panic!("{told:?}")
        };
        assert_eq!((before.r, before.w, after.r, after.w), (2, 2, 1, 1));
        assert_eq!(after.siblings_max, before.siblings_max, "what is not named stays");
    }
}
