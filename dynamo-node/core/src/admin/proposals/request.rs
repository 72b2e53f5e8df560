//! An administrator's command, from its arrival until its outcome is known.

use std::collections::VecDeque;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;

use crate::admin::command;
use crate::ids::CallId;
use crate::metadata::ClusterState;
use crate::metadata::consensus::Base;
use crate::metadata_sync::proposer::Absent;
use crate::time::Instant;
use crate::view::View;

/// Exceeds the number of versions that can be adopted during one proposal.
const RECENT_VERSIONS_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct Request {
    pub(super) call: CallId,
    pub(super) author: Author,
    pub(super) command: Command,
    /// No round runs for it after this time, since its administrator has stopped waiting.
    pub(super) expires_at: Instant,
    /// The versions that voters were asked to accept. Another proposer can complete one.
    pub(super) offered: Vec<Attempt>,
}

/// A version that was drafted for a request, and the response that it earns.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    pub(super) version: Base,
    pub(super) done: Done,
}

/// The versions that this node adopted most recently.
#[derive(Debug, Default)]
pub(super) struct RecentVersions(VecDeque<Base>);

impl RecentVersions {
    pub(super) fn push(&mut self, view: View<'_>) {
        // An override may have been discarded.
        self.0.retain(|base| view.state().includes(base.version_id));
        self.0.push_back(view.base);
        if self.0.len() > RECENT_VERSIONS_MAX {
            self.0.pop_front();
        }
    }
}

impl Request {
    pub(super) fn is_override(&self) -> bool {
        matches!(self.command, Command::Commit(Commit { without_majority: Some(_), .. }))
    }

    /// The attempt that took effect: this node adopted its version, or the current version is its child or shows its effect.
    pub(super) fn decided(&self, state: &ClusterState, recent: &RecentVersions) -> Option<&Attempt> {
        self.offered.iter().find(|attempt| {
            state.parent == attempt.version.hash
                || recent.0.contains(&attempt.version)
                || (attempt.version.version_id.version <= state.version
                    && command::is_applied(state, &self.author, &self.command, &attempt.done))
        })
    }

    /// Whether this node knows each version for which an attempt competed.
    pub(super) fn has_seen_rivals(&self, state: &ClusterState, recent: &RecentVersions) -> bool {
        self.offered.iter().map(|attempt| attempt.version.version_id.version).all(|version| {
            version + 1 == state.version || recent.0.iter().any(|base| base.version_id.version == version)
        })
    }

    /// Whether an attempt is for a version that this node does not have yet.
    pub(super) fn may_yet_be_decided(&self, state: &ClusterState) -> bool {
        self.offered.iter().any(|attempt| attempt.version.version_id.version > state.version)
    }
}

/// The error for a change whose outcome is unknown.
pub(super) fn no_majority(state: &ClusterState, absent: &Absent) -> Failure {
    let name = |node: &NodeId| state.name_of(*node);
    let wiped =
        absent.lost_votes.iter().map(|node| format!("{} (lost its voting state with its data)", name(node)));
    let joiners =
        absent.joiners.iter().map(|node| format!("{} (is joining, and may have newer metadata)", name(node)));
    let names: Vec<String> = absent.silent.iter().map(name).chain(wiped).chain(joiners).collect();
    Failure::NoMajority {
        needed: u32::try_from(absent.needed).unwrap_or(u32::MAX),
        voters: u32::try_from(absent.voters).unwrap_or(u32::MAX),
        silent: if names.is_empty() { "too many".to_owned() } else { names.join(", ") },
    }
}
