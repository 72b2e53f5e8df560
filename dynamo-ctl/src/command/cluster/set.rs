//! `cluster set`: changes the cluster-wide defaults.

use dynamo_types::level::Durability;
use dynamo_types::map::SIBLINGS_MAX_MOST;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::ClusterConfig;

use super::background::BackgroundArgs;
use crate::app::consent::announce;
use crate::args::bucket_settings::{bad_setting, check_quorums, value_limit};
use crate::members::freshness::require_current;
use crate::prelude::*;
use crate::schema::cluster::SettingsForm;
use crate::settings::defaults::cluster_warnings;
use crate::settings::effects::{self, Settings};
use crate::staging::stage_all;

/// Change the cluster's settings, which buckets and requests may override.
///
/// Settings that you omit keep their values. The members agree on the change as one version of the cluster
/// metadata. If the settings changed since they were read, or --if-version does not match, this changes
/// nothing and exits 5.
///
/// Notes name the requests that will fail with the new settings, at once or after the loss of a node or zone.
/// --dry-run prints them too.
///
/// R+W<=N is allowed with a warning. A new R or W is not retroactive: a write acknowledged at a smaller W may
/// stay under-replicated until anti-entropy repair. Q cannot be changed. Use `transfer limit` to throttle
/// background traffic.
///
/// --replicas stages a new replication factor, as `node join` stages a node: no data moves until `plan
/// commit`. If it needs more nodes, stage their joins first. R and W follow: a majority stays a majority, all
/// replicas stay all, and quorums that overlapped still do. The change is refused if a bucket's own R or W
/// would exceed N or stop overlapping. Change other settings in a separate call.
///
/// --replicas-per-zone with the current N makes N, R and W apply within each zone, and --replicas with the current N
/// undoes that. Both take effect at once, and only while there is one zone. See dynamo-sites(7).
///
/// Background work speeds up while requests meet --latency-objective, and slows down to --background-min
/// while they do not. Changes take effect at once. `background_percent_min` in node.toml raises the minimum
/// of one node.
///
/// A partition's primary coordinates its counters, hashes, sets and conditional writes. --no-primaries-in gives
/// that role to owners in other zones, at once and in all later plans. It moves no data.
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
    /// Switch to N replicas in every zone, or stage a new N if the cluster already has them.
    #[arg(long, value_name = "N", conflicts_with = "replicas", value_parser = clap::value_parser!(u8).range(1..=i64::from(Quorum::N_MAX)), allow_negative_numbers = true)]
    replicas_per_zone: Option<u8>,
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
    #[arg(long, value_name = "SIZE", value_parser = value_limit)]
    value_max: Option<u64>,
    /// Maximum number of siblings per key.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(SIBLINGS_MAX_MOST)), allow_negative_numbers = true)]
    siblings_max: Option<u32>,
    #[command(flatten)]
    background: BackgroundArgs,
    /// Zones whose nodes are not primaries, such as a distant site; without ZONES, no such zone.
    #[arg(long, value_name = "ZONES", value_delimiter = ',', num_args = 0..)]
    no_primaries_in: Option<Vec<Name>>,
    /// Apply only if the metadata version, shown by `cluster show`, still matches.
    #[arg(long, value_name = "VERSION")]
    if_version: Option<u64>,
    /// Only show the settings before and after, or with --replicas the resulting plan.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for ClusterSet {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cluster set --r 2 --w 2",
        "dynamo-ctl cluster set --durability buffered --dry-run",
        "dynamo-ctl cluster set --latency-objective 50ms --background-min 40%",
        "dynamo-ctl cluster set --siblings-max 16 --if-version 42",
        "dynamo-ctl cluster set --replicas 2 --dry-run",
        "dynamo-ctl cluster set --no-primaries-in",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.replicas.map(|_| "cluster set --replicas")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let replicas = self.replicas()?;
        let members = Members::find(app).await?;
        let local_quorums = self.replicas_per_zone.is_some();
        if let Some(replicas) = replicas {
            if members.replication().await?.local_quorums == local_quorums {
                return self.stage_replicas(app, &members, replicas).await;
            }
            check_switch(&members, replicas, local_quorums)?;
        }
        let map = members.map().await?;
        let mut before = members.settings().await?;
        let mut after = self.applied_to(before.clone());
        if replicas.is_some() {
            after.local_quorums = Some(local_quorums);
        } else if self.has_no_settings() {
            return Err(Problem::usage("no settings given")
                .with_hint("see `dynamo-ctl cluster set --help`")
                .into());
        }
        self.refuse_stale(&map)?;
        check(&after, &map)?;
        if let Some(zones) = &self.no_primaries_in {
            after.no_primary_zones = Some(zones.iter().cloned().collect());
        }
        after.background = self.background.applied_to(before.background)?;
        let n = map.quorum.n();
        let mut change = SettingsChange {
            dry_run: self.dry_run,
            changed: before != after,
            version: None,
            before: SettingsForm::new(n, before.clone()),
            after: SettingsForm::new(n, after.clone()),
        };
        if !change.changed {
            require_current(app)?;
        } else if !self.dry_run {
            announce(
                &mut app.output,
                &map.name,
                &format!("change {}", change.after.changes_since(&change.before)),
            );
        }
        cluster_warnings(n, &before, &after).iter().for_each(|warning| app.output.note(warning));
        let buckets = members.buckets().await?;
        let changes: Vec<_> =
            buckets.values().map(|bucket| [Settings(&before, bucket), Settings(&after, bucket)]).collect();
        effects::of(&members, &changes).await.iter().for_each(|effect| app.output.note(effect));
        if change.changed && !self.dry_run {
            if before.background == after.background {
                // A concurrent change of the pacing is then no conflict.
                before.background = None;
                after.background = None;
            }
            if before.no_primary_zones == after.no_primary_zones {
                before.no_primary_zones = None;
                after.no_primary_zones = None;
            }
            let command = Command::SetCluster {
                before: before.clone(),
                version: self.if_version,
                after: after.clone(),
            };
            change.version = Some(members.apply(app, &command, &["cluster show"]).await?);
        }
        let lines = change.lines();
        app.output.summary("cluster-set", change, lines, map.name.as_str())?;
        Ok(Exit::Ok)
    }
}

