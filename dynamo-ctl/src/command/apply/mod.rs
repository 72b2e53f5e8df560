//! `apply`: makes a cluster match its file.

mod bootstrap;
mod declared;
mod difference;
mod ring_change;

use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::BucketConfig;

use self::bootstrap::Bootstrap;
use self::difference::{Action, BucketChange, Difference, Row, lost_members};
use self::ring_change::RingChange;
use crate::app::consent::{Confirm, announce, confirm_on_tty};
use crate::cluster_file::ClusterFile;
use crate::cluster_file::bucket::patch;
use crate::members::freshness::require_current;
use crate::operation::{WaitArgs, follow};
use crate::prelude::*;
use crate::settings::bucket::configure;
use crate::settings::convert;
use crate::settings::key_count::check_empty;
use crate::staging::report;

/// Create or change a cluster to match its file.
///
/// If all nodes are new, this bootstraps the cluster. Otherwise it shows the difference, asks for confirmation, runs all ring
/// changes as one plan, and waits for it. After an interruption, run it again. It uses the profile with the cluster's name, unless
/// you select another.
///
/// Nodes and buckets that are not in the file stay, unless you give --remove and confirm with the cluster's name. `default` and the
/// Redis databases are left alone unless the file lists them. A removed node that is down is declared lost, also during a ring
/// change, unless that could lose acknowledged writes.
///
/// A bucket that has keys is never deleted: use `bucket delete`. An omitted cluster setting is reset only if an earlier file
/// declared it. Otherwise its row shows the command that would. A listed bucket's omitted settings are always reset.
///
/// A node's address, ports and Redis databases change only when you install its bundle again and restart it. If they differ, or if a node does not
/// respond, the exit status is 3.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub(crate) struct Apply {
    /// The cluster file, or `-` for standard input; see dynamo-first-cluster(7).
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Only show the difference.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// Exit 10 if the cluster differs from the file.
    #[arg(long, requires = "dry_run")]
    exit_code: bool,
    /// Decommission the nodes that are not in the file, and delete such buckets if they are empty.
    #[arg(long)]
    remove: bool,
    /// Do not ask for confirmation, except to remove something.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    how: WaitArgs,
}

#[derive(Serialize)]
struct Applied {
    cluster: Name,
    dry_run: bool,
    /// Whether this run changed the cluster.
    changed: bool,
}

impl Subcommand for Apply {
    const EFFECT: Effect = Effect::changes::<Row>();
    const EXITS: Exits = &[
        exit::CONNECT,
        exit::WRITE,
        &[Exit::Partly, Exit::Degraded, Exit::NotFinished, Exit::OperationFailed],
    ];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl apply cluster.toml",
        "dynamo-ctl apply cluster.toml --dry-run --exit-code",
        "dynamo-ctl apply cluster.toml --remove --confirm=prod",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let file = ClusterFile::read(&self.file).await?;
        let is_current = app.profile().is_ok_and(|(name, _)| name == file.name);
        if app.global.profile.is_none() && !is_current && app.profiles()?.get(&file.name).is_ok() {
            app.global.profile = Some(file.name.clone());
            app.aim_advice();
        }
        app.check_may_monitor()?;
        if !self.dry_run {
            app.check_may_change()?;
        }
        let difference = match Bootstrap::find(app, &file).await? {
            Some(bootstrap) => self.create(app, &file, bootstrap).await?,
            None => self.update(app, &file).await?,
        };
        app.if_interrupted = None;
        if self.dry_run {
            difference.warnings.iter().for_each(|warning| app.output.note(warning));
        } else {
            declared::record(app, &file).await.map_err(incomplete)?;
        }
        let changed = !self.dry_run && has_work(&difference);
        let needs_install = difference.has(Action::Install);
        let differs = difference.rows.iter().any(|row| row.action != Action::Unknown);
        let line = match (differs, self.dry_run) {
            _ if difference.rows.is_empty() => format!("cluster {} matches the file", file.name),
            (false, _) => "the comparison is incomplete; nothing was changed:".to_owned(),
            (true, true) => "differences; nothing was changed:".to_owned(),
            (true, false) => if changed { "applied:" } else { "nothing was changed:" }.to_owned(),
        };
        let exit = if differs && self.exit_code {
            Exit::Degraded
        } else if difference.has(Action::Unknown) || (needs_install && !self.dry_run) {
            Exit::Partly
        } else {
            Exit::Ok
        };
        let head = Applied { cluster: file.name.clone(), dry_run: self.dry_run, changed };
        app.output.document(&Document { kind: "apply", head, lines: vec![line], items: difference.rows })?;
        if needs_install {
            app.output.note("for the nodes marked `install`, run `dynamo-ctl cluster prepare`, and install their bundles; a changed address, port or list of databases also needs `dynamo-ctl node restart`");
        }
        Ok(exit)
    }
}

fn has_work(difference: &Difference) -> bool {
    [Action::Create, Action::Change, Action::Remove].into_iter().any(|action| difference.has(action))
}

/// Says that a failure came after the first change.
fn incomplete(stop: Stop) -> Stop {
    let Stop::Problem(problem) = stop else { return stop };
    let error = format!("the file may be partly applied: {}", problem.error);
    let hint = problem.hint.iter().map(|hint| format!("{hint}; then ")).collect::<Vec<_>>().concat();
    Problem { error, ..*problem }
        .with_hint(format!("{hint}run the same command again to continue"))
        .after_change()
        .into()
}

