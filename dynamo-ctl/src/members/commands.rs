//! Sends commands to the cluster, and waits for their effect to reach every member.

use std::time::Duration;

use dynamo_types::wire::admin::Done;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;

use super::freshness::check_may_send;
use super::{Members, node_error, unexpected_response};
use crate::app::App;
use crate::exit::Exit;
use crate::poll::Poller;
use crate::problem::{Problem, StateAfter, Stop};
use crate::text::join_truncated;

/// How long to wait for a change to propagate before listing the members that lack it.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Short, so that a dead node does not delay the command.
const POLL_TIMEOUT: Duration = Duration::from_millis(500);

const NO_MAJORITY_HINT: &str = "Within 10 s of a majority returning, `dynamo-ctl audit list` shows the outcome. If the \
     members are permanently lost, see `dynamo-ctl plan commit --without-majority`";

impl Members {
    /// Sends a command to one member. If the response is lost, it is not retried, and the hint names the
    /// subcommands in `shown_by`, which show whether it was applied.
    pub async fn command(&self, app: &mut App, command: &Command, shown_by: &[&str]) -> Result<Done, Stop> {
        check_may_send(app, command)?;
        let addresses: Vec<String> = self.order.iter().map(ToString::to_string).collect();
        app.administrator_at(&addresses).await?.command(&self.order, command).await.map_err(|error| {
            let mut problem = Problem::from(error);
            if problem.outcome == StateAfter::Unknown {
                problem.cause = problem.cause_text().map(|who| format!("{}; {who}", problem.error));
                problem.error = "outcome unknown: the change may or may not have been made".into();
                let check = format!("check before retrying: `dynamo-ctl {}`", shown_by.join("`, `"));
                problem.hint = Some(if problem.exit == Exit::Quorum {
                    format!("{check}. {NO_MAJORITY_HINT}")
                } else {
                    check
                });
            }
            problem.into()
        })
    }

    /// Like [`Self::command`], then waits for the change to propagate. Returns the new metadata version.
    pub async fn apply(&self, app: &mut App, command: &Command, shown_by: &[&str]) -> Result<u64, Stop> {
        let done = self.command(app, command, shown_by).await?;
        let (Done::Set { version } | Done::BucketDeleted { version }) = done else {
            return Err(unexpected_response().into());
        };
        self.await_propagation(app, version).await;
        Ok(version)
    }

    /// Sends a node-local command to each of `nodes` concurrently.
    pub async fn command_each(
        &self,
        app: &mut App,
        nodes: &[NodeView],
        command: &Command,
    ) -> Result<Vec<Result<Done, Problem>>, Stop> {
        let addresses: Vec<String> = nodes.iter().map(|node| node.address.to_string()).collect();
        let administrator = app.administrator_at(&addresses).await?;
        let send = async |node: &NodeView| {
            administrator
                .command(&[node.address], command)
                .await
                .map_err(|error| node_error(&node.name, error))
        };
        Ok(join_all(nodes.iter().map(send)).await)
    }

    /// Waits for every responding member to reach this metadata version, so that the next command sees the change
    /// on any node.
    pub async fn await_propagation(&self, app: &mut App, version: u64) {
        let observer = self.observer.clone().with_timeout(POLL_TIMEOUT);
        let name_if_behind = async |node: &NodeView| {
            let whoami = observer.whoami(node.address).await.ok()?;
            (whoami.state_version < Some(version)).then(|| node.name.clone())
        };
        let poller = Poller::new(POLL_INTERVAL, Some(PROPAGATION_TIMEOUT));
        loop {
            let up = self.members().filter(|node| node.liveness != Some(Liveness::Down));
            let behind: Vec<_> = join_all(up.map(&name_if_behind)).await.into_iter().flatten().collect();
            if behind.is_empty() {
                return;
            }
            if !poller.again().await {
                let behind = join_truncated(&behind, 8);
                return app
                    .output
                    .note(&format!("the change has not reached {behind} yet; it will propagate by gossip"));
            }
        }
    }
}