impl ClusterSet {
    /// N, from either flag.
    fn replicas(&self) -> Result<Option<u8>, Problem> {
        let Some(replicas) = self.replicas.or(self.replicas_per_zone) else { return Ok(None) };
        let flag = replicas_flag(self.replicas_per_zone.is_some());
        if self.sets_more_than_quorums() || self.if_version.is_some() {
            let error =
                format!("{flag} cannot be combined with other settings or --if-version; nothing was changed");
            return Err(Problem::usage(error)
                .because("it is staged for `plan commit`, while other settings apply at once")
                .with_hint(format!("run `dynamo-ctl cluster set {flag} {replicas}` by itself")));
        }
        Ok(Some(replicas))
    }

    async fn stage_replicas(&self, app: &mut App, members: &Members, replicas: u8) -> Result<Exit, Stop> {
        let before = members.view.quorum;
        let after = before.resized(replicas).map_err(|error| Problem::usage(error.to_string()))?;
        let r = self.r.unwrap_or(after.r());
        let w = self.w.unwrap_or(after.w());
        if (r, w) != (after.r(), after.w()) {
            let error = "--r and --w cannot be chosen together with --replicas; nothing was changed";
            return Err(bad_setting(error)
                .because(format!("the change takes {before} to {after}"))
                .with_hint("omit --r and --w, and set them when the operation has completed")
                .into());
        }
        stage_all(app, members, PlanQuery::new(Vec::new(), Some(replicas)), self.dry_run).await
    }

    fn has_no_settings(&self) -> bool {
        self.r.is_none() && self.w.is_none() && !self.sets_more_than_quorums()
    }

    fn sets_more_than_quorums(&self) -> bool {
        let Self { strict, sloppy, durability, value_max, siblings_max, .. } = self;
        !self.background.is_empty()
            || self.no_primaries_in.is_some()
            || *strict
            || *sloppy
            || (durability, value_max, siblings_max) != (&None, &None, &None)
    }

    fn applied_to(&self, mut config: ClusterConfig) -> ClusterConfig {
        config.r = self.r.unwrap_or(config.r);
        config.w = self.w.unwrap_or(config.w);
        config.durability = self.durability.unwrap_or(config.durability);
        config.value_bytes_max = self.value_max.unwrap_or(config.value_bytes_max);
        config.siblings_max = self.siblings_max.unwrap_or(config.siblings_max);
        config.strict = !self.sloppy && (self.strict || config.strict);
        config
    }

    fn refuse_stale(&self, map: &ClusterMap) -> Result<(), Problem> {
        match self.if_version.filter(|version| *version != map.version) {
            None => Ok(()),
            Some(read) => {
                let error = format!("the metadata version is now {}, not {read}", map.version);
                Err(Problem::new(Exit::Conflict, "stale-version", error)
                    .with_hint("run `dynamo-ctl cluster show` to see the current settings"))
            }
        }
    }
}

fn replicas_flag(local_quorums: bool) -> &'static str {
    if local_quorums { "--replicas-per-zone" } else { "--replicas" }
}

