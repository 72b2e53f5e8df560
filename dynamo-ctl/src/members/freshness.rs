//! Keeps a command that changes something from taking a stale node's metadata for the cluster's.
//!
//! An unconfirmed view does not stop the command at once, since recovery has to work without a majority. It rules out destructive
//! changes of the metadata, and the conclusions that something does not exist or that there is nothing to do.

use std::time::Duration;

use dynamo_types::wire::cluster::{NodeView, Status};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::status::Liveness;

use super::Members;
use crate::app::App;
use crate::exit::Exit;
use crate::poll::Poller;
use crate::problem::{Problem, Stop};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

const CAUSE: &str = "fewer than half of the members respond, and the others may have newer metadata";

impl Members {
    /// Brings the view up to date. Returns false if too few members respond to tell.
    pub(super) async fn confirm(&mut self, app: &mut App) -> bool {
        if self.has_heard_half() || (self.refresh().await.is_ok() && self.has_heard_half()) {
            return true;
        }
        if !self.half_of_voters(|node| node.liveness != Some(Liveness::Down)) {
            return false;
        }
        // This machine may be allowed to reach only some members, so one of them asks the others.
        let Ok(client) = app.client().await else { return false };
        let Ok(map) = client.confirmed_map().await else { return false };
        let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
        while self.view.version < map.version {
            if self.refresh().await.is_err() || !poller.again().await {
                return false;
            }
        }
        true
    }

    fn has_heard_half(&self) -> bool {
        self.half_of_voters(|node| self.responders.contains(&node.address))
    }

    /// Any half of the voters overlaps the majority that made the last change.
    fn half_of_voters(&self, holds: impl Fn(&NodeView) -> bool) -> bool {
        let voters = || self.members().filter(|node| matches!(node.status, Status::Active | Status::Leaving));
        2 * voters().filter(|node| holds(node)).count() >= voters().count()
    }
}

/// Fails if the view may be stale. Call it before concluding that there is nothing to do.
pub(crate) fn require_current(app: &App) -> Result<(), Problem> {
    if app.may_be_stale { Err(unconfirmed("there seems to be nothing to do")) } else { Ok(()) }
}

/// Fails if an effect was announced from a view that may be stale. The node would apply the command once a majority is back.
pub(super) fn check_may_send(app: &App, command: &Command) -> Result<(), Problem> {
    let is_recovery = matches!(command, Command::Commit(commit) if commit.without_majority.is_some());
    if !app.may_be_stale || !app.output.has_announced || is_recovery {
        return Ok(());
    }
    Err(Problem::new(Exit::Quorum, "no-majority", "no majority: the change was not sent").because(CAUSE).with_hint(
        "bring the members back; if they are permanently lost, see `dynamo-ctl plan commit --without-majority`",
    ))
}

/// Replaces "not found" if the view may be stale.
pub(crate) fn doubt_absence(app: &App, stop: Stop) -> Stop {
    match stop {
        Stop::Problem(problem) if problem.exit == Exit::NotFound && app.may_be_stale => {
            Problem { outcome: problem.outcome, ..unconfirmed(&problem.error) }.into()
        }
        other => other,
    }
}

fn unconfirmed(conclusion: &str) -> Problem {
    Problem::new(
        Exit::Unavailable,
        "stale-view",
        format!("{conclusion}, but the view of the cluster may be stale"),
    )
    .because(CAUSE)
    .with_hint("see `dynamo-ctl status`, and retry when more members are reachable")
}
