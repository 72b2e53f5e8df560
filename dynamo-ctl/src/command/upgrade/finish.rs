//! `upgrade finish`: raises the cluster's protocol, which rules out a downgrade.

use crate::app::consent::{Confirm, announce};
use crate::command::upgrade::running::{behind, common_protocol, newest, releases};
use crate::prelude::*;

/// Finish an upgrade, and enable the new release's features.
///
/// This cannot be undone. Older releases can then neither open a member's data nor join, so a downgrade
/// requires a new cluster and an import. It raises the cluster to the newest protocol that all members
/// support, and changes nothing unless every member is reachable. Confirm with the cluster's name, at the prompt or with --confirm.
#[derive(Debug, Args)]
pub(super) struct UpgradeFinish {
    #[command(flatten)]
    confirm: Confirm,
    /// Only show what would change.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for UpgradeFinish {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl upgrade finish",
        "dynamo-ctl upgrade finish --dry-run",
        "dynamo-ctl upgrade finish --confirm=prod",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let running = releases(app, &members).await;
        let before = members.view.protocol;
        let newest = newest(&running);
        let Some(after) = common_protocol(&running).filter(|&common| common > before || common == newest)
        else {
            let blockers = behind(&running, newest).join("; ");
            return Err(Problem::new(
                Exit::Refused,
                "blocked",
                "the upgrade cannot be finished yet; nothing was changed",
            )
            .because(blockers)
            .with_hint("run `dynamo-ctl upgrade show` to see each member's release")
            .into());
        };
        let name = &members.view.name;
        let mut finished = Finished {
            dry_run: self.dry_run,
            changed: before < after,
            version: None,
            before: before.number(),
            after: before.max(after).number(),
        };
        if finished.changed && !self.dry_run {
            announce(&mut app.output, name, &format!("raise the protocol from {before} to {after}"));
            app.output.note("older releases will no longer be able to join or open a member's data; this cannot be undone");
            self.confirm.wait(&mut app.output, name).await?;
            finished.version =
                Some(members.apply(app, &Command::FinishUpgrade(after), &["upgrade show"]).await?);
        }
        let line = match (finished.changed, self.dry_run) {
            (false, _) => format!("{name} is already at protocol {after}: there is no upgrade to finish"),
            (true, true) => format!(
                "would raise the protocol of {name} from {before} to {after}; this rules out a downgrade"
            ),
            (true, false) => format!("upgrade finished: {name} is at protocol {after}"),
        };
        let name = name.to_string();
        app.output.summary("upgrade-finished", finished, vec![line], &name)?;
        Ok(Exit::Ok)
    }
}

/// Machine-readable result of `upgrade finish`.
#[derive(Debug, Serialize)]
struct Finished {
    dry_run: bool,
    changed: bool,
    /// The metadata version that has the change; null if nothing changed.
    version: Option<u64>,
    before: u16,
    after: u16,
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::Protocol;
    use dynamo_types::wire::control::{Command, Query, Report};

    use crate::schema::sample::whoami;
    use crate::tests::fake::FakeCluster;

    #[tokio::test]
    async fn finishing_needs_the_cluster_name_as_confirmation() {
        let cluster = FakeCluster::new();
        cluster.with(|fake| {
            fake.view.protocol = Protocol::FIRST;
            fake.view.nodes.truncate(2);
            fake.queries = Box::new(|number, query| match query {
                Query::Whoami => Some(Ok(Report::Whoami(whoami(number as u64 + 1)))),
                _ => None,
            });
        });
        let unconfirmed = cluster.run("upgrade finish").await;
        assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
        assert!(
            unconfirmed.err.contains("cannot be undone") && unconfirmed.err.contains("--confirm=prod"),
            "{unconfirmed:?}"
        );
        let dry = cluster.run("upgrade finish --dry-run").await;
        let newest = u64::from(Protocol::NEWEST.number());
        assert!(
            dry.out.starts_with(&format!("would raise the protocol of prod from 1 to {newest}")),
            "{dry:?}"
        );
        assert!(cluster.with(|fake| fake.commands.is_empty()));

        let finished = cluster.run("upgrade finish --confirm=prod -o json").await;
        assert_eq!((finished.code, finished.json()["after"].as_u64()), (0, Some(newest)), "{finished:?}");
        let requests = cluster.with(|fake| std::mem::take(&mut fake.commands));
        assert_eq!(requests, [Command::FinishUpgrade(Protocol::NEWEST)]);
    }

    #[tokio::test]
    async fn members_of_two_releases_are_raised_to_the_protocol_of_the_older() {
        let cluster = FakeCluster::new();
        cluster.with(|fake| {
            fake.view.protocol = Protocol::FIRST;
            fake.view.nodes.truncate(2);
            fake.queries = Box::new(|number, query| {
                let mut whoami = whoami(number as u64 + 1);
                whoami.speaks = if number == 0 { Protocol::OLDEST_LIVE } else { Protocol::NEWEST };
                matches!(query, Query::Whoami).then_some(Ok(Report::Whoami(whoami)))
            });
        });
        let finished = cluster.run("upgrade finish --confirm=prod").await;
        assert_eq!(finished.code, 0, "{finished:?}");
        let requests = cluster.with(|fake| std::mem::take(&mut fake.commands));
        assert_eq!(requests, [Command::FinishUpgrade(Protocol::OLDEST_LIVE)]);

        cluster.with(|fake| fake.view.protocol = Protocol::OLDEST_LIVE);
        let blocked = cluster.run("upgrade finish --confirm=prod").await;
        assert!(blocked.err.contains("node-1 still runs release"), "{blocked:?}");
    }
}