/// Checks that replicas per zone can be turned on or off.
fn check_switch(members: &Members, replicas: u8, local_quorums: bool) -> Result<(), Problem> {
    let n = members.view.quorum.n();
    let flag = replicas_flag(local_quorums);
    let effect = format!("{flag} turns replicas per zone {}", if local_quorums { "on" } else { "off" });
    if !members.with_lost().is_sorted_by(|one, other| one.zone == other.zone) {
        let remedy = if local_quorums {
            "move all members to one zone with `dynamo-ctl node zone`"
        } else {
            "retire the other sites"
        };
        return Err(Problem::refused(format!(
            "{effect}, which needs a cluster with one zone; nothing was changed"
        ))
        .with_hint(format!("first {remedy}; see dynamo-sites(7)")));
    }
    if replicas != n {
        return Err(bad_setting(format!(
            "{effect}, and N cannot change in the same step; nothing was changed"
        ))
        .with_hint(format!(
            "switch with `dynamo-ctl cluster set {flag} {n}`, or change only N with {}",
            replicas_flag(!local_quorums)
        )));
    }
    Ok(())
}

/// Validates the settings against the replication factor and the buckets' value size limits.
fn check(after: &ClusterConfig, map: &ClusterMap) -> Result<(), Problem> {
    check_quorums(Some(after.r), Some(after.w), map)?;
    let is_longer = |own: &u64| *own > after.value_bytes_max;
    match map.buckets.values().find(|bucket| bucket.value_bytes_max.as_ref().is_some_and(is_longer)) {
        Some(bucket) => Err(bad_setting(format!("bucket {} has a larger value size limit", bucket.name))
            .with_hint(format!("lower it first with `dynamo-ctl bucket set {} --value-max`", bucket.name))),
        None => Ok(()),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fake::FakeCluster;

    #[tokio::test]
    async fn a_replication_factor_is_staged_alone() {
        let cluster = FakeCluster::new();
        for (line, reason) in [
            ("cluster set --replicas 2 --strict", "cannot be combined"),
            ("cluster set --replicas 2 --if-version 1", "cannot be combined"),
            ("cluster set --replicas 5 --w 2", "N=3 R=2 W=2 to N=5 R=3 W=3"),
        ] {
            let refused = cluster.run(line).await;
            assert!(refused.code == 2 && refused.err.contains(reason), "{refused:?}");
        }
        let dry = cluster.run("cluster set --replicas 5 --dry-run").await;
        assert!(dry.code == 0 && dry.out.contains("resulting quorums: N=5 R=3 W=3"), "{dry:?}");
        assert_eq!(cluster.run("plan show").await.code, 4, "nothing was staged");

        let staged = cluster.run("cluster set --replicas 5 --r 3 --w 3").await;
        assert!(staged.code == 0 && staged.out.contains("replication factor 5"), "{staged:?}");
        assert_eq!(cluster.run("plan show -o json").await.json()["quorum_after"]["w"], 3);
        assert_eq!(cluster.run("node list -o json").await.json()["staged"], 1);
        assert!(cluster.run("plan clear").await.out.contains("replication factor 5"));
        assert_eq!(cluster.run("plan show").await.code, 4);
    }

    #[tokio::test]
    async fn only_given_settings_change_and_a_stale_version_is_rejected() {
        let cluster = FakeCluster::new();
        let dry = cluster.run("cluster set --w 3 --siblings-max 8 --dry-run").await;
        assert_eq!(dry.code, 0, "{dry:?}");
        assert!(dry.out.starts_with("would change:\n"), "{dry:?}");
        assert!(dry.out.contains("2 -> 3") && dry.out.contains("64 -> 8"), "{dry:?}");
        assert!(cluster.with(|fake| fake.commands.is_empty()));
        for (code, line) in
            [(2, "cluster set"), (2, "cluster set --w 4"), (5, "cluster set --w 3 --if-version 4711")]
        {
            assert_eq!(cluster.run(line).await.code, code, "{line}");
        }
        assert!(cluster.with(|fake| fake.commands.is_empty()));

        let loose = cluster.run("cluster set --r 1 --w 1 --durability buffered -o json").await;
        assert_eq!(loose.code, 0, "{loose:?}");
        assert!(loose.err.contains("R=1 + W=1 <= N=3: a read may miss an acknowledged write"), "{loose:?}");
        assert!(loose.err.contains("buffered durability, a power failure"), "{loose:?}");
        assert_eq!(loose.json()["after"]["overlaps"], false);
        let requests = cluster.with(|fake| std::mem::take(&mut fake.commands));
        let [Command::SetCluster { before, version: None, after }] = requests.as_slice() else {
            panic!("{requests:?}")
        };
        assert_eq!((before.r, before.w, after.r, after.w), (2, 2, 1, 1));
        assert_eq!(after.siblings_max, before.siblings_max, "what is not named stays");
    }
}