impl Apply {
    async fn create(
        &self,
        app: &mut App,
        file: &ClusterFile,
        bootstrap: Bootstrap,
    ) -> Result<Difference, Stop> {
        let difference = Difference::of_new_cluster(file)?;
        if !self.dry_run {
            self.consent(app, file, &difference).await?;
            bootstrap.run(app).await?;
            let buckets = async {
                let members = Members::find(app).await?;
                let missing = Difference::between(app, file, &members, false).await?;
                configure_buckets(app, &members, missing.buckets.iter().collect()).await
            };
            buckets.await.map_err(incomplete)?;
        }
        Ok(difference)
    }

    async fn update(&self, app: &mut App, file: &ClusterFile) -> Result<Difference, Stop> {
        let mut members = Members::find(app).await?;
        if let Some(running) = members
            .view
            .operations
            .iter()
            .find(|operation| !operation.state.is_over())
            .map(|operation| operation.id)
        {
            app.output.note(&format!("operation {running} is still changing the ring"));
            // It may be waiting for them, and their removal supersedes it.
            let declares_loss = self.remove && lost_members(file, &members).next().is_some();
            if !self.dry_run && !declares_loss {
                follow(app, members, running, &self.how).await?;
                members = Members::find(app).await?;
            }
        }
        let difference = Difference::between(app, file, &members, self.remove).await?;
        let ring = if difference.ring == PlanQuery::default() {
            None
        } else {
            Some(RingChange::preview(app, &mut members, &difference.ring).await)
        };
        let ring = match ring.transpose() {
            Err(problem) if self.dry_run => {
                app.output.note(&format!("the ring cannot change yet: {}", problem.why()));
                None
            }
            ring => ring?,
        };
        ring.iter().for_each(|ring| app.output.eprint(&report::overview(&ring.plan)));
        if self.dry_run {
            return Ok(difference);
        }
        if !has_work(&difference) {
            require_current(app)?;
            return Ok(difference);
        }
        for BucketChange { before, after } in &difference.buckets {
            if let Some((id, before)) =
                before.as_ref().filter(|(_, before)| after.linearizable && !before.linearizable)
            {
                convert::check(app, &members, *id, before).await?;
            }
        }
        self.consent(app, file, &difference).await?;
        self.execute(app, members, &difference, ring).await.map_err(incomplete)?;
        Ok(difference)
    }

    async fn consent(
        &self,
        app: &mut App,
        file: &ClusterFile,
        difference: &Difference,
    ) -> Result<(), Problem> {
        announce(&mut app.output, &file.name, "make these changes:");
        app.output.eprint(&difference.rows.iter().map(|row| format!("  {row}")).collect::<Vec<_>>());
        difference.warnings.iter().for_each(|warning| app.output.note(warning));
        if difference.has(Action::Remove) || self.confirm.confirm.is_some() {
            self.confirm.wait(&mut app.output, &file.name).await?;
        } else {
            confirm_on_tty(&mut app.output, self.yes, "apply these changes?").await?;
        }
        app.if_interrupted =
            Some("the file may be partly applied; run the same command again to continue".to_owned());
        Ok(())
    }

    /// Deletion comes last, so that a failed run has deleted nothing.
    async fn execute(
        &self,
        app: &mut App,
        mut members: Members,
        difference: &Difference,
        ring: Option<RingChange>,
    ) -> Result<(), Stop> {
        // A bucket's R and W must fit the replication factor at every step.
        let fits =
            |change: &&BucketChange| change.after.r.max(change.after.w) <= Some(members.view.quorum.n());
        let (early, late): (Vec<_>, Vec<_>) = difference.buckets.iter().partition(fits);
        configure_buckets(app, &members, early).await?;
        if difference.ring.assumes_local_quorums {
            let before = members.settings().await?;
            let mut after = before.clone();
            after.local_quorums = Some(true);
            members
                .apply(app, &Command::SetCluster { before, version: None, after }, &["cluster show"])
                .await?;
        }
        if let Some(ring) = ring {
            ring.run(app, members, &self.how).await?;
            members = Members::find(app).await?;
            members.await_propagation(app, members.view.version).await;
        }
        let before = members.settings().await?;
        let after = difference.settings.applied_to(before.clone());
        if after != before {
            members
                .apply(app, &Command::SetCluster { before, version: None, after }, &["cluster show"])
                .await?;
        }
        configure_buckets(app, &members, late).await?;
        for (id, name) in &difference.deleted {
            // An application may have written to it during the prompt or the ring change.
            if let Err(why) = check_empty(app, &members, name).await {
                let problem = Problem::refused(format!("bucket {name} was not deleted")).because(why);
                return Err(problem
                    .with_hint(format!("to delete it, run `dynamo-ctl bucket delete {name}`"))
                    .into());
            }
            members.apply(app, &Command::DeleteBucket { bucket: *id }, &["bucket list"]).await?;
        }
        Ok(())
    }
}

async fn configure_buckets(
    app: &mut App,
    members: &Members,
    changes: Vec<&BucketChange>,
) -> Result<(), Stop> {
    for BucketChange { before, after } in changes {
        let (expects, before) = match before {
            Some((_, before)) => (BucketExpects::Present, before.clone()),
            None => (BucketExpects::Absent, BucketConfig::new(after.name.clone())),
        };
        configure(app, members, &after.name, expects, patch(&before, after)).await?;
    }
    Ok(())
}
